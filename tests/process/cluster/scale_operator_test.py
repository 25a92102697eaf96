"""The operator's commands and the node settings that change where replicas are."""

import claims
import node
from scale_cluster import SHARDS, ScaleTest, counts

from troupe.cluster.v1 import placement_pb2


class OperatorTest(ScaleTest):
    def test_every_original_node_is_replaced_under_load(self):
        originals = self.create_cluster(3)
        self.start_load()
        for original in originals:
            self.add_node()
            self.await_balance()
            self.troupe("decommission", original.name, via=original)
            self.assertEqual(original.wait(), 0)
        self.stop_load()
        placement = self.await_balance()
        self.assertEqual(counts(placement, "replicas"), {"n4": SHARDS, "n5": SHARDS, "n6": SHARDS})
        self.assertCountEqual(placement.map_nodes, ["n4", "n5", "n6"])
        self.assert_serves()
        self.troupe("verify")
        for original in originals:
            self.assert_directory_is_refused(original)
        self.troupe("status", "--wait=healthy", "--timeout=30s")

    def test_a_drained_node_keeps_its_replicas_and_leads_nothing_until_the_undo(self):
        _, n2, _ = self.create_cluster(3, shards=6)
        self.start_load()
        self.troupe("drain", "n2")
        self.assertEqual(counts(self.placement(self.named("n3")), "leaders")["n2"], 0)
        self.stop_load()
        n2.stop()
        self.restart(n2)
        placement = self.await_balance()
        self.assertEqual(counts(placement, "leaders"), {"n1": 3, "n2": 0, "n3": 3})
        self.assertEqual(counts(placement, "replicas")["n2"], 6)

        self.troupe("drain", "n2", "--undo")
        self.await_placement("n2 leads again", lambda now: counts(now, "leaders") == {"n1": 2, "n2": 2, "n3": 2})
        self.assert_serves(n2)

    def test_a_decommission_that_would_break_the_replication_factor_is_refused(self):
        self.create_cluster(3)
        self.assertIn("add a node first", self.troupe("decommission", "n3", code=5))
        self.add_node("--storage=off")
        self.await_balance()
        self.assertIn("add a node first", self.troupe("decommission", "n3", code=5))
        states = {each.state for each in self.await_balance().nodes}
        self.assertEqual(states, {placement_pb2.NODE_PLACEMENT_STATE_ACTIVE})

    def test_a_pause_holds_back_rebalancing_but_not_a_decommission(self):
        _, _, n3 = self.create_cluster(3)
        self.troupe("rebalance", "pause")
        self.add_node()
        self.await_placement("moves are planned", lambda now: counts(now, "planned_replicas").get("n4") == 6)
        # The controller handles the drain after it has seen n4, so by then it would have started the moves.
        self.troupe("drain", "n3")
        placement = self.placement(self.named("n4"))
        self.assertTrue(placement.paused)
        self.assertEqual(counts(placement, "replicas")["n4"], 0)
        self.assertEqual([move for move in placement.moves if move.active], [])
        self.troupe("status", "--wait=balanced", "--timeout=1s", code=6)

        self.troupe("decommission", "n3")
        self.assertEqual(n3.wait(), 0)
        self.add_node()
        self.troupe("rebalance", "resume")
        self.assertEqual(counts(self.await_balance(), "replicas"), {"n1": 6, "n2": 6, "n4": 6, "n5": 6})
        self.assert_serves()

    def test_the_replication_factor_changes_under_load(self):
        self.create_cluster(5, "--replicas=1")
        self.assertEqual({len(shard.copies) for shard in self.shards()}, {1})
        self.start_load()
        for factor in (3, 5, 1, 5, 3):
            self.troupe("rebalance", f"--replicas={factor}")
            placement = self.await_placement(f"shards have {factor} replicas",
                                             lambda now, n=factor: now.balanced and now.replication_factor == n)
            replicas = counts(placement, "replicas").values()
            self.assertEqual(sum(replicas), factor * SHARDS)
            self.assertLessEqual(max(replicas) - min(replicas), 2)
            self.assertEqual(self.status().nodes_may_fail, factor // 2)
        self.stop_load()
        self.assert_serves()

    def test_an_application_node_serves_keys_and_holds_none(self):
        self.create_cluster(3)
        application = self.add_node("--storage=off")
        placement = self.await_balance()
        self.assertEqual(counts(placement, "replicas"), {"n1": SHARDS, "n2": SHARDS, "n3": SHARDS, "n4": 0})
        self.assertNotIn("n4", placement.map_nodes)
        self.assert_serves(application)
        self.named("n1").kill()
        self.assert_serves(application)

    def test_a_node_that_restarts_without_storage_gives_up_its_replicas(self):
        *_, n4 = self.create_cluster(4)
        n4.stop()
        self.restart(n4, "--storage=off")
        self.await_placement("n4 holds nothing", lambda now: now.balanced and counts(now, "replicas")["n4"] == 0)
        self.assert_serves(n4)

    def test_joiners_learn_the_number_of_shards(self):
        self.create_cluster(3, shards=5)
        n4 = self.add_node("--shards=7")
        self.await_balance()
        self.assertEqual([len(self.shards(each)) for each in self.nodes], [5] * 4)
        node.wait_until("n4 warns", lambda: "--shards=7 is ignored" in n4.log())
        self.assert_serves(n4)


if __name__ == "__main__":
    claims.main()
