"""A blocking client of the subprotocol troupe.v1. The handshake and the framing are those of the websockets package."""

import base64
import collections
import itertools
import json
import socket
import time

import node
from websockets.client import ClientConnection
from websockets.frames import Close, Opcode
from websockets.uri import parse_uri

KV = "/troupe.kv.v1.KvService/"
PUBSUB = "/troupe.messaging.v1.PubSubService/"
WATCH = "/troupe.kv.v1.WatchService/Watch"


def b64(data):
    return base64.b64encode(data).decode()


class WebSocket:
    """`response` is the answer to the handshake, and `closed` the node's close frame once it has come."""

    def __init__(self, test, address, tls=None, origin=None, subprotocols=("troupe.v1",), **headers):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=node.DEADLINE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        test.addCleanup(self.socket.close)
        self.protocol = ClientConnection(parse_uri(f"ws://{address}/v1/rpc"), origin=origin,
                                         subprotocols=subprotocols, max_size=None)
        request = self.protocol.connect()
        for name, value in headers.items():
            request.headers.pop(name, None)
            request.headers[name] = value
        self.protocol.send_request(request)
        self.flush()
        self.events = collections.deque()
        self.by_call = collections.defaultdict(collections.deque)
        self.ids = itertools.count(1)
        self.closed = None
        self.response = self.next_event()

    def flush(self):
        self.socket.sendall(b"".join(self.protocol.data_to_send()))

    def next_event(self):
        while not self.events:
            data = self.socket.recv(1 << 18)
            assert data, "the connection ended without a close frame"
            self.protocol.receive_data(data)
            self.events.extend(self.protocol.events_received())
        return self.events.popleft()

    def send(self, *frames):
        for frame in frames:
            self.protocol.send_text(frame if isinstance(frame, bytes) else json.dumps(frame).encode())
        self.flush()

    def next_frame(self):
        """The next JSON frame, including heartbeats. None once the node has closed the connection."""
        while self.closed is None:
            event = self.next_event()
            if event.opcode == Opcode.TEXT:
                return json.loads(event.data)
            if event.opcode == Opcode.CLOSE:
                self.closed = Close.parse(event.data)
            elif event.opcode == Opcode.PING:
                self.flush()
        return None

    def receive(self, call=None):
        """The next frame of a call, or of the connection itself."""
        deadline = time.monotonic() + node.DEADLINE
        while not self.by_call[call]:
            frame = self.next_frame()
            assert frame is not None, self.closed
            assert time.monotonic() < deadline, f"no frame came for call {call}"
            if frame.keys() - {"next_bytes"}:
                self.by_call[frame.get("id")].append(frame)
        return self.by_call[call].popleft()

    def await_close(self, timeout=node.DEADLINE):
        deadline = time.monotonic() + timeout
        while (frame := self.next_frame()) is not None:
            assert time.monotonic() < deadline, "the connection stays open"
            if frame.keys() - {"next_bytes"}:
                self.by_call[frame.get("id")].append(frame)
        return self.closed

    def hello(self, **fields):
        assert self.response.status_code == 101, self.response
        self.send({"hello": fields})
        reply = self.receive()
        assert reply == {"hello": {"node": "n1"}}, reply
        return self

    def start(self, method, message=None, **fields):
        call = next(self.ids)
        self.send({"id": call, "method": method, "message": message, **fields})
        return call

    def call(self, method, message=None, **fields):
        return self.receive(self.start(method, message, **fields))

    def ok(self, method, message=None):
        reply = self.call(method, message)
        assert reply["status"] == {"code": 0}, reply
        return reply["message"]

    def await_field(self, call, field):
        """The next message of a stream that has this field."""
        deadline = time.monotonic() + node.DEADLINE
        while field not in (frame := self.receive(call)).get("message", {}):
            assert "status" not in frame and time.monotonic() < deadline, frame
        return frame["message"]

    def await_status(self, call):
        deadline = time.monotonic() + node.DEADLINE
        while "status" not in (frame := self.receive(call)):
            assert time.monotonic() < deadline, "the call does not end"
        return frame["status"]

    def watch(self, key, **fields):
        call = self.start(WATCH, {"key": b64(key), "prefix": True}, **fields)
        self.await_field(call, "synced")
        return call

    def subscribe(self, pattern):
        call = self.start(PUBSUB + "Subscribe", {"open": {"pattern": pattern}})
        self.await_field(call, "opened")
        return call
