"""etcd's JSON gateway, on the port that it shares with gRPC."""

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
        self.assertIn("troupe backup", self.post("maintenance/snapshot", {}, 501)["message"])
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


class GatewayTlsTest(https_client.HttpsCase, GatewayCase):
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
