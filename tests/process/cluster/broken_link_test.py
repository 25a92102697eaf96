"""Nodes in network namespaces of their own, and a router that drops one direction of one link.

It needs iproute2, and an idle machine, because it measures the time until every key is served again.
"""

import time

import claims
import grpc
import node
import routed_network
from scale_cluster import ScaleTest

from troupe.kv.v1 import kv_pb2

SERVES_AGAIN_WITHIN = 3.0


class BrokenLinkTest(ScaleTest):
    def await_writes(self, via):
        """Returns when each key has been written through each of these nodes. A write that waits is repeated."""
        waiting = [(each, key) for each in via for key in self.keys]
        deadline = time.monotonic() + node.DEADLINE
        while waiting:
            self.assertLess(time.monotonic(), deadline, f"{len(waiting)} writes still fail")
            calls = [each.kv.Set.future(kv_pb2.SetRequest(key=key, value=self.keys[key]), timeout=0.3)
                     for each, key in waiting]
            waiting = [write for write, call in zip(waiting, calls, strict=True) if call.code() != grpc.StatusCode.OK]

    def test_all_three_nodes_serve_every_key_soon_after_one_direction_drops_packets(self):
        network = routed_network.Network(self)
        for number in (1, 2, 3):
            flags = ["--join=10.0.1.2:7101"] if number > 1 else ["--shards=8"]
            self.start_node(*flags, name=f"n{number}", listen=f"10.0.{number}.2:7101", tracer=network.add_host(number))
        self.write({b"key%d" % i: b"value" for i in range(48)})
        for source, destination in ((1, 2), (3, 1), (3, 2)):
            self.await_placement("every node leads", lambda now: now.balanced and all(n.leaders for n in now.nodes))
            network.drop(source, destination)
            began = time.monotonic()
            self.await_writes(self.nodes)
            took = time.monotonic() - began
            print(f"n{source} to n{destination}: served again after {took:.1f} s")
            self.assertLess(took, SERVES_AGAIN_WITHIN)
            for each in self.nodes:
                self.assert_serves(each)
            network.heal()

    def test_an_application_node_serves_every_key_and_status_names_its_broken_link(self) -> None:
        network = routed_network.Network(self)
        for number in (1, 2, 3, 4):
            flags = ["--join=10.0.1.2:7101"] if number > 1 else ["--shards=6"]
            self.start_node(*flags, "--storage=" + ("off" if number == 4 else "on"), name=f"n{number}",
                            listen=f"10.0.{number}.2:7101", tracer=network.add_host(number))
        self.write({b"key%d" % i: b"value" for i in range(48)})
        self.await_placement("three nodes lead",
                             lambda now: now.balanced and [n.leaders for n in now.nodes] == [2, 2, 2, 0])
        network.drop(1, 4)
        network.drop(4, 1)
        self.await_writes(self.nodes)
        for each in self.nodes:
            status = self.troupe("status", via=each, code=6)
            self.assertRegex(status, "node (n1 and node n4|n4 and node n1) are both up, but cannot reach each other")
        network.heal()
        self.troupe("status", "--wait=healthy", "--timeout=60s")


if __name__ == "__main__":
    routed_network.become_router()
    claims.main()
