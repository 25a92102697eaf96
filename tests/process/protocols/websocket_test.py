"""The WebSocket endpoint: calls, streams, flow control, bad frames, limits, origins, TLS and a graceful stop."""

import base64
import http.client
import json
import signal
import socket

import claims
import node
from https_client import HttpsCase, samples
from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import kv_pb2
from websocket_client import KV, PUBSUB, WATCH, WebSocket, b64
from websockets.frames import Frame, Opcode

INVALID_ARGUMENT, DEADLINE_EXCEEDED, NOT_FOUND, PERMISSION_DENIED, RESOURCE_EXHAUSTED = 3, 4, 5, 7, 8
FAILED_PRECONDITION, UNIMPLEMENTED, UNAVAILABLE, UNAUTHENTICATED = 9, 12, 14, 16
WHO_AM_I = "/troupe.auth.v1.AuthService/WhoAmI"
HEALTH = "/grpc.health.v1.Health/Check"
POOLS = "/troupe.messaging.v1.WorkerPoolService/"
NOT_APPLIED = {"@type": "type.googleapis.com/troupe.kv.v1.NotApplied"}
KEY = {"key": b64(b"a")}
MAX_CALLS = 1024
WINDOW = 256 << 10


class WebSocketCase(node.NodeTest):
    def start(self, *flags, **options):
        self.n1 = self.start_node("--shards=2", *flags, **options)

    def open(self, **options):
        return WebSocket(self, self.n1.http_address, **options)

    def connect(self):
        return self.open().hello()

    def metric(self, name):
        return samples(self.n1.http("/metrics")[2])["troupe_websocket_" + name]

    def await_metric(self, name, value):
        node.wait_until(f"{name} is {value}", lambda: self.metric(name) == value)


class CallsTest(WebSocketCase):
    def test_calls_have_their_responses_and_error_details(self):
        self.start()
        ws = self.open()
        ws.send({"hello": {}}, {"id": 7, "method": KV + "Set", "message": {**KEY, "value": "Yg==", "newer": 1}})
        self.assertEqual(ws.receive(), {"hello": {"node": "n1"}})
        version = ws.receive(7)["message"]["version"]
        ws.ids = iter(range(8, 100))
        stored = self.n1.kv.Get(kv_pb2.GetRequest(key=b"a"), timeout=node.DEADLINE)
        self.assertEqual((stored.value, str(stored.version)), (b"b", version))
        self.assertEqual(ws.ok(KV + "Get", KEY)["value"], "Yg==")
        self.assertEqual(ws.ok(HEALTH), {"status": "SERVING"})

        status = ws.call(KV + "Set", {**KEY, "condition": {"version": str(int(version) + 1)}})["status"]
        self.assertEqual(status["code"], FAILED_PRECONDITION)
        self.assertEqual([(each["@type"], each["version"]) for each in status["details"]],
                         [("type.googleapis.com/troupe.kv.v1.KeyState", version)])
        self.assertEqual(ws.call(KV + "Get", {"key": b64(b"\xff\xfe")})["status"]["code"], NOT_FOUND)

        for message in ({"key": "not base64!"}, {"key": 5}, [], "text", {"ttl_ms": "é" * 5000}):
            status = ws.call(KV + "Set", message)["status"]
            self.assertEqual(status["code"], INVALID_ARGUMENT, message)
            self.assertRegex(status["message"], r"^the message is not a valid troupe.kv.v1.SetRequest: .{1,200}$")
        for method in ("", "/x/y", "/troupe.internal.v1.PeerService/Identify", "/troupe.internal.v1.LinkService/Raft"):
            self.assertEqual(ws.call(method)["status"]["code"], UNIMPLEMENTED, method)
        self.assertEqual(ws.next_frame(), {})
        self.assertEqual((self.metric("connections"), self.metric("open_calls"), self.metric("calls_total")),
                         (1, 0, 14))

    def test_large_requests_and_many_large_responses_pass(self):
        self.start("--memory=512MiB")
        ws = self.connect()
        value = b64(bytes(range(256)) * 4096)
        ws.ok(PUBSUB + "Publish", {"messages": 2 * [{"topic": "t", "data": b64(bytes((1 << 20) - 100))}]})
        ws.ok(KV + "Set", {**KEY, "value": value})
        # More than the connection's budget, if they all began at once.
        calls = [ws.start(KV + "Get", KEY) for _ in range(24)]
        for call in calls:
            self.assertTrue(ws.receive(call).get("message", {}).get("value") == value, call)
        status = ws.call(KV + "Set", {**KEY, "value": b64(bytes((4 << 20) + 1))})["status"]
        self.assertEqual(status["code"], RESOURCE_EXHAUSTED, status)

    def test_streams_end_by_themselves_by_cancel_and_by_deadline(self):
        self.start()
        ws = self.connect()
        cancelled, kept = ws.watch(b""), ws.watch(b"")
        ws.send({"id": cancelled, "cancel": True}, {"id": cancelled, "taken": 99, "message": {}})
        ws.ok(KV + "Set", KEY)
        self.assertEqual(ws.await_field(kept, "events")["events"][0]["key"], KEY["key"])
        self.assertFalse([frame for frame in ws.by_call[cancelled] if "events" in frame["message"]])

        scan = ws.start(KV + "Scan")
        self.assertEqual(ws.await_field(scan, "entries")["entries"][0]["key"], KEY["key"])
        self.assertEqual(ws.await_status(scan), {"code": 0})
        self.assertEqual(ws.await_status(ws.start(WATCH, KEY, timeout_ms=100))["code"], DEADLINE_EXCEEDED)

        ended, broken = ws.subscribe("t"), ws.subscribe("t")
        ws.send({"id": ended, "end": True}, {"id": broken, "message": {"acks": 1}})
        self.assertEqual((ws.await_status(ended)["code"], ws.await_status(broken)["code"]), (0, INVALID_ARGUMENT))

        ws.subscribe("t")
        self.assertEqual(self.metric("open_calls"), 2)
        ws.socket.close()
        self.await_metric("connections", 0)
        page = samples(self.n1.http("/metrics")[2])
        self.assertEqual(page["troupe_websocket_open_calls"], 0)
        other = self.connect()
        node.wait_until("the subscription has ended", lambda: other.ok(PUBSUB + "ListSubscriptions") == {})

    def test_a_slow_subscriber_gets_a_gap_notice_and_holds_up_no_other(self):
        self.start()
        ws = self.connect()
        slow, fast = ws.start(PUBSUB + "Subscribe", {"open": {"pattern": "t"}}), next(ws.ids)
        ws.send({"id": fast, "method": PUBSUB + "Subscribe", "message": {"open": {"pattern": "t"}}})
        taken = {slow: 0, fast: 0}

        def take(call):
            message = ws.receive(call)["message"]
            taken[call] += 1
            ws.send({"id": call, "taken": taken[call], "message": {}})
            return message

        for call in (slow, fast):
            while "opened" not in take(call):
                pass
        count, data = 128, b64(bytes(64 << 10))
        for i in range(count):
            ws.ok(PUBSUB + "Publish", {"messages": [{"topic": "t", "data": data, "id": str(i)}]})
            while not (message := take(fast)):
                pass
            self.assertEqual((message.get("gap"), [each["id"] for each in message["messages"]]), (None, [str(i)]))
            ws.send({"id": slow, "message": {}})
        sizes = [len(json.dumps(frame, separators=(",", ":"))) for frame in ws.by_call[slow]]
        self.assertTrue(sum(sizes[:-1]) < WINDOW <= sum(sizes), sizes)
        self.assertGreater(self.metric("queued_bytes"), 0)

        received = dropped = 0
        while received + dropped < count:
            message = take(slow)
            received += len(message.get("messages", []))
            dropped += int(message.get("gap", {}).get("dropped", 0))
        self.assertEqual(received + dropped, count)
        self.assertGreater(dropped, 0)

    def test_a_graceful_stop_answers_calls_in_flight_and_ends_streams(self):
        self.start(slow_disk=True)
        ws, silent = self.connect(), self.open()
        streams = ws.watch(b"other"), ws.subscribe("t")
        self.n1.hold_syncs()
        write = ws.start(KV + "Set", {**KEY, "value": b64(b"in flight")})
        node.wait_until("the write is in the log", lambda: self.n1.has_in_hand(b"in flight"))
        self.n1.disconnect()
        self.n1.send(signal.SIGTERM)
        self.assertEqual([ws.await_status(call)["code"] for call in streams], [UNAVAILABLE, UNAVAILABLE])
        self.assertEqual(ws.call(KV + "Get", KEY)["status"],
                         {"code": UNAVAILABLE, "message": "this node is stopping; nothing was done",
                          "details": [NOT_APPLIED]})
        self.n1.release_syncs()
        self.assertEqual(ws.receive(write)["status"], {"code": 0})
        self.assertEqual((ws.await_close().code, silent.await_close().code, self.n1.wait()), (1001, 1001, 0))


class GuardsTest(WebSocketCase):
    def test_a_malformed_message_is_not_taken_for_another_write(self) -> None:
        self.start()
        ws = self.connect()
        states, document = "/troupe.messaging.v1.StatePoolService/", '{"players":{"ann":1}}'
        ws.ok(states + "CreateStatePool", {"pool": "p", "initial_json": document})
        for path in (["players", None], [None], [[]], {}):
            with self.subTest(path=path):
                reply = ws.call(states + "UpdateState", {"pool": "p", "operations": [{"path": path, "remove": True}]})
                self.assertEqual(reply["status"]["code"], INVALID_ARGUMENT)
                self.assertIn('"path" must', reply["status"]["message"])
        put = {"success": [{"put": KEY}]}
        for fields in ({"compare": [None]}, {"compare": [[]]}, {"request_id": []},
                       {"compare": [{**KEY, "version": 0, "relation": "not_equal"}]},
                       {"failure": [{"put": {**KEY, "ttl_ms": 1, "ttlMs": 2}}]}):
            with self.subTest(fields):
                self.assertEqual(ws.call(KV + "Txn", {**put, **fields})["status"]["code"], INVALID_ARGUMENT)
        self.assertEqual(ws.ok(states + "GetState", {"pool": "p"})["json"], document)
        self.assertEqual(ws.call(KV + "Get", KEY)["status"]["code"], NOT_FOUND)
        for relation in ("NOT_EQUAL", 1):
            compare = [{**KEY, "version": 1 << 60, "relation": relation}]
            reply = ws.ok(KV + "Txn", {**put, "compare": compare, "failure": None, "newer": [None]})
            self.assertTrue(reply["succeeded"])

    def test_half_a_surrogate_pair_fails_only_its_call(self) -> None:
        self.start()
        ws = self.connect()
        for text in ("\ud83d", "\ude00", "\ud83d\ud83d\ude00", "\\\ud83dx"):
            status = ws.call(HEALTH, {"service": text})["status"]
            self.assertEqual(status["code"], INVALID_ARGUMENT)
            self.assertIn("half a surrogate pair", status["message"])
        stream = ws.start(PUBSUB + "Subscribe")
        ws.send({"id": stream, "message": {"open": {"pattern": "\ud83d"}}})
        self.assertEqual(ws.await_status(stream)["code"], INVALID_ARGUMENT)
        ws.ok(HEALTH, {"newer": "\U0001f600 \\ud83d"})
        ws.send(rb'{"id":99,"x":"\ud83d","message":' + b"[" * 100_000)
        self.assertEqual(ws.await_close().code, 1009)

    def test_a_bad_frame_closes_only_its_connection(self):
        self.start()
        bystander = self.connect()
        get = {"id": 1, "method": KV + "Get", "message": KEY}
        subscribe = {"id": 1, "method": PUBSUB + "Subscribe"}
        cases = [
            (1007, [b"{"]), (1007, [b'{"id": "\xff"}']), (1007, [b""]),
            (1002, [[]]), (1002, [{"hello": {}}]), (1002, [{"method": KV + "Get"}]), (1002, [{"id": 1, "end": True}]),
            (1002, [get, get]), (1002, [subscribe, {"id": 1, "taken": 50}]),
            (1002, [{**get, "method": WATCH}, {"id": 1, "message": KEY}]),
            *((1002, [{**get, "id": wrong}]) for wrong in (0, -1, 1.5, "1", 2 ** 53 + 1)),
            *((1002, [{**get, name: []}]) for name in ("method", "timeout_ms", "traceparent", "end", "taken")),
            (1009, [b'{"id":1,"message":' + b"[" * 100_000]), (1009, [{**get, "message": {"x": [0] * 250_000}}]),
        ]
        for code, frames in cases:
            ws = self.connect()
            ws.send(*frames)
            self.assertEqual(ws.await_close().code, code, str(frames)[:100])
        raw = [
            (1003, Frame(Opcode.BINARY, b"{}").serialize(mask=True)),
            (1002, Frame(Opcode.TEXT, b"{}").serialize(mask=False)),
            (1002, Frame(Opcode.CONT, b"{}").serialize(mask=True)),
            (1002, b"\x89\xfe\x01\x00mask"),  # a ping of 256 bytes
            (1009, b"\x81\xff" + ((6 << 20) + 1).to_bytes(8, "big") + b"mask{"),
            (1009, b"".join(
                Frame(opcode, b" " * (1 << 20), fin=False).serialize(mask=True)
                for opcode in [Opcode.TEXT] + 6 * [Opcode.CONT])),
        ]
        for code, data in raw:
            ws = self.connect()
            ws.socket.sendall(data)
            self.assertEqual(ws.await_close().code, code, data[:20])
        early = [(1002, get), (1002, {}), (1002, {"hello": {"token": 1}}), (1009, {"hello": {"token": "x" * 20_000}})]
        for code, frame in early:
            ws = self.open()
            ws.send(frame)
            self.assertEqual(ws.await_close().code, code, str(frame)[:100])
        self.assertEqual(self.metric('rejected_total{reason="protocol"}'), len(cases) + len(raw) + len(early))

        # Fragments with a ping between them are valid, and so is a close by the client.
        text = json.dumps({"id": 1, "method": HEALTH}).encode()
        bystander.protocol.send_text(text[:9], fin=False)
        bystander.protocol.send_ping(b"ping")
        bystander.protocol.send_continuation(text[9:], fin=True)
        bystander.flush()
        self.assertEqual(bystander.receive(1)["status"], {"code": 0})
        self.assertEqual(self.metric('rejected_total{reason="protocol"}'), len(cases) + len(raw) + len(early))
        bystander.protocol.send_close(1000)
        bystander.flush()
        self.assertEqual(bystander.await_close().code, 1000)

    def test_the_handshake_checks_origin_host_and_subprotocol(self):
        self.start("--websocket-origins=https://app.example.com")
        for origin in (None, "http://" + self.n1.http_address, "https://app.example.com"):
            self.open(origin=origin).hello()
        others = ("null", "http://app.example.com", "https://app.example.com:444", "https://app.example.com.example")
        for origin in others:
            response = self.open(origin=origin).response
            self.assertEqual(response.status_code, 403, origin)
            self.assertIn(b"--websocket-origins", response.body)
        self.assertEqual(self.metric('rejected_total{reason="origin"}'), len(others))
        self.assertEqual(self.open(origin="http://rebound.example", Host="rebound.example").response.status_code, 403)
        self.assertIn(b"troupe.v1", self.open(subprotocols=["troupe.v2"]).response.body)
        self.assertEqual(self.open(subprotocols=["troupe.v2", "troupe.v1"]).hello().protocol.subprotocol, "troupe.v1")
        self.assertEqual(self.open(**{"Sec-WebSocket-Key": "c2hvcnQ="}).response.status_code, 400)
        self.assertEqual(self.open(**{"Sec-WebSocket-Version": "8"}).response.status_code, 426)
        plain = http.client.HTTPConnection(self.n1.http_address, timeout=node.DEADLINE)
        plain.request("GET", "/v1/rpc")
        response = plain.getresponse()
        self.assertEqual((response.status, response.will_close), (426, True))

    def test_connections_have_their_own_limits(self):
        self.start(descriptors=800)
        anonymous = [self.open() for _ in range(26)]
        self.assertEqual(anonymous[0].await_close().code, 1013)
        admitted = [ws.hello() for ws in anonymous[1:]] + [self.connect() for _ in range(75)]
        response = self.open().response
        self.assertEqual((response.status_code, response.headers["Retry-After"]), (503, "1"))
        self.assertEqual((self.n1.http("/readyz")[0], self.metric("connections")), (200, 100))
        admitted.pop().socket.close()
        self.await_metric("connections", 99)
        for ws in [*admitted, self.connect()]:
            ws.ok(HEALTH)

    def test_a_connection_has_a_limit_on_calls(self):
        self.start()
        ws = self.connect()
        calls = [ws.start(WATCH, KEY) for _ in range(MAX_CALLS)]
        status = ws.call(HEALTH)["status"]
        self.assertEqual((status["code"], sorted(status["details"], key=lambda each: each["@type"])), (
            RESOURCE_EXHAUSTED, [{"@type": "type.googleapis.com/google.rpc.RetryInfo", "retry_delay": "0.100s"},
                                 NOT_APPLIED]))
        self.connect().ok(HEALTH)
        ws.send({"id": calls[0], "cancel": True})
        ws.ok(HEALTH)

    def test_cancelled_reads_give_their_places_back(self):
        self.start()
        ws = self.connect()
        ws.ok(KV + "Set", KEY)
        for call in (next(ws.ids) for _ in range(100)):
            ws.send({"id": call, "method": KV + "Get", "message": KEY}, *[{"id": call, "cancel": True}] * 2)
        ws.ok(KV + "Get", KEY)
        self.await_metric("open_calls", 0)

    def test_a_worker_that_has_ended_behind_a_full_window_loses_its_tasks(self):
        self.start()
        frozen, other = self.connect(), self.connect()
        stream = frozen.start(POOLS + "Work", {"open": {"pool": "jobs"}})
        frozen.await_field(stream, "opened")
        other.start(POOLS + "Submit", {"pool": "jobs", "tasks": [{"data": b64(bytes(WINDOW))}]})
        frozen.await_field(stream, "tasks")
        node.wait_until("a heartbeat waits for the window", lambda: self.metric("queued_bytes") > 0)
        frozen.send({"id": stream, "message": {"results": "not a list"}})
        successor = other.start(POOLS + "Work", {"open": {"pool": "jobs"}})
        self.assertEqual(len(other.await_field(successor, "tasks")["tasks"]), 1)
        # The stream of the first worker is still open, with its status.
        frozen.send({"id": stream, "taken": 2})
        self.assertEqual(frozen.await_status(stream)["code"], INVALID_ARGUMENT)

    @claims.timed
    def test_a_client_that_does_not_read_is_bounded_and_does_not_delay_a_stop(self):
        # The bound is that of 16 concurrent reads, and a read counts as one of them for only 200 ms.
        self.start()
        ws = self.connect()
        ws.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        ws.ok(KV + "Set", {**KEY, "value": b64(bytes(1 << 20))})
        for _ in range(200):
            ws.start(KV + "Get", KEY)
        self.await_metric("calls_total", 201)
        node.wait_until("responses queue up", lambda: self.metric("queued_bytes") > 2 << 20)
        self.connect().ok(KV + "Get", KEY)
        self.assertLess(self.metric("queued_bytes"), 24 << 20)
        self.assertEqual(self.n1.stop()[0], 0)


class SecureTest(HttpsCase):
    def open(self, certificate=None, **options):
        return WebSocket(self, self.address, tls=self.context(certificate), **options)

    def assert_rejected(self, ws, **hello):
        ws.send({"hello": hello}, {"id": 1, "method": KV + "Set", "message": {"key": b64(b"app/rejected")}})
        self.assertEqual(ws.receive()["status"]["code"], UNAUTHENTICATED)
        self.assertEqual((ws.await_close().code, list(ws.by_call[1])), (1008, []))

    def test_only_a_token_or_a_certificate_authenticates(self):
        self.start("--websocket-origins=*")
        token = self.user("alice", "--read=app/", "--write=app/")
        self.assertEqual(WebSocket(self, self.address).response.status_code, 403)
        self.assert_rejected(self.open())
        self.assert_rejected(self.open(), token=token[:-4] + "AAAA")
        self.assert_rejected(self.open(origin=self.url, Cookie="__Host-troupe-token=" + token))
        self.assert_rejected(self.open("admin", origin="https://any.example"))
        self.n1.await_log(r"audit.*GET /v1/rpc")

        for ws in (self.open(origin="https://any.example").hello(token=token), self.open("alice").hello()):
            self.assertEqual(ws.ok(WHO_AM_I)["user"], "alice")
            value = b64(bytes(range(256)) * 4096)
            ws.ok(KV + "Set", {"key": b64(b"app/a"), "value": value})
            self.assertTrue(ws.ok(KV + "Get", {"key": b64(b"app/a")})["value"] == value)
            self.assertEqual(ws.call(KV + "Get", {"key": b64(b"app/rejected")})["status"]["code"], NOT_FOUND)
            for method in (KV + "Get", WATCH, "/troupe.cluster.v1.ClusterService/GetStatus"):
                self.assertEqual(ws.call(method, KEY)["status"]["code"], PERMISSION_DENIED, method)
        session = ws.start(KV + "Session", {"calls": [{"id": "1", "get": KEY}]})
        error = base64.b64decode(ws.await_field(session, "answers")["answers"][0]["error"])
        self.assertEqual(peer_pb2.StatusDetails.FromString(error).code, PERMISSION_DENIED)

    def test_a_revocation_ends_streams_and_later_calls(self):
        self.start()
        ws = self.open().hello(token=self.user("alice", "--read=app/"))
        watch = ws.watch(b"app/")
        self.admin(self.n1, "auth", "user", "revoke", "alice", "--role=alice")
        self.assertEqual(ws.await_status(watch)["code"], PERMISSION_DENIED)
        self.assertEqual(ws.call(KV + "Get", {"key": b64(b"app/a")})["status"]["code"], PERMISSION_DENIED)

    def test_more_connections_than_https_allows_stay_until_a_graceful_stop(self):
        self.start()
        context = self.context("admin")
        sockets = [WebSocket(self, self.address, tls=context).hello() for _ in range(150)]
        self.assertEqual(self.https("/readyz")[0], 200)
        watches = [ws.watch(b"") for ws in sockets]
        self.assertEqual(self.n1.stop()[0], 0)
        for ws, watch in zip(sockets, watches, strict=True):
            self.assertEqual((ws.await_status(watch)["code"], ws.await_close().code), (UNAVAILABLE, 1001))


if __name__ == "__main__":
    claims.main()
