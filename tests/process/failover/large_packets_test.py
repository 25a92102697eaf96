"""Nodes in network namespaces of their own, and a link that passes heartbeats but no large packets."""

import os

import claims
import grpc
import node
import routed_network
import scale_cluster
from troupe.kv.v1 import kv_pb2


class LargePacketsTest(scale_cluster.ScaleTest):
    def other_nodes_take_over(self, *flags):
        network = routed_network.Network(self)
        for number in (1, 2, 3):
            inside = network.add_host(number)
            self.start_node(*flags, "--join=10.0.1.2:7101" if number > 1 else "--shards=3", name=f"n{number}",
                            listen=f"10.0.{number}.2:7101", tracer=inside)
        self.await_placement("every node leads", lambda now: now.balanced and [n.leaders for n in now.nodes] == [1] * 3)
        kv = self.nodes[0].kv
        shard = next(shard.id for shard in self.shards() if shard.leader == "n3")
        keys = (b"key%d" % i for i in range(1000))
        key = next(key for key in keys if kv.Set(kv_pb2.SetRequest(key=key), timeout=node.DEADLINE).shard == shard)
        network.drop_large_packets(3, inside)

        def writes_large_value():
            call = kv.Set.future(kv_pb2.SetRequest(key=key, value=os.urandom(3000)), timeout=1)
            return call.code() == grpc.StatusCode.OK

        self.assertFalse(writes_large_value())
        node.wait_until("the key can be written again", writes_large_value)
        self.assertNotIn("n3", {shard.leader for shard in self.shards()})
        self.assertIn("between node n1 and node n3 do not arrive", self.troupe("status", via=self.nodes[0], code=6))

    def test_other_nodes_take_over_and_status_names_the_link(self):
        self.other_nodes_take_over()

    def test_the_same_with_the_other_transport(self):
        self.other_nodes_take_over("--peer-transport=tcp")


if __name__ == "__main__":
    routed_network.become_router()
    claims.main()
