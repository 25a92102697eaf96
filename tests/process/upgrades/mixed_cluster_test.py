"""A rolling upgrade from the previous release, and its rollback, under load. Run it with ../mixed_cluster.sh."""

import itertools
import json
import os
from unittest import mock

import claims
import etcd_api
import node
import stored_data
from bank_workloads import Bank
from coordination_client import FailoverClient
from coordination_workloads import Workload, WorkloadTest
from large_cluster import LargeClusterTest, listed
from released_sdk import ReleasedSdkLoad
from unfinished_reads import UnfinishedReads

from troupe.actor.v1 import actor_pb2
from troupe.cluster.v1 import cluster_pb2

OLD, NEW = os.path.join(os.environ["OLD_PROGRAMS"], "troupe-node"), node.NODE
OLD_PYTHON_SDK = os.path.join(os.environ["OLD_PROGRAMS"], "python")


class Writer(Workload):
    """Writes a new key in each round."""

    def round(self) -> None:
        key = b"load/%d" % self.rounds
        self.client.set(key, key)


class MixedClusterTest(WorkloadTest):
    def setUp(self) -> None:
        super().setUp()
        self.counts = itertools.count(1)

    def assert_each_node_serves(self) -> None:
        """Counts through each node, in an etcd key and in enough actors for nodes of both releases to own some."""
        for member in self.nodes:
            count = next(self.counts)
            self.assertEqual(etcd_api.connect(self, member).Put(key=b"count").header.revision, count + 1)
            for number in range(6):
                call = actor_pb2.Call(actor=f"counter:{number}", message="Add", json='{"n": 1}')
                reply = member.actors.Ask(call, timeout=node.DEADLINE)
                self.assertEqual(json.loads(reply.json), {"value": str(count)})
            self.assertNotRegex(member.log(), "sent (junk|malformed)")

    def test_no_request_fails_or_is_lost_in_an_upgrade_its_rollback_and_a_finalized_upgrade(self) -> None:
        self.common_flags = [*self.common_flags, etcd_api.LISTEN]
        with mock.patch.object(node, "NODE", OLD):
            members = self.create_cluster(3, shards=4)
        old_version = self.status().cluster_version
        for member in members:
            self.add_channel(member)
        client = FailoverClient(*self.client_arguments())
        reads = UnfinishedReads(self, members[0])
        writer, bank = self.start(Writer(*self.client_arguments())), Bank(self, client, tellers=2)
        # It uses keys, watches, transactions, locks, hosted actors, a topic and a pool, and checks every reply.
        sdk_load = ReleasedSdkLoad(self, OLD_PYTHON_SDK, members)

        def await_progress() -> None:
            written = writer.rounds
            bank.await_progress()
            sdk_load.await_progress()
            self.await_condition("a key is written", lambda: writer.rounds > written)

        def split_one_shard() -> None:
            shards = self.placement().shards + 1
            self.troupe("rebalance", f"--shards={shards}")
            self.assertEqual(self.await_balance().shards, shards)
            # Nodes of both releases must have made the same children from their replicas.
            self.troupe("verify", "--full")

        await_progress()
        for program in (NEW, OLD, NEW):
            for member in members:
                self.assertEqual(member.stop()[0], 0)
                await_progress()
                self.await_copies(self.restart(member, program=program))
                if member is members[0]:
                    split_one_shard()
                self.assert_each_node_serves()
                await_progress()
                self.assertEqual(self.status().cluster_version, old_version)

        self.troupe("upgrade", "finalize")
        self.await_condition("the version is the newest", lambda: self.status().cluster_version == node.NEWEST_VERSION)
        self.assert_each_node_serves()
        await_progress()

        self.stop([writer])
        self.assertEqual({key: entry.value for key, entry in client.entries(b"load/").items()},
                         {b"load/%d" % i: b"load/%d" % i for i in range(writer.rounds)})
        reads.finish(members[0])
        self.troupe("verify", "--full")
        sdk_load.close()
        bank.close()


class OldClusterTest(LargeClusterTest):
    """The previous release runs a cluster whose version is too low for today's."""

    def setUp(self) -> None:
        super().setUp()
        with mock.patch.object(node, "NODE", OLD):
            self.add_stored_nodes(3)
        self.await_copies(self.nodes[0])

    def assert_exits_with_the_remedy(self, refused: node.Node) -> None:
        self.assertEqual(refused.wait(), 1)
        self.assertRegex(refused.log(), r"node n\d runs an earlier release.*\n  stop all nodes")

    def test_an_upgraded_node_exits_and_can_run_the_previous_release_again(self) -> None:
        n3 = self.nodes[2]
        n3.stop()
        self.assert_exits_with_the_remedy(self.restart(n3, await_ready=False))
        self.assertEqual(stored_data.directory_format(n3), 8)
        with mock.patch.object(node, "NODE", OLD):
            self.restart(n3)
        self.await_copies(n3)
        self.assert_has_recorded_writes(listed(n3.kv, b""))
        self.assertEqual(self.status().cluster_version, 8)

    def test_a_new_node_exits_and_leaves_the_cluster_healthy(self) -> None:
        self.assert_exits_with_the_remedy(self.add_node(await_ready=False))

        def state_of_n4() -> int:
            members = self.nodes[0].cluster.ListMembers(cluster_pb2.ListMembersRequest(), timeout=node.DEADLINE).members
            return next(member.state for member in members if member.name == "n4")

        node.wait_until("n4 has left", lambda: state_of_n4() == cluster_pb2.MEMBER_STATE_LEFT)
        self.assertEqual({each.name for each in self.placement().nodes}, {"n1", "n2", "n3"})
        self.assertEqual(self.status().health, cluster_pb2.HEALTH_OK)


if __name__ == "__main__":
    claims.main()
