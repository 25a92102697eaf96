"""Clusters of this build and the real release 0.2. Build that in a checkout of its own, then run:

    bazel test --config=opt //tests/process:mixed_cluster_test --test_env=OLD_TROUPE_NODE=/path/to/troupe-node
"""

import os
import subprocess
from unittest import mock

import claims
import node
from links_test import await_connections, connections, write_through_each

from troupe.kv.v1 import kv_pb2

OLD, NEW = os.environ["OLD_TROUPE_NODE"], node.NODE


class MixedClusterTest(node.NodeTest):
    def start(self, member, program, *flags):
        with mock.patch.object(node, "NODE", program):
            return member.start(*flags, listen=member.address or node.lasting_address())

    def join(self, seed, name, program):
        return self.start(self.node(name), program, "--join=" + seed.address)

    def assert_works(self, members, value):
        for member in members:
            self.await_copies(member)
        write_through_each(members, value)
        for member in members:
            command = [node.CLI, "--endpoint=" + member.address, "actors"]
            listed = subprocess.check_output(command, text=True, env=node.clean_environment(), timeout=node.DEADLINE)
            for other in members:
                self.assertIn(other.name, listed)
            self.assertNotRegex(member.log(), "sent junk|cannot reach it|refuse[sd] a connection")

    def check_join_with_snapshots(self, first, others):
        seed = self.start(self.node("n1"), first)
        # More than the log keeps, so that new replicas need snapshots.
        value = os.urandom(1 << 20)
        for i in range(150):
            seed.kv.Set(kv_pb2.SetRequest(key=b"large/%d" % i, value=value), timeout=node.DEADLINE)
        members = [seed, self.join(seed, "n2", others), self.join(seed, "n3", others)]
        self.assert_works(members, b"joined")
        self.assertRegex(seed.http("/metrics")[2].decode(),
                         r'troupe_lane_bytes_total{direction="out",lane="bulk"} \d{8}')
        seed.kill()
        for i in range(150):
            found = members[1].kv.Get(kv_pb2.GetRequest(key=b"large/%d" % i), timeout=node.DEADLINE)
            self.assertTrue(found.value == value, i)

    def test_old_nodes_join_a_new_seed(self):
        self.check_join_with_snapshots(NEW, OLD)

    def test_new_nodes_join_an_old_seed(self):
        self.check_join_with_snapshots(OLD, NEW)

    def test_a_rolling_upgrade_moves_to_grpc_and_can_be_rolled_back(self):
        seed = self.start(self.node("n1"), OLD)
        members = [seed, self.join(seed, "n2", OLD), self.join(seed, "n3", OLD)]
        self.assert_works(members, b"old")
        self.assertEqual(connections(seed), {}, "release 0.2 lacks this metric")
        # Each step: the node, its next program, and n1's peers that then speak gRPC.
        for index, program, grpc_peers in ((0, NEW, 0), (1, NEW, 1), (2, NEW, 2), (2, OLD, 1), (1, OLD, 0)):
            member = members[index]
            self.assertEqual(member.stop()[0], 0)
            write_through_each([other for other in members if other is not member], b"one is down")
            self.start(member, program)
            self.assert_works(members, b"mixed")
            await_connections(members, {"n1": {"grpc": grpc_peers, "tcp": 2 - grpc_peers}})


if __name__ == "__main__":
    claims.main()
