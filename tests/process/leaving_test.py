"""A node that the cluster no longer needs leaves it, and the other nodes report no problem."""

import json
import subprocess

import claims
import node


class LeavingTest(node.NodeTest):
    def troupe(self, member, *arguments):
        return subprocess.check_output([node.CLI, "--endpoint=" + member.address, *arguments], text=True,
                                       env=node.clean_environment(), timeout=node.DEADLINE)

    def assert_left(self, asked, name):
        node.wait_until(f"{name} has left", lambda: asked.members()[name] == "LEFT")
        self.assertEqual(json.loads(self.troupe(asked, "status", "--wait=healthy", "-o", "json"))["problems"], [])
        self.assertNotRegex(asked.log(), "is dead|does not answer")

    def test_a_decommissioned_node_exits_and_its_directory_is_refused(self):
        n1 = self.start_node("--replicas=1", "--shards=4")
        self.troupe(n1, "set", "a", "kept")
        n2 = self.start_node("--join=" + n1.address, name="n2")
        self.troupe(n2, "decommission", "n1")
        self.assertEqual(n1.wait(), 0)
        self.assertIn("n1 was decommissioned and has left the cluster", n1.log())
        self.assert_left(n2, "n1")
        self.assertEqual(self.troupe(n2, "get", "a").strip(), "kept")
        n1.start(await_ready=False)
        self.assertEqual(n1.wait(), 1)
        self.assertIn("error: node n1 was decommissioned", n1.log())

    def test_a_node_without_storage_leaves_when_it_stops_and_can_return(self):
        n1 = self.start_node("--replicas=1", "--shards=4")
        flags = ("--join=" + n1.address, "--storage=off", "--shards=8", "--replicas=3")
        gateway = self.node("gateway")
        for count in ("1\n", "2\n"):
            gateway.start(*flags)
            self.assertEqual(self.troupe(gateway, "incr", "a"), count)
            node.wait_until("the gateway is alive", lambda: n1.members()["gateway"] == "ALIVE")
            self.assertEqual(gateway.stop()[0], 0)
            self.assert_left(n1, "gateway")
        self.assertIn("--shards=8 is ignored: the cluster was created with 4 shards", gateway.log())
        self.assertIn("run: troupe rebalance --replicas=3", gateway.log())


if __name__ == "__main__":
    claims.main()
