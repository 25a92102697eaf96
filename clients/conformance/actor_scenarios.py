"""Calls to actors, and actors that an SDK hosts."""

import grpc
import node
from scenario import HOST, HostingScenario, Scenario
from sdk_profile import needs

from troupe.actor.v1 import actor_pb2


class ActorCallTest(Scenario):
    def test_asks_and_tells_reach_a_native_actor(self):
        counter, large = "counter:" + self.name, (1 << 62) + 1
        self.assertEqual(self.sdk.call("ask", actor=counter, method="Add", arg={"n": str(large)})["reply"],
                         {"value": str(large)})
        self.sdk.call("tell", actor=counter, method="Add", arg={"n": 1})
        node.wait_until("the tell is handled",
                        lambda: self.peer.call("ask", actor=counter, method="Get")["reply"]["value"] == str(large + 1))

    def test_an_idempotency_key_holds_across_clients(self):
        add = {"actor": "counter:" + self.name, "method": "Add", "idempotency_key": "once"}
        for driver in (self.sdk, self.peer):
            self.assertEqual(driver.call("ask", **add, arg={"n": 1})["reply"], {"value": "1"})
        self.assert_fails(self.sdk.send("ask", **add, arg={"n": 2}), "ALREADY_EXISTS", reason="DUPLICATE")

    def test_errors_have_a_code_and_a_reason(self):
        counter = "counter:" + self.name
        for call, code, reason in (
            ({"actor": self.name + ":1", "method": "Get"}, "NOT_FOUND", "UNKNOWN_ACTOR"),
            ({"actor": counter, "method": "Multiply"}, "UNIMPLEMENTED", "UNKNOWN_MESSAGE"),
            ({"actor": counter, "method": "Add", "arg": {"n": "many"}}, "INVALID_ARGUMENT", "MALFORMED"),
        ):
            self.assert_fails(self.sdk.send("ask", **call), code, reason=reason)


class HostingTest(HostingScenario):
    def setUp(self):
        super().setUp()
        self.near, self.far = self.cluster.driver(0, HOST), self.cluster.driver(1, HOST)

    def test_durable_state_outlives_its_worker(self):
        worker = self.host(self.far)
        self.assertEqual([self.ask("a", "add", arg=2), self.ask("b", "add", arg=7), self.ask("a", "add", arg=3)],
                         [2, 7, 5])
        worker.close()
        self.host(self.near)
        self.assertEqual([self.ask("a", "get"), self.ask("b", "get")], [5, 7])
        self.ask("a", "clear")
        self.assertEqual([self.ask("a", "get"), self.ask("a", "add", arg=1)], [0, 1])

    def test_the_state_of_a_virtual_actor_ends_with_its_worker(self):
        worker = self.host(self.far, durable=False)
        self.assertEqual([self.ask("a", "add", arg=2), self.ask("a", "add", arg=3), self.ask("b", "get")], [2, 5, 0])
        worker.close()
        self.host(self.far, durable=False)
        self.assertEqual(self.ask("a", "get"), 0)

    def test_a_failed_turn_has_no_effect_on_those_around_it(self):
        self.host(self.near)
        self.host(self.far)
        actor = self.name + ":a"
        pairs = [(self.sdk.send("ask", actor=actor, method="add", arg=1),
                  self.sdk.send("ask", actor=actor, method="fail", arg=1000)) for _ in range(20)]
        self.assertEqual(sorted(add.result()["reply"] for add, _ in pairs), list(range(1, 21)))
        for _, fail in pairs:
            self.assertIn("refused", self.assert_fails(fail, "FAILED_PRECONDITION", reason="APPLICATION")["message"])
        self.assertEqual(self.ask("a", "get"), 20)

    def test_tells_sends_and_reminders_arrive(self):
        self.host(self.far)
        self.sdk.call("tell", actor=self.name + ":told", method="add", arg=1)
        self.ask("a", "forward", arg={"to": self.name + ":sent", "n": 2})
        self.ask("reminded", "remind", arg={"ms": 50, "n": 3})
        for count, actor_id in enumerate(("told", "sent", "reminded"), start=1):
            self.await_count(actor_id, count)

    def test_clients_cannot_call_internal_or_undeclared_methods(self):
        self.host(self.far)
        for method in ("tick", "multiply"):
            self.assert_fails(self.sdk.send("ask", actor=self.name + ":a", method=method, arg=1),
                              "UNIMPLEMENTED", reason="UNKNOWN_MESSAGE")

    def test_a_tell_that_is_not_one_json_value_is_refused(self) -> None:
        self.host(self.far)
        for text in ("{'n': 1", "1 2"):
            with self.assertRaises(grpc.RpcError) as caught:
                call = actor_pb2.Call(actor=self.actor("a"), message="add", json=text)
                self.cluster.nodes[0].actors.Tell(call, timeout=node.DEADLINE)
            self.assertEqual(caught.exception.code(), grpc.StatusCode.INVALID_ARGUMENT)

    def test_a_reminder_for_an_undeclared_method_fails_its_turn(self) -> None:
        self.host(self.far)
        ask = self.sdk.send("ask", actor=self.actor("a"), method="remind", arg={"ms": 60000, "n": 1, "method": "tcik"})
        self.assertIn("tcik", ask.error()["message"])
        self.assertFalse(self.describe("a").reminders)

    def test_state_of_a_newer_schema_suspends_the_actor_and_is_kept(self):
        newer = self.host(self.far, schema_version=2)
        self.ask("a", "add", arg=5)
        newer.close()
        older = self.host(self.far, schema_version=1)
        self.assert_fails(self.sdk.send("ask", actor=self.name + ":a", method="add", arg=1),
                          "FAILED_PRECONDITION", reason="SUSPENDED")
        older.close()
        self.host(self.far, schema_version=2)
        get = {"actor": self.name + ":a", "method": "get"}
        node.wait_until("the actor resumes", lambda: self.sdk.send("ask", **get).outcome()["ok"] == {"reply": 5})

    @needs("hosting")
    def test_a_conflicting_or_bad_declaration_is_refused(self):
        self.host(self.far)
        for name, durable, code in ((self.name, False, "FAILED_PRECONDITION"), ("counter", True, "FAILED_PRECONDITION"),
                                    ("a:b", True, "INVALID_ARGUMENT")):
            self.assert_fails(self.sdk.send("host", type=name, durable=durable, schema_version=1, stall=False), code)

    def test_the_turn_of_a_killed_worker_runs_elsewhere_once(self):
        doomed = self.start_host_driver(2)
        stalling = self.host(doomed, stall=True)
        add = self.sdk.send("ask", actor=self.name + ":a", method="add", arg=5)
        self.assertTrue(stalling.event()["stalled"])
        self.assert_unknown(self.sdk.send("ask", actor=self.name + ":b", method="add", arg=1, timeout_ms=500))
        self.host(self.far)
        doomed.kill()
        self.assertEqual(add.result()["reply"], 5)
        self.assertEqual(self.ask("a", "get"), 5)
