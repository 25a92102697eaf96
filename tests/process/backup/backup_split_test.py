"""Backups, restores and verifications that meet a split. mixed_backup_test.py runs the released CLIs."""

import itertools

import actor_backups
import claims
import grpc
import node
from fencing_test import shards
from split_backups import COUNTERS, KEYS, SplitBackupCase, SplittingRelay, split

from troupe.cluster.v1 import cluster_pb2, cluster_pb2_grpc
from troupe.kv.v1 import backup_pb2, backup_pb2_grpc, kv_pb2


class OldBackup:
    """Makes the calls of the released CLIs' backups. Like a gRPC proxy, it sends each to the next node."""

    def __init__(self, *nodes):
        self._channels = itertools.cycle(each.channel for each in nodes)
        stub = cluster_pb2_grpc.ClusterServiceStub(next(self._channels))
        self.shards = stub.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).shards

    def call(self, method, **fields):
        request = getattr(backup_pb2, method + "Request")(**fields)
        return getattr(backup_pb2_grpc.BackupServiceStub(next(self._channels)), method)(request, timeout=node.DEADLINE)

    def holds(self, **fields):
        return (self.call("HoldShard", shard=shard, **fields) for shard in range(self.shards))

    def read_buckets(self, views):
        """As release 0.2 reads keys."""
        parts = (self.call("ReadBucket", bucket=bucket, moment=view.moment)
                 for view in views if view.moment for bucket in range(view.first_bucket, view.last_bucket + 1))
        return sorted(each.key for part in parts for each in part.keys)

    def read_shards(self, views, **fields):
        """As later releases do."""
        keys = []
        for i, view in enumerate(views):
            cursor = b"" if view.moment else None
            while cursor is not None:
                part = self.call("ReadShard", shard=i, moment=view.moment, cursor=cursor, **fields)
                keys += (each.key for each in part.keys)
                cursor = part.cursor or None
        return sorted(keys)

    def hashes(self, view):
        part = self.call("HashShard", moment=view.moment)
        while part.cursor:
            part = self.call("HashShard", moment=view.moment, cursor=part.cursor, hashes=part.hashes)
        return list(part.hashes)

    def system_rows(self, view):
        rows, after, more = [], {}, True
        while more:
            part = self.call("ReadSystemRows", moment=view.moment, **after)
            rows += ((row.kind, row.key) for row in part.rows)
            after, more = {"after_kind": rows[-1][0], "after_key": rows[-1][1]}, part.more
        return rows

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

    def test_the_calls_of_0_2_and_0_3_get_every_row_with_an_outdated_count_through_any_node(self):
        nodes = self.start_cluster(flags=["--shards=2"])
        self.await_copies(self.fill(nodes[0]))
        backups = [OldBackup(*nodes)]
        split(nodes[0])
        backups.append(OldBackup(*nodes))
        for backup, read in zip(backups, (OldBackup.read_buckets, OldBackup.read_shards), strict=True):
            holds = backup.holds()
            first = next(holds)
            split(nodes[0], more=2)
            self.assertEqual(read(backup, [first, *holds]), KEYS)
        self.troupe(nodes[0], "status", "--wait=balanced")
        for backup in (*backups, OldBackup(*nodes)):
            self.assertEqual(backup.count_actors(backup.cut()), len(COUNTERS))

    def test_a_range_reads_as_its_shard_did_before_the_splits(self):
        n1 = self.start_node("--shards=1")
        n1.kv.Set(kv_pb2.SetRequest(key=KEYS[0]), timeout=node.DEADLINE)
        backup = OldBackup(n1)
        # One tag fills several pages, and its rows sort between those of the others.
        tags = [b"{large}" if i % 2 else b"{%d}" % (i % 3) for i in range(14)]
        for i, tag in enumerate(tags):
            row = backup_pb2.SystemRow(kind=2, key=b"j%02d" % i + tag, value=bytes(500_000), version=1)
            backup.call("RestoreActorRows", rows=[row])
            n1.kv.Set(kv_pb2.SetRequest(key=row.key, value=row.value), timeout=node.DEADLINE)

        def read():
            (view,) = backup.holds(with_system_rows=True)
            hashes = backup.hashes(view)
            used = [bucket for bucket, each in enumerate(hashes) if each]
            return (view.revision, hashes, backup.system_rows(view), backup.read_shards([view]),
                    backup.read_shards([view], skip_buckets=used[::2]))

        before = read()
        self.assertEqual((len(before[2]), len(before[3])), (14, 15))
        split(n1, more=6)
        self.assertEqual(read(), before)

        stub, moment = actor_backups.backup_service(n1), next(backup.holds()).moment
        for code, call, request in (
            ("INVALID_ARGUMENT", stub.ReadShard, backup_pb2.ReadShardRequest(moment=moment, cursor=b"7/")),
            ("INVALID_ARGUMENT", stub.HashShard, backup_pb2.HashShardRequest(moment=moment, cursor=b"0/")),
            ("ABORTED", stub.ReadShard, backup_pb2.ReadShardRequest(moment=moment + 1)),
        ):
            self.assert_refused(grpc.StatusCode[code], call, request)

    def test_the_calls_of_0_4_read_a_snapshot_by_its_old_positions(self):
        n1 = self.fill(self.start_node("--shards=3"))
        backup = OldBackup(n1)
        views = backup.call("OpenSnapshot").shards
        split(n1, more=4)
        n1.kv.Delete(kv_pb2.DeleteRequest(key=KEYS[0]), timeout=node.DEADLINE)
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
