"""A backup reads each shard in one pass, and an incremental one only the buckets that have changed."""

import collections
import os
import pathlib
import re
import subprocess

import claims
import fencing_test
import grpc
import node

from troupe.kv.v1 import backup_pb2, backup_pb2_grpc, kv_pb2

MEGABYTE = 1 << 20


def files(directory):
    """The name of a bucket's file has the checksum of its content."""
    return {path.name: path.stat().st_mtime_ns for path in directory.glob("*.keys")}


def listed_buckets(directory):
    """The manifest from its buckets on, without the size on disk, which the node measures anew every second."""
    listed = (directory / "MANIFEST").read_text().splitlines()[0].partition('"buckets":')[2]
    return re.sub(r',"stored_bytes":"\d+"', "", listed)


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

    def back_up(self, directory):
        """Returns how often each RPC was called."""
        calls = []
        self.troupe(fencing_test.Relay(self, self.n1, calls.append), "backup", directory)
        return collections.Counter(calls)

    def test_an_unchanged_cluster_rewrites_no_file(self):
        # The large values exceed what the CLI keeps in memory.
        self.start_with_keys(shards=64, megabytes=20)
        self.back_up(self.backup)
        before = files(self.backup), listed_buckets(self.backup)
        self.assertIn("content_hash", listed_buckets(self.backup))
        self.assertIn("intact: 120 keys", self.troupe(self.n1, "backup", "verify", self.backup))
        self.assertGreater(self.back_up(self.backup)["HashShard"], 0)
        self.assertEqual((files(self.backup), listed_buckets(self.backup)), before)

    def test_only_changed_buckets_are_transferred(self):
        self.start_with_keys(shards=1, megabytes=5)
        self.assertNotIn("HashShard", self.back_up(self.backup))
        before = files(self.backup)
        calls = self.back_up(self.backup)
        self.assertGreater(calls["HashShard"], 1)
        self.assertNotIn("ReadShard", calls)

        self.put(b"key7", b"changed")
        self.n1.kv.Delete(kv_pb2.DeleteRequest(key=b"key8"), timeout=node.DEADLINE)
        self.back_up(self.backup)
        after = files(self.backup)
        self.assertEqual((len(before.items() - after.items()), len(after.items() - before.items())), (2, 1))
        complete = pathlib.Path(self.directory, "complete")
        self.back_up(complete)
        self.assertEqual(listed_buckets(self.backup), listed_buckets(complete))

    def test_a_killed_backup_leaves_the_previous_one_and_no_temporary_file(self):
        self.start_with_keys(shards=1, megabytes=0)
        self.back_up(self.backup)
        before = set(os.listdir(self.backup))
        for i in range(24):
            self.put(b"large%d" % i, bytes(MEGABYTE))
        calls = []

        def kill_after_spilling(name):
            calls.append(name)
            if calls.count("ReadShard") == 11:
                cli.kill()

        with self.start_cli(fencing_test.Relay(self, self.n1, kill_after_spilling), "backup", self.backup) as cli:
            self.assertEqual(cli.wait(3 * node.DEADLINE), -9)
        self.assertEqual(set(os.listdir(self.backup)), before)
        self.assertIn("intact: 100 keys", self.troupe(self.n1, "backup", "verify", self.backup))
        self.assertIn("124 keys", self.troupe(self.n1, "backup", self.backup))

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
        self.assert_refused(grpc.StatusCode.ABORTED, stub.ReadShard, read(moment=moment + 1))


if __name__ == "__main__":
    claims.main()
