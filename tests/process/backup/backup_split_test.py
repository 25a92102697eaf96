"""Backups, restores and verifications that meet a split. mixed_backup_test.py runs the released CLIs."""

import contextlib

import actor_backups
import claims
import grpc
import node
from fencing_test import shards
from split_backups import COUNTERS, KEYS, SplitBackupCase, SplittingRelay, split

from troupe.cluster.v1 import cluster_pb2, cluster_pb2_grpc
from troupe.kv.v1 import backup_pb2, backup_pb2_grpc, kv_pb2


class OldBackup:
    """Makes the calls of the released CLIs' backups, on a connection of its own. The first is GetStatus."""

    def __init__(self, test, at):
        self._test, self._address = test, at.address
        self.reconnect()
        self.shards = self.count_shards()

    def reconnect(self):
        self._channel = grpc.insecure_channel(self._address, [("grpc.use_local_subchannel_pool", 1)])
        self._test.addCleanup(self._channel.close)

    def count_shards(self):
        stub = cluster_pb2_grpc.ClusterServiceStub(self._channel)
        return stub.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).shards

    def call(self, method, **fields):
        request = getattr(backup_pb2, method + "Request")(**fields)
        return getattr(backup_pb2_grpc.BackupServiceStub(self._channel), method)(request, timeout=node.DEADLINE)

    def holds(self, **fields):
        return (self.call("HoldShard", shard=shard, **fields) for shard in range(self.shards))

    def read_buckets(self, views):
        """As release 0.2 reads keys."""
        parts = (self.call("ReadBucket", bucket=bucket, moment=view.moment)
                 for view in views if view.moment for bucket in range(view.first_bucket, view.last_bucket + 1))
        return sorted(each.key for part in parts for each in part.keys)

    def read_shards(self, views):
        """As later releases do."""
        parts = (self.call("ReadShard", shard=i, moment=view.moment) for i, view in enumerate(views) if view.moment)
        return sorted(each.key for part in parts for each in part.keys)

    def cut(self):
        """The views from which release 0.3 reads actors, after the keys."""
        self.call("PauseDelivery", token=7, pause_ms=30_000)
        views = list(self.holds(with_system_rows=True))
        self.call("ResumeDelivery", token=7)
        return views

    def count_actors(self, views):
        parts = (self.call("ReadSystemRows", shard=i, moment=view.moment)
                 for i, view in enumerate(views) if view.has_system_rows)
        return sum(row.key.startswith(b"h") for part in parts for row in part.rows)


class BackupSplitTest(SplitBackupCase):
    @contextlib.contextmanager
    def assert_told_to_repeat(self):
        with self.assertRaisesRegex(grpc.RpcError, "repeat the backup") as caught:
            yield
        self.assertEqual(caught.exception.code(), grpc.StatusCode.OUT_OF_RANGE)

    def test_a_backup_keeps_its_snapshot_through_splits(self):
        n1, n2, _ = self.start_cluster(flags=["--shards=2"])
        self.await_copies(self.fill(n1))
        relay = SplittingRelay(self, n2, "GetStatus", "OpenSnapshot", "ReadShard", more=2)
        self.assertTrue(self.summary(relay, "backup", self.backup)["point_in_time"])
        self.assertEqual((len(shards(n2)), relay.calls.count("OpenSnapshot")), (8, 1))
        self.assert_backup_is_whole()

        relay = SplittingRelay(self, n2, "HashShard")
        self.troupe(relay, "backup", self.backup)
        self.assertNotIn("ReadShard", relay.calls, "the files of unchanged buckets are kept")
        self.assert_backup_is_whole()

    def test_a_restore_raises_every_revision_while_shards_split(self):
        source = self.fill(self.start_node("--shards=3"))
        self.troupe(source, "auth", "user", "add", "ada")
        self.troupe(source, "backup", self.backup)
        target = self.start_target()
        steps = ("GetStatus", "HoldShard", "RestoreSystemRows", "RaiseRevisions", "RestoreKeys", "RestoreActorRows")
        self.troupe(SplittingRelay(self, target, *steps), "restore", self.backup)
        self.assertEqual(len(shards(target)), 2 + len(steps))
        self.assert_has_all(target)
        self.assertIn("ada", self.troupe(target, "auth", "user", "list"))
        self.assert_revisions_are_raised(target)

    def test_revisions_are_raised_at_any_moment_of_a_split(self):
        n1 = self.start_node("--shards=1")
        self.troupe(n1, "rebalance", "--shards=8")
        request = backup_pb2.RaiseRevisionsRequest()
        while len(now := shards(n1)) < 8:
            self.assertGreaterEqual(min(each.revision for each in now), request.highest_old_revision)
            raised = actor_backups.backup_service(n1).RaiseRevisions(request, timeout=node.DEADLINE)
            request.highest_old_revision = raised.revision

    def test_a_restore_finds_each_actor_of_the_cluster_once(self):
        n1 = self.fill(self.start_node("--shards=2"))
        self.troupe(n1, "backup", self.backup)
        restored = self.summary(SplittingRelay(self, n1, "HoldShard"), "restore", "--again", self.backup)
        self.assertEqual(restored["kept_actors"], len(COUNTERS))

    def test_verify_compares_each_key_once(self):
        n1 = self.fill(self.start_node("--shards=3"), counters=[])
        verified = self.summary(SplittingRelay(self, n1, "GetStatus", "VerifyShard", more=3), "verify")
        self.assertEqual((verified["ok"], verified["keys"]), (True, len(KEYS)))

    def test_exports_and_imports_are_whole_while_shards_split(self):
        n1 = self.fill(self.start_node("--shards=1"), counters=[])
        self.backup.write_text(self.troupe(n1, "export"))
        self.troupe(n1, "rebalance", "--shards=8")
        while len(shards(n1)) < 8:
            self.troupe(n1, "del", "--prefix", "key:")
            self.troupe(n1, "import", self.backup)
            self.assertEqual(self.troupe(n1, "export"), self.backup.read_text())
        self.assertEqual(self.troupe(n1, "export", "--snapshot"), self.backup.read_text())

    def test_the_calls_of_0_2_and_0_3_fail_after_a_split_and_work_when_repeated(self):
        n1 = self.fill(self.start_node("--shards=3"), counters=[])
        for read in (OldBackup.read_buckets, OldBackup.read_shards):
            backup = OldBackup(self, n1)
            holds = backup.holds()
            first = next(holds)
            split(n1)
            backup.count_shards()  # as another client of the same proxy may do
            with self.assert_told_to_repeat():
                read(backup, [first, *holds])
            backup.shards = backup.count_shards()
            views = list(backup.holds())
            split(n1)
            self.assertEqual(read(backup, views), KEYS)

    def test_they_fail_even_if_only_the_omitted_shard_has_keys(self):
        n1 = self.start_node("--shards=2")
        for key in KEYS[:8]:
            if n1.kv.Set(kv_pb2.SetRequest(key=key), timeout=node.DEADLINE).shard == 0:
                n1.kv.Delete(kv_pb2.DeleteRequest(key=key), timeout=node.DEADLINE)
        backup = OldBackup(self, n1)
        split(n1)
        with self.assert_told_to_repeat():
            backup.read_buckets(backup.holds())

    def test_a_new_connection_must_give_the_count_only_once_the_cluster_has_split(self):
        n1 = self.fill(self.start_node("--shards=2"), counters=[])
        backup = OldBackup(self, n1)
        backup.reconnect()
        self.assertEqual(backup.read_shards(backup.holds()), KEYS)
        split(n1)
        with self.assert_told_to_repeat():
            backup.read_shards(backup.holds())
        backup.shards = 3
        self.assertEqual(backup.read_shards(backup.holds(shards=3)), KEYS)

    def test_the_calls_of_0_3_fail_if_a_shard_splits_between_keys_and_actors(self):
        n1 = self.fill(self.start_node("--shards=2"))
        backup = OldBackup(self, n1)
        split(n1)
        with self.assert_told_to_repeat():
            backup.cut()
        backup.shards = backup.count_shards()
        self.assertEqual(backup.count_actors(backup.cut()), len(COUNTERS))

    def test_the_calls_of_0_4_read_a_snapshot_by_its_old_positions(self):
        n1 = self.fill(self.start_node("--shards=3"))
        backup = OldBackup(self, n1)
        views = backup.call("OpenSnapshot").shards
        split(n1, more=4)
        n1.kv.Delete(kv_pb2.DeleteRequest(key=KEYS[0]), timeout=node.DEADLINE)
        backup.reconnect()
        backup.call("ReadSystemRows", shard=1, moment=views[1].moment, renew_only=True)
        self.assertEqual((backup.read_shards(views), backup.count_actors(views)), (KEYS, len(COUNTERS)))

        stub = actor_backups.backup_service(n1)
        for code, call, request in (
            ("INVALID_ARGUMENT", stub.ReadBucket, backup_pb2.ReadBucketRequest(bucket=1023, moment=views[0].moment)),
            ("INVALID_ARGUMENT", stub.HoldShard, backup_pb2.HoldShardRequest(shard=7)),
            ("ABORTED", stub.ReadShard, backup_pb2.ReadShardRequest(moment=2**64 - 1)),
            ("ABORTED", stub.ReadShard, backup_pb2.ReadShardRequest(moment=2**32)),
        ):
            self.assert_refused(grpc.StatusCode[code], call, request)


if __name__ == "__main__":
    claims.main()
