"""In a cluster of two nodes, the first votes alone, and the second keeps a standby replica of every shard."""

import json
import os
import pathlib
import shutil
import subprocess

import claims
import node
import scale_cluster
from troupe.kv.v1 import kv_pb2


class TwoNodesTest(scale_cluster.ScaleTest):
    def setUp(self) -> None:
        super().setUp()
        self.n1, self.n2 = self.create_cluster(2, shards=2)

    def await_standbys(self) -> None:
        def in_sync() -> bool:
            return all([each.entries_behind for each in shard.copy_states] == [0, 0] for shard in self.shards())

        self.troupe("status", "--wait=healthy", "--timeout=60s")
        node.wait_until("the standbys have every write", in_sync)

    def recover(self, *survivors: node.Node, code: int = 0) -> str:
        done = subprocess.run([node.NODE, "recover", "--yes", *(each.data_dir for each in survivors)], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def start_alone(self, survivor: node.Node) -> None:
        survivor.start(listen=node.lasting_address())

    def test_the_second_node_recovers_the_data_of_a_lost_first_node(self) -> None:
        self.await_standbys()
        self.assertEqual(scale_cluster.counts(self.placement(), "replicas"), {"n1": 2, "n2": 2})
        self.assertEqual(self.status().nodes_may_fail, 0)
        self.n1.kill()
        shutil.rmtree(self.n1.data_dir)
        self.n2.stop()
        self.assertIn("at risk", self.recover(self.n2))
        self.start_alone(self.n2)
        self.assert_serves()

    def test_a_first_node_that_is_quarantined_on_an_empty_directory_names_the_recovery(self) -> None:
        n1, n2 = self.n1, self.n2
        self.await_standbys()
        n1.stop()
        shutil.rmtree(n1.data_dir)
        n1.start(listen=n1.address)
        n1.await_log("takes this node for a member")
        self.assertIn("`troupe-node recover DATA_DIR...`", self.troupe("status", via=n1, code=6))
        n1.stop()
        n2.stop()
        self.recover(n2)
        n2.start(listen=n2.address)
        shutil.rmtree(n1.data_dir)
        n1.start("--join=" + n2.address, listen=n1.address)
        self.troupe("status", "--wait=healthy", "--timeout=60s")
        self.assert_serves(n1)

    def test_the_first_node_serves_without_the_second_which_catches_up(self) -> None:
        self.n2.kill()
        self.assert_serves()
        self.assertIn("2 of 2 shards are under-replicated", self.troupe("status", code=6))
        self.restart(self.n2)
        self.await_standbys()
        self.assertEqual(json.loads(self.troupe("verify", "-o", "json"))["keys"], len(self.keys))

    def test_a_drain_says_that_no_standby_can_lead(self) -> None:
        self.assertIn("no other node has a replica that votes", self.troupe("drain", "n1", code=6))

    def test_the_standbys_follow_splits(self) -> None:
        self.start_load()
        self.troupe("rebalance", "--shards=5")
        self.await_placement("there are five shards", lambda placement: placement.shards == 5 and placement.balanced)
        self.stop_load()
        self.await_standbys()
        self.n1.kill()
        self.n2.stop()
        self.recover(self.n2)
        self.start_alone(self.n2)
        self.assert_serves()

    def test_either_node_can_be_decommissioned_or_replaced(self) -> None:
        self.n2.kill()
        shutil.rmtree(self.n2.data_dir)
        self.restart(self.n2)
        self.await_standbys()
        self.troupe("decommission", "n2", via=self.n1)
        self.n2.wait()
        n3 = self.add_node()
        self.await_standbys()
        self.troupe("decommission", "n1", via=n3)
        self.n1.wait()
        self.assertEqual(scale_cluster.counts(self.await_balance(), "replicas"), {"n3": 2})
        self.assert_serves()

    def test_a_rolled_back_first_node_and_its_standby_keep_their_own_writes(self) -> None:
        n1, n2 = self.n1, self.n2
        self.await_standbys()
        n1.stop()
        shutil.copytree(n1.data_dir, n1.data_dir + ".snapshot")
        self.restart(n1)
        self.write({b"history": b"first history"})
        # The standby dies as soon as it has the write, so it has no time to note anything else about this run of n1.
        logs = pathlib.Path(n2.data_dir, "log")
        node.wait_until("n2 has the write",
                        lambda: any(b"first history" in each.read_bytes() for each in logs.glob("*.log")))
        n2.kill()
        n1.stop()
        shutil.rmtree(n1.data_dir)
        os.rename(n1.data_dir + ".snapshot", n1.data_dir)
        self.restart(n1)
        self.write({b"history": b"second"})

        self.restart(n2, await_ready=False)
        self.assertEqual(n1.wait(), 1)
        remedy = "To go on from either, stop both, run `troupe-node recover DATA_DIR` on that node's directory alone"
        self.assertIn(remedy, n1.log())
        n2.await_log("n1 at .* is ignored")
        n2.stop()
        self.assertIn("name only the one to continue from", self.recover(n1, n2, code=1))
        for survivor, value in ((n1, b"second"), (n2, b"first history")):
            self.recover(survivor)
            self.start_alone(survivor)
            self.assertEqual(survivor.kv.Get(kv_pb2.GetRequest(key=b"history"), timeout=node.DEADLINE).value, value)
            survivor.stop()


if __name__ == "__main__":
    claims.main()
