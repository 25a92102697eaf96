"""A copy of a client, as after a fork or the restore of a snapshot, uses the same request IDs.

A proxy shows each write of the driver to the scenario, which then plays the copy with plain stubs.
"""

import copy
import dataclasses
import json
from collections.abc import Callable, Iterator
from typing import Any

import grpc
import node
from call_proxy import CallProxy, status_of
from scenario import Scenario
from sdk_driver import Command, Fields
from sdk_profile import SDK, needs

from troupe.actor.v1 import actor_pb2
from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2
from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc, state_pools_pb2, state_pools_pb2_grpc

COPY_KEY = b"copy"
LOST = status_of(grpc.StatusCode.UNKNOWN)
REFUSED = status_of(grpc.StatusCode.ALREADY_EXISTS, kv_pb2.NotApplied())
# Gets the path and the request of an attempt. Returns the error with which it ends, or None to pass it on to the node.
Step = Callable[[str, Any], peer_pb2.StatusDetails | None]


@dataclasses.dataclass
class Write:
    op: str
    arguments: dict[str, Any]
    # How often this write and that of the copy have been applied, together.
    applied: Callable[[], int]


def identity(request: Any) -> tuple[bytes, int]:
    return request.request_id.client, request.request_id.sequence


def fixed_part(request: Any) -> Any:
    """What a retry must repeat."""
    fixed = copy.deepcopy(request)
    fixed.request_id.ClearField("first_unacked")
    for name in {"retry", "wait_ms", "traceparent", "tracestate"} & set(fixed.DESCRIPTOR.fields_by_name):
        fixed.ClearField(name)
    return fixed


def same_id(request_id: Any) -> dict[str, Any]:
    """The ID of a copy that has made as many writes as the driver."""
    return {"client": request_id.client, "sequence": request_id.sequence, "first_unacked": request_id.first_unacked,
            "nonce": request_id.nonce ^ 1}


def later_id(request_id: Any) -> dict[str, Any]:
    """The ID of a copy that has made more writes, and acknowledges the IDs that the driver is about to use."""
    sequence = request_id.sequence + 100
    return {"client": request_id.client, "sequence": sequence, "first_unacked": sequence, "nonce": 1}


class CopyScenario(Scenario, node.NodeTest):
    """`client` reaches `single` through the proxy. Only writes that go to the same shard can share an ID."""

    shards = 1

    def setUp(self) -> None:
        super().setUp()
        self.single = self.start_node(f"--shards={self.shards}", *SDK.node_flags())
        self.script()
        self.client = self.start_driver([self.enterContext(CallProxy(self.single, self._intercept)).address])

    def script(self, *steps: Step, then: Step = lambda *_: None) -> None:
        """Each of the next attempts with a request ID gets one step, and later ones `then`. Clears `attempts`."""
        self.attempts: list[Any] = []
        self._steps, self._then = iter(steps), then

    def _intercept(self, path: str, request: Any) -> peer_pb2.StatusDetails | None:
        if "request_id" not in request.DESCRIPTOR.fields_by_name or not request.HasField("request_id"):
            return None
        self.attempts.append(request)
        return next(self._steps, self._then)(path, request)

    def apply(self, path: str, request: Any) -> None:
        self.single.channel.unary_unary(path)(request.SerializeToString(), timeout=node.DEADLINE)

    def lose_answer(self, path: str, request: Any) -> peer_pb2.StatusDetails:
        self.apply(path, request)
        return LOST

    def stored(self, prefix: bytes) -> dict[bytes, kv_pb2.Entry]:
        page = self.single.kv.List(kv_pb2.ListRequest(prefix=prefix), timeout=node.DEADLINE)
        return {entry.key: entry for entry in page.entries}

    def store(self, key: bytes, **fields: Any) -> int:
        return self.single.kv.Set(kv_pb2.SetRequest(key=key, **fields), timeout=node.DEADLINE).version

    def copy_writes(self, id_of_copy: Callable[[Any], dict[str, Any]]) -> Step:
        """A step in which the copy sets a key first."""

        def step(_: str, request: Any) -> None:
            self.store(COPY_KEY, request_id=id_of_copy(request.request_id))

        return step

    def grant(self) -> int:
        leases = coordination_pb2_grpc.LeaseServiceStub(self.single.channel)
        return leases.Grant(coordination_pb2.GrantLeaseRequest(ttl_ms=600_000), timeout=node.DEADLINE).lease


class CopyTest(CopyScenario):
    def writes(self) -> Iterator[Write]:
        """One of each kind. Those that do not add to anything have a condition, so they fail if they are repeated."""
        yield Write("set", {"key": b"set", "value": b"v", "if_absent": True}, lambda: len(self.stored(b"set")))
        self.store(b"delete/copy")
        yield Write("delete", {"key": b"delete", "if_version": str(self.store(b"delete"))},
                    lambda: 2 - len(self.stored(b"delete")))
        yield Write("increment", {"key": b"sum", "by": "1"}, lambda: int(self.stored(b"sum")[b"sum"].value))
        if SDK.has("txn"):
            add = {"op": "increment", "key": b"txn", "by": "1"}
            yield Write("txn", {"compare": [], "success": [add], "failure": []},
                        lambda: int(self.stored(b"txn")[b"txn"].value))
        if SDK.has("locks"):
            leases = coordination_pb2_grpc.LeaseServiceStub(self.single.channel)
            yield Write("grant", {"ttl_ms": 600_000},
                        lambda: len(leases.List(coordination_pb2.ListLeasesRequest(), timeout=node.DEADLINE).leases))
        for op in ("ask", "tell"):
            yield Write(op, {"actor": "counter:" + op, "method": "Add", "arg": {"n": 1}},
                        lambda op=op: self.count_of("counter:" + op))

        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.single.channel)
        topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic="topic"), timeout=node.DEADLINE)
        fetch = durable_topics_pb2.FetchRequest(topic="topic", consumer="c")
        yield Write("append", {"topic": "topic", "messages": [{"subject": "", "data": b"m"}]},
                    lambda: len(topics.Fetch(fetch, timeout=node.DEADLINE).messages))

        pools = state_pools_pb2_grpc.StatePoolServiceStub(self.single.channel)
        pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="pool", initial_json='{"n": 0}'),
                              timeout=node.DEADLINE)
        get = state_pools_pb2.GetStateRequest(pool="pool", path=["n"])
        yield Write("state_update", {"pool": "pool", "operations": [{"op": "add", "path": ["n"], "value": 1}]},
                    lambda: json.loads(pools.GetState(get, timeout=node.DEADLINE).json))

    def count_of(self, actor: str) -> int:
        reply = self.single.actors.Ask(actor_pb2.Call(actor=actor, message="Get"), timeout=node.DEADLINE)
        return int(json.loads(reply.json)["value"])

    def write_as_copy(self, path: str, request: Any, request_id: dict[str, Any]) -> None:
        """Makes an equal write, or for a set or a delete the same write to another key."""
        own = copy.deepcopy(request)
        own.request_id.CopyFrom(type(own.request_id)(**request_id))
        if isinstance(own, kv_pb2.SetRequest | kv_pb2.DeleteRequest):
            own.key += b"/copy"
            own.ClearField("condition")
        self.apply(path, own)

    def assert_applied(self, write: Write, times: int) -> None:
        # A tell is handled after its answer.
        node.wait_until(f"{times} writes are applied", lambda: write.op != "tell" or write.applied() >= times)
        self.assertEqual(write.applied(), times)

    def assert_writes_succeed_after(self, id_of_copy: Callable[[Any], dict[str, Any]]) -> None:
        for write in self.writes():
            with self.subTest(write.op):
                self.script(lambda path, request: self.write_as_copy(path, request, id_of_copy(request.request_id)))
                self.client.call(write.op, **write.arguments)
                self.assert_applied(write, 2)
                refused, accepted = (each.request_id for each in self.attempts)
                self.assertNotEqual(accepted.client, refused.client)
                self.assertNotEqual(accepted.nonce, refused.nonce)

    def test_a_write_whose_id_a_copy_has_used_is_applied_once(self) -> None:
        self.assert_writes_succeed_after(same_id)

    def test_a_write_whose_id_a_copy_has_acknowledged_is_applied_once(self) -> None:
        self.assert_writes_succeed_after(later_id)

    def test_each_write_has_its_own_nonce_which_a_retry_repeats(self) -> None:
        nonces = []
        for write in self.writes():
            with self.subTest(write.op):
                self.script(self.lose_answer)
                self.client.call(write.op, **write.arguments)
                self.assert_applied(write, 1)
                first, retry = self.attempts
                self.assertEqual(fixed_part(retry), fixed_part(first))
                nonces.append(first.request_id.nonce)
        for half in ([nonce >> 32 for nonce in nonces], [nonce % (1 << 32) for nonce in nonces]):
            self.assertEqual(len(set(half)), len(nonces), nonces)

    def test_a_refusal_after_a_lost_answer_leaves_the_outcome_unknown(self) -> None:
        def overtake(path: str, request: Any) -> None:
            self.write_as_copy(path, request, later_id(request.request_id))

        for write in self.writes():
            with self.subTest(write.op):
                self.script(self.lose_answer, overtake)
                self.assert_unknown(self.client.send(write.op, **write.arguments))
                self.assert_applied(write, 2)
                self.assert_next_write_has_a_new_id(attempts=2)

    def test_a_refusal_that_may_have_been_delivered_leaves_the_outcome_unknown(self) -> None:
        error = actor_pb2.CallError(reason="REQUEST_ID_IN_USE", delivery="MAYBE_DELIVERED")
        self.script(lambda *_: status_of(grpc.StatusCode.ALREADY_EXISTS, error))
        self.assert_unknown(self.client.send("ask", actor="counter:a", method="Add", arg={"n": 1}))
        self.assertEqual(self.count_of("counter:a"), 0)
        self.assert_next_write_has_a_new_id(attempts=1)

    def assert_next_write_has_a_new_id(self, attempts: int) -> None:
        """Also checks that the last write was sent so many times, under one ID."""
        abandoned = identity(self.attempts[0])
        self.client.call("ask", actor="counter:next", method="Add", arg={"n": 1})
        *earlier, last = self.attempts
        self.assertEqual(list(map(identity, earlier)), [abandoned] * attempts)
        self.assertNotEqual(last.request_id.client, abandoned[0])

    def test_a_refusal_after_an_attempt_that_was_not_applied_is_no_doubt(self) -> None:
        self.script(lambda *_: status_of(grpc.StatusCode.UNAVAILABLE, kv_pb2.NotApplied()),
                    lambda path, request: self.write_as_copy(path, request, same_id(request.request_id)))
        self.assertEqual(self.client.call("increment", key=self.key, by="1").int64("value"), 2)

    def test_refusals_without_end_fail_the_write_by_its_deadline(self) -> None:
        self.script(then=lambda *_: REFUSED)
        error = self.client.send("increment", key=self.key, by="1", timeout_ms=1000).error()
        self.assertIn(error["code"], ("UNAVAILABLE", "DEADLINE_EXCEEDED", "UNKNOWN"), error)
        self.assertGreater(len({each.request_id.client for each in list(self.attempts)}), 1)

    def test_concurrent_writes_that_are_refused_share_one_new_id(self) -> None:
        self.client.call("increment", key=self.key, by="1")
        self.store(COPY_KEY, request_id=later_id(self.attempts[0].request_id))
        self.single.pause()
        writes = [self.client.send("increment", key=self.key, by="1") for _ in range(20)]
        node.wait_until("all writes are under way", lambda: len(set(map(identity, list(self.attempts)))) == 21)
        self.single.resume()
        self.assertEqual(sorted(each.result().int64("value") for each in writes), list(range(2, 22)))
        self.assertEqual(len({each.request_id.client for each in self.attempts}), 2)


@needs("batches")
class CopyBatchTest(CopyScenario):
    """The copy writes to the shard of the keys in `shared`, so the other shards apply their part of the batch."""

    shards = 4

    def setUp(self) -> None:
        super().setUp()
        self.keys = [b"{%d}/key" % i for i in range(16)]
        # A write that is sent again after it was applied fails its condition.
        self.batch = [{"key": key, "value": b"new", "if_version": str(self.store(key))} for key in self.keys]
        self.store(COPY_KEY)
        stored = self.stored(b"")
        self.shared = [key for key in self.keys if stored[key].shard == stored[COPY_KEY].shard]
        self.assertTrue(0 < len(self.shared) < len(self.keys))

    def assert_written(self, results: dict[bytes, Fields]) -> None:
        stored = self.stored(b"")
        self.assertEqual({key: (b"new", result.int64("version")) for key, result in results.items()},
                         {key: (stored[key].value, stored[key].version) for key in results}, results)

    def write_batch(self) -> dict[bytes, Fields]:
        return dict(zip(self.keys, self.client.call("batch_write", writes=self.batch)["results"], strict=True))

    def test_only_the_refused_writes_are_sent_again(self) -> None:
        self.script(self.copy_writes(same_id))
        self.assert_written(self.write_batch())
        first, second = self.attempts
        self.assertEqual([each.key for each in second.writes], self.shared)
        self.assertNotEqual(second.request_id.client, first.request_id.client)

    def test_after_a_lost_answer_the_refused_writes_are_not_sent_again(self) -> None:
        self.script(self.lose_answer, self.copy_writes(later_id))
        results = self.write_batch()
        for key in self.shared:
            self.assertIn(results.pop(key)["error"]["code"], ("UNKNOWN", "UNAVAILABLE"))
        self.assert_written(results)
        self.assertEqual(len(set(map(identity, self.attempts))), 1)


@needs("locks")
class CopyLockTest(CopyScenario):
    def setUp(self) -> None:
        super().setUp()
        self.locks = coordination_pb2_grpc.LockServiceStub(self.single.channel)
        self.lease = self.client.call("grant", ttl_ms=600_000).int64("lease")

    def queue(self) -> list[tuple[int, int]]:
        """The token and the lease of each place, from the holder's on."""
        return sorted((entry.version, entry.lease) for entry in self.stored(b"{lock}/lock/").values())

    def join(self) -> int:
        """Puts a new lease into the queue."""
        request = coordination_pb2.AcquireLockRequest(name=b"lock", lease=self.grant())
        return self.locks.Acquire(request, timeout=node.DEADLINE).entry.lease

    def release(self, lease: int) -> None:
        self.locks.Release(coordination_pb2.ReleaseLockRequest(name=b"lock", lease=lease), timeout=node.DEADLINE)

    def wait_through(self, *errors: peer_pb2.StatusDetails, **options: Any) -> Command:
        """The driver joins the queue, and its next polls get the errors. Returns when it polls under a new ID.

        The proxy refuses in the node's place, because a node asks the shard only about a waiter that is new to it.
        """
        self.script(lambda *_: None, *(lambda *_, error=error: error for error in errors))
        lock = self.client.send("lock", name="lock", lease=str(self.lease), **options)
        node.wait_until("the waiter polls again", lambda: len(self.attempts) > 1 + len(errors))
        first, *failed, renewed = self.attempts[:2 + len(errors)]
        self.assertEqual(list(map(fixed_part, failed)), [fixed_part(first)] * len(errors))
        self.assertNotEqual(renewed.request_id.client, first.request_id.client)
        self.assertNotEqual(renewed.request_id.nonce, first.request_id.nonce)
        return lock

    def test_a_lock_whose_id_a_copy_has_used_is_acquired(self) -> None:
        for id_of_copy in (same_id, later_id):
            self.script(self.copy_writes(id_of_copy))
            token = self.client.call("lock", name="lock", lease=str(self.lease)).int64("token")
            self.assertEqual(self.queue(), [(token, self.lease)])
            self.assertNotEqual(self.attempts[1].request_id.client, self.attempts[0].request_id.client)
            self.client.call("unlock", name="lock")
            self.assertEqual(self.queue(), [])

    def test_a_waiter_keeps_its_place_under_a_new_id(self) -> None:
        for errors in ([REFUSED], [LOST, REFUSED]):
            holder = self.join()
            lock = self.wait_through(*errors)
            behind = self.join()
            _, own, last = self.queue()
            self.release(holder)
            self.assertEqual((lock.result().int64("token"), self.lease), own)
            self.client.call("unlock", name="lock")
            self.assertEqual(self.queue(), [last])
            self.release(behind)

    def test_a_waiter_that_gives_up_under_a_new_id_leaves_the_queue(self) -> None:
        holder = self.join()
        self.wait_through(REFUSED, timeout_ms=3000).error()
        node.wait_until("only the holder is left", lambda: [lease for _, lease in self.queue()] == [holder])
