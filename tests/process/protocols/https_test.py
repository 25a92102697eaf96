"""HTTPS, the access check on every route, and --metrics-listen, through Python's HTTP client, urllib and curl."""

import http.cookiejar
import json
import os
import re
import socket
import ssl
import time
import urllib.error
import urllib.request

import claims
import grpc
import node
from https_client import HttpsCase, plain
from troupe.kv.v1 import kv_pb2

COOKIE = "__Host-troupe-token="
USE_HTTPS = b"this node requires TLS; use https:// instead of http://\n"
MONITOR_PATHS = ["/", "/metrics"] + ["/api/v1/" + name for name in (
    "status", "members", "shards", "placement", "nodes", "actors", "actors/store@n1", "tree", "events", "config")]


class HttpsTest(HttpsCase):
    def test_anonymous_callers_get_only_probes_and_the_login(self):
        self.start()
        paths = (*MONITOR_PATHS, "/api/v1/stream", "/api/v1/keys", "/api/v1/whoami", "/nowhere")
        private = [(path, "GET") for path in paths]
        private += [("/v1/kv/a", method) for method in ("GET", "HEAD", "PUT", "DELETE", "PATCH")]
        for request in private:
            status, headers, _ = self.https(*request)
            self.assertEqual((status, headers["WWW-Authenticate"]), (401, 'Bearer realm="troupe"'), request)
            self.assertEqual(plain(self.address, *request)[0], 403, request)
        for path in ("/livez", "/readyz"):
            self.assertEqual((self.https(path)[0], plain(self.address, path, Host="10.1.2.3")[0]), (200, 200), path)
        for path in ("/login", "/console/console.js"):
            self.assertEqual(self.https(path)[0], 200, path)
            self.assertEqual(plain(self.address, path)[::2], (403, USE_HTTPS), path)
        status, headers, _ = self.https("/", Accept="text/html,*/*")
        self.assertEqual((status, headers["Location"]), (303, "/login"))

        # A denied body is not asked for, but a client that sends it anyway still gets the answer.
        with self.context().wrap_socket(self.tcp(), server_hostname="localhost") as tls:
            tls.sendall(b"PUT /v1/kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n")
            self.assertEqual(tls.recv(12), b"HTTP/1.1 401")
        self.assertEqual(self.https("/v1/kv/a", "PUT", bytes(1 << 20))[0], 401)
        self.assertEqual(self.https("/login", "POST", bytes(5000))[0], 413)

        self.assertEqual(self.https("/nowhere", certificate="admin")[0], 404)
        self.assertEqual(self.https("/api/v1/status", certificate="admin", Host="db.example")[0], 200)

    def test_grants_limit_keys_and_views(self):
        self.start()
        alice = self.user("alice", "--read=app/", "--write=app/", "--write=inbox/")
        bob = self.user("bob", "--monitor")
        for key in ("app/a", "inbox/a", "other"):
            self.assertEqual(self.https("/v1/kv/" + key, "PUT", b"hidden-value", certificate="admin")[0], 200)

        for proof in ({"token": alice}, {"certificate": "alice"}):
            self.assertEqual(json.loads(self.https("/api/v1/whoami", **proof)[2])["user"], "alice")
            for expected, request, headers in (
                    (200, ("/v1/kv/app%2Fa",), {}),
                    (200, ("/api/v1/keys?prefix=app/",), {}),
                    (200, ("/v1/kv/app/a", "PUT", b"v"), {"If_Match": "*"}),
                    (200, ("/v1/kv/inbox/b", "PUT", b"v"), {}),
                    (200, ("/v1/kv/inbox/b", "DELETE"), {}),
                    (403, ("/v1/kv/other",), {}),
                    (403, ("/v1/kv/other", "HEAD"), {}),
                    (403, ("/v1/kv/?key=other",), {}),
                    (403, ("/v1/kv/other?key=app/a",), {}),
                    (403, ("/v1/kv/other", "PUT", b"v"), {}),
                    (403, ("/v1/kv/other", "DELETE"), {}),
                    (403, ("/v1/kv/inbox/a",), {}),
                    (403, ("/v1/kv/inbox/a", "PUT", b"v"), {"If_None_Match": "*"}),
                    (403, ("/v1/kv/inbox/a", "DELETE"), {"If_Match": '"999"'}),
                    (403, ("/api/v1/keys?prefix=app",), {}),
                    (403, ("/api/v1/keys?prefix=app/&prefix=",), {}),
                    (403, ("/api/v1/stream",), {}),
                    (403, ("/nowhere",), {})):
                status, answered, body = self.https(*request, **headers, **proof)
                self.assertEqual(status, expected, (request, body))
                if expected == 403:
                    self.assertNotIn("ETag", answered)
                    self.assertTrue(request[-1] == "HEAD" or b"user alice " in body, body)
        self.assertEqual(self.https("/v1/kv/other", certificate="admin")[2], b"hidden-value")

        for path in MONITOR_PATHS:
            self.assertEqual(self.https(path, token=alice)[0], 403, path)
            status, _, body = self.https(path, token=bob)
            self.assertEqual(status, 200, path)
            self.assertNotRegex(body.decode(), "hidden-value|inbox/|PRIVATE KEY|" + re.escape(alice), path)
        for path in ("/api/v1/keys", "/v1/kv/other"):
            self.assertEqual(self.https(path, token=bob)[0], 403, path)
        self.assertNotRegex(plain(self.metrics_address, "/metrics")[2].decode(), "alice|inbox/|" + re.escape(bob))

    def test_a_login_lasts_until_the_logout_or_the_revocation(self):
        self.start()
        token = self.user("alice", "--read=*", "--write=*", "--monitor")
        jar = http.cookiejar.CookieJar()
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(jar),
                                              urllib.request.HTTPSHandler(context=self.context()))

        def browse(path, method="GET", body=None, **headers):
            try:
                request = urllib.request.Request(self.url + path, body, headers, method=method)
                with browser.open(request, timeout=node.DEADLINE) as response:
                    return response.status
            except urllib.error.HTTPError as error:
                return error.code

        self.assertEqual(browse("/login", "POST", b"wrong"), 401)
        self.assertEqual(browse("/login", "POST", token.encode(), Origin="https://other.example"), 403)
        self.assertEqual(list(jar), [])
        self.assertEqual(browse("/login", "POST", token.encode() + b"\n", Origin=self.url), 200)
        self.assertEqual(self.https("/login", "POST", token)[1]["Set-Cookie"],
                         COOKIE + token + "; Path=/; Secure; HttpOnly; SameSite=Strict")
        self.assertEqual(browse("/v1/kv/a", "PUT", b"ours", Origin=self.url), 200)
        self.assertEqual(browse("/v1/kv/a", "PUT", b"theirs"), 403)
        for origin in ("https://other.example", "https://127.0.0.1:1", "http://" + self.address, "null"):
            self.assertEqual(browse("/v1/kv/a", "PUT", b"theirs", Origin=origin), 403, origin)
            self.assertEqual(self.https("/v1/kv/a", "DELETE", certificate="admin", Origin=origin)[0], 403, origin)
        self.assertEqual(self.https("/v1/kv/a", Cookie="theme=dark; " + COOKIE + token)[2], b"ours")
        self.assertEqual(plain(self.address, "/v1/kv/a", Cookie=COOKIE + token)[::2], (403, USE_HTTPS))
        self.assertEqual((browse("/logout", "POST", Origin=self.url), browse("/v1/kv/a")), (200, 401))

        # Two listeners share their events, and only the revoked one is cut off.
        streams = []
        for certificate, headers in ((None, {"Cookie": COOKIE + token}), ("admin", {})):
            connection = self.connection(certificate)
            connection.request("GET", "/api/v1/stream", headers=headers)
            streams.append(connection.getresponse())
            node.wait_until("an event comes", lambda: streams[-1].readline().startswith(b"event: "))
        self.admin(self.n1, "auth", "user", "remove", "alice")
        node.wait_until("the revoked stream ends", lambda: streams[0].readline() == b"")
        self.admin(self.n1, "rebalance", "pause")
        node.wait_until("the other stream goes on", lambda: b'"paused":true' in streams[1].readline())
        status, headers, _ = self.https("/", Accept="text/html", Cookie=COOKIE + token)
        self.assertEqual((status, headers["Location"]), (303, "/login?ended"))
        self.assertIn("Max-Age=0", headers["Set-Cookie"])
        self.assertNotIn(token, self.n1.log())

    def test_curl_moves_large_values_and_a_foreign_certificate_is_rejected(self):
        self.start()
        value = os.urandom(1 << 20)
        path = os.path.join(self.directory, "value")
        with open(path, "wb") as file:
            file.write(value)
        admin = ["--cert", self.cert_file("admin.crt"), "--key", self.cert_file("admin.key")]
        url = self.url + "/v1/kv/big"
        self.assertIn(b'"version"', self.curl(*admin, "--upload-file", path, url).stdout)
        for options in ([], ["--tls-max", "1.2"], ["--header", "Connection: close"]):
            done = self.curl(*admin, *options, url, url)
            self.assertTrue(done.stdout == value + value, (options, done.stderr))

        # A client that asks for more than the buffers hold, and does not read, holds up nobody and loses nothing.
        with self.context("admin").wrap_socket(self.tcp(), server_hostname="localhost") as slow:
            request = b"GET /v1/kv/big HTTP/1.1\r\nHost: h\r\n"
            slow.sendall((request + b"\r\n") * 11 + request + b"Connection: close\r\n\r\n")
            self.assertEqual(self.curl(self.url + "/livez").stdout, b"ok\n")
            self.assertEqual(slow.makefile("rb").read().count(value), 12)

        foreign = os.path.join(self.directory, "foreign")
        self.run_cli("certs", foreign, "n1")
        self.assertEqual(self.metrics()["troupe_tls_failed_handshakes_total"], 0)
        done = self.curl("--cert", foreign + "/admin.crt", "--key", foreign + "/admin.key", url)
        self.assertEqual(done.stdout, b"")
        self.assertIn(b"alert", done.stderr)
        # The alert reaches curl before the node counts the failure.
        counted = node.wait_until("it is counted", lambda: self.metrics()["troupe_tls_failed_handshakes_total"])
        self.assertEqual(counted, 1)

    def test_transitional_mode_serves_both_and_keeps_the_host_check(self):
        self.start("--tls-mode=transitional")
        token = self.user("alice", "--read=app/")
        self.assertEqual(plain(self.address, "/v1/kv/a", "PUT", b"v")[0], 200)
        self.assertEqual(self.https("/v1/kv/a")[2], b"v")
        self.assertEqual(self.https("/v1/kv/a", token=token)[0], 403)
        self.assertEqual(plain(self.address, "/v1/kv/a", Host="other.example")[0], 403)
        self.assertEqual(plain(self.address, "/login", "POST", token)[0], 403)
        self.assertEqual(json.loads(plain(self.address, "/api/v1/whoami", Cookie=COOKIE + token)[2])["user"], "")
        self.assertRegex(self.https("/")[2].decode(), "<td>Warning</td><td>[^<]*transitional")

    def test_the_metrics_listener_serves_probes_and_metrics_only(self):
        started = time.time()
        self.start()
        for path in ("/livez", "/readyz", "/metrics"):
            self.assertEqual(plain(self.metrics_address, path, Host="10.1.2.3:7401")[0], 200, path)
        for path in ("/", "/login", "/api/v1/status", "/v1/kv/a", "/console/console.js"):
            self.assertEqual(plain(self.metrics_address, path)[0], 404, path)
        self.assertEqual(plain(self.metrics_address, "/metrics", "DELETE")[0], 405)

        before = self.metrics()
        self.assertTrue(started - 1 < before["process_start_time_seconds"] < time.time() + 1)
        self.assertGreater(before["process_resident_memory_bytes"], 1 << 20)
        self.assertLess(before["process_resident_memory_bytes"], before["process_virtual_memory_bytes"])
        self.assertAlmostEqual(before["process_open_fds"], len(os.listdir(f"/proc/{self.n1.pid}/fd")), delta=10)
        disk = os.statvfs(self.n1.data_dir)
        self.assertEqual(before["troupe_disk_size_bytes"], disk.f_blocks * disk.f_frsize)
        with self.context().wrap_socket(self.tcp(), server_hostname="localhost") as tls:
            expires = ssl.cert_time_to_seconds(tls.getpeercert()["notAfter"])
        self.assertEqual(before["troupe_tls_certificate_expiry_timestamp_seconds"], expires)
        self.assertEqual(before["troupe_tls_last_reload_successful"], 1)
        with open(os.path.join(node.RUNFILES, "deploy/monitoring/alerts.yml")) as alerts:
            for code in re.search(r'code=~"([^"]+)"', alerts.read()).group(1).split("|"):
                self.assertEqual(before[f'troupe_kv_requests_total{{code="{code}",op="set"}}'], 0)

        # The RPC server rejects this message by its length, so the service never sees it.
        with self.assertRaises(grpc.RpcError) as rejected:
            self.n1.kv.Set(kv_pb2.SetRequest(key=b"a", value=bytes(20 << 20)), timeout=node.DEADLINE)
        self.https("/metrics")
        self.admin(self.n1, "rebalance", "pause")
        after = self.metrics()
        for series in (f'troupe_kv_requests_total{{code="{rejected.exception.code().name}",op="set"}}',
                       'troupe_access_denials_total{code="UNAUTHENTICATED"}', "troupe_audit_actions_total"):
            self.assertEqual(after[series] - before.get(series, 0), 1, series)
        self.assertEqual(after['troupe_kv_request_seconds_count{op="set"}'], 0)

    def test_a_waiting_node_names_its_seeds_only_to_monitors(self):
        # Bound but not listening, so the seed's port is ours and refuses connections.
        with socket.socket() as absent:
            absent.bind(("127.0.0.1", 0))
            seed = f"127.0.0.1:{absent.getsockname()[1]}"
            self.address, metrics_address = node.lasting_address(), node.lasting_address()
            self.start_node(*self.tls_flags("n1"), "--join=" + seed, "--http=" + self.address,
                            "--metrics-listen=" + metrics_address, await_ready=False)

            def names_seed():
                try:
                    return seed.encode() in self.https("/readyz", certificate="admin")[2]
                except ConnectionError:
                    return False

            node.wait_until("the administrator sees what the node waits for", names_seed)
            for status, _, body in (self.https("/readyz?verbose"), plain(self.address, "/readyz"),
                                    plain(metrics_address, "/readyz?verbose"), plain(metrics_address, "/metrics")):
                self.assertEqual(status, 503)
                self.assertIn(b"the node is starting", body)
                self.assertNotRegex(body, rb"127\.0\.0\.1|n1")
            self.assertEqual(plain(metrics_address, "/livez")[0], 200)
            status, headers, _ = self.https("/v1/kv/a", certificate="alice")
            self.assertEqual((status, headers["Retry-After"]), (503, "1"))


if __name__ == "__main__":
    claims.main()
