"""Disks are filled with keys. After deletes or expiries their space comes back, and writes resume."""

import os
import subprocess
import time

import claims
import node
from full_disk_test import FULL, SmallDisk

import grpc
from troupe.kv.v1 import kv_pb2

MIB = 1 << 20
RESUMES_WITHIN = 60
# Limits the write rate. A node measures its disk once a second, so the reserve must hold a second of writes.
SECONDS_PER_BATCH = 0.05


class ReclaimTest(node.NodeTest):
    def start(self, count=1, size=256 * MIB, reserve=128 * MIB):
        self.disks = []
        self.keys = []
        for i in range(count):
            each = self.node("n%d" % (i + 1))
            self.disks.append(SmallDisk(self, each.data_dir, size))
            each.data_dir = os.path.join(each.data_dir, "data")
            each.flags = ["--disk-reserve=%dMiB" % (reserve // MIB)] + (["--join=" + self.n1.address] if i else [])
            each.start(*each.flags, tracer=self.disks[i].enter, listen=node.lasting_address())
            self.n1 = self.nodes[0]
        if count > 1:
            self.await_copies(self.n1)

    def write(self, writes):
        """Returns the keys that were written. The others were rejected because the disk is full."""
        request = kv_pb2.BatchWriteRequest(writes=writes, not_atomic=True)
        try:
            outcomes = self.n1.kv.BatchWrite(request, timeout=node.DEADLINE).outcomes
        except grpc.RpcError as error:
            self.assertIn(FULL, error.details())
            return []
        self.assertEqual([each.message for each in outcomes if each.code and FULL not in each.message], [])
        return [write["key"] for write, outcome in zip(writes, outcomes, strict=True) if not outcome.code]

    def fill(self, value_bytes):
        """Writes until the disk stays full, even after the node has reclaimed its log."""
        accepted = time.monotonic()
        while time.monotonic() - accepted < 6:
            written = self.write([{"key": os.urandom(6).hex().encode(), "value": os.urandom(value_bytes)}
                                  for _ in range(min(1000, 1_000_000 // value_bytes))])
            self.keys += written
            accepted = time.monotonic() if written else accepted
            time.sleep(SECONDS_PER_BATCH)

    def delete(self, keys):
        for first in range(0, len(keys), 1000):
            batch = keys[first:first + 1000]
            self.assertEqual(self.write([{"key": key} for key in batch]), batch)

    def count(self):
        return int(subprocess.check_output([node.CLI, "--endpoint=" + self.n1.address, "count"],
                                           env=node.clean_environment(), timeout=node.DEADLINE))

    def assert_recovers(self, free, keys):
        def recovered():
            return min(disk.free() for disk in self.disks) > free and self.write([{"key": b"probe", "value": b"1"}])

        node.wait_until("the space is back and writes resume", recovered, RESUMES_WITHIN)
        self.assertEqual([each.process.poll() for each in self.nodes], [None] * len(self.nodes))
        self.assertEqual(self.count(), keys + 1)

    def test_deleting_large_values_frees_the_disks_of_three_nodes(self):
        self.start(count=3)
        self.fill(1_000_000)
        self.delete(self.keys)
        self.assert_recovers(free=220 * MIB, keys=0)

    def test_deleted_values_free_their_space_though_the_disk_is_not_full(self):
        self.start(size=2048 * MIB)
        for i in range(200):
            self.keys += self.write([{"key": b"%d" % i, "value": os.urandom(1_000_000)}])

        def state_bytes():
            usage = subprocess.run(["du", "-sb", self.disks[0].seen_at + "/data/state"], capture_output=True)
            return int(usage.stdout.split()[0])

        self.assertGreater(state_bytes(), 100 * MIB)
        self.delete(self.keys[5:])
        node.wait_until("the state has shrunk", lambda: state_bytes() < 15 * MIB, 120)
        self.assertEqual(self.count(), 5)

    def test_a_slow_reader_keeps_its_snapshot_on_a_full_disk(self):
        self.start()
        for batch in range(40):
            self.keys += self.write([{"key": b"%d/%d" % (batch, i), "value": bytes(500)} for i in range(1000)])
        self.disks[0].fill(leave=64 * MIB)
        scan = self.n1.kv.Scan(kv_pb2.ScanRequest(snapshot=True, message_timeout_ms=30_000))
        first = len(next(scan).entries)
        time.sleep(60)  # as long as these entries take at about 15 a second
        self.assertEqual(self.write([{"key": b"probe", "value": b"1"}]), [])
        self.assertEqual(first + sum(len(each.entries) for each in scan), len(self.keys))

    def test_deleting_small_values_frees_the_disk_though_a_scan_was_abandoned(self):
        self.start(size=192 * MIB)
        self.fill(500)
        scan = self.n1.kv.Scan(kv_pb2.ScanRequest())
        next(scan)
        scan.cancel()
        self.delete(self.keys)
        self.assert_recovers(free=160 * MIB, keys=0)

    def test_partial_deletes_free_a_disk_with_more_live_data_than_free_space_after_a_crash(self):
        self.start(size=320 * MIB, reserve=96 * MIB)
        self.fill(50_000)
        deleted = self.keys[::3]
        self.delete(deleted)
        self.n1.kill()
        self.n1.start(*self.n1.flags, tracer=self.disks[0].enter)
        self.assert_recovers(free=130 * MIB, keys=len(self.keys) - len(deleted))

    def test_expired_keys_free_the_disk(self):
        self.start()
        self.fill(1_000_000)
        for key in self.keys:
            self.n1.kv.SetTtl(kv_pb2.SetTtlRequest(key=key, ttl_ms=1), timeout=node.DEADLINE)
        self.assert_recovers(free=220 * MIB, keys=0)


if __name__ == "__main__":
    claims.main()
