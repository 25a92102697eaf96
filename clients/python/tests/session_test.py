"""The rules for streamed and routed key requests that clients/conformance cannot observe, against a scripted node."""

import asyncio
import gc
import itertools
import math
import socket
import time
import unittest
from unittest import mock

import grpc
import troupe
from sdk_test import ScriptedNode, fail, until
from troupe import _relay, _session, _session_keeper, _sockets
from troupe._channel import Channel, StatusError
from troupe._connection import Connection
from troupe._proto import kv_pb2, status_details_pb2
from troupe._routes import Routes
from troupe._session_keeper import SessionKeeper
from troupe._watchdog import Watchdog

SAMPLED = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
# The version with which the scripted node answers a set.
STREAMED, UNARY, BY_LEADER = 1, 2, 3
HELD = None
# An encoded response of grpc.health.v1.
NOT_SERVING = b"\x08\x02"


def error(code: troupe.Code, message: str = "scripted") -> dict:
    return {"error": status_details_pb2.StatusDetails(code=code, message=message).SerializeToString()}


def found(version: int) -> kv_pb2.GetResponse:
    return kv_pb2.GetResponse(version=version)


class SessionNode(ScriptedNode):
    """A call gets the answer in `scripts` for its key: HELD, a status that ends the stream, or the fields to send."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.scripts = {b"held": HELD}
        self.calls, self.cancelled = [], []
        self.routes = None
        # The contexts of all streams, and of those that no longer answer or have ended.
        self.streams, self.frozen, self.ended = [], [], []
        self.methods["Session"] = grpc.stream_stream_rpc_method_handler(
            self._serve_session, kv_pb2.SessionRequest.FromString, kv_pb2.SessionResponse.SerializeToString
        )
        self.unary = self.serve(
            "Set", kv_pb2.SetRequest, mock.AsyncMock(return_value=kv_pb2.SetResponse(version=UNARY))
        )

    async def _serve_session(self, requests, context) -> None:
        self.streams.append(context)
        async for request in requests:
            for call in request.calls if context not in self.frozen else ():
                answer = self._answer(call)
                if isinstance(answer, grpc.StatusCode):
                    await context.abort(answer, "scripted")
                if answer:
                    await self._reply(context, call, answer)
        self.ended.append(context)

    async def _reply(self, context, call: kv_pb2.SessionRequest.Call, answer: dict) -> None:
        await context.write(kv_pb2.SessionResponse(answers=[{"id": call.id, **answer}], routes=self.routes))

    def _answer(self, call: kv_pb2.SessionRequest.Call) -> dict | grpc.StatusCode | None:
        if call.HasField("cancel"):
            return self.cancelled.append(call.cancel)
        if not call.WhichOneof("request"):
            return error(troupe.Code.INVALID_ARGUMENT, "the call has no request")
        self.calls.append(call)
        if call.HasField("get"):
            return self.scripts.get(call.get.key, {"get": found(STREAMED)})
        return self.scripts.get(call.set.key, {"set": {"version": STREAMED}})

    async def hold(self, count: int = 1, *, reads: bool = False) -> list[asyncio.Task]:
        """Starts calls that the node does not answer, and waits until it has them."""
        expected = len(self.calls) + count
        calls = (self.client.get("held") if reads else self.client.set("held", "v") for _ in range(count))
        tasks = [asyncio.create_task(call) for call in calls]
        for task in tasks:
            self.addCleanup(task.cancel)
        await until(lambda: len(self.calls) == expected)
        return tasks


class UnaryTest(SessionNode):
    async def test_only_a_sampled_trace_makes_a_call_unary(self) -> None:
        for parent, expected in ((SAMPLED, UNARY), (SAMPLED[:-1] + "0", STREAMED), (None, STREAMED)):
            with troupe.trace(parent):
                self.assertEqual(await self.client.set("k", "v"), expected)

    async def test_a_large_request_stays_out_of_the_stream(self) -> None:
        self.assertEqual(await self.client.set("k", bytes(10_000)), STREAMED)
        self.assertEqual(await self.client.set("k", bytes(100_000)), UNARY)

    async def test_calls_work_through_a_proxy_that_never_answers_on_a_stream(self) -> None:
        async def buffer(requests, _) -> None:
            async for _ in requests:
                pass

        self.methods["Session"] = grpc.stream_stream_rpc_method_handler(buffer)
        self.enterContext(mock.patch("troupe._session_keeper._OPENING_TIME", 0.05))
        self.assertEqual(await self.client.set("k", "v"), UNARY)

    async def test_an_event_loop_that_is_blocked_during_the_handshake_does_not_make_calls_unary(self) -> None:
        async def block(requests, context) -> None:
            if not self.streams:
                time.sleep(_session_keeper._OPENING_TIME + 0.1)
            await self._serve_session(requests, context)

        self.methods["Session"] = grpc.stream_stream_rpc_method_handler(
            block, kv_pb2.SessionRequest.FromString, kv_pb2.SessionResponse.SerializeToString
        )
        self.assertEqual((await self.client.set("k", "v"), len(self.streams)), (STREAMED, 1))

    async def test_a_write_is_not_retried_after_a_suspend_while_it_waits_for_a_stream(self) -> None:
        async def answer(requests, context) -> kv_pb2.SetResponse:
            if len(requests) == 1:
                await fail(context, "DEADLINE_EXCEEDED")
            return kv_pb2.SetResponse()

        async def suspend(*_) -> None:
            if requests:
                self.enterContext(mock.patch("troupe._clock.wall", return_value=time.time() + 3600))

        del self.methods["Session"]
        requests = self.serve("Set", kv_pb2.SetRequest, answer)
        self.enterContext(mock.patch.object(SessionKeeper, "await_opening", suspend))
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.set("k", "v")
        self.assertEqual(len(requests), 1)


class OutcomeTest(SessionNode):
    async def test_unavailable_from_the_node_is_a_refusal_even_without_details(self) -> None:
        self.scripts[b"k"] = error(troupe.Code.UNAVAILABLE)
        with self.assertRaisesRegex(troupe.UnavailableError, "scripted"):
            await self.client.set("k", "v", timeout=2)

    async def test_the_status_of_a_stream_is_not_taken_for_a_refusal(self) -> None:
        self.scripts[b"k"] = grpc.StatusCode.UNAUTHENTICATED
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.set("k", "v", timeout=2)
        self.assertEqual(len({each.set.request_id.SerializeToString() for each in self.calls}), 1)

    async def test_the_error_of_a_broken_stream_names_the_node(self) -> None:
        self.scripts[b"k"] = grpc.StatusCode.UNAVAILABLE
        with self.assertRaisesRegex(troupe.UnavailableError, f"{self.endpoint}.*scripted"):
            await self.client.get("k", timeout=2)

    async def test_the_error_of_a_stream_that_does_not_open_names_the_node(self) -> None:
        failure = StatusError(troupe.Code.UNAVAILABLE, "scripted")
        self.enterContext(mock.patch.object(_session.Session, "handshake", side_effect=failure))
        # Otherwise the later attempts would be unary calls, with their own errors.
        self.enterContext(mock.patch.object(_session_keeper, "_FIRST_PAUSE", 0))
        with self.assertRaisesRegex(troupe.UnavailableError, f"{self.endpoint}.*scripted"):
            await self.client.get("k", timeout=2)

    async def test_a_deadline_ends_only_its_own_call(self) -> None:
        (other,) = await self.hold()
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.set("held", "v", timeout=0.5)
        self.assertLessEqual(self.calls[1].timeout_ms, 500)
        await until(lambda: self.cancelled == [self.calls[1].id])
        self.assertFalse(other.done())

    async def test_a_cancelled_call_is_withdrawn_and_the_stream_goes_on(self) -> None:
        (write,) = await self.hold()
        write.cancel()
        await until(lambda: self.cancelled == [self.calls[0].id])
        self.assertEqual((await self.client.set("k", "v"), write.cancelled(), len(self.streams)), (STREAMED, True, 1))

    async def test_closing_ends_a_write_with_an_unknown_outcome(self) -> None:
        (write,) = await self.hold()
        await self.client.close()
        with self.assertRaises(troupe.UnknownOutcomeError):
            await write
        with self.assertRaises(troupe.ClosedError):
            await self.client.set("k", "v")


class ConnectTest(SessionNode):
    async def test_a_burst_of_first_calls_connects_once(self) -> None:
        checks = self.serve("Check", kv_pb2.GetLimitsRequest, mock.AsyncMock(return_value=kv_pb2.GetLimitsResponse()))
        versions = await asyncio.gather(*(self.client.set("k", "v") for _ in range(100)))
        self.assertEqual((set(versions), len(checks)), ({STREAMED}, 1))

    async def test_closing_ends_the_calls_that_wait_for_a_connection(self) -> None:
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        client = troupe.AsyncClient(f"127.0.0.1:{silent.getsockname()[1]}")
        writes = asyncio.gather(*(client.set("k", "v") for _ in range(3)), return_exceptions=True)
        await asyncio.sleep(0)
        await client.close()
        self.assertEqual({type(each) for each in await writes}, {troupe.ClosedError})

    @unittest.skipUnless(_sockets.SUPPORTED, "the sockets of a channel cannot be found")
    async def test_closing_disconnects_without_garbage_collection(self) -> None:
        # As at a real node, the call that connects succeeds. Old releases of gRPC keep a failed one in a cycle.
        self.serve("Check", kv_pb2.GetLimitsRequest, mock.AsyncMock(return_value=kv_pb2.GetLimitsResponse()))
        gc.disable()
        self.addCleanup(gc.enable)
        for calls_in_flight in (0, 1):
            mark = next(_sockets.marks)
            self.client = troupe.AsyncClient(self.endpoint)
            with mock.patch.object(_sockets, "marks", itertools.repeat(mark)):
                await self.client.set("k", "v")
            writes = await self.hold(calls_in_flight)
            self.assertTrue(_sockets.find(mark))
            await self.client.close()
            await asyncio.gather(*writes, return_exceptions=True)
            await until(lambda mark=mark: not _sockets.find(mark))


class QueueTest(SessionNode):
    def setUp(self) -> None:
        # These tests are about the limits of one stream, so it must not be replaced.
        self.enterContext(mock.patch.object(_session, "_SLOW_CALL_TIME", math.inf))

    async def test_calls_beyond_the_limit_of_the_stream_wait_and_are_not_sent_late(self) -> None:
        held = await self.hold(1024)
        abandoned, patient = (asyncio.create_task(self.client.set(key, "v")) for key in ("abandoned", "patient"))
        with self.assertRaises(troupe.DeadlineExceededError):
            await self.client.set("late", "v", timeout=0.2)
        abandoned.cancel()
        held[0].cancel()
        self.assertEqual(await patient, STREAMED)
        self.assertEqual([each.set.key for each in self.calls[1024:]], [b"patient"])

    async def test_waiting_writes_leave_room_for_reads(self) -> None:
        await self.hold(1024)
        self.assertEqual((await self.client.get("k", timeout=2)).version, STREAMED)

    async def test_waiting_reads_leave_room_for_writes_and_free_their_own_when_cancelled(self) -> None:
        held = await self.hold(3000, reads=True)
        self.assertEqual(await self.client.set("k", "v", timeout=2), STREAMED)
        with self.assertRaisesRegex(troupe.DeadlineExceededError, "before the request was sent"):
            await self.client.get("k", timeout=0.2)
        for read in held:
            read.cancel()
        self.assertEqual(((await self.client.get("k")).version, len(self.cancelled)), (STREAMED, 3000))

    async def test_a_full_queue_refuses_calls(self) -> None:
        self.enterContext(mock.patch.multiple(_session, _MAX_WRITES=1, _MAX_QUEUED=1))
        await self.hold()
        self.addCleanup(asyncio.create_task(self.client.set("queued", "v")).cancel)
        await asyncio.sleep(0)
        with self.assertRaises(troupe.OverloadedError):
            await self.client.set("k", "v", timeout=1)


class SlowCallTest(SessionNode):
    def setUp(self) -> None:
        self.enterContext(mock.patch.object(_session, "_SLOW_CALL_TIME", 0))

    async def test_later_calls_get_a_new_stream_and_the_old_one_ends_with_its_last_call(self) -> None:
        (slow,) = await self.hold(reads=True)
        self.frozen.extend(self.streams)
        self.assertEqual(((await self.client.get("k", timeout=2)).version, len(self.streams)), (STREAMED, 2))
        await self._reply(self.streams[0], self.calls[0], {"get": found(STREAMED)})
        self.assertEqual((await slow).version, STREAMED)
        await until(lambda: self.ended == self.streams[:1])

    async def test_the_number_of_streams_is_limited(self) -> None:
        for _ in range(_session_keeper._MAX_SESSIONS + 2):
            await self.hold()
        self.assertEqual((await self.client.set("k", "v"), len(self.streams)), (STREAMED, 8))


class LifetimeTest(SessionNode):
    def setUp(self) -> None:
        self.enterContext(mock.patch.object(_session, "_TICK", 0.05))

    async def test_an_idle_stream_ends_and_the_next_call_opens_another(self) -> None:
        with mock.patch.object(_session, "_MAX_IDLE_TIME", 0.5):
            await self.client.set("k", "v")
            await until(lambda: self.ended and not self.client._connection._tasks)
        self.assertEqual((await self.client.set("k", "v"), len(self.streams)), (STREAMED, 2))

    async def test_a_call_leaves_a_stream_that_is_silent_while_its_connection_is_not(self) -> None:
        await self.client.set("k", "v")
        self.frozen.extend(self.streams)
        self.assertEqual((await self.client.set("k", "v"), len(self.streams)), (STREAMED, 2))

    async def test_a_slow_call_keeps_a_stream_that_answers_pings(self) -> None:
        await self.hold()
        self._answer = mock.Mock(wraps=self._answer)
        await until(lambda: self._answer.call_count > _session._MAX_SILENT_TICKS)
        self.assertEqual((len(self.streams), len(self.calls)), (1, 1))

    async def test_a_write_waits_for_the_refusal_of_a_node_that_is_cut_off(self) -> None:
        async def check(request: bytes, _) -> bytes:
            checks.append(request)
            return NOT_SERVING

        def abandon(_: kv_pb2.SessionRequest.Call) -> grpc.StatusCode:
            abandoned.append(True)
            return grpc.StatusCode.UNKNOWN

        checks, abandoned = [], []
        self.enterContext(mock.patch.object(_session, "_CHECK_TIME", 30))
        # The watchdog makes the same checks, which must not be counted.
        self.enterContext(mock.patch.object(Watchdog, "_examine"))
        await self.client.set("k", "v")
        self.methods["Check"] = grpc.unary_unary_rpc_method_handler(check)
        (write,) = await self.hold()
        self._answer = abandon
        await until(lambda: abandoned or len(checks) > _session._MAX_SILENT_TICKS)
        self.assertEqual(abandoned, [])
        await self._reply(self.streams[0], self.calls[1], error(troupe.Code.PERMISSION_DENIED, "nothing was done"))
        with self.assertRaisesRegex(troupe.AccessError, "^nothing was done$"):
            await write


def led_by(leader: int, term: int, *nodes: str, node_id: str = "member") -> kv_pb2.Routes:
    """The routes of a cluster with one shard."""
    shard = {"last_slot": 65535, "leader": leader, "term": term}
    return kv_pb2.Routes(nodes=nodes, identities=[{"node_id": node_id}] * len(nodes), shards=[shard])


class LedNode(SessionNode):
    """The endpoint advertises a leader for all keys, which follows `leader_scripts`. The client has found it."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.leader_scripts, self.leader_streams = {b"stuck": HELD}, []
        session = grpc.stream_stream_rpc_method_handler(
            self._serve_leader, kv_pb2.SessionRequest.FromString, kv_pb2.SessionResponse.SerializeToString
        )
        response = kv_pb2.SetResponse(version=BY_LEADER).SerializeToString()
        methods = {
            "Session": session,
            "Set": grpc.unary_unary_rpc_method_handler(mock.AsyncMock(return_value=response)),
        }
        service = grpc.method_handlers_generic_handler("troupe.kv.v1.KvService", methods)
        server = grpc.aio.server(handlers=[service])
        self.routes = led_by(1, 1, f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}")
        self.routes.sender.node_id = "member"
        await server.start()
        self.addAsyncCleanup(server.stop, None)
        self.addAsyncCleanup(self.client.close)
        async with asyncio.timeout(30):
            while await self.client.set("k", "v") != BY_LEADER:
                pass

    async def _serve_leader(self, requests, context) -> None:
        self.leader_streams.append(context)
        async for request in requests:
            for call in request.calls:
                key = call.get.key or call.set.key
                scripted = self.leader_scripts.get(key, {"set": {"version": BY_LEADER}})
                if answer := scripted if key else self._answer(call):
                    await self._reply(context, call, answer)


class LeaderTest(LedNode):
    async def test_a_leader_that_refuses_one_call_still_gets_the_others(self) -> None:
        self.leader_scripts[b"refused"] = error(troupe.Code.UNAVAILABLE)
        self.assertEqual(await self.client.set("refused", "v"), STREAMED)
        self.assertEqual((await self.client.set("k", "v"), len(self.leader_streams)), (BY_LEADER, 1))

    async def test_a_call_that_a_busy_leader_does_not_answer_goes_to_the_endpoints_in_time(self) -> None:
        stuck = asyncio.create_task(self.client.set("stuck", "v", timeout=3))
        while not stuck.done():
            await self.client.set("k", "v")
        self.assertEqual(await stuck, STREAMED)
        self.assertLessEqual(next(each for each in self.calls if each.set.key == b"stuck").timeout_ms, 1000)
        self.assertEqual(await self.client.set("k", "v"), BY_LEADER)

    async def test_a_silent_leader_gets_no_calls_for_a_while(self) -> None:
        self.enterContext(mock.patch("troupe._session_keeper._FIRST_PAUSE", 60))
        self.assertEqual([await self.client.set(key, "v") for key in ("stuck", "k")], [STREAMED, STREAMED])


class LargeRequestTest(LedNode):
    async def test_it_goes_to_the_leader_only_if_that_is_an_endpoint(self) -> None:
        self.assertEqual(await self.client.set("k", bytes(100_000)), UNARY)
        async with troupe.AsyncClient([self.endpoint, *self.routes.nodes], spread=False, timeout=30) as client:
            async with asyncio.timeout(30):
                while await client.set("k", "v") != BY_LEADER:
                    pass
            self.assertEqual(await client.set("k", bytes(100_000)), BY_LEADER)


class LargeAnswerTest(LedNode):
    """To the client, a large message seems to be arriving all the time."""

    def setUp(self) -> None:
        self.enterContext(mock.patch.object(Channel, "is_transferring", mock.AsyncMock(return_value=True)))

    async def test_the_calls_behind_a_large_get_go_to_the_endpoints_but_that_get_does_not(self) -> None:
        self.leader_scripts[b"large"] = HELD
        large = asyncio.create_task(self.client.get("large"))
        self.addCleanup(large.cancel)
        async with asyncio.timeout(10):
            entry, version = await asyncio.gather(self.client.get("stuck"), self.client.set("stuck", "v"))
        self.assertEqual((entry.version, version, large.done()), (STREAMED, STREAMED, False))
        self.assertNotIn(b"large", [each.get.key for each in self.calls])


class BlockedEndpointTest(SessionNode):
    """A large message seems to be arriving on the stream to the endpoint, which answers no further call."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.serve("Get", kv_pb2.GetRequest, mock.AsyncMock(return_value=found(UNARY)))
        self.is_transferring = self.enterContext(mock.patch.object(Channel, "is_transferring", return_value=False))
        await self.client.get("k")
        self.is_transferring.return_value = True

    async def assert_stays_in_the_stream(self, calls: list[asyncio.Task]) -> None:
        done, _ = await asyncio.wait(calls, timeout=3 * _session._SLOW_CALL_TIME)
        self.assertEqual(done, set())

    async def test_a_large_get_and_the_calls_behind_it_become_unary(self) -> None:
        async with asyncio.timeout(10):
            entry, version = await asyncio.gather(self.client.get("held"), self.client.set("held", "v"))
        self.assertEqual((entry.version, version), (UNARY, UNARY))
        self.assertEqual(self.unary, [each.set for each in self.calls if each.HasField("set")])
        self.is_transferring.return_value = False
        self.assertEqual(await self.client.set("k", "v"), STREAMED)

    async def test_a_later_call_does_not_wait_for_the_handshake_of_a_new_stream(self) -> None:
        await self.hold(reads=True)
        await asyncio.sleep(_session._SLOW_CALL_TIME)
        self.assertEqual(await self.client.set("k", "v"), UNARY)

    async def test_a_refusal_of_the_unary_call_leaves_the_outcome_of_a_write_unknown(self) -> None:
        self.serve("Set", kv_pb2.SetRequest, lambda _, context: fail(context, "PERMISSION_DENIED"))
        with self.assertRaisesRegex(troupe.UnknownOutcomeError, "a large value"):
            await asyncio.gather(self.client.get("held"), self.client.set("held", "v"))

    async def test_a_large_get_that_holds_up_nothing_stays(self) -> None:
        await self.assert_stays_in_the_stream(await self.hold(reads=True))

    async def test_writes_stay_because_their_answers_are_small(self) -> None:
        await self.assert_stays_in_the_stream(await self.hold(2))

    async def test_gets_stay_while_no_large_message_is_arriving(self) -> None:
        self.is_transferring.return_value = False
        await self.assert_stays_in_the_stream(await self.hold(2, reads=True))


class RelayTest(LedNode):
    """The client uses gRPC through another process, as it does after a fork."""

    def setUp(self) -> None:
        self.enterContext(mock.patch.object(Connection, "_channel_type", _relay.RelayedChannel))

    async def test_a_call_ends_at_its_deadline_while_the_relay_is_frozen(self) -> None:
        with mock.patch.object(_relay._Relay, "send", side_effect=itertools.count(-1, -1)):
            write = asyncio.create_task(self.client.set("k", "v", timeout=0.5))
            self.addCleanup(write.cancel)
            await asyncio.wait([write], timeout=3)
        self.assertTrue(write.done())
        self.assertIsInstance(write.exception(), troupe.UnknownOutcomeError)


class RoutesTest(unittest.TestCase):
    """Nothing is dialled here."""

    def setUp(self) -> None:
        self.routes = Routes(troupe.AsyncClient("a:1,b:1")._connection, endpoints_only=False)
        self.a, self.b = (mock.Mock(address=address, expected=None) for address in ("a:1", "b:1"))

    def leader_after(self, sender: SessionKeeper, routes: kv_pb2.Routes) -> SessionKeeper:
        """The leader then has an open session."""
        self.routes.update(sender, routes)
        leader = self.routes.leader_of(b"k")
        leader._session = mock.Mock(takes_calls=True)
        return leader

    def test_the_newer_term_wins_unless_its_leader_denies_it_or_has_failed(self) -> None:
        nodes = "a:1", "b:1", "c:1"
        self.assertEqual(self.leader_after(self.a, led_by(1, 5, *nodes)).address, "a:1")
        for stale_or_unknown in (led_by(2, 4, *nodes), led_by(0, 0, *nodes), led_by(9, 9, *nodes)):
            self.assertEqual(self.leader_after(self.b, stale_or_unknown).address, "a:1")
        second = self.leader_after(self.a, led_by(2, 1, *nodes))
        self.assertEqual(second.address, "b:1")
        second.suspend()
        self.assertEqual(self.leader_after(self.a, led_by(3, 0, *nodes)).address, "c:1")

    def test_a_node_that_is_replaced_is_dropped_and_no_longer_heard(self) -> None:
        former = led_by(1, 9, "c:1")
        dropped = self.leader_after(self.a, former)
        current = self.leader_after(self.a, led_by(1, 1, "c:1", node_id="new"))
        self.assertIs(self.leader_after(dropped, former), current)
        self.assertEqual((dropped.is_open, current.expected.node_id), (False, "new"))

    def test_a_split_gives_each_half_its_own_leader(self) -> None:
        self.leader_after(self.a, led_by(1, 5, "a:1", "b:1"))
        split = led_by(1, 5, "a:1", "b:1")
        split.shards.insert(0, kv_pb2.Routes.Shard(last_slot=32767, leader=2, term=1))
        self.routes.update(self.a, split)
        self.assertEqual([self.routes.leader_of(key).address for key in (b"user:1", b"a")], ["b:1", "a:1"])

    def test_only_a_host_and_port_is_dialled(self) -> None:
        for address in ("unix:/run/socket", "c:1,d:1", "https://c:1", ""):
            self.routes.update(self.a, led_by(1, 1, address))
            self.assertIsNone(self.routes.leader_of(b"k"), address)


if __name__ == "__main__":
    unittest.main()
