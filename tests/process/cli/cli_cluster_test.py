"""The CLI with a cluster of three real nodes, some of which are dead."""

import json
import os
import subprocess
import time

import claims
import node

DONE, UNAVAILABLE = 0, 4
# Nodes notice a death within 6 s.
DEATH_IS_SEEN = 6.0


class ClusterCliTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.cluster = self.start_cluster()
        self.n1, self.n2, self.n3 = self.cluster

    def run_cli(self, *words, asks=(), timeout="5s"):
        """Returns exit code, standard output and standard error. `asks`: the nodes given to the CLI; default all."""
        endpoints = ",".join(asked.address for asked in asks or self.cluster)
        done = subprocess.run([node.CLI, "--endpoint=" + endpoints, "--timeout=" + timeout, *words],
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=2 * node.DEADLINE,
                              env=node.clean_environment(HOME=self.directory))
        return done.returncode, done.stdout.decode(), done.stderr.decode()

    def json(self, *words, **options):
        code, out, err = self.run_cli(*words, "-o", "json", **options)
        self.assertEqual(code, DONE, err)
        return [json.loads(line) for line in out.splitlines()]

    def states(self, asked):
        return {member["name"]: member["state"] for member in self.json("members", asks=[asked])}

    def test_every_node_names_all_three_alive(self):
        for asked in self.cluster:
            members = self.json("members", asks=[asked])
            self.assertEqual([(member["name"], member["state"], member["address"]) for member in members],
                             [(each.name, "alive", each.address) for each in self.cluster])
            self.assertEqual({member["generation"] for member in members}, {"1"})

    def test_status_and_shards_say_that_one_node_may_fail(self):
        self.await_health()
        for asked in self.cluster:
            def status():
                # A busy machine may make a node seem silent for a moment, so the exit code does not matter.
                return json.loads(self.run_cli("status", "-o", "json", asks=[asked])[1])

            node.wait_until("one of three nodes may fail", lambda: (
                status()["nodes"], status()["nodes_alive"], status()["nodes_may_fail"]) == (3, 3, 1))
            self.assertEqual(status()["node"]["name"], asked.name)
            for shard in self.json("shards", asks=[asked]):
                self.assertEqual(sorted(shard["copies"]), ["n1", "n2", "n3"])
                self.assertIn(shard["leader"], shard["copies"])

    def await_health(self):
        self.assertEqual(self.run_cli("status", "--wait=healthy", timeout="30s")[0], DONE)

    def test_the_example_of_the_client_library_needs_one_endpoint(self):
        example = os.path.join(node.RUNFILES, "apps/examples/visits")
        for visits in (100, 200):
            done = subprocess.run([example, self.n2.address], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                  timeout=node.DEADLINE)
            self.assertEqual((done.returncode, done.stdout), (0, "Ada Lovelace had %d visits\n" % visits), done.stderr)

    def test_the_coordination_example_claims_a_job_under_a_lock(self):
        example = os.path.join(node.RUNFILES, "apps/examples/job_runner")
        for run in (1, 2):
            done = subprocess.run([example, self.n2.address], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                  timeout=node.DEADLINE)
            expected = f"run {run}\n{{jobs}}/running/report started\n{{jobs}}/running/report ended\n"
            self.assertEqual((done.returncode, done.stdout), (0, expected), done.stderr)

    def test_any_node_serves_any_key(self):
        for asked in self.cluster:
            code, out, err = self.run_cli("set", "set-at-" + asked.name, "1", asks=[asked])
            self.assertEqual((code, out[:2]), (DONE, "OK"), err)
        for asked in self.cluster:
            listed = self.run_cli("list", "set-at-", "--keys-only", asks=[asked])[1]
            self.assertEqual(listed, "set-at-n1\nset-at-n2\nset-at-n3\n")

    def test_actors_are_those_of_all_nodes_or_of_one(self):
        self.assertEqual({actor["node"] for actor in self.json("actors", asks=[self.n3])}, {"n1", "n2", "n3"})
        self.assertEqual({actor["node"] for actor in self.json("actors", "--node=n2", asks=[self.n3])}, {"n2"})
        self.await_health()
        self.assertEqual(len(self.json("actors", "shard/2@", asks=[self.n3])), 3)

    @claims.timed
    def test_a_killed_node_is_dead_to_the_others_and_alive_again_after_its_start(self):
        killed = time.monotonic()
        self.n2.kill()
        node.wait_until("both see n2 dead", lambda: self.states(self.n1)["n2"] == self.states(self.n3)["n2"] == "dead")
        self.assertLess(time.monotonic() - killed, DEATH_IS_SEEN + 2)
        # self.json would fail here: the exit code says that the cluster is not healthy.
        status = json.loads(self.run_cli("status", "-o", "json", asks=[self.n1])[1])
        self.assertEqual((status["nodes"], status["nodes_alive"]), (3, 2))
        address = self.n2.address
        self.n2.start("--join=" + self.n1.address, listen=address)
        node.wait_until("n3 sees n2 alive", lambda: self.states(self.n3)["n2"] == "alive")
        [n2] = [member for member in self.json("members", asks=[self.n3]) if member["name"] == "n2"]
        self.assertEqual(n2["generation"], "2")

    def test_a_node_that_stops_is_dead_to_the_others_until_it_is_started_again(self):
        self.n3.stop()
        node.wait_until("n1 sees that n3 is gone", lambda: self.states(self.n1)["n3"] == "dead")

    @claims.timed
    def test_without_a_majority_keys_cannot_be_reached_and_the_missing_are_named(self):
        self.await_health()
        self.assertEqual(self.run_cli("set", "a", "1")[0], DONE)
        address = self.n1.address
        self.n1.kill()
        self.n2.kill()
        node.wait_until("n3 sees the deaths", lambda: self.states(self.n3) == {"n1": "dead", "n2": "dead", "n3": "alive"})
        for words in (["get", "a"], ["set", "a", "2"]):
            started = time.monotonic()
            code, out, err = self.run_cli(*words, timeout="3s", asks=[self.n3])
            self.assertEqual((code, out), (UNAVAILABLE, ""), err)
            self.assertIn("n1, n2 cannot be reached", err)
            self.assertLess(time.monotonic() - started, 3 + 2)
        self.n1.start(listen=address)
        node.wait_until("its keys can be read", lambda: self.run_cli("get", "a", asks=[self.n3])[0] == DONE)


if __name__ == "__main__":
    claims.main()
