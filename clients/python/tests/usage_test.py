"""Programs outside the usual pattern of one lasting client with a few calls at a time, against a scripted node."""

import asyncio
import gc
import importlib.util
import itertools
import math
import os
import pathlib
import socket
import sys
import tempfile
import textwrap
import unittest
from unittest import mock

import grpc
import troupe
from sdk_test import SDK, ScriptedNode, fail, until
from session_test import STREAMED, LedNode, SessionNode, error
from troupe import _key_calls, _relay, _session, _sockets
from troupe._connection import Connection
from troupe._proto import coordination_pb2, durable_topics_pb2, kv_pb2, state_pools_pb2, virtual_pb2

# An encoded response of grpc.health.v1.
SERVING = b"\x08\x01"


class Programs(SessionNode):
    """A blocking client runs in a process of its own, because it would block the scripted node."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.methods["Check"] = grpc.unary_unary_rpc_method_handler(mock.AsyncMock(return_value=SERVING))

    async def output_of(self, program: str, directory: str | None = None) -> str:
        environment = {**os.environ, "TROUPE_ENDPOINT": self.endpoint, "PYTHONPATH": str(SDK.absolute())}
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-B", "-c", textwrap.dedent(program)),
            cwd=directory,
            env=environment,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
        )
        try:
            output, errors = await asyncio.wait_for(process.communicate(), 30)
        except TimeoutError:
            process.kill()
            await process.wait()
            raise
        self.assertEqual(process.returncode, 0, errors.decode())
        return output.decode().strip()

    def serve_always(self, name: str, response) -> None:
        self.methods[name] = grpc.unary_unary_rpc_method_handler(
            mock.AsyncMock(return_value=response.SerializeToString())
        )


@unittest.skipUnless(_sockets.SUPPORTED, "the sockets of a channel cannot be found")
class DroppedClientTest(Programs):
    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.serve_always("DeleteTopic", durable_topics_pb2.DeleteTopicResponse(deleted=True))
        self.mark = next(_sockets.marks)
        self.enterContext(mock.patch.object(_sockets, "marks", itertools.repeat(self.mark)))
        # On a busy machine, the stream would be cancelled instead of ended.
        self.enterContext(mock.patch.object(_session, "_CLOSING_TIME", 30))
        # Neither of these may be what closes the connection.
        self.enterContext(mock.patch.object(_session, "_MAX_IDLE_TIME", 3600))
        gc.disable()
        self.addCleanup(gc.enable)

    async def used_client(self) -> troupe.AsyncClient:
        self.scripts[b"missing"] = error(troupe.Code.NOT_FOUND)
        client = troupe.AsyncClient(self.endpoint)
        await client.get("missing")
        # Lets the stream's write finish. Old releases of gRPC keep a call in a cycle if a write was cancelled.
        await client.topic("t").delete()
        return client

    async def test_a_dropped_client_closes_its_stream_and_its_connection(self) -> None:
        client = await self.used_client()
        self.assertTrue(_sockets.find(self.mark))
        del client
        await until(lambda: self.ended and not _sockets.find(self.mark))

    async def test_a_handle_keeps_the_connection_until_it_is_dropped_too(self) -> None:
        client = await self.used_client()
        topic, sockets = client.topic("t"), _sockets.find(self.mark)
        del client
        await until(lambda: self.ended)
        self.assertEqual((await topic.delete(), _sockets.find(self.mark)), (True, sockets))
        del topic
        await until(lambda: not _sockets.find(self.mark))

    async def test_a_client_that_uses_a_relay_after_a_fork_closes_its_channel_there(self) -> None:
        self.enterContext(mock.patch.object(Connection, "_channel_type", _relay.RelayedChannel))
        await self.client.set("k", "v")
        relay = _relay._relays[asyncio.get_running_loop()]
        send = self.enterContext(mock.patch.object(relay, "send", wraps=relay.send))
        await self.used_client()
        await until(lambda: any(call.args[1] == "close" for call in send.call_args_list))

    async def test_a_loop_of_blocking_clients_leaves_no_files_open(self) -> None:
        program = """
            import gc, os, time, troupe
            troupe._session._MAX_IDLE_TIME = 3600
            kept = troupe.Client()
            kept.get("k")
            before = len(os.listdir("/proc/self/fd"))
            print(sum(troupe.Client().get("k").version for _ in range(20)))
            while len(os.listdir("/proc/self/fd")) > before:
                gc.collect()
                time.sleep(0.01)
        """
        self.assertEqual(await self.output_of(program), str(20 * STREAMED))


class Firewall:
    """Passes connections on to an endpoint until `drops` is set, and then discards their bytes."""

    def __init__(self, endpoint: str) -> None:
        self._target = endpoint.split(":")
        self.drops = False

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        node_reader, node_writer = await asyncio.open_connection(*self._target)
        await asyncio.gather(self._copy(reader, node_writer), self._copy(node_reader, writer), return_exceptions=True)

    async def _copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while data := await reader.read(1 << 16):
                if not self.drops:
                    writer.write(data)
        finally:
            writer.close()


class StaleConnectionTest(Programs):
    """Only the call's timeout can make the client leave the first endpoint, because the fixed limits are lifted."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.enterContext(mock.patch("troupe._liveness._MAX_SILENT_TICKS", 1000))
        self.enterContext(mock.patch("troupe._session._MAX_SILENT_TICKS", 1000))
        self.enterContext(mock.patch("troupe._session_keeper._OPENING_TIME", 1000))
        self.enterContext(mock.patch("troupe._connection._ATTEMPT_TIMEOUT", 1000))
        self.serve_always("BatchGet", kv_pb2.BatchGetResponse(results=[{}]))
        self.firewall = Firewall(self.endpoint)
        server = await asyncio.start_server(self.firewall.serve, "127.0.0.1")
        self.addCleanup(server.close)
        endpoints = [f"127.0.0.1:{server.sockets[0].getsockname()[1]}", self.endpoint]
        self.client = await self.enterAsyncContext(troupe.AsyncClient(endpoints, spread=False, timeout=30))
        await self.client.get_many(["k"])

    async def test_a_write_that_must_open_a_stream_succeeds_at_the_second_endpoint(self) -> None:
        self.firewall.drops = True
        self.assertEqual(await self.client.set("k", "v", timeout=3), STREAMED)

    async def test_a_write_in_an_open_stream_succeeds_at_the_second_endpoint(self) -> None:
        await self.client.set("k", "v")
        self.firewall.drops = True
        self.assertEqual(await self.client.set("k", "v", timeout=3), STREAMED)

    async def test_a_unary_call_succeeds_at_the_second_endpoint(self) -> None:
        self.serve_always("Grant", coordination_pb2.GrantLeaseResponse(lease=7, ttl_ms=60_000))
        self.firewall.drops = True
        self.assertEqual((await self.client.lease(60, timeout=3)).id, 7)

    async def test_a_slow_call_stays_with_an_endpoint_that_answers(self) -> None:
        with self.assertRaises(troupe.UnknownOutcomeError):
            await self.client.set("held", "v", timeout=2)
        self.assertEqual(len(self.calls), 1)


class BurstTest(Programs):
    async def test_the_timers_do_not_grow_with_the_number_of_waiting_calls(self) -> None:
        checks = self.methods["Check"].unary_unary
        self.enterContext(mock.patch("troupe._connection._ATTEMPT_TIMEOUT", 0.3))
        await self.hold(1000)
        loop, before = asyncio.get_running_loop(), checks.call_count
        with mock.patch.object(loop, "call_at", wraps=loop.call_at) as call_at:
            while checks.call_count < before + 3:
                await asyncio.sleep(0.1)
        self.assertLess(call_at.call_count, 1000)


class BurstAtLeaderTest(LedNode):
    async def test_calls_at_a_busy_leader_do_not_wake_up_until_it_falls_silent(self) -> None:
        async def keep_the_leader_busy(seconds: float) -> None:
            end = loop.time() + seconds
            while loop.time() < end:
                await self.client.set("k", "v")

        # As in a burst, the answers must arrive on the stream in which the calls wait.
        self.enterContext(mock.patch.object(_session, "_SLOW_CALL_TIME", math.inf))
        loop = asyncio.get_running_loop()
        stuck = asyncio.gather(*(self.client.set("stuck", "v") for _ in range(100)))
        self.addCleanup(stuck.cancel)
        wait = _session.StreamedCall.wait
        with mock.patch.object(_session.StreamedCall, "wait", autospec=True, side_effect=wait) as waits:
            await keep_the_leader_busy(6 * _key_calls._LEADER_PATIENCE)
        self.assertLessEqual(sum(each.args[0].request.key == b"stuck" for each in waits.call_args_list), 400)
        self.assertEqual(set(await stuck), {STREAMED})
        # They have gone to the endpoint because of the silence, and not in the last second before their deadline.
        self.assertGreater(min(each.timeout_ms for each in self.calls if each.set.key == b"stuck"), 1000)


class BlockingIteratorTest(Programs):
    async def test_each_iterator_turns_to_the_event_loop_for_pages_and_not_for_items(self) -> None:
        async def scan(*_):
            yield kv_pb2.ScanResponse(entries=items).SerializeToString()

        items, names = [{}] * 100, ["a"] * 100
        records = [{"sequence": each} for each in range(1, 101)]
        self.methods["Scan"] = grpc.unary_stream_rpc_method_handler(scan)
        self.serve_always("List", kv_pb2.ListResponse(entries=items))
        self.serve_always("ListStateKeys", state_pools_pb2.ListStateKeysResponse(keys=names))
        self.serve_always("ListVirtualActors", virtual_pb2.ListVirtualActorsResponse(actors=names))
        self.serve_always("ListDeadLetters", virtual_pb2.ListDeadLettersResponse(dead_letters=items))
        self.serve_always("ListRuns", virtual_pb2.ListRunsResponse(runs=[{"status": "RUNNING"}] * 100))
        self.serve_always("Fetch", durable_topics_pb2.FetchResponse(messages=records, next=101, cursor=1))
        self.serve_always("CommitCursor", durable_topics_pb2.CommitCursorResponse())
        program = """
            import itertools, troupe
            from unittest import mock
            client = troupe.Client()
            for items in (
                client.list(), client.scan(), client.state_pool("p").keys(), client.list_actors("t"),
                client.dead_letters("t"), client.actor("t:a").dead_letters(), client.list_runs("w"),
                client.topic("t").consume("c"),
            ):
                with mock.patch.object(troupe._sync, "run", wraps=troupe._sync.run) as run:
                    print(len(list(itertools.islice(items, 100))), run.call_count)
        """
        self.assertEqual((await self.output_of(program)).splitlines(), ["100 1"] * 8)


class PrefetchTest(ScriptedNode):
    """The listing has four pages of one key each."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.requests = self.serve("List", kv_pb2.ListRequest, self.answer)
        self.listing = self.client.list()

    async def answer(self, requests, _) -> kv_pb2.ListResponse:
        page = int(requests[-1].page_token or 0)
        return kv_pb2.ListResponse(entries=[{"key": b"%d" % page}], next_page_token=str(page + 1) if page < 3 else "")

    async def keys(self, count: int) -> list[bytes]:
        return [(await anext(self.listing)).key for _ in range(count)]

    async def test_a_reader_of_the_first_page_causes_one_call(self) -> None:
        self.assertEqual(await self.keys(1), [b"0"])
        self.assertEqual((len(self.requests), self.client._connection._tasks), (1, set()))

    async def test_later_pages_are_fetched_ahead_and_only_once(self) -> None:
        self.assertEqual(await self.keys(2), [b"0", b"1"])
        await until(lambda: len(self.requests) == 3)
        self.assertEqual([each.key async for each in self.listing], [b"2", b"3"])
        self.assertEqual([each.page_token for each in self.requests], ["", "1", "2", "3"])

    async def test_leaving_the_listing_cancels_the_call_for_the_next_page(self) -> None:
        async def hold_the_third(requests, context) -> kv_pb2.ListResponse:
            if requests[-1].page_token == "2":
                held.append(context)
                await asyncio.Event().wait()
            return await self.answer(requests, context)

        held, self.listing = [], self.client.list(timeout=3600)
        self.serve("List", kv_pb2.ListRequest, hold_the_third)
        await self.keys(2)
        await until(lambda: held)
        await self.listing.aclose()
        await until(lambda: not self.client._connection._tasks)

    async def test_an_outage_that_has_ended_before_the_reader_asks_does_not_fail_the_listing(self) -> None:
        async def refuse_the_third(requests, context) -> kv_pb2.ListResponse:
            if requests[-1].page_token == "2":
                await fail(context, "RESOURCE_EXHAUSTED")
            return await self.answer(requests, context)

        refused = self.serve("List", kv_pb2.ListRequest, refuse_the_third)
        await self.keys(2)
        await until(lambda: len(refused) == 3 and not self.client._connection._tasks)
        self.serve("List", kv_pb2.ListRequest, self.answer)
        self.assertEqual(await self.keys(2), [b"2", b"3"])

    async def test_a_closed_listing_has_no_more_items_and_can_be_closed_again(self) -> None:
        await self.keys(1)
        for _ in range(2):
            await self.listing.aclose()
            self.assertEqual([each async for each in self.listing], [])

    async def test_closing_the_client_ends_the_listing(self) -> None:
        await self.keys(2)
        await self.client.close()
        with self.assertRaises(troupe.ClosedError):
            await self.keys(2)


@unittest.skipUnless(importlib.util.find_spec("freezegun"), "it needs freezegun, which check.sh installs")
class FrozenClockTest(Programs):
    def unused_endpoint(self) -> str:
        unused = self.enterContext(socket.socket())
        unused.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{unused.getsockname()[1]}"

    async def test_blocking_calls_work_and_time_out(self) -> None:
        self.serve_always("BatchGet", kv_pb2.BatchGetResponse(results=[{}]))
        program = f"""
            import freezegun, troupe
            for date in ("2020-01-01", "2120-01-01"):
                with freezegun.freeze_time(date), troupe.Client() as client:
                    print(client.set("k", "v"), client.get_many(["k"]))
                    for each in (client, troupe.Client("{self.unused_endpoint()}")):
                        try:
                            each.set("held", "v", timeout=0.5)
                        except troupe.TroupeError as error:
                            print(type(error).__name__)
        """
        expected = [f"{STREAMED} [None]", "UnknownOutcomeError", "UnavailableError"]
        self.assertEqual((await self.output_of(program)).splitlines(), 2 * expected)

    async def test_a_call_in_a_frozen_event_loop_works_or_names_the_clock(self) -> None:
        program = f"""
            import asyncio, freezegun, troupe
            async def main():
                print(await troupe.AsyncClient().set("k", "v"))
                try:
                    await troupe.AsyncClient("{self.unused_endpoint()}").get("k")
                except troupe.UnavailableError as error:
                    print(error)
            with freezegun.freeze_time("2020-01-01"):
                asyncio.run(main())
        """
        self.assertRegex(await self.output_of(program), f"^{STREAMED}\nno node answers.*clock.*real_asyncio=True")


class GeneratedStubsTest(Programs):
    async def test_stubs_in_the_current_directory_can_be_imported_beside_the_sdk(self) -> None:
        directory = self.enterContext(tempfile.TemporaryDirectory())
        package = pathlib.Path(directory, "troupe/cluster/v1")
        package.mkdir(parents=True)
        (package / "cluster_pb2.py").write_text("NAME = 'generated'")
        program = """
            import troupe
            from troupe.cluster.v1 import cluster_pb2
            print(cluster_pb2.NAME, troupe.Client().set("k", "v"))
        """
        self.assertEqual(await self.output_of(program, directory), f"generated {STREAMED}")


if __name__ == "__main__":
    unittest.main()
