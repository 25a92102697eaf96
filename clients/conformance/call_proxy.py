"""Proxies that show each call to a scenario first, and let the scenario answer in the place of the node."""

import asyncio
import concurrent.futures
import contextlib
import json
import queue
import threading
from collections.abc import Callable, Iterator
from typing import Any

import grpc
import node
import websockets.client
import websockets.exceptions
import websockets.server
from google.protobuf import descriptor_pool, json_format, symbol_database
from google.protobuf.message import Message
from scripted_node import serve_websocket
from sdk_profile import SDK

from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import kv_pb2

# Gets the path and the request of a unary call, or of a call in a session. Returns the error with which the call ends,
# or None to pass the call on.
Interceptor = Callable[[str, Message], peer_pb2.StatusDetails | None]
KV_SERVICE = "troupe.kv.v1.KvService"
SESSION = f"/{KV_SERVICE}/Session"
CODES = {code.value[0]: code for code in grpc.StatusCode}
LONGEST_CALL = 600.0


def status_of(code: grpc.StatusCode, *details: Message) -> peer_pb2.StatusDetails:
    status = peer_pb2.StatusDetails(code=code.value[0], message="intercepted")
    for detail in details:
        status.details.add().Pack(detail)
    return status


def new_request(path: str) -> Message | None:
    """An empty request of a unary method. None for a stream, and for a service whose stubs are not imported."""
    try:
        method = descriptor_pool.Default().FindMethodByName(path[1:].replace("/", "."))
    except KeyError:
        return None
    if method.client_streaming or method.server_streaming:
        return None
    return symbol_database.Default().GetSymbol(method.input_type.full_name)()


class GrpcProxy(grpc.GenericRpcHandler):
    """Use it as a context manager."""

    def __init__(self, target: node.Node, intercept: Interceptor) -> None:
        self._channel, self._intercept = target.channel, intercept
        self._server = grpc.server(concurrent.futures.ThreadPoolExecutor(64), handlers=[self],
                                   options=[("grpc.http2.max_ping_strikes", 0)])
        self.address = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"

    def __enter__(self) -> "GrpcProxy":
        self._server.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.stop(None).wait()

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler:
        path = handler_call_details.method
        serve = self._serve_session if path == SESSION else self._serve_call
        return grpc.stream_stream_rpc_method_handler(lambda requests, context: serve(path, requests, context))

    def _serve_call(self, path: str, requests: Iterator[bytes], context: grpc.ServicerContext) -> Iterator[bytes]:
        if (request := new_request(path)) is not None:
            request.ParseFromString(data := next(requests))
            if status := self._intercept(path, request):
                context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
                context.abort(CODES[status.code], status.message)
            requests = iter([data])
        call = self._open(path, requests, context)
        try:
            yield from call
        except grpc.RpcError:
            context.set_trailing_metadata(call.trailing_metadata())
            context.abort(call.code(), call.details())

    def _serve_session(self, path: str, requests: Iterator[bytes], context: grpc.ServicerContext) -> Iterator[bytes]:
        responses: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()

        def passes(call: Any) -> bool:
            kind = call.WhichOneof("request")
            if kind in (None, "cancel"):
                return True
            status = self._intercept(f"/{KV_SERVICE}/{kind.title().replace('_', '')}", getattr(call, kind))
            if status:
                answer = {"id": call.id, "error": status.SerializeToString()}
                responses.put(kv_pb2.SessionResponse(answers=[answer]).SerializeToString())
            return not status

        def passed_requests() -> Iterator[bytes]:
            with contextlib.suppress(grpc.RpcError):  # the client has gone
                for request in map(kv_pb2.SessionRequest.FromString, requests):
                    if calls := list(filter(passes, request.calls)):
                        yield kv_pb2.SessionRequest(calls=calls).SerializeToString()

        def receive() -> None:
            with contextlib.suppress(grpc.RpcError):
                for response in self._open(path, passed_requests(), context):
                    responses.put(response)
            responses.put(None)

        threading.Thread(target=receive, daemon=True).start()
        return iter(responses.get, None)

    def _open(self, path: str, requests: Iterator[bytes], context: grpc.ServicerContext) -> Any:
        call = self._channel.stream_stream(path)(requests, timeout=min(context.time_remaining(), LONGEST_CALL))
        context.add_callback(call.cancel)
        return call


class WebSocketProxy:
    """Use it as a context manager."""

    def __init__(self, target: node.Node, intercept: Interceptor) -> None:
        self._url, self._intercept = f"ws://{target.http_address}/v1/rpc", intercept
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> "WebSocketProxy":
        self.address = f"127.0.0.1:{self._cleanup.enter_context(serve_websocket(self._serve))}"
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    async def _serve(self, client: websockets.server.WebSocketServerProtocol) -> None:
        async def pass_responses() -> None:
            async for text in server:
                await client.send(text)
            await client.close()

        async def pass_requests() -> None:
            async for text in client:
                frame = json.loads(text)
                if status := await asyncio.to_thread(self._status_for, frame):
                    await client.send(json.dumps({"id": frame["id"], "status": json_format.MessageToDict(status)}))
                else:
                    await server.send(text)

        with contextlib.suppress(websockets.exceptions.ConnectionClosed):
            async with websockets.client.connect(self._url, subprotocols=["troupe.v1"], close_timeout=0.1) as server:
                responding = asyncio.create_task(pass_responses())
                try:
                    await pass_requests()
                finally:
                    responding.cancel()

    def _status_for(self, frame: dict[str, Any]) -> peer_pb2.StatusDetails | None:
        if "method" not in frame or (request := new_request(frame["method"])) is None:
            return None
        return self._intercept(frame["method"], json_format.ParseDict(frame.get("message") or {}, request))


# The one for the transport of the SDK under test.
CallProxy = GrpcProxy if SDK.transport == "grpc" else WebSocketProxy
