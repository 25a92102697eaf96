"""What hosted actors do through their context: requests, tells, asks, and hooks."""

import json
from typing import Any

import node
from scenario import HostingScenario
from sdk_driver import Command, Fields
from sdk_profile import needs, slow

from troupe.actor.v1 import host_pb2


def next_step(worker: Command, step: str) -> Fields:
    """Skips the worker's events before this step."""
    return next(event for event in iter(worker.event, None) if event["step"] == step)


class ContextScenario(HostingScenario):
    def request(self, to: str, method: str, **order: Any) -> None:
        """From the actor `a`."""
        self.ask("a", "request", arg={"to": to, "method": method, "context": None, **order})

    def relay(self, actor_id: str, to: str, method: str, **order: Any) -> Command:
        return self.sdk.send("ask", actor=self.actor(actor_id), method="relay",
                             arg={"to": to, "method": method, **order})

    def host_volatile(self) -> str:
        """Hosts a second type, which is not durable, and returns its name."""
        self.open(self.peer, "host", type=self.name + "v", durable=False, schema_version=1, stall=False)
        return self.name + "v"

    def invocations(self, calls: list[tuple[str, Any]]) -> host_pb2.HostResponse:
        """For a scripted node: each pair of method and argument is the turn of another actor."""
        turns = [{"method": method, "json": "" if arg is None else json.dumps(arg)} for method, arg in calls]
        return host_pb2.HostResponse(invocations=[{"id": i, "instance": i, "actor": self.actor(i), "turns": [turn]}
                                                  for i, turn in enumerate(turns, start=1)])

    def count_of(self, actor: str) -> Any:
        return self.sdk.call("ask", actor=actor, method="get")["reply"]


@needs("hosting")
class RequestTest(ContextScenario):
    def test_the_reply_comes_back_with_its_context(self) -> None:
        worker = self.host(self.peer)
        contexts = [{"step": [1, "é", None]}, "text", 0, False, None]
        for count, context in enumerate(contexts, start=1):
            self.request(self.actor("b"), "add", arg=2, context=context)
            event = next_step(worker, "replied")
            self.assertEqual((event["sender"], event["reply"], event["failure"]), (self.actor("b"), 2 * count, None))
            self.assertEqual(json.dumps(event["context"]), json.dumps(context))
        self.await_count("a", len(contexts))

    def test_an_actor_can_request_from_itself_and_a_method_without_a_reply_gives_null(self) -> None:
        worker = self.host(self.peer)
        self.request(self.actor("a"), "tick", arg=10)
        event = next_step(worker, "replied")
        self.assertEqual((event["sender"], event["reply"], event["failure"]), (self.actor("a"), None, None))
        self.await_count("a", 11)

    def assert_error_comes_back(self, method: str, code: str, text: str) -> None:
        worker = self.host(self.peer)
        self.request(self.actor("b"), method, arg=5, context=method)
        event = next_step(worker, "replied")
        self.assertEqual((event["context"], event["failure"]["code"]), (method, code))
        self.assertIn(text, event["failure"]["message"])
        self.assertEqual((self.ask("b", "get"), self.dead_letters("b")), (0, []))

    def test_an_error_comes_back_and_is_no_dead_letter(self) -> None:
        self.assert_error_comes_back("fail", "FAILED_PRECONDITION", "refused")

    @slow
    def test_a_request_for_an_unknown_method_fails_in_the_end(self) -> None:
        self.assert_error_comes_back("divide", "UNIMPLEMENTED", "divide")

    def test_a_bad_request_fails_the_turn_that_makes_it(self) -> None:
        self.host(self.peer)
        for order, code in (({"to": self.host_volatile() + ":b"}, "INVALID_ARGUMENT"),
                            ({"context": "c" * 4095}, "OUT_OF_RANGE")):
            arg = {"to": self.actor("b"), "method": "add", "arg": 1, "context": None, **order}
            self.assert_fails(self.sdk.send("ask", actor=self.actor("a"), method="request", arg=arg), code)
        self.request(self.actor("b"), "add", arg=1, context="c" * 4094)
        self.await_count("a", 1)
        self.assertEqual(self.ask("b", "get"), 1)

    def test_clients_cannot_call_the_reply_method(self) -> None:
        self.host(self.peer)
        ask = self.sdk.send("ask", actor=self.actor("a"), method="replied", arg={"context": None, "reply": 1})
        self.assert_fails(ask, "UNIMPLEMENTED", reason="UNKNOWN_MESSAGE")

    def test_the_outcome_reaches_another_worker_when_the_first_is_killed(self) -> None:
        doomed = self.start_host_driver(2)
        stalling = self.host(doomed, stall=True)
        self.request(self.actor("b"), "add", arg=5, context="kept")
        self.assertTrue(stalling.event()["stalled"])
        doomed.kill()
        event = next_step(self.host(self.peer), "replied")
        self.assertEqual((event["context"], event["reply"]), ("kept", 5))
        self.await_count("a", 1)
        self.assertEqual(self.ask("b", "get"), 5)

    @slow
    def test_each_request_has_one_outcome_when_a_node_is_killed(self) -> None:
        worker = self.host(self.peer)
        # Enough that the killed node owns some senders and some targets.
        senders, rounds = range(12), 4
        order = {"method": "run", "arg": {"ms": 300, "n": 1}, "context": None}
        asks = [self.sdk.send("ask", actor=self.actor(i), method="request", arg={"to": self.actor(f"t{i}"), **order})
                for _ in range(rounds) for i in senders]
        next_step(worker, "started")
        self.addCleanup(self.cluster.restart, 2)
        self.cluster.nodes[2].kill()
        for ask in asks:
            ask.result()
        actors = [*senders, *(f"t{i}" for i in senders)]
        for actor_id in actors:
            self.await_count(actor_id, rounds)
        node.wait_until("all queues are empty",
                        lambda: not any(each.inbox.size or each.outbox.size for each in map(self.describe, actors)))
        self.assertEqual({self.ask(actor_id, "get") for actor_id in actors}, {rounds})


@needs("hosting")
class TellTest(ContextScenario):
    def test_a_tell_reaches_any_virtual_actor_unless_its_turn_fails(self) -> None:
        self.host(self.peer)
        volatile = self.host_volatile()
        for sender in (self.actor("a"), volatile + ":a"):
            for target in (f"{self.name}:from-{sender}", f"{volatile}:from-{sender}"):
                notify = {"actor": sender, "method": "notify"}
                self.assert_fails(self.sdk.send("ask", **notify, arg={"to": target, "n": 100, "fail": True}),
                                  "FAILED_PRECONDITION")
                self.sdk.call("ask", **notify, arg={"to": target, "n": 1})
                self.assertEqual(node.wait_until("the tell arrives", lambda to=target: self.count_of(to)), 1)

    def test_only_a_malformed_name_fails_the_turn(self) -> None:
        self.host(self.peer)
        self.ask("a", "notify", arg={"to": self.name + "none:b", "n": 1})
        self.assert_fails(self.sdk.send("ask", actor=self.actor("a"), method="notify", arg={"to": "b", "n": 1}),
                          "INVALID_ARGUMENT")


@needs("hosting")
class ContextAskTest(ContextScenario):
    def test_a_durable_actor_asks_for_a_change_only_with_an_idempotency_key(self) -> None:
        self.host(self.peer)
        self.assert_fails(self.relay("a", self.actor("b"), "add", arg=100), "FAILED_PRECONDITION")
        for _ in range(2):
            self.assertEqual(self.relay("a", self.actor("b"), "add", arg=2, idempotency_key="k").result()["reply"], 2)
        self.assertEqual(self.relay("a", self.actor("b"), "get").result()["reply"], 2)

    def test_an_actor_that_is_not_durable_may_ask_for_a_change_unless_a_durable_one_asked_it(self) -> None:
        self.host(self.peer)
        between, add = self.host_volatile() + ":v", {"to": self.actor("b"), "method": "add", "arg": 1}
        self.assertEqual(self.sdk.call("ask", actor=between, method="relay", arg=add)["reply"], 1)
        self.assert_fails(self.relay("a", between, "relay", arg=add), "FAILED_PRECONDITION")
        self.assertEqual(self.relay("a", between, "add", arg=7).result()["reply"], 7)
        self.assertEqual(self.ask("b", "get"), 1)

    def test_a_cycle_fails_at_once(self) -> None:
        for durable, cycle in ((True, "aa"), (True, "aba"), (False, "abcb")):
            self.name += "x"
            worker = self.host(self.peer, durable=durable, concurrency=1)
            order: dict[str, Any] = {"to": self.actor(cycle[-1]), "method": "get"}
            for actor_id in reversed(cycle[1:-1]):
                key = {"idempotency_key": "k"} if durable else {}
                order = {"to": self.actor(actor_id), "method": "relay", "arg": order, **key}
            error = self.assert_fails(self.relay("a", **order), "FAILED_PRECONDITION")
            self.assertIn("call cycle", error["message"])
            self.assertEqual(next_step(worker, "ask_failed")["failure"]["reason"], "CALL_CYCLE")

    def test_an_ask_ends_with_its_turn(self) -> None:
        driver = self.start_host_driver(1)
        stalling = self.open(driver, "host", type=self.name + "s", durable=False, schema_version=1, stall=True)
        self.addCleanup(driver.kill)  # instead of draining it
        self.host(self.peer, concurrency=1, turn_timeout_ms=1000)
        late = self.relay("a", self.name + "s:b", "add", arg=1)
        self.assertTrue(stalling.event()["stalled"])
        self.assert_fails(late, "DEADLINE_EXCEEDED", reason="APPLICATION")
        # A handler that still waited would keep the only place, and the node would refuse this.
        self.assertEqual(self.ask("c", "add", arg=1), 1)


@needs("hosting")
class HookTest(ContextScenario):
    def assert_next(self, worker: Command, step: str, actor_id: str = "a") -> None:
        event = worker.event()
        self.assertEqual((event["step"], event["actor"]), (step, self.actor(actor_id)))

    def test_passivation_drops_the_object_and_keeps_the_stored_state(self) -> None:
        for durable in (True, False):
            self.name += "x"
            worker = self.host(self.peer, durable=durable, hooks=True)
            self.assertEqual([self.ask("a", "add", arg=2), self.ask("a", "passivate")], [2, 2])
            self.assert_next(worker, "activated")
            self.assert_next(worker, "passivated")
            self.assertEqual(self.ask("a", "add", arg=1), 3 if durable else 1)
            self.assert_next(worker, "activated")

    def test_turns_behind_a_passivation_run_once_on_a_new_object(self) -> None:
        self.host(self.peer, hooks=True)
        asks = [self.sdk.send("ask", actor=self.actor("a"), **call)
                for _ in range(10) for call in ({"method": "add", "arg": 1}, {"method": "passivate"})]
        self.assertEqual(sorted([ask.result()["reply"] for ask in asks][::2]), list(range(1, 11)))

    def test_a_drain_passivates_every_actor(self) -> None:
        worker = self.host(self.peer, hooks=True)
        for actor_id in "ab":
            self.ask(actor_id, "get")
            self.assert_next(worker, "activated", actor_id)
        worker.close()
        self.assertCountEqual([(event["step"], event["actor"]) for event in worker.events_so_far()],
                              [("passivated", self.actor(actor_id)) for actor_id in "ab"])

    def test_a_failed_activation_fails_its_turn_and_is_tried_again(self) -> None:
        worker = self.host(self.peer, hooks=True)
        for _ in range(2):
            ask = self.sdk.send("ask", actor=self.actor("broken"), method="add", arg=1)
            self.assertIn("refused", self.assert_fails(ask, "FAILED_PRECONDITION", reason="APPLICATION")["message"])
            self.assert_next(worker, "activated", "broken")
        self.assertFalse(self.describe("broken").HasField("state"))
        worker.close()
        self.assertEqual(worker.events_so_far(), [])

    def test_the_passivation_hook_waits_for_an_abandoned_handler(self) -> None:
        worker = self.host(self.peer, hooks=True, turn_timeout_ms=500)
        self.assert_fails(self.send_run("a", ms=2500, stubborn=True), "DEADLINE_EXCEEDED", reason="APPLICATION")
        self.assertEqual([worker.event()["step"] for _ in range(4)], ["activated", "started", "waited", "passivated"])


@needs("hosting")
class NativeActorTest(ContextScenario):
    """`counter` is the C++ actor that every node hosts."""

    def test_it_takes_sends_requests_and_asks_and_its_replies_come_back(self) -> None:
        worker, counter = self.host(self.peer), "counter:" + self.name
        self.ask("a", "forward", arg={"to": counter, "method": "Add", "arg": {"n": 2}})
        self.request(counter, "Add", arg={"n": 3}, context=7)
        event = next_step(worker, "replied")
        self.assertEqual((event["sender"], event["context"], event["reply"]), (counter, 7, {"value": "5"}))
        self.request(counter, "Add", arg={"n": str((1 << 63) - 1)})
        self.assertEqual(next_step(worker, "replied")["failure"]["code"], "OUT_OF_RANGE")
        self.assertEqual(self.relay("a", counter, "Get").result()["reply"], {"value": "5"})
        self.assert_fails(self.relay("a", counter, "Add", arg={"n": 1}), "FAILED_PRECONDITION")
