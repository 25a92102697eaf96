"""The rules of the SDK that clients/conformance cannot observe, against a scripted node."""

import asyncio
import contextlib
import contextvars
import datetime
import itertools
import json
import logging
import math
import os
import pathlib
import random
import signal
import socket
import sys
import tempfile
import threading
import time
import types
import unittest
from unittest import mock

import grpc
import troupe
from troupe import _handlers, _loop, _sockets
from troupe._channel import Channel, StatusError
from troupe._connection import Attempts, Connection, Rpc
from troupe._hosts import static_target
from troupe._proto import (
    actor_pb2,
    coordination_pb2,
    durable_topics_pb2,
    host_pb2,
    kv_pb2,
    pubsub_pb2,
    status_details_pb2,
    virtual_pb2,
    worker_pools_pb2,
)
from troupe._request_ids import RequestIds
from troupe._retry import Retry, refused_id

CallError = actor_pb2.CallError
SDK = pathlib.Path(troupe.__file__).parent.parent


async def fail(context, code, reason=0, delivery=0, detail=None, text="scripted"):
    if delivery:
        detail = CallError(reason=reason, delivery=delivery)
    if detail is not None:
        packed = {"type_url": f"type.googleapis.com/{detail.DESCRIPTOR.full_name}", "value": detail.SerializeToString()}
        details = status_details_pb2.StatusDetails(details=[packed]).SerializeToString()
        context.set_trailing_metadata((("grpc-status-details-bin", details),))
    await context.abort(grpc.StatusCode[code], text)


async def until(condition):
    async with asyncio.timeout(30):
        while not condition():
            await asyncio.sleep(0.005)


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


class HostsFileTest(unittest.TestCase):
    def test_only_listed_names_bypass_dns(self):
        hosts = self.enterContext(tempfile.NamedTemporaryFile("w"))
        hosts.write("10.0.0.1 db1 DB # old\n\nnonsense db\n10.0.0.2\tdb db2\n::2 db2\n")
        hosts.flush()
        self.assertEqual(static_target("Db:1", hosts.name), "ipv4:10.0.0.1:1,10.0.0.2:1")
        self.assertEqual(static_target("db2:1", hosts.name), "ipv6:[::ffff:10.0.0.2]:1,[::2]:1")
        for endpoint in ("old:1", "10.0.0.1:1", "db", "db:https", "dns:///db:1"):
            self.assertIsNone(static_target(endpoint, hosts.name))
        self.assertIsNone(static_target("db:1", hosts.name + ".missing"))


@unittest.skipUnless(_sockets.SUPPORTED, "the kernel has no byte counts")
class SocketsTest(ScriptedNode):
    async def test_a_channel_finds_and_breaks_only_its_own_socket(self):
        async def answer(requests, context):
            await released.wait()
            return kv_pb2.GetResponse()

        released, requests = asyncio.Event(), self.serve("Get", kv_pb2.GetRequest, answer)
        channels = [Channel(self.endpoint, None) for _ in range(2)]
        for channel in channels:
            self.addAsyncCleanup(channel.close)
        broken, spared = (asyncio.create_task(channel.call("/Kv/Get", b"", 30, ())) for channel in channels)
        await until(lambda: len(requests) == 2)
        mark, other_mark = (channel._liveness.mark for channel in channels)
        (own,), (other,) = _sockets.find(mark), _sockets.find(other_mark)
        self.assertGreater(_sockets.measure(own, mark).received, 0)
        self.assertIsNone(_sockets.measure(other, mark))
        for fd in (other, own):
            _sockets.disconnect(fd, mark)
        with self.assertRaises(StatusError) as raised:
            await broken
        self.assertEqual(raised.exception.code, troupe.errors.Code.UNAVAILABLE)
        released.set()
        await spared


class TunnelTest(ScriptedNode):
    def setUp(self):
        self.enterContext(mock.patch.object(_sockets, "SUPPORTED", False))

    async def test_closing_a_channel_ends_its_threads(self):
        def threads():
            return [each for each in threading.enumerate() if each.name == "troupe-tunnel"]

        channel = Channel(self.endpoint.replace("127.0.0.1", "localhost"), None)
        await channel.connect(30)
        self.assertTrue(threads() and all(each.daemon for each in threads()))
        await channel.close()
        await until(lambda: not threads())

    async def test_an_error_tells_why_the_node_is_not_reached(self):
        unused = self.enterContext(socket.socket())
        unused.bind(("127.0.0.1", 0))
        channel = Channel(f"127.0.0.1:{unused.getsockname()[1]}", None)
        self.addAsyncCleanup(channel.close)
        with self.assertRaisesRegex(StatusError, "refused"):
            await channel.connect(30)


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
                self.enterContext(mock.patch("troupe._clock.wall", return_value=time.time() + 3600))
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
                self.enterContext(mock.patch("troupe._clock.wall", return_value=time.time() + 3600))
            return await connect(*arguments)

        requests, connect = self.serve("Set", kv_pb2.SetRequest, answer), Connection.channel
        self.enterContext(mock.patch.object(Connection, "channel", connect_and_suspend))
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.set("k", "v")
        self.assertEqual(len(requests), 1)

    async def test_only_an_ask_with_a_key_is_repeated_after_a_minute(self):
        async def answer(requests, context):
            if len(requests) < 3:
                self.enterContext(mock.patch("troupe._clock.wall", return_value=time.time() + 61))
                await fail(context, "DEADLINE_EXCEEDED", CallError.TIMEOUT, CallError.MAYBE_DELIVERED)
            return actor_pb2.Reply(json=str(context.time_remaining()))

        requests = self.serve("Ask", actor_pb2.Call, answer)
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.actor("a:1").ask("m", timeout=300)
        self.assertEqual(len(requests), 1)
        self.assertGreater(await self.client.actor("a:1").ask("m", idempotency_key="k", timeout=300), 120)
        self.assertGreater(await self.client.actor("exposed").ask("m", timeout=300), 120)

    async def test_a_lasting_error_that_may_have_been_delivered_has_an_unknown_outcome(self) -> None:
        async def answer(requests: list[actor_pb2.Call], context: grpc.aio.ServicerContext) -> None:
            code, reason = requests[-1].message.split()
            await fail(context, code, CallError.Reason.Value(reason), CallError.MAYBE_DELIVERED)

        requests = self.serve("Ask", actor_pb2.Call, answer)
        cases = {
            "RESOURCE_EXHAUSTED MAILBOX_FULL": troupe.TroupeError,
            "UNIMPLEMENTED UNKNOWN_MESSAGE": troupe.TroupeError,
            "FAILED_PRECONDITION CALL_CYCLE": troupe.FailedPreconditionError,
            "ABORTED APPLICATION": troupe.AbortedError,
            "PERMISSION_DENIED DENIED": troupe.AccessError,
        }
        for status, cause in cases.items():
            with self.assertRaises(troupe.UnknownOutcomeError) as caught:
                await self.client.actor("a:1").ask(status, idempotency_key="k")
            self.assertEqual(f"{caught.exception.code.name} {caught.exception.reason}", status)
            self.assertIsInstance(caught.exception, cause)
            self.assertNotIsInstance(caught.exception, troupe.OverloadedError)
        self.assertEqual(len(requests), len(cases))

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

    async def test_a_batch_changes_its_id_as_often_as_it_is_refused_and_keeps_its_order(self) -> None:
        done, refused, busy = troupe.Code.OK, troupe.Code.ALREADY_EXISTS, troupe.Code.UNAVAILABLE
        rounds = [[refused, done, busy, refused], [done, refused, done], [done]]

        async def answer(requests, _):
            codes = zip(requests[-1].writes, rounds[len(requests) - 1], strict=True)
            outcomes = [{"code": code, "version": 0 if code else int(write.key)} for write, code in codes]
            return kv_pb2.BatchWriteResponse(outcomes=outcomes)

        requests = self.serve("BatchWrite", kv_pb2.BatchWriteRequest, answer)
        self.assertEqual(await self.client.batch_write([troupe.Put(key, "") for key in "1234"]), [1, 2, 3, 4])
        self.assertEqual([b"".join(write.key for write in each.writes) for each in requests], [b"1234", b"134", b"3"])
        self.assertEqual(len({each.request_id.client for each in requests}), len(rounds))

    def test_a_write_that_is_open_at_another_node_gets_no_new_id(self) -> None:
        ids, request, later = RequestIds(), kv_pb2.SetRequest(), kv_pb2.RequestId()
        with ids.assign(request.request_id) as write_id:
            sent = request.SerializeToString()
            attempts = Attempts(Rpc("/Kv/Set", kv_pb2.SetResponse, Retry.WRITE), request, 30, None, write_id)
            attempts.hedged = True
            self.assertRaises(troupe.UnknownOutcomeError, attempts.conclude, attempts.record(refused_id()))
        self.assertEqual(request.SerializeToString(), sent)
        with ids.assign(later):
            self.assertNotEqual(later.client, request.request_id.client)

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

    async def test_only_a_detail_proves_that_a_write_was_not_applied(self):
        async def answer(requests, context):
            code, detail = requests[-1].key.decode(), kv_pb2.NotApplied() if requests[-1].value else None
            await fail(
                context,
                code if requests.count(requests[-1]) == 1 else "PERMISSION_DENIED",
                detail=detail,
                text="nothing was done",
            )

        self.serve("Set", kv_pb2.SetRequest, answer)
        for code in ("UNAVAILABLE", "DEADLINE_EXCEEDED"):
            with self.assertRaises(troupe.UnknownOutcomeError):
                await self.client.set(code, "")
            with self.assertRaises(troupe.AccessError):
                await self.client.set(code, "with the detail")


class ScanTest(ScriptedNode):
    async def asyncSetUp(self):
        async def serve(_, context):
            self.parents.append(dict(context.invocation_metadata()).get("traceparent"))
            yield kv_pb2.ScanResponse(entries=[{"key": b"a"}], snapshot=True).SerializeToString()
            await asyncio.Event().wait()

        await super().asyncSetUp()
        self.parents = []
        self.methods["Scan"] = grpc.unary_stream_rpc_method_handler(serve)

    async def test_closing_the_client_ends_a_scan(self):
        scan = self.client.scan(snapshot=True)
        with troupe.trace(A):
            await anext(scan)
        await self.client.close()
        with self.assertRaises(troupe.ClosedError):
            await anext(scan)
        self.assertEqual(self.parents, [A])

    async def test_a_snapshot_scan_does_not_wait_forever_for_a_silent_node(self):
        scan = self.client.scan(snapshot=True, timeout=30)
        await anext(scan)
        self.enterContext(mock.patch("troupe._scan._clock", now=mock.Mock(side_effect=itertools.count(0, 30))))
        with self.assertRaises(troupe.AbortedError):
            await anext(scan)


class BatchTest(ScriptedNode):
    async def write(self, *attempts):
        """Each attempt has a code for each write, and the last repeats."""

        async def answer(requests, _):
            codes = attempts[min(len(requests), len(attempts)) - 1].split()
            return kv_pb2.BatchWriteResponse(outcomes=[{"code": troupe.Code[each], "version": 7} for each in codes])

        self.requests = self.serve("BatchWrite", kv_pb2.BatchWriteRequest, answer)
        results = await self.client.batch_write([troupe.Put("a", ""), troupe.Put("b", "")], timeout=1)
        return [type(each) if isinstance(each, Exception) else each for each in results]

    async def test_a_shard_that_has_not_answered_is_asked_again_under_the_same_id(self):
        self.assertEqual(await self.write("OK DEADLINE_EXCEEDED", "UNAVAILABLE OK"), [7, 7])
        self.assertEqual(self.requests[0], self.requests[1])

    async def test_an_empty_batch_makes_no_call(self):
        for call in (self.client.batch_get, self.client.batch_write, self.client.get_many):
            self.assertEqual(await call([]), [])

    async def test_an_invalid_part_of_a_batch_is_named_by_its_index(self):
        for key in ("", "k" * 4097, 1):
            for call in (self.client.batch_get, self.client.get_many):
                with self.assertRaisesRegex(troupe.InvalidArgumentError, r"keys\[1\]"):
                    await call(["k" * 4096, key])
        large, twice = troupe.Put("k", bytes((1 << 20) + 1)), troupe.Delete("k", if_exists=True, if_version=1)
        for write in (troupe.Delete(""), large, twice):
            with self.assertRaisesRegex(troupe.InvalidArgumentError, r"writes\[1\]"):
                await self.client.batch_write([troupe.Put("k", bytes(1 << 20)), write])

    async def test_each_write_has_its_own_error(self):
        self.assertEqual(await self.write("OUT_OF_RANGE ABORTED"), [troupe.OutOfRangeError, troupe.AbortedError])

    async def test_an_overloaded_shard_is_asked_again(self):
        self.assertEqual(await self.write("OK RESOURCE_EXHAUSTED", "OK OK"), [7, 7])

    async def test_a_write_that_stays_unanswered_says_whether_it_may_be_applied(self):
        self.assertEqual(await self.write("OK UNAVAILABLE"), [7, troupe.UnavailableError])
        self.assertEqual(await self.write("OK RESOURCE_EXHAUSTED"), [7, troupe.OverloadedError])
        self.assertEqual(await self.write("OK UNKNOWN", "OK UNAVAILABLE"), [7, troupe.UnknownOutcomeError])

    async def test_a_deletion_that_fails_halfway_does_not_say_that_nothing_was_done(self):
        async def answer(requests, context):
            if len(requests) > 2:
                await fail(context, "PERMISSION_DENIED")
            return kv_pb2.DeleteRangeResponse(deleted=5 * (len(requests) - 1), next_token="t")

        self.serve("DeleteRange", kv_pb2.DeleteRangeRequest, answer)
        with self.assertRaisesRegex(troupe.UnknownOutcomeError, "at least 5 keys"):
            await self.client.delete_prefix("a")
        with self.assertRaises(troupe.AccessError):
            await self.client.delete_prefix("", all_keys=True)


class BlockingCallTest(unittest.TestCase):
    def test_a_timeout_error_from_a_signal_handler_ends_the_call(self):
        def give_up(*_):
            raise TimeoutError("alarm")

        async def interrupt_the_caller():
            caller = threading.main_thread().ident
            while sys._current_frames()[caller].f_code.co_name != "wait":
                await asyncio.sleep(0.001)
            signal.pthread_kill(caller, signal.SIGUSR1)
            await asyncio.sleep(30)

        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, give_up))
        with self.assertRaisesRegex(TimeoutError, "alarm"):
            _loop.run(interrupt_the_caller())


class SettingsTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def file(self, name, text):
        (self.directory / name).write_text(text)
        return str(self.directory / name)

    def test_clients_spread_over_their_endpoints_whatever_the_seed(self):
        def first(**options):
            random.seed(1)
            connection = troupe.AsyncClient(["a:1, b:1", "http://c:1/"], **options)._connection
            return connection.endpoints[connection.node]

        self.assertEqual({first() for _ in range(200)}, {"a:1", "b:1", "c:1"})
        self.assertEqual({first(spread=False) for _ in range(20)}, {"a:1"})

    def test_arguments_replace_the_variables_of_the_cli(self):
        def used(*arguments, **options):
            credentials = troupe.AsyncClient(*arguments, **options)._connection.credentials
            return credentials.pem and credentials.pem.ca, dict(credentials.metadata).get("authorization")

        self.enterContext(mock.patch.dict(os.environ, {"TROUPE_TOKEN": "text", "TROUPE_TLS_CERT": ""}, clear=True))
        self.assertEqual(used(), (None, "Bearer text"))
        os.environ.update(TROUPE_TLS_CA=self.file("ca", "CA"), TROUPE_TOKEN_FILE=self.file("t", "\ufefffile\n"))
        self.assertEqual(used(), (b"CA", "Bearer file"))
        self.assertEqual(used(token="own"), (b"CA", "Bearer own"))
        own = self.file("own", "own")
        self.assertEqual(used(tls=troupe.Tls(own, own, own)), (b"own", None))
        self.assertEqual(used("a:1"), (b"CA", None))
        self.assertEqual(used("a:1", tls=troupe.Tls(own)), (b"own", None))


class LeaseTest(ScriptedNode):
    async def test_a_lock_refuses_the_id_of_a_lease(self):
        with self.assertRaisesRegex(troupe.InvalidArgumentError, "client.lease"):
            await self.client.lock("job", lease=7)

    async def test_a_lock_with_the_lease_0_owns_a_new_one(self):
        async def acquire(requests, _):
            entry = {"key": b"k", "token": 7, "lease": len(requests)}
            return coordination_pb2.AcquireLockResponse(acquired=True, entry=entry)

        async def end(*_):
            return coordination_pb2.RevokeLeaseResponse()

        def lock_blocking():
            with troupe.Client(self.endpoint, timeout=30) as client:
                client.lock("job", lease=0).release()

        self.serve("Acquire", coordination_pb2.AcquireLockRequest, acquire)
        self.serve("Release", coordination_pb2.ReleaseLockRequest, end)
        revoked = self.serve("Revoke", coordination_pb2.RevokeLeaseRequest, end)
        await (await self.client.lock("job", lease=0)).release()
        await asyncio.to_thread(lock_blocking)
        self.assertEqual([each.lease for each in revoked], [1, 2])

    async def test_a_slow_grant_is_renewed_at_once_or_replaced(self):
        skipped, now = [0], troupe._coordination._now
        self.enterContext(mock.patch("troupe._coordination._now", lambda: now() + skipped[0]))

        async def grant(requests, _):
            skipped[0] += 101
            return coordination_pb2.GrantLeaseResponse(lease=len(requests), ttl_ms=100_000)

        async def keep_alive(requests, context):
            if requests[-1].lease == 1:
                await fail(context, "NOT_FOUND")
            return coordination_pb2.KeepLeaseAliveResponse()

        self.serve("Grant", coordination_pb2.GrantLeaseRequest, grant)
        self.serve("KeepAlive", coordination_pb2.KeepLeaseAliveRequest, keep_alive)
        lease = await self.client.lease(100, timeout=1000)
        self.assertEqual((lease.id, lease.alive), (2, True))
        skipped[0] += 95
        self.assertFalse(lease.alive)
        with self.assertRaisesRegex(troupe.DeadlineExceededError, "longer ttl"):
            await self.client.lease(100)


class SharedLeaseTest(ScriptedNode):
    """The lock's queue has one place: that of the lease, with the token `self.place`."""

    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.place, self.refuse_release, joined = 0, None, {}
        # The codes with which the next calls of Acquire fail, after they have joined.
        self.failures = []

        async def grant(*_):
            return coordination_pb2.GrantLeaseResponse(lease=1, ttl_ms=100_000)

        async def acquire(requests, context):
            sender = requests[-1].request_id.client
            if sender not in joined:
                joined[sender] = 0 if self.place else len(requests)
                self.place = self.place or joined[sender]
            if self.failures:
                await fail(context, self.failures.pop(0))
            if not self.place:
                await fail(context, "NOT_FOUND")
            earlier = joined[sender] != self.place
            return coordination_pb2.AcquireLockResponse(
                acquired=True, entry={"key": b"k", "token": self.place}, joined_earlier=earlier
            )

        async def release(requests, context):
            if self.refuse_release:
                await fail(context, self.refuse_release)
            if requests[-1].token in (0, self.place):
                self.place = 0
            return coordination_pb2.ReleaseLockResponse()

        async def get(_, context):
            if not self.place:
                await fail(context, "NOT_FOUND")
            return kv_pb2.GetResponse(version=self.place)

        self.serve("Grant", coordination_pb2.GrantLeaseRequest, grant)
        self.polls = self.serve("Acquire", coordination_pb2.AcquireLockRequest, acquire)
        self.releases = self.serve("Release", coordination_pb2.ReleaseLockRequest, release)
        self.reads = self.serve("Get", kv_pb2.GetRequest, get)
        self.lease = await self.client.lease(100)

    async def test_it_waits_until_another_process_has_left_the_place(self):
        self.place = 77
        with self.assertRaisesRegex(troupe.DeadlineExceededError, "same lease"):
            await self.client.lock("l", lease=self.lease, wait=0)
        waiting = asyncio.create_task(self.client.lock("l", lease=self.lease, wait=30))
        await until(lambda: self.reads)
        self.assertEqual((waiting.done(), self.place), (False, 77))
        self.place = 0
        self.assertEqual((await waiting).token, 3)

    async def test_the_users_of_a_lease_in_one_process_exclude_each_other(self):
        first = await self.client.lock("l", lease=self.lease)
        waiting = asyncio.create_task(self.client.lock("l", lease=self.lease, wait=30))
        await until(lambda: self.reads)
        self.assertEqual((waiting.done(), self.place), (False, first.token))
        await first.release()
        second = await waiting
        await first.release()
        self.assertEqual(self.place, second.token)

    async def test_a_waiter_releases_the_place_that_the_holder_could_not(self):
        first, refused = await self.client.lock("l", lease=self.lease), asyncio.Event()

        async def get(_, context):
            await refused.wait()
            if not self.place:
                await fail(context, "NOT_FOUND")
            return kv_pb2.GetResponse(version=self.place)

        reads = self.serve("Get", kv_pb2.GetRequest, get)
        waiting = asyncio.create_task(self.client.lock("l", lease=self.lease, wait=30))
        await until(lambda: reads)
        self.refuse_release = "PERMISSION_DENIED"
        with self.assertLogs("troupe", logging.WARNING) as logs:
            with self.assertRaises(troupe.AccessError):
                await first.release()
            await until(lambda: logs.output)
        self.refuse_release = None
        refused.set()
        self.assertGreater((await waiting).token, first.token)

    async def test_it_joins_again_if_another_user_has_left_the_place_during_its_request(self):
        async def describe(*_):
            return coordination_pb2.DescribeLeaseResponse()

        self.serve("Describe", coordination_pb2.DescribeLeaseRequest, describe)
        self.failures = ["NOT_FOUND"]
        self.place = 77
        waiting = asyncio.create_task(self.client.lock("l", lease=self.lease, wait=30))
        await until(lambda: self.reads or waiting.done())
        self.place = 0
        self.assertEqual((await waiting).token, self.place)

    async def test_it_does_not_join_again_with_a_lease_that_has_ended(self):
        self.serve("Describe", coordination_pb2.DescribeLeaseRequest, lambda _, context: fail(context, "NOT_FOUND"))
        self.failures = ["NOT_FOUND"]
        with self.assertRaises(troupe.NotFoundError):
            await self.client.lock("l", lease=self.lease, wait=30)
        self.assertEqual(len(self.polls), 1)

    async def test_the_first_poll_of_a_new_request_id_does_not_wait(self):
        self.place = 77
        waiting = asyncio.create_task(self.client.lock("l", lease=self.lease, wait=30))
        await until(lambda: self.reads)
        self.place = 0
        await waiting
        self.assertEqual([each.wait_ms for each in self.polls], [0, 0])

    async def test_a_release_is_retried_until_the_credentials_are_valid_again(self):
        lock = await self.client.lock("l", lease=self.lease)
        self.refuse_release = "UNAUTHENTICATED"
        with self.assertRaises(troupe.AccessError):
            await lock.release()
        await until(lambda: len(self.releases) > 2)
        with self.assertRaises(troupe.AccessError):
            await self.client.lock("l", lease=self.lease, wait=30)
        self.refuse_release = None
        await until(lambda: not self.place)
        self.assertEqual({each.token for each in self.releases}, {lock.token})

    async def test_it_releases_only_the_place_that_its_failed_release_has_left(self):
        async def fail_to_release(lock):
            self.refuse_release = "PERMISSION_DENIED"
            with self.assertLogs("troupe", logging.WARNING) as logs:
                with self.assertRaises(troupe.AccessError):
                    await lock.release()
                await until(lambda: logs.output)
            with self.assertRaises(troupe.AccessError):
                await self.client.lock("l", lease=self.lease, wait=5)
            self.refuse_release = None

        await fail_to_release(await self.client.lock("l", lease=self.lease))
        second = await self.client.lock("l", lease=self.lease, wait=5)
        self.assertEqual((second.token, self.place), (2, 2))
        await fail_to_release(second)
        self.place = 77
        with self.assertRaisesRegex(troupe.DeadlineExceededError, "same lease"):
            await self.client.lock("l", lease=self.lease, wait=0.1)
        self.assertEqual(self.place, 77)

    async def fail_to_settle(self):
        self.failures = ["UNKNOWN", "PERMISSION_DENIED", "PERMISSION_DENIED"]
        with self.assertLogs("troupe", logging.WARNING) as logs:
            with self.assertRaises(troupe.UnknownOutcomeError):
                await self.client.lock("l", lease=self.lease)
            await until(lambda: logs.output)

    async def test_an_unanswered_attempt_is_settled_before_the_next_joins(self):
        await self.fail_to_settle()
        self.assertEqual(self.place, 1)
        self.assertEqual((await self.client.lock("l", lease=self.lease, wait=5)).token, 5)

    async def test_the_requests_that_settle_an_attempt_share_one_deadline(self):
        async def record(connection, rpc, request, timeout, **options):
            timeouts.append(timeout)
            await asyncio.sleep(0.1)
            return await call(connection, rpc, request, timeout, **options)

        await self.fail_to_settle()
        timeouts, call = [], Connection.call
        self.enterContext(mock.patch.object(Connection, "call", record))
        await self.client.lock("l", lease=self.lease, wait=0)
        self.assertLess(timeouts[1], timeouts[0] - 0.05)

    async def test_an_unanswered_attempt_gives_no_right_to_the_place_of_another_process(self):
        self.place = 77
        await self.fail_to_settle()
        with self.assertRaisesRegex(troupe.DeadlineExceededError, "another user.*answer was lost.*revoke"):
            await self.client.lock("l", lease=self.lease, wait=0.1)
        self.assertEqual(self.place, 77)

    async def test_an_attempt_that_has_joined_an_overloaded_node_leaves(self):
        self.failures = ["RESOURCE_EXHAUSTED"] * 2
        with self.assertRaises(troupe.OverloadedError):
            await self.client.lock("l", lease=self.lease)
        await until(lambda: not self.place)


class StatusTest(ScriptedNode):
    def serve_status(self, answer):
        return self.serve("GetActorStatus", virtual_pb2.GetActorStatusRequest, answer)

    async def test_waiting_repeats_long_polls_and_gives_the_typed_state(self):
        async def answer(requests, context):
            if len(requests) == 2:
                await fail(context, "UNAVAILABLE")
            return virtual_pb2.ActorStatus(actor="a:1", idle=len(requests) > 2, state={"json": '["2030-01-31"]'})

        requests = self.serve_status(answer)
        status = await self.client.actor("a:1", state_type=list[datetime.date]).wait_idle(math.inf)
        self.assertEqual(status.state, [datetime.date(2030, 1, 31)])
        self.assertEqual([each.wait_ms for each in requests], [10_000] * 3)
        with self.assertRaisesRegex(troupe.InvalidArgumentError, r"a:1: state\[0\] must be int"):
            await self.client.actor("a:1", state_type=list[int]).status()

    async def test_a_replay_reports_what_it_has_left(self):
        async def answer(requests, _):
            return virtual_pb2.ReplayDeadLettersResponse(count=2, skipped=1, next_page_token="x" * (len(requests) < 2))

        self.serve("ReplayDeadLetters", virtual_pb2.ReplayDeadLettersRequest, answer)
        self.assertEqual(await self.client.replay_dead_letters("a"), troupe.Replayed(count=4, skipped=2))


class SharedAppendTest(ScriptedNode):
    """A request is in flight throughout. The node numbers messages from 100, and holds a request with b"held"."""

    async def asyncSetUp(self):
        async def answer(requests, context):
            data = [each.data for each in requests[-1].messages]
            try:
                if b"first" in data:
                    await asyncio.Event().wait()
                if b"held" in data:
                    await self.released.wait()
            except asyncio.CancelledError:
                self.cancelled.append(data)
                raise
            for code in ("INVALID_ARGUMENT", "OUT_OF_RANGE", "NOT_FOUND"):
                if code.encode() in data:
                    await fail(context, code)
            return durable_topics_pb2.AppendResponse(sequence=100)

        async def serving(*_):
            return True

        self.enterContext(mock.patch.object(Connection, "_serves", serving))
        self.enterContext(mock.patch("troupe._appender._DEADLINE_SLACK", 0.5))
        await super().asyncSetUp()
        self.released, self.cancelled = asyncio.Event(), []
        self.requests = self.serve("Append", durable_topics_pb2.AppendRequest, answer)
        (self.first,) = self.start("first")
        self.addCleanup(self.first.cancel)
        await until(lambda: self.requests)
        self.requests.clear()

    def start(self, *data, **options):
        return [asyncio.create_task(self.client.topic("t").append(each, **options)) for each in data]

    def sizes(self):
        return sorted(len(each.messages) for each in self.requests)

    async def test_a_request_is_limited_in_messages_and_bytes(self):
        self.assertEqual(await asyncio.gather(*self.start(*["m"] * 103)), [*range(100, 200), 100, 101, 102])
        await asyncio.gather(*self.start(*[bytes(100_000)] * 3))
        self.assertEqual(self.sizes(), [1, 2, 3, 100])

    async def test_an_invalid_append_fails_alone(self):
        for code in ("INVALID_ARGUMENT", "OUT_OF_RANGE"):
            good, bad = await asyncio.gather(*self.start("m", code), return_exceptions=True)
            self.assertEqual((good, bad.code.name), (100, code))

    async def test_each_caller_gets_an_error_of_its_own(self):
        one, other = await asyncio.gather(*self.start("m", "NOT_FOUND"), return_exceptions=True)
        self.assertEqual((type(one), str(other), self.sizes()), (troupe.NotFoundError, "scripted", [2]))
        self.assertIsNot(one, other)

    async def test_a_cancellation_affects_only_its_caller(self):
        unsent, sent, kept = self.start("unsent", "held", "kept")
        await asyncio.sleep(0)
        unsent.cancel()
        await until(lambda: self.requests)
        sent.cancel()
        self.released.set()
        self.assertEqual((await kept, self.sizes()), (101, [2]))

    async def test_a_request_ends_with_its_last_caller(self):
        appends = self.start("held", "m", timeout=60)
        await until(lambda: self.requests)
        for each in appends:
            each.cancel()
        await until(lambda: [b"held", b"m"] in self.cancelled)

    async def test_an_append_keeps_its_own_deadline(self):
        before, hasty, after = self.start("held") + self.start("held", timeout=0.1) + self.start("held")
        with self.assertRaises(troupe.TroupeError):
            await hasty
        self.released.set()
        self.assertEqual((await before, await after), (100, 100))

    async def test_a_sampled_append_shares_no_request(self):
        for flags in ("00", "01"):
            with troupe.trace(f"00-{'1' * 32}-{'2' * 16}-{flags}"):
                await asyncio.gather(*self.start("a", "b"))
        self.assertEqual(self.sizes(), [1, 1, 2])

    async def test_closing_tells_what_may_have_been_appended(self):
        appends = [self.first, *self.start("held")]
        await until(lambda: self.requests)
        self.enterContext(mock.patch("troupe._appender._MAX_DELAY", 30))
        appends += self.start("unsent")
        await asyncio.sleep(0)
        await self.client.close()
        errors = await asyncio.gather(*appends, return_exceptions=True)
        self.assertEqual(list(map(type, errors)), [troupe.UnknownOutcomeError] * 2 + [troupe.ClosedError])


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

    async def test_publish_all_sends_few_requests_in_order_and_admits_a_partial_failure(self):
        async def answer(requests, context):
            if requests[-1].messages[0].data == b"bad":
                await context.abort(grpc.StatusCode.INVALID_ARGUMENT, "scripted")
            return pubsub_pb2.PublishResponse()

        requests = self.serve("Publish", pubsub_pb2.PublishRequest, answer)
        messages = [b"%d" % number for number in range(5000)] + [b"x" * 700_000] * 2
        await self.client.publish_all("t", messages)
        self.assertEqual([len(each.messages) for each in requests], [4096, 905, 1])
        self.assertEqual([message.data for each in requests for message in each.messages], messages)
        with self.assertRaisesRegex(troupe.UnknownOutcomeError, "the first 4096 messages were published"):
            await self.client.publish_all("t", [b""] * 4096 + [b"bad"])
        with self.assertRaisesRegex(troupe.InvalidArgumentError, "use publish"):
            await self.client.publish_all("t", "text")

    async def test_a_consumer_commits_only_what_it_has_handled(self):
        async def fetch(requests, _):
            start = getattr(requests[-1], "from") or 5
            messages = [{"sequence": start}, {"sequence": start + 1}]
            cursor, skipped = (1, 4) if start == 5 else (start, 0)
            return durable_topics_pb2.FetchResponse(messages=messages, next=start + 2, skipped=skipped, cursor=cursor)

        async def commit(requests, _):
            return durable_topics_pb2.CommitCursorResponse(cursor=requests[-1].next)

        fetches = self.serve("Fetch", durable_topics_pb2.FetchRequest, fetch)
        commits = self.serve("CommitCursor", durable_topics_pb2.CommitCursorRequest, commit)
        items = self.client.topic("t").consume("c")
        self.assertEqual(await anext(items), troupe.Gap(4))
        for sequence, cursors in ((5, []), (6, []), (7, [7])):
            self.assertEqual(((await anext(items)).sequence, [each.next for each in commits]), (sequence, cursors))
        self.assertEqual(fetches[-1].wait_ms, 20_000)

    async def start_new_consumer(self, *, rival: int = 0, refused: bool = False) -> tuple[int, int]:
        """Returns the first record's number and the cursor. `rival` is committed just after the first fetch."""
        cursors = [0]

        async def fetch(*_):
            cursor = cursors[-1]
            cursors.append(cursor or rival)
            start = cursor or 5
            return durable_topics_pb2.FetchResponse(messages=[{"sequence": start}], next=start + 1, cursor=cursor)

        async def commit(requests, context):
            if refused:
                await fail(context, "OUT_OF_RANGE")
            if not requests[-1].HasField("if_cursor") or requests[-1].if_cursor == cursors[-1]:
                cursors.append(requests[-1].next or 5)
            return durable_topics_pb2.CommitCursorResponse(cursor=cursors[-1])

        self.serve("Fetch", durable_topics_pb2.FetchRequest, fetch)
        self.serve("CommitCursor", durable_topics_pb2.CommitCursorRequest, commit)
        async with contextlib.aclosing(self.client.topic("t").consume("c")) as records:
            return (await anext(records)).sequence, cursors[-1]

    async def test_a_new_consumer_has_a_cursor_before_its_first_record(self) -> None:
        self.assertEqual(await self.start_new_consumer(), (5, 5))

    async def test_a_new_consumer_leaves_the_cursor_of_a_rival(self) -> None:
        self.assertEqual(await self.start_new_consumer(rival=2), (2, 2))

    async def test_a_new_consumer_reads_even_if_its_cursor_is_refused(self) -> None:
        with self.assertLogs("troupe") as logs:
            self.assertEqual(await self.start_new_consumer(refused=True), (5, 0))
        self.assertIn("cannot create its cursor", logs.output[0])

    async def test_a_consumer_follows_a_rewind_during_its_batch(self):
        cursor = [5]

        async def fetch(requests, _):
            request = requests[-1]
            start = (request.if_cursor == cursor[0] and getattr(request, "from")) or cursor[0]
            return durable_topics_pb2.FetchResponse(messages=[{"sequence": start}], next=start + 1, cursor=cursor[0])

        async def commit(requests, _):
            if not requests[-1].HasField("if_cursor") or requests[-1].if_cursor == cursor[0]:
                cursor[0] = requests[-1].next
            return durable_topics_pb2.CommitCursorResponse(cursor=cursor[0])

        self.serve("Fetch", durable_topics_pb2.FetchRequest, fetch)
        self.serve("CommitCursor", durable_topics_pb2.CommitCursorRequest, commit)
        items = self.client.topic("t").consume("c")
        self.assertEqual([(await anext(items)).sequence for _ in range(2)], [5, 6])
        cursor[0] = 1
        self.assertEqual([(await anext(items)).sequence for _ in range(2)], [1, 2])

    async def test_a_loop_that_was_left_commits_before_the_next_loop_and_before_the_client_closes(self):
        async def fetch(*_):
            messages = [{"sequence": cursors[-1] + i} for i in range(9)]
            return durable_topics_pb2.FetchResponse(messages=messages, next=cursors[-1] + 9, cursor=cursors[-1])

        async def commit(requests, _):
            await asyncio.sleep(0.02)
            cursors.append(requests[-1].next)
            return durable_topics_pb2.CommitCursorResponse(cursor=cursors[-1])

        self.serve("Fetch", durable_topics_pb2.FetchRequest, fetch)
        self.serve("CommitCursor", durable_topics_pb2.CommitCursorRequest, commit)
        cursors, handled = [1], []
        for end in (3, 5):
            async for record in self.client.topic("t").consume("c"):
                if record.sequence == end:
                    break
                handled.append(record.sequence)
        await self.client.close()
        self.assertEqual((handled, cursors), ([1, 2, 3, 4], [1, 3, 5]))

    async def test_an_ordered_subscription_reads_ahead_only_as_far_as_its_buffer(self):
        async def handle(message):
            started.append(message.id)
            await proceed.wait()

        started, proceed = [], asyncio.Event()
        self.enterContext(mock.patch("troupe._dispatcher._MAX_WAITING", 1))
        ids = ["a1", "a2", "b1", "a3", "c1"]
        self.serve_until_unsubscribed([{"topic": each[0], "id": each} for each in ids], [])
        subscription = await self.client.subscribe("*", handle, concurrency=3, ordered=True)
        await until(lambda: len(started) >= 2)
        self.assertEqual(started, ["a1", "b1"])
        proceed.set()
        await subscription.drain()
        self.assertEqual(sorted(started, key=lambda each: each[0]), sorted(ids))

    async def test_stopping_acknowledges_all_running_messages(self):
        async def handle(message):
            started.append(message)
            await proceed.wait()

        started, proceed = [], asyncio.Event()
        acks = self.serve_until_unsubscribed([{"ack_token": each} for each in (1, 2, 3)], [])
        subscription = await self.client.subscribe("t", handle, concurrency=2)
        await until(lambda: len(started) == 2)
        asyncio.get_running_loop().call_soon(proceed.set)
        await subscription.stop()
        await until(lambda: len(acks) == 2)
        self.assertEqual((len(started), acks), (2, [1, 2]))

    async def test_the_cursor_of_a_watch_advances_but_never_past_unread_changes(self):
        responses = asyncio.Queue()

        async def serve(*_):
            while True:
                yield (await responses.get()).SerializeToString()

        def send(cursor, *events):
            responses.put_nowait(coordination_pb2.WatchResponse(cursor=cursor, events=events, synced=True))

        self.methods["Watch"] = grpc.unary_stream_rpc_method_handler(serve)
        send("1")
        watch = await self.client.watch("k")
        send("2")
        await until(lambda: watch.cursor == "2")
        send("3", {"key": b"k"})
        send("4", {"key": b"k"})
        send("5")
        await until(lambda: watch._latest == "5")
        self.assertEqual([watch.cursor, await watch.receive() and watch.cursor], ["2", "3"])
        self.assertEqual(await watch.receive() and watch.cursor, "5")

    async def test_stopping_a_subscription_acknowledges_the_running_message_and_drops_the_rest(self):
        handled, acks, proceed = [], [], asyncio.Event()

        async def serve(requests, _):
            messages = [{"ack_token": 1}, {"ack_token": 2}]
            yield pubsub_pb2.SubscribeResponse(opened=True, messages=messages).SerializeToString()
            async for request in requests:
                acks.extend(each.token for each in request.acks)

        async def handle(message):
            handled.append(message)
            await proceed.wait()

        self.methods["Subscribe"] = grpc.stream_stream_rpc_method_handler(serve, pubsub_pb2.SubscribeRequest.FromString)
        subscription = await self.client.subscribe("t", handle)
        await until(lambda: handled)
        asyncio.get_running_loop().call_later(0.05, proceed.set)
        await subscription.stop()
        await until(lambda: acks)
        self.assertEqual((len(handled), acks), (1, [1]))

    def serve_until_unsubscribed(self, before, after):
        acks = []

        async def serve(requests, _):
            yield pubsub_pb2.SubscribeResponse(opened=True, messages=before).SerializeToString()
            async for request in requests:
                acks.extend(each.token for each in request.acks)
            yield pubsub_pb2.SubscribeResponse(messages=after).SerializeToString()

        self.methods["Subscribe"] = grpc.stream_stream_rpc_method_handler(serve, pubsub_pb2.SubscribeRequest.FromString)
        return acks

    async def handle_in_turn(self, handler, messages) -> None:
        """The messages arrive in one response."""
        self.serve_until_unsubscribed(messages, [])
        subscription = await self.client.subscribe("t", handler)
        await subscription.drain()

    async def test_a_plain_handler_gets_a_burst_with_one_change_of_threads(self) -> None:
        handled, ids = [], [str(each) for each in range(100)]
        with mock.patch.object(_handlers._Threads, "run", autospec=True, side_effect=_handlers._Threads.run) as run:
            await self.handle_in_turn(lambda message: handled.append(message.id), [{"id": each} for each in ids])
        self.assertEqual((handled, run.call_count), (ids, 1))

    async def test_a_failure_in_a_burst_concerns_only_its_message(self) -> None:
        def handle(message):
            handled.append(message.id)
            if message.id == "b":
                sys.exit(1)

        async def handle_async(message):
            handle(message)

        for handler in (handle, handle_async, lambda message: handle_async(message)):
            handled = []
            with self.assertLogs("troupe", "ERROR") as logs:
                await self.handle_in_turn(handler, [{"id": each} for each in "abbc"])
            self.assertEqual((handled, len(logs.output)), (list("abbc"), 2))

    async def test_each_message_of_a_burst_has_its_own_context(self) -> None:
        def handle(message):
            seen.append((troupe.traceparent(), variable.get()))
            variable.set("used")

        seen, variable = [], contextvars.ContextVar("variable", default="new")
        parents = ["", "", f"00-{'a' * 32}-{'b' * 16}-01", ""]
        await self.handle_in_turn(handle, [{"traceparent": each} for each in parents])
        self.assertEqual(seen, [(each, "new") for each in parents])

    async def test_a_plain_handler_gets_no_more_of_a_burst_after_the_end(self) -> None:
        def handle(_):
            threads.append(threading.current_thread())
            proceed.wait(30)

        threads, proceed = [], threading.Event()
        for end in (lambda each: each.stop(0), lambda each: each.drain(0), lambda _: self.client.close()):
            threads.clear()
            proceed.clear()
            self.serve_until_unsubscribed([{}] * 3, [])
            subscription = await self.client.subscribe("t", handle)
            await until(lambda: threads)
            await end(subscription)
            proceed.set()
            await asyncio.to_thread(threads[0].join)
            self.assertEqual(len(threads), 1)

    async def test_draining_handles_no_message_that_it_cannot_acknowledge(self):
        async def handle(message):
            handled.append(message.id)
            await proceed.wait()

        handled, proceed = [], asyncio.Event()
        acks = self.serve_until_unsubscribed([{"id": "a", "ack_token": 1}], [{"id": "b", "ack_token": 2}, {"id": "c"}])
        subscription = await self.client.subscribe("t", handle)
        await until(lambda: handled)
        asyncio.get_running_loop().call_soon(proceed.set)
        await subscription.drain()
        self.assertEqual((handled, acks), (["a", "c"], [1]))

    async def test_a_silent_stream_is_replaced_once_its_link_is_not_congested(self) -> None:
        async def serve(*_):
            streams.append(None)
            yield pubsub_pb2.SubscribeResponse(opened=True).SerializeToString()
            await asyncio.Event().wait()

        streams = []
        self.methods["Subscribe"] = grpc.stream_stream_rpc_method_handler(serve)
        is_congested = self.enterContext(mock.patch.object(Channel, "is_congested", return_value=True))
        self.enterContext(mock.patch("troupe._streams._HEARTBEAT_INTERVAL", 0.01))
        await self.client.listen("t")
        await until(lambda: is_congested.await_count >= 3)
        self.assertEqual(len(streams), 1)
        with self.assertLogs("troupe") as logs:
            is_congested.return_value = False
            await until(lambda: len(streams) > 1)
        self.assertIn("the node sends no heartbeats", logs.output[0])

    async def test_a_listener_whose_drain_breaks_ends_with_a_gap(self):
        async def serve(requests, context):
            yield pubsub_pb2.SubscribeResponse(opened=True, messages=[{}] * 20).SerializeToString()
            async for _ in requests:
                pass
            await fail(context, "UNAVAILABLE")

        self.methods["Subscribe"] = grpc.stream_stream_rpc_method_handler(serve)
        listener, items = await self.client.listen("t"), []
        async for item in listener:
            await listener.drain()
            items.append(item)
        self.assertEqual(items[20:], [troupe.Gap(0)])

    async def test_a_draining_listener_can_acknowledge_all_that_it_yields(self):
        acks = self.serve_until_unsubscribed([{"ack_token": 1}, {"ack_token": 2}], [{"ack_token": 3}])
        listener, count = await self.client.listen("t"), 0
        async for message in listener:
            await listener.drain()
            await asyncio.sleep(0.01)
            message.ack()
            count += 1
        self.assertEqual((count, acks), (2, [1, 2]))


class HostTest(ScriptedNode):
    async def invoke(self, *turns, **fields):
        """Runs the turns on an actor whose state of version 1 was a bare number."""
        self.enterContext(mock.patch("troupe._host._BATCH_TIME", 60))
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

    async def test_a_stored_state_that_fails_the_check_can_be_read(self):
        for flawed in ('"\\ud83d"', "[" * 600 + "]" * 600):
            turns = {"method": "pad", "json": "1"}, {"method": "add", "json": "1"}
            with self.assertLogs("troupe", logging.ERROR):
                result = await self.invoke(*turns, state_json=f'{{"n":0,"old":{flawed}}}', schema_version=2)
            self.assertEqual((result.turns[0].reply_json, result.turns[1].code), ('"x"', troupe.Code.INVALID_ARGUMENT))

    async def test_old_state_is_migrated_or_suspends_the_actor(self):
        add = {"method": "add", "json": "1"}
        result = await self.invoke(add, state_json="7", schema_version=1)
        self.assertEqual(json.loads(result.turns[0].state_json), {"n": 8})
        with self.assertLogs("troupe", logging.ERROR):
            result = await self.invoke(add, state_json='"seven"', schema_version=1)
        self.assertIn("ValueError", result.state_error)
        self.assertFalse(result.turns)


class Hosting(ScriptedNode):
    """The test plays the node's side of each Host stream."""

    async def host(self, cls, declared=None, **options):
        self.responses, self.requests, self.results = asyncio.Queue(), [], asyncio.Queue()

        async def read(requests):
            async for request in requests:
                self.requests.append(request)
                for result in request.results:
                    self.results.put_nowait(result)

        async def host(requests, _):
            reader = asyncio.create_task(read(requests))
            yield host_pb2.HostResponse(opened=True)
            while response := await self.responses.get():
                yield response
            reader.cancel()

        self.methods["Host"] = grpc.stream_stream_rpc_method_handler(
            host, host_pb2.HostRequest.FromString, host_pb2.HostResponse.SerializeToString
        )
        worker = troupe.Worker()
        worker.actor("a", state={}, **declared or {})(cls)
        await self.client.host(worker, **options)

    def invoke(self, number, *turns, **fields):
        turns = [{"method": each} if isinstance(each, str) else each for each in turns]
        invocation = {"id": number, "instance": number, "actor": f"a:{number}", "turns": turns, **fields}
        self.responses.put_nowait(host_pb2.HostResponse(invocations=[invocation]))

    async def result(self):
        async with asyncio.timeout(30):
            return await self.results.get()

    def gate(self):
        event = threading.Event()
        self.addCleanup(event.set)
        return event


class SlowHandlerTest(Hosting):
    async def test_options_are_declared_or_refused(self):
        retry = troupe.RetryPolicy(max_attempts=7, max_duration=2, initial_backoff=0.5, multiplier=2, max_backoff=1)
        await self.host(type("Actor", (), {}), declared={"turn_timeout": 3600, "retry": retry}, threads=3)
        await until(lambda: self.requests)
        opening = self.requests[0].open
        self.assertEqual((opening.concurrency, opening.types[0].turn_timeout_ms), (3, 3_600_000))
        self.assertEqual([value for _, value in opening.types[0].retry.ListFields()], [7, 2000, 500, 2, 1000])
        self.assertTrue(opening.client.endswith(f":{os.getpid()}"))
        for name, value in (("max_attempts", 0), ("multiplier", 0.5), ("max_backoff", 3601), ("max_duration", -1)):
            with self.assertRaisesRegex(troupe.InvalidArgumentError, name):
                troupe.RetryPolicy(**{name: value})
        with self.assertRaisesRegex(troupe.InvalidArgumentError, "turn_timeout"):
            troupe.Worker().actor("a", turn_timeout=3601)(type("Actor", (), {}))
        with self.assertRaisesRegex(troupe.InvalidArgumentError, "concurrency"):
            await self.client.host(troupe.Worker(), concurrency=0)

    async def test_finished_turns_do_not_wait_for_a_slow_one(self):
        proceed = self.gate()

        class Actor:
            async def quick(self, ctx):
                return 1

            def slow(self, ctx):
                return proceed.wait() and 2

        self.enterContext(mock.patch("troupe._host._BATCH_TIME", 1))
        await self.host(Actor)
        self.invoke(1, "quick", "slow", "quick")
        early = await self.result()
        proceed.set()
        results = [(each.more, [turn.reply_json for turn in each.turns]) for each in (early, await self.result())]
        self.assertEqual(results, [(True, ["1"]), (False, ["2"])])

    async def test_a_slow_first_turn_is_reported_as_running(self):
        proceed = self.gate()
        await self.host(type("Actor", (), {"slow": lambda *_: proceed.wait()}))
        self.invoke(1, "slow", "slow")
        early = await self.result()
        proceed.set()
        results = [(each.more, len(each.turns)) for each in (early, await self.result())]
        self.assertEqual(results, [(True, 0), (False, 1)])

    async def test_an_abandoned_thread_is_told_and_keeps_its_place_but_not_its_object(self):
        proceed, seen = self.gate(), []

        class Actor:
            def hang(self, ctx):
                seen.append(self)
                seen.append(ctx.wait_cancelled() and ctx.cancelled)
                proceed.wait()

            async def fresh(self, ctx):
                return self is not seen[0]

        await self.host(Actor, concurrency=1)
        self.enterContext(mock.patch("troupe._host._BATCH_TIME", 60))
        self.invoke(1, "hang", "fresh")
        await until(lambda: seen)
        self.responses.put_nowait(host_pb2.HostResponse(passivated=[1]))
        self.invoke(2, "fresh", instance=1)
        self.invoke(3, {"method": "fresh", "callers": ["a:9"]})
        self.assertEqual((await self.result()).id, 3)
        await until(lambda: seen[-1] is True)
        proceed.set()
        late, later = await self.result(), await self.result()
        self.assertEqual((late.id, [each.code for each in late.turns]), (1, [troupe.Code.CANCELLED]))
        self.assertEqual((later.id, later.turns[0].reply_json), (2, "true"))

    async def test_handlers_of_an_earlier_stream_are_cancelled_and_reported(self):
        proceed, seen = self.gate(), []

        class Actor:
            def hang(self, ctx):
                seen.append("thread")
                proceed.wait()

            async def wait(self, ctx):
                seen.append("task")
                try:
                    await asyncio.Event().wait()
                finally:
                    seen.append("cancelled")

        def leftover():
            return [each.leftover for each in self.requests if each.HasField("leftover")][-1:]

        await self.host(Actor)
        self.invoke(1, "hang")
        self.invoke(2, "wait")
        await until(lambda: len(seen) == 2)
        with self.assertLogs("troupe", logging.WARNING) as logs:
            self.responses.put_nowait(None)
            await until(lambda: leftover() == [1] and len(logs.output) == 2)
        self.assertRegex("".join(logs.output), "has lost .* has reconnected")
        self.assertIn("cancelled", seen)
        proceed.set()
        await until(lambda: leftover() == [0])
        self.assertTrue(self.results.empty())

    async def test_any_exception_fails_only_its_turn(self):
        errors = [SystemExit(2), GeneratorExit(), asyncio.CancelledError(), StopIteration(), BaseException()]

        class Actor:
            def plain(self, ctx, index):
                raise [*errors, KeyboardInterrupt()][index]

            async def awaited(self, ctx, index):
                raise errors[index]

            def later(self, ctx):
                ctx.state["lost"] = True
                raise troupe.RetryLaterError(1.5)

        await self.host(Actor)
        for method, index in [("plain", 5), *((name, i) for name in ("plain", "awaited") for i in range(5))]:
            with self.assertLogs("troupe", logging.ERROR):
                self.invoke(1, {"method": method, "json": str(index)})
                self.assertEqual((await self.result()).turns[0].code, troupe.Code.INTERNAL)
        self.invoke(1, "later")
        (turn,) = (await self.result()).turns
        self.assertEqual((turn.code, turn.retry_after_ms, turn.state_json), (troupe.Code.UNAVAILABLE, 1500, ""))

    async def test_the_delay_of_retry_later_is_clamped(self):
        class Actor:
            async def later(self, ctx, delay):
                raise troupe.RetryLaterError(float(delay))

        await self.host(Actor)
        for millis, delays in ((1, (0, -5, 0.0001, math.nan, -math.inf)), (3_600_000, (3600, 3601, 1e30, math.inf))):
            for delay in delays:
                self.invoke(1, {"method": "later", "json": f'"{delay}"'})
                (turn,) = (await self.result()).turns
                self.assertEqual((turn.code, turn.retry_after_ms), (troupe.Code.UNAVAILABLE, millis), delay)

    async def test_asks_name_their_callers_only_while_the_turn_lasts(self):
        async def answer(*_):
            return actor_pb2.Reply()

        async def ask_later():
            await proceed.wait()
            await other.ask("m")

        calls, other = self.serve("Ask", actor_pb2.Call, answer), self.client.actor("b", "1")
        proceed, tasks = asyncio.Event(), []

        class Actor:
            async def m(self, ctx):
                tasks.append(asyncio.create_task(ask_later()))
                await other.ask("m")

        await self.host(Actor)
        self.invoke(1, {"method": "m", "callers": ["c:1"]})
        await self.result()
        proceed.set()
        await tasks[0]
        self.assertEqual([list(each.callers) for each in calls], [["c:1", "a:1"], []])


class EventLoopTest(ScriptedNode):
    async def test_a_client_explains_that_it_belongs_to_one_loop(self):
        async def answer(*_):
            return kv_pb2.SetResponse()

        requests, client = self.serve("Set", kv_pb2.SetRequest, answer), troupe.AsyncClient(self.endpoint, timeout=30)
        await asyncio.to_thread(asyncio.run, client.set("k", "v"))
        for call in (client.set("k", "v"), client.publish("t", "v"), client.watch("k"), anext(client.scan("k"))):
            with self.assertRaisesRegex(troupe.ClosedError, "AsyncClient belongs to the event loop"):
                await call
        self.assertEqual(len(requests), 1)
        await client.close()


class ContextTest(Hosting):
    async def test_a_turn_does_not_wait_for_a_thread_that_waits_for_it(self):
        async def answer(*_):
            # The target has an earlier turn, which the node has placed without callers.
            self.invoke(2, "earlier")
            await until(done.is_set)
            return actor_pb2.Reply()

        self.serve("Ask", actor_pb2.Call, answer)
        done = self.gate()

        class Actor:
            def outer(self, ctx):
                ctx.ask("a:2", "m")

            def earlier(self, ctx):
                done.set()

        await self.host(Actor, threads=1, concurrency=2)
        self.invoke(1, "outer")
        self.assertEqual([(await self.result()).turns[0].code for _ in range(2)], [0, 0])

    async def test_an_ask_ends_when_its_turn_is_abandoned(self):
        async def never(*_):
            await asyncio.Event().wait()

        calls, errors = self.serve("Ask", actor_pb2.Call, never), []

        class Actor:
            def m(self, ctx):
                for _ in range(2):
                    try:
                        ctx.ask("b:1", "m", timeout=600)
                    except troupe.TroupeError as error:
                        errors.append(type(error))

        await self.host(Actor)
        self.invoke(1, {"method": "m", "callers": ["c:1"]})
        await until(lambda: calls)
        self.responses.put_nowait(host_pb2.HostResponse(passivated=[1]))
        await self.result()
        self.assertEqual(errors, [troupe.UnknownOutcomeError, troupe.ClosedError])
        self.assertEqual([(list(each.callers), each.read_only) for each in calls], [(["c:1", "a:1"], True)])

    async def test_no_turn_follows_one_that_passivates(self):
        self.enterContext(mock.patch("troupe._host._BATCH_TIME", 60))
        await self.host(type("Actor", (), {"leave": lambda _, ctx: ctx.passivate()}))
        self.invoke(1, "leave", "leave")
        self.assertEqual([each.passivate for each in (await self.result()).turns], [True])

    async def test_an_activation_that_succeeds_after_its_turn_was_abandoned_is_followed_by_passivation(self):
        events = []

        class Actor:
            def m(self, ctx):
                events.append("turn")

            @troupe.on_activate
            def open(self, ctx):
                events.append("open")
                ctx.wait_cancelled()

            @troupe.on_passivate
            def close(self, ctx):
                events.append("close")

        await self.host(Actor)
        self.invoke(1, "m")
        await until(lambda: events)
        self.responses.put_nowait(host_pb2.HostResponse(passivated=[1]))
        await until(lambda: len(events) > 1)
        self.assertEqual(events, ["open", "close"])

    async def test_a_passivation_hook_that_hangs_is_cancelled_and_takes_no_place(self):
        self.enterContext(mock.patch("troupe._instances._HOOK_TIME", 0.2))
        self.enterContext(mock.patch("troupe._instances._MAX_ACTIVATION_DELAY", 60))
        gate, seen = self.gate(), []

        class Actor:
            def m(self, ctx):
                return [each.cancelled for each in seen]

            @troupe.on_passivate
            def hang(self, ctx):
                seen.append(ctx)
                gate.wait()

        await self.host(Actor, concurrency=1)
        self.invoke(1, "m")
        await self.result()
        with self.assertLogs("troupe", logging.WARNING):
            self.responses.put_nowait(host_pb2.HostResponse(passivated=[1]))
            self.invoke(2, "m", actor="a:1")
            self.assertEqual((await self.result()).turns[0].reply_json, "[true]")


class WorkerStreamTest(ScriptedNode):
    """The test plays the node's side of several streams at once. Tokens are sent without TLS here."""

    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.streams, self.proceed, self.started = [], asyncio.Event(), []
        self.enterContext(mock.patch("troupe._streams._RENEWAL_CHECK", 0.01))
        self.enterContext(mock.patch.object(grpc.aio, "secure_channel", lambda to, *_: grpc.aio.insecure_channel(to)))
        self.token = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "token"
        self.token.write_text("0")
        client = troupe.AsyncClient([self.endpoint] * 2, tls=troupe.Tls(), token_file=self.token, spread=False)
        self.client = await self.enterAsyncContext(client)
        self.enterContext(mock.patch("troupe._credentials._CHECK_INTERVAL", 0))
        self.script("Host", host_pb2.HostRequest, host_pb2.HostResponse)
        self.script("Work", worker_pools_pb2.WorkRequest, worker_pools_pb2.WorkResponse)

    def script(self, name, request_type, response_type):
        async def serve(requests, _):
            async def read():
                async for request in requests:
                    stream.received.MergeFrom(request)

            stream = types.SimpleNamespace(received=request_type(), responses=asyncio.Queue())
            reader = asyncio.create_task(read())
            self.streams.append(stream)
            while response := await stream.responses.get():
                yield response_type(**response).SerializeToString()
            reader.cancel()

        self.methods[name] = grpc.stream_stream_rpc_method_handler(serve, request_type.FromString)

    async def accept(self, index, **work):
        await until(lambda: len(self.streams) > index)
        self.streams[index].responses.put_nowait({"opened": True, **work})
        return self.streams[index]

    async def handle(self, item):
        self.started.append(item)
        await self.proceed.wait()

    async def start_host(self):
        class Actor:
            async def m(_, ctx):
                await self.handle(ctx)

        worker = troupe.Worker()
        worker.actor("a")(Actor)
        work = [{"id": 1, "actor": "a:1", "turns": [{"method": "m"}]}]
        started = await asyncio.gather(self.client.host(worker), self.accept(0, invocations=work))
        await until(lambda: self.started)
        return started

    async def start_pool_worker(self):
        started = await asyncio.gather(self.client.pool("p").serve(self.handle), self.accept(0, tasks=[{"token": 1}]))
        await until(lambda: self.started)
        return started

    async def test_a_worker_that_a_node_has_drained_goes_to_the_next_endpoint(self):
        self.proceed.set()
        for start in (self.start_host, self.start_pool_worker):
            self.streams.clear()
            service, old = await start()
            # A node ends a drained stream only after its results.
            await until(lambda old=old: old.received.results)
            node = self.client._connection.node
            with self.assertLogs("troupe") as logs:
                old.responses.put_nowait(None)
                await self.accept(1)
                await until(lambda: "reconnected" in logs.output[-1] if logs.output else False)
            self.assertNotIn("Error", "".join(logs.output))
            self.assertEqual(self.client._connection.node, 1 - node)
            await service.stop(0)
            await service.wait()

    async def test_the_new_stream_knows_of_the_handlers_on_the_old_one(self):
        _, old = await self.start_host()
        self.token.write_text("1")
        await until(lambda: self.streams[-1] is not old and self.streams[1].received.HasField("open"))
        self.assertEqual((self.streams[1].received.leftover, old.received.drain), (1, False))
        new = await self.accept(1)
        await until(lambda: old.received.drain)
        self.proceed.set()
        await until(lambda: old.received.results and not new.received.leftover)
        self.assertEqual((old.received.results[0].turns[0].code, new.received.drain), (troupe.Code.OK, False))

    async def test_the_new_stream_learns_of_a_message_that_the_old_one_starts_later(self):
        _, old = await self.start_host()
        self.token.write_text("1")
        new = await self.accept(1)
        await until(lambda: old.received.drain)
        late = {"id": 2, "instance": 2, "actor": "a:2", "turns": [{"method": "m", "message_id": "late"}]}
        old.responses.put_nowait({"invocations": [late]})
        await until(lambda: new.received.leftover_messages == ["late"])
        self.proceed.set()
        await until(lambda: new.received.ended_messages == ["late"])

    async def test_stopping_drains_a_stream_that_is_being_opened_and_waits_for_the_old_one(self):
        service, old = await self.start_pool_worker()
        self.token.write_text("1")
        await until(lambda: len(self.streams) == 2)
        stopping = asyncio.create_task(service.stop())
        await until(lambda: old.received.drain)
        new = await self.accept(1)
        await until(lambda: new.received.drain)
        new.responses.put_nowait(None)
        await until(lambda: service._stream is None)
        self.proceed.set()
        await until(lambda: old.received.results)
        self.assertEqual((old.received.results[0].code, stopping.done()), (troupe.Code.OK, False))
        old.responses.put_nowait(None)
        await stopping

    async def test_the_number_of_draining_streams_is_bounded(self):
        self.enterContext(mock.patch("troupe._streams._MAX_DRAINING_STREAMS", 1))
        _, old = await self.start_pool_worker()
        self.token.write_text("1")
        await self.accept(1, tasks=[{"token": 2}])
        await until(lambda: old.received.drain)
        self.token.write_text("2")
        await asyncio.sleep(0.2)
        self.assertEqual((len(self.streams), len(self.started)), (2, 1))
        old.responses.put_nowait(None)
        await until(lambda: len(self.streams) == 3 and len(self.started) == 2)
        self.assertEqual([each.cancelled for each in self.started], [True, False])


def random_value(source, depth=0):
    """Mostly JSON, with some of all that is not."""
    kind = source.randrange(6 if depth > 3 else 10)
    if kind >= 6:
        items = [random_value(source, depth + 1) for _ in range(source.randrange(4))]
        keys = ["", "a", "7", "é", "a.b", "\0"] * 5 + [7, None, 1.5, True, "\ud83d"]
        return items if kind < 8 else {source.choice(keys): each for each in items}
    if source.random() < 0.1:
        return source.choice(
            [{1}, bytearray(b"x"), math.nan, -math.inf, "\ud83d\ude00", datetime.time.min, 10**5000, 1j]
        )
    text = "".join(chr(source.choice([0, 34, 92, 0x7F, 0x2028, 0xFFFF, 0x1F600])) for _ in range(source.randrange(4)))
    integer = source.randint(-2, 2) + source.choice([0, 1 << 53, -(1 << 63), 1 << 64, 10**40])
    return [
        None,
        source.random() < 0.5,
        text,
        integer,
        source.uniform(-1, 1) * 10.0 ** source.randint(-300, 300),
        source.choice([-0.0, 1.0, 1e16, 5e-324]),
    ][kind]


class ValueTest(Hosting):
    async def store(self, value):
        """Returns the turn that puts the value into the state."""
        self.value = value
        self.invoke(1, "put")
        return (await self.result()).turns[0]

    async def asyncSetUp(self):
        class Actor:
            async def put(_, ctx):
                ctx.state["v"] = self.value

            async def get(_, ctx):
                self.value = ctx.state["v"]

            async def take(_, ctx, argument):
                pass

        await super().asyncSetUp()
        self.enterContext(mock.patch.object(logging.getLogger("troupe"), "disabled", True))
        await self.host(Actor)

    async def test_a_value_reads_back_as_it_was_written_or_is_refused(self):
        async def echo(requests, _):
            return actor_pb2.Reply(json=requests[-1].json)

        self.serve("Ask", actor_pb2.Call, echo)
        source, accepted = random.Random(48), 0
        for _ in range(200):
            value = random_value(source)
            turn = await self.store(value)
            if turn.code:
                self.assertRegex(turn.error, r"^state\.v")
                with self.assertRaisesRegex(troupe.InvalidArgumentError, "^argument"):
                    await self.client.actor("a").ask("echo", value)
                continue
            self.invoke(1, "get", state_json=turn.state_json)
            self.value = None
            await self.result()
            # Unlike ==, this tells 1 from 1.0 and True.
            self.assertEqual(repr(self.value), repr(value))
            self.assertEqual(repr(await self.client.actor("a").ask("echo", value)), repr(value))
            accepted += 1
        self.assertTrue(100 < accepted < 190, accepted)

    async def test_an_error_names_the_field(self):
        cycle, deep = [], []
        cycle.append(cycle)
        for _ in range(510):
            deep = [deep]
        self.assertEqual((await self.store(deep)).error, "")
        for value, error in (
            ({7: 1}, r"state.v\[7\] has a key of type int"),
            ({"tags": [1, 2, {3}]}, r"state.v.tags\[2\] is of type set"),
            (b"x", "state.v is of type bytes"),
            (datetime.date.min, "state.v is of type date"),
            (cycle, r"state.v\[0\] refers to a value that contains it"),
            ([deep], r"state.v\[0\].* more than 512 levels"),
        ):
            self.assertRegex((await self.store(value)).error, error)

    async def test_an_argument_is_not_changed_by_decoding(self):
        for text in ("NaN", "1e999", '{"a":1,"a":2}', "[" * 100_000 + "]" * 100_000):
            self.invoke(1, {"method": "take", "json": text})
            self.assertEqual((await self.result()).turns[0].code, troupe.Code.INVALID_ARGUMENT, text[:20])

    async def test_what_a_node_would_change_is_not_sent(self):
        pool = self.client.state_pool("p")
        for field, call in (
            ("value", lambda: self.client.set("k", None)),
            ("key", lambda: self.client.get(3)),
            ("data", lambda: self.client.publish("t", "\ud83d")),
            ("data", lambda: self.client.topic("t").append(None)),
            (r"tasks\[1\]", lambda: self.client.pool("p").submit_all([b"", None])),
            (r"a.wei\[0\]", lambda: pool.update({"a.wei": [20000000000000000001]})),
            ("n", lambda: pool.update({"n": troupe.Add(-(1 << 63) - 1)})),
            ("a path", lambda: pool.update({7: 1})),
        ):
            with self.assertRaisesRegex(troupe.InvalidArgumentError, f"^{field} "):
                await call()

    async def test_an_increment_beyond_64_bits_is_an_invalid_argument(self) -> None:
        for by in (1 << 63, -(1 << 63) - 1):
            with self.assertRaisesRegex(troupe.InvalidArgumentError, "^by ") as raised:
                await self.client.increment("k", by)
            # A program may catch the error that protobuf would raise.
            self.assertIsInstance(raised.exception, ValueError)
            with self.assertRaisesRegex(troupe.InvalidArgumentError, "^by "):
                troupe.txn.increment("k", by)
        for by in ((1 << 63) - 1, -(1 << 63)):
            self.assertEqual(troupe.txn.increment("k", by).increment.by, by)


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

        self.enterContext(mock.patch("troupe._host._BATCH_TIME", 60))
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
