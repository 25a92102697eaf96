"""What happens in a row of mishaps_test.py. A step names its nodes in one string, such as "n1 n3"."""

import functools
import json
import os
import shutil
import socket
import subprocess
import time

import etcd_api
import node
import python_worker
import remedies
from fencing_test import Relay
from full_disk_test import SmallDisk
from troupe.messaging.v1 import state_pools_pb2, state_pools_pb2_grpc


def step(action):
    """A row gives all arguments but the first, which is the running OutcomeTest."""

    @functools.wraps(action)
    def bind(*arguments, **options):
        return lambda test: action(test, *arguments, **options)

    return bind


def node_step(action):
    """A step that is done to each of the named nodes in turn."""

    @functools.wraps(action)
    def for_each(test, names, *arguments, **options):
        for name in names.split():
            action(test, test.named(name), *arguments, **options)

    return step(for_each)


# Processes


@node_step
def kill(test, member):
    member.kill()


@node_step
def stop(test, member):
    test.assertEqual(member.stop()[0], 0)


@node_step
def freeze(test, member):
    member.pause()


@node_step
def start(test, member, *flags, **options):
    """The flags and options apply to this start only."""
    test.start(member, *flags, **options)


@node_step
def restart(test, member, *flags, **options):
    """A clean stop also writes a table file to state/."""
    member.stop()
    test.start(member, *flags, **options)


@node_step
def start_fails(test, member, says):
    _assert_exits(test, member, says)


@step
def stranger_fails(test, name, directory, says):
    """Another process starts with this name and directory, at a new address."""
    _assert_exits(test, test.node(name, directory), says, listen=node.lasting_address())


def _assert_exits(test, member, says, **options):
    logged = len(member.log()) if member.process else 0
    test.start(member, await_ready=False, **options)
    test.assertEqual(member.wait(), 1)
    message = member.log()[logged:]
    test.assertRegex(message, says)
    test.printed += message


@node_step
def add_node_in_place_of(test, lost):
    del test.addresses[lost.name]
    added = test.add_node()
    test.addresses[added.name] = added.address


@step
def start_worker(test, handler, concurrency=None, turn_timeout=30):
    """Hosts the actor type `mail`, whose method `send` runs the statement `handler`."""
    program = (f"@worker.actor('mail', state=[], turn_timeout={turn_timeout})\n"
               f"class Mail:\n    def send(self, ctx): {handler}")
    test.worker = python_worker.start(test, test.named("n2"), program, concurrency)


@step
def kill_worker(test):
    test.worker.kill()
    test.worker.wait()


@step
def create_state_pool(test, pool, size, quota):
    document = json.dumps({"a": "x" * size})
    request = state_pools_pb2.CreateStatePoolRequest(pool=pool, initial_json=document, quota_bytes=quota)
    state_pools_pb2_grpc.StatePoolServiceStub(test.named("n2").channel).CreateStatePool(request, node.DEADLINE)


# Files and disks


@step
def sh(test, script):
    """Runs beside the data directories n1, n2 and n3. The nodes are paused, so that they see all changes at once."""
    for member in test.running():
        member.pause()
    subprocess.run(["bash", "-euO", "failglob", "-c", script], cwd=test.directory, check=True, timeout=node.DEADLINE)
    for member in test.running():
        member.resume()


@node_step
def mount_volume(test, member, folder=""):
    """Moves the data directory, or a folder of it, to a small volume of its own."""
    member.stop()
    path = os.path.join(member.data_dir, folder)
    old = shutil.move(path, member.data_dir + ".unmounted")
    volume = test.volumes[member.name] = SmallDisk(test, path)
    shutil.copytree(old, volume.seen_at, dirs_exist_ok=True)
    test.start(member)


@node_step
def mount_empty_volume(test, member, leave):
    """Gives a node that is down a new volume, on which another program leaves only so many bytes."""
    shutil.rmtree(member.data_dir)
    volume = test.volumes[member.name] = SmallDisk(test, member.data_dir)
    volume.filler = os.path.join(volume.seen_at, "lost+found")  # a new node refuses a directory with other files
    volume.fill(leave)


@step
def write_large_values(test, megabytes, keys=None, tag=""):
    """Writes 10 MB a second. With `keys`, it keeps overwriting that many."""
    began = time.monotonic()
    for i in range(10 * megabytes):
        test.write({f"{tag}large{i % (keys or i + 1)}".encode(): os.urandom(100_000)}, via=test.named("n2"))
        time.sleep(max(0.0, began + i / 100 - time.monotonic()))


@node_step
def fill_volume(test, member, leave=8 << 20):
    test.volumes[member.name].fill(leave)


@node_step
def free_volume(test, member):
    test.volumes[member.name].make_room()


@node_step
def hang_disks(test, member):
    """The nodes must have started with `slow_disk`."""
    member.hold_syncs(flush=False)


@node_step
def release_disks(test, member):
    member.release_syncs()


# The network


@node_step
def change_address(test, member):
    test.addresses[member.name] = node.lasting_address()


@step
def swap_addresses(test, a, b):
    test.addresses[a], test.addresses[b] = test.addresses[b], test.addresses[a]


@node_step
def leak_connections(test, member, count):
    for _ in range(count):
        test.enterContext(socket.create_connection(tuple(member.address.split(":")), node.DEADLINE))


# A client of etcd's API, which n2 must serve


@step
def etcd_puts(test, key, then_lists):
    client = etcd_api.connect(test, test.named("n2"))
    revision = client.Put(key=key.encode()).header.revision
    test.assertGreater(revision, test.etcd_revision)
    test.etcd_revision = revision
    test.assertEqual(list(client.items()), then_lists.encode().split())


@step
def etcd_watch_must_list_again(test):
    watch = etcd_api.connect(test, test.named("n2")).watch(key=b"a", start_revision=test.etcd_revision + 1)
    test.assertGreater(next(watch).compact_revision, test.etcd_revision)


@node_step
def put_into_keyspace(test, member, size):
    etcd_api.connect(test, member).Put(key=b"a", value=bytes(size))


# Commands, and what they print


@step
def run(test, command, codes=(0,)):
    """A command that no message spells out."""
    test.printed += test.execute(command.split(), test.named("n2"), codes)


@step
def interrupt(test, command, after):
    """Kills the CLI when a node has handled its call of the method `after`."""

    def handled(method):
        if method == after:
            cli.kill()
            cli.wait()

    words = [node.CLI, "--endpoint=" + Relay(test, test.named("n2"), handled).address, "--endpoints-only"]
    cli = subprocess.Popen([*words, *command.split()[1:]], cwd=test.directory, env=node.clean_environment())
    test.addCleanup(cli.kill)
    test.assertEqual(cli.wait(node.DEADLINE), -9)


@step
def told(test, pattern):
    """`status` or an error has printed this advice, which the next steps carry out."""
    test.assertRegex(test.printed, pattern)


@step
def follow(test, beginning, *flags, **placeholders):
    """Runs the printed command that begins so."""
    commands = [command for command in remedies.COMMAND.findall(test.printed) if command.startswith(beginning)]
    test.assertTrue(commands, f"nothing advises {beginning}:\n{test.printed}")
    test.printed += test.execute([*remedies.words_of(commands[-1], placeholders), *flags], test.named("n2"))


@step
def status_says(test, pattern, via="n2"):
    test.printed += test.await_status(pattern, via)


@node_step
def rewrites(test, member):
    test.await_status(rf"rewrote.*/{member.name}\b", member.name)


@node_step
def refuses_writes(test, member):
    test.assertFalse(test.application.try_write(member.address))
    test.assertIn(member, test.running())


@node_step
def serves_no_data(test, member):
    test.assertEqual(member.http("/readyz")[0], 503)
    for command in ("get a", "set a 1", "lock a -- true", "backup wrong"):
        test.execute(["troupe", "--timeout=1s", *command.split()], member, codes=(3, 4, 5))


@step
def loses_locks(test, stated):
    test.assertRegex(test.printed, stated)
    test.application.held_locks.clear()


@step
def loses_recent_writes(test, stated):
    """What every replica had before the fault must still survive."""
    test.assertRegex(test.printed, stated)
    test.application.recent_keys.clear()
