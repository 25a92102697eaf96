"""A cluster grows and shrinks under load. The longer scenarios are in the other scale_* tests, which the gate runs."""

import claims
from scale_cluster import ScaleTest, counts


class ResizeTest(ScaleTest):
    def test_a_new_node_gets_its_share_and_the_founder_leaves(self):
        n1, _, _ = self.create_cluster(3, shards=4)
        self.start_load()
        n4 = self.add_node()
        self.troupe("status", "--wait=balanced", "--timeout=100s", via=n4)
        placement = self.placement(n4)
        self.assertEqual(counts(placement, "replicas"), {"n1": 3, "n2": 3, "n3": 3, "n4": 3})
        self.assertEqual(counts(placement, "leaders"), {"n1": 1, "n2": 1, "n3": 1, "n4": 1})

        self.troupe("decommission", "n1")
        self.assertEqual(n1.wait(), 0)
        self.stop_load()
        self.assertEqual(counts(self.await_balance(), "replicas"), {"n2": 4, "n3": 4, "n4": 4})
        self.assert_serves(n4)
        self.assert_directory_is_refused(n1)


if __name__ == "__main__":
    claims.main()
