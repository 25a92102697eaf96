"""Hosted actors whose handlers are slow, fail, or ask each other."""

import datetime
import itertools
import json
from typing import Any

import node
from lossy_proxy import LossyProxy
from scenario import HostingScenario, started
from sdk_profile import SDK, needs, slow

from troupe.actor.v1 import actor_pb2

# For a handler that only cancellation or the end of its process stops.
FOREVER_MS = 600_000


@needs("hosting")
class SlowHandlerTest(HostingScenario):
    def test_the_time_limit_is_for_one_handler_and_replies_do_not_wait_for_the_queue(self) -> None:
        worker = self.host(self.peer, turn_timeout_ms=2000)
        asks = [self.send_run("a", ms=250, n=1) for _ in range(12)]
        node.wait_until("two asks are answered", lambda: sum(ask.replies.qsize() for ask in asks) >= 2)
        early = started(worker.events_so_far())
        self.assertLess(len(early), len(asks))
        self.assertEqual(sorted(ask.result()["reply"] for ask in asks), list(range(1, 13)))
        worker.close()
        self.assertEqual(len(early + started(worker.events_so_far())), len(asks))

    @slow
    def test_a_queue_and_a_handler_with_a_raised_limit_outlast_30_seconds(self) -> None:
        worker = self.host(self.peer)
        patient = self.name + "x"
        self.open(self.peer, "host", type=patient, durable=True, schema_version=1, stall=False,
                  turn_timeout_ms=3600_000)
        run = {"method": "run", "timeout_ms": 90_000}
        long = self.sdk.send("ask", actor=patient + ":a", arg={"ms": 33_000, "n": 1}, **run)
        asks = [self.sdk.send("ask", actor=self.actor("a"), arg={"ms": 1000, "n": 1}, **run) for _ in range(33)]
        self.assertEqual([worker.event()["step"] for _ in range(66)], ["started", "waited"] * 33)
        self.assertEqual(sorted(ask.result()["reply"] for ask in asks), list(range(1, 34)))
        self.assertEqual(long.result()["reply"], 1)

    def test_a_fast_turn_is_answered_while_a_later_one_runs(self) -> None:
        driver = self.start_host_driver(1)
        worker = self.host(driver)
        self.addCleanup(driver.kill)  # instead of draining it
        self.send_run("a", tag="first", ms=500)
        self.await_step(worker, "started", "first")
        # One connection keeps the order of these asks, which a driver need not. They queue up, and form one batch.
        fast, endless = (
            self.cluster.nodes[0].actors.Ask.future(
                actor_pb2.Call(actor=self.actor("a"), message="run", json=json.dumps(arg)), timeout=node.DEADLINE / 2)
            for arg in ({"n": 1}, {"tag": "endless", "ms": FOREVER_MS}))
        self.addCleanup(endless.cancel)
        self.await_step(worker, "started", "endless")
        self.assertEqual(fast.result().json, "1")
        self.assertFalse(endless.done())

    def test_a_late_turn_fails_and_its_handler_is_cancelled(self) -> None:
        for durable in (True, False):
            self.name += "x"
            worker = self.host(self.peer, durable=durable, turn_timeout_ms=1000)
            late = self.send_run("a", tag="late", ms=FOREVER_MS, n=100)
            self.assert_fails(late, "DEADLINE_EXCEEDED", reason="APPLICATION")
            self.assertEqual([worker.event()["step"] for _ in range(2)], ["started", "cancelled"])
            self.assertEqual(self.ask("a", "add", arg=1), 1)

    def test_an_abandoned_handler_keeps_its_place_and_its_object_is_not_used_again(self) -> None:
        worker = self.host(self.peer, durable=False, concurrency=1, turn_timeout_ms=1000)
        late = self.send_run("a", tag="late", ms=2500, stubborn=True, n=100)
        self.assert_fails(late, "DEADLINE_EXCEEDED", reason="APPLICATION")
        self.assertEqual(self.ask("a", "run", arg={"tag": "next", "n": 1}), 1)
        self.assertEqual([(event["tag"], event["step"]) for event in (worker.event() for _ in range(3))],
                         [("late", "started"), ("late", "waited"), ("next", "started")])

    def test_handlers_are_cancelled_when_the_stream_breaks(self) -> None:
        proxy = LossyProxy(SDK.endpoint(self.cluster.nodes[1]))
        self.addCleanup(proxy.close)
        driver = self.start_driver([proxy.address])
        worker = self.host(driver)
        self.send_run("a", op="tell", tag="cut", ms=FOREVER_MS).result()
        self.await_step(worker, "started", "cut")
        proxy.close()
        self.assertEqual(worker.event()["step"], "cancelled")
        driver.kill()

    def test_a_burst_waits_for_the_declared_concurrency_and_runs_once(self) -> None:
        worker = self.host(self.peer, concurrency=2, turn_timeout_ms=1500)
        tags = [str(i) for i in range(16)]
        for tag in tags:
            self.sdk.send("ask", actor=self.actor(tag), method="remind",
                          arg={"ms": 200, "n": 0, "method": "run", "arg": {"tag": tag, "ms": 250, "n": 1}})
        events = [worker.event() for _ in range(2 * len(tags))]
        self.assertEqual(max(itertools.accumulate(1 if event["step"] == "started" else -1 for event in events)), 2)
        self.assertCountEqual([event["tag"] for event in events if event["step"] == "waited"], tags)
        for tag in tags:
            self.await_count(tag, 1)
        self.assertEqual(worker.events_so_far(), [])

    def test_a_host_that_closes_finishes_its_turns(self) -> None:
        worker = self.host(self.peer)
        ask = self.send_run("a", tag="running", ms=300, n=1)
        self.await_step(worker, "started", "running")
        worker.close()
        self.assertEqual(ask.result()["reply"], 1)

    def test_bad_limits_are_refused(self) -> None:
        for options in ({"turn_timeout_ms": 3600_001}, {"concurrency": 16_385}, {"retry": {"backoff_multiplier": 0.5}}):
            host = self.sdk.send("host", type=self.name, durable=True, schema_version=1, stall=False, **options)
            self.assert_fails(host, "INVALID_ARGUMENT")


@needs("hosting")
class RetryTest(HostingScenario):
    def setUp(self) -> None:
        super().setUp()
        self.outage = self.name
        self.sdk.call("set", key=self.key, value=b"")

    def end_outage(self) -> None:
        self.sdk.call("delete", key=self.key)

    def fail_for_good(self, **retry: Any) -> tuple[int, int]:
        """The attempts and the milliseconds that a message takes to become a dead letter under this policy."""
        self.name += "x"
        worker = self.host(self.peer, retry=retry)
        self.send_run("a", op="tell", outage=self.outage).result()
        [letter] = node.wait_until("it is a dead letter", lambda: self.dead_letters("a"))
        self.assertIn("outage", letter.error)
        worker.close()
        return len(started(worker.events_so_far())), letter.failed_ms - letter.sent_ms

    def test_the_policy_limits_the_attempts(self) -> None:
        quick = {"initial_backoff_ms": 10, "max_backoff_ms": 10}
        for limit, attempts in (({"max_attempts": 1}, 1), ({}, 5), ({"max_attempts": 12}, 12)):
            self.assertEqual(self.fail_for_good(**limit, **quick)[0], attempts)

    def test_the_policy_sets_the_backoff(self) -> None:
        attempts, took_ms = self.fail_for_good(max_attempts=3, initial_backoff_ms=400, backoff_multiplier=1.5)
        self.assertEqual(attempts, 3)
        self.assertGreaterEqual(took_ms, 400 + 600)

    def shortest_pause(self, ms: int, **retry: bool) -> int:
        """Among messages whose one pause is the policy's longest. Jitter shortens that, and load lengthens it."""
        self.name += "x"
        self.host(self.peer, retry={"max_attempts": 2, "initial_backoff_ms": ms, "max_backoff_ms": ms, **retry})
        actors = range(12)
        for actor_id in actors:
            self.sdk.call("tell", actor=self.actor(actor_id), method="fail", arg=1)
        node.wait_until("all are dead letters", lambda: all(map(self.dead_letters, actors)), ms / 1000 + node.DEADLINE)
        return min(letter.failed_ms - letter.sent_ms for [letter] in map(self.dead_letters, actors))

    def test_the_backoff_has_jitter(self) -> None:
        # On a busy machine, only the jitter of a long pause exceeds the time of the turns.
        for ms in (1200, 6000, 30_000):
            if (shortest := self.shortest_pause(ms)) < ms:
                break
        self.assertIn(shortest, range(ms * 5 // 6, ms))

    def test_the_policy_turns_jitter_off(self) -> None:
        self.assertGreaterEqual(self.shortest_pause(1200, no_jitter=True), 1200)

    def test_the_policy_limits_the_duration(self) -> None:
        attempts, took_ms = self.fail_for_good(max_duration_ms=2000, initial_backoff_ms=10, backoff_multiplier=1)
        self.assertGreater(attempts, 5)
        self.assertGreaterEqual(took_ms, 2000 - 10)

    def test_a_reminder_that_retries_later_uses_up_no_attempt(self) -> None:
        worker = self.host(self.peer, retry={"max_attempts": 1})
        run = {"tag": "pay", "outage": self.outage, "later_ms": 20, "n": 1}
        self.ask("a", "remind", arg={"ms": 1, "n": 0, "method": "run", "arg": run})
        [turn_id] = {self.await_step(worker, "started", "pay")["id"] for _ in range(8)}
        self.assertTrue(turn_id)
        self.end_outage()
        self.await_count("a", 1)
        self.assertEqual(self.dead_letters("a"), [])

    def test_a_handler_can_refuse_further_attempts(self) -> None:
        worker = self.host(self.peer, retry={"max_duration_ms": 3600_000})
        run = {"outage": self.outage, "no_retry": True}
        self.send_run("a", op="tell", tag="told", **run).result()
        [letter] = node.wait_until("it is a dead letter", lambda: self.dead_letters("a"))
        self.assertEqual(letter.error, "outage")
        self.assert_fails(self.send_run("a", tag="asked", **run), "UNAVAILABLE", reason="APPLICATION")
        self.ask("b", "request", arg={"to": self.actor("a"), "method": "run", "arg": {"tag": "requested", **run}})
        self.await_count("b", 1)
        worker.close()
        events = worker.events_so_far()
        self.assertEqual([event["tag"] for event in started(events)], ["told", "asked", "requested"])
        self.assertEqual(events[-1]["failure"]["code"], "UNAVAILABLE")
        self.assertEqual(self.dead_letters("a"), [letter])

    def test_a_message_keeps_its_id_through_replays(self) -> None:
        worker = self.host(self.peer, retry={"max_attempts": 1})
        for actor_id in ("a", "東京"):
            self.send_run(actor_id, op="tell", tag=actor_id, outage=self.outage).result()
            first = self.await_step(worker, "started", actor_id)["id"]
            for _ in range(2):
                node.wait_until("it is a dead letter", lambda actor_id=actor_id: self.dead_letters(actor_id))
                self.replay(actor_id)
                self.assertEqual(self.await_step(worker, "started", actor_id)["id"], first)

    def test_a_message_id_fits_a_header_and_an_idempotency_key(self) -> None:
        worker = self.host(self.peer)
        actor_ids = ("a", "東京", "京都", 'a "b"', "x" * 256, "x" * 255 + "y")
        calls = (("tell", {}), ("ask", {}), ("ask", {"idempotency_key": "é" * 128}))
        ids = set()
        for actor_id, (op, options) in itertools.product(actor_ids, calls):
            self.sdk.call(op, actor=self.actor(actor_id), method="run", arg={"tag": "id"}, **options)
            message_id = self.await_step(worker, "started", "id")["id"]
            self.assertRegex(message_id, r"\A[!#-~]{1,100}\Z")
            ids.add(message_id)
        self.assertEqual(len(ids), len(actor_ids) * len(calls))

    def test_a_transient_error_is_not_stored_under_an_idempotency_key(self) -> None:
        worker = self.host(self.peer)
        asks = [{"actor": self.actor(actor_id), "method": "run", "idempotency_key": "k",
                 "arg": {"tag": actor_id, "outage": self.outage, "n": 1, **more}}
                for actor_id, more in (("a", {}), ("b", {"later_ms": 20}))]
        for ask in asks:
            self.assert_fails(self.sdk.send("ask", **ask), "UNAVAILABLE", reason="APPLICATION")
        self.end_outage()
        self.assertEqual([self.sdk.call("ask", **ask)["reply"] for ask in asks * 2], [1] * 4)
        worker.close()
        ids = [event["id"] for event in started(worker.events_so_far())]
        self.assertEqual(ids, ids[:2] * 2)
        self.assertNotEqual(ids[0], ids[1])

    def test_a_handler_that_throws_fails_its_turn_and_the_worker_goes_on(self) -> None:
        self.host(self.peer)
        self.assertEqual(self.send_run("a", crash="throw", n=100).error()["reason"], "APPLICATION")
        self.assertEqual(self.ask("a", "add", arg=1), 1)


@needs("hosting")
class TimeZoneTest(HostingScenario):
    def due_in_utc(self) -> str:
        [reminder] = self.describe("a").reminders
        return f"{datetime.datetime.fromtimestamp(reminder.due_ms / 1000, datetime.UTC):%m-%d %H:%M}"

    def test_a_zone_takes_effect_or_is_refused(self) -> None:
        self.host(self.peer)
        tokyo = {"n": 1, "zone": "Asia/Tokyo"}
        self.ask("a", "remind", arg={"cron": "0 9 1 6 *", **tokyo})
        self.assertEqual(self.due_in_utc(), "06-01 00:00")
        once = self.sdk.send("ask", actor=self.actor("a"), method="remind", arg={"at": "2140-01-01T09:00:00", **tokyo})
        if error := once.outcome()["error"]:
            self.assertEqual(error["code"], "INVALID_ARGUMENT")
            self.assertIn("zone", error["message"])
        self.assertEqual(self.due_in_utc(), "06-01 00:00" if error else "01-01 00:00")


@needs("hosting")
class NestedAskTest(HostingScenario):
    def chain(self, *actor_ids: str) -> dict[str, Any]:
        """The argument of `run` with which each of these actors asks the next."""
        first, *rest = actor_ids
        ask = {"ask": {"actor": self.actor(rest[0]), "arg": self.chain(*rest)}} if rest else {}
        return {"tag": first, "n": 1, **ask}

    def test_a_cycle_of_asks_fails_at_once(self) -> None:
        for durable, cycle in itertools.product((True, False), ("aa", "aba", "abcb")):
            self.name += "x"
            worker = self.host(self.peer, durable=durable)
            error = self.assert_fails(self.send_run("a", **self.chain(*cycle)), "FAILED_PRECONDITION")
            self.assertIn("call cycle", error["message"])
            self.assertEqual([self.ask(actor_id, "get") for actor_id in cycle], [0] * len(cycle))
            worker.close()
            events = worker.events_so_far()
            self.assertEqual([event["tag"] for event in started(events)], list(cycle[:-1]))
            innermost = next(event["failure"] for event in events if event["step"] == "ask_failed")
            self.assertEqual(innermost["reason"], "CALL_CYCLE")

    def test_one_ask_fails_when_independent_turns_ask_each_other(self) -> None:
        # There is a cycle only if both turns start before either asks. A failover can delay one of them.
        for _ in range(5):
            self.name += "x"
            worker = self.host(self.peer)
            first, second = (self.send_run(pair[0], ms=1500, **self.chain(*pair)) for pair in ("ab", "ba"))
            if [worker.event()["step"] for _ in "ab"] == ["started", "started"]:
                break
        else:
            self.fail("the two turns never ran at the same time")
        self.assertIn("call cycle", self.assert_fails(second, "FAILED_PRECONDITION")["message"])
        first.result()
        self.assertEqual([self.ask(actor_id, "get") for actor_id in "ab"], [1, 1])

    def test_a_chain_of_asks_does_not_wait_for_its_own_place(self) -> None:
        self.host(self.peer, concurrency=1)
        self.assertEqual(self.ask("a", "run", arg=self.chain(*"abc")), 1)
        # Nothing of the first chain lingers, so the opposite order is no cycle.
        self.assertEqual(self.ask("c", "run", arg=self.chain(*"cba")), 2)
