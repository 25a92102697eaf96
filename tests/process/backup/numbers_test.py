"""No number that a client may hold is assigned again after a restore or a recovery, nor after a second one."""

import itertools
import json
import os
import shutil
import subprocess

import claims
import etcd_api
import grpc
import node
from actor_backups import ActorBackupCase, ask
from fencing_test import acquire, grant
from keyspace_backups import KeyspaceCase

from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc, state_pools_pb2, state_pools_pb2_grpc

ORDERS = os.path.join(node.RUNFILES, "apps/examples/orders")


def topics(at: node.Node) -> durable_topics_pb2_grpc.DurableTopicServiceStub:
    return durable_topics_pb2_grpc.DurableTopicServiceStub(at.channel)


def append(at: node.Node, count: int, topic: str = "t") -> list[int]:
    """Each message adds 1 to `counter:a` if a feed delivers it."""
    request = durable_topics_pb2.AppendRequest(topic=topic, messages=[{"subject": "a", "data": b'{"n":1}'}] * count)
    first = topics(at).Append(request, timeout=node.DEADLINE).sequence
    return list(range(first, first + count))


def fetch(at: node.Node, start: int = 0, consumer: str = "", wait_ms: int = 0) -> tuple[list[int], int]:
    """The sequence numbers, and how many messages were lost."""
    request = durable_topics_pb2.FetchRequest(topic="t", consumer=consumer, wait_ms=wait_ms, **{"from": start})
    response = topics(at).Fetch(request, timeout=node.DEADLINE)
    return [message.sequence for message in response.messages], response.skipped


def commit(at: node.Node, consumer: str, cursor: int) -> int:
    request = durable_topics_pb2.CommitCursorRequest(topic="t", consumer=consumer, next=cursor)
    return topics(at).CommitCursor(request, timeout=node.DEADLINE).cursor


def update_pool(at: node.Node, if_version: int = 0, timeout: float = node.DEADLINE) -> int:
    operations = [{"path": ["n"], "set_json": "1"}]
    request = state_pools_pb2.UpdateStateRequest(pool="p", if_version=if_version, operations=operations)
    return state_pools_pb2_grpc.StatePoolServiceStub(at.channel).UpdateState(request, timeout=timeout).version


class NumbersTest(KeyspaceCase):
    def setUp(self) -> None:
        super().setUp()
        self.source, client = self.serve()
        client.Put(key=b"a")
        self.troupe(self.source, "topic", "create", "t")
        append(self.source, 3)
        pools = state_pools_pb2_grpc.StatePoolServiceStub(self.source.channel)
        pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="p"), timeout=node.DEADLINE)

    def restore(self, name: str) -> node.Node:
        target, _ = self.serve(name)
        self.troupe(target, "restore", self.backup)
        return target

    def take_numbers(self, at: node.Node) -> dict[str, int]:
        self.troupe(at, "topic", "create", "later")
        return {
            "token": acquire(at, b"lock", grant(at)),
            "sequence": append(at, 1)[0],
            "sequence of a topic that the backup lacks": append(at, 1, "later")[0],
            "pool version": update_pool(at),
            "etcd revision": etcd_api.connect(self, at).Put(key=b"a").header.revision,
        }

    def assert_rising(self, *taken: dict[str, int]) -> None:
        for earlier, later in itertools.pairwise(taken):
            self.assertEqual({name: (earlier[name], later[name]) for name in later if later[name] <= earlier[name]}, {})

    def test_each_restore_of_one_backup_continues_above_the_one_before(self) -> None:
        self.troupe(self.source, "backup", self.backup)
        self.assert_rising(*(self.take_numbers(at) for at in (self.source, self.restore("r1"), self.restore("r2"))))

    def test_that_also_holds_for_the_backup_of_a_cluster_that_was_just_restored(self) -> None:
        self.troupe(self.source, "backup", self.backup)
        first = self.restore("r1")
        self.backup = self.backup.with_name("second")
        self.troupe(first, "backup", self.backup)
        self.assert_rising(*(self.take_numbers(at) for at in (first, self.restore("r2"), self.restore("r3"))))

    def test_each_recovery_of_one_directory_continues_above_the_one_before(self) -> None:
        self.source.stop()
        copies = [self.node(data_dir=f"copy{number}") for number in range(2)]
        for copy in copies:
            shutil.copytree(self.source.data_dir, copy.data_dir)
        taken = [self.take_numbers(self.source.start(etcd_api.LISTEN))]
        self.source.stop()
        for copy in copies:
            subprocess.run([node.NODE, "recover", "--yes", copy.data_dir], capture_output=True, check=True)
            copy.start(etcd_api.LISTEN)
            self.troupe(copy, "status", "--wait=healthy")
            taken.append(self.take_numbers(copy))
            copy.stop()
        self.assert_rising(*taken)

    def test_a_reader_that_was_ahead_of_the_backup_gets_every_new_message(self) -> None:
        self.troupe(self.source, "backup", self.backup)
        position = append(self.source, 3)[-1] + 1
        target = self.restore("target")
        self.assertEqual(fetch(target, position), ([], 0))
        self.assertEqual(commit(target, "moved", position), position)
        new = append(target, 8)
        self.assertEqual(fetch(target, position), (new, 0))
        self.assertEqual(fetch(target, consumer="moved"), (new, 0))
        self.assertEqual(fetch(target, 2), ([2, 3, *new], 0))
        self.assertEqual(fetch(target, new[-1] + 1, wait_ms=10), ([], 0))
        beyond = durable_topics_pb2.CommitCursorRequest(topic="t", consumer="moved", next=new[-1] + 2)
        self.assert_refused(grpc.StatusCode.OUT_OF_RANGE, topics(target).CommitCursor, beyond)

    def test_counts_retention_and_feeds_pass_over_the_gap(self) -> None:
        def counts() -> tuple[int, int, int, int, int]:
            topic = self.summary(target, "topic", "describe", "t")
            slow = topic["consumers"][0]
            return topic["messages"], topic["first"], topic["last"], slow["lag"], slow["lost"]

        commit(self.source, "slow", 2)
        self.troupe(self.source, "backup", self.backup)
        target = self.restore("target")
        new = append(target, 4)
        self.assertEqual(counts(), (7, 1, new[-1], 6, 0))
        self.troupe(target, "topic", "feed", "t", "feed", "--to=counter", "--method=Add")
        node.wait_until("the feed has delivered each message", lambda: ask(target, "counter:a", "Get") == 7)
        new += append(target, 1)
        node.wait_until("the feed follows", lambda: ask(target, "counter:a", "Get") == 8)
        read = self.troupe(target, "topic", "read", "t", "-o", "json").splitlines()
        self.assertEqual([int(json.loads(line)["sequence"]) for line in read], [1, 2, 3, *new])

        self.troupe(target, "topic", "update", "t", "--max-messages=3")
        self.assertEqual(counts(), (3, new[2], new[-1], 3, 4))
        self.assertEqual(fetch(target, consumer="slow"), (new[2:], 4))
        node.wait_until("status counts the loss", lambda: "has lost 4 messages" in self.troupe(target, "status"))
        self.troupe(target, "-c", "topic delete t; topic create t")
        self.assertEqual(append(target, 1), [new[-1] + 2])

    def test_a_pool_version_of_the_old_cluster_matches_no_new_document(self) -> None:
        self.troupe(self.source, "backup", self.backup)
        held = update_pool(self.source)
        target = self.restore("target")
        update_pool(target)
        self.assert_refused(grpc.StatusCode.FAILED_PRECONDITION, update_pool, target, held)


class EventNumbersTest(ActorBackupCase):
    def start_shop(self, name: str) -> node.Node:
        return self.start_node("--shards=2", name=name, program=ORDERS)

    def sell(self, at: node.Node, order: str, sold: int) -> list[int]:
        """Sells one unit, and returns the numbers of all events of the stock."""
        self.troupe(at, "ask", order, "PlaceOrder", '{"item":"tea","quantity":1,"cents":1,"address":"home"}')
        node.wait_until("the sale is projected", lambda: self.sold(at) == sold)
        events = self.troupe(at, "-o", "json", "actor", "events", "stock:tea").splitlines()
        return [int(json.loads(event)["sequence"]) for event in events]

    def sold(self, at: node.Node) -> int:
        return json.loads(self.troupe(at, "ask", "sales:all", "GetSales")).get("sold", {}).get("tea", 0)

    def test_new_events_get_new_numbers_and_reach_their_projection(self) -> None:
        source = self.start_shop("source")
        self.troupe(source, "ask", "stock:tea", "Restock", '{"quantity":9}')
        self.assertEqual(self.sell(source, "order:1", sold=1), [1, 2, 3])
        self.troupe(source, "backup", self.backup)
        highest = self.sell(source, "order:2", sold=2)[-1]
        for name in "r1", "r2":
            target = self.start_shop(name)
            self.troupe(target, "restore", self.backup)
            *restored, reserved, sold = self.sell(target, "order:3", sold=2)
            self.assertEqual((restored, sold), ([1, 2, 3], reserved + 1))
            self.assertGreater(reserved, highest)
            highest = sold

        self.troupe(target, "ask", "sales:all", "RebuildProjection")
        status = ("ask", "sales:all", "GetProjectionStatus")
        node.wait_until("the view is rebuilt", lambda: not json.loads(self.troupe(target, *status)).get("rebuilding"))
        self.assertFalse(json.loads(self.troupe(target, *status)).get("rebuild_error"))
        self.assertEqual(self.sold(target), 2)


if __name__ == "__main__":
    claims.main()
