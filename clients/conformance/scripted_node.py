"""A node whose replies to reads and to workers a scenario scripts, on the transport of the SDK under test."""

import asyncio
import concurrent.futures
import contextlib
import json
import threading
from collections.abc import Iterator
from typing import Any

import grpc
import websockets.exceptions
import websockets.server
from google.protobuf import json_format
from google.protobuf.message import Message
from sdk_profile import SDK

from troupe.actor.v1 import host_pb2
from troupe.kv.v1 import kv_pb2

REQUESTS = {"List": kv_pb2.ListRequest, "Scan": kv_pb2.ScanRequest, "BatchGet": kv_pb2.BatchGetRequest,
            "GetLimits": kv_pb2.GetLimitsRequest, "Host": host_pb2.HostRequest}
# A response, the error that ends the call, or STAY_OPEN, which waits for `end_open_call`.
Step = Message | grpc.StatusCode | None
STAY_OPEN = None


class ScriptedNode(grpc.GenericRpcHandler):
    """Each call gets the next list of steps, and the last list repeats. Use it as a context manager.

    A Host call stays open after its steps, and its further requests are recorded too.
    """

    def __init__(self, *calls: list[Step]) -> None:
        self._calls = calls
        self._cleanup = contextlib.ExitStack()
        self.requests: list[Message] = []
        # Set when the client cancels a call that has stayed open.
        self.cancelled = threading.Event()
        self._ending: concurrent.futures.Future[grpc.StatusCode] = concurrent.futures.Future()

    def __enter__(self) -> "ScriptedNode":
        port = self._start_grpc() if SDK.transport == "grpc" else self._start_websocket()
        self.address = f"127.0.0.1:{port}"
        return self

    def __exit__(self, *_: object) -> None:
        if not self._ending.done():
            self.end_open_call(grpc.StatusCode.UNAVAILABLE)
        self._cleanup.close()

    def end_open_call(self, code: grpc.StatusCode) -> None:
        self._ending.set_result(code)

    def _steps(self, request: Message) -> list[Step]:
        self.requests.append(request)
        return self._calls[min(len(self.requests), len(self._calls)) - 1]

    def _start_grpc(self) -> int:
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), handlers=[self])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self._cleanup.callback(lambda: server.stop(None).wait())
        return port

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler | None:
        name = handler_call_details.method.rpartition("/")[2]
        if name == "Session":
            return grpc.stream_stream_rpc_method_handler(self._serve_session, kv_pb2.SessionRequest.FromString)
        if name == "Host":
            return grpc.stream_stream_rpc_method_handler(self._serve_host, REQUESTS[name].FromString)
        if name in REQUESTS:
            return grpc.unary_stream_rpc_method_handler(self._serve_call, REQUESTS[name].FromString)
        return None

    def _serve_call(self, request: Message, context: grpc.ServicerContext) -> Iterator[bytes]:
        steps = self._steps(request)
        if STAY_OPEN in steps:
            context.add_callback(self.cancelled.set)
        for step in steps:
            if isinstance(step, Message):
                yield step.SerializeToString()
            else:
                context.abort(step or self._ending.result(), "scripted")

    def _serve_host(self, requests: Iterator[Message], context: grpc.ServicerContext) -> Iterator[bytes]:
        yield from self._serve_call(next(requests), context)
        for request in requests:
            self.requests.append(request)

    def _serve_session(self, requests: Iterator[Any], _: grpc.ServicerContext) -> Iterator[bytes]:
        for request in requests:
            answers = [{"id": call.id, "batch_get": self._steps(call.batch_get)[0]} for call in request.calls]
            yield kv_pb2.SessionResponse(answers=answers).SerializeToString()

    def _start_websocket(self) -> int:
        async def start() -> websockets.server.WebSocketServer:
            return await websockets.server.serve(self._serve_socket, "127.0.0.1", 0, subprotocols=["troupe.v1"],
                                                 close_timeout=0.1)

        async def stop() -> None:
            server.close()
            await server.wait_closed()

        loop = self._cleanup.enter_context(contextlib.closing(asyncio.new_event_loop()))
        server = loop.run_until_complete(start())
        thread = threading.Thread(target=loop.run_forever, daemon=True)
        thread.start()
        self._cleanup.callback(thread.join)
        self._cleanup.callback(loop.call_soon_threadsafe, loop.stop)
        self._cleanup.callback(lambda: asyncio.run_coroutine_threadsafe(stop(), loop).result())
        return server.sockets[0].getsockname()[1]

    async def _serve_socket(self, socket: websockets.server.WebSocketServerProtocol) -> None:
        async def answer(frame: dict[str, Any]) -> None:
            name = frame["method"].rpartition("/")[2]
            request = json_format.ParseDict(frame["message"], REQUESTS[name]())
            for step in self._steps(request) + ([] if name == "Host" else [grpc.StatusCode.OK]):
                if isinstance(step, Message):
                    message = json_format.MessageToDict(step, preserving_proto_field_name=True)
                    await socket.send(json.dumps({"id": frame["id"], "message": message}))
                else:
                    code = step or await asyncio.to_thread(self._ending.result)
                    status = {"code": code.value[0], "message": "scripted"}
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
