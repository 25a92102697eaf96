"""Requests at and around the documented limits are served or refused, and cost a bounded amount of memory."""

import argparse
import os
import random
import sys

import claims
import grpc
import node
from large_reads import KV, LOCKS, LargeReads, Rpc
from node import DEADLINE, actor_pb2, cluster_pb2, kv_pb2
from troupe.kv.v1 import backup_pb2, backup_pb2_grpc, coordination_pb2, coordination_pb2_grpc
from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc, state_pools_pb2, state_pools_pb2_grpc

KIB, MIB = 1 << 10, 1 << 20
MEMORY_LIMIT = 512 * MIB
Code = grpc.StatusCode
Write = kv_pb2.BatchWriteRequest.Write
Txn = kv_pb2.TxnRequest

ARGUMENTS = argparse.ArgumentParser(allow_abbrev=False)
ARGUMENTS.add_argument("--seed", type=int, default=1)
ARGUMENTS.add_argument("--rounds", type=int, default=4)
OPTIONS = ARGUMENTS.parse_args(sys.argv[1:])


def batch_of_size(tag, size):
    """An atomic batch of this many bytes, nearly all of them in conditions."""
    request = kv_pb2.BatchWriteRequest(writes=[
        Write(key=b"{%s}%d" % (tag, i), value=b"v", condition=kv_pb2.Condition(value=bytes(MIB))) for i in range(4)])
    request.writes[0].condition.value = bytes(min(MIB, MIB + size - request.ByteSize()))
    return request


class Requests:
    """Draws a request for each RPC with a size limit, and says whether it is within it; None stands for either."""

    def __init__(self, seed, channel):
        self.random = random.Random(seed)
        self.within = True
        self.channel = channel
        self.kv = node.kv_pb2_grpc.KvServiceStub(channel)
        self.actors = node.actor_pb2_grpc.ActorServiceStub(channel)
        self.backup = backup_pb2_grpc.BackupServiceStub(channel)
        self.leases = coordination_pb2_grpc.LeaseServiceStub(channel)
        self.locks = coordination_pb2_grpc.LockServiceStub(channel)
        self.topics = durable_topics_pb2_grpc.DurableTopicServiceStub(channel)
        self.pools = state_pools_pb2_grpc.StatePoolServiceStub(channel)

    def near(self, limit):
        number = limit + self.random.choice([-1, 0, 0, 0, 1])
        self.within = self.within and number <= limit
        return number

    def name(self):
        return "%08x" % self.random.getrandbits(32)

    def key(self):
        return self.name().encode().ljust(self.near(4096), b"k")

    def keys(self, count, size=32):
        tag = self.name().encode()
        return [(b"{%s}%d/" % (tag, i)).ljust(size, b"k") for i in range(count)]

    def lease(self):
        return self.leases.Grant(coordination_pb2.GrantLeaseRequest(ttl_ms=60_000), timeout=DEADLINE).lease

    def topic(self):
        name = self.name()
        self.topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic=name), timeout=DEADLINE)
        return name

    def draw_set(self):
        return self.kv.Set, kv_pb2.SetRequest(key=self.key(), value=bytes(self.near(MIB)), return_previous=True,
                                              condition=kv_pb2.Condition(value=bytes(self.near(MIB))))

    def draw_set_over_a_large_value(self):
        key = self.name().encode()
        self.kv.Set(kv_pb2.SetRequest(key=key, value=bytes(MIB)), timeout=DEADLINE)
        return self.kv.Set, kv_pb2.SetRequest(key=key, value=bytes(self.near(MIB)), return_previous=True,
                                              condition={"exists": self.random.random() < 0.5})

    def draw_set_with_lease(self):
        return self.kv.Set, kv_pb2.SetRequest(key=self.key(), value=bytes(self.near(MIB)), lease=self.lease())

    def draw_delete(self):
        return self.kv.Delete, kv_pb2.DeleteRequest(key=self.key(), condition={"value": bytes(self.near(MIB))})

    def draw_increment(self):
        return self.kv.Increment, kv_pb2.IncrementRequest(key=self.key(), by=2**63 - 1)

    def draw_set_ttl(self):
        return self.kv.SetTtl, kv_pb2.SetTtlRequest(key=self.key(), ttl_ms=self.near(36525 * 86_400_000))

    def draw_delete_range(self):
        return self.kv.DeleteRange, kv_pb2.DeleteRangeRequest(prefix=self.key())

    def draw_batch_of_many_keys(self):
        writes = [Write(key=key, value=b"v") for key in self.keys(self.near(1000), size=2000)]
        return self.kv.BatchWrite, kv_pb2.BatchWriteRequest(writes=writes, not_atomic=self.random.random() < 0.5)

    def draw_batch_of_large_values(self):
        sizes = [MIB, self.near(2 * MIB) - MIB - 64]
        writes = [Write(key=key, value=bytes(size)) for key, size in zip(self.keys(2), sizes, strict=True)]
        return self.kv.BatchWrite, kv_pb2.BatchWriteRequest(writes=writes)

    def draw_batch_that_nearly_fills_a_message(self):
        self.within = None
        return self.kv.BatchWrite, batch_of_size(self.name().encode(), 4 * MIB - self.random.randrange(300))

    def draw_txn_of_many_steps(self):
        steps = [{"put": {"key": key, "value": b"v"}} for key in self.keys(self.near(1000), size=2000)]
        return self.kv.Txn, Txn(success=steps)

    def draw_txn_of_large_values(self):
        first, second = self.keys(2)
        put = {"put": {"key": second, "value": bytes(self.near(2 * MIB) - MIB - 64)}}
        return self.kv.Txn, Txn(compare=[{"key": first, "value": bytes(MIB)}], failure=[put])

    def draw_grant(self):
        return self.leases.Grant, coordination_pb2.GrantLeaseRequest(ttl_ms=self.near(30 * 86_400_000))

    def draw_acquire(self):
        name = self.name().encode().ljust(self.near(KIB), b"n")
        return self.locks.Acquire, coordination_pb2.AcquireLockRequest(
            name=name, value=bytes(self.near(KIB)), lease=self.lease())

    def draw_release(self):
        name = self.name().encode().ljust(self.near(KIB), b"n")
        return self.locks.Release, coordination_pb2.ReleaseLockRequest(name=name, lease=self.lease())

    def draw_revoke(self):
        lease = self.lease()
        self.kv.Set(kv_pb2.SetRequest(key=self.name().encode(), value=bytes(MIB), lease=lease), timeout=DEADLINE)
        return self.leases.Revoke, coordination_pb2.RevokeLeaseRequest(lease=lease)

    def draw_delete_topic(self):
        return self.topics.DeleteTopic, durable_topics_pb2.DeleteTopicRequest(topic=self.topic())

    def draw_delete_consumer(self):
        return self.topics.DeleteConsumer, durable_topics_pb2.DeleteConsumerRequest(
            topic=self.topic(), consumer="c" * 128)

    def draw_delete_pool(self):
        create = state_pools_pb2.CreateStatePoolRequest(pool=self.name(), initial_json='{"a":"%s"}' % ("x" * 400_000))
        self.pools.CreateStatePool(create, timeout=DEADLINE)
        return self.pools.DeleteStatePool, state_pools_pb2.DeleteStatePoolRequest(pool=create.pool)

    def draw_append(self):
        messages = [{"data": b""}] * (self.near(100) - 1) + [{"data": bytes(self.near(512 * KIB))}]
        return self.topics.Append, durable_topics_pb2.AppendRequest(topic=self.topic(), messages=messages)

    def draw_commit_cursor(self):
        return self.topics.CommitCursor, durable_topics_pb2.CommitCursorRequest(
            topic=self.topic(), consumer="c" * self.near(128))

    def draw_create_pool(self):
        document = '{"a":"%s"}' % ("x" * (self.near(512 * KIB) - 8))
        return self.pools.CreateStatePool, state_pools_pb2.CreateStatePoolRequest(
            pool=self.name(), initial_json=document)

    def draw_update_pool(self):
        pool = self.name()
        self.pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool=pool), timeout=DEADLINE)
        operation = {"path": ["a"], "set_json": '"%s"' % ("x" * (self.near(512 * KIB) - 8))}
        return self.pools.UpdateState, state_pools_pb2.UpdateStateRequest(pool=pool, operations=[operation])

    def draw_ask(self):
        return self.actors.Ask, actor_pb2.Call(actor="counter:" + self.name(), message="Add", json='{"n":1}',
                                               idempotency_key="k" * self.near(256))

    def draw_tell(self):
        return self.actors.Tell, actor_pb2.Call(actor="counter:" + self.name(), message="Add",
                                                json='{"n":1}'.ljust(self.near(512 * KIB)))

    def draw_restore(self):
        self.within = None
        keys = [{"key": key, "value": bytes(MIB - self.random.randrange(100)), "version": 1} for key in self.keys(4)]
        return self.backup.RestoreKeys, backup_pb2.RestoreKeysRequest(keys=keys[:self.random.choice([2, 4])])

    def read(self, method, **fields):
        return Rpc(method, **fields).first_response, self.channel

    def draw_get(self):
        return self.read(KV + "Get", key=self.key())

    def draw_batch_get(self):
        return self.read(KV + "BatchGet", keys=self.keys(self.near(1000), size=2000), atomic=self.random.random() < 0.5)

    def draw_txn_of_many_gets(self):
        return self.read(KV + "Txn", success=[{"get": {"key": b"none/%d" % i}} for i in range(self.near(1000))])

    def draw_list(self):
        return self.read(KV + "List", prefix=self.key(), page_size=2**32 - 1)

    def draw_scan(self):
        return self.read(KV + "Scan", prefix=self.key(), snapshot=self.random.random() < 0.5)

    def draw_watch(self):
        return self.read("kv.v1.WatchService/Watch", key=self.key(), initial_state=True)

    def draw_observe(self):
        return self.read(LOCKS + "Observe", name=b"n" * self.near(KIB))

    def round(self):
        draws = [name for name in dir(self) if name.startswith("draw_")]
        self.random.shuffle(draws)
        for name in draws:
            self.within = True
            call, request = getattr(self, name)()
            yield name, call, request, self.within


def code_of(call, request):
    try:
        call(request, timeout=DEADLINE)
        return Code.OK
    except grpc.RpcError as error:
        return error.code()


class LimitsTest(node.NodeTest):
    SERVED = (Code.OK, Code.NOT_FOUND, Code.FAILED_PRECONDITION)
    REFUSED = (Code.INVALID_ARGUMENT, Code.OUT_OF_RANGE, Code.RESOURCE_EXHAUSTED)

    def assert_all_shards_commit(self, asked):
        shards = asked.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=DEADLINE).shards
        written = {asked.kv.Set(kv_pb2.SetRequest(key=b"%d" % i), timeout=DEADLINE).shard for i in range(20)}
        self.assertEqual(len(written), len(shards))

    def test_requests_around_every_limit_leave_all_shards_committing(self):
        nodes = self.start_cluster(flags=["--memory=256MiB", "--shards=2"])
        self.await_copies(nodes[0])
        for number in range(OPTIONS.rounds):
            requests = Requests(OPTIONS.seed * 1000 + number, nodes[number % 3].channel)
            for name, call, request, within in requests.round():
                expected = {True: self.SERVED, False: self.REFUSED, None: self.SERVED + self.REFUSED}[within]
                self.assertIn(code_of(call, request), expected, f"{name} in round {number}")
        for number, (name, rpc) in enumerate(LargeReads(nodes[0]).requests()):
            self.assertEqual(code_of(rpc.first_response, nodes[number % 3].channel), Code.OK, name)
        self.assert_all_shards_commit(nodes[0])
        for each in nodes:
            self.assertLess(each.peak_memory(), MEMORY_LIMIT)

    def test_a_batch_is_accepted_if_its_entry_can_be_replicated(self):
        nodes = self.start_cluster(flags=["--shards=1"])
        self.await_copies(nodes[0])
        for asked in nodes:
            self.assert_refused(Code.FAILED_PRECONDITION, asked.kv.BatchWrite, batch_of_size(b"t", 4 * MIB - 400))
            self.assert_refused(Code.INVALID_ARGUMENT, asked.kv.BatchWrite, batch_of_size(b"t", 4 * MIB - 100),
                                says="including their conditions")
        self.assert_all_shards_commit(nodes[0])

    @claims.timed
    def test_small_requests_about_many_large_values_need_little_memory(self):
        n1 = self.start_node("--memory=256MiB", "--shards=1")
        keys = [b"{t}%d" % i for i in range(300)]
        for key in keys:
            n1.kv.Set(kv_pb2.SetRequest(key=key, value=b"0" * MIB), timeout=DEADLINE)

        def concurrently(call, requests):
            return [each.result() for each in [call.future(request, timeout=DEADLINE) for request in requests]]

        compares = [{"key": key, "relation": "GREATER", "value": b"0"} for key in keys]
        self.assertTrue(n1.kv.Txn(Txn(compare=compares), timeout=DEADLINE).succeeded)
        self.assert_refused(Code.OUT_OF_RANGE, n1.kv.Txn, Txn(success=[{"get": {"key": key}} for key in keys]))
        self.assertEqual(len(n1.kv.BatchGet(kv_pb2.BatchGetRequest(keys=keys), timeout=DEADLINE).results), len(keys))
        concurrently(n1.kv.SetTtl, [kv_pb2.SetTtlRequest(key=key, ttl_ms=3_600_000) for key in keys])
        failing = [Write(key=key) for key in keys] + [Write(key=b"{t}none", condition={"exists": True})]
        self.assert_refused(Code.FAILED_PRECONDITION, n1.kv.BatchWrite, kv_pb2.BatchWriteRequest(writes=failing))
        sums = n1.kv.Txn(Txn(success=[{"increment": {"key": key, "by": 1}} for key in keys]), timeout=DEADLINE)
        self.assertTrue(sums.succeeded)
        self.assertEqual(n1.kv.Get(kv_pb2.GetRequest(key=keys[-1]), timeout=DEADLINE).value, b"1")
        self.assertLess(n1.peak_memory(), MEMORY_LIMIT // 2)

    @claims.timed
    def test_one_message_of_a_session_needs_little_memory_for_its_answers(self):
        n1 = self.start_node("--memory=256MiB", "--shards=1")
        n1.kv.Set(kv_pb2.SetRequest(key=b"large", value=bytes(MIB)), timeout=DEADLINE)
        refused = kv_pb2.SetRequest(key=b"large", return_previous=True, condition={"exists": False})
        self.assert_refused(Code.FAILED_PRECONDITION, n1.kv.Set, refused)
        keys = [b"%d" % i for i in range(200)]
        for key in keys:
            n1.kv.Set(kv_pb2.SetRequest(key=key, value=bytes(MIB)), timeout=DEADLINE)
        swaps = [{"key": key, "return_previous": True} for key in keys]
        for sets, kind in (([refused] * 1000, "error"), (swaps, "set")):
            calls = [{"id": i, "timeout_ms": 30_000, "set": each} for i, each in enumerate(sets)]
            responses = n1.kv.Session(iter([kv_pb2.SessionRequest(calls=calls)]), timeout=2 * DEADLINE)
            kinds = [answer.WhichOneof("response") for response in responses for answer in response.answers]
            self.assertEqual(kinds, [kind] * len(sets))
        self.assertLess(n1.peak_memory(), MEMORY_LIMIT // 2)

    @claims.timed
    def test_purging_a_topic_and_expiring_keys_need_little_memory(self):
        n1 = self.start_node("--memory=256MiB", "--shards=1")
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(n1.channel)
        topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic="t"), timeout=DEADLINE)
        append = durable_topics_pb2.AppendRequest(topic="t", messages=[{"data": bytes(500 * KIB)}])
        keys = [b"{t}%d" % i for i in range(200)]
        for key in keys:
            topics.Append(append, timeout=DEADLINE)
            n1.kv.Set(kv_pb2.SetRequest(key=key, value=bytes(MIB)), timeout=DEADLINE)
        topics.DeleteTopic(durable_topics_pb2.DeleteTopicRequest(topic="t"), timeout=DEADLINE)
        for each in [n1.kv.SetTtl.future(kv_pb2.SetTtlRequest(key=key, ttl_ms=2000), timeout=DEADLINE) for key in keys]:
            each.result()

        def stored():
            return n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=DEADLINE).approximate_bytes

        node.wait_until("all is deleted", lambda: stored() < MIB, deadline=60)
        self.assertLess(n1.peak_memory(), MEMORY_LIMIT // 2)


class ListingTest(node.NodeTest):
    def assert_answered_or_refused_with_a_hint(self, calls):
        for call in calls:
            if call.exception() is not None:
                self.assertEqual(call.exception().code(), Code.RESOURCE_EXHAUSTED, call.exception().details())
                self.assertIn(b"RetryInfo", dict(call.exception().trailing_metadata())["grpc-status-details-bin"])

    @claims.timed
    def test_many_large_values_at_once_are_answered_or_refused_with_a_hint(self):
        n1, n2 = self.start_cluster(size=2)
        for i in range(20):
            n1.kv.Set(kv_pb2.SetRequest(key=b"v%d" % i, value=os.urandom(MIB)), timeout=DEADLINE)
        self.assert_answered_or_refused_with_a_hint(
            [n2.kv.Get.future(kv_pb2.GetRequest(key=b"v%d" % (i % 20)), timeout=DEADLINE) for i in range(300)])
        self.assertLess(n2.peak_memory(), 500 * MIB)

    def test_many_listings_of_small_values_at_once_are_all_whole(self):
        n1, n2 = self.start_cluster(size=2)
        calls = [n1.kv.Set.future(kv_pb2.SetRequest(key=b"k%04d" % i, value=b"v"), timeout=DEADLINE)
                 for i in range(1200)]
        for call in calls:
            call.result()
        request = kv_pb2.ListRequest(prefix=b"k", page_size=1000)
        for call in [n2.kv.List.future(request, timeout=DEADLINE) for _ in range(32)]:
            self.assertEqual([entry.key for entry in call.result().entries], [b"k%04d" % i for i in range(1000)])

    @claims.timed
    def test_large_values_are_listed_through_any_node(self):
        n1, n2 = self.start_cluster(size=2)
        keys = [b"v%03d" % i for i in range(100)]
        for key in keys:
            n1.kv.Set(kv_pb2.SetRequest(key=key, value=os.urandom(MIB)), timeout=DEADLINE)
        for asked in (n1, n2):
            # Two at once, each page by page.
            for _ in range(3):
                calls = [asked.kv.List.future(kv_pb2.ListRequest(prefix=b"v", page_size=2), timeout=DEADLINE)
                         for _ in range(2)]
                for call in calls:
                    self.assertEqual([entry.key for entry in call.result().entries], keys[:1])
            # Many at once are answered, or refused with a hint.
            calls = [asked.kv.List.future(kv_pb2.ListRequest(prefix=b"v"), timeout=DEADLINE) for _ in range(32)]
            self.assert_answered_or_refused_with_a_hint(calls)
        self.assertLess(n2.peak_memory(), 500 * MIB)


if __name__ == "__main__":
    claims.main()
