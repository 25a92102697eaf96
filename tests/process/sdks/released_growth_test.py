"""A cluster with default settings grows and shrinks under checked load from the released Python SDK.

`./run gate --only=sdks` passes that SDK in RELEASED_SDK.
"""

import os

import claims
import node
from released_sdk import ReleasedSdkLoad
from scale_cluster import ScaleTest

# The policy waits for a minute, perhaps twice, and then splits one shard at a time.
GROWTH_DEADLINE = 480


class ReleasedGrowthTest(ScaleTest):
    def assert_all_lead(self):
        self.await_balance()
        names = {each.name for each in self.running()}
        node.wait_until("every node leads", lambda: {shard.leader for shard in self.shards()} == names)

    def test_three_nodes_become_twelve_and_then_five_without_a_failed_request(self):
        first = [self.add_node() for _ in range(3)]
        self.assertEqual(self.await_balance().shards, 3)
        load = ReleasedSdkLoad(self, os.path.join(os.environ["RELEASED_SDK"], "clients/python"), first)
        load.await_progress()

        def has_split():
            load.await_progress()
            return self.placement().shards == 24

        added = [self.add_node() for _ in range(9)]
        node.wait_until("the cluster has split by itself", has_split, GROWTH_DEADLINE)
        self.assert_all_lead()

        for leaving in first[:2] + added[:5]:
            self.troupe("decommission", leaving.name)
            self.assertEqual(leaving.wait(), 0)
            load.await_progress()
        self.assert_all_lead()
        self.assertEqual((len(self.running()), self.placement().shards), (5, 24))
        self.troupe("verify")
        load.await_progress()


if __name__ == "__main__":
    claims.main()
