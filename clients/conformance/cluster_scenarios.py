"""A client stays with its cluster until every endpoint belongs to one other cluster."""

import node
from balancer import Balancer
from scenario import Scenario
from sdk_profile import SDK


def cluster_of(asked: node.Node) -> str:
    return asked.cluster.GetStatus(node.cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).cluster_id


class OtherCluster(Scenario):
    """`client` has two endpoints, which lead to `own` until a scenario redirects them to `other`."""

    def setUp(self) -> None:
        super().setUp()
        owner = node.NodeTest()
        owner.setUp()
        self.addCleanup(owner.doCleanups)
        # Nothing listens at the advertised addresses, so only the endpoints lead to the nodes.
        nodes = [owner.start_node("--shards=1", "--advertise=" + node.lasting_address(), *SDK.node_flags(), name=name,
                                  listen=node.lasting_address()) for name in ("own", "other")]
        for each in nodes:
            each.kv.Set(node.kv_pb2.SetRequest(key=self.key, value=each.name.encode()), timeout=node.DEADLINE)
        self.own, self.other = map(SDK.endpoint, nodes)
        self.ids = list(map(cluster_of, nodes))
        self.first, self.second = (self.enterContext(Balancer([self.own])) for _ in range(2))
        self.client = self.start_driver([self.first.address, self.second.address])

    def assert_reads(self, value: bytes) -> None:
        self.assertEqual(self.client.call("get", key=self.key).bytes("value"), value)
        self.assertEqual(self.client.call("list", prefix=self.key)["entries"][0].bytes("value"), value)

    def assert_works_for(self, endpoint: str) -> None:
        [result] = self.start_driver([endpoint]).call("submit", pool=self.name, tasks=[b"ab"])["results"]
        self.assertEqual(result.bytes("data"), b"ba", result)

    def test_calls_wait_for_their_own_cluster_until_all_endpoints_have_another(self) -> None:
        self.assert_reads(b"own")
        self.first.redirect(self.other)
        self.assert_reads(b"own")

        self.second.redirect()
        self.assert_fails(self.client.send("get", key=self.key, timeout_ms=1000), "UNAVAILABLE")
        error = self.assert_fails(self.client.send("set", key=self.key, value=b"stray", timeout_ms=2000), "UNAVAILABLE")
        for words in (*self.ids, "restart the client"):
            self.assertIn(words, error["message"])

        self.second.redirect(self.own)
        self.assert_reads(b"own")
        self.second.redirect(self.other)
        self.assert_reads(b"other")
        node.wait_until("the client logs the move", lambda: any(
            all(words in line for words in (*self.ids, "has left")) for line in self.cluster.logs().splitlines()))

    def test_a_worker_that_makes_no_calls_follows_the_same_rule(self) -> None:
        self.work(self.client)
        self.second.redirect(self.other)
        self.first.redirect(self.own)
        self.assert_works_for(self.own)
        self.first.redirect(self.other)
        self.assert_works_for(self.other)

    def test_a_client_follows_its_only_endpoint(self) -> None:
        self.client.call("connect", endpoints=[self.first.address])
        self.assert_reads(b"own")
        self.first.redirect(self.other)
        self.assert_reads(b"other")
