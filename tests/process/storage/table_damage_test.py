"""A single node has a damaged table file among hundreds, and then grows to three nodes."""

import os
import pathlib
import subprocess

import claims
import node

import grpc
from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2

SPLIT_TABLES = os.path.join(node.RUNFILES, "kvstore/storage/testing/split_tables")
SHARDS = 64
# Half of the keys are in one shard, which therefore has many tables of its own.
KEYS = [b"%s%d" % (b"{tag}" if i % 2 else b"key", i) for i in range(9000)]


def value_of(key):
    return key.ljust(10_000, b".")


def flip_footer(table):
    with open(table, "r+b") as file:
        file.seek(-1, os.SEEK_END)
        last = file.read(1)[0]
        file.seek(-1, os.SEEK_END)
        file.write(bytes([last ^ 1]))


class GrowthWithDamageTest(node.NodeTest):
    def unreadable_batches(self, asked):
        """Reads all keys. Each must have its value, or fail with DATA_LOSS."""
        failures = 0
        for first in range(0, len(KEYS), 100):
            keys = KEYS[first:first + 100]
            try:
                response = asked.kv.BatchGet(kv_pb2.BatchGetRequest(keys=keys), timeout=node.DEADLINE)
            except grpc.RpcError as error:
                self.assertEqual(error.code(), grpc.StatusCode.DATA_LOSS, error.details())
                failures += 1
                continue
            results = zip(keys, response.results, strict=True)
            self.assertEqual([key for key, found in results if found.value != value_of(key)], [])
        return failures

    def test_a_damaged_table_is_reported_and_never_copied_as_missing_keys(self):
        address = node.lasting_address()
        n1 = self.start_node(f"--shards={SHARDS}", listen=address)
        # This is enough for the log to be truncated, so new replicas need snapshots.
        for first in range(0, len(KEYS), 100):
            writes = [{"key": key, "value": value_of(key)} for key in KEYS[first:first + 100]]
            n1.kv.BatchWrite(kv_pb2.BatchWriteRequest(writes=writes, not_atomic=True), timeout=node.DEADLINE)
        n1.stop()
        tables = subprocess.check_output([SPLIT_TABLES, os.path.join(n1.data_dir, "state"), "400000"]).splitlines()
        self.assertGreater(len(tables), 200)
        damaged = next(table for table in tables if value_of(KEYS[1301]) in pathlib.Path(table.decode()).read_bytes())
        flip_footer(damaged)

        n1.start(listen=address)
        n2, _ = [self.start_node("--join=" + address, name=name) for name in ("n2", "n3")]

        def replicated_shards():
            shards = n1.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
            return sum(sum(copy.ready for copy in shard.copy_states) == 3 for shard in shards)

        node.wait_until("the intact shards are replicated", lambda: replicated_shards() >= SHARDS - 1)
        for command in (["count"], ["list", "{tag}", "--limit=0"], ["scan", "{tag}"], ["export", "{tag}"],
                        ["backup", self.directory + "/backup"], ["verify", "--timeout=5s"]):
            done = subprocess.run([node.CLI, "--endpoint=" + n2.address, *command], capture_output=True,
                                  timeout=node.DEADLINE, env=node.clean_environment(), check=False)
            self.assertNotEqual(done.returncode, 0, command)
            self.assertIn(os.path.basename(damaged), done.stdout + done.stderr, command)
        self.assertGreater(self.unreadable_batches(n2), 0)
        self.assertEqual(replicated_shards(), SHARDS - 1)
        self.assertIn("has damaged data", str(n2.cluster.GetStatus(cluster_pb2.GetStatusRequest()).problems))

        # Nothing was discarded: with the file repaired, the growth completes.
        n1.stop()
        flip_footer(damaged)
        n1.start(listen=address)
        self.await_copies(n1)
        n1.kill()
        self.assertEqual(self.unreadable_batches(n2), 0)


if __name__ == "__main__":
    claims.main()
