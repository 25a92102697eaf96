"""etcd's JSON gateway, on the port that it shares with gRPC."""

import base64
import hashlib
import http.client
import json
import socket

import claims
import etcd_api
import https_client
import node
from websocket_client import b64

KEY = b64(b"a")
REFUSED = 5


class GatewayCase(node.NodeTest):
    def connection(self, certificate=None):
        connection = http.client.HTTPConnection(self.n1.etcd_address, timeout=node.DEADLINE)
        self.addCleanup(connection.close)
        return connection

    def send(self, path, body, certificate=None, **headers):
        connection = self.connection(certificate)
        connection.request("POST", "/v3/" + path, body if isinstance(body, bytes) else json.dumps(body), headers)
        return connection.getresponse()

    def post(self, path, body, status=200, **options):
        response = self.send(path, body, **options)
        text = response.read()
        self.assertEqual(response.status, status, text)
        return json.loads(text)

    def watch(self, **options):
        stream = self.send("watch", {"create_request": {"key": KEY, "prev_kv": True}}, **options)
        self.assertTrue(json.loads(stream.readline())["result"]["created"])
        return stream


class GatewayTest(GatewayCase):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1")

    def test_the_routes_reach_the_methods_of_grpc(self):
        def get(path):
            return json.loads(https_client.plain(self.n1.etcd_address, path)[2])

        node.wait_until("the node is healthy", lambda: get("/health") == {"health": "true", "reason": ""})
        self.assertEqual(get("/version")["etcdcluster"], "3.6.0")
        self.assertEqual(self.post("maintenance/status", b"")["version"], "3.6.0")
        self.assertEqual(self.post("cluster/member/list", {})["members"][0]["clientURLs"],
                         ["http://" + self.n1.etcd_address])

        absent = {"key": KEY, "target": "CREATE", "createRevision": 0}
        create = {"compare": [absent], "success": [{"request_put": {"key": KEY, "value": b64(b"1")}}], "unknown": 1}
        self.assertTrue(self.post("kv/txn", create)["succeeded"])
        self.assertNotIn("succeeded", self.post("kv/txn", create))
        self.assertEqual(etcd_api.connect(self, self.n1).items(), {b"a": b"1"})
        self.assertEqual(self.post("kv/range", {"key": KEY})["kvs"], [
            {"key": KEY, "value": b64(b"1"), "create_revision": "2", "mod_revision": "2", "version": "1"}])
        self.assertEqual(self.post("kv/deleterange", {"key": KEY})["deleted"], "1")
        self.post("kv/compaction", {"revision": 3})

        for prefix in ("lease/", "kv/lease/"):
            self.post("lease/grant", {"ID": 7, "TTL": 600})
            renewals = self.send("lease/keepalive", b'{"ID":"7"} {"ID":8}\n')
            self.assertEqual([json.loads(line)["result"].get("TTL") for line in renewals], ["600", None])
            self.assertEqual(self.post(prefix + "timetolive", {"ID": 7})["grantedTTL"], "600")
            self.assertEqual(self.post(prefix + "leases", {})["leases"], [{"ID": "7"}])
            self.post(prefix + "revoke", {"ID": 7})

    def test_bad_requests_get_errors_in_etcds_form_and_change_nothing(self):
        text = "etcdserver: requested lease not found"
        self.assertEqual(self.post("kv/put", {"key": KEY, "lease": 1}, 404),
                         {"code": 5, "message": text, "error": text})
        self.assertEqual(self.post("auth/authenticate", {"name": "a", "password": "b"}, 400)["code"], 9)
        self.assertIn("troupe verify", self.post("maintenance/hash", {}, 501)["message"])
        self.post("kv/put", {"key": KEY}, 403, Origin="http://" + self.n1.etcd_address)
        self.assertEqual(https_client.plain(self.n1.etcd_address, "/v3/kv/put")[0], 405)
        self.assertEqual(self.post("kv/put", bytes((3 << 20) + 1), 400)["error"], "etcdserver: request is too large")
        nested = b'{"success":[{"request_txn":' * 5000 + b"{}" + b"}]}" * 5000
        for body in (b"{", b"1", b"\xff", b"{}{}", b'{"compare":[{"key":"?"}]}', nested):
            self.assertEqual(self.post("kv/txn", body, 400)["code"], 3)
        self.assertEqual(self.post("watch", b"{", 400)["error"]["code"], 3)
        self.assertEqual(self.post("kv/range", {"key": KEY})["header"]["revision"], "1")

    def test_a_watch_carries_large_events_and_does_not_hold_up_a_stop(self):
        stream = self.watch()
        for value in (b64(b"x" * 1_200_000), b64(b"small")):
            self.post("kv/put", {"key": KEY, "value": value})
            self.assertTrue(json.loads(stream.readline())["result"]["events"][0]["kv"]["value"] == value)
        self.assertEqual(self.n1.stop()[0], 0)

    def test_each_response_of_a_watch_is_one_chunk(self):
        raw = self.enterContext(self.watch()).fp
        self.assertEqual(raw.readline(), b"\r\n")  # the end of the first chunk

        def next_chunk():
            chunk = raw.read(int(raw.readline(), 16))
            self.assertEqual(raw.readline(), b"\r\n")
            return chunk

        # Together they exceed the sockets' buffers.
        sizes = [1, 30_000, *[1_200_000] * 5, 1]
        for size in sizes:
            self.post("kv/put", {"key": KEY, "value": b64(bytes(size))})
        events = []
        while len(events) < len(sizes):
            events += json.loads(next_chunk())["result"]["events"]
        self.assertEqual([len(base64.b64decode(event["kv"]["value"])) for event in events], sizes)
        self.assertEqual(self.n1.stop()[0], 0)
        self.assertIn("stopping", json.loads(next_chunk())["error"]["message"])
        self.assertEqual(next_chunk(), b"")

    def test_a_watch_over_http_1_0_has_no_chunks(self):
        body = json.dumps({"create_request": {"key": KEY}}).encode()
        with socket.create_connection(self.n1.etcd_address.split(":"), node.DEADLINE) as client:
            client.sendall(b"POST /v3/watch HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
            with http.client.HTTPResponse(client) as response:
                response.begin()
                self.assertFalse(response.chunked)
                self.assertTrue(json.loads(response.readline())["result"]["created"])

    def test_v3beta_is_v3(self):
        for path, status in [("kv/put", 200), ("auth/status", 200), ("maintenance/hash", 501)]:
            answer = https_client.plain(self.n1.etcd_address, "/v3beta/" + path, "POST", json.dumps({"key": KEY}))
            self.assertEqual(answer[0], status, path)
        self.assertEqual(self.post("kv/range", {"key": KEY})["count"], "1")

    def test_a_snapshot_is_a_stream_that_ends(self):
        self.post("kv/put", {"key": KEY, "value": b64(bytes(1 << 20))})
        lines = self.send("maintenance/snapshot", {}).read().splitlines()
        file = b"".join(base64.b64decode(json.loads(line)["result"]["blob"]) for line in lines)
        self.assertEqual(hashlib.sha256(file[:-32]).digest(), file[-32:])

    def test_a_lock_waits_and_a_client_that_hangs_up_leaves_the_queue(self):
        etcd = etcd_api.connect(self, self.n1)
        held = self.post("lock/lock", {"name": KEY})
        leaving, staying, last = waiters = [self.connection() for _ in range(3)]
        for count, waiter in enumerate(waiters, start=2):
            waiter.request("POST", "/v3/lock/lock", json.dumps({"name": KEY}))
            etcd.await_count(count)
        leaving.close()
        etcd.await_count(3)
        self.post("lock/unlock", {"key": held["key"]})
        self.assertIn(base64.b64decode(json.load(staying.getresponse())["key"]), etcd.items())
        self.assertIn("lease not found", self.post("lock/lock", {"name": KEY, "lease": 1}, 404)["error"])
        self.assertEqual(self.n1.stop()[0], 0)
        self.assertEqual(last.getresponse().status, 503)

    def test_an_election(self):
        observer = self.connection()
        observer.request("POST", "/v3/election/observe", json.dumps({"name": KEY}))
        leader = self.post("election/campaign", {"name": KEY, "value": b64(b"1")})["leader"]
        stream = observer.getresponse()
        self.post("election/proclaim", {"leader": leader, "value": b64(b"2")})
        for value in (b"1", b"2"):
            self.assertEqual(json.loads(stream.readline())["result"]["kv"]["value"], b64(value))
        self.assertEqual(self.post("election/leader", {"name": KEY})["kv"]["key"], leader["key"])
        self.post("election/resign", {"leader": leader})
        self.assertEqual(self.post("election/leader", {"name": KEY}, 500)["error"], "election: no leader")

    def test_more_watches_are_served_than_on_the_http_port(self):
        streams = [self.watch() for _ in range(50)]
        self.post("kv/put", {"key": KEY})
        for stream in streams:
            self.assertEqual(json.loads(stream.readline())["result"]["events"][0]["kv"]["key"], KEY)

    def test_a_first_byte_that_both_protocols_share_decides_nothing(self):
        for rest, expected in [(b"OST /v3/lease/leases HTTP/1.1\r\nHost: a\r\n\r\n", rb"HTTP/1.1 200"),
                               (b"RI * HTTP/2.0\r\n\r\nSM\r\n\r\n", rb"\A\0\0.\x04")]:  # a SETTINGS frame
            with socket.create_connection(self.n1.etcd_address.split(":"), node.DEADLINE) as client:
                client.sendall(b"P")
                self.post("lease/leases", {})  # the port reads that byte meanwhile
                client.sendall(rest)
                self.assertRegex(client.recv(100), expected)


class GatewayLimitTest(GatewayCase):
    def test_waiters_leave_connections_for_the_unlock(self):
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1", descriptors=512)  # enough for 64 connections
        held = self.post("lock/lock", {"name": KEY})
        for _ in range(48):
            self.connection().request("POST", "/v3/lock/lock", json.dumps({"name": KEY}))
        etcd_api.connect(self, self.n1).await_count(49)
        self.post("lock/lock", {"name": KEY}, 429)
        self.post("lock/unlock", {"key": held["key"]})


class GatewayTlsTest(https_client.HttpsCase, GatewayCase):
    def test_health_is_that_of_the_callers_keyspace(self):
        self.n1 = self.start_tls_node(etcd_api.LISTEN, "--shards=1")
        self.address = self.n1.etcd_address
        node.wait_until("a stranger's probe passes", lambda: self.https("/health", certificate="alice")[0] == 200)
        self.admin(self.n1, "keyspace", "create", "blue", "--quota=100kB")
        self.admin(self.n1, "auth", "user", "add", "alice", "--keyspace=blue")
        self.post("kv/put", {"key": KEY, "value": b64(bytes(100_000))}, certificate="alice")
        self.assertEqual([self.https("/health", certificate=name)[0] for name in ("alice", "admin", None)],
                         [503, 200, 200])

    def test_the_user_selects_the_keyspace_and_whether_it_may_write(self):
        self.n1 = self.start_tls_node(etcd_api.LISTEN, "--shards=1")
        self.address = self.n1.etcd_address
        self.admin(self.n1, "keyspace", "create", "blue")
        self.assertEqual(self.admin(self.n1, "auth", "user", "add", "alice", "--keyspace=blue"),
                         "OK  user alice, roles: none, keyspace: blue\n")
        self.admin(self.n1, "auth", "user", "add", "bob", "--keyspace=blue:read")
        for change in ("grant --keyspace=green", "revoke --keyspace=green", "revoke --keyspace=blue:read"):
            self.admin(self.n1, "auth", "user", *change.split(), "alice", code=REFUSED)
        self.assertEqual(self.admin(self.n1, "auth", "user", "list"),
                         "admin\tadmin\t0\t\nalice\t\t0\tblue\nbob\t\t0\tblue:read\n")
        password = self.admin(self.n1, "auth", "token", "create", "bob").strip()
        token = self.post("auth/authenticate", {"name": "bob", "password": password})["token"]

        stream = self.watch(Authorization=token)
        self.post("kv/put", {"key": KEY}, certificate="alice")
        self.assertIn("events", json.loads(stream.readline())["result"])
        self.assertEqual(etcd_api.connect(self, self.n1, token=token).items(), {b"a": b""})
        self.assertNotIn("kvs", self.post("kv/range", {"key": KEY}, certificate="admin"))
        self.post("kv/put", {"key": KEY}, 403, Authorization=token)
        self.post("kv/range", {"key": KEY}, 401, Authorization="wrong")
        self.assertEqual(self.post("kv/range", {"key": KEY}, 400)["error"], "etcdserver: user name is empty")
        in_plaintext = https_client.plain(self.address, "/v3/lease/leases", "POST", "{}", Authorization=token)
        self.assertIn(in_plaintext[0], (400, 401))
        # curl offers both protocols.
        self.assertIn(b"etcdserver", self.curl("--http2", f"https://{self.address}/version").stdout)

        self.admin(self.n1, "auth", "user", "revoke", "bob", "--keyspace=blue:read")
        self.assertEqual(json.loads(stream.read())["error"]["message"], "etcdserver: permission denied")


if __name__ == "__main__":
    claims.main()
