"""`status`, `members`, `verify` and the metrics show risks in the layout and count all keys. A new node is quiet."""

import json
import re
import signal

import claims
import etcd_api
import node
import scale_cluster
from standard.health.v1 import health_pb2, health_pb2_grpc
from troupe.cluster.v1 import cluster_pb2


class StatusTest(scale_cluster.ScaleTest):
    def warnings(self):
        return "\n".join(f"{each.summary}; {each.remedy}" for each in self.status().warnings)

    def metric(self, kind):
        return self.nodes[0].metric(re.escape(f'troupe_placement_warnings{{kind="{kind}"}}'))

    def test_a_development_node_has_no_warning_and_reports_no_conversion(self):
        [n1] = self.create_cluster(1, shards=3, zones="a")
        self.assertEqual(self.warnings(), "")
        self.assertEqual((self.metric("replication_factor"), self.metric("zone_quorum")), (0, 0))
        self.assertEqual(n1.unconverted_replicas(), 0)
        n1.stop()
        self.assertNotIn("converted map", n1.log())

    def test_a_zone_that_holds_a_quorum_is_a_warning_until_there_is_a_third_zone(self):
        self.create_cluster(3, shards=2, zones="aab")
        self.assertIn("zone a holds a quorum of 2 of 2 shards", self.troupe("status", "--wait=healthy"))
        self.assertEqual(self.metric("zone_quorum"), 1)
        self.add_node("--zone=c")
        self.await_balance()
        self.assertEqual((self.warnings(), self.metric("zone_quorum")), ("", 0))

    def test_a_replication_factor_that_cannot_be_met_is_a_warning(self):
        self.create_cluster(2, shards=1)
        self.assertIn("the replication factor is 3, but the cluster has 2 storage nodes; add 1", self.warnings())
        self.add_node()
        self.await_balance()
        self.assertEqual(self.warnings(), "")
        self.troupe("rebalance", "--replicas=5")
        node.wait_until("status warns", lambda: "factor is 5, but the cluster has 3 storage nodes" in self.warnings())
        self.assertEqual(self.metric("replication_factor"), 1)

    def test_a_node_that_has_just_stopped_is_a_problem_at_every_other_node(self) -> None:
        n1, n2, n3 = self.create_cluster(3, shards=2)
        n2.stop()
        for asked in (n1, n3):
            status = asked.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
            self.assertEqual((status.health, status.nodes_may_fail, status.nodes_alive, status.balanced),
                             (cluster_pb2.HEALTH_DEGRADED, 0, 2, False))
            self.assertIn("node n2 at", status.problems[0].summary)
        self.restart(n2, await_ready=False)
        self.assertIn("1 node may fail", self.troupe("status", "--wait=healthy", "--timeout=60s", via=n1))
        self.assertEqual(n1.members()["n2"], "ALIVE")

    def test_a_node_that_has_begun_to_stop_counts_as_down(self) -> None:
        n1, _, n3 = self.create_cluster(3, shards=2)
        self.troupe("status", "--wait=healthy", "--timeout=60s")
        health = health_pb2_grpc.HealthStub(n3.channel).Watch(health_pb2.HealthCheckRequest(), timeout=node.DEADLINE)
        self.assertEqual(next(health).status, health_pb2.HealthCheckResponse.SERVING)
        n3.send(signal.SIGTERM)
        self.assertEqual(next(health).status, health_pb2.HealthCheckResponse.NOT_SERVING)
        status = n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
        self.assertEqual((status.health, status.nodes_may_fail), (cluster_pb2.HEALTH_DEGRADED, 0))
        self.assertIn("node n3 at", status.problems[0].summary)
        self.assertEqual(n3.wait(), 0)

    def test_a_node_that_reaches_nobody_suspects_its_own_network_first(self) -> None:
        _, *others = self.create_cluster(3, shards=1)
        for each in others:
            each.pause()  # their hosts neither answer nor refuse, as when the network is down
        node.wait_until("both seem dead", lambda: list(self.nodes[0].members().values()).count("DEAD") == 2)
        first = self.status().problems[0]
        self.assertIn("node n1 reaches no other node", first.summary)
        self.assertIn("check the network of n1 first", first.remedy)
        for each in others:
            each.kill()
        node.wait_until("the refusals show that the network works",
                        lambda: "reaches no other node" not in str(self.status().problems))

    def test_a_drained_node_is_shown_until_the_undo(self):
        def drained():
            members = map(json.loads, self.troupe("members", "-o", "json").splitlines())
            return [member["name"] for member in members if member.get("drained")]

        self.create_cluster(3, shards=1)
        self.troupe("drain", "n2")
        node.wait_until("status warns", lambda: "node n2 is drained" in self.warnings())
        node.wait_until("members shows it", lambda: drained() == ["n2"])
        self.assertRegex(self.troupe("members", "-o", "table"), r"(?m)^n2 .* drained$")
        self.assertNotIn("drained", self.troupe("members", "-o", "plain"))
        self.troupe("drain", "n2", "--undo")
        node.wait_until("neither shows it", lambda: not self.warnings() and not drained())

    def test_the_keys_of_keyspaces_are_counted_once_and_apart_from_native_keys(self):
        self.common_flags = [etcd_api.LISTEN]
        n1, _, _ = self.create_cluster(3, shards=2)
        client = etcd_api.connect(self, n1)
        for i in [*range(38), 0, 1]:
            client.Put(key=b"%d" % i, value=b"v")
        client.DeleteRange(key=b"37")
        node.wait_until("status counts them", lambda: self.status().keyspace_keys == 37)
        self.assertIn("about 87 keys\nKeyspaces\t37 keys of that total", self.troupe("status"))
        self.assertRegex(self.troupe("verify"), r"50 keys, .*, and 37 keys in keyspaces")
        status, verified = (json.loads(self.troupe(command, "-o", "json")) for command in ("status", "verify"))
        self.assertEqual((status["approximate_keys"], status["keyspace_keys"]), ("50", "37"))
        self.assertEqual((verified["keys"], verified["keyspace_keys"]), (50, 37))
        self.troupe("keyspace", "delete", "default")
        node.wait_until("they no longer count", lambda: self.status().keyspace_keys == 0)


if __name__ == "__main__":
    claims.main()
