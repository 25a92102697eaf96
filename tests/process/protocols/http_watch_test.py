"""Watches as server-sent events, read by Python's HTTP client and by curl."""

import base64
import http.client
import json
import socket
import subprocess
import time

import claims
import node
from https_client import HttpsCase, samples
from troupe.kv.v1 import kv_pb2

MAX_WATCHES = 32


class Events:
    """An open response of /api/v1/watch."""

    def __init__(self, test, connection, query, **headers):
        test.addCleanup(connection.close)
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
        connection.request("GET", "/api/v1/watch?" + query, headers=headers)
        self.response = connection.getresponse()
        self.close = self.response.close  # With "Connection: close", the response owns the socket.
        test.addCleanup(self.close)
        test.assertEqual((self.response.status, self.response.headers["Content-Type"]), (200, "text/event-stream"))
        self.cursor = None

    def next(self):
        """The name and data of the next event, or None at the end of the stream."""
        fields = {}
        deadline = time.monotonic() + node.DEADLINE
        for line in self.response:
            assert time.monotonic() < deadline, "only progress messages came"
            if line != b"\n":
                name, value = line.decode().rstrip("\n").split(": ", 1)
                assert name not in fields, (name, fields)
                fields[name] = value
                continue
            self.cursor = fields.get("id", self.cursor)
            if "event" in fields:
                return fields["event"], json.loads(fields["data"])
            fields = {}
        return None

    def change(self):
        name, data = self.next()
        assert name == "change", (name, data)
        return data["type"], base64.b64decode(data["key"]), base64.b64decode(data["value"])

    def synced(self):
        event = self.next()
        assert event == ("synced", {}), event
        return self


def put(to, key, value=b"", **fields):
    return to.kv.Set(kv_pb2.SetRequest(key=key, value=value, **fields), timeout=node.DEADLINE)


class HttpWatchTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=2")

    def watch(self, query, **headers):
        return Events(self, http.client.HTTPConnection(self.n1.http_address, timeout=node.DEADLINE), query, **headers)

    def refusal(self, query, **headers):
        """The status and the error code of a request that must not open a stream."""
        path = "/api/v1/watch?" + query
        self.assertNotEqual(self.n1.http(path, "HEAD", **headers)[0], 200, query)
        status, _, body = self.n1.http(path, **headers)
        return status, json.loads(body)["code"]

    def metric(self, name):
        return samples(self.n1.http("/metrics")[2])[name]

    def test_changes_follow_the_initial_state(self):
        put(self.n1, b"{a}/old", b"0")
        prefix = self.watch("prefix=%7Ba%7D/&initial_state=true")
        self.assertEqual(prefix.change(), ("PUT", b"{a}/old", b"0"))
        prefix.synced()
        odd = b"{a}/\0\xff\n\nid: x"
        key = self.watch("key=%7Ba%7D/%00%ff%0a%0aid:%20x&keys_only=true").synced()
        put(self.n1, b"other")
        put(self.n1, odd + b"longer")
        version = put(self.n1, odd, b"\n\ndata: \xfe", ttl_ms=1).version
        self.assertEqual([prefix.change() for _ in range(3)],
                         [("PUT", odd + b"longer", b""), ("PUT", odd, b"\n\ndata: \xfe"), ("EXPIRE", odd, b"")])
        _, data = key.next()
        self.assertEqual((base64.b64decode(data["key"]), data["value"], data["version"]), (odd, "", str(version)))
        self.assertEqual(self.metric("troupe_watchers"), 2)
        self.assertGreaterEqual(self.metric("troupe_watch_events_total"), 5)

    def test_only_the_last_event_of_a_transaction_has_an_id(self):
        events = self.watch("prefix=").synced()
        # These need several pieces of the response.
        keys = [b"{t}%03d" % i for i in range(500)]
        writes = [kv_pb2.TxnRequest.Operation(put=kv_pb2.TxnRequest.Put(key=key)) for key in keys]
        self.n1.kv.Txn(kv_pb2.TxnRequest(success=writes), timeout=node.DEADLINE)
        seen = [(events.change()[1], events.cursor) for _ in keys]
        self.assertEqual([key for key, _ in seen], keys)
        self.assertEqual({cursor for _, cursor in seen[:-1]}, {seen[0][1]})
        self.assertNotEqual(seen[-1][1], seen[0][1])

    def test_a_stop_ends_the_stream_and_the_last_id_resumes_it(self):
        events = self.watch("key=k").synced()
        first = events.cursor
        put(self.n1, b"k", b"1")
        self.assertEqual(events.change(), ("PUT", b"k", b"1"))
        self.assertEqual(self.n1.stop()[0], 0)
        self.assertIsNone(events.next())
        self.n1.start()
        put(self.n1, b"k", b"2")
        for query, headers, value in ((f"cursor={first}", {}, b"1"),
                                      (f"cursor={first}", {"Last-Event-ID": events.cursor}, b"2")):
            resumed = self.watch("key=k&" + query, **headers)
            name, data = next(event for event in iter(resumed.next, None) if event[0] != "synced")
            self.assertEqual((name, base64.b64decode(data["value"])), ("change", value))

    def test_a_reader_that_pauses_misses_nothing_until_it_is_beyond_the_history(self):
        self.n1 = self.start_node("--shards=64", name="narrow")  # each retains 8 MiB
        events = self.watch("key=k").synced()
        values = [bytes([i]) * (1 << 20) for i in range(40)]
        for value in values[:6]:
            put(self.n1, b"k", value)
        self.assertTrue([events.change()[2] for _ in range(6)] == values[:6])
        for value in values:
            put(self.n1, b"k", value)
        *changes, (name, error) = iter(events.next, None)
        self.assertEqual((name, error["code"]), ("error", "OUT_OF_RANGE"))
        self.assertLess(len(changes), 12, "the node kept too much for this reader")
        self.assertTrue([base64.b64decode(data["value"]) for _, data in changes] == values[:len(changes)])
        self.assertEqual(self.refusal("key=k", Last_Event_ID=events.cursor), (410, "OUT_OF_RANGE"))

    def test_bad_requests_get_a_status(self):
        for query in ("", "key=", "key=a&prefix=a", "prefix=a&prefix=b", "prefix=&initial_state=1", "prefix=&limit=1",
                      "key=a&cursor=junk", "key=" + "k" * 4097):
            self.assertEqual(self.refusal(query), (400, "INVALID_ARGUMENT"), query)
        self.assertEqual(self.refusal("prefix=", Sec_Fetch_Site="cross-site"), (403, "PERMISSION_DENIED"))
        self.assertEqual(self.n1.http("/api/v1/watch?prefix=", "HEAD")[::2], (200, b""))
        node.wait_until("no watch is left", lambda: self.metric("troupe_watchers") == 0)

    def test_watches_leave_connections_for_other_requests(self):
        watches = [self.watch("prefix=").synced() for _ in range(MAX_WATCHES)]
        status, headers, _ = self.n1.http("/api/v1/watch?prefix=", "HEAD")
        self.assertEqual((status, headers["Retry-After"]), (429, "1"))
        for path in ("/readyz", "/api/v1/stream"):
            self.assertEqual(self.n1.http(path, "HEAD")[0], 200, path)
        for events in watches:
            events.close()
        node.wait_until("the closed watches are freed", lambda: self.metric("troupe_watchers") == 0)
        self.watch("prefix=").synced()


class HttpsWatchTest(HttpsCase):
    def test_a_watch_needs_the_read_permission_for_as_long_as_it_lasts(self):
        self.start()
        token = self.user("alice", "--read=app/", "--write=*", "--monitor")
        self.assertEqual(self.https("/api/v1/watch?prefix=app/")[0], 401)
        for query in ("prefix=", "prefix=app", "key=other", "key=app/a&prefix=", "prefix=app/&prefix="):
            self.assertEqual(self.https("/api/v1/watch?" + query, token=token)[0], 403, query)
        command = ["curl", "--silent", "--no-buffer", "--noproxy", "*", "--max-time", str(node.DEADLINE),
                   "--cacert", self.cert_file("ca.crt"), "--oauth2-bearer", token, self.url + "/api/v1/watch?key=app/a"]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as curl:
            self.addCleanup(curl.kill)
            self.assertIn(b"event: synced\n", curl.stdout)
            events = Events(self, self.connection(), "prefix=app/", Authorization="Bearer " + token).synced()
            put(self.n1, b"app/b", bytes(1 << 20))
            self.assertTrue(events.change() == ("PUT", b"app/b", bytes(1 << 20)))
            self.admin(self.n1, "auth", "user", "revoke", "alice", "--role=alice")
            name, error = events.next()
            self.assertEqual((name, error["code"], events.next()), ("error", "PERMISSION_DENIED", None))
            self.assertIn(b'event: error\ndata: {"error":"user alice may not read', curl.stdout.read())
        self.assertEqual(curl.returncode, 0)


if __name__ == "__main__":
    claims.main()
