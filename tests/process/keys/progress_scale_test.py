"""The cases of progress_test.py with more callers and keys, and a distant replica that catches up."""

import os
import random
import time

import claims
import node
from slow_cluster import Callers, SlowClusterTest


class ManyCallersTest(SlowClusterTest):
    NODES = 1
    SYNC_MS = 5

    def test_guarded_writers_do_not_wait_for_each_other(self):
        self.check_writers_share_their_guard(256, b"leader", 0)

    def test_hot_key_is_served_in_turn(self):
        self.check_hot_key_is_served_in_turn(writers=256, rounds=2)


class ZonesTest(SlowClusterTest):
    ROUND_TRIP = 0.002
    SYNC_MS = 5

    def test_guarded_writers_do_not_wait_for_each_other(self):
        self.check_writers_share_their_guard(256, b"leader", 0)

    def test_wide_writers_take_turns(self):
        self.check_wide_writers_take_turns(writers=2, width=200, rounds=10)

    def test_wide_transaction_commits_among_transfers(self):
        self.check_wide_write_passes_transfers(tellers=16, width=500)

    def test_hot_key_is_served_in_turn_across_regions(self):
        self.links.round_trip = 0.04
        self.check_hot_key_is_served_in_turn(writers=24, rounds=3)


class DistantReplicaTest(SlowClusterTest):
    NODES = 2
    FLAGS = ("--shards=1", "--memory=256MiB")
    ROUND_TRIP = 0

    def test_catch_up_under_steady_writes(self):
        keys, value_bytes = self.keys(1024), 64 << 10
        for key in keys:
            self.client(0).set(key, os.urandom(value_bytes))

        def rewrite():
            """Eight callers write 2 MiB a second."""
            next_write = time.monotonic() + 0.25
            self.client(0).set(random.choice(keys), os.urandom(value_bytes))
            time.sleep(max(0, next_write - time.monotonic()))

        def in_sync():
            self.assertLessEqual(n3.metric("troupe_raft_snapshots_fetched_total"), 2, "the transfer starts over")
            return self.status().nodes_may_fail == 1

        self.links.round_trip = 0.08
        with Callers([rewrite] * 8):
            n3 = self.add_node(*self.FLAGS)
            node.wait_until("n3 is in sync", in_sync, 2 * node.DEADLINE)


if __name__ == "__main__":
    claims.main()
