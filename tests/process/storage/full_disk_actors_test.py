"""On a full disk, topics, state pools and actors can be read and deleted."""

import json
import os
import time

import claims
import grpc
import node
import python_worker
from full_disk_test import FULL, SmallDisk
from node import DEADLINE, actor_pb2, cluster_pb2, kv_pb2
from troupe.actor.v1 import virtual_pb2, virtual_pb2_grpc
from troupe.messaging.v1 import durable_topics_pb2 as topics_pb2
from troupe.messaging.v1 import durable_topics_pb2_grpc, state_pools_pb2, state_pools_pb2_grpc

MIB = 1 << 20

CLOCK = """
@worker.actor("clock", state=0)
class Clock:
    def start(self, ctx, zone):
        ctx.remind("daily", "tick", cron="0 0 * * *", zone=zone)
        ctx.remind("often", "tick", every=0.1)

    def tick(self, ctx):
        ctx.state += 1

    @troupe.read_only
    def get(self, ctx):
        return ctx.state

    def forget(self, ctx):
        ctx.delete_state()
"""


def succeeds(call, request):
    try:
        call(request, timeout=DEADLINE)
        return True
    except grpc.RpcError:
        return False


class FullDiskActorsTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.node()
        self.disk = SmallDisk(self, self.n1.data_dir, size=256 * MIB)
        self.n1.start("--disk-reserve=128MiB", "--shards=2", tracer=self.disk.enter)
        self.topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        self.pools = state_pools_pb2_grpc.StatePoolServiceStub(self.n1.channel)

    def fill(self, leave):
        self.disk.fill(leave)
        node.wait_until("the disk is full", lambda: not succeeds(self.n1.kv.Set, kv_pb2.SetRequest(key=b"probe")))

    def ask(self, method, argument=""):
        return self.n1.actors.Ask(actor_pb2.Call(actor="clock:a", message=method, json=argument), timeout=DEADLINE).json

    def start_clock(self):
        python_worker.start(self, self.n1, CLOCK)
        self.ask("start", '"UTC"')
        node.wait_until("it ticks", lambda: int(self.ask("get")) > 0)

    def test_a_topic_that_filled_the_disk_is_counted_and_can_be_deleted(self):
        self.topics.CreateTopic(topics_pb2.CreateTopicRequest(topic="t"), timeout=DEADLINE)

        def append():
            return succeeds(
                self.topics.Append, topics_pb2.AppendRequest(topic="t", messages=[{"data": os.urandom(500_000)}])
            )

        appended = next(i for i in range(512) if not append())
        status = self.n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=DEADLINE)
        self.assertAlmostEqual(status.approximate_bytes / 500_000, appended, delta=1)
        self.topics.CommitCursor(topics_pb2.CommitCursorRequest(topic="t", consumer="c", next=2), timeout=DEADLINE)
        self.assertTrue(self.topics.DeleteTopic(topics_pb2.DeleteTopicRequest(topic="t"), timeout=DEADLINE).deleted)
        node.wait_until("the space is back", lambda: self.disk.free() > 220 * MIB, deadline=60)
        node.wait_until(
            "topics take data", lambda: succeeds(self.topics.CreateTopic, topics_pb2.CreateTopicRequest(topic="u"))
        )

    def test_a_pool_can_shrink_and_be_deleted_but_cannot_grow(self):
        create = state_pools_pb2.CreateStatePoolRequest(pool="p", initial_json='{"a":1,"b":2}')
        self.pools.CreateStatePool(create, timeout=DEADLINE)
        self.fill(leave=100 * MIB)
        grow = state_pools_pb2.UpdateStateRequest(pool="p", operations=[{"path": ["c"], "set_json": "3"}])
        self.assert_refused(grpc.StatusCode.RESOURCE_EXHAUSTED, self.pools.UpdateState, grow, says=FULL)
        shrink = state_pools_pb2.UpdateStateRequest(pool="p", operations=[{"path": ["a"], "remove": True}])
        self.pools.UpdateState(shrink, timeout=DEADLINE)
        self.assertEqual(
            self.pools.GetState(state_pools_pb2.GetStateRequest(pool="p"), timeout=DEADLINE).json, '{"b":2}'
        )
        self.assertTrue(
            self.pools.DeleteStatePool(state_pools_pb2.DeleteStatePoolRequest(pool="p"), timeout=DEADLINE).deleted
        )

    def test_a_pool_with_rows_can_shrink_but_cannot_grow(self):
        document = json.dumps({str(i): "x" * 100 for i in range(1000)})
        create = state_pools_pb2.CreateStatePoolRequest(pool="p", initial_json=document)
        self.pools.CreateStatePool(create, timeout=DEADLINE)
        self.fill(leave=100 * MIB)
        grow = state_pools_pb2.UpdateStateRequest(pool="p", operations=[{"path": ["c"], "set_json": "3"}])
        self.assert_refused(grpc.StatusCode.RESOURCE_EXHAUSTED, self.pools.UpdateState, grow, says=FULL)
        shrink = state_pools_pb2.UpdateStateRequest(pool="p", operations=[{"path": ["7"], "remove": True}])
        self.assertEqual(self.pools.UpdateState(shrink, timeout=DEADLINE).version, 2)

    def test_an_actor_with_a_due_reminder_can_be_read_and_deleted_and_goes_on_later(self):
        self.start_clock()
        self.fill(leave=100 * MIB)
        due = time.monotonic() + 0.3
        node.wait_until("a tick is overdue", lambda: int(self.ask("get")) > 0 and time.monotonic() > due)
        self.ask("forget")
        self.assertEqual(self.ask("get"), "0")

        self.disk.make_room()
        self.fill(leave=16 * MIB)
        node.wait_until(
            "no write is taken", lambda: not succeeds(self.n1.kv.Delete, kv_pb2.DeleteRequest(key=b"probe"))
        )
        self.assert_refused(
            grpc.StatusCode.RESOURCE_EXHAUSTED,
            self.n1.actors.Ask,
            actor_pb2.Call(actor="clock:a", message="forget"),
            says=FULL,
        )
        before = int(self.ask("get"))

        self.disk.make_room()
        node.wait_until("it ticks again", lambda: int(self.ask("get")) > before + 2)

    def test_an_operator_deletes_an_actor_until_the_reserve_is_used_up(self):
        service = virtual_pb2_grpc.VirtualActorServiceStub(self.n1.channel)
        self.start_clock()
        self.n1.actors.Ask(actor_pb2.Call(actor="counter:a", message="Add", json='{"n":1}'), timeout=DEADLINE)
        self.fill(leave=100 * MIB)
        self.assertTrue(service.DeleteActor(virtual_pb2.DeleteActorRequest(actor="clock:a"), timeout=DEADLINE).deleted)
        described = service.DescribeActor(virtual_pb2.DescribeActorRequest(actor="clock:a"), timeout=DEADLINE)
        self.assertEqual((described.HasField("state"), len(described.reminders), described.inbox.size), (False, 0, 0))

        self.disk.make_room()
        self.fill(leave=16 * MIB)
        node.wait_until(
            "no write is taken", lambda: not succeeds(self.n1.kv.Delete, kv_pb2.DeleteRequest(key=b"probe"))
        )
        deletion = virtual_pb2.DeleteActorRequest(actor="counter:a")
        self.assert_refused(grpc.StatusCode.RESOURCE_EXHAUSTED, service.DeleteActor, deletion, says=FULL)
        get = actor_pb2.Call(actor="counter:a", message="Get")
        self.assertEqual(self.n1.actors.Ask(get, timeout=DEADLINE).json, '{"value":"1"}')

    def test_a_time_zone_is_never_opened_as_a_path(self):
        self.start_clock()
        pipe = os.path.join(self.directory, "pipe")
        os.mkfifo(pipe)
        for zone in (pipe, "../../../.." + pipe, "localtime"):
            call = actor_pb2.Call(actor="clock:a", message="start", json=f'"{zone}"')
            self.assert_refused(
                grpc.StatusCode.INVALID_ARGUMENT, self.n1.actors.Ask, call, says="time zone", timeout=10
            )


if __name__ == "__main__":
    claims.main()
