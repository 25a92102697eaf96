"""Real nodes for tests: started on a free port, watched, and gone when the test is over, however it ends.

    class SomeTest(node.NodeTest):
        def test_a_claim(self):
            n1 = self.start_node()
            n1.kv.Set(kv_pb2.SetRequest(key=b"a", value=b"1"))

Nothing here sleeps and hopes: what a test needs it waits for, until a deadline that only a hanging program reaches.
"""

import http.client
import json
import os
import re
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest

import ports

RUNFILES = os.getcwd()
# ./run long arm64 substitutes an emulated node. The CLI stays: `troupe lock` executes itself, which fails under QEMU.
NODE = os.path.join(os.environ.get("PROGRAMS_UNDER_TEST", os.path.join(RUNFILES, "apps")), "troupe-node")
CLI = os.path.join(RUNFILES, "apps/troupe")
HOLD_SYNCS = os.path.join(RUNFILES, "tests/process/libhold_syncs.so")
sys.path.insert(0, os.path.join(RUNFILES, "tests/process/stubs"))

import grpc
from troupe.actor.v1 import actor_pb2, actor_pb2_grpc
from troupe.cluster.v1 import cluster_pb2, cluster_pb2_grpc
from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

# A bound for conditions that usually hold within milliseconds. On a busy machine they take seconds, but never this
# long.
DEADLINE = 30.0
# A poll can cost more CPU time than the nodes use, so long waits back off, except where a case measures the time.
LONGEST_POLL = 0.005 if os.environ.get("CASES") == "timed" else 0.1
# A node promises to end within this time after SIGTERM or Ctrl-C.
STOPS_WITHIN = 5.0
# The cluster version, and the directory format, of a new cluster.
NEWEST_VERSION = 16

LOG_LINES = 40


def wait_until(what, condition, deadline=DEADLINE):
    """Returns the first result of `condition` that is true. At the deadline fails, saying `what` was waited for."""
    start = time.monotonic()
    end = start + deadline
    while True:
        result = condition()
        if result:
            return result
        if time.monotonic() > end:
            raise AssertionError("waited %g s for nothing: %s" % (deadline, what))
        time.sleep(min(max((time.monotonic() - start) / 10, 0.005), LONGEST_POLL))


def read_text(path):
    with open(path, errors="backslashreplace") as file:
        return file.read()


def clean_environment(**changes):
    """The environment without the variables that would change the programs' settings."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("TROUPE_")}
    for name in ("NO_COLOR", "FORCE_COLOR"):
        environment.pop(name, None)
    environment.update(changes)
    return environment


def raise_descriptor_limit():
    """Returns the new limit, which is also that of a node."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    return most


def lasting_address():
    """An address on loopback that a node can have again after its death, since no other process takes it meanwhile."""
    return "127.0.0.1:%d" % ports.reserve_port()


def key_state(error):
    """The KeyState that a NOT_FOUND or FAILED_PRECONDITION carries."""
    for name, value in error.trailing_metadata():
        if name == "grpc-status-details-bin":
            status = peer_pb2.StatusDetails.FromString(value)
            assert status.code == error.code().value[0], status
            state = kv_pb2.KeyState()
            for detail in status.details:
                if detail.Unpack(state):
                    return state
    raise AssertionError("no KeyState among the details of %s" % error)


ACTORS = 2  # the number of the actors' lane


def talk(to, lane, frames, hello=True, timeout=2.0):
    """Sends `frames` as a peer would, after the hellos. Returns the first frame of the answer, if there is one."""
    frame, greeting = 0, 1  # the kinds of messages

    def message(kind, content):
        return len(content).to_bytes(3, "little") + bytes([kind]) + content

    host, port = to.address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout) as connection, connection.makefile("rb") as answers:
        def read():
            header = answers.read(4)
            size = int.from_bytes(header[:3], "little")
            return (header[3], answers.read(size)) if len(header) == 4 else (None, None)

        try:
            connection.sendall(b"TROUPE\x01" + bytes([lane]))
            if hello:
                connection.sendall(message(greeting, b"127.0.0.1:9 " + 32 * b"0" + b" nobody"))
                read()  # the node's, which takes no frame before it has looked who is at that address
            for content in frames:
                connection.sendall(message(frame, content))
            while True:
                kind, content = read()
                if kind in (frame, None):
                    return content
        except OSError:  # the node hung up, or has nothing to say
            return None


class Node:
    """One troupe-node process after another on the same data directory."""

    def __init__(self, directory, name="n1", data_dir=None):
        self.name = name
        self.data_dir = os.path.join(directory, data_dir or name)
        self._output = self.data_dir + ".out"
        self._log = self.data_dir + ".log"
        self._hold = self.data_dir + ".hold"
        self.process = None
        self.address = None
        self.http_address = None
        self.etcd_address = None
        self.pid = None
        self.channel = None

    def start(self, *flags, program=None, tracer=(), slow_disk=False, listen="127.0.0.1:0", await_ready=True,
              descriptors=None, sync_ms=None, released=False, **popen):
        """Starts the node, under the command `tracer` if one is given, and waits until it serves. Its syncs can be held
        only with a `slow_disk`. `program` is an application to run in place of troupe-node. `descriptors` limits its
        open files. With `sync_ms`, a sync takes that long and does not reach the disk. `released` says that
        `program` is the previous release, which knows no `--tls-mode=off`."""
        assert self.process is None or self.process.poll() is not None, "it runs already"
        self.disconnect()
        self.address = self.pid = None
        if shards := os.environ.get("FORCED_SHARDS"):
            flags = (*(flag for flag in flags if not flag.startswith("--shards=")), "--shards=" + shards)
        beyond_loopback = not listen.startswith(("127.", "[::1]", "localhost"))
        if beyond_loopback and not released and not any(flag.startswith("--tls-") for flag in flags):
            flags = (*flags, "--tls-mode=off")
        command = [*tracer, program or NODE, "--name=" + self.name, "--listen=" + listen,
                   "--data-dir=" + self.data_dir, *flags]
        creates_cluster = not os.path.exists(self.data_dir) and not any(flag.startswith("--join=") for flag in flags)
        if creates_cluster and not program and beyond_loopback:
            # Beyond loopback, a node creates no cluster by itself.
            subprocess.run([NODE, "init", "--name=" + self.name, "--data-dir=" + self.data_dir], check=True,
                           stdout=subprocess.DEVNULL, timeout=DEADLINE, env=clean_environment())
        if descriptors:
            # A preexec_fn would need a fork; see terminal.py.
            command = ["prlimit", "--nofile=%d" % descriptors, *command]
        environment = clean_environment()
        if tracer:
            # The leak checker is a tracer itself, and a process can have only one.
            environment["ASAN_OPTIONS"] = environment.get("ASAN_OPTIONS", "") + ":detect_leaks=0"
        elif sync_ms is None and "SIMULATED_SYNC_MS" in os.environ:
            sync_ms = int(os.environ["SIMULATED_SYNC_MS"])
        if sync_ms is not None:
            environment["SYNC_MICROSECONDS"] = str(1000 * sync_ms)
        if slow_disk or sync_ms is not None:
            environment.update(LD_PRELOAD=HOLD_SYNCS, HOLD_SYNCS_WHILE=self._hold)
            environment["ASAN_OPTIONS"] = environment.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        with open(self._output, "wb") as output, open(self._log, "ab") as log:
            popen = {"stdin": subprocess.DEVNULL, "stderr": log, "env": environment, **popen}
            self.process = subprocess.Popen(command, stdout=output, **popen)
        self.pid = self._traced(program or NODE) if tracer else self.process.pid
        if await_ready:
            self.await_ready()
        return self

    def hold_syncs(self, flush=True):
        """Holds the node's syncs until they are released: nothing reaches the disk, so no write is answered."""
        # What was written before is synced first. Otherwise it would be held, too, and hold up all that comes later.
        if flush:
            self.kv.Delete(kv_pb2.DeleteRequest(key=b"no such key"), timeout=DEADLINE)
        open(self._hold, "w").close()

    def release_syncs(self):
        os.remove(self._hold)

    def _traced(self, program):
        """The node's process: the tracer itself or its child that runs the node. A tracer may have other children."""
        def find():
            assert self.process.poll() is None, "the tracer ended at once:\n" + self.log()
            tracer = self.process.pid
            try:
                family = [tracer, *read_text("/proc/{0}/task/{0}/children".format(tracer)).split()]
                return next((int(pid) for pid in family if os.path.samefile("/proc/%s/exe" % pid, program)), None)
            except FileNotFoundError:  # it ended while we looked
                return None

        return wait_until("the tracer has started the node", find)

    def await_ready(self):
        def ready():
            if self.process.poll() is not None:
                raise AssertionError("%s ended with %d before it was ready" % (self.name, self.process.returncode))
            return re.search(r"^ready$", self.output(), re.MULTILINE)

        wait_until("%s is ready" % self.name, ready)
        self.address = re.search(r"^ +gRPC +(\S+)", self.output(), re.MULTILINE).group(1)
        console = re.search(r"^ +console +https?://(\S+)/$", self.output(), re.MULTILINE)
        self.http_address = console and console.group(1)
        etcd = re.search(r"^ +etcd API +(\S+)", self.output(), re.MULTILINE)
        self.etcd_address = etcd and etcd.group(1)
        # The limit allows for values of 1 MiB and pages of 2 MiB, with room to notice one that is too large.
        self.channel = grpc.insecure_channel(self.address, options=[("grpc.max_receive_message_length", 16 << 20)])

    @property
    def kv(self):
        return kv_pb2_grpc.KvServiceStub(self.channel)

    @property
    def cluster(self):
        return cluster_pb2_grpc.ClusterServiceStub(self.channel)

    @property
    def actors(self):
        return actor_pb2_grpc.ActorServiceStub(self.channel)

    def http(self, path, method="GET", body=None, timeout=DEADLINE, **headers):
        """The code, the headers and the bytes of an answer over HTTP. An underscore in a header's name is a dash."""
        connection = http.client.HTTPConnection(self.http_address, timeout=timeout)
        try:
            connection.request(method, path, body, {name.replace("_", "-"): text for name, text in headers.items()})
            answer = connection.getresponse()
            return answer.status, answer.headers, answer.read()
        finally:
            connection.close()

    def api(self, path):
        """The JSON that /api/v1/PATH gives."""
        code, _, text = self.http("/api/v1/" + path)
        assert code == 200, text
        return json.loads(text)

    def members(self):
        """The states of the nodes as this one sees them, as in {"n1": "ALIVE"}."""
        listed = self.cluster.ListMembers(cluster_pb2.ListMembersRequest(), timeout=DEADLINE)
        return {member.name: cluster_pb2.MemberState.Name(member.state).replace("MEMBER_STATE_", "")
                for member in listed.members}

    def metric(self, name):
        """The value of a metric without labels."""
        return float(re.search(rf"^{name} (\S+)$", self.http("/metrics")[2].decode(), re.MULTILINE)[1])

    def unconverted_replicas(self):
        """How many of the node's replicas do not have the row layout of format 9 yet."""
        return int(self.metric("troupe_replicas_unconverted"))

    def await_conversion(self):
        wait_until("%s has converted its replicas" % self.name, lambda: self.unconverted_replicas() == 0)

    def has_in_hand(self, value):
        """Whether a write of this value has come as far as the node's log. It may not be synced yet."""
        log = os.path.join(self.data_dir, "log")
        for name in os.listdir(log):
            if not name.endswith(".log"):
                continue
            try:
                with open(os.path.join(log, name), "rb") as file:
                    if value in file.read():
                        return True
            except FileNotFoundError:
                pass  # RocksDB has removed an old file since
        return False

    def peak_memory(self):
        """In bytes."""
        return int(re.search(r"VmHWM:\s+(\d+) kB", read_text(f"/proc/{self.pid}/status"))[1]) << 10

    def output(self, raw=False):
        """What the node wrote to standard output since its last start. Of JSON records, only the messages."""
        text = read_text(self._output)
        if raw or not text.startswith("{"):
            return text
        return "".join(json.loads(line)["message"] + "\n" for line in text.split("\n")[:-1])

    def log(self):
        """What the node wrote to standard error since the first start."""
        return read_text(self._log)

    def await_log(self, pattern):
        """A thread of its own writes the log, so a line can follow the reply that it belongs to."""
        wait_until("the log matches " + pattern, lambda: re.search(pattern, self.log()))

    def send(self, number):
        os.kill(self.pid, number)

    def pause(self):
        """Freezes the node, whose connections stay. Waits for every thread, since a signal takes time to reach them."""
        def stopped():
            states = [read_text("/proc/%d/task/%s/stat" % (self.pid, thread)).rpartition(")")[2].split()[0]
                      for thread in os.listdir("/proc/%d/task" % self.pid)]
            return set(states) == {"T"}

        self.send(signal.SIGSTOP)
        wait_until("every thread has stopped", stopped)

    def resume(self):
        self.send(signal.SIGCONT)

    def wait(self, timeout=DEADLINE):
        """The node's exit code, or minus the signal that ended it."""
        try:
            return self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            raise AssertionError("%s did not end within %g s" % (self.name, timeout)) from None

    def stop(self, number=signal.SIGTERM):
        """Disconnects this test's client and asks the node to stop. Returns its exit code and the seconds it took."""
        self.disconnect()
        started = time.monotonic()
        self.send(number)
        return self.wait(), time.monotonic() - started

    def kill(self):
        """Kills the node, even under a tracer."""
        if self.process is not None and self.process.poll() is None:
            if self.pid is None:
                self.process.kill()
            else:
                self.send(signal.SIGKILL)
            self.process.wait(DEADLINE)

    def disconnect(self):
        if self.channel is not None:
            self.channel.close()
            self.channel = None


class NodeTest(unittest.TestCase):
    """A test with a directory of its own and nodes that do not outlive it."""

    def setUp(self):
        self.directory = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.nodes = []

    def node(self, name="n1", data_dir=None):
        """A node that has not been started."""
        node = Node(self.directory, name, data_dir)
        self.nodes.append(node)
        self.addCleanup(node.disconnect)
        self.addCleanup(node.kill)
        return node

    def start_node(self, *flags, name="n1", **options):
        return self.node(name).start(*flags, **options)

    def log_that_nobody_reads(self):
        """A pipe for a node's standard error: its reader is there and does not read, and it is full already."""
        fifo = os.path.join(self.directory, "log")
        os.mkfifo(fifo)
        reader = os.open(fifo, os.O_RDWR)
        self.addCleanup(os.close, reader)
        writer = os.open(fifo, os.O_WRONLY | os.O_NONBLOCK)
        try:
            while True:
                os.write(writer, bytes(64))
        except BlockingIOError:
            return os.fdopen(writer, "wb")

    def start_cluster(self, size=3, flags=(), **options):
        """Starts n1, which founds a cluster, and others, which join it. Returns when all see each other as alive."""
        nodes = [self.start_node(*flags, listen=lasting_address(), **options)]
        for i in range(2, size + 1):
            nodes.append(self.start_node("--join=" + nodes[0].address, *flags, name="n%d" % i,
                                         listen=lasting_address(), **options))
        everybody = {node.name: "ALIVE" for node in nodes}
        for node in nodes:
            wait_until("%s sees everybody alive" % node.name, lambda: node.members() == everybody)
        return nodes

    def await_copies(self, asked):
        """Waits until every shard has three whole copies. The cluster may have problems all the same: a node that was
        frozen again and again is one for some time."""
        request = cluster_pb2.GetStatusRequest()
        wait_until("one node may fail", lambda: asked.cluster.GetStatus(request, timeout=DEADLINE).nodes_may_fail == 1)

    def circumstances(self):
        """The ends of the nodes' logs, for the reader of a failure."""
        text = ""
        for node in self.nodes:
            log = node.log().splitlines() if node.process is not None else ["never started"]
            text += "log of %s (pid %s), its end:\n" % (node.name, node.pid)
            text += "".join("  | %s\n" % line for line in log[-LOG_LINES:])
        return text

    def assert_refused(self, code, call, *arguments, says=None, **options):
        """The error with which `call` fails."""
        with self.assertRaises(grpc.RpcError) as caught:
            call(*arguments, **{"timeout": DEADLINE, **options})
        error = caught.exception
        self.assertEqual(error.code(), code, error.details())
        if says is not None:
            self.assertIn(says, error.details())
        return error
