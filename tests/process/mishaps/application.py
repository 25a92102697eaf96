"""Uses keys, locks, watches, jobs and a topic, and remembers what the cluster has acknowledged."""

import contextlib
import itertools
import json
import pathlib
import threading

import cli_jobs
import node

import grpc
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

TIMEOUT = f"--timeout={node.DEADLINE:g}s"


class Application:
    def __init__(self, test):
        self._test = test
        self._numbers = itertools.count()
        self._rounds = []  # each has written keys, run a job and appended a message
        self._token = 0
        self.keys = set()  # each is its own value
        self.recent_keys = set()  # written since the fault began
        self.held_locks = []
        test.troupe("topic", "create", "orders")

    def use(self, via):
        """Everything must work through this node."""
        name = f"round{next(self._numbers)}"
        self._write_and_watch(name, via)
        self._hold_lock(name, via)
        self._run(via, "tell", "counter:" + name, "Add", '{"n":1}')
        self._run(via, "topic", "append", "orders", name)
        self._rounds.append(name)

    def assert_intact(self, via):
        """This node must serve all that was acknowledged."""
        stored = dict(line.split("\t")[:2] for line in self._run(via, "scan", "app/").splitlines())
        lost = sorted(key for key in self.keys | self.recent_keys if stored.get(key) != key)
        self._test.assertEqual(lost, [], "acknowledged keys are lost")
        messages = [line.split("\t")[-1] for line in self._run(via, "topic", "read", "orders").splitlines()]
        self._test.assertEqual(messages, self._rounds)
        jobs = self._run(via, "-c", "; ".join(f"ask counter:{name} Get" for name in self._rounds)).splitlines()
        self._test.assertEqual([json.loads(job) for job in jobs], [{"value": "1"}] * len(self._rounds))
        for name in self.held_locks:
            self._run(via, "lock", name, "--wait=0", "--", "true", code=cli_jobs.NOT_ACQUIRED)

    def try_write(self, address):
        """Whether a write was acknowledged. It may fail, but if it succeeds, it must last."""
        key = f"app/{next(self._numbers)}"
        with grpc.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)]) as channel:
            try:
                kv_pb2_grpc.KvServiceStub(channel).Set(kv_pb2.SetRequest(key=key.encode(), value=key.encode()), 2)
            except grpc.RpcError:
                return False
        self.recent_keys.add(key)
        return True

    @contextlib.contextmanager
    def writing(self, address):
        """Tries writes in the background."""
        done = threading.Event()

        def write():
            while not done.wait(0.05):
                self.try_write(address)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            done.set()
            writer.join()

    def _write_and_watch(self, name, via):
        keys = [f"app/{name}/{i}" for i in range(8)]
        with self._background(via, "watch", f"app/{name}/") as watch:
            watch.await_note("established")
            self._run(via, "mset", *(word for key in keys for word in (key, key)))
            self.keys.update(keys)
            self._test.assertCountEqual([line.split("\t")[1] for line in watch.await_lines(len(keys)).lines()], keys)

    def _hold_lock(self, name, via):
        """The holder is killed, so its lock stays until the TTL."""
        with self._background(via, "lock", name, "--ttl=24h") as holder:
            holder.await_lines(1)
        self.held_locks.append(name)
        token = int(self._run(via, "lock", "shared", "--wait=30s", "--", "printenv", "TROUPE_LOCK_TOKEN"))
        self._test.assertGreater(token, self._token, "fencing tokens must grow")
        self._token = token

    def _run(self, via, *words, code=0):
        with self._background(via, *words) as command:
            self._test.assertEqual(command.process.wait(2 * node.DEADLINE), code, f"{words}: {command.errors()}")
        return "\n".join(command.lines())

    @contextlib.contextmanager
    def _background(self, via, *words):
        stem = pathlib.Path(self._test.directory, f"cli{next(self._numbers)}")
        flags = ["--endpoint=" + via.address, "--endpoints-only", TIMEOUT]
        command = cli_jobs.Background([node.CLI, *flags, *words], stem, env=node.clean_environment())
        try:
            yield command
        finally:
            command.process.kill()
            command.wait()
