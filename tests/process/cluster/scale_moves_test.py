"""Moves that transfer snapshots: they complete although nodes are killed, and their sources free the space."""

import contextlib
import os

import claims
import node
from scale_cluster import ScaleTest, counts

from troupe.cluster.v1 import cluster_pb2

VALUE_BYTES = 64 << 10
# A node keeps the last 64 MiB in its logs, and sends a snapshot only for what is older.
LOGGED_BYTES = 96 << 20


def disk_usage(directory):
    total = 0
    for parent, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.path.getsize(os.path.join(parent, name))
    return total


class InterruptedMoveTest(ScaleTest):
    def setUp(self):
        """Starts the moves to n4. Each takes several seconds, for a snapshot of about 1 MiB."""
        super().setUp()
        self.common_flags = ["--snapshot-rate=256KiB"]
        self.create_cluster(3, shards=4)
        keys = 64
        for _ in range(LOGGED_BYTES // VALUE_BYTES // keys):
            self.write({b"big%d" % i: os.urandom(VALUE_BYTES) for i in range(keys)})
        self.target = self.add_node()
        node.wait_until("n4 replicates a shard", lambda: any(
            copy.node == "n4" for shard in self.shards() for copy in shard.copy_states))
        self.before = self.placement()
        self.moves = [move for move in self.before.moves if move.active]

    def kill_during_the_moves(self, victim):
        victim.kill()
        self.assertEqual(counts(self.placement(), "replicas")["n4"], 0, "a move was complete before the kill")

    def await_the_moves(self):
        shards = {move.shard for move in self.moves}
        self.await_placement("the moves are complete", lambda now: counts(now, "replicas")["n4"] >= len(shards) and
                             not any(move.active and move.shard in shards for move in now.moves))
        self.assertLessEqual(shards, {shard.id for shard in self.shards() if "n4" in shard.copies})
        events = self.target.cluster.ListEvents(cluster_pb2.ListEventsRequest(node="n4"), timeout=node.DEADLINE).events
        self.assertIn(cluster_pb2.EVENT_KIND_SNAPSHOT, [event.kind for event in events])
        self.assert_serves()

    def assert_balances(self):
        self.assertEqual(set(counts(self.await_balance(), "replicas").values()), {3})
        self.troupe("verify")
        self.assert_serves(self.target)

    def test_the_source_is_killed(self):
        # If possible, the source is also the sender of the snapshot.
        leaders = {shard.id: shard.leader for shard in self.shards()}
        move = max(self.moves, key=lambda move: getattr(move, "from") == leaders[move.shard])
        source = self.named(getattr(move, "from"))
        self.kill_during_the_moves(source)
        self.await_the_moves()
        self.restart(source)
        self.assert_balances()

    def test_the_target_is_killed(self):
        self.kill_during_the_moves(self.target)
        self.assert_serves()
        self.restart(self.target)
        self.await_the_moves()
        self.assert_balances()

    def test_the_map_leader_is_killed(self):
        map_leader = self.named(self.before.map_leader)
        self.kill_during_the_moves(map_leader)
        self.await_the_moves()
        self.restart(map_leader)
        self.assert_balances()


class DiskSpaceTest(ScaleTest):
    def test_the_source_frees_the_space_of_the_replicas_that_it_gave_away(self):
        (source,) = self.create_cluster(1, "--replicas=1")
        self.write({b"big%d" % i: os.urandom(VALUE_BYTES) for i in range(2 * LOGGED_BYTES // VALUE_BYTES)})
        before = disk_usage(source.data_dir)
        self.assertGreater(before, 2 * LOGGED_BYTES)
        for _ in range(3):
            self.add_node()
        self.assertEqual(set(counts(self.await_balance(), "replicas").values()), {2})
        node.wait_until("n1, with a quarter of the data, uses at most half of the space",
                        lambda: disk_usage(source.data_dir) < before / 2)
        self.assert_serves()


if __name__ == "__main__":
    claims.main()
