"""The base of the tests of progress: a cluster with slow links and disks, which the cases of a class share.

Each request is sent once, so no retry of a client hides a refusal or a timeout.
"""

import concurrent.futures
import contextlib
import functools
import os
import random
import shutil
import tempfile
import threading
import time
import unittest

import node
from coordination_client import DirectClient, compare, increment, new_request_id, put
from delayed_links import DelayedLinks
from troupe.cluster.v1 import cluster_pb2

# A transaction over two shards writes four entries if it meets no conflict.
MAX_ENTRIES_PER_COMMIT = 7


class Callers:
    """Repeats each of `calls` in a thread of its own, until the block ends. No call may fail."""

    def __init__(self, calls):
        self.counts = [0] * len(calls)
        self._stopping = threading.Event()
        self._pool = concurrent.futures.ThreadPoolExecutor(len(calls))
        started = threading.Barrier(len(calls))
        self._runs = [self._pool.submit(self._repeat, i, call, started) for i, call in enumerate(calls)]

    def _repeat(self, i, call, started):
        started.wait()
        while not self._stopping.is_set():
            call()
            self.counts[i] += 1

    def await_calls(self, count, check=lambda: None):
        """Waits until every caller has completed so many calls, and runs `check` meanwhile."""

        def done():
            check()
            return min(self.counts) >= count or any(run.done() for run in self._runs)

        node.wait_until(f"every caller has completed {count} calls", done, count * node.DEADLINE + 1)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._stopping.set()
        self._pool.shutdown()
        errors = [run.exception() for run in self._runs if run.exception()]
        assert not errors, f"{len(errors)} of {len(self._runs)} callers failed, the first with {errors[0]}"


def transact(client, *operations, **fields):
    assert client.txn(*operations, request_id=new_request_id(), **fields).succeeded


class SlowClusterTest(unittest.TestCase):
    NODES = 3
    FLAGS = ()
    ROUND_TRIP = 0.04
    SYNC_MS = 0

    circumstances = node.NodeTest.circumstances

    @classmethod
    def setUpClass(cls):
        cls.directory = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
        cls.addClassCleanup(shutil.rmtree, cls.directory, ignore_errors=True)
        cls.links = DelayedLinks()
        cls.addClassCleanup(cls.links.close)
        cls.nodes, cls.seeds = [], []
        cls.clients = [DirectClient(cls.add_node(*cls.FLAGS).channel) for _ in range(cls.NODES)]

        def settled():
            status = cls.status()
            return status.balanced and status.nodes_alive == cls.NODES and status.nodes_may_fail == (cls.NODES - 1) // 2

        node.wait_until("the cluster is balanced", settled, 4 * node.DEADLINE)

    @classmethod
    def add_node(cls, *flags):
        added, listen = node.Node(cls.directory, f"n{len(cls.nodes) + 1}"), node.lasting_address()
        cls.nodes.append(added)
        cls.addClassCleanup(added.disconnect)
        cls.addClassCleanup(added.kill)
        join = ["--join=" + ",".join(cls.seeds)] if cls.seeds else []
        cls.seeds.append(cls.links.relay_to(listen))
        return added.start("--advertise=" + cls.seeds[-1], *join, *flags, listen=listen, sync_ms=cls.SYNC_MS)

    @classmethod
    def status(cls):
        return cls.nodes[0].cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)

    def setUp(self):
        self.links.round_trip = self.ROUND_TRIP

    def client(self, i):
        return self.clients[i % len(self.clients)]

    def keys(self, count, kind="key"):
        """Keys that no other case uses."""
        return [f"{self._testMethodName}/{kind}/{i}".encode() for i in range(count)]

    def total(self, name):
        return sum(each.metric(name) for each in self.nodes[: self.NODES])

    def values(self, keys):
        return [int(each.value or 0) for each in self.client(0).get_together(keys)]

    @contextlib.contextmanager
    def committing(self, calls):
        """Callers of transactions over two shards, which must waste few log entries."""
        before = self.total("troupe_log_entries_total")
        with Callers(calls) as callers:
            yield callers
        entries = (self.total("troupe_log_entries_total") - before) / self.NODES / sum(callers.counts)
        print(f"{min(callers.counts)} to {max(callers.counts)} commits per caller, {entries:.1f} entries per commit")
        self.assertLessEqual(entries, MAX_ENTRIES_PER_COMMIT)

    def check_writers_share_their_guard(self, writers, key, version):
        guard = [compare(key, version=version)]
        calls = [
            functools.partial(transact, self.client(i), put(own, b"v"), compare=guard)
            for i, own in enumerate(self.keys(writers))
        ]
        waiting = []
        retries = self.total("troupe_txn_retries_total")
        with self.committing(calls) as callers:
            callers.await_calls(1)
            callers.await_calls(3, lambda: waiting.append(self.total("troupe_txn_waiting_requests")))
        # A writer may wait for the release of its own last transaction. With an exclusive guard, nearly all would wait.
        self.assertLess(min(waiting), writers / 2)
        self.assertLess(self.total("troupe_txn_retries_total") - retries, sum(callers.counts) / 2)

    def check_hot_key_is_served_in_turn(self, writers, rounds):
        (hot,), keys = self.keys(1, "hot"), self.keys(writers)
        calls = [
            functools.partial(transact, self.client(i), increment(hot), increment(own)) for i, own in enumerate(keys)
        ]
        with self.committing(calls) as callers:
            callers.await_calls(rounds)
        self.assertEqual(self.values([hot, *keys]), [sum(callers.counts), *callers.counts])
        # A transaction within the hot key's shard takes no lock, so it fits between the turns of the others.
        hot_shard, *shards = (each.shard for each in self.client(0).get_together([hot, *keys]))
        locking = [count for count, shard in zip(callers.counts, shards, strict=True) if shard != hot_shard]
        self.assertLessEqual(max(locking), 2 * min(callers.counts) + 1)

    def check_wide_writers_take_turns(self, writers, width, rounds):
        keys = self.keys(width)
        calls = [functools.partial(transact, self.client(i), *map(increment, keys)) for i in range(writers)]
        with Callers(calls) as callers:
            callers.await_calls(rounds)
        self.assertEqual(self.values(keys), [sum(callers.counts)] * width)
        self.assertLessEqual(max(callers.counts), 2 * min(callers.counts) + 1)

    def check_wide_write_passes_transfers(self, tellers, width):
        keys = self.keys(width)

        def transfer(client):
            source, target = random.sample(keys, 2)
            transact(client, increment(source, -1), increment(target))

        with Callers([functools.partial(transfer, self.client(i)) for i in range(tellers)]) as callers:
            callers.await_calls(1)
            self.assert_overtaken_rarely(callers, lambda: transact(self.client(0), *map(increment, keys)))
            self.assertEqual(sum(self.values(keys)), width)

    def assert_overtaken_rarely(self, callers, call):
        """While `call` runs, the average one of `callers` completes only a few calls."""
        before = sum(callers.counts)
        call()
        self.assertLessEqual((sum(callers.counts) - before) / len(callers.counts), 20)

    def assert_takes_sets(self, limit, client, call, prepare=lambda: None):
        """`call` takes no longer than so many sets in a row, which is a count of round trips on slow links.

        A busy machine only adds time, so the best of a few tries counts."""

        def seconds(work):
            start = time.monotonic()
            work()
            return time.monotonic() - start

        for _ in range(5):
            prepare()
            sets = seconds(call) / seconds(lambda: client.set(b"yardstick"))
            print(f"as long as {sets:.1f} sets")
            if sets <= limit:
                return
        self.fail(f"it takes as long as {sets:.1f} sets, and the limit is {limit}")
