"""Two versions of a worker at once, as during a rolling deployment."""

from typing import Any

import node
from scenario import HostingScenario
from sdk_profile import needs, slow

# Enough that a choice by hash alone would give some to each worker.
ACTORS = range(16)


@needs("hosting")
class DeploymentTest(HostingScenario):
    def ask_all(self, method: str, arg: Any) -> list[Any]:
        asks = [self.sdk.send("ask", actor=self.actor(actor_id), method=method, arg=arg) for actor_id in ACTORS]
        return [ask.result()["reply"] for ask in asks]

    def test_a_message_goes_to_a_worker_that_has_its_method(self) -> None:
        for durable in (True, False):
            for old, new in self.placements():
                self.host(old, durable=durable)
                self.ask_all("add", 1)
                self.host(new, durable=durable, extended=True)
                self.assertEqual(self.ask_all("label", "asked"), [""] * len(ACTORS))

    def test_a_tell_is_accepted_by_a_node_whose_worker_lacks_the_method(self) -> None:
        for old, new in self.placements():
            self.host(old)
            self.host(new, schema_version=2, extended=True)
            for actor_id in ACTORS:
                old.call("tell", actor=self.actor(actor_id), method="label", arg="told")
            node.wait_until("the inboxes are empty", lambda: not any(self.describe(each).inbox.size for each in ACTORS))
            self.assertEqual(self.ask_all("label", ""), ["told"] * len(ACTORS))

    def test_an_actor_goes_to_a_worker_that_can_read_its_state(self) -> None:
        for old, new in self.placements():
            leaving = self.host(new, schema_version=2, extended=True)
            self.ask_all("label", "kept")
            self.host(old)
            self.assertEqual(self.ask_all("add", 1), [1] * len(ACTORS))
            self.host(new, schema_version=2, extended=True)
            leaving.close()
            self.assertEqual(self.ask_all("add", 1), [2] * len(ACTORS))
            self.assertEqual(self.ask_all("label", ""), ["kept"] * len(ACTORS))

    def test_an_old_worker_does_not_erase_a_field_that_has_the_same_schema_version(self) -> None:
        for old, new in self.placements():
            leaving = self.host(new, extended=True)
            self.ask_all("label", "kept")
            self.host(old)
            self.host(new, extended=True)
            leaving.close()
            self.assertEqual(self.ask_all("add", 1), [1] * len(ACTORS))
            self.assertEqual(self.ask_all("label", ""), ["kept"] * len(ACTORS))

    def test_a_queued_message_waits_for_a_worker_with_its_method_while_asks_pass(self) -> None:
        once = {"max_attempts": 1}
        self.host(self.peer, schema_version=2, extended=True).close()
        self.sdk.call("tell", actor=self.actor("a"), method="label", arg="sent")
        self.host(self.sdk, retry=once)
        self.assertEqual([self.ask("a", "run", arg={"ms": 100, "n": 1}) for _ in range(3)], [1, 2, 3])
        self.assertEqual(self.describe("a").inbox.size, 1)
        self.host(self.peer, schema_version=2, extended=True, retry=once)
        node.wait_until("the inbox is empty", lambda: not self.describe("a").inbox.size)
        self.assertEqual([self.ask("a", "label", arg=""), self.ask("a", "get")], ["sent", 3])
        self.assertEqual(self.dead_letters("a"), [])

    def test_an_instance_that_has_missed_a_turn_runs_no_other(self) -> None:
        for old, new in self.placements():
            first = self.host(old, hooks=True, typed=True)
            self.ask_all("add", 1)
            second = self.host(new, extended=True, typed=True)
            self.ask_all("mail", {"to": "ada", "urgent": True})
            second.close()
            self.assertEqual(self.ask_all("add", 1), [12] * len(ACTORS))
            first.close()
            events = first.events_so_far()
            for actor in map(self.actor, ACTORS):
                steps = [event["step"] for event in events if event["actor"] == actor]
                self.assertEqual(steps[:4], ["activated", "passivated"] * 2, actor)

    def test_an_actor_that_is_not_durable_stays_when_a_worker_joins(self) -> None:
        for old, new in self.placements():
            self.host(old, durable=False)
            self.ask_all("add", 1)
            self.host(new, durable=False)
            self.assertEqual(self.ask_all("add", 1), [2] * len(ACTORS))

    def test_an_actor_that_is_not_durable_never_returns_to_an_earlier_state(self) -> None:
        for old, new in self.placements():
            self.host(old, durable=False)
            self.ask_all("add", 100)
            second = self.host(new, durable=False, extended=True)
            self.ask_all("label", "moved")
            second.close()
            self.assertEqual(self.ask_all("add", 1), [1] * len(ACTORS))

    def test_an_argument_goes_to_a_worker_that_can_decode_it(self) -> None:
        urgent, options = {"to": "ada", "urgent": True}, {"typed": True, "retry": {"max_attempts": 1}}
        for old, new in self.placements():
            self.host(old, **options)
            self.ask_all("mail", {"to": "ada"})
            self.host(new, schema_version=2, extended=True, **options)
            for actor_id in ACTORS[::2]:
                self.sdk.call("tell", actor=self.actor(actor_id), method="mail", arg=urgent)
            node.wait_until("the inboxes are empty", lambda: not any(self.describe(each).inbox.size for each in ACTORS))
            self.assertEqual(self.ask_all("mail", urgent), [21, 11] * (len(ACTORS) // 2))

    def test_an_ask_that_no_worker_can_decode_fails_and_the_state_stays(self) -> None:
        for durable in (True, False):
            for old, new in self.placements():
                self.host(old, durable=durable, typed=True)
                self.host(new, durable=durable, typed=True)
                self.ask("a", "add", arg=1)
                ask = self.sdk.send("ask", actor=self.actor("a"), method="mail", arg={"to": 5})
                self.assert_fails(ask, "INVALID_ARGUMENT", reason="APPLICATION")
                self.assertEqual(self.ask("a", "get"), 1)

    def test_an_idempotency_key_does_not_keep_the_refusal_of_an_old_worker(self) -> None:
        ask = {"actor": self.actor("a"), "method": "mail", "arg": {"to": "ada", "urgent": True}, "idempotency_key": "k"}
        self.host(self.peer, typed=True)
        self.assert_fails(self.sdk.send("ask", **ask), "INVALID_ARGUMENT", reason="APPLICATION")
        self.host(self.peer, typed=True, extended=True)
        self.assertEqual([self.sdk.call("ask", **ask)["reply"] for _ in range(2)], [10, 10])

    def test_the_turns_around_an_undecodable_one_run_once(self) -> None:
        self.host(self.peer, durable=False, typed=True)
        self.sdk.call("set", key=self.key, value=b"")
        self.send_run("a", op="tell", hold=self.name).result()
        for to in ("ada", 5, "bob", 6, "eve"):
            self.sdk.call("tell", actor=self.actor("a"), method="mail", arg={"to": to})
        self.sdk.call("delete", key=self.key)
        self.assertEqual(self.ask("a", "get"), 3)

    @slow
    def test_a_message_that_no_worker_can_decode_soon_becomes_a_dead_letter(self) -> None:
        for driver in (self.sdk, self.peer):
            self.host(driver, typed=True, retry={"max_duration_ms": 3600_000})
        for to in (5, "ada"):
            self.sdk.call("tell", actor=self.actor("a"), method="mail", arg={"to": to})
        self.await_count("a", 1)
        [letter] = self.dead_letters("a")
        self.assertIn("argument", letter.error)
