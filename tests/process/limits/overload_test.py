"""Many more writes than three nodes can do: what they can do, they go on doing, and nothing else suffers.

By hand: ./run long overload --seconds=30
"""

import argparse
import os
import subprocess
import sys
from collections import Counter

import claims
import node
from troupe.cluster.v1 import cluster_pb2

BUSY_CLIENTS = os.path.join(node.RUNFILES, "tests/process/busy-clients")
# What one node may hold for 16,000 writes that wait, beside the memtables that any load fills.
MOST_MORE_MEGABYTES = 256

ARGUMENTS = argparse.ArgumentParser(allow_abbrev=False)
ARGUMENTS.add_argument("--seconds", type=float, default=10)


def megabytes(each):
    return int(node.read_text("/proc/%d/statm" % each.pid).split()[1]) * 4096 / 1e6


class OverloadTest(node.NodeTest):
    def view(self, asked):
        """Who leads each shard, and how often each node has been suspected."""
        shards = asked.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
        members = asked.cluster.ListMembers(cluster_pb2.ListMembersRequest(), timeout=node.DEADLINE).members
        return [shard.leader for shard in shards if shard.serving], [(m.name, m.state, m.incarnation) for m in members]

    def test_goodput_stays_and_nobody_is_suspected_or_deposed(self):
        nodes = self.start_cluster(flags=["--shards=64"])
        self.await_copies(nodes[0])
        # The founder leads all shards at first, and hands them over one after the other.
        node.wait_until("each node leads a third of the shards",
                        lambda: sorted(Counter(self.view(nodes[0])[0]).values()) == [21, 21, 22])
        clients = subprocess.Popen(
            [BUSY_CLIENTS, "overload", ",".join(each.address for each in nodes), "%d" % OPTIONS.seconds],
            stdout=subprocess.PIPE, text=True)
        self.addCleanup(clients.kill)
        figures = dict([self.figure(clients)])
        before, memory = self.view(nodes[0]), max(map(megabytes, nodes))
        most, changes = memory, []
        while clients.poll() is None:
            most = max(most, *map(megabytes, nodes))
            leaders, members = self.view(nodes[0])
            if members != before[1] or (len(leaders) == len(before[0]) and leaders != before[0]):
                changes.append((leaders, members))
            try:
                clients.wait(0.5)
            except subprocess.TimeoutExpired:
                pass
        figures.update(line.split() for line in clients.stdout.read().splitlines())
        figures = {name: float(value) for name, value in figures.items()}
        print("%s; %d MB before, %d at most" % (figures, memory, most))
        for leaders, members in changes[:1]:
            moved = [(i, *pair) for i, pair in enumerate(zip(before[0], leaders)) if pair[0] != pair[1]]
            self.fail("shards have other leaders: %s; members were %s and are %s" % (moved, before[1], members))
        self.assertEqual(figures["failed"], 0)
        self.assertGreater(figures["overloaded_per_s"], 0.9 * figures["usual_per_s"])
        self.assertGreater(figures["afterwards_per_s"], 0.8 * figures["usual_per_s"])
        self.assertLess(most - memory, MOST_MORE_MEGABYTES)

    def figure(self, clients):
        return clients.stdout.readline().split()


if __name__ == "__main__":
    OPTIONS = ARGUMENTS.parse_args(sys.argv[1:])
    claims.main()
