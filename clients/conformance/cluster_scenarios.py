"""A client stays with its cluster until every endpoint belongs to one cluster that was restored from it."""

import os
import subprocess

import grpc
import node
from balancer import Balancer
from call_proxy import GrpcProxy, status_of
from scenario import Scenario
from sdk_profile import SDK

from troupe.kv.v1 import backup_pb2, kv_pb2


def cluster_of(asked: node.Node) -> str:
    return asked.cluster.GetStatus(node.cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).cluster_id


class OtherCluster(Scenario, node.NodeTest):
    """`client` has two endpoints, which lead to `own` until a scenario redirects them to `other`, which is empty."""

    def setUp(self) -> None:
        super().setUp()
        self.own_node, self.other_node = map(self.start_single, ("own", "other"))
        self.store_name(self.own_node)
        self.own, self.other = map(SDK.endpoint, (self.own_node, self.other_node))
        self.ids = list(map(cluster_of, (self.own_node, self.other_node)))
        self.backup = os.path.join(self.directory, "backup")
        self.first, self.second = (self.enterContext(Balancer([self.own])) for _ in range(2))
        self.client = self.start_driver([self.first.address, self.second.address])

    def start_single(self, name: str) -> node.Node:
        # Nothing listens at the advertised address, so only the endpoints lead to the node.
        return self.start_node("--shards=1", "--advertise=" + node.lasting_address(), *SDK.node_flags(), name=name,
                               listen=node.lasting_address())

    def store_name(self, at: node.Node) -> None:
        at.kv.Set(kv_pb2.SetRequest(key=self.key, value=at.name.encode()), timeout=node.DEADLINE)

    def troupe(self, address: str, *arguments: str, succeeds: bool = True) -> None:
        done = subprocess.run([node.CLI, "--endpoint=" + address, *arguments], capture_output=True, text=True,
                              input="", timeout=node.DEADLINE, env=node.clean_environment(), check=False)
        self.assertEqual(done.returncode == 0, succeeds, done.stdout + done.stderr)

    def restore_from(self, origin: node.Node) -> None:
        self.troupe(origin.address, "backup", self.backup)
        self.troupe(self.other_node.address, "restore", self.backup)
        self.store_name(self.other_node)

    def begin_restore(self) -> None:
        """The restore of `own` into `other` fails at its first keys."""
        self.troupe(self.own_node.address, "backup", self.backup)
        failure = status_of(grpc.StatusCode.PERMISSION_DENIED)
        keys = backup_pb2.RestoreKeysRequest
        with GrpcProxy(self.other_node, lambda _, request: failure if isinstance(request, keys) else None) as proxy:
            self.troupe(proxy.address, "restore", self.backup, succeeds=False)

    def finish_restore(self) -> None:
        self.troupe(self.other_node.address, "restore", self.backup, "--again")
        self.store_name(self.other_node)

    def use_one_endpoint(self) -> None:
        self.client.call("connect", endpoints=[self.first.address])
        self.assert_reads(b"own")

    def assert_calls_fail(self) -> None:
        self.assert_fails(self.client.send("get", key=self.key, timeout_ms=1000), "UNAVAILABLE")
        error = self.assert_fails(self.client.send("set", key=self.key, value=b"stray", timeout_ms=2000), "UNAVAILABLE")
        for words in (*self.ids, "restart the client"):
            self.assertIn(words, error["message"])

    def assert_reads(self, value: bytes) -> None:
        self.assertEqual(self.client.call("get", key=self.key).bytes("value"), value)
        self.assertEqual(self.client.call("list", prefix=self.key)["entries"][0].bytes("value"), value)

    def assert_works_for(self, endpoint: str) -> None:
        [result] = self.start_driver([endpoint]).call("submit", pool=self.name, tasks=[b"ab"])["results"]
        self.assertEqual(result.bytes("data"), b"ba", result)

    def test_calls_wait_for_their_own_cluster_until_all_endpoints_have_its_replacement(self) -> None:
        self.restore_from(self.own_node)
        self.assert_reads(b"own")
        self.first.redirect(self.other)
        self.assert_reads(b"own")

        self.second.redirect()
        self.assert_calls_fail()

        self.second.redirect(self.own)
        self.assert_reads(b"own")
        self.second.redirect(self.other)
        self.assert_reads(b"other")
        node.wait_until("the client logs the move", lambda: any(
            all(words in line for words in (*self.ids, "has left")) for line in self.cluster.logs().splitlines()))

    def test_a_worker_that_makes_no_calls_follows_the_same_rule(self) -> None:
        self.restore_from(self.own_node)
        self.work(self.client)
        self.second.redirect(self.other)
        self.first.redirect(self.own)
        self.assert_works_for(self.own)
        self.first.redirect(self.other)
        self.assert_works_for(self.other)

    def test_a_client_follows_its_only_endpoint_to_a_restored_cluster(self) -> None:
        self.restore_from(self.own_node)
        self.use_one_endpoint()
        self.first.redirect(self.other)
        self.assert_reads(b"other")

    def test_a_client_does_not_move_to_an_empty_cluster(self) -> None:
        self.use_one_endpoint()
        self.first.redirect(self.other)
        self.assert_calls_fail()
        self.assertEqual(list(self.other_node.kv.List(kv_pb2.ListRequest(), timeout=node.DEADLINE).entries), [])
        self.first.redirect(self.own)
        self.assert_reads(b"own")

    def test_a_client_does_not_move_to_the_replacement_of_another_cluster(self) -> None:
        self.store_name(third := self.start_single("third"))
        self.restore_from(third)
        self.use_one_endpoint()
        self.first.redirect(self.other)
        self.assert_calls_fail()

    def test_a_client_moves_only_when_the_restore_has_finished(self) -> None:
        self.begin_restore()
        self.use_one_endpoint()
        self.first.redirect(self.other)
        self.assert_calls_fail()
        self.finish_restore()
        self.assert_reads(b"other")

    def test_a_worker_that_was_refused_moves_when_the_restore_has_finished(self) -> None:
        self.begin_restore()
        self.use_one_endpoint()
        self.work(self.client)
        self.first.redirect(self.other)
        self.assert_calls_fail()
        self.finish_restore()
        self.assert_works_for(self.other)
