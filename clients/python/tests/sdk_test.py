"""The rules of the SDK that clients/conformance cannot observe, against a scripted node."""

import asyncio
import json
import logging
import unittest

import grpc

import troupe
from troupe._proto import actor_pb2, durable_topics_pb2, host_pb2, kv_pb2, pubsub_pb2, status_details_pb2
from troupe._retry import RequestIds

CallError = actor_pb2.CallError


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
        self.client = await self.enterAsyncContext(troupe.AsyncClient(f"127.0.0.1:{port}", timeout=30))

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


if __name__ == "__main__":
    unittest.main()
