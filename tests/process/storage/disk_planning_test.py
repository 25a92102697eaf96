"""Moves, splits, catching up and the history of watches on small disks. None of them may take the disk reserve."""

import contextlib
import itertools
import os
import threading
import time

import claims
import node
import scale_cluster
from full_disk_test import SmallDisk
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2

MIB = 1 << 20
RESERVE = 64 * MIB
VALUE_BYTES = 100_000
WRITES_PER_SECOND = 100


class DiskPlanningTest(scale_cluster.ScaleTest):
    def setUp(self):
        super().setUp()
        self.disks = {}
        self.common_flags = [f"--disk-reserve={RESERVE // MIB}MiB"]

    def add_on_disk(self, size_mib=1024, leave=None):
        """With `leave`, another program's file leaves only so many bytes above the reserve."""
        name = f"n{len(self.nodes) + 1}"
        flags = ["--join=" + self.nodes[0].address] if self.nodes else ["--shards=3"]
        path = os.path.join(self.directory, "disk of " + name)
        disk = self.disks[name] = SmallDisk(self, path, size_mib * MIB)
        if leave is not None:
            disk.fill(leave=RESERVE + leave)
        added = self.node(name, data_dir=os.path.join(path, "data"))
        address = node.lasting_address()
        self._restart_flags[name] = ([*self.common_flags, *flags], address)
        return self.restart(added, tracer=disk.enter)

    def form(self, *sizes_mib):
        nodes = [self.add_on_disk(size) for size in sizes_mib]
        self.await_balance()
        return nodes

    def load(self, mib, tag="", distinct=None):
        """Writes incompressible values at a steady rate, over those of an earlier call."""
        began = time.monotonic()
        for first in range(0, mib * MIB // VALUE_BYTES, 10):
            numbers = [i % distinct if distinct else i for i in range(first, first + 10)]
            self.write({f"{tag}big{i}".encode(): os.urandom(VALUE_BYTES) for i in numbers})
            time.sleep(max(0.0, began + first / WRITES_PER_SECOND - time.monotonic()))

    @contextlib.contextmanager
    def keeping_the_reserve(self, name, least=RESERVE):
        """Checks the free space of the node's disk every few milliseconds."""
        disk, done = self.disks[name], threading.Event()
        samples = [disk.free()]

        def sample():
            while not done.wait(0.02):
                samples.append(disk.free())

        thread = threading.Thread(target=sample)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
            print(f"{self.id()}: {name} had {samples[0] // MIB} MiB free, and at least {min(samples) // MIB}")
        self.assertGreaterEqual(min(samples), least)

    def await_compactions(self, name):
        samples = []

        def is_steady():
            time.sleep(0.1)
            samples.append(self.disks[name].free() // MIB)
            return len(samples) >= 20 and len(set(samples[-20:])) == 1

        node.wait_until(f"the free space of {name} is steady", is_steady)

    def await_status(self, text):
        def has_text():
            time.sleep(0.1)
            return text in str(self.status())

        try:
            node.wait_until(f"status says: {text}", has_text, 60)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.status()}") from None

    def assert_has_all_keys(self):
        kv = self.running()[0].kv
        wrong = [key for key, value in self.keys.items()
                 if kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value != value]
        self.assertEqual(wrong, [])

    def watch(self):
        watches = coordination_pb2_grpc.WatchServiceStub(self.nodes[0].channel)
        watch = watches.Watch(coordination_pb2.WatchRequest(key=b"config/", prefix=True))
        self.addCleanup(watch.cancel)
        next(watch)
        return watch

    def shard_of_tag(self):
        number = self.nodes[0].kv.Get(kv_pb2.GetRequest(key=b"{a}big0"), timeout=node.DEADLINE).shard
        return next(each for each in self.shards() if each.id == number)

    def test_no_replica_moves_to_a_node_that_cannot_hold_it(self):
        self.form(1024, 1024, 1024)
        self.load(80, "{a}")
        self.add_on_disk(256, leave=80 * MIB)
        with self.keeping_the_reserve("n4"):
            self.await_balance()
        self.assertNotIn("n4", self.shard_of_tag().copies)
        self.assertAlmostEqual(self.shard_of_tag().size_bytes / MIB, 80, delta=8)

    def test_a_replacement_that_is_too_small_is_named_and_filled_once_it_has_space(self):
        _, _, n3 = self.form(1024, 1024, 1024)
        self.load(80, "{a}")
        self.add_on_disk(512, leave=80 * MIB)
        with self.keeping_the_reserve("n4"):
            self.await_balance()
            n3.kill()
            self.troupe("decommission", "n3", "--no-wait")
            self.await_status(f"a new replica of shard/{self.shard_of_tag().id} waits for disk space: n4 needs")
            self.disks["n4"].make_room()
            self.await_balance()
        self.assert_has_all_keys()

    def test_the_largest_replica_leaves_full_disks(self):
        self.form(400, 400, 400)
        self.load(40, "{a}")
        for disk in self.disks.values():
            disk.fill(leave=RESERVE // 2)
        self.await_status(f"is that of shard/{self.shard_of_tag().id}")
        self.add_on_disk()
        self.add_on_disk()
        node.wait_until("the shard is on both new nodes", lambda: {"n4", "n5"} <= set(self.shard_of_tag().copies), 60)
        self.await_placement("nothing moves", lambda placement: not placement.moves)
        self.load(1, "{a}")
        self.assert_has_all_keys()

    def test_an_idle_watch_does_not_fill_the_disk(self):
        self.form(200)
        watch = self.watch()
        self.load(300, distinct=10)
        self.write({b"config/a": b"1"})
        self.assertEqual(next(event for page in watch for event in page.events).key, b"config/a")

    def stop_a_tight_node(self):
        _, _, n3 = self.form(1024, 1024, 320)
        self.load(150)
        self.await_balance()
        n3.stop()
        if self.disks["n3"].free() > 94 * MIB:
            self.disks["n3"].fill(leave=94 * MIB)
        return n3

    def assert_catches_up(self, n3):
        # The node has to compact with next to no spare space, and may borrow half of the reserve for that.
        with self.keeping_the_reserve("n3", least=RESERVE // 2):
            self.restart(n3, tracer=self.disks["n3"].enter)
            self.await_balance()
        self.nodes[1].kill()
        self.write({b"after": b"1"})
        self.assert_has_all_keys()

    def test_a_node_that_returns_after_writes_catches_up(self):
        n3 = self.stop_a_tight_node()
        self.load(70)
        self.assert_catches_up(n3)

    def test_a_node_that_returns_after_a_few_writes_catches_up_by_log(self):
        n3 = self.stop_a_tight_node()
        self.load(35)
        self.assert_catches_up(n3)

    def test_a_watched_replica_that_catches_up_by_log_allows_for_its_history(self):
        n3 = self.stop_a_tight_node()
        self.watch()
        self.load(35)
        self.assert_catches_up(n3)

    def test_a_node_that_returns_after_splits_catches_up(self):
        n3 = self.stop_a_tight_node()
        self.troupe("rebalance", "--shards=12")
        self.await_placement("the shards have split", lambda placement: placement.shards == 12)
        self.assert_catches_up(n3)

    def test_splits_stay_within_what_they_reserve(self):
        (n1,) = self.form(1024)
        self.load(240)
        n1.stop()
        self.restart(n1, tracer=self.disks["n1"].enter)
        self.await_balance()
        self.await_compactions("n1")
        self.disks["n1"].fill(leave=RESERVE + 80 * MIB * 14 // 10)
        with self.keeping_the_reserve("n1"):
            self.start_load()
            self.troupe("rebalance", "--shards=6")
            self.await_placement("the shards have split", lambda placement: placement.shards == 6)
            self.stop_load()
        self.assert_has_all_keys()

    def test_a_split_that_does_not_fit_is_not_ordered_and_can_be_given_up(self):
        n1, _, _ = self.form(1024, 1024, 1024)
        tags = (f"{{{i}}}" for i in itertools.count())
        self.load(120, next(tag for tag in tags if n1.kv.Set(kv_pb2.SetRequest(key=tag.encode())).shard == 0))
        self.await_compactions("n3")
        self.disks["n3"].fill(leave=RESERVE + 30 * MIB)
        self.await_placement("n3 reports its space", lambda placement: placement.nodes[2].spare_bytes < 120 * MIB)
        self.troupe("rebalance", "--shards=6")
        self.await_status("the split of shard 0 waits for disk space on n3 (n3 needs")
        self.assertEqual([each.reserved_bytes for each in self.placement().nodes], [0, 0, 0])
        self.troupe("rebalance", "--shards=3")
        self.assertEqual(self.await_balance().shards, 3)


if __name__ == "__main__":
    claims.main()
