"""A node whose replies to reads, sets and workers a scenario scripts, on the transport of the SDK under test."""

import asyncio
import concurrent.futures
import contextlib
import json
import queue
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

import grpc
import node
import websockets.exceptions
import websockets.server
from google.protobuf import json_format
from google.protobuf.message import Message
from sdk_profile import SDK
from standard.health.v1 import health_pb2

from troupe.actor.v1 import host_pb2
from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import kv_pb2
from troupe.messaging.v1 import durable_topics_pb2

REQUESTS = {"List": kv_pb2.ListRequest, "Scan": kv_pb2.ScanRequest, "BatchGet": kv_pb2.BatchGetRequest,
            "GetLimits": kv_pb2.GetLimitsRequest, "Host": host_pb2.HostRequest, "Set": kv_pb2.SetRequest,
            "Check": health_pb2.HealthCheckRequest, "Append": durable_topics_pb2.AppendRequest}
# A response, the error that ends the call, a pause in seconds, or STAY_OPEN, which waits for `end_open_call`.
Step = Message | grpc.StatusCode | float | None
STAY_OPEN = None


def details_of(code: grpc.StatusCode) -> list[str]:
    """RESOURCE_EXHAUSTED stands for overload: nothing was done, and a retry may succeed."""
    names = ["troupe.kv.v1.NotApplied", "google.rpc.RetryInfo"] if code == grpc.StatusCode.RESOURCE_EXHAUSTED else []
    return ["type.googleapis.com/" + name for name in names]


def encode_status(code: grpc.StatusCode) -> bytes:
    details = [{"type_url": url} for url in details_of(code)]
    return peer_pb2.StatusDetails(code=code.value[0], message="scripted", details=details).SerializeToString()


@contextlib.contextmanager
def serve_websocket(serve: Callable[[websockets.server.WebSocketServerProtocol], Awaitable[None]]) -> Iterator[int]:
    """Runs a server in a thread of its own, and gives its port."""

    async def start() -> websockets.server.WebSocketServer:
        return await websockets.server.serve(serve, "127.0.0.1", 0, subprotocols=["troupe.v1"], close_timeout=0.1,
                                             compression=None)

    async def stop() -> None:
        server.close()
        await server.wait_closed()

    with contextlib.ExitStack() as cleanup:
        loop = cleanup.enter_context(contextlib.closing(asyncio.new_event_loop()))
        server = loop.run_until_complete(start())
        thread = threading.Thread(target=loop.run_forever, daemon=True)
        thread.start()
        cleanup.callback(thread.join)
        cleanup.callback(loop.call_soon_threadsafe, loop.stop)
        cleanup.callback(lambda: asyncio.run_coroutine_threadsafe(stop(), loop).result())
        yield server.sockets[0].getsockname()[1]


class ScriptedNode(grpc.GenericRpcHandler):
    """Each call gets the next list of steps, and the last list repeats. Use it as a context manager.

    A Host call stays open after its steps, and its further requests are recorded too. A method that is not in
    REQUESTS is UNIMPLEMENTED.
    """

    def __init__(self, *calls: list[Step]) -> None:
        self._calls = calls
        self._cleanup = contextlib.ExitStack()
        self.requests: list[Message] = []
        # The seconds that the node was given for each call that has a deadline.
        self.timeouts: list[float] = []
        # Whether it reaches a majority. Health checks are neither scripted nor recorded.
        self.serving = True
        self.has_sessions = True
        # If they are set, each answer in a session comes with them.
        self.routes: kv_pb2.Routes | None = None
        # Set when the client cancels a call that has stayed open.
        self.cancelled = threading.Event()
        self._ending: concurrent.futures.Future[grpc.StatusCode] = concurrent.futures.Future()

    def __enter__(self) -> "ScriptedNode":
        if SDK.transport == "grpc":
            port = self._start_grpc()
        else:
            port = self._cleanup.enter_context(serve_websocket(self._serve_socket))
        self.address = f"127.0.0.1:{port}"
        return self

    def __exit__(self, *_: object) -> None:
        if not self._ending.done():
            self.end_open_call(grpc.StatusCode.UNAVAILABLE)
        self._cleanup.close()

    def end_open_call(self, code: grpc.StatusCode) -> None:
        self._ending.set_result(code)

    def await_turns(self, count: int) -> list[host_pb2.InvocationResult.Turn]:
        """The first turn's result for so many invocations, in the order of their IDs."""
        def results() -> list[host_pb2.InvocationResult]:
            return sorted((each for request in list(self.requests) for each in request.results), key=lambda r: r.id)

        node.wait_until("all turns have ended", lambda: len(results()) == count)
        return [each.turns[0] for each in results()]

    def _steps(self, request: Message, timeout: float | None = None) -> list[Step]:
        if isinstance(request, health_pb2.HealthCheckRequest):
            return [health_pb2.HealthCheckResponse(status="SERVING" if self.serving else "NOT_SERVING")]
        # The Go SDK sends this to see whether a node is frozen.
        if isinstance(request, kv_pb2.GetLimitsRequest):
            return [kv_pb2.GetLimitsResponse()]
        if timeout is not None:
            self.timeouts.append(timeout)
        self.requests.append(request)
        return self._calls[min(len(self.requests), len(self._calls)) - 1]

    def _start_grpc(self) -> int:
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), handlers=[self])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self._cleanup.callback(lambda: server.stop(None).wait())
        return port

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler | None:
        name = handler_call_details.method.rpartition("/")[2]
        if name == "Session" and self.has_sessions:
            return grpc.stream_stream_rpc_method_handler(self._serve_session, kv_pb2.SessionRequest.FromString)
        if name == "Host":
            return grpc.stream_stream_rpc_method_handler(self._serve_host, REQUESTS[name].FromString)
        if name in REQUESTS:
            return grpc.unary_stream_rpc_method_handler(self._serve_call, REQUESTS[name].FromString)
        return None

    def _serve_call(self, request: Message, context: grpc.ServicerContext) -> Iterator[bytes]:
        steps = self._steps(request, context.time_remaining())
        if STAY_OPEN in steps:
            context.add_callback(self.cancelled.set)
        for step in steps:
            if isinstance(step, Message):
                yield step.SerializeToString()
            elif isinstance(step, float):
                time.sleep(step)
            else:
                code = step or self._ending.result()
                if details_of(code):
                    context.set_trailing_metadata([("grpc-status-details-bin", encode_status(code))])
                context.abort(code, "scripted")

    def _serve_host(self, requests: Iterator[Message], context: grpc.ServicerContext) -> Iterator[bytes]:
        yield from self._serve_call(next(requests), context)
        for request in requests:
            self.requests.append(request)

    def _serve_session(self, requests: Iterator[Any], _: grpc.ServicerContext) -> Iterator[bytes]:
        """Each call has a thread, so that its pauses do not hold up the others."""
        responses: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()

        def answer(call: Any, steps: list[Step]) -> None:
            response = kv_pb2.SessionResponse(answers=[self._answer(call, steps)], routes=self.routes)
            responses.put(response.SerializeToString())

        def receive() -> None:
            with contextlib.suppress(grpc.RpcError):  # the client has gone
                for call in (call for request in requests for call in request.calls):
                    if call.HasField("cancel"):
                        self.cancelled.set()
                    else:
                        threading.Thread(target=answer, args=(call, self._steps_of_call(call)), daemon=True).start()
            responses.put(None)

        threading.Thread(target=receive, daemon=True).start()
        return iter(responses.get, None)

    def _steps_of_call(self, call: Any) -> list[Step]:
        if kind := call.WhichOneof("request"):
            return self._steps(getattr(call, kind), call.timeout_ms / 1000)
        # A client sends a call without a request to get the routes.
        return [grpc.StatusCode.INVALID_ARGUMENT]

    def _answer(self, call: Any, steps: list[Step]) -> dict[str, Any]:
        *pauses, last = steps
        time.sleep(sum(pauses))
        if isinstance(last, Message):
            return {"id": call.id, call.WhichOneof("request"): last}
        return {"id": call.id, "error": encode_status(last or self._ending.result())}

    async def _serve_socket(self, socket: websockets.server.WebSocketServerProtocol) -> None:
        async def answer(frame: dict[str, Any]) -> None:
            name = frame["method"].rpartition("/")[2]
            timeout = frame["timeout_ms"] / 1000 if "timeout_ms" in frame else None
            steps: list[Step] = [grpc.StatusCode.UNIMPLEMENTED]
            if name in REQUESTS:
                steps = self._steps(json_format.ParseDict(frame["message"], REQUESTS[name]()), timeout)
            for step in steps + ([] if name == "Host" else [grpc.StatusCode.OK]):
                if isinstance(step, Message):
                    message = json_format.MessageToDict(step, preserving_proto_field_name=True)
                    await socket.send(json.dumps({"id": frame["id"], "message": message}))
                elif isinstance(step, float):
                    await asyncio.sleep(step)
                else:
                    code = step or await asyncio.to_thread(self._ending.result)
                    details = [{"@type": url} for url in details_of(code)]
                    status = {"code": code.value[0], "message": "scripted", "details": details}
                    return await socket.send(json.dumps({"id": frame["id"], "status": status}))

        try:
            async with asyncio.TaskGroup() as calls:
                async for frame in (json.loads(text) async for text in socket):
                    if "hello" in frame:
                        await socket.send(json.dumps({"hello": {"node": "scripted"}}))
                    elif "cancel" in frame:
                        self.cancelled.set()
                    elif "method" in frame:
                        calls.create_task(answer(frame))
                    elif "message" in frame:
                        self.requests.append(json_format.ParseDict(frame["message"], host_pb2.HostRequest()))
        except* websockets.exceptions.ConnectionClosed:
            pass  # the driver has gone
