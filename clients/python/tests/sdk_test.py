"""The rules of the SDK that clients/conformance cannot observe, against a scripted node."""

import asyncio
import json
import logging
import pathlib
import sys
import time
import unittest
from unittest import mock

import grpc

import troupe
from troupe._connection import Connection
from troupe._proto import (
    actor_pb2,
    durable_topics_pb2,
    host_pb2,
    kv_pb2,
    pubsub_pb2,
    status_details_pb2,
    worker_pools_pb2,
)
from troupe._retry import RequestIds

CallError = actor_pb2.CallError
SDK = pathlib.Path(troupe.__file__).parent.parent


async def fail(context, code, reason=0, delivery=0):
    if delivery:
        error = CallError(reason=reason, delivery=delivery).SerializeToString()
        detail = {"type_url": "type.googleapis.com/troupe.actor.v1.CallError", "value": error}
        details = status_details_pb2.StatusDetails(details=[detail]).SerializeToString()
        context.set_trailing_metadata((("grpc-status-details-bin", details),))
    await context.abort(grpc.StatusCode[code], "scripted")


class ScriptedNode(unittest.IsolatedAsyncioTestCase, grpc.GenericRpcHandler):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.methods = {}
        server = grpc.aio.server(handlers=[self])
        port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        self.addAsyncCleanup(server.stop, None)
        self.endpoint = f"127.0.0.1:{port}"
        self.client = await self.enterAsyncContext(troupe.AsyncClient(self.endpoint, timeout=30))

    def service(self, handler_call_details):
        return self.methods.get(handler_call_details.method.rpartition("/")[2])

    def serve(self, name, request_type, answer):
        """Returns the list of the requests. `answer` gets it, and the call's context."""
        requests = []

        async def handle(request, context):
            requests.append(request)
            return (await answer(requests, context)).SerializeToString()

        self.methods[name] = grpc.unary_unary_rpc_method_handler(handle, request_type.FromString)
        return requests


class RetryTest(ScriptedNode):
    async def test_a_refusal_after_an_unanswered_attempt_leaves_the_outcome_unknown(self):
        async def answer(requests, context):
            await fail(context, "UNKNOWN" if len(requests) == 1 else "PERMISSION_DENIED")

        requests = self.serve("Set", kv_pb2.SetRequest, answer)
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.set("k", "v")
        self.assertEqual(requests[0], requests[1])
        with self.assertRaises(troupe.AccessError):
            await self.client.set("k", "v")

    async def test_a_write_is_not_retried_after_the_machine_was_suspended(self):
        async def answer(requests, context):
            if len(requests) == 1:
                self.enterContext(mock.patch("time.time", return_value=time.time() + 3600))
                await fail(context, "DEADLINE_EXCEEDED")
            return kv_pb2.SetResponse()

        requests = self.serve("Set", kv_pb2.SetRequest, answer)
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.set("k", "v")
        self.assertEqual(len(requests), 1)

    async def test_a_write_is_not_retried_after_a_suspend_while_connecting(self):
        async def answer(requests, context):
            if len(requests) == 1:
                await fail(context, "DEADLINE_EXCEEDED")
            return kv_pb2.SetResponse()

        async def connect_and_suspend(*arguments):
            if requests:
                self.enterContext(mock.patch("time.time", return_value=time.time() + 3600))
            return await connect(*arguments)

        requests, connect = self.serve("Set", kv_pb2.SetRequest, answer), Connection.channel
        self.enterContext(mock.patch.object(Connection, "channel", connect_and_suspend))
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.set("k", "v")
        self.assertEqual(len(requests), 1)

    async def test_a_call_ends_when_the_node_refuses_to_repeat_it(self):
        async def answer(_, context):
            await fail(context, "UNKNOWN", CallError.CONNECTION_LOST, CallError.MAYBE_DELIVERED)

        requests = self.serve("Ask", actor_pb2.Call, answer)
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.actor("calculator").ask("Add")
        self.assertEqual([each.retry for each in requests], [False, True])

    async def test_a_handlers_status_is_not_taken_for_that_of_the_node(self):
        async def answer(_, context):
            await fail(context, "UNAVAILABLE", CallError.APPLICATION, CallError.DELIVERED)

        requests = self.serve("Ask", actor_pb2.Call, answer)
        with self.assertRaises(troupe.TroupeError) as raised:
            await self.client.actor("a", "1").ask("add")
        error = raised.exception
        self.assertEqual((type(error), error.code, len(requests)), (troupe.TroupeError, troupe.Code.UNAVAILABLE, 1))

    async def test_closing_ends_a_write_with_an_unknown_outcome(self):
        arrived = asyncio.Event()

        async def answer(*_):
            arrived.set()
            await asyncio.Event().wait()

        self.serve("Set", kv_pb2.SetRequest, answer)
        write = asyncio.create_task(self.client.set("k", "v"))
        await arrived.wait()
        await self.client.close()
        with self.assertRaises(troupe.UnknownOutcomeError):
            await write
        with self.assertRaises(troupe.ClosedError):
            await self.client.get("k")

    def test_a_slow_write_does_not_push_later_ones_out_of_the_window(self):
        ids, slow, later = RequestIds(), kv_pb2.RequestId(), kv_pb2.RequestId()
        with ids.assign(slow):
            for _ in range(2000):
                with ids.assign(later):
                    self.assertLess(later.sequence - later.first_unacked, 1024)
                    self.assertTrue(later.client != slow.client or later.first_unacked == slow.sequence)

    def test_a_token_is_not_sent_in_the_clear(self):
        with self.assertRaisesRegex(troupe.InvalidArgumentError, "TLS"):
            troupe.AsyncClient("127.0.0.1:1", token="secret")


class MessagingTest(ScriptedNode):
    async def test_an_invalid_message_fails_alone_and_the_rest_of_its_batch_keeps_its_order(self):
        published = []

        async def answer(requests, context):
            topics = [each.topic for each in requests[-1].messages]
            if "*" in topics:
                await fail(context, "INVALID_ARGUMENT")
            published.extend(topics)
            return pubsub_pb2.PublishResponse()

        requests = self.serve("Publish", pubsub_pb2.PublishRequest, answer)
        results = await asyncio.gather(*(self.client.publish(each, b"") for each in "ab*cd"), return_exceptions=True)
        self.assertEqual([isinstance(each, troupe.InvalidArgumentError) for each in results], [0, 0, 1, 0, 0])
        self.assertEqual((len(requests[0].messages), published), (5, list("abcd")))

    async def test_a_consumer_commits_only_what_it_has_handled(self):
        async def fetch(requests, _):
            start = getattr(requests[-1], "from") or 5
            messages = [{"sequence": start}, {"sequence": start + 1}]
            return durable_topics_pb2.FetchResponse(messages=messages, next=start + 2, skipped=4 * (start == 5))

        async def commit(*_):
            return durable_topics_pb2.CommitCursorResponse()

        self.serve("Fetch", durable_topics_pb2.FetchRequest, fetch)
        commits = self.serve("CommitCursor", durable_topics_pb2.CommitCursorRequest, commit)
        items = self.client.topic("t").consume("c")
        self.assertEqual(await anext(items), troupe.Gap(4))
        for sequence, cursors in ((5, []), (6, []), (7, [7])):
            self.assertEqual(((await anext(items)).sequence, [each.next for each in commits]), (sequence, cursors))


class HostTest(ScriptedNode):
    async def invoke(self, *turns, **fields):
        """Runs the turns on an actor whose state of version 1 was a bare number."""
        worker = troupe.Worker()

        @worker.actor("a", state={"n": 0}, schema_version=2, migrate=lambda state, _: {"n": int(state)})
        class Actor:
            def add(self, ctx, n):
                ctx.state["n"] += n
                return 10 // n

            @troupe.read_only
            def peek(self, ctx):
                ctx.state["n"] += 1

            async def pad(self, ctx, size):
                return "x" * size

        result = asyncio.get_running_loop().create_future()

        async def host(requests, _):
            yield host_pb2.HostResponse(opened=True)
            yield host_pb2.HostResponse(invocations=[host_pb2.Invocation(actor="a:1", turns=turns, **fields)])
            async for request in requests:
                if request.results:
                    result.set_result(request.results[0])
                if request.drain:
                    return

        self.methods["Host"] = grpc.stream_stream_rpc_method_handler(
            host, host_pb2.HostRequest.FromString, host_pb2.HostResponse.SerializeToString
        )
        async with await self.client.host(worker), asyncio.timeout(30):
            return await result

    async def test_failed_turns_leave_the_state_as_it_was(self):
        calls = [("add", "0"), ("add", "{"), ("add", ""), ("peek", ""), ("add", "2")]
        with self.assertLogs("troupe", logging.ERROR):
            result = await self.invoke(*({"method": method, "json": text} for method, text in calls))
        self.assertEqual(
            [(troupe.Code(each.code).name, each.state_json) for each in result.turns],
            [("INTERNAL", ""), *[("INVALID_ARGUMENT", "")] * 2, ("FAILED_PRECONDITION", ""), ("OK", '{"n":2}')],
        )

    async def test_it_stops_after_a_failed_message_from_the_inbox(self):
        result = await self.invoke({"method": "add", "message_id": "m"}, {"method": "add", "json": "1"})
        self.assertEqual([each.code for each in result.turns], [troupe.Code.INVALID_ARGUMENT])

    async def test_results_keep_their_size_limits(self):
        result = await self.invoke(*({"method": "pad", "json": str(size)} for size in (2 << 20, 256 << 10, 1)))
        self.assertEqual([each.code for each in result.turns], [troupe.Code.OUT_OF_RANGE, troupe.Code.OK])

    async def test_old_state_is_migrated_or_suspends_the_actor(self):
        add = {"method": "add", "json": "1"}
        result = await self.invoke(add, state_json="7", schema_version=1)
        self.assertEqual(json.loads(result.turns[0].state_json), {"n": 8})
        with self.assertLogs("troupe", logging.ERROR):
            result = await self.invoke(add, state_json='"seven"', schema_version=1)
        self.assertIn("ValueError", result.state_error)
        self.assertFalse(result.turns)


A = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
B = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00"


class TracingTest(ScriptedNode):
    def record_parents(self, name, request_type, response):
        """Returns the requests, and a queue of their traceparent metadata."""
        parents = asyncio.Queue()

        async def answer(_, context):
            parents.put_nowait(dict(context.invocation_metadata()).get("traceparent", ""))
            return response

        return self.serve(name, request_type, answer), parents

    def stream(self, name, *responses):
        async def serve(requests, _):
            for response in responses:
                yield response.SerializeToString()
            async for _ in requests:
                pass

        self.methods[name] = grpc.stream_stream_rpc_method_handler(serve)

    async def test_calls_carry_the_context_of_their_block(self):
        calls, parents = self.record_parents("Ask", actor_pb2.Call, actor_pb2.Reply())
        actor = self.client.actor("a", "1")
        with troupe.trace(A):
            with troupe.trace(B):
                await actor.ask("m")
            await actor.ask("m")
        await actor.ask("m")
        self.assertEqual([parents.get_nowait() for _ in calls], [B, A, ""])

    async def test_the_blocking_client_carries_the_context_of_its_thread(self):
        _, parents = self.record_parents("Set", kv_pb2.SetRequest, kv_pb2.SetResponse())
        code = "import sys, troupe\nwith troupe.Client(sys.argv[1]) as c, troupe.trace(sys.argv[2]): c.set('k', 'v')"
        # In another process, because the event loops of one compete for gRPC's events.
        child = await asyncio.create_subprocess_exec(sys.executable, "-B", "-c", code, self.endpoint, A, cwd=SDK)
        self.assertEqual((await child.wait(), parents.get_nowait()), (0, A))

    def test_a_malformed_context_is_ignored(self):
        zeros = (A[:3] + "0" * 32 + A[35:], A[:36] + "0" * 16 + A[52:])
        for text in (None, "", "x", A.upper(), A + "\n", A + "-x", "ff" + A[2:], *zeros):
            with troupe.trace(B), troupe.trace(text):
                self.assertEqual(troupe.traceparent(), "", text)
        with troupe.trace("01" + A[2:] + "-later"):
            self.assertEqual(troupe.traceparent(), A)

    async def test_each_message_of_a_batch_has_its_own_context(self):
        async def publish(parent):
            with troupe.trace(parent):
                await self.client.publish("t", b"")

        requests, parents = self.record_parents("Publish", pubsub_pb2.PublishRequest, pubsub_pb2.PublishResponse())
        await asyncio.gather(publish(A), publish(""), publish(B))
        self.assertEqual([each.traceparent for each in requests[0].messages], [A, "", B])
        self.assertEqual(parents.get_nowait(), "")

    async def test_handlers_inherit_the_context_of_their_work_and_not_that_of_their_start(self):
        _, parents = self.record_parents("Set", kv_pb2.SetRequest, kv_pb2.SetResponse())
        loop, seen = asyncio.get_running_loop(), []

        def handle(item):
            seen.append((item.traceparent, item.tracestate))
            asyncio.run_coroutine_threadsafe(self.client.set("k", "v"), loop).result()

        worker = troupe.Worker()

        @worker.actor("a")
        class Actor:
            async def m(_, ctx):
                await asyncio.to_thread(handle, ctx)

        work = [{"traceparent": A, "tracestate": "a=1"}, {}]
        invocation = {"actor": "a:1", "turns": [{"method": "m", **each} for each in work]}
        self.stream("Host", host_pb2.HostResponse(opened=True, invocations=[invocation]))
        self.stream("Work", worker_pools_pb2.WorkResponse(opened=True, tasks=work))
        self.stream("Subscribe", pubsub_pb2.SubscribeResponse(opened=True, messages=work))
        for start in (
            self.client.host(worker),
            self.client.pool("p").serve(handle),
            self.client.subscribe("t", handle),
        ):
            with troupe.trace(B):
                await start
            async with asyncio.timeout(30):
                self.assertEqual([await parents.get(), await parents.get()], [A, ""])
        self.assertEqual(seen, [(A, "a=1"), ("", "")] * 3)


if __name__ == "__main__":
    unittest.main()
