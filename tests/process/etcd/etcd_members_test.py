"""etcd's member list has the nodes that are down, since tools check each member's health before they stop a node."""

import claims
import etcd_api
import etcd_users
import grpc
import node


class MemberListTest(node.NodeTest):
    def members(self, asked):
        """The client URLs by name, or None while the node does not serve the port."""
        try:
            return {each.name: list(each.clientURLs) for each in etcd_api.connect(self, asked).MemberList().members}
        except grpc.RpcError as error:
            self.assertEqual(error.code(), grpc.StatusCode.UNAVAILABLE)
            return None

    def await_members(self, asked, listed):
        expected = {each.name: ["http://" + each.etcd_address] for each in listed}
        node.wait_until(f"{asked.name} lists {expected}", lambda: self.members(asked) == expected)

    def test_a_node_is_listed_until_it_is_decommissioned_or_runs_without_the_port(self):
        n1, n2, n3 = self.start_cluster(3, [etcd_api.LISTEN, "--shards=1"])
        self.await_copies(n1)
        self.await_members(n1, [n1, n2, n3])

        n3.kill()
        node.wait_until("n3 is dead", lambda: n1.members()["n3"] == n2.members()["n3"] == "DEAD")
        n2.stop()
        n2.start(etcd_api.LISTEN, listen=n2.address)
        listed = node.wait_until("n2 serves the port", lambda: self.members(n2))
        self.assertEqual(listed.get("n3"), ["http://" + n3.etcd_address])
        self.await_members(n1, [n1, n2, n3])

        n4 = self.start_node(etcd_api.LISTEN, "--join=" + n1.address, name="n4")
        self.await_members(n4, [n1, n2, n3, n4])
        etcd_users.troupe(n1, "decommission", "n3")
        self.await_members(n2, [n1, n2, n4])

        n2.stop()
        n2.start(listen=n2.address)
        for asked in (n1, n4):
            self.await_members(asked, [n1, n4])


if __name__ == "__main__":
    claims.main()
