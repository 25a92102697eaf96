"""What a node shows over HTTP, and to whom."""

import base64
import concurrent.futures
import ctypes
import json
import re
import socket
import subprocess
import time

import claims
import node

from troupe.kv.v1 import kv_pb2


def open_connection(n1):
    host, port = n1.http_address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout=node.DEADLINE)


class OneNodeTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=64")

    def cli(self, *words):
        done = subprocess.run([node.CLI, "--endpoint=" + self.n1.address, *words], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, env=node.clean_environment(), timeout=node.DEADLINE)
        return done.stdout + done.stderr

    def assert_answer(self, expected, *request, **options):
        code, headers, text = self.n1.http(*request, **options)
        self.assertEqual((code, text), expected, headers)
        return headers

    def test_health_is_told_check_by_check(self):
        self.assert_answer((200, b"ok\n"), "/livez")
        self.assert_answer((200, b"ready\n"), "/readyz")
        self.assert_answer((200, b"[+]running ok\n[+]shards ok\nready\n"), "/readyz?verbose")

    def test_a_key_is_written_read_and_removed_by_its_version(self):
        self.assert_answer((404, b"(not found)\n"), "/v1/kv/color")
        tag = self.assert_answer((200, b'{"version":"1","shard":3,"revision":"1"}\n'), "/v1/kv/color", "PUT", b"red",
                                 If_None_Match="*")["ETag"]
        self.assertEqual(self.assert_answer((200, b"red"), "/v1/kv/color")["ETag"], tag)
        for known in (tag, "*", '"7", W/' + tag):
            self.assert_answer((304, b""), "/v1/kv/color", If_None_Match=known)
        self.assert_answer((412, b"the version is 1\n"), "/v1/kv/color", If_Match='"7"')
        self.assertEqual(self.n1.http("/v1/kv/color", "PUT", b"blue", If_Match=tag)[0], 200)
        # The sentences are those of the command line.
        for words, request in (
                (["--if-version=1"], {"If_Match": tag}),
                (["--if-absent"], {"If_None_Match": "*"})):
            code, _, text = self.n1.http("/v1/kv/color", "PUT", b"green", **request)
            self.assertEqual((code, "no: " + text.decode()), (412, self.cli("set", "color", "green", *words)))
        self.assertEqual(self.n1.http("/v1/kv/color", "DELETE", If_Match=tag)[0], 412)
        self.assertEqual(self.n1.http("/v1/kv/color", "DELETE", If_Match='"2"')[0], 200)
        self.assert_answer((404, b"(not found)\n"), "/v1/kv/color", "DELETE")
        self.assert_answer((412, b"the key does not exist\n"), "/v1/kv/color", "PUT", b"x", If_Match="*")

    def test_a_listing_takes_a_range(self):
        self.cli("mset", "a", "1", "b", "2", "c", "3", "d", "4")
        page = self.n1.api("keys?from=b&to=d&reverse=true")
        self.assertEqual([base64.b64decode(entry["key"]) for entry in page["entries"]], [b"c", b"b"])

    def test_keys_and_values_are_any_bytes(self):
        value = bytes(range(256)) * 4
        self.assertEqual(self.n1.http("/v1/kv/a%2Fb%00%ff%25", "PUT", value)[0], 200)
        self.assertEqual(self.n1.kv.Get(kv_pb2.GetRequest(key=b"a/b\0\xff%"), timeout=node.DEADLINE).value, value)
        self.assert_answer((200, value), "/v1/kv/a%2Fb%00%ff%25?max_age=any")
        self.assertIn("YS9iAP8l", json.dumps(self.n1.api("keys?prefix=a%2Fb%00")))
        # Browsers and proxies take these out of a path, but not out of a parameter.
        for key in (b"..", bytes(range(256))):
            path = "/v1/kv/?key=" + "".join("%%%02x" % byte for byte in key)
            self.assertEqual(self.n1.http(path + "&ttl=1h", "PUT", key)[0], 200)
            self.assertEqual(self.n1.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value, key)
            self.assertEqual(self.n1.http(path, "DELETE")[0], 200)

    def test_a_key_ends_when_it_was_told_to(self):
        self.assertEqual(self.n1.http("/v1/kv/short?ttl=1d", "PUT", b"v")[0], 200)
        self.assertGreater(int(self.n1.http("/v1/kv/short")[1]["Troupe-Ttl-Ms"]), 23 * 3600 * 1000)
        code, _, text = self.n1.http("/v1/kv/short?ttl=soon", "PUT", b"v")
        self.assertEqual((code, text),
                         (400, b'ttl: "soon" is not a duration from 1ms to 100 years, such as 90s, 24h or 30d\n'))
        self.assert_answer((400, b'"tll" is not a parameter of this request; '
                                 b'the parameters are: key, lease, timeout, ttl\n'),
                           "/v1/kv/a?tll=1d", "PUT", b"v")

    def test_a_key_is_rewritten_under_its_lease(self):
        lease = json.loads(self.cli("lease", "grant", "1h", "-o", "json"))["lease"]
        self.cli("set", "a", "old", "--lease=" + lease)
        path = "/v1/kv/a?lease=" + self.assert_answer((200, b"old"), "/v1/kv/a")["Troupe-Lease"]
        for wrong in (path + "&ttl=1h", "/v1/kv/a?lease=", "/v1/kv/a?lease=0", "/v1/kv/a?lease=-1"):
            self.assertEqual(self.n1.http(wrong, "PUT", b"wrong")[0], 400, wrong)
        self.assertEqual(self.n1.http(path, "PUT", b"new")[0], 200)
        self.assertEqual(int(self.assert_answer((200, b"new"), "/v1/kv/a")["Troupe-Lease"]), int(lease, 16))
        self.cli("lease", "revoke", lease)
        code, _, text = self.n1.http(path, "PUT", b"late")
        self.assertEqual((code, lease in text.decode()), (404, True), text)
        self.assert_answer((404, b"(not found)\n"), "/v1/kv/a")

    def test_http_and_the_cli_accept_the_same_ttls(self):
        self.cli("set", "a", "old")
        for ttl in ("0", "0s", "", "999us", "-1s", "inf", "60", "36526d", "18446744073709551617ms"):
            code, _, text = self.n1.http("/v1/kv/a?ttl=" + ttl, "PUT", b"new")
            self.assertEqual((code, "error: --" + text.decode()), (400, self.cli("set", "a", "new", "--ttl=" + ttl)))
        self.assertNotIn("Troupe-Ttl-Ms", self.assert_answer((200, b"old"), "/v1/kv/a"))

    def test_pages_of_other_sites_can_neither_read_nor_write(self):
        self.assertEqual(self.n1.http("/v1/kv/a", "PUT", b"mine")[0], 200)
        port = self.n1.http_address.rsplit(":", 1)[1]
        # A name that leads here only since its owner says so (DNS rebinding).
        for host in ("evil.example", "evil.example:" + port, "127.0.0.1.evil.example", ""):
            self.assertEqual(self.n1.http("/v1/kv/a", Host=host)[0], 403, host)
        for host in ("localhost:" + port, "127.0.0.1:" + port, "localhost"):
            self.assertEqual(self.n1.http("/v1/kv/a", Host=host)[0], 200, host)
        for origin in ("http://evil.example", "null", "http://localhost:1", "https://" + self.n1.http_address):
            self.assertEqual(self.n1.http("/v1/kv/a", "PUT", b"theirs", Origin=origin)[0], 403, origin)
            self.assertEqual(self.n1.http("/v1/kv/a", "DELETE", Origin=origin)[0], 403, origin)
        self.assert_answer((200, b"mine"), "/v1/kv/a")
        self.assertEqual(self.n1.http("/v1/kv/a", "PUT", b"ours", Origin="http://" + self.n1.http_address)[0], 200)
        # No answer lets another site's script read it.
        self.assertNotIn("Access-Control-Allow-Origin", self.n1.http("/v1/kv/a", "OPTIONS", Origin="http://a")[1])

    def test_what_is_too_large_is_refused_with_the_limit(self):
        for body in (bytes((1 << 20) + 1), iter([bytes(1 << 20), b"1"])):  # with its length, and in pieces without
            self.assertEqual(self.n1.http("/v1/kv/big", "PUT", body)[::2],
                             (413, b"a request has at most 1048576 bytes\n"))
        self.assertEqual(self.n1.http("/v1/kv/big", "PUT", bytes(1 << 20))[0], 200)
        code, _, words = self.n1.http("/v1/kv/" + "k" * 4097)
        self.assertEqual(code, 413)
        self.assertIn(b"has 4097 bytes; at most 4096 are allowed\n", words)
        self.assertIn(self.n1.http("/v1/kv/" + "k" * 100000)[0], (414, 431))

    def test_too_many_connections_are_refused_until_the_others_have_been_silent_for_long(self):
        silent = [open_connection(self.n1) for _ in range(min(1536, node.raise_descriptor_limit() // 4))]
        self.addCleanup(lambda: [each.close() for each in silent])
        for each in silent[:60]:
            each.sendall(b"GET /livez HTTP/1.1\r\nHost: lo")
        def answer():
            try:
                return self.n1.http("/livez")[0]
            except ConnectionError:  # it was refused before the request was there
                return 503
        node.wait_until("one too many is told so", lambda: answer() == 503)
        node.wait_until("a silent one gives way", lambda: answer() == 200)
        self.assertIn("OK", self.cli("set", "a", "1"))

    def test_many_listeners_leave_room_for_others(self):
        listeners = [open_connection(self.n1) for _ in range(60)]
        self.addCleanup(lambda: [each.close() for each in listeners])
        codes = set()
        for each in listeners:
            each.sendall(b"GET /api/v1/stream HTTP/1.1\r\nHost: localhost\r\n\r\n")
            codes.add(each.recv(12))
        self.assertEqual(codes, {b"HTTP/1.1 200", b"HTTP/1.1 503"})
        self.assert_answer((200, b"ok\n"), "/livez")

    def test_the_tables_are_there_without_a_script(self):
        code, headers, page = self.n1.http("/")
        self.assertEqual(code, 200)
        for text in (b"as seen by node n1", b"<td>" + self.n1.address.encode(), b"<td>fc00-ffff</td>"):
            self.assertIn(text, page)
        self.assertIn("script-src 'self'", headers["Content-Security-Policy"])
        for file in re.findall(rb'(?:src|href)="(/[^"]+)"', page):
            self.assertEqual(self.n1.http(file.decode())[0], 200, file)

    def test_metrics_count_what_was_asked_by_its_end(self):
        self.cli("set", "secret-key", "1")
        self.cli("set", "secret-key", "1", "--if-absent")
        text = self.n1.http("/metrics")[2].decode()
        for line in ('troupe_kv_requests_total{code="OK",op="set"} 1', 'troupe_raft_leaders 64',
                     'troupe_kv_requests_total{code="FAILED_PRECONDITION",op="set"} 1', 'troupe_members{state="alive"} 1',
                     'troupe_kv_request_seconds_count{op="set"} 2'):
            self.assertIn("\n" + line + "\n", text)
        self.assertNotIn("secret", text)

    def test_the_placement_and_its_metrics_follow_a_change(self):
        self.cli("rebalance", "pause")
        placement = self.n1.api("placement")
        self.assertTrue(placement["paused"])
        self.assertEqual([(each["name"], each["replicas"]) for each in placement["nodes"]], [("n1", 64)])
        lines = self.n1.http("/metrics")[2].decode().splitlines()
        for line in ("troupe_replicas 64", "troupe_rebalancing_paused 1", "troupe_under_replicated_shards 0",
                     'troupe_replica_moves{state="planned"} 0', "troupe_cluster_map_epoch " + placement["epoch"]):
            self.assertIn(line, lines)

    def test_a_listener_hears_of_each_topic_at_once_and_of_news(self):
        with open_connection(self.n1) as connection:
            connection.sendall(b"GET /api/v1/stream HTTP/1.1\r\nHost: localhost\r\n\r\n")
            stream = connection.makefile("rb")
            wanted = {b"status", b"members", b"shards", b"placement", b"nodes", b"events"}
            while wanted:
                if (line := stream.readline()).startswith(b"event: "):
                    wanted.discard(line[7:].strip())
            self.cli("set", "a", "1")
            while b'"revision":"1"' not in stream.readline():
                pass

    def test_what_is_not_there_is_said_with_what_is(self):
        code, _, text = self.n1.http("/api/v1/nonsense")
        self.assertEqual(code, 404)
        self.assertIn("the paths are: status", json.loads(text)["error"])
        self.assertEqual(self.n1.http("/api/v1/actors/nobody")[0], 404)
        self.assertEqual([each["type"] for each in self.n1.api("actors/store@n1")["actors"]], ["troupe::Store"])
        self.assertEqual(self.n1.http("/api/v1/events?page_token=x")[0], 400)
        self.assertEqual(self.n1.http("/api/v1/status", "POST")[0], 405)


class ConformanceTest(node.NodeTest):
    KEY = "/v1/kv/k"

    def setUp(self):
        super().setUp()
        self.n1 = self.start_node()

    def reset(self):
        """Writes "old", and returns its version."""
        return self.n1.http(self.KEY, "PUT", b"old")[1]["ETag"].strip('"')

    def value(self):
        code, _, body = self.n1.http(self.KEY)
        return None if code == 404 else body

    def exchange(self, method, *headers, target=KEY):
        """Sends the header lines as they are, with the body "new" for PUT, and returns all bytes of the response."""
        body = "new" if method == "PUT" else ""
        lines = [f"{method} {target} HTTP/1.1", "Host: localhost", "Connection: close", *headers]
        with open_connection(self.n1) as connection, connection.makefile("rb") as response:
            connection.sendall("\r\n".join([*lines, f"Content-Length: {len(body)}", "", body]).encode())
            return response.read()

    def status(self, *request, **options):
        return int(self.exchange(*request, **options).split()[1])

    def test_preconditions_on_an_existing_key(self):
        # @ stands for the current version.
        for read, write, *headers in (
                (200, 200, 'If-Match: "999", "@"'), (412, 412, 'If-Match: "998", "999"'),
                (200, 200, 'If-Match: "@"', 'If-Match: "999"'), (200, 200, "If-Match: * "),
                (412, 412, 'If-Match: "abc"'), (412, 412, 'If-Match: "+0@"'), (412, 412, 'If-Match: W/"@"'),
                (412, 400, "If-Match:"), (412, 400, "If-Match: @"), (200, 400, "If-None-Match:"),
                (200, 200, 'If-None-Match: "999"'), (304, 412, 'If-None-Match: W/"@"', 'If-None-Match: "999"'),
                (200, 200, "If-Match: *", 'If-None-Match: "999"'), (304, 412, 'If-Match: "@"', "If-None-Match: *")):
            for method, code, after in (("GET", read, b"old"), ("PUT", write, b"new"), ("DELETE", write, None)):
                with self.subTest(method=method, headers=headers):
                    version = self.reset()
                    self.assertEqual(self.status(method, *(line.replace("@", version) for line in headers)), code)
                    self.assertEqual(self.value(), after if code == 200 else b"old")

    def test_preconditions_on_a_missing_key(self):
        self.assertEqual(self.status("PUT", 'If-Match: "0", "1"'), 412)
        self.assertEqual(self.status("DELETE", 'If-None-Match: "1"'), 404)
        self.assertIsNone(self.value())
        self.assertEqual(self.status("PUT", 'If-None-Match: "1"', target=self.KEY + "?ttl=1h"), 200)
        self.assertEqual(self.value(), b"new")
        self.assertIn("Troupe-Ttl-Ms", self.n1.http(self.KEY)[1])

    def test_preconditions_are_atomic_with_the_write(self):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            for _ in range(10):
                for header, winners in (('If-Match: "{0}", "{1}"', 2), ('If-None-Match: "{3}"', 3),
                                        ('If-None-Match: "0"', 8)):
                    version = int(self.reset())
                    codes = pool.map(self.status, ["PUT"] * 8, [header.format(*range(version, version + 4))] * 8)
                    self.assertEqual(sorted(codes), [200] * winners + [412] * (8 - winners), header)

    def test_a_partial_encoded_or_ambiguous_write_changes_nothing(self):
        self.reset()
        for header, code in (("Content-Range: bytes 1-3/5", 400), ("Content-Encoding: gzip", 415),
                             ("Content-Encoding: br\r\nContent-Encoding: identity", 415), ("Content-Length: 1", 400),
                             ("Host: localhost", 400), ('If-Match : "999"', 400)):
            self.assertEqual((self.status("PUT", header), self.value()), (code, b"old"), header)
        # Version 1.0 of libmicrohttpd, which added this function, refuses the request before the node sees it.
        code = 400 if hasattr(ctypes.CDLL("libmicrohttpd.so.12"), "MHD_get_version_bin") else 501
        self.assertEqual((self.status("PUT", "Transfer-Encoding: gzip, chunked"), self.value()), (code, b"old"))
        # Newer versions of libmicrohttpd unfold the line.
        self.assertIn(self.status("PUT", 'If-Match:\r\n "999"'), (400, 412))
        for query in ("ttl=1s&ttl=1h", "ttl", "key=other", "key=other&key=k", "timeout=0", "TTL=1h"):
            for method in ("PUT", "DELETE"):
                code = self.status(method, target=f"{self.KEY}?{query}")
                self.assertEqual((code, self.value()), (400, b"old"), query)
        self.assertEqual((self.status("PUT", "Content-Encoding: Identity"), self.value()), (200, b"new"))

    def test_a_304_has_the_length_of_the_value_and_no_body(self):
        self.reset()
        head, body = self.exchange("GET", "If-None-Match: *").split(b"\r\n\r\n")
        self.assertEqual((head.split()[1], body), (b"304", b""))
        self.assertIn(b"Content-Length: 3", head.splitlines())

    def test_the_host_ignores_case_and_may_come_from_an_absolute_target(self):
        self.assertEqual(self.n1.http(self.KEY, "PUT", b"old", Host="LOCALHOST", Origin="http://localhost")[0], 200)
        for host in ("other.example", "localhost:80@other.example"):
            self.assertEqual((self.status("PUT", target=f"http://{host}{self.KEY}"), self.value()), (403, b"old"))
        self.assertEqual(self.status("PUT", target=f"HTTP://{self.n1.http_address}/v1/kv/?key=k"), 200)
        self.assertEqual(self.value(), b"new")
        self.assertEqual(self.status("GET", target="http://localhost"), 200)


class DoorTest(node.NodeTest):
    def test_it_can_stay_shut(self):
        n1 = self.start_node("--http=off")
        self.assertIsNone(n1.http_address)
        self.assertIn("console  off", n1.output())

    def test_a_node_goes_on_without_its_usual_port_but_not_without_the_one_it_was_given(self):
        listen = node.lasting_address()
        host, port = listen.split(":")
        with socket.create_server((host, int(port) + 200)) as taken:
            n1 = self.start_node(listen=listen)
            self.assertIsNone(n1.http_address)
            n1.await_log("no console and no metrics: cannot listen at")
            n2 = self.node("n2").start("--http=%s:%d" % taken.getsockname(), await_ready=False)
            self.assertEqual(n2.wait(), 1)
            self.assertIn("Address already in use", n2.log())

    def test_a_log_for_programs_has_an_object_a_line(self):
        n1 = self.start_node("--log-format=json", listen=node.lasting_address())
        self.start_node("--join=" + n1.address, name="n2")
        n1.stop()
        records = [json.loads(line) for line in n1.log().splitlines()]
        self.assertEqual({record["node"] for record in records}, {"n1"})
        self.assertIn("stopped", [record["message"] for record in records])
        self.assertIn("membership", [record.get("actor") for record in records])
        banner, ready = (json.loads(line) for line in n1.output(raw=True).splitlines())
        self.assertIn(n1.address, banner["message"])
        self.assertEqual((ready["level"], ready["node"], ready["message"]), ("info", "n1", "ready"))

    def test_a_log_for_programs_also_has_an_error_in_the_settings_as_an_object(self):
        n1 = self.start_node("--log-format=json", "--no-such-flag", await_ready=False)
        self.assertEqual(n1.wait(), 2)
        self.assertIn("--no-such-flag", json.loads(n1.log())["message"])


class ClusterTest(node.NodeTest):
    def test_every_node_answers_for_all_and_names_those_that_do_not(self):
        n1, n2, n3 = self.start_cluster()
        self.await_copies(n1)
        n3.kill()
        self.assert_told_without_n3(n1, n2)
        node.wait_until("n3 is dead to both", lambda: n1.members()["n3"] == n2.members()["n3"] == "DEAD")
        self.assert_told_without_n3(n1, n2)

    def assert_told_without_n3(self, n1, n2):
        for asked in (n1, n2):
            rows = {each["name"]: each["error"] for each in asked.api("nodes")["nodes"]}
            self.assertEqual((rows["n1"], rows["n2"]), ("", ""))
            self.assertNotEqual(rows["n3"], "")
            self.assertEqual([each["name"] for each in asked.api("config")["nodes"]], ["n1", "n2", "n3"])
            self.assertEqual(asked.api("events")["unreachable_nodes"], ["n3"])
            self.assertEqual(asked.api("tree")["unreachable_nodes"], ["n3"])
            self.assertEqual([each["node"] for each in asked.api("tree")["nodes"]], ["n1", "n2"])
            self.assertEqual([each["name"] for each in asked.api("members")["members"]], ["n1", "n2", "n3"])

    def test_commands_that_go_on_tell_what_changes(self):
        n1, n2, n3 = self.start_cluster()

        def follow(*words):
            process = subprocess.Popen([node.CLI, "--endpoint=" + n1.address, *words], stdin=subprocess.DEVNULL,
                                       stdout=subprocess.PIPE, text=True, env=node.clean_environment())
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
            self.addCleanup(process.stdout.close)
            return process.stdout

        events, top, members = follow("events", "--follow"), follow("top"), follow("members", "--watch=100ms")
        self.assertTrue(top.readline().startswith("time\t"))
        self.assertTrue(top.readline().endswith("3 of 3\n"))
        self.assertTrue(members.readline().startswith("n1\talive"))
        n3.kill()
        for lines, sign in ((events, "n3 at %s does not answer" % n3.address), (top, "2 of 3"), (members, "n3\tdead")):
            while sign not in (line := lines.readline()):
                self.assertNotEqual(line, "", "it ended before it said: " + sign)

    def test_a_command_that_goes_on_ends_when_nobody_reads_it_any_more(self):
        n1 = self.start_node()
        process = subprocess.Popen([node.CLI, "--endpoint=" + n1.address, "events", "--follow"],
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=node.clean_environment())
        process.stdout.readline()
        process.stdout.close()
        process.wait(node.DEADLINE)


if __name__ == "__main__":
    claims.main()
