"""Another program deletes, replaces or truncates the files of a running node."""

import os
import shutil
import time
from pathlib import Path

import claims
import etcd_api
import grpc
import node
import scale_cluster
from full_disk_test import SmallDisk
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2

LOST = "has lost data files, and acknowledges no writes"
SMALL_FILES_AND_LOGS = ("NODE", "STORE", "log.mark", "*/CURRENT", "*/MANIFEST-??????", "log/*.log")


def replace(path):
    path.with_name("other").write_text("other")
    path.with_name("other").rename(path)


class LostFilesCase(scale_cluster.ScaleTest):
    def findings(self):
        status = self.status()
        return "\n".join(each.summary for each in [*status.problems, *status.warnings])

    def await_finding(self, text):
        node.wait_until(f"status says: {text}", lambda: text in self.findings())

    def refusal(self):
        request = kv_pb2.SetRequest(key=b"probe", value=b"v")
        error = self.nodes[0].kv.Set.future(request, timeout=node.DEADLINE).exception()
        return error.details() if error else ""

    def assert_only_a_backup_works(self):
        node.wait_until("writes are rejected", lambda: "have lost data files" in self.refusal())
        backup = os.path.join(self.directory, "backup")
        self.troupe("backup", backup)
        fresh = self.start_node("--shards=2", name="fresh")
        self.troupe("restore", backup, via=fresh)
        keys = dict(self.keys)
        self.assert_serves(fresh)
        fresh.kill()
        self.keys = keys


class LostFilesTest(LostFilesCase):
    def setUp(self):
        super().setUp()
        [self.n1] = self.create_cluster(1, shards=2)
        self.write({b"in a table": b"1"})
        self.n1.stop()
        self.restart(self.n1)
        self.write({b"in the log": b"2"})
        self.data = Path(self.n1.data_dir)

    def files(self, *patterns):
        found = [list(self.data.glob(pattern)) for pattern in patterns]
        self.assertNotIn([], found)
        return [path for paths in found for path in paths]

    def assert_repairs(self, damage, paths):
        self.start_load()
        self.assert_serves()
        self.n1.pause()
        for path in paths:
            damage(path)
        self.n1.resume()
        self.await_finding("rewrote data files")
        self.assert_serves()
        self.stop_load()
        self.troupe("status", "--wait=healthy")
        self.assertGreaterEqual(self.n1.metric("troupe_disk_repairs_total"), 1)
        self.assert_survives_a_crash()

    def assert_survives_a_crash(self):
        self.n1.kill()
        self.restart(self.n1)
        self.assert_serves()

    def test_deleted_logs_are_rewritten(self):
        self.assert_repairs(os.remove, self.files("*/*.log"))

    def test_a_deleted_directory_is_rewritten(self):
        self.assert_repairs(shutil.rmtree, [self.data])

    def test_replaced_files_are_rewritten(self):
        self.assert_repairs(replace, self.files(*SMALL_FILES_AND_LOGS, "*/*.sst"))

    def test_truncated_logs_and_metadata_are_rewritten(self):
        self.assert_repairs(lambda path: os.truncate(path, 0), self.files(*SMALL_FILES_AND_LOGS))

    def test_a_stop_right_after_the_deletion_loses_nothing(self):
        self.n1.pause()
        shutil.rmtree(self.data)
        self.n1.resume()
        self.assertEqual(self.n1.stop()[0], 0)
        self.assert_survives_a_crash()

    def test_a_truncated_table_stops_writes_and_fails_the_stop(self):
        table = self.files("log/*.sst")[0]
        os.truncate(table, 0)
        self.await_finding(f"{LOST} ({table} was truncated)")
        self.assert_only_a_backup_works()
        self.assertEqual(self.n1.stop()[0], 1)

    def test_a_moved_directory_stops_writes_until_it_is_back(self):
        leases = coordination_pb2_grpc.LeaseServiceStub(self.n1.channel)
        lease = leases.Grant(coordination_pb2.GrantLeaseRequest(ttl_ms=600_000), timeout=node.DEADLINE).lease
        moved = self.data.rename(self.data.with_name("moved"))
        self.await_finding(f"{LOST} ({self.data} was moved or unmounted)")
        self.assert_only_a_backup_works()
        leases.KeepAlive(coordination_pb2.KeepLeaseAliveRequest(lease=lease), timeout=node.DEADLINE)
        moved.rename(self.data)
        node.wait_until("writes resume", lambda: not self.refusal())
        self.assert_serves()
        self.assert_survives_a_crash()

    def test_an_etcd_lease_is_held_while_the_directory_is_away(self) -> None:
        self.n1.stop()
        self.restart(self.n1, etcd_api.LISTEN)
        etcd = etcd_api.connect(self, self.n1)
        ttl = 6
        held = etcd.LeaseGrant(TTL=ttl).ID
        etcd.Put(key=b"held", lease=held)
        etcd.Put(key=b"abandoned", lease=etcd.LeaseGrant(TTL=ttl).ID)
        renewals = etcd.LeaseKeepAlive(3 * node.DEADLINE)

        def renew() -> bool:
            renewals.send(ID=held)
            self.assertEqual(next(renewals).TTL, ttl)
            return True

        moved = self.data.rename(self.data.with_name("moved"))
        node.wait_until("writes are rejected", lambda: renew() and "have lost data files" in self.refusal())
        overdue = time.monotonic() + ttl + 1
        node.wait_until("the TTL has passed", lambda: renew() and time.monotonic() > overdue)
        moved.rename(self.data)
        node.wait_until("the other lease expires", lambda: renew() and list(etcd.items()) == [b"held"])


class UnrepairableFilesTest(LostFilesCase):
    def move_directory(self, damaged):
        os.rename(damaged.data_dir, damaged.data_dir + ".moved")
        self.await_finding(f"{damaged.name} {LOST}")

    def test_such_a_node_is_no_part_of_a_quorum(self):
        n1, n2, n3 = self.create_cluster(3, shards=2)
        self.move_directory(n3)
        node.wait_until("others lead", lambda: scale_cluster.counts(self.placement(), "leaders")["n3"] == 0)
        self.assert_serves()
        n2.kill()
        with self.assertRaises(grpc.RpcError):
            n1.kv.Set(kv_pb2.SetRequest(key=b"k", value=b"v"), timeout=3)

    def test_a_new_leader_serves_a_backup_though_a_quorum_has_lost_its_files(self):
        _, n2, n3 = self.create_cluster(3, shards=3)
        self.move_directory(n2)
        self.move_directory(n3)
        self.assert_only_a_backup_works()
        self.assertEqual(self.status().nodes_may_fail, 0)

    def test_a_rewrite_waits_for_space(self):
        n1 = self.node()
        disk = SmallDisk(self, n1.data_dir)
        n1.start("--disk-reserve=8MiB", "--shards=2", tracer=disk.enter)
        self.write({b"large%d" % i: os.urandom(1_000_000) for i in range(3)})
        disk.fill(leave=48 << 20)
        next(Path(disk.seen_at).glob("log/*.log")).unlink()
        self.await_finding("cannot be rewritten: No space left on device")
        self.assert_only_a_backup_works()
        disk.make_room()
        self.await_finding("rewrote data files")
        n1.kill()
        n1.start("--disk-reserve=8MiB", tracer=disk.enter)
        self.assert_serves()


if __name__ == "__main__":
    claims.main()
