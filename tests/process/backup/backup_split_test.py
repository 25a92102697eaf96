"""Backups, restores and verifications that meet a split. mixed_backup_test.py runs the released CLI."""

import actor_backups
import claims
import grpc
import node
from fencing_test import shards
from split_backups import COUNTERS, KEYS, SplitBackupCase, SplittingRelay, split

from troupe.kv.v1 import backup_pb2, kv_pb2


class BackupSplitTest(SplitBackupCase):
    def test_a_backup_keeps_its_snapshot_through_splits(self):
        n1, n2, _ = self.start_cluster(flags=["--shards=2"])
        self.await_copies(self.fill(n1))
        relay = SplittingRelay(self, n2, "GetStatus", "OpenSnapshot", "ReadShard", more=2)
        self.assertTrue(self.summary(relay, "backup", self.backup)["point_in_time"])
        self.assertEqual((len(shards(n2)), relay.calls.count("OpenSnapshot")), (8, 1))
        self.assert_backup_is_whole()

        relay = SplittingRelay(self, n2, "OpenSnapshot")
        self.troupe(relay, "backup", self.backup)
        self.assertNotIn("ReadShard", relay.calls, "the children continue from their parents' positions")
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
        restored = self.summary(SplittingRelay(self, n1, "HoldShard"), "restore", "--mix", self.backup)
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
            self.assertEqual(self.troupe(n1, "export", "--no-snapshot"), self.backup.read_text())
        self.assertEqual(self.troupe(n1, "export", "--snapshot"), self.backup.read_text())

    def test_a_snapshot_is_read_by_its_old_positions(self):
        n1 = self.fill(self.start_node("--shards=3"))
        stub = actor_backups.backup_service(n1)
        known = {"known_version": node.NEWEST_VERSION}
        views = stub.OpenSnapshot(backup_pb2.OpenSnapshotRequest(**known), timeout=node.DEADLINE).shards
        split(n1, more=4)
        n1.kv.Delete(kv_pb2.DeleteRequest(key=KEYS[0]), timeout=node.DEADLINE)
        renewal = backup_pb2.ReadSystemRowsRequest(shard=1, moment=views[1].moment, renew_only=True)
        stub.ReadSystemRows(renewal, timeout=node.DEADLINE)
        keys, rows = [], []
        for shard, view in enumerate(views):
            held = {"shard": shard, "moment": view.moment}
            keys += stub.ReadShard(backup_pb2.ReadShardRequest(**held), timeout=node.DEADLINE).keys
            rows += stub.ReadSystemRows(backup_pb2.ReadSystemRowsRequest(**held), timeout=node.DEADLINE).rows
        self.assertEqual(sorted(each.key for each in keys), KEYS)
        self.assertEqual(sum(row.key.startswith(b"h") for row in rows), len(COUNTERS))

        for code, call, request in (
            ("INVALID_ARGUMENT", stub.HoldShard, backup_pb2.HoldShardRequest(shard=7, **known)),
            ("ABORTED", stub.ReadShard, backup_pb2.ReadShardRequest(moment=2**64 - 1)),
            ("ABORTED", stub.ReadShard, backup_pb2.ReadShardRequest(moment=2**32)),
        ):
            self.assert_refused(grpc.StatusCode[code], call, request)


if __name__ == "__main__":
    claims.main()
