"""The check of failover_test finds a node that reads without asking whether it still leads."""

import os
import time

import claims
import failover_test
import node

PATIENCE = 120.0


class StaleReadTest(failover_test.UnderLoadTest):
    def setUp(self):
        node.NODE = os.path.join(node.RUNFILES, "tests/process/troupe-node-with-stale-reads")
        super().setUp()

    def test_a_planted_stale_read_is_seen(self):
        self.begin_load()
        end = time.monotonic() + PATIENCE
        found = []
        while not found and time.monotonic() < end:
            self.freeze_one()
            found = failover_test.violations(self.seen(), self.written)
        self.assertTrue(found, "no answer was stale among %d" % len(self.seen()))
        print(found[0])


if __name__ == "__main__":
    claims.main()
