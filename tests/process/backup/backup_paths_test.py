"""The calls that read a shard check their requests, and a backup that is killed leaves nothing for long."""

import os
import pathlib
import subprocess

import claims
import fencing_test
import grpc
import node

from troupe.kv.v1 import backup_pb2, backup_pb2_grpc, kv_pb2

MEGABYTE = 1 << 20


class BackupPathsTest(node.NodeTest):
    def start_with_keys(self, shards, megabytes):
        self.n1 = self.start_node(f"--shards={shards}")
        self.backup = pathlib.Path(self.directory, "backup")
        for i in range(100):
            self.put(b"key%d" % i, b"value%d" % i)
        for i in range(megabytes):
            self.put(b"key%d{large}" % i, os.urandom(MEGABYTE))

    def put(self, key, value):
        self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE)

    def start_cli(self, at, *arguments):
        return subprocess.Popen(
            [node.CLI, "--endpoint=" + at.address, *arguments],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=node.clean_environment(),
        )

    def troupe(self, at, *arguments):
        with self.start_cli(at, *arguments) as cli:
            output = cli.communicate(timeout=3 * node.DEADLINE)[0]
        self.assertEqual(cli.returncode, 0, output)
        return output

    def test_a_buckets_hash_changes_only_with_its_keys(self):
        self.start_with_keys(shards=1, megabytes=5)
        stub = backup_pb2_grpc.BackupServiceStub(self.n1.channel)

        def hashes():
            hold = backup_pb2.HoldShardRequest(known_version=node.NEWEST_VERSION)
            moment, part = stub.HoldShard(hold, timeout=node.DEADLINE).moment, backup_pb2.HashShardResponse()
            while part.cursor or not part.hashes:
                request = backup_pb2.HashShardRequest(moment=moment, cursor=part.cursor, hashes=part.hashes)
                part = stub.HashShard(request, timeout=node.DEADLINE)
            return set(enumerate(part.hashes))

        before = hashes()
        self.assertEqual(hashes(), before)
        self.put(b"key7", b"changed")
        self.n1.kv.Delete(kv_pb2.DeleteRequest(key=b"key8"), timeout=node.DEADLINE)
        self.assertEqual(len(hashes() - before), 2)

    def test_a_killed_backup_leaves_the_previous_point_and_files_that_do_no_harm(self):
        self.start_with_keys(shards=1, megabytes=0)
        self.troupe(self.n1, "backup", self.backup)
        before = set(self.backup.iterdir())
        for i in range(24):
            self.put(b"large%d" % i, os.urandom(MEGABYTE))

        def kill_after_a_file(_):
            if set(self.backup.iterdir()) != before:
                cli.kill()

        with self.start_cli(fencing_test.Relay(self, self.n1, kill_after_a_file), "backup", self.backup) as cli:
            self.assertEqual(cli.wait(3 * node.DEADLINE), -9)
        (left,) = set(self.backup.iterdir()) - before
        unfinished = left.with_name(left.name + ".tmp")
        unfinished.touch()
        self.assertIn("intact: 100 keys", self.troupe(self.n1, "backup", "verify", self.backup))
        self.assertIn("24 changed rows", self.troupe(self.n1, "backup", self.backup))
        self.assertIn("intact: 124 keys", self.troupe(self.n1, "backup", "verify", self.backup))
        self.assertTrue(left.exists() and unfinished.exists(), "so young a file may be another writer's")

    def test_requests_are_checked_and_skipped_buckets_left_out(self):
        self.start_with_keys(shards=2, megabytes=0)
        stub = backup_pb2_grpc.BackupServiceStub(self.n1.channel)
        hold = backup_pb2.HoldShardRequest(shard=1, known_version=node.NEWEST_VERSION)
        moment = stub.HoldShard(hold, timeout=node.DEADLINE).moment

        def read(**fields):
            return backup_pb2.ReadShardRequest(**{"shard": 1, "moment": moment, **fields})

        self.assertTrue(stub.ReadShard(read(), timeout=node.DEADLINE).keys)
        self.assertFalse(stub.ReadShard(read(skip_buckets=range(512, 1024)), timeout=node.DEADLINE).keys)
        invalid = grpc.StatusCode.INVALID_ARGUMENT
        for request in (
            read(cursor=bytes(5000)),
            read(skip_buckets=[511]),
            read(skip_buckets=[512] * 513),
        ):
            self.assert_refused(invalid, stub.ReadShard, request)
        for fields in ({"hashes": [1] * 512}, {"cursor": b"c"}, {"cursor": b"c", "hashes": [1]}):
            self.assert_refused(invalid, stub.HashShard, backup_pb2.HashShardRequest(shard=1, moment=moment, **fields))
        for fields in ({}, {"repository": 1, "interval_ms": 2**64 - 1}, {"repository": 1, "stored": [{}] * 1025}):
            self.assert_refused(invalid, stub.TrackBackup, backup_pb2.TrackBackupRequest(**fields))
        changes = backup_pb2.ReadChangedRowsRequest
        self.assert_refused(invalid, stub.ReadChangedRows, changes(moment=moment, cursor=bytes(5000)))
        self.assert_refused(grpc.StatusCode.OUT_OF_RANGE, stub.ReadChangedRows, changes(moment=moment, cursor=b"c"))
        snapshot = stub.OpenSnapshot(backup_pb2.OpenSnapshotRequest(known_version=node.NEWEST_VERSION), node.DEADLINE)
        closed = snapshot.shards[1].moment
        stub.CloseSnapshot(backup_pb2.CloseSnapshotRequest(moments=[closed, 0, 2**64 - 1]), timeout=node.DEADLINE)
        self.assert_refused(grpc.StatusCode.ABORTED, stub.ReadShard, read(moment=closed))
        self.assert_refused(grpc.StatusCode.ABORTED, stub.ReadShard, read(moment=moment + 1))


if __name__ == "__main__":
    claims.main()
