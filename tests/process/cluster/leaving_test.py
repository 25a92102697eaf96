"""A node that the cluster no longer needs leaves it, and the other nodes report no problem."""

import json
import os
import pathlib
import shutil
import subprocess

import claims
import node


class LeavingTest(node.NodeTest):
    def troupe(self, member, *arguments):
        return subprocess.check_output([node.CLI, "--endpoint=" + member.address, *arguments], text=True,
                                       env=node.clean_environment(), timeout=node.DEADLINE)

    def assert_left(self, asked, name):
        node.wait_until(f"{name} has left", lambda: asked.members()[name] == "LEFT")
        status = self.troupe(asked, "status", "--wait=healthy", "--timeout=25s", "-o", "json")
        self.assertEqual(json.loads(status)["problems"], [])
        self.assertNotRegex(asked.log(), "is dead|does not answer")

    def test_a_decommissioned_node_exits_and_its_directory_is_refused(self):
        n1 = self.start_node("--replicas=1", "--shards=4")
        self.troupe(n1, "set", "a", "kept")
        n2 = self.start_node("--join=" + n1.address, name="n2")
        self.troupe(n2, "decommission", "n1")
        self.assertEqual(n2.members()["n1"], "LEFT")
        self.assertIn("1 node, 1 alive", self.troupe(n2, "status"))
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

    def test_after_a_rollback_of_the_cluster_it_is_the_application_node_that_exits(self):
        n1, gateway = self.node("n1"), self.node("gateway")
        os.makedirs(os.path.join(n1.data_dir, "log", "lost+found"))  # as on a volume of its own
        n1.start("--replicas=1", "--shards=4", listen=node.lasting_address())
        self.troupe(n1, "set", "a", "kept")
        n1.stop()
        shutil.copytree(n1.data_dir, n1.data_dir + ".copy")
        n1.start(listen=n1.address)
        gateway.start("--join=" + n1.address, "--storage=off", listen=node.lasting_address())
        lineage = pathlib.Path(gateway.data_dir, "LINEAGE")
        node.wait_until("the gateway remembers n1", lambda: lineage.exists() and b"\x02n1" in lineage.read_bytes())
        gateway.stop()
        n1.stop()
        shutil.rmtree(n1.data_dir)
        os.rename(n1.data_dir + ".copy", n1.data_dir)
        n1.start("--join=" + gateway.address, listen=n1.address)
        gateway.start("--storage=off", "--join=" + n1.address, listen=gateway.address, await_ready=False)
        self.assertEqual(gateway.wait(), 1)
        self.assertIn("the storage nodes were rolled back", gateway.log())
        self.assertEqual(self.troupe(n1, "get", "a").strip(), "kept")


if __name__ == "__main__":
    claims.main()
