"""Asks that fail after their handler has run. A caller who is told that nothing was done would charge a card twice.

The gate also runs UndoneTurnTest with the SDKs of the latest release, so it may use only what their drivers offer.
"""

import node
from scenario import HOST, HostingScenario
from sdk_driver import Command

# An SDK retries these failures until the deadline.
TIMEOUT_MS = 4000


class DeliveryScenario(HostingScenario):
    def buy(self, **options: object) -> Command:
        order = {"tag": "buy", "hold": self.name, "n": 1}
        return self.sdk.send("ask", actor=self.actor("a"), method="run", arg=order, **options)

    def crash_in_handler(self, **options: str) -> tuple[Command, str]:
        """Kills the only worker while it handles an ask. Returns the ask and its message ID."""
        doomed = self.start_host_driver(2)
        worker = self.host(doomed)
        self.ask("a", "get")
        self.sdk.call("set", key=self.key, value=b"v")
        ask = self.buy(timeout_ms=TIMEOUT_MS, **options)
        message_id = self.await_step(worker, "started", "buy")["id"]
        doomed.kill()
        self.sdk.call("delete", key=self.key)
        return ask, message_id

    def assert_in_doubt(self, ask: Command) -> None:
        error = ask.error()
        self.assertTrue(error["unknown"], error)
        self.assertNotIn("not delivered", error["message"])


class UndoneTurnTest(DeliveryScenario):
    def assert_undone(self, ask: Command, code: str, text: str) -> None:
        """For the codes whose classes promise nothing in any SDK, so that only the text could mislead."""
        error = ask.error()
        self.assertEqual(error["code"], code, error)
        self.assertIn(text, error["message"])
        self.assertNotIn("not delivered", error["message"])

    def accepts_tell(self, method: str, arg: object) -> bool:
        return "ok" in self.sdk.send("tell", actor=self.actor("a"), method=method, arg=arg).outcome()

    def await_empty_queues(self) -> None:
        node.wait_until("all is delivered", lambda: not ((a := self.describe("a")).inbox.size or a.outbox.size))

    def test_an_ask_that_is_refused_for_backpressure_after_its_turn(self) -> None:
        driver = self.cluster.driver(1, HOST)
        self.host(driver)
        self.open(driver, "host", type=self.name + "stock", durable=True, schema_version=1, stall=False).close()
        # Backpressure begins about 1,024 messages after the target's inbox is full.
        orders = {"to": self.name + "stock:tea", "method": "add", "arg": 1, "context": None, "times": 350}
        for _ in range(10):
            self.accepts_tell("request", orders)
            self.await_empty_queues()
        self.assertFalse(self.accepts_tell("add", 0))

        buy = {"actor": self.actor("a"), "method": "forward", "arg": {"to": self.actor("b"), "n": 1}}
        asks = [self.sdk.send("ask", **buy, **key, timeout_ms=TIMEOUT_MS) for key in ({}, {"idempotency_key": "k"})]
        for ask in asks:
            self.assert_in_doubt(ask)
        self.assertEqual(self.ask("b", "get"), 0)

        driver.call("actor_delete", actor=orders["to"])
        # The deletion fails about 2,000 requests. Their outcomes fill the sender's inbox until it has handled them.
        node.wait_until("the sender accepts tells", lambda: self.accepts_tell("add", 0), deadline=4 * node.DEADLINE)
        for _ in range(2):
            self.sdk.call("ask", **buy, idempotency_key="k")
        self.await_empty_queues()
        self.assertEqual(self.ask("b", "get"), 1)

    def test_an_ask_whose_only_worker_crashes_in_the_handler(self) -> None:
        ask, _ = self.crash_in_handler()
        self.assert_in_doubt(ask)

    def test_an_ask_keeps_its_message_id_when_it_is_repeated_under_its_key(self) -> None:
        ask, message_id = self.crash_in_handler(idempotency_key="k")
        self.assert_unknown(ask)
        worker = self.host(self.cluster.driver(1, HOST))
        self.assertEqual(self.buy(idempotency_key="k").result()["reply"], 1)
        self.assertEqual(self.await_step(worker, "started", "buy")["id"], message_id)

    def test_an_ask_whose_effects_are_invalid(self) -> None:
        self.host(self.cluster.driver(1, HOST))
        ask = self.sdk.send("ask", actor=self.actor("a"), method="forward", arg={"to": self.name + "none:b", "n": 1},
                            idempotency_key="k")
        self.assert_undone(ask, "NOT_FOUND", "the handler may have run")
        self.assertEqual(self.ask("a", "add", arg=1, idempotency_key="k"), 1)

    def test_a_malformed_effect_has_a_known_outcome_and_leaves_its_key_unused(self) -> None:
        self.host(self.cluster.driver(1, HOST))
        ask = self.sdk.send("ask", actor=self.actor("a"), method="forward", arg={"to": "b", "n": 1},
                            idempotency_key="k")
        error = self.assert_fails(ask, "INVALID_ARGUMENT", reason="MALFORMED")
        self.assertIn("the handler may have run", error["message"])
        self.assertNotIn("not delivered", error["message"])
        self.assertEqual(self.ask("a", "add", arg=1, idempotency_key="k"), 1)

    def test_an_ask_whose_actor_is_deleted_during_the_turn(self) -> None:
        driver = self.cluster.driver(1, HOST)
        worker = self.host(driver)
        self.ask("a", "add", arg=1)
        ask = self.send_run("a", tag="buy", ms=25_000)
        self.await_step(worker, "started", "buy")
        driver.call("actor_delete", actor=self.actor("a"))
        self.assert_undone(ask, "ABORTED", "cancelled the turn")


class RefusedRetryTest(DeliveryScenario):
    def test_an_unknown_outcome_does_not_quote_that_a_retry_was_not_delivered(self) -> None:
        """A node cannot tell a retry under a key from a first attempt."""
        ask, _ = self.crash_in_handler(idempotency_key="k")
        self.assert_in_doubt(ask)


class LastingCauseTest(DeliveryScenario):
    def test_a_send_to_an_unknown_type_has_an_unknown_outcome_and_keeps_its_code(self) -> None:
        self.host(self.cluster.driver(1, HOST))
        ask = self.sdk.send("ask", actor=self.actor("a"), method="forward", arg={"to": self.name + "none:b", "n": 1})
        error = ask.error()
        self.assertEqual((error["code"], error["unknown"]), ("NOT_FOUND", True), error)
