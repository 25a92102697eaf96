"""The connections between real nodes: which protocol each lane uses, and what happens if one is blocked."""

import claims
import grpc
import node
import scale_cluster
import tls_cluster
from delayed_links import DelayedLinks
from lanes import await_connections, connections

from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2

GREETING_OF_ACTORS_LANE = b"TROUPE\x01\x02"  # see cluster/transport/lane_socket.h


class LinksTest(node.NodeTest):
    def test_actor_messages_use_grpc_also_after_a_crash_and_a_restart(self):
        members = self.start_cluster()
        self.await_copies(members[0])
        only_grpc = {member.name: {"grpc": 2, "tcp": 0} for member in members}
        await_connections(members, only_grpc)
        for member, end in ((members[1], members[1].kill), (members[2], members[2].stop)):
            end()
            node.wait_until("n1 has lost the connection", lambda: connections(members[0]) == {"grpc": 1, "tcp": 0})
            member.start(listen=member.address)
            self.await_copies(members[0])
            await_connections(members, only_grpc)


class BlockedLaneTest(scale_cluster.ScaleTest):
    def test_status_names_a_peer_whose_heartbeats_arrive_while_the_actors_lane_is_blocked(self):
        links = DelayedLinks()
        self.addCleanup(links.close)
        addresses = [node.lasting_address() for _ in range(2)]
        relays = [links.relay_to(address) for address in addresses]
        flags = ["--peer-transport=tcp", "--shards=1", "--replicas=1", "--advertise=" + relays[0]]
        self.start_node(*flags, listen=addresses[0])
        flags = ["--peer-transport=tcp", "--join=" + relays[0], "--advertise=" + relays[1]]
        n2 = self.start_node(*flags, name="n2", listen=addresses[1])
        write = kv_pb2.SetRequest(key=b"key", value=b"value")
        n2.kv.Set(write, timeout=node.DEADLINE)

        def is_reported():
            status = n2.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
            return "node n1 is up, but node n2 cannot connect" in str(status)

        links.blocked_greeting = GREETING_OF_ACTORS_LANE
        with self.assertRaises(grpc.RpcError):
            n2.kv.Set(write, timeout=1)
        node.wait_until("status names the two nodes", is_reported)

        links.blocked_greeting = None
        node.wait_until("the problem has ended", lambda: not is_reported())
        n2.kv.Set(write, timeout=node.DEADLINE)


class PeerTransportTest(tls_cluster.TlsTest):
    def switch_node_by_node(self, start):
        addresses = {name: node.lasting_address() for name in ("n1", "n2")}
        members = {}

        def restart(name, transport):
            if name in members:
                members[name].stop()
            role = ["--shards=1", "--replicas=1"] if name == "n1" else ["--storage=off", "--join=" + addresses["n1"]]
            metrics = node.lasting_address()
            flags = [*role, "--peer-transport=" + transport, "--metrics-listen=" + metrics]
            members[name] = start(*flags, name=name, listen=addresses[name])
            members[name].http_address = metrics  # it needs no TLS

        def forward_a_write():
            members["n2"].kv.Set(kv_pb2.SetRequest(key=b"key", value=b"value"), timeout=node.DEADLINE)

        def only_tcp():
            return all(connections(members["n1"], lane) == {"grpc": 0, "tcp": 1} for lane in ("actors", "control"))

        restart("n1", "grpc")
        restart("n2", "tcp")
        forward_a_write()
        restart("n1", "tcp")
        forward_a_write()
        node.wait_until("the lanes use TCP frames", only_tcp)
        restart("n2", "grpc")
        forward_a_write()

    def test_nodes_switch_one_at_a_time(self):
        self.switch_node_by_node(self.start_node)

    def test_nodes_with_tls_switch_one_at_a_time(self):
        self.switch_node_by_node(self.start_tls_node)


if __name__ == "__main__":
    claims.main()
