"""Two versions of a worker at once, as during a rolling deployment."""

from collections.abc import Iterator
from typing import Any

import node
from scenario import HostingScenario
from sdk_driver import Driver
from sdk_profile import needs

# Enough that a choice by hash alone would give some to each worker.
ACTORS = range(16)


@needs("hosting")
class DeploymentTest(HostingScenario):
    def placements(self) -> Iterator[tuple[Driver, Driver]]:
        """Drivers for an old and a new worker: on one node, and then on two. Each pair gets a type of its own."""
        for old in (self.peer, self.sdk):
            self.name += "x"
            yield old, self.peer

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
