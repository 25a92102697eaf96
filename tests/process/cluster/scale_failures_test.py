"""Which failures a cluster of more than three nodes survives, and how it replaces dead nodes."""

import time

import claims
import node
from scale_cluster import SHARDS, ScaleTest, counts

from troupe.kv.v1 import kv_pb2

REPLACE_AFTER = 2


class ToleranceTest(ScaleTest):
    def test_with_five_replicas_two_nodes_may_fail(self):
        self.create_cluster(5, "--replicas=5")
        self.assertEqual(self.status().nodes_may_fail, 2)
        map_leader = self.named(self.placement().map_leader)
        map_leader.kill()
        self.running()[0].kill()
        for survivor in self.running():
            self.assert_serves(survivor)

    def test_with_three_zones_any_whole_zone_may_fail(self):
        zones = "aabbcc"  # the first three nodes alone would put a quorum in one zone
        zone_of = {each.name: zone for each, zone in zip(self.create_cluster(6, zones=zones), zones, strict=True)}
        self.assertEqual([sorted(zone_of[name] for name in shard.copies) for shard in self.shards()],
                         [["a", "b", "c"]] * SHARDS)
        self.assertEqual(list(self.placement().warnings), [])
        for zone in "abc":
            victims = [each for each in self.nodes if zone_of[each.name] == zone]
            for victim in victims:
                victim.kill()
            self.assert_serves()
            self.troupe("rebalance", "resume", "--timeout=30s")  # needs the map group's quorum
            for victim in victims:
                self.restart(victim)
            self.await_balance()

    def test_a_node_that_restarts_without_a_map_leader_still_routes(self):
        self.create_cluster(4, "--replicas=1")
        map_nodes = [self.named(name) for name in self.placement().map_nodes]
        (outsider,) = set(self.nodes) - set(map_nodes)
        survivor, *victims = map_nodes
        remote_shards = {shard.id for shard in self.shards() if shard.leader == survivor.name}
        remote_keys = [key for key in self.keys
                       if outsider.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).shard in remote_shards]
        self.assertNotEqual(remote_keys, [])
        outsider.stop()
        for victim in victims:
            victim.kill()
        self.await_placement("the map has no leader", lambda now: not now.map_leader, via=survivor)
        self.restart(outsider)
        self.keys = {key: self.keys[key] for key in remote_keys}
        self.assert_serves(outsider)
        self.assertEqual(self.placement(outsider).map_leader, "")


class ReplacementTest(ScaleTest):
    def test_a_dead_node_is_replaced_and_gets_a_share_again_when_it_returns(self):
        self.common_flags = [f"--replace-after={REPLACE_AFTER}s"]
        n1, n2, _, _ = self.create_cluster(4)
        n1.kill()
        self.await_placement("the others have all replicas", lambda now: not now.under_replicated_shards and
                             counts(now, "replicas") == {"n1": 0, "n2": SHARDS, "n3": SHARDS, "n4": SHARDS})
        self.assert_serves()
        self.restart(n1)
        self.assertEqual(set(counts(self.await_balance(), "replicas").values()), {6})
        self.troupe("verify")
        n2.kill()
        self.assert_serves(n1)

    def test_a_dead_node_is_decommissioned_and_cannot_return(self):
        self.common_flags = ["--replace-after=off"]
        n1, *_ = self.create_cluster(4)
        n1.kill()
        self.troupe("decommission", "n1")
        self.assertEqual(counts(self.await_balance(), "replicas"), {"n2": SHARDS, "n3": SHARDS, "n4": SHARDS})
        self.troupe("status", "--wait=healthy", "--timeout=30s")
        # It learns of its removal only from the others, and then leaves as a live node would have.
        self.assertEqual(self.restart(n1, await_ready=False).wait(), 0)
        self.assert_directory_is_refused(n1)
        self.assert_serves()

    def test_replacement_pauses_in_a_mass_failure(self):
        """Four of seven nodes are more than a third. The other three hold the map group's quorum."""
        # Gossip finds the deaths one by one. With a shorter time, the first node is replaced before the last is missed.
        replace_after = 12
        self.common_flags = [f"--replace-after={replace_after}s"]
        self.create_cluster(7, shards=21)
        before = self.placement()
        # With the shard's quorum and a free node among the survivors, only the pause prevents a repair.
        repairable = next(shard for shard in self.shards() if len(set(shard.copies) & set(before.map_nodes)) >= 2)
        kept = [name for name in repairable.copies if name in before.map_nodes][:2]
        kept.append(next(name for name in before.map_nodes if name not in repairable.copies))
        victims = [each for each in self.nodes if each.name not in kept]
        for victim in victims:
            victim.kill()
        self.await_placement("the map has a leader", lambda now: now.mass_failure and now.map_leader in kept)
        node.wait_until("all victims are dead", lambda: list(self.running()[0].members().values()).count("DEAD") == 4)
        end = time.monotonic() + replace_after + 2
        paused = self.await_placement("a replacement is overdue", lambda now: now.moves or time.monotonic() > end)
        self.assertEqual(list(paused.moves), [])
        self.assertEqual(counts(paused, "replicas"), counts(before, "replicas"))

        lost, *returning = victims
        for victim in returning:
            self.restart(victim)
        self.await_placement("the last dead node is replaced", lambda now: not now.mass_failure and
                             not now.under_replicated_shards and counts(now, "replicas")[lost.name] == 0)
        self.assert_serves()


if __name__ == "__main__":
    claims.main()
