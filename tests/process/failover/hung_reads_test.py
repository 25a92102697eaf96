"""A node whose disk hangs on reads, but still syncs its logs."""

import os
import pathlib

import claims
import grpc
import node
import scale_cluster
from troupe.kv.v1 import kv_pb2

HOLD_READS = os.path.join(node.RUNFILES, "tests/process/libhold_reads.so")


class HungReadsTest(scale_cluster.ScaleTest):
    def leaders(self):
        return {shard.leader for shard in self.shards()}

    def test_other_nodes_take_over_and_status_names_the_disk(self):
        n1, _, n3 = self.create_cluster(3, shards=3)
        self.write({b"large%d" % i: os.urandom(20_000) for i in range(60)})
        hold = pathlib.Path(self.directory, "hold reads")
        self.addCleanup(hold.unlink, missing_ok=True)
        # After a restart, the values are only in table files.
        n3.stop()
        self.restart(n3, tracer=["env", "LD_PRELOAD=" + HOLD_READS, f"HOLD_READS_WHILE={hold}"])
        node.wait_until("n3 leads a shard", lambda: "n3" in self.leaders())
        hold.touch()

        def reads_all_keys():
            calls = [n1.kv.Get.future(kv_pb2.GetRequest(key=key), timeout=2) for key in self.keys]
            try:
                return [call.result().value for call in calls] == list(self.keys.values())
            except grpc.RpcError:
                return False

        self.assertFalse(reads_all_keys())
        node.wait_until("all keys can be read again", reads_all_keys)
        self.assertNotIn("n3", self.leaders())
        self.assertIn("reads from the disk of node n3 hang", [problem.summary for problem in self.status().problems])
        hold.unlink()
        node.wait_until("n3 leads again", lambda: "n3" in self.leaders(), deadline=60)


if __name__ == "__main__":
    claims.main()
