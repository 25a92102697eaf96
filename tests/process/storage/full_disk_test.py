"""Disks that fill up under load, each a small one in memory. Growing writes are refused when too few copies have room, reads
and removals go on, and all heals without a restart."""

import os
import random
import re
import subprocess
import threading
import time

import claims
import node

import grpc
from troupe.cluster.v1 import cluster_pb2, placement_pb2, placement_pb2_grpc
from troupe.kv.v1 import kv_pb2

SIZE = 160 << 20
RESERVE = 8 << 20
FULL = "are full, and "

# Both scripts get the mount point and the free bytes.
MOUNT_TMPFS = 'mount -t tmpfs -o size="$1" tmpfs "$0"'
# XFS has a minimum size, so a file takes the excess. A new data directory may contain only lost+found.
MOUNT_XFS = """image=$(mktemp -p /dev/shm) && truncate -s $(($1 + (400 << 20))) "$image" && mkfs.xfs -q "$image" &&
    mount -o loop "$image" "$0" && rm "$image" && mkdir "$0/lost+found" &&
    fallocate -l $(($(stat -fc '%a * %S' "$0") - $1)) "$0/lost+found/excess" """


class SmallDisk:
    """A disk of its own for one node. It is in a namespace that a process holds, so the node may be started again."""

    def __init__(self, test, path, size=SIZE):
        claims.require_tmpfs()
        os.mkdir(path)
        # Only the real root user can mount a loop device.
        on_xfs = "TROUPE_TEST_XFS" in os.environ
        script = (MOUNT_XFS if on_xfs else MOUNT_TMPFS) + " && echo mounted && exec sleep infinity"
        as_root = [] if on_xfs else ["--user", "--map-root-user"]
        self.holder = subprocess.Popen(["unshare", *as_root, "--mount", "sh", "-c", script, path, str(size)],
                                       stdout=subprocess.PIPE)
        test.addCleanup(self.holder.wait)
        test.addCleanup(self.holder.kill)
        test.assertEqual(self.holder.stdout.readline(), b"mounted\n")
        test.addCleanup(self.holder.stdout.close)
        self.enter = ["nsenter", "--preserve-credentials", *as_root[:1], "--mount", "--target", str(self.holder.pid), "--"]
        self.seen_at = "/proc/%d/root%s" % (self.holder.pid, path)
        self.filler = os.path.join(self.seen_at, "filler")

    def free(self):
        found = os.statvfs(self.seen_at)
        return found.f_bavail * found.f_frsize

    def fill(self, leave):
        with open(self.filler, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, self.free() - leave)

    def top_up(self, leave):
        """Like fill, but frees nothing meanwhile."""
        with open(self.filler, "ab") as file:
            if (excess := self.free() - leave) > 0:
                os.posix_fallocate(file.fileno(), file.tell(), excess)

    def make_room(self):
        os.truncate(self.filler, 0)  # XFS frees a removed file only in the background
        os.remove(self.filler)


class FullDiskTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.written = {}
        self.failures = set()
        self.disks = []
        nodes = []
        for name in ("n1", "n2", "n3"):
            disk = SmallDisk(self, os.path.join(self.directory, "disk of " + name))
            self.disks.append(disk)
            each = self.node(name)
            each.data_dir = os.path.join(self.directory, "disk of " + name, "data")
            flags = ["--join=" + nodes[0].address] if nodes else []
            each.flags = [*flags, "--disk-reserve=%dMiB" % (RESERVE >> 20)]
            each.start(*each.flags, tracer=disk.enter, listen=node.lasting_address())
            nodes.append(each)
        self.n1, self.n2, self.n3 = nodes
        self.await_copies(self.n1)
        self.stop = threading.Event()
        self.writers = [threading.Thread(target=self.write, args=(i,)) for i in range(4)]
        for writer in self.writers:
            writer.start()
        self.addCleanup(self.end_load)

    def write(self, writer):
        """Writes small values all the time, and notes those that were answered."""
        for i in range(1 << 30):
            if self.stop.is_set():
                return
            key = b"%d of %d" % (random.randrange(50), writer)
            try:
                self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=b"%d" % i), timeout=node.DEADLINE)
                self.written[key] = b"%d" % i
            except grpc.RpcError as error:
                self.failures.add((error.code(), FULL in error.details()))
            self.stop.wait(0.01)

    def end_load(self):
        self.stop.set()
        for writer in self.writers:
            writer.join()

    def set(self, key):
        return self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=b"1"), timeout=node.DEADLINE)

    def is_refused(self):
        try:
            self.set(b"probe")
            return False
        except grpc.RpcError as error:
            self.assertEqual(error.code(), grpc.StatusCode.RESOURCE_EXHAUSTED, error.details())
            return FULL in error.details()

    def status(self):
        return self.n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)

    def leaders(self):
        shards = self.n1.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
        return {shard.leader for shard in shards}

    def test_one_full_disk_moves_the_leaders_and_two_or_three_refuse_what_grows(self):
        self.disks[0].fill(leave=RESERVE - (1 << 20))
        node.wait_until("other nodes lead", lambda: self.leaders() == {"n2", "n3"})
        self.assertTrue(any(re.match("the disk of node n1 is nearly full", each.summary)
                            for each in self.status().problems), self.status())
        self.set(b"with one")
        self.assertEqual(self.failures, set())

        for full in (1, 2):
            self.disks[full].fill(leave=RESERVE - (1 << 20))
            node.wait_until("growing writes are refused", self.is_refused)
            self.assertEqual(self.n1.kv.Get(kv_pb2.GetRequest(key=b"with one"), timeout=node.DEADLINE).value, b"1")
            self.n1.kv.Delete(kv_pb2.DeleteRequest(key=b"probe"), timeout=node.DEADLINE)

        # A node that starts on a full disk can be read.
        address = self.n3.address
        self.n3.kill()
        self.n3.start(*self.n3.flags, tracer=self.disks[2].enter, listen=address)
        self.assertEqual(self.n3.kv.Get(kv_pb2.GetRequest(key=b"with one"), timeout=node.DEADLINE).value, b"1")

        for disk in self.disks:
            disk.make_room()
        node.wait_until("writes go on without a restart", lambda: not self.is_refused())
        self.end_load()
        self.assertLessEqual(self.failures, {(grpc.StatusCode.RESOURCE_EXHAUSTED, True)})
        for key, value in self.written.items():
            found = self.n1.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value
            self.assertGreaterEqual(int(found), int(value))
        self.await_copies(self.n1)
        self.assertIsNone(self.n1.process.poll())
        self.assertIsNone(self.n2.process.poll())


class DeleteOnFullDiskTest(node.NodeTest):
    """reclaim_test.py has the longer cases."""

    def test_deleting_all_keys_frees_log_and_state_and_writes_resume(self):
        n1 = self.node()
        self.fill_and_delete(n1, n1.data_dir)

    def test_the_state_on_its_own_volume_is_protected_and_reclaimed(self):
        n1 = self.node()
        os.mkdir(n1.data_dir)
        self.fill_and_delete(n1, os.path.join(n1.data_dir, "state"))

    def test_the_log_on_its_own_volume_counts_for_the_reserve_status_and_metrics(self):
        n1 = self.node()
        os.mkdir(n1.data_dir)
        disk = SmallDisk(self, os.path.join(n1.data_dir, "log"))
        n1.start("--disk-reserve=64MiB", tracer=disk.enter)

        def problems():
            status = n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
            return "\n".join(problem.summary for problem in status.problems)

        def refusal():
            error = n1.kv.Set.future(kv_pb2.SetRequest(key=b"k", value=b"v"), timeout=node.DEADLINE).exception()
            return error.details() if error else ""

        def warnings():
            return str(n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).warnings)

        disk.fill(leave=100 << 20)
        node.wait_until("status warns", lambda: re.search(r"running out of space \(\S+/log has \d+ MiB free", warnings()))
        self.assertEqual((problems(), refusal()), ("", ""))
        reserve = 'troupe_disk_volume_reserve_bytes{directory="%s/log"}' % n1.data_dir
        self.assertEqual(n1.metric(re.escape(reserve)), 64 << 20)
        disk.make_room()
        disk.fill(leave=24 << 20)
        node.wait_until("status reports it", lambda: "the disk of node n1 is nearly full" in problems())
        node.wait_until("writes are rejected", lambda: FULL in refusal())
        gauges = dict(re.findall(r"(?m)^troupe_disk_(\w+)_bytes (.*)", n1.http("/metrics")[2].decode()))
        self.assertLess(float(gauges["free"]) / float(gauges["size"]), 0.16)
        disk.make_room()
        node.wait_until("writes resume", lambda: not refusal())

    def fill_and_delete(self, n1, volume):
        disk = SmallDisk(self, volume, size=256 << 20)
        n1.start("--disk-reserve=128MiB", tracer=disk.enter)

        def is_written(key):
            time.sleep(0.05)  # the node measures its disk only once a second
            try:
                return n1.kv.Set(kv_pb2.SetRequest(key=key, value=os.urandom(1_000_000)), timeout=node.DEADLINE)
            except grpc.RpcError as error:
                self.assertIn(FULL, error.details())
                return False

        keys = next(i for i in range(256) if not is_written(b"%d" % i))
        for i in range(keys):
            n1.kv.Delete(kv_pb2.DeleteRequest(key=b"%d" % i), timeout=node.DEADLINE)
        node.wait_until("the space is back", lambda: disk.free() > 220 << 20 and is_written(b"probe"), deadline=60)


class SplitSpaceTest(node.NodeTest):
    def test_a_copy_that_would_fill_the_disk_does_not_begin(self):
        disk = SmallDisk(self, os.path.join(self.directory, "disk"))
        n1 = self.node("n1")
        n1.data_dir = os.path.join(self.directory, "disk", "data")
        flags = ["--shards=1", "--disk-reserve=%dMiB" % (RESERVE >> 20)]
        n1.start(*flags, tracer=disk.enter, listen=node.lasting_address())
        values = {b"%d" % i: os.urandom(1 << 19) for i in range(40)}
        for key, value in values.items():
            n1.kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE)
        n1.stop()  # which flushes the values
        n1.start(*flags, tracer=disk.enter)

        def fill_and_measure():
            if disk.free() > 3 * RESERVE:  # a compaction after the start frees space again
                disk.fill(leave=3 * RESERVE)
            return n1.metric("troupe_disk_free_bytes") <= 3 * RESERVE

        node.wait_until("the node sees little free space", fill_and_measure)
        placement = placement_pb2_grpc.PlacementServiceStub(n1.channel)
        placement.ConfigurePlacement(placement_pb2.ConfigurePlacementRequest(shards=2), timeout=node.DEADLINE)

        def status():
            return n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)

        node.wait_until("the split waits", lambda: "waits for disk space on n1" in status().split)
        n1.kv.Set(kv_pb2.SetRequest(key=b"more", value=b"data"), timeout=node.DEADLINE)
        self.assertEqual((status().shards, list(status().problems)), (1, []))
        disk.make_room()
        node.wait_until("the shard has split", lambda: status().shards == 2)
        for key, value in values.items():
            self.assertEqual(n1.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value, value)


if __name__ == "__main__":
    claims.main()
