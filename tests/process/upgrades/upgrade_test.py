"""The way from version 0.1.0 to this one. version_0_1_0/ has what that version left: its answers to an export, call by
call, the data directory of a node in which "a" was set to "1", and the larger directories of make_fixtures.py."""

import base64
import concurrent.futures
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tarfile

import claims
import node
import stored_data

import grpc
from troupe.kv.v1 import kv_pb2

RECORDED = os.path.join(node.RUNFILES, "tests/process/version_0_1_0")


class OldServer(grpc.GenericRpcHandler):
    """Gives the recorded answers. A call that is not on record is one that version 0.1.0 may not know."""

    def __init__(self):
        with open(os.path.join(RECORDED, "dialogue.jsonl")) as file:
            lines = [json.loads(line) for line in file]
        self.answers = {(line["method"], base64.b64decode(line["request"])): base64.b64decode(line["response"])
                        for line in lines}
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(1))
        self.server.add_generic_rpc_handlers((self,))
        self.address = "127.0.0.1:%d" % self.server.add_insecure_port("127.0.0.1:0")
        self.server.start()

    def service(self, details):
        def answer(request, context):
            if (details.method, request) not in self.answers:
                context.abort(grpc.StatusCode.UNIMPLEMENTED, "not on record: %s %r" % (details.method, request))
            return self.answers[details.method, request]
        return grpc.unary_unary_rpc_method_handler(answer)


class UpgradeTest(node.NodeTest):
    """The manual has today's `troupe export` rescue the keys of a directory that cannot be migrated."""

    def cli(self, endpoint, *words, stdin=b""):
        environment = node.clean_environment(TROUPE_ENDPOINT=endpoint, HOME=self.directory)
        done = subprocess.run([node.CLI, *words], input=stdin, env=environment, timeout=2 * node.DEADLINE,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.assertEqual((done.returncode, done.stderr), (0, b""))
        return done.stdout

    def test_what_the_old_server_exports_the_new_node_imports(self):
        old = OldServer()
        self.addCleanup(old.server.stop, None)
        exported = self.cli(old.address, "export", "--no-snapshot")
        n1 = self.start_node()
        self.assertEqual(self.cli(n1.address, "import", "-", stdin=exported), b"OK  1,003 keys written\n")
        for key, value in {b"000": b"", b"999": b"", "Grüße".encode(): "Ünïcode".encode(),
                           b"key\0\xff\n": b'\0\1\xfe\xff"\\'}.items():
            self.assertEqual(n1.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value, value)


def files_of(directory):
    """Every entry below the directory, with the content of the files."""
    return {str(path.relative_to(directory)): path.is_file() and path.read_bytes()
            for path in pathlib.Path(directory).rglob("*") if path.name != "LOCK"}


def flip_bit(path, offset):
    content = bytearray(path.read_bytes())
    content[offset] ^= 0x40
    path.write_bytes(content)


def records_of(server):
    listed = server.kv.List(kv_pb2.ListRequest(page_size=1000), timeout=node.DEADLINE)
    entries = list(listed.entries)
    while listed.next_page_token:
        listed = server.kv.List(kv_pb2.ListRequest(page_size=1000, page_token=listed.next_page_token),
                                timeout=node.DEADLINE)
        entries += listed.entries
    return {entry.key: (entry.value, entry.version) for entry in entries}


class MigrationTest(node.NodeTest):
    def unpack(self, fixture):
        """Returns the fixture's nodes, not started. Free addresses replace the recorded ones, also in PEERS."""
        shutil.rmtree(self.directory)
        self.nodes.clear()
        with tarfile.open(os.path.join(RECORDED, fixture + ".tar.gz")) as archive:
            archive.extractall(self.directory)
        expected = json.loads(pathlib.Path(self.directory, "expected.json").read_text())
        self.live = {bytes.fromhex(key): (bytes.fromhex(value), version)
                     for key, (value, version) in expected["live"].items()}
        self.deleted = {bytes.fromhex(key): revision for key, revision in expected["deleted"].items()}
        self.addresses = {name: node.lasting_address() for name in expected["addresses"]}
        moved = {old: self.addresses[name] for name, old in expected["addresses"].items()}
        for peers in pathlib.Path(self.directory).glob("*/PEERS"):
            peers.write_text("".join(moved[old] + "\n" for old in peers.read_text().split()))
        return [self.node(name) for name in self.addresses]

    def assert_serves_all_keys(self, server):
        records = records_of(server)
        self.assertEqual(records.keys(), self.live.keys())
        self.assertEqual([key for key in records if records[key] != self.live[key]], [])

    def assert_versions_continue(self, server):
        # Deleted keys come first, the latest one ahead: only the shard's revision remembers their versions.
        for key, last in [*reversed(self.deleted.items()), (b"key:0", self.live[b"key:0"][1])]:
            version = server.kv.Set(kv_pb2.SetRequest(key=key, value=b"new"), timeout=node.DEADLINE).version
            self.assertGreater(version, last, key)
            self.live[key] = (b"new", version)

    def assert_refused_and_unchanged(self, server, message, *flags):
        before = files_of(server.data_dir)
        server.start(*flags, await_ready=False)
        self.assertEqual(server.wait(), 1)
        self.assertRegex(server.log(), message)
        self.assertNotIn("--reinitialize", server.log())
        self.assertTrue(files_of(server.data_dir) == before, "the directory has changed")

    def test_a_killed_node_keeps_its_keys_versions_and_identity(self):
        n1, = self.unpack("single")
        data = pathlib.Path(n1.data_dir)
        (data / "lost+found").mkdir()
        cluster_id, node_id = re.findall(r'_id = "(\w+)"', (data / "NODE").read_text())
        stored_data.open_directory(n1)
        self.assertRegex(n1.output(), r"%s, generation 3\)\n +cluster +%s\n" % (node_id, cluster_id))
        self.assertEqual(sorted(os.listdir(data)), ["LOCK", "NODE", "STORE", "log", "log.mark", "lost+found", "state"])
        self.assert_serves_all_keys(n1)
        self.assert_versions_continue(n1)
        n1.kill()
        self.assert_serves_all_keys(n1.start())
        n1.stop()
        self.assertEqual(n1.log().count("migrating from release 0.1: verified 208 keys"), 1)

    def test_the_keys_are_converted_and_kept_through_finalizing(self):
        n1, = self.unpack("single")
        stored_data.open_directory(n1).await_conversion()
        self.assert_serves_all_keys(n1)
        self.assert_serves_all_keys(stored_data.finalize_and_restart(n1))
        self.assert_versions_continue(n1)

    def test_a_directory_grows_to_three_nodes_and_survives_the_loss_of_the_first(self):
        n1, = self.unpack("single")
        n1.start()
        n2, n3 = (self.start_node("--join=" + n1.address, name=name) for name in ("n2", "n3"))
        self.await_copies(n1)
        n1.kill()
        self.assert_serves_all_keys(n2)
        self.assert_versions_continue(n3)

    def test_a_stopped_cluster_restarts_with_the_first_node_first_or_last(self):
        for order in ((0, 1, 2), (2, 1, 0)):
            nodes = self.unpack("cluster")
            for i in order:
                join = ["--join=" + self.addresses["n1"]] if i > 0 else []
                # The others have no replicas yet, so they wait for the first node's map.
                nodes[i].start(*join, listen=self.addresses[nodes[i].name], await_ready=i == 0)
                nodes[i].await_log("migrating from release 0.1" if i == 0 else "waiting to join")
            for each in nodes:
                each.await_ready()
            self.await_copies(nodes[0])
            nodes[0].kill()
            self.assert_serves_all_keys(nodes[1])
            stored_data.assert_version(nodes[1], stored_data.OLDEST_SERVING_VERSION)
            for each in nodes:
                each.kill()

    def test_a_stopped_cluster_keeps_its_keys_through_finalizing(self):
        nodes = self.unpack("cluster")
        for each in nodes:
            each.start(listen=self.addresses[each.name])
        self.await_copies(nodes[0])
        stored_data.finalize(nodes[0])
        for each in nodes:
            each.stop()
        for each in nodes:
            each.start(listen=self.addresses[each.name])
        stored_data.assert_version(nodes[0], node.NEWEST_VERSION)
        self.assert_serves_all_keys(nodes[2])

    def test_the_smallest_directory_keeps_its_key_through_finalizing(self):
        n1 = self.node()
        shutil.copytree(os.path.join(RECORDED, "data"), n1.data_dir, copy_function=shutil.copyfile)
        self.assertEqual(records_of(stored_data.open_directory(n1)), {b"a": (b"1", 1)})
        self.assertEqual(records_of(stored_data.finalize_and_restart(n1)), {b"a": (b"1", 1)})

    def test_sigkill_at_any_rename_or_during_the_cleanup_loses_nothing(self):
        claims.require_ptrace()
        n1 = self.node()
        original = os.path.join(RECORDED, "data")
        committed = set()
        for calls, stride in (("/^rename", 1), ("unlinkat", 4)):
            for count in itertools.count(1, stride):
                shutil.rmtree(n1.data_dir, ignore_errors=True)
                shutil.copytree(original, n1.data_dir, copy_function=shutil.copyfile)
                if not self.is_killed_before_ready(n1, calls, count):
                    break
                files = files_of(n1.data_dir)
                committed.add(b"format = 2" not in files["NODE"])
                if b"format = 2" in files["NODE"]:
                    self.assertLessEqual(files_of(original).items(), files.items(), (calls, count))
                self.assertEqual(records_of(n1.start()), {b"a": (b"1", 1)}, (calls, count))
                self.assertNotIn("migration.tmp", os.listdir(n1.data_dir))
                n1.kill()
        self.assertEqual(committed, {False, True})

    def is_killed_before_ready(self, server, calls, count):
        """Runs the node until its main thread makes one of these system calls for the `count`th time."""
        command = ["strace", "-D", "-e", "trace=" + calls, "-e", "inject=%s:signal=KILL:when=%d" % (calls, count),
                   node.NODE, "--listen=127.0.0.1:0", "--data-dir=" + server.data_dir]
        output = pathlib.Path(self.directory, "traced")
        with output.open("w") as file:
            process = subprocess.Popen(command, stdout=file, stderr=file, env=node.clean_environment())
        try:
            node.wait_until("the node is ready or killed", lambda: process.poll() or "\nready\n" in output.read_text())
        finally:
            process.kill()
        self.assertEqual(process.wait(), -signal.SIGKILL, output.read_text())
        return "\nready\n" not in output.read_text()

    def test_damaged_data_is_refused_and_left_unchanged(self):
        for name, pattern, damage in (
                ("table block", "state/*.sst", lambda path: flip_bit(path, 100)),
                ("table footer", "state/*.sst", lambda path: flip_bit(path, -1)),
                ("no table", "state/*.sst", os.remove),
                ("log record", "state/*.log", lambda path: flip_bit(path, 20)),
                ("log record length", "state/*.log", lambda path: flip_bit(path, 5)),
                ("no log", "state/*.log", os.remove),
                ("short manifest", "state/MANIFEST-*", lambda path: os.truncate(path, path.stat().st_size // 2)),
                ("no CURRENT", "state/CURRENT", os.remove),
                ("no store", "state", shutil.rmtree)):
            with self.subTest(name):
                n1, = self.unpack("single")
                damage(max(pathlib.Path(n1.data_dir).glob(pattern)))
                self.assert_refused_and_unchanged(n1, r"cannot migrate .*\n  the old data is unchanged: restore")

    def test_reinitialize_does_not_set_the_only_data_aside(self):
        for name in ("NODE", "state/CURRENT"):
            for damage in (os.remove, lambda path: path.write_text("junk")):
                n1, _, _ = self.unpack("cluster")
                damage(pathlib.Path(n1.data_dir, name))
                self.assert_refused_and_unchanged(n1, "no other node has", "--reinitialize")

    def test_a_store_behind_a_link_is_refused(self):
        n1, = self.unpack("single")
        state = pathlib.Path(n1.data_dir, "state")
        state.symlink_to(state.rename(state.with_name("elsewhere")))
        self.assert_refused_and_unchanged(n1, "state is a symbolic link or a mount point")

    def test_a_node_that_was_killed_before_it_had_a_store_starts_empty(self):
        n1 = self.node()
        os.makedirs(os.path.join(n1.data_dir, "state"))
        shutil.copyfile(os.path.join(RECORDED, "data/NODE"), os.path.join(n1.data_dir, "NODE"))
        self.assertEqual(records_of(n1.start()), {})

    def test_too_little_free_space_is_reported_before_anything_changes(self):
        claims.require_tmpfs()
        n1, = self.unpack("single")
        script = """mkdir small && mount -t tmpfs -o size=8m tmpfs small && cp -r n1 small/ &&
                    ! timeout 20 "$0" --listen=127.0.0.1:0 --data-dir=small/n1 && diff -r n1 small/n1"""
        done = subprocess.run(["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", script, node.NODE],
                              cwd=os.path.dirname(n1.data_dir), env=node.clean_environment(), capture_output=True,
                              text=True, timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done)
        self.assertRegex(done.stderr, r"needs 33 MiB of free space, and the disk has 7 MiB\n.*free some space")


if __name__ == "__main__":
    claims.main()
