"""Inspecting virtual actors of real nodes over gRPC and HTTP. tests/sim/actors/inspection_test.cc covers the logic."""

import json
import urllib.parse

import claims
import grpc
import node
from https_client import HttpsCase, samples
from troupe.actor.v1 import actor_pb2, virtual_pb2, virtual_pb2_grpc

LARGEST = 2**63 - 1


def add(actor, n, **fields):
    return actor_pb2.Call(actor=actor, message="Add", json=json.dumps({"n": str(n)}), **fields)


def route(name, **parameters):
    return f"/api/v1/virtual/{name}?{urllib.parse.urlencode(parameters)}"


class InspectionTest(node.NodeTest):
    def test_a_dead_letter_is_found_and_replayed_through_any_node(self):
        n1 = self.start_node("--shards=2")
        name = 'counter:a/b c+"ü"&{x}'
        n1.actors.Ask(add(name, LARGEST), timeout=node.DEADLINE)
        n1.actors.Tell(add(name, 1), timeout=node.DEADLINE)
        n2 = self.start_node("--join=" + n1.address, "--storage=off", name="n2")
        service = virtual_pb2_grpc.VirtualActorServiceStub(n2.channel)

        def describe():
            return service.DescribeActor(virtual_pb2.DescribeActorRequest(actor=name), timeout=node.DEADLINE)

        def get(path, **parameters):
            code, _, body = n2.http(route(path, **parameters))
            self.assertEqual(code, 200, body)
            return json.loads(body)

        node.wait_until("the message is given up", lambda: get("status", actor=name, wait_ms=20_000)["idle"])
        self.assertEqual(describe().dead_letters, 1)
        status = service.GetActorStatus(virtual_pb2.GetActorStatusRequest(actor=name), timeout=node.DEADLINE)
        self.assertEqual((json.loads(status.state.json), len(status.dead_letters)), ({"value": str(LARGEST)}, 1))
        self.assertIn("overflow", status.last_error)
        (counter,) = get("types")["types"]
        self.assertEqual(
            (counter["name"], [(host["node"], host["active"]) for host in counter["hosts"]]),
            ("counter", [("n1", "1"), ("n2", "0")]),
        )
        self.assertEqual(get("actors", type="counter"), {"actors": [name], "next_page_token": "", "summaries": []})
        described = get("describe", actor=name)
        self.assertEqual((described["owner"], described["host"], described["active"]), ("n1", "n1", True))
        self.assertEqual(json.loads(described["state"]["json"]), {"value": str(LARGEST)})
        self.assertEqual(get("events", actor=name)["events"], [])
        (letter,) = get("dead_letters", actor=name)["dead_letters"]
        self.assertEqual(json.loads(letter["message"]["json"]), {"n": "1"})
        self.assertIn("overflow", letter["error"])

        metrics = samples(n1.http("/metrics")[2])
        for series, value in (("active", 1), ("dead_letters_total", 1), ("failed_turns_total", 5)):
            self.assertEqual(metrics[f'troupe_virtual_{series}{{type="counter"}}'], value, series)
        self.assertEqual(samples(n2.http("/metrics")[2])['troupe_virtual_turns_total{type="counter"}'], 0)
        self.assertTrue(0 < metrics['troupe_virtual_turn_seconds_sum{type="counter"}'] < node.DEADLINE)

        n1.actors.Ask(add(name, -3), timeout=node.DEADLINE)
        replay = route("replay", actor=name, number=letter["number"])
        self.assertEqual(n2.http(replay)[0], 405)
        self.assertEqual(n2.http(replay, "POST", Origin="http://example.com")[0], 403)
        for flaw in ("&discrad=true", "&discard=yes", "&all=true", "&number=1"):
            self.assertEqual(n2.http(replay + flaw, "POST")[0], 400, flaw)
        self.assertEqual(json.loads(n2.http(replay, "POST")[2]), {"count": 1, "next_page_token": "", "skipped": 0})
        self.assertEqual(n2.http(replay, "POST")[0], 404)
        reply = n2.actors.Ask(actor_pb2.Call(actor=name, message="Get"), timeout=node.DEADLINE)
        self.assertEqual(json.loads(reply.json), {"value": str(LARGEST - 2)})

    def test_a_bad_request_gets_its_cause(self):
        n1 = self.start_node("--shards=1")
        for path, code, cause in (
            (route("describe"), 400, "use TYPE:ID"),
            (route("describe", actor=b"counter:\xff"), 400, "actor must be UTF-8"),
            (route("describe", actor="cuonter:a"), 404, "cuonter"),
            (route("status", actor="counter:a", wait_ms=20_001), 400, "wait_ms is at most"),
            (route("events", actor="counter:a", **{"from": -1}), 400, "from must be a number"),
            (route("actors", kind="counter"), 400, "page_size, page_token, sorted, type"),
            (route("actors", type="counter:"), 400, "is not a type"),
            (route("actors", page_token="!"), 400, "token"),
            (route("actors", page_token="AAAA"), 400, "token"),
            (route("nothing"), 404, "the paths are: types"),
        ):
            with self.subTest(path):
                answer = n1.http(path)
                self.assertEqual(answer[0], code, answer[2])
                self.assertIn(cause, json.loads(answer[2])["error"])


class InspectionAccessTest(HttpsCase):
    def test_a_role_confines_inspection_alike_over_grpc_and_http(self):
        self.start()
        self.n1.actors.Ask(add("counter:acme/1", 1), timeout=node.DEADLINE)
        tokens = {
            name: self.user(name, *grants)
            for name, *grants in (
                ("tenant", "--call=counter:acme/"),
                ("tenant-auditor", "--inspect=counter:acme"),
                ("auditor", "--inspect=counter:"),
                ("teller", "--call=counter:"),
                ("caller", "--call=*"),
                ("manager", "--call=counter:", "--manage=counter:"),
                ("janitor", "--manage=counter:acme/"),
                ("watcher", "--monitor"),
                ("boss", "--admin"),
            )
        }
        services = {
            name: virtual_pb2_grpc.VirtualActorServiceStub(self.connect(self.n1, token=token))
            for name, token in tokens.items()
        }
        auditors = {"auditor", "boss"}
        tellers = {"teller", "caller", "manager"} | auditors
        tenants = {"tenant", "tenant-auditor"}
        managers = {"manager", "boss"}
        cases = [
            ("ListTypes", "types", {}, {"watcher", "boss"}),
            ("ListVirtualActors", "actors", {"type": "counter"}, tellers),
            ("ListVirtualActors", "actors", {}, {"caller", "boss"}),
            ("ListVirtualActors", "actors", {"type": "counter", "sorted": True, "id_prefix": "ac"}, tellers),
            (
                "ListVirtualActors",
                "actors",
                {"type": "counter", "sorted": True, "id_prefix": "acme/"},
                tellers | tenants,
            ),
            ("ListDeadLetters", "dead_letters", {"type": "counter"}, auditors),
            ("GetActorStatus", "status", {"actor": "counter:acme/1"}, tellers | tenants),
            ("GetActorStatus", "status", {"actor": "counter:other/1"}, tellers),
            ("ReplayDeadLetters", "replay", {"actor": "counter:acme/1", "all": True}, managers | {"janitor"}),
            ("ReplayDeadLetters", "replay", {"type": "counter", "all": True}, managers),
            ("DeleteActor", "delete", {"actor": "counter:acme/2"}, managers | {"janitor"}),
            ("DeleteActor", "delete", {"actor": "counter:other/2"}, managers),
            ("ForgetType", "forget", {"type": "cart"}, {"boss"}),
        ]
        for method, path in (
            ("DescribeActor", "describe"),
            ("ReadEvents", "events"),
            ("ListDeadLetters", "dead_letters"),
        ):
            cases.append((method, path, {"actor": "counter:acme/1"}, auditors | {"tenant-auditor"}))
            cases.append((method, path, {"actor": "counter:other/1"}, auditors))
        for method, path, fields, allowed in cases:
            request = getattr(virtual_pb2, method + "Request")(**fields)
            url = route(path, **fields).replace("True", "true")
            for name, token in tokens.items():
                with self.subTest(url=url, user=name):
                    code = getattr(services[name], method).future(request, timeout=node.DEADLINE).code()
                    verb = "POST" if path in ("replay", "delete", "forget") else "GET"
                    status = self.https(url, verb, token=token)[0]
                    self.assertEqual(
                        (code, status),
                        (grpc.StatusCode.OK, 200) if name in allowed else (grpc.StatusCode.PERMISSION_DENIED, 403),
                    )
        skip = virtual_pb2.ReplayDeadLettersRequest(actor="counter:acme/1", skip=1)
        for name, service in services.items():
            may_skip = name in managers | {"janitor"}
            expected = grpc.StatusCode.NOT_FOUND if may_skip else grpc.StatusCode.PERMISSION_DENIED
            self.assertEqual(service.ReplayDeadLetters.future(skip, timeout=node.DEADLINE).code(), expected, name)
        # The name that is checked must be the one that is used.
        mixed = route("replay", type="counter:acme/", actor="counter:other/1", all="true")
        self.assertEqual(self.https(mixed, "POST", token=tokens["janitor"])[0], 400)
        both = route("describe", actor="counter:other/1") + "&actor=counter:acme/1"
        self.assertEqual(self.https(both, token=tokens["tenant-auditor"])[0], 400)
        for operation in ("POST /api/v1/virtual/replay", "/troupe.actor.v1.VirtualActorService/ReplayDeadLetters"):
            line = f'operation="{operation}" request="actor: \\"counter:acme/1\\" all: true" outcome=OK'
            node.wait_until(f"{operation} is audited", lambda line=line: line in self.n1.log())
        line = 'VirtualActorService/DeleteActor" request="actor: \\"counter:acme/2\\"" outcome=OK'
        node.wait_until("the deletion is audited", lambda: line in self.n1.log())


if __name__ == "__main__":
    claims.main()
