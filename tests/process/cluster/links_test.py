"""The connections between real nodes: which protocol each lane uses."""

import claims
import node
import tls_cluster
from lanes import await_connections, connections

from troupe.kv.v1 import kv_pb2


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
