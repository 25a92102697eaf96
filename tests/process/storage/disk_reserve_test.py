"""The default reserve follows the node's data, so a large disk that other programs have nearly filled is usable."""

import os
import re
from concurrent.futures import ThreadPoolExecutor

import claims
import grpc
import node
import scale_cluster
from full_disk_test import FULL, SmallDisk
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2

MIB = 1 << 20
LARGE_DISK = os.path.join(node.RUNFILES, "tests/process/liblarge_disk.so")


class DiskReserveTest(scale_cluster.ScaleTest):
    def start_on_large_disk(self, *flags, free):
        self.n1 = self.node()
        self.disk = SmallDisk(self, self.n1.data_dir, size=free)
        self.n1.start(*flags, tracer=[*self.disk.enter, "env", "LD_PRELOAD=" + LARGE_DISK])
        self.assertEqual(self.n1.metric("troupe_disk_size_bytes"), 1000 << 30)

    def reserve(self):
        return self.n1.metric(re.escape(f'troupe_disk_volume_reserve_bytes{{directory="{self.n1.data_dir}"}}'))

    def refusal(self, key=b"a", value=b"1"):
        try:
            self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE)
        except grpc.RpcError as error:
            self.assertIn(FULL, error.details())
            return error.details()
        return ""

    def test_an_empty_node_takes_writes_with_512_mib_free_and_again_after_it_was_full(self):
        self.start_on_large_disk(free=512 * MIB)
        self.assertEqual(self.refusal(), "")
        self.troupe("status", "--wait=healthy")
        self.assertEqual(self.reserve(), 256 * MIB)

        # The tables on so large a disk are large too, and must still be compacted within the small reserve.
        keys = next(i for i in range(512) if self.refusal(b"%d" % i, os.urandom(1_000_000)))
        for i in range(keys):
            self.n1.kv.Delete(kv_pb2.DeleteRequest(key=b"%d" % i), timeout=node.DEADLINE)
        node.wait_until("the space is back", lambda: self.disk.free() > 400 * MIB and not self.refusal(), deadline=60)

    def test_a_burst_of_writes_with_their_history_is_rejected_in_time_and_deletes_work(self):
        self.n1 = self.node()
        self.disk = SmallDisk(self, self.n1.data_dir, size=256 * MIB)
        self.n1.start("--disk-reserve=64MiB", tracer=self.disk.enter)
        watches = coordination_pb2_grpc.WatchServiceStub(self.n1.channel)
        watch = watches.Watch(coordination_pb2.WatchRequest(key=b"other", prefix=True), timeout=4 * node.DEADLINE)
        self.addCleanup(watch.cancel)
        next(watch)
        value = os.urandom(500_000)

        def write_until_refused(writer):
            return next(i for i in range(512) if self.refusal(b"%d/%d" % (writer, i), value))

        with ThreadPoolExecutor(8) as pool:
            written = list(pool.map(write_until_refused, range(8)))
        for writer, keys in enumerate(written):
            for i in range(keys):
                self.n1.kv.Delete(kv_pb2.DeleteRequest(key=b"%d/%d" % (writer, i)), timeout=node.DEADLINE)
        node.wait_until("writes resume", lambda: not self.refusal(), deadline=60)

    def test_the_reserve_grows_with_the_data(self):
        self.start_on_large_disk(free=4096 * MIB)
        for i in range(300):
            self.assertEqual(self.refusal(b"%d" % i, os.urandom(MIB)), "")
        node.wait_until("the reserve exceeds its minimum", lambda: self.reserve() > 256 * MIB)
        self.assertLess(self.reserve(), 4096 * MIB - self.disk.free())

    def test_a_percentage_keeps_its_meaning_and_the_error_and_both_remedies_name_the_flag(self):
        self.start_on_large_disk("--disk-reserve=5%", free=512 * MIB)
        self.assertEqual(self.reserve(), 50 << 30)
        self.assertIn("--disk-reserve", node.wait_until("writes are rejected", self.refusal))
        node.wait_until("status has a problem and a warning", lambda: self.status().problems and self.status().warnings)
        status = self.status()
        for finding in [*status.problems, *status.warnings]:
            self.assertIn("--disk-reserve", finding.remedy, finding)
            self.assertNotRegex(finding.remedy, "remove keys|delete data")


if __name__ == "__main__":
    claims.main()
