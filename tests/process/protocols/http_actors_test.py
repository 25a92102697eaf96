"""POST /v1/actors, and the routes that change virtual actors, through Python's HTTP client and curl."""

import collections
import concurrent.futures
import http.client
import json
import os
import select
import subprocess

import claims
import node
import python_worker
from https_client import HttpsCase
from troupe.actor.v1 import actor_pb2, actor_pb2_grpc

LARGEST = 2**63 - 1
TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"
ADD = "/v1/actors/counter:a/Add"
ONE = '{"n": 1}'
WORKER = """
import os

class Methods:
    def text(self, ctx, size):
        return "x" * size

    def hold(self, ctx, path):
        open(path, "w").close()
        ctx.wait_cancelled(60)

    def crash(self, ctx):
        os._exit(1)

worker.actor("box", state=0)(Methods)
worker.actor("cell")(Methods)
"""


class CallTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=2", slow_disk=True)

    def post(self, path, body=None, **headers):
        status, headers, text = self.n1.http(path, "POST", body, **headers)
        return status, json.loads(text) if headers["Content-Type"] == "application/json" else text

    def value(self, actor="counter:a"):
        reply = self.n1.actors.Ask(actor_pb2.Call(actor=actor, message="Get"), timeout=node.DEADLINE)
        return int(json.loads(reply.json)["value"])

    def assert_error(self, expected, *request, **headers):
        status, error = self.post(*request, **headers)
        self.assertEqual((status, error["reason"], error["delivery"]), expected, (request, error))
        return error

    def test_curl_asks_and_tells(self):
        def curl(path, *flags):
            command = ["curl", "-sS", "--noproxy", "*", "-w", "%{http_code}", *flags, self.n1.http_address + path]
            return subprocess.run(command, capture_output=True, text=True, timeout=node.DEADLINE, check=True).stdout

        self.assertEqual(curl(ADD, "-d", f'{{"n": {LARGEST - 1}}}'), f'{{"value":"{LARGEST - 1}"}}\n200')
        self.assertEqual(curl(ADD + "?tell=true", "-d", ONE), '{"node":"n1","dropped":false}\n202')
        node.wait_until("the tell is handled", lambda: self.value() == LARGEST)
        self.assertEqual(curl("/v1/actors/counter:a/Get", "-X", "POST"), f'{{"value":"{LARGEST}"}}\n200')

    def test_an_id_is_percent_encoded_and_may_have_slashes(self):
        for path in ("counter:a/b%20%C3%A9+%3F/Add", "counter%3Aa%2Fb%20%c3%a9%2B%3F/troupe.counter.v1.%41dd"):
            self.assertEqual(self.post("/v1/actors/" + path, ONE)[0], 200)
        self.assertEqual(self.value("counter:a/b é+?"), 2)

    def test_an_idempotency_key_is_that_of_grpc_with_or_without_quotes(self):
        for key in ("k", '"k"'):
            self.assertEqual(self.post(ADD, ONE, Idempotency_Key=key), (200, {"value": "1"}))
        self.n1.actors.Ask(actor_pb2.Call(actor="counter:a", message="Add", json=ONE, idempotency_key="k"))
        self.assert_error((409, "DUPLICATE", "NOT_DELIVERED"), ADD, '{"n": 2}', Idempotency_Key="k")
        self.assertEqual(self.value(), 1)

    def test_a_write_with_a_request_id_is_not_run_again(self):
        self.assertEqual(self.post(ADD, ONE, Troupe_Request_Id="a"), (200, {"value": "1"}))
        for path, body in (ADD, ONE), ("/api/v1/virtual/delete?actor=counter:a", None):
            self.assertEqual(self.post(path, body, Troupe_Request_Id="a")[0], 502)
        self.assertEqual(self.n1.http("/api/v1/status", Troupe_Request_Id="a")[0], 200)
        for wrong in "", "b" * 65:
            self.assertEqual(self.post(ADD, ONE, Troupe_Request_Id=wrong)[0], 400)
        self.assertEqual(self.post(ADD, ONE, Troupe_Request_Id="b" * 64), (200, {"value": "2"}))

    def test_bad_input_is_not_delivered(self):
        malformed = (400, "MALFORMED", "NOT_DELIVERED")
        for query in ("tel=true", "tell", "tell=1", "tell=true&tell=false", "timeout=0", "timeout=soon"):
            self.assert_error(malformed, f"{ADD}?{query}", ONE)
        for path in ("", "counter:a", "counter:a/", "/Add", "counter:/Add", "counter:%ff/Add", "counter:a%00/Add"):
            self.assert_error(malformed, "/v1/actors/" + path, ONE)
        self.assert_error(malformed, f"/v1/actors/counter:{'a' * 5000}/Add", ONE)
        for body in ("{", b'{"n": "\xff"}', '{"m": 1}'):
            self.assert_error(malformed, ADD, body)
        for key in ("", '""', b"\xff", "k" * 257):
            self.assert_error(malformed, ADD, ONE, Idempotency_Key=key)
        self.assert_error((404, "UNKNOWN_ACTOR", "NOT_DELIVERED"), "/v1/actors/nobody:a/Add", ONE)
        self.assert_error((404, "UNKNOWN_MESSAGE", "NOT_DELIVERED"), "/v1/actors/counter:a/Sub", ONE)
        self.assertEqual(self.post(ADD, ONE + " " * (1 << 20))[0], 413)
        self.assertEqual(self.post(ADD, ONE, Content_Encoding="gzip")[0], 415)
        self.assertEqual(self.post(ADD, ONE, Origin="http://other.example")[0], 403)
        self.assertEqual(self.post(ADD, ONE, Host="other.example")[0], 403)
        status, headers, _ = self.n1.http(ADD)
        self.assertEqual((status, headers["Allow"]), (405, "POST"))
        self.assertIn(b"POST /v1/actors/", self.n1.http("/api/v1/actors/counter:a", "POST")[2])
        self.assertEqual(self.value(), 0)

    def test_a_handlers_error_has_its_own_status(self):
        self.post(ADD, f'{{"n": {LARGEST}}}')
        error = self.assert_error((422, "APPLICATION", "DELIVERED"), ADD, ONE)
        self.assertEqual(error["code"], "OUT_OF_RANGE")

    def test_a_reply_above_any_limit_was_delivered(self):
        python_worker.start(self, self.n1, WORKER)
        for actor, size in (("box:a", 900_000), ("box:a", 1_200_000), ("box:a", 2_000_000), ("cell:a", 1_200_000)):
            status, error = self.post(f"/v1/actors/{actor}/text", str(size))
            self.assertEqual((status, error["code"], error["delivery"]), (422, "OUT_OF_RANGE", "DELIVERED"), error)
            self.assertNotIn("not delivered", error["error"])

    def test_a_call_that_waits_while_its_actor_is_deleted_is_a_conflict(self):
        python_worker.start(self, self.n1, WORKER)
        begun = os.path.join(self.directory, "begun")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            running = pool.submit(self.post, "/v1/actors/box:a/hold?timeout=28s", json.dumps(begun))
            node.wait_until("the handler runs", lambda: os.path.exists(begun))
            # The node routes calls in order, so it has the ask once it has acknowledged the tell.
            waiting = http.client.HTTPConnection(self.n1.http_address, timeout=node.DEADLINE)
            self.addCleanup(waiting.close)
            waiting.request("POST", "/v1/actors/box:a/text?timeout=28s", "1")
            self.assertEqual(self.post("/v1/actors/box:a/text?tell=true", "1")[0], 202)
            self.assertEqual(self.post("/api/v1/virtual/delete?actor=box:a"), (200, {"deleted": True}))
            self.assertEqual((running.result()[0], running.result()[1]["code"]), (422, "ABORTED"))
        response = waiting.getresponse()
        error = json.load(response)
        self.assertEqual((response.status, error["code"], error["delivery"]), (409, "ABORTED", "NOT_DELIVERED"))

    def test_a_call_whose_worker_is_lost_has_an_unknown_outcome(self):
        python_worker.start(self, self.n1, WORKER)
        self.assert_error((502, "CONNECTION_LOST", "MAYBE_DELIVERED"), "/v1/actors/cell:a/crash")

    def test_after_a_timeout_the_outcome_is_unknown_and_a_retry_with_the_key_is_safe(self):
        self.value()
        self.n1.hold_syncs()
        self.assert_error((504, "TIMEOUT", "MAYBE_DELIVERED"), ADD + "?timeout=500ms", ONE, Idempotency_Key="k")
        self.n1.release_syncs()
        self.assertEqual(self.post(ADD + "?timeout=1h", ONE, Idempotency_Key="k"), (200, {"value": "1"}))

    def begin(self, method, paths):
        """Sends each request on a connection of its own. Returns those, and a function that counts the answered."""
        connections, poll = [], select.poll()
        for path in paths:
            connection = http.client.HTTPConnection(self.n1.http_address, timeout=node.DEADLINE)
            self.addCleanup(connection.close)
            connection.request(method, path + "?timeout=28s", ONE.encode())
            poll.register(connection.sock, select.POLLIN)
            connections.append(connection)
        return connections, lambda: len(poll.poll(0))

    def test_a_thousand_waiting_calls_leave_room_for_probes_and_other_types(self):
        if node.raise_descriptor_limit() < 4 * 1536:
            self.skipTest("the limit on file descriptors is too low")
        python_worker.start(self, self.n1, WORKER)
        self.value()
        self.n1.hold_syncs()
        # More than the node has connections.
        calls, answered = self.begin("POST", [f"/v1/actors/counter:{i % 4}/Add" for i in range(1600)])
        node.wait_until("the excess is refused", lambda: answered() == 576)
        self.assertEqual(self.n1.http("/livez")[0], 200)
        self.assertEqual(self.post("/v1/actors/cell:a/text", "1"), (200, "x"))
        self.n1.release_syncs()
        self.assertEqual(collections.Counter(call.getresponse().status for call in calls), {200: 1024, 429: 576})
        self.assertEqual(sum(self.value(f"counter:{i}") for i in range(4)), 1024)
        self.assertEqual(self.post(ADD, ONE), (200, {"value": "1"}))

    def test_other_waiting_requests_have_a_limit_that_spares_probes(self):
        self.n1.hold_syncs()
        writes, answered = self.begin("PUT", ["/v1/kv/a"] * 70)
        node.wait_until("the excess is refused", lambda: answered() == 6)
        self.assertEqual(self.n1.http("/livez")[0], 200)
        self.n1.release_syncs()
        self.assertEqual([write.getresponse().status for write in writes].count(503), 6)
        self.assertEqual(self.n1.http("/v1/kv/a")[0], 200)

    def test_a_call_continues_its_trace(self):
        self.post(ADD, ONE, traceparent=f"00-{TRACE}-00f067aa0ba902b7-01")
        spans = {span["name"]: span for span in self.n1.api("trace?trace_id=" + TRACE)["spans"]}
        request = spans["POST /v1/actors/{actor}/{message}"]
        self.assertEqual(request["parent_span_id"], "00f067aa0ba902b7")
        self.assertEqual(spans["actor.ask"]["parent_span_id"], request["span_id"])
        [listed] = self.n1.api("traces")["traces"]
        self.assertEqual((listed["first"], listed["actor"]), (request, "counter:a"))

    def test_an_actor_is_deleted(self):
        self.post(ADD, ONE)
        delete = "/api/v1/virtual/delete?actor=counter:a"
        self.assertEqual(self.n1.http(delete)[0], 405)
        self.assertEqual(self.post(delete + "&request_id=1")[0], 400)
        self.assertEqual(self.post(delete, Origin="http://other.example")[0], 403)
        self.assertEqual(self.post("/api/v1/virtual/forget?type=counter")[0], 412)
        self.assertEqual(self.value(), 1)
        self.assertEqual(self.post(delete), (200, {"deleted": True}))
        self.assertEqual(self.value(), 0)


class AccessTest(HttpsCase):
    def test_a_caller_needs_a_grant_and_has_its_own_idempotency_keys(self):
        self.start()
        alice, bob = (self.user(name, "--call=counter:a") for name in ("alice", "bob"))
        for path, token, expected in (
            (ADD, None, 401),
            ("/v1/actors/counter:b/Add", alice, 403),
            ("/v1/actors/counter:b/counter:a%2FAdd", alice, 403),
            ("/v1/actors/troupe.topic:t/Append", self.user("carol", "--call=*"), 403),
        ):
            status, _, text = self.https(path, "POST", ONE, token=token)
            self.assertEqual((status, json.loads(text)["delivery"]), (expected, "NOT_DELIVERED"), path)
        replies = [self.https(ADD, "POST", ONE, token=each, Idempotency_Key="k")[2] for each in (alice, bob, alice)]
        self.assertEqual([json.loads(reply)["value"] for reply in replies], ["1", "2", "1"])
        call = actor_pb2.Call(actor="counter:a", message="Add", json=ONE, idempotency_key="k")
        reply = actor_pb2_grpc.ActorServiceStub(self.connect(self.n1, token=bob)).Ask(call, timeout=node.DEADLINE)
        self.assertEqual(json.loads(reply.json), {"value": "2"})

    def test_only_an_administrator_changes_stored_actors_and_is_audited(self):
        self.start()
        token = self.user("alice", "--monitor", "--call=*", "--inspect=*")
        one = self.user("bob", "--call=counter:a*", "--inspect=counter:a")
        for route in ("replay?type=counter&all=true", "delete?actor=counter:a", "forget?type=gone"):
            path = "/api/v1/virtual/" + route
            self.assertEqual(self.https(path, "POST", token=token)[0], 403, route)
            self.assertEqual(self.https(path, "POST", certificate="admin")[0], 200, route)
            self.n1.await_log(f'audit action: user="admin".*POST {path.split("?")[0]}')
        for query, caller, expected in (
            ("type=counter", token, 200),
            ("type=troupe.topic", token, 403),
            ("actor=counter:a", one, 200),
            ("type=counter", one, 403),
            ("type=counter&actor=counter:a", one, 403),
        ):
            self.assertEqual(self.https("/api/v1/virtual/dead_letters?" + query, token=caller)[0], expected, query)
        for query, expected in (("sorted=true&id_prefix=a", 200), ("sorted=true", 403), ("id_prefix=a", 400)):
            self.assertEqual(self.https("/api/v1/virtual/actors?type=counter&" + query, token=one)[0], expected, query)


if __name__ == "__main__":
    claims.main()
