"""Nodes with --bootstrap-expect and the same settings form exactly one cluster."""

import json
import shutil
import subprocess

import claims
import node
from troupe.cluster.v1 import cluster_pb2

EXIT_UNAVAILABLE = 4
EXIT_UNHEALTHY = 6


class BootstrapTest(node.NodeTest):
    def launch(self, member, address, seeds, *flags):
        member.start(f"--bootstrap-expect={len(seeds)}", "--join=" + ",".join(seeds), "--http=off", *flags,
                     listen=address, await_ready=False)
        member.address = address
        return member

    def troupe(self, member, *arguments):
        return subprocess.run([node.CLI, "--endpoint=" + member.address, *arguments], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, env=node.clean_environment(), timeout=node.DEADLINE,
                              check=False)

    def await_cause(self, member, cause):
        node.wait_until(f"{member.name} logs: {cause}", lambda: cause in member.log())
        node.wait_until(f"status says: {cause}", lambda: cause in self.troupe(member, "status").stdout)
        self.assertEqual(self.troupe(member, "status").returncode, EXIT_UNHEALTHY)

    def one_cluster(self, members):
        """Waits until all serve. Returns the ID of their cluster."""
        for member in members:
            member.await_ready()
        statuses = [json.loads(self.troupe(member, "status", "-o", "json").stdout) for member in members]
        self.assertEqual({(status["shards"], status["node"]["format"]) for status in statuses},
                         {(4, node.NEWEST_VERSION)})
        (cluster_id,) = {status["cluster_id"] for status in statuses}
        return cluster_id

    def test_a_new_node_warns_only_of_a_long_wait_and_converts_nothing(self):
        addresses = [node.lasting_address() for _ in range(3)]
        n1 = self.launch(self.node("n1"), addresses[0], addresses, "--shards=4")
        n1.await_log(r"(?m)^W.* waiting to create or join a cluster: no answer from")
        self.assertRegex(n1.log(), r"\AI.* waiting to create or join a cluster: no answer from")
        others = [self.launch(self.node(f"n{i + 1}"), addresses[i], addresses, "--shards=4") for i in (1, 2)]
        self.one_cluster([n1, *others])
        self.assertNotIn("converted", n1.log())

    def test_one_cluster_forms_and_survives_restarts_and_a_wipe(self):
        addresses = [node.lasting_address() for _ in range(4)]
        n1, n2, n3, extra = members = [self.node(f"n{i}") for i in range(1, 5)]

        def launch(member, shards=4):
            return self.launch(member, addresses[members.index(member)], addresses[:3], f"--shards={shards}")

        for member in (extra, n2, n1):
            launch(member)
        self.await_cause(n1, f"no answer from {addresses[2]} (")
        write = self.troupe(n1, "set", "a", "1")
        self.assertEqual(write.returncode, EXIT_UNAVAILABLE, write.stdout)
        self.assertNotIn("whether it was written", write.stdout)

        launch(n3, shards=8)
        self.await_cause(n1, f"{addresses[2]} has --shards=8, and this node has --shards=4")
        self.assertEqual(n3.stop()[0], 0)
        launch(n3)
        n1.await_ready()
        self.assertRegex(self.troupe(n1, "status").stdout, "4 shards x 3", "a node serves only with all replicas")
        cluster_id = self.one_cluster(members)
        self.assertEqual(self.troupe(extra, "incr", "a").stdout, "1\n")
        self.assertEqual(sum("was elected" in member.log() for member in (n1, n2, n3)), 1)
        listed = n1.cluster.ListMembers(cluster_pb2.ListMembersRequest(), timeout=node.DEADLINE).members
        self.assertEqual({each.name: each.generation for each in listed}, {"n1": 1, "n2": 1, "n3": 2, "n4": 1})

        for member in members:
            member.kill()
        shutil.rmtree(n2.data_dir)
        launch(n2)
        self.await_cause(n2, "no answer from " + min(addresses[0], addresses[2]))
        for member in (n1, n3, extra):
            launch(member)
        self.assertEqual(self.one_cluster(members), cluster_id)
        self.assertEqual(self.troupe(n2, "get", "a").stdout.strip(), "1")
        self.assertEqual(sum(member.log().count("was elected") for member in members), 1)

    def test_seeds_that_have_lost_their_volumes_are_quarantined_by_the_rest_of_their_cluster(self) -> None:
        addresses = [node.lasting_address() for _ in range(4)]
        *seeds, survivor = members = [self.node(f"n{i}") for i in range(1, 5)]

        def launch(launched: list[node.Node], *flags: str) -> None:
            for member in launched:
                self.launch(member, addresses[members.index(member)], addresses[:3], "--shards=4", *flags)

        def all_seeds_are_quarantined() -> bool:
            return all("is quarantined" in self.troupe(seed, "status").stdout for seed in seeds)

        def form_another_cluster() -> None:
            for seed in seeds:
                seed.kill()
                shutil.rmtree(seed.data_dir)
            launch(seeds)

        launch(members)
        old_id = self.one_cluster(members)
        survivor.pause()
        form_another_cluster()
        new_id = self.one_cluster(seeds)
        self.assertNotEqual(new_id, old_id)
        # The probation of every seed outlasts a restart, so a late claim still counts.
        for seed in seeds:
            seed.stop()
        launch(seeds)
        self.one_cluster(seeds)
        survivor.resume()
        node.wait_until("all seeds are quarantined", all_seeds_are_quarantined)
        for seed in seeds:
            self.assertEqual(self.troupe(seed, "set", "a", "1", "--timeout=1s").returncode, EXIT_UNAVAILABLE)
            seed.stop()
        launch(seeds, "--keep-cluster=" + new_id)
        self.assertEqual(self.one_cluster(seeds), new_id)

        form_another_cluster()
        node.wait_until("a claim also stops a cluster that is forming", all_seeds_are_quarantined)

    def test_only_a_new_node_needs_as_many_addresses_as_it_expects_nodes(self):
        address, absent = node.lasting_address(), node.lasting_address()
        longer_list = ("--bootstrap-expect=1", f"--join={address},{absent}")
        n1 = self.launch(self.node(), address, [address, absent])
        self.await_cause(n1, f"no answer from {absent} (")
        n1.stop()
        n1.start(*longer_list, listen=address, await_ready=False)
        self.assertNotEqual(n1.wait(), 0, "it has a data directory, but is no member yet")
        self.assertIn("needs as many addresses in --join, which has 2", n1.log())
        n1.start("--bootstrap-expect=2", listen=address, await_ready=False)
        self.assertEqual(n1.wait(), 2, "it must not bootstrap a cluster alone")

        self.launch(n1, address, [address], "--shards=4")
        cluster_id = self.one_cluster([n1])
        n1.stop()
        n1.start(*longer_list, listen=address)
        self.assertEqual(self.one_cluster([n1]), cluster_id)

    def test_one_node_under_two_spellings_is_not_two_nodes(self):
        address = node.lasting_address()
        n1 = self.launch(self.node(), address, [address, address.replace("127.0.0.1", "localhost")])
        self.await_cause(n1, "are the same node, n1")


if __name__ == "__main__":
    claims.main()
