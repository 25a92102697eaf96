"""One set of scenarios for both levels of troupe.testing. The second needs TROUPE_NODE."""

import asyncio
import concurrent.futures
import contextlib
import dataclasses
import datetime
import importlib.util
import json
import logging
import multiprocessing
import os
import pathlib
import pickle
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from unittest import mock

import troupe
from troupe.testing import LocalKit, Node, NodeKit, Sent, UnhandledMessageError
from troupe.testing._cron import next_tick

CRON_CASES = pathlib.Path(__file__).absolute().parent.parent.parent / "conformance/cron_cases.json"
needs_node = unittest.skipUnless(os.environ.get("TROUPE_NODE"), "TROUPE_NODE is not set")
needs_cronsim = unittest.skipUnless(importlib.util.find_spec("cronsim"), "cronsim is not installed")
logging.getLogger("troupe").addHandler(logging.NullHandler())


def caused(error: Exception, cause: BaseException) -> Exception:
    error.__cause__ = cause
    return error


def call_busy_service() -> None:
    raise troupe.RetryLaterError(3600, "busy") from caused(OSError("status 429"), KeyError("quota"))


class DeclinedError(troupe.DoNotRetryError):
    def __init__(self, card: str, *, cents: int) -> None:
        super().__init__(f"{card} lacks {cents}")
        self.cents = cents


class PickleTest(unittest.TestCase):
    def test_every_error_survives(self) -> None:
        classes = [each for each in troupe.TroupeError.__subclasses__() if each is not troupe.RetryLaterError]
        errors = [each("text", code=troupe.Code.DATA_LOSS, reason="APPLICATION") for each in classes]
        for error in (*errors, troupe.RetryLaterError(2), DeclinedError("visa", cents=5)):
            with self.subTest(error=error):
                copy = pickle.loads(pickle.dumps(error))
                self.assertEqual((type(copy), copy.args, vars(copy)), (type(error), error.args, vars(error)))


class Scenarios:
    """`box` is durable, and `cell` is not. `do` runs a function of the test as a turn."""

    def setUp(self):
        self.events, self.functions = [], []
        self.kit = self.enterContext(self.level(self.worker()))

    def worker(self, **options):
        test, worker = self, troupe.Worker()

        class Actor:
            count = 0

            def do(self, ctx, index):
                return test.functions[index](ctx)

            async def do_async(self, ctx, index):
                return await test.functions[index](ctx)

            def add(self, ctx, n):
                self.count += n
                if ctx.state is not None:
                    ctx.state["n"] += n
                return self.get(ctx)

            @troupe.read_only
            def get(self, ctx):
                return self.count if ctx.state is None else ctx.state["n"]

            @troupe.internal
            def note(self, ctx, text):
                test.events.append((ctx.sender or ctx.reminder, text))

            @troupe.on_reply
            def replied(self, ctx, outcome):
                test.events.append((ctx.sender, outcome))

        retry = troupe.RetryPolicy(max_attempts=3, initial_backoff=0.02, multiplier=2)
        worker.actor("box", **{"state": {"n": 0}, "retry": retry, **options})(Actor)
        worker.actor("cell")(Actor)
        return worker

    def turn(self, function):
        self.functions.append(function)
        return len(self.functions) - 1

    def do(self, function, actor="box:a", **options):
        return self.kit.ask(actor, "do", self.turn(function), **options)

    def failing(self, *errors):
        """A turn that raises these errors one after another, and then adds 1."""
        left = list(errors)

        def run(ctx):
            self.events.append(ctx.message_id)
            ctx.state["n"] += 1
            if left:
                raise left.pop(0)

        return self.turn(run)

    def assert_fails(self, code, reason, function, *arguments, **options):
        with self.assertRaises(troupe.TroupeError) as caught:
            function(*arguments, **options)
        self.assertEqual((caught.exception.code.name, caught.exception.reason), (code, reason), caught.exception)
        return str(caught.exception)

    def handler_text(self, code: str, turn: int) -> str:
        """The text of a failed ask, without what a node appends to it."""
        text = self.assert_fails(code, "APPLICATION", self.kit.ask, "box:a", "do", turn)
        return text.removesuffix("; the message was delivered")

    def test_state_is_committed_unless_the_turn_fails(self):
        self.assertEqual(self.kit.state("box:a"), {"n": 0})
        self.assertEqual(self.kit.ask("box:a", "add", 2), 2)
        self.assert_fails("INTERNAL", "APPLICATION", self.kit.ask, "box:a", "do", self.failing(KeyError()))
        error = self.assert_fails(
            "INVALID_ARGUMENT", "APPLICATION", self.do, lambda ctx: ctx.state.update(n=9, at=ctx.time)
        )
        self.assertIn("state.at", error)
        self.assertEqual(self.kit.state("box:a"), {"n": 2})
        self.assertLess(self.do(lambda ctx: ctx.version), self.do(lambda ctx: ctx.delete_state() or ctx.version))
        self.assertEqual(self.kit.state("box:a"), {"n": 0})

    def test_an_undone_turn_leaves_its_key_unused_and_is_in_doubt_unless_malformed(self) -> None:
        targets = ["cell:b", "none:b", "box:b"]
        send = self.turn(lambda ctx: ctx.send(targets.pop(0), "add", 1))
        for cause, unknown in ((troupe.InvalidArgumentError, False), (troupe.NotFoundError, True)):
            with self.assertRaisesRegex(cause, "the handler may have run") as caught:
                self.kit.ask("box:a", "do", send, idempotency_key="k")
            error = pickle.loads(pickle.dumps(caught.exception))
            self.assertEqual(isinstance(error, troupe.UnknownOutcomeError), unknown, error)
        self.kit.ask("box:a", "do", send, idempotency_key="k")
        self.assertEqual(self.kit.state("box:b"), {"n": 1})

    def test_due_reminders_run_earliest_first_and_before_a_later_message(self) -> None:
        def begin(ctx: troupe.Context) -> None:
            ctx.send("box:a", "note", 3)
            for n in (2, 1):
                ctx.remind(f"r{n}", "note", n, at=datetime.datetime(2020, 1, n, tzinfo=datetime.UTC))

        self.do(begin)
        self.kit.advance_until(lambda: len(self.events) == 3)
        self.assertEqual([n for _, n in self.events], [1, 2, 3])

    def test_message_ids_do_not_recur_in_another_kit(self) -> None:
        for kit in (self.kit, self.enterContext(self.level(self.worker()))):
            kit.tell("box:a", "do", self.failing())
            kit.ask("box:a", "do", self.failing())
        self.assertEqual(len(set(self.events)), 4)

    def test_bad_calls_are_refused(self):
        for code, reason, actor, method, argument, key in (
            ("NOT_FOUND", "UNKNOWN_ACTOR", "none:a", "add", 1, ""),
            ("NOT_FOUND", "UNKNOWN_ACTOR", "box", "add", 1, ""),
            ("INVALID_ARGUMENT", "MALFORMED", "box:", "add", 1, ""),
            ("INVALID_ARGUMENT", "MALFORMED", "box:\n", "add", 1, ""),
            ("UNIMPLEMENTED", "UNKNOWN_MESSAGE", "box:a", "subtract", 1, ""),
            ("UNIMPLEMENTED", "UNKNOWN_MESSAGE", "box:a", "note", 1, ""),
            ("INVALID_ARGUMENT", "MALFORMED", "cell:a", "add", 1, "key"),
            ("INVALID_ARGUMENT", "MALFORMED", "box:a", "add", 1, "k" * 257),
            ("OUT_OF_RANGE", "TOO_LARGE", "box:a", "add", "x" * (1 << 20), ""),
        ):
            for call in (self.kit.ask, self.kit.tell):
                with self.subTest(actor=actor, method=method, call=call.__name__):
                    self.assert_fails(code, reason, call, actor, method, argument, idempotency_key=key)

    def test_sends_and_tells_have_arrived_when_the_call_returns(self):
        def send(ctx):
            ctx.send("box:b", "note", 1)
            ctx.send("box:b", "do", self.turn(lambda ctx: ctx.tell("cell:c", "note", 2)))
            ctx.tell("box:d", "add", 3)
            ctx.tell("none:e", "lost")

        self.do(send)
        self.kit.tell("cell:c", "add", 4)
        self.assertEqual(self.events, [("box:a", 1), ("box:b", 2)])
        self.assertEqual((self.kit.state("box:d"), self.kit.ask("cell:c", "get")), ({"n": 3}, 4))
        self.assertEqual([each.kind for each in self.kit.sent("box:a")], ["send", "send", "tell", "tell"])
        self.assertEqual(self.kit.sent("box:b"), [Sent("box:b", "tell", "cell:c", "note", 2)])

    def test_a_message_that_no_worker_can_handle_is_reported_once(self):
        with self.assertRaisesRegex(UnhandledMessageError, "box:a sends 'subtract' to box:b, .* method"):
            self.do(lambda ctx: ctx.send("box:b", "subtract"))
        with self.assertRaisesRegex(UnhandledMessageError, "^[^\n]*box:c sends 'add' to none:d, .* type$"):
            self.kit.tell("box:c", "do", self.turn(lambda ctx: ctx.send("none:d", "add", 1)))
        self.assertEqual(self.kit.ask("box:b", "add", 1), 1)

    def test_without_a_worker_a_client_can_tell_only_what_the_last_one_accepted(self):
        def withdrawn():
            try:
                self.kit.tell("cell:a", "add", 1)
            except troupe.TroupeError as error:
                return error.reason == "UNKNOWN_ACTOR"

        self.kit.host()
        # A node withdraws the types just after the drain.
        self.kit.advance_until(withdrawn)
        for method in ("subtract", "note"):
            self.assert_fails("UNIMPLEMENTED", "UNKNOWN_MESSAGE", self.kit.tell, "box:a", method, 1)
        self.kit.tell("box:a", "add", 1)
        self.assert_fails("NOT_FOUND", "UNKNOWN_ACTOR", self.kit.ask, "cell:a", "add", 1)
        self.kit.host(self.worker())
        self.assertEqual(self.kit.state("box:a"), {"n": 1})

    def test_an_idempotency_key_keeps_the_error_of_an_oversize_turn(self):
        reply = self.turn(lambda ctx: self.events.append("reply") or "x" * (1 << 20))
        reminder = self.turn(lambda ctx: self.events.append("reminder") or ctx.remind("r", "add", "x" * 40000, after=9))
        for key, large in 2 * [("k1", reply), ("k2", reminder)]:
            self.assert_fails("OUT_OF_RANGE", "TOO_LARGE", self.kit.ask, "box:a", "do", large, idempotency_key=key)
        self.assertEqual(self.events, ["reply", "reminder"])

    def test_an_idempotency_key_does_not_keep_the_error_of_an_oversize_read(self):
        sizes, worker = [1 << 20, 1], troupe.Worker()

        @worker.actor("page", state={})
        class Page:
            @troupe.read_only
            def get(self, ctx):
                return "x" * sizes.pop(0)

        self.kit.host(worker)
        self.assert_fails("OUT_OF_RANGE", "TOO_LARGE", self.kit.ask, "page:a", "get", idempotency_key="k")
        self.assertEqual(self.kit.ask("page:a", "get", idempotency_key="k"), "x")

    def test_an_effect_after_the_method_has_returned_is_logged(self):
        contexts = []
        self.do(contexts.append)
        with self.assertLogs("troupe", logging.ERROR) as logs:
            for call, arguments, options in (
                ("send", ("box:b", "add", 1), {}),
                ("request", ("box:b", "add", 1), {"reply_to": "replied"}),
                ("tell", ("box:b", "add", 1), {}),
                ("remind", ("r", "add", 1), {"after": 1}),
                ("cancel_reminder", ("r",), {}),
                ("delete_state", (), {}),
                ("passivate", (), {}),
            ):
                getattr(contexts[0], call)(*arguments, **options)
                self.assertRegex(logs.output[-1], f"(?s)'do' of 'box:a' called ctx.{call} too late.*kit_test")

    def test_the_passivation_hook_does_not_get_the_state_of_an_abandoned_turn(self):
        states, worker = [], troupe.Worker()

        @worker.actor("box", state={"n": 0}, turn_timeout=0.5)
        class Stubborn:
            async def run(self, ctx):
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.Event().wait()
                ctx.state["n"] += 1

            @troupe.on_passivate
            def leave(self, ctx):
                states.append(ctx.state["n"])

        self.kit.host(worker)
        self.assert_fails("DEADLINE_EXCEEDED", "APPLICATION", self.kit.ask, "box:a", "run")
        self.kit.advance_until(lambda: states)
        self.assertEqual(states, [0])

    def test_a_built_in_type_cannot_be_declared(self):
        worker = troupe.Worker()
        worker.actor("counter", state={})(type("Counter", (), {"get": lambda self, ctx: 0}))
        self.assertRaises(troupe.FailedPreconditionError, self.kit.host, worker)

    def test_a_duration_is_seconds_or_a_timedelta(self):
        began, step = self.kit.now, datetime.timedelta(milliseconds=50)
        self.kit.advance(step)
        self.assertGreaterEqual(self.kit.now, began + step)
        self.assertRaises(TimeoutError, self.kit.advance_until, lambda: False, step)
        for bad in ("1", None, -step):
            self.assertRaisesRegex(troupe.InvalidArgumentError, "seconds or a timedelta", self.kit.advance, bad)
            self.assertRaisesRegex(troupe.InvalidArgumentError, "seconds or a timedelta", self.level, timeout=bad)
        self.do(lambda ctx: ctx.remind("r", "get", every=datetime.timedelta(hours=1)))
        self.assertEqual(self.kit.reminders("box:a")[0].every, 3600)

    def test_a_handler_knows_its_attempt(self):
        def run(ctx):
            self.events.append(ctx.attempt)
            raise troupe.RetryLaterError(datetime.timedelta(0)) if len(self.events) == 2 else KeyError()

        self.assertEqual(self.do(lambda ctx: ctx.attempt), 1)
        self.kit.tell("box:a", "do", self.turn(run))
        self.kit.advance_until(lambda: self.kit.dead_letters("box:a"))
        self.kit.replay("box:a")
        self.kit.advance_until(lambda: self.kit.dead_letters("box:a"))
        self.assertEqual(self.events, [1, 2, 2, 3, 1, 2, 3])

    def test_an_actor_deletes_itself_with_its_reminders_and_dead_letters(self):
        def delete(ctx):
            ctx.delete_actor()
            ctx.state["n"] += 1
            ctx.remind("later", "get", after=datetime.timedelta(days=1))
            ctx.send("box:b", "add", 1)
            return "gone"

        self.do(lambda ctx: ctx.state.update(n=5) or ctx.remind("r", "get", every=3600))
        self.kit.tell("box:a", "do", self.failing(troupe.DoNotRetryError("no")))
        self.assertEqual(self.do(delete), "gone")
        self.assertEqual((self.kit.state("box:a"), self.kit.state("box:b")), ({"n": 0}, {"n": 1}))
        self.assertEqual((self.kit.reminders("box:a"), self.kit.dead_letters("box:a")), ([], []))
        self.assert_fails("FAILED_PRECONDITION", "APPLICATION", self.do, lambda ctx: ctx.delete_actor(), "cell:a")

    def test_a_deletion_drops_the_outcomes_of_earlier_requests(self):
        def request(ctx, context):
            ctx.request("box:b", "add", 1, reply_to="replied", context=context)

        def delete_once_answered(ctx):
            if not ctx.ask("box:b", "get"):
                raise troupe.RetryLaterError(0.1)
            request(ctx, "open")
            ctx.delete_actor()

        self.do(lambda ctx: ctx.send(ctx.actor, "do", self.turn(delete_once_answered)) or request(ctx, "queued"))
        self.kit.advance_until(lambda: self.kit.state("box:b") == {"n": 2})
        self.do(lambda ctx: request(ctx, "new"))
        self.assertEqual(self.events, [("box:b", troupe.Outcome("new", 3))])

    def test_replayed_ticks_run_whatever_happens_to_their_reminder(self):
        def bill(ctx):
            if not repaired:
                raise troupe.DoNotRetryError("broken")
            self.events.append(ctx.reminder)
            changes.pop()(ctx)

        repaired = False
        changes = [troupe.Context.delete_actor] * 2 + [lambda ctx: ctx.remind("bill", "add", 1, after=86400)]
        for count in (1, 2, 3):
            self.do(lambda ctx: ctx.remind("bill", "do", self.turn(bill), after=0))
            self.kit.advance_until(lambda count=count: len(self.kit.dead_letters("box:a")) == count)
        repaired = True
        self.assertEqual(self.kit.replay("box:a"), 3)
        self.assertEqual(self.events, ["bill"] * 3)

    def test_a_result_that_cannot_be_committed_has_five_attempts(self):
        retry = troupe.RetryPolicy(max_attempts=9, initial_backoff=0.01, multiplier=1)
        self.kit.host(self.worker(retry=retry))
        for actor, result in (
            ("box:reply", lambda ctx: object()),
            ("box:state", lambda ctx: ctx.state.update(n="x" * (1 << 20))),
            ("box:send", lambda ctx: ctx.send("box:b", "add", object())),
            ("box:reminder", lambda ctx: ctx.remind("r", "missing", after=1)),
        ):
            self.kit.tell(actor, "do", self.turn(lambda ctx, end=result: self.events.append(ctx.actor) or end(ctx)))
            self.kit.advance_until(lambda actor=actor: self.kit.dead_letters(actor))
            self.assertEqual(self.events.count(actor), 5, actor)

    def test_a_hung_message_runs_once_and_becomes_a_dead_letter(self):
        released = threading.Event()
        self.addCleanup(released.set)
        self.kit.host(self.worker(turn_timeout=0.5))
        self.kit.tell("box:a", "do", self.turn(lambda ctx: self.events.append(ctx.attempt) or released.wait()))
        self.kit.advance_until(lambda: self.kit.dead_letters("box:a"))
        self.assertEqual(self.events, [1])
        released.set()
        self.kit.replay("box:a")
        self.kit.advance_until(lambda: len(self.events) == 2)

    def test_an_idempotency_key_does_not_keep_the_refusal_of_an_argument(self):
        self.assert_fails("INVALID_ARGUMENT", "APPLICATION", self.kit.ask, "box:a", "add", idempotency_key="k")
        self.assertEqual(self.kit.ask("box:a", "add", 1, idempotency_key="k"), 1)

    def test_a_request_that_times_out_has_one_outcome(self):
        def late(ctx):
            if not self.events:
                raise troupe.RetryLaterError(0.1)
            ctx.state["n"] += 1

        index, timeout = self.turn(late), datetime.timedelta(milliseconds=50)
        self.do(lambda ctx: ctx.request("box:b", "do", index, reply_to="replied", context=7, timeout=timeout))
        self.kit.advance_until(lambda: self.kit.state("box:b")["n"])
        self.do(lambda ctx: ctx.request("box:b", "get", reply_to="replied", timeout=3600))
        (sender, first), (_, second) = self.events
        self.assertEqual((sender, first.context, first.timed_out), ("box:b", 7, True))
        self.assertEqual((first.error.code.name, second), ("DEADLINE_EXCEEDED", troupe.Outcome(None, 1)))

    def test_a_type_limits_its_inboxes(self):
        self.kit.host(self.worker(inbox_capacity=1))
        self.kit.tell("box:a", "do", self.failing(troupe.RetryLaterError(3600)))
        self.assert_fails("RESOURCE_EXHAUSTED", "MAILBOX_FULL", self.kit.tell, "box:a", "add", 1)
        for options in ({"inbox_capacity": 0}, {"inbox_capacity": 1025}, {"inbox_capacity": 1, "state": None}):
            self.assertRaisesRegex(troupe.InvalidArgumentError, "inbox_capacity", self.worker, **options)

    def test_effects_beyond_a_limit_fail_their_turn(self):
        def times(count, effect):
            return lambda ctx: [effect(ctx, i) for i in range(count)] and None

        large, invalid = ("OUT_OF_RANGE", "TOO_LARGE"), ("INVALID_ARGUMENT", "MALFORMED")
        cases = {
            "state": (large, lambda ctx: ctx.state.update(n="x" * (896 << 10))),
            "reply": (large, lambda ctx: "x" * (769 << 10)),
            "message": (large, lambda ctx: ctx.send("box:b", "add", "x" * (512 << 10))),
            "turn": (large, times(2, lambda ctx, _: ctx.send("box:b", "add", "x" * (400 << 10)))),
            "sends": (large, times(401, lambda ctx, _: ctx.send("box:b", "add", 1))),
            "tells": (large, times(101, lambda ctx, _: ctx.tell("box:b", "add", 1))),
            "context": (large, lambda ctx: ctx.request("box:b", "get", reply_to="replied", context="x" * 4095)),
            "reminders": (large, times(65, lambda ctx, i: ctx.remind(str(i), "get", after=60))),
            "reminder": (large, lambda ctx: ctx.remind("r", "add", "x" * (32 << 10), after=60)),
            "interval": (invalid, lambda ctx: ctx.remind("r", "get", every=0.099)),
            "name": (invalid, lambda ctx: ctx.remind("r" * 101, "get", after=1)),
            "method": (invalid, lambda ctx: ctx.remind("r", "gte", after=1)),
            "volatile": (invalid, lambda ctx: ctx.send("cell:b", "add", 1)),
            "target": (invalid, lambda ctx: ctx.tell("box", "add", 1)),
            "type": (("NOT_FOUND", "UNKNOWN_ACTOR"), lambda ctx: ctx.send("none:b", "add", 1)),
            "reply_to": (("INVALID_ARGUMENT", "APPLICATION"), lambda ctx: ctx.request("box:b", "get", reply_to="add")),
        }
        for name, (error, function) in cases.items():
            with self.subTest(name):
                self.assert_fails(*error, self.do, function)
        self.assert_fails("FAILED_PRECONDITION", "APPLICATION", self.do, lambda ctx: ctx.send("box:b", "get"), "cell:a")
        self.assertEqual((self.kit.sent(), self.kit.reminders("box:a"), self.kit.state("box:a")), ([], [], {"n": 0}))
        self.do(times(400, lambda ctx, _: ctx.send("box:b", "add", 1)))
        self.do(times(64, lambda ctx, i: ctx.remind(str(i), "get", after=60)))
        self.assertEqual((self.kit.state("box:b"), len(self.kit.reminders("box:a"))), ({"n": 400}, 64))

    def test_a_request_has_one_outcome_and_is_retried_only_after_a_transient_error(self):
        def request(method, argument):
            self.events.clear()
            self.do(lambda ctx: ctx.request("box:b", method, argument, reply_to="replied", context=[method]))
            self.kit.advance_until(lambda: self.events and isinstance(self.events[-1], tuple))
            *attempts, (sender, outcome) = self.events
            self.assertEqual((sender, outcome.context), ("box:b", [method]))
            return len(attempts), outcome.error.code.name if outcome.error else outcome.reply

        self.assertEqual(request("add", 5), (0, 5))
        self.assertEqual(request("do", self.failing(troupe.NotFoundError("no"))), (1, "NOT_FOUND"))
        self.assertIsInstance(self.events[-1][1].error, troupe.NotFoundError)
        self.assertEqual(request("do", self.failing(OSError())), (2, None))
        self.assertEqual(request("do", self.failing(*[OSError()] * 3)), (3, "INTERNAL"))
        self.assertEqual(request("do", self.turn(lambda _: "x" * (769 << 10))), (0, "OUT_OF_RANGE"))
        self.assertEqual((self.kit.state("box:b"), self.kit.dead_letters("box:b")), ({"n": 6}, []))

    @unittest.skipUnless(os.environ.get("SLOW_SCENARIOS"), "it takes 8.5 s on a node")
    def test_a_request_for_an_unknown_method_fails_under_the_default_policy(self):
        began = self.kit.now
        self.do(lambda ctx: ctx.request("box:b", "subtract", reply_to="replied"))
        [(_, outcome)] = self.kit.advance_until(lambda: self.events)
        self.assertEqual((outcome.context, outcome.error.code.name), (None, "UNIMPLEMENTED"))
        self.assertGreater((self.kit.now - began).total_seconds(), 8)

    def test_a_failing_message_blocks_its_inbox_until_it_is_a_dead_letter(self):
        index = self.failing(*[troupe.FailedPreconditionError("refused")] * 3)
        self.do(lambda ctx: (ctx.send("box:b", "do", index), ctx.send("box:b", "note", "next")) and None)
        [letter] = self.kit.advance_until(lambda: self.kit.dead_letters("box:b"))
        self.assertEqual((letter.method, letter.argument, letter.sender), ("do", index, "box:a"))
        self.assertIn("refused", letter.error)
        self.assertEqual(self.events, [self.events[0]] * 3 + [("box:a", "next")])
        self.assertEqual(self.kit.replay("box:b"), 1)
        self.assertEqual((self.kit.state("box:b"), self.kit.dead_letters("box:b")), ({"n": 1}, []))

    def test_a_method_can_refuse_further_attempts_and_a_replay_keeps_the_id(self):
        for actor in ("box:a", "box:東京", "box:" + "x" * 256):
            self.events.clear()
            self.kit.tell(actor, "do", self.failing(troupe.DoNotRetryError("no such card")))
            self.assertEqual([each.error for each in self.kit.dead_letters(actor)], ["no such card"])
            self.kit.replay(actor)
            self.assertEqual(self.events, [self.events[0]] * 2)
            for each in (self.events[0], self.do(lambda ctx: ctx.message_id, actor, idempotency_key="é" * 128)):
                self.assertRegex(each, "^[!-~]{1,100}$")

    def test_a_task_of_a_group_can_retry_later(self) -> None:
        async def call() -> None:
            self.events.append("called")
            if len(self.events) < 5:
                raise troupe.RetryLaterError(0.01, "too many requests")

        async def run(_: troupe.Context) -> None:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(call())

        self.kit.tell("box:a", "do_async", self.turn(run))
        self.kit.advance_until(lambda: len(self.events) == 5 or self.kit.dead_letters("box:a"))
        self.assertEqual(self.kit.dead_letters("box:a"), [])

    def test_do_not_retry_prevails_in_nested_groups(self) -> None:
        inner = ExceptionGroup("cards", [troupe.DoNotRetryError("declined")])
        self.kit.tell("box:a", "do", self.failing(ExceptionGroup("pay", [troupe.RetryLaterError(9, "busy"), inner])))
        self.assertEqual([each.error for each in self.kit.dead_letters("box:a")], ["pay: [busy; cards: [declined]]"])

    def test_an_error_shows_its_members_and_causes(self) -> None:
        gone, later, cycle = troupe.NotFoundError("gone"), troupe.RetryLaterError(1, "busy"), OSError("a")
        for error, code, text in (
            (ExceptionGroup("all", [KeyError(1), gone]), "NOT_FOUND", "all: [KeyError: 1; gone]"),
            (ExceptionGroup("all", [gone, later]), "UNAVAILABLE", "all: [gone; busy]"),
            (ExceptionGroup("all", [KeyError(1), KeyError(1)]), "INTERNAL", "all: [KeyError: 1]"),
            (caused(OSError("gave up"), later), "INTERNAL", "OSError: gave up, caused by busy"),
            (caused(OSError("failed: gone"), gone), "INTERNAL", "OSError: failed: gone"),
            (caused(cycle, caused(OSError("b"), cycle)), "INTERNAL", "OSError: a, caused by OSError: b"),
        ):
            with self.subTest(text):
                self.assertEqual(self.handler_text(code, self.failing(error)), text)

    def test_the_deciding_member_survives_a_large_group_and_a_system_exit(self) -> None:
        members = [SystemExit(), *map(ValueError, range(200)), troupe.DoNotRetryError("declined")]
        text = self.handler_text("FAILED_PRECONDITION", self.failing(BaseExceptionGroup("all", members)))
        self.assertRegex(text, "^declined, in all: ")

    def test_a_long_chain_of_causes_is_cut(self) -> None:
        error: Exception = KeyError()
        for number in range(2000):
            error = caused(KeyError(number), error)
        text = self.handler_text("INTERNAL", self.failing(error))
        self.assertIn("caused by KeyError: 1998", text)
        self.assertLessEqual(len(text), 1000)

    def test_an_error_from_a_process_pool_keeps_its_code_and_causes(self) -> None:
        with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
            call = pool.submit(call_busy_service)
            concurrent.futures.wait([call])
            text = self.handler_text("UNAVAILABLE", self.turn(lambda _: call.result()))
            self.assertEqual(text, "busy, caused by OSError: status 429, caused by KeyError: 'quota'")
            self.assertEqual(pool.submit(abs, -1).result(), 1)

    def test_an_option_of_a_reminder_that_would_have_no_effect_is_refused(self):
        for when in ({"at": datetime.datetime(2140, 1, 1, 9)}, {"after": 60}, {"every": 60}):
            with self.assertRaisesRegex(troupe.InvalidArgumentError, "zone applies only to cron"):
                self.do(lambda ctx, when=when: ctx.remind("r", "get", zone="Asia/Tokyo", **when))
        self.assertRaises(troupe.InvalidArgumentError, self.do, lambda ctx: ctx.remind("r", "", after=60))

    def test_retrying_later_uses_up_no_attempt_and_asks_pass_meanwhile(self):
        self.kit.tell("box:a", "do", self.failing(*[troupe.RetryLaterError(0.1)] * 4, troupe.RetryLaterError(3600)))
        self.kit.advance_until(lambda: len(self.events) == 5)
        self.assertEqual((self.kit.ask("box:a", "add", 7), self.kit.dead_letters("box:a")), (7, []))

    def test_an_idempotency_key_keeps_the_first_result_unless_that_is_transient(self):
        for _ in range(2):
            self.assertEqual(self.kit.ask("box:a", "add", 1, idempotency_key="asked"), 1)
            self.kit.tell("box:b", "add", 1, idempotency_key="told")
        self.assertEqual(self.kit.state("box:b"), {"n": 1})
        self.assert_fails("ALREADY_EXISTS", "DUPLICATE", self.kit.ask, "box:a", "add", 2, idempotency_key="asked")
        index = self.failing(OSError(), troupe.NotFoundError("no"))
        for code in ("INTERNAL", "NOT_FOUND", "NOT_FOUND"):
            self.assert_fails(code, "APPLICATION", self.kit.ask, "box:a", "do", index, idempotency_key="failing")
        self.assertEqual(self.events, [self.events[0]] * 2)

    def test_asks_detect_cycles_and_need_a_key_for_a_change(self):
        self.assertEqual(self.do(lambda ctx: ctx.ask("box:b", "add", 2, idempotency_key="k")), 2)
        self.assertEqual(self.do(lambda ctx: ctx.ask("box:b", "add", 1), "cell:a"), 3)
        self.assertEqual(self.kit.ask("box:a", "do_async", self.turn(lambda ctx: ctx.ask("box:b", "get"))), 3)
        change = self.turn(lambda ctx: ctx.ask("box:b", "add", 1))
        back = self.turn(lambda ctx: ctx.ask("box:a", "get"))
        for index, text in ((change, "idempotency key"), (back, "call cycle")):
            for function in (self.functions[index], lambda ctx, index=index: ctx.ask("cell:a", "do", index)):
                self.assertIn(text, self.assert_fails("FAILED_PRECONDITION", "APPLICATION", self.do, function))
        self.assertEqual(self.kit.state("box:b"), {"n": 3})

    def test_one_of_two_concurrent_asks_fails_if_their_actors_wait_for_each_other(self):
        both = asyncio.Barrier(2)

        async def ask_the_other(ctx):
            await both.wait()
            return await ctx.ask("cell:c" if ctx.id == "b" else "cell:b", "get")

        async def ask_both(ctx):
            asks = (ctx.ask(actor, "do_async", index) for actor in ("cell:b", "cell:c"))
            return sorted(map(str, await asyncio.gather(*asks, return_exceptions=True)))

        index = self.turn(ask_the_other)
        answered, failed = self.kit.ask("cell:a", "do_async", self.turn(ask_both))
        self.assertEqual(answered, "0")
        self.assertIn("call cycle", failed)

    def test_a_late_turn_fails_and_is_cancelled(self):
        self.kit.host(self.worker(turn_timeout=0.2))
        self.assert_fails(
            "DEADLINE_EXCEEDED", "APPLICATION", self.do, lambda ctx: self.events.append(ctx.wait_cancelled(30))
        )
        self.wait_for(lambda: self.events == [True])

    def wait_for(self, condition):
        deadline = time.monotonic() + 30
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.005)

    def test_reminders_fire_until_they_are_cancelled(self):
        def remind(ctx):
            ctx.remind("far", "note", "never", after=3600)
            ctx.remind("past", "note", "at once", at=ctx.time - datetime.timedelta(days=1))
            ctx.remind("tick", "add", 1, every=0.25)
            return ctx.time.timestamp()

        began = datetime.datetime.fromtimestamp(self.do(remind), datetime.UTC)
        self.assertEqual(self.events, [("past", "at once")])
        far, tick = self.kit.reminders("box:a")
        self.assertEqual(dataclasses.astuple(far), ("far", "note", began + datetime.timedelta(hours=1), None, None))
        self.assertEqual((tick.name, tick.every), ("tick", 0.25))
        self.kit.advance_until(lambda: self.kit.state("box:a")["n"] >= 2)
        self.assertGreaterEqual(self.kit.now, began + datetime.timedelta(seconds=0.5))
        count = self.do(lambda ctx: ctx.cancel_reminder("tick") or ctx.state["n"])
        self.kit.advance(0.3)
        self.assertEqual((self.kit.state("box:a"), self.kit.reminders("box:a")), ({"n": count}, [far]))

    @needs_cronsim
    def test_a_cron_reminder_follows_its_zone(self):
        self.do(lambda ctx: ctx.remind("r", "add", 1, cron="@yearly", zone="Asia/Kolkata"))
        [reminder] = self.kit.reminders("box:a")
        self.assertEqual((reminder.cron, reminder.due.strftime("%m-%d %H:%M")), ("@yearly", "12-31 18:30"))
        zones = ("localtime", "Mars", "PST", "America/New_york", "Europe//Berlin", "right/UTC", "+01:00")
        for bad in ({"cron": "0 0 L * *"}, *({"cron": "@daily", "zone": zone} for zone in zones)):
            self.assert_fails("INVALID_ARGUMENT", "MALFORMED", self.do, lambda ctx, o=bad: ctx.remind("r", "get", **o))

    def test_hooks_surround_each_object(self):
        events, worker = self.events, troupe.Worker()

        @worker.actor("hooked", state={"n": 0}, idle_timeout=2)
        class Hooked:
            @troupe.on_activate
            def open(self, ctx):
                events.append(("open", ctx.state["n"]))
                if ctx.id == "sender":
                    ctx.send("hooked:a", "add")

            @troupe.on_passivate
            async def close(self, ctx):
                events.append(("close", ctx.state["n"]))

            def add(self, ctx, leave):
                ctx.state["n"] += 1
                if leave:
                    ctx.passivate()

            def on_activate(self, ctx):
                return "an ordinary method"

        self.kit.host(worker)
        self.assert_fails("UNIMPLEMENTED", "UNKNOWN_MESSAGE", self.kit.ask, "hooked:a", "open")
        self.assert_fails("FAILED_PRECONDITION", "APPLICATION", self.kit.ask, "hooked:sender", "add", False)
        self.kit.ask("hooked:a", "add", True)
        self.assertEqual(events, [("open", 0), ("open", 0), ("close", 1)])
        self.kit.ask("hooked:a", "add", False)
        self.kit.advance_until(lambda: len(events) == 5)
        self.assertEqual(self.kit.ask("hooked:a", "on_activate"), "an ordinary method")
        self.kit.close()
        self.assertEqual(events[3:], [("open", 1), ("close", 2), ("open", 2), ("close", 2)])

    def test_a_deployment_keeps_stored_data_and_suspends_what_it_cannot_read(self):
        @dataclasses.dataclass
        class Count:
            total: int = 0

        def versioned(version, **options):
            worker = troupe.Worker()

            @worker.actor("box", state=Count(), schema_version=version, **options)
            class Box:
                def add(self, ctx, n: int):
                    ctx.state.total += n

            return worker

        self.kit.ask("box:a", "add", 1)
        self.kit.ask("cell:a", "add", 1)
        self.kit.host()
        self.kit.tell("box:a", "add", 10)
        self.kit.host(self.worker())
        self.assertEqual((self.kit.state("box:a"), self.kit.ask("cell:a", "get")), ({"n": 11}, 0))
        self.kit.host(versioned(1))
        error = self.assert_fails("FAILED_PRECONDITION", "SUSPENDED", self.kit.ask, "box:a", "add", 1)
        self.assertIn("which Count lacks", error)
        self.kit.tell("box:a", "add", 100)
        self.kit.host(versioned(2, migrate=lambda old, _: Count(old["n"])))
        self.kit.advance_until(lambda: self.kit.state("box:a") == Count(111))
        self.kit.host(self.worker())
        self.assert_fails("FAILED_PRECONDITION", "SUSPENDED", self.kit.ask, "box:a", "get")


class LocalTest(Scenarios, unittest.TestCase):
    level = LocalKit

    def test_a_handlers_ask_does_not_pass_a_reminder_that_is_due(self) -> None:
        read = self.turn(lambda ctx: self.events.append(ctx.ask("box:b", "get")))
        self.do(lambda ctx: ctx.remind("r", "do", read, after=15))
        self.do(lambda ctx: ctx.remind("r", "add", 1, after=15), "box:b")
        self.kit.advance(15)
        self.assertEqual(self.events, [1])

    def test_the_clock_moves_from_one_timer_to_the_next(self):
        began, index = self.kit.now, self.turn(lambda ctx: self.events.append((ctx.time - began).total_seconds()))
        self.do(lambda ctx: ctx.remind("r", "do", index, every=86400))
        self.do(lambda ctx: ctx.remind("r", "do", index, after=100_000), "box:b")
        self.kit.advance(2 * 86400)
        self.assertEqual(self.events, [86400, 100_000, 2 * 86400])
        with self.assertRaises(TimeoutError):
            self.kit.advance_until(lambda: False, within=1)

    def test_the_default_policy_gives_up_after_eight_and_a_half_seconds(self):
        self.kit.host(self.worker(retry=None))
        began = self.kit.now
        self.kit.tell("box:a", "do", self.failing(*[OSError()] * 9))
        self.kit.advance_until(lambda: self.kit.dead_letters("box:a"))
        self.assertEqual((len(self.events), (self.kit.now - began).total_seconds()), (5, 8.5))

    def test_an_undecodable_argument_has_the_default_policy(self):
        self.kit.host(self.worker(retry=troupe.RetryPolicy(max_duration=3600)))
        self.kit.tell("box:a", "add")
        self.kit.tell("box:b", "do", self.failing(*[troupe.InvalidArgumentError("the handler's own")] * 9))
        self.kit.advance(8.5)
        self.assertEqual([len(self.kit.dead_letters(actor)) for actor in ("box:a", "box:b")], [1, 0])

    @needs_cronsim
    def test_only_an_unchanged_cron_schedule_keeps_its_waiting_tick(self):
        for actor, zone, ticks in (("box:a", "UTC", 1), ("box:b", "Asia/Tokyo", 0)):
            tick = self.failing(troupe.RetryLaterError(60))
            self.do(lambda ctx, tick=tick: ctx.remind("r", "do", tick, cron="@hourly"), actor)
            self.kit.advance(self.kit.reminders(actor)[0].due - self.kit.now)
            self.do(lambda ctx, tick=tick, zone=zone: ctx.remind("r", "do", tick, cron="@hourly", zone=zone), actor)
            self.kit.advance(60)
            self.assertEqual(self.kit.state(actor), {"n": ticks})

    def test_ticks_that_cannot_run_are_merged(self):
        index = self.turn(lambda ctx: self.events.append(ctx.missed_ticks))
        self.do(lambda ctx: ctx.remind("r", "do", index, every=10))
        self.kit.tell("box:a", "do", self.failing(troupe.RetryLaterError(35)))
        self.kit.advance(40)
        self.assertEqual(self.events[2:], [0, 2])

    def test_a_message_for_a_missing_method_waits_for_an_hour(self):
        self.assertRaises(UnhandledMessageError, self.do, lambda ctx: ctx.send("box:b", "subtract"))
        self.kit.advance(3599)
        self.assertEqual(self.kit.dead_letters("box:b"), [])
        self.kit.advance(1)
        self.assertIn("subtract", self.kit.dead_letters("box:b")[0].error)

    def test_an_unhandled_message_is_reported_before_it_becomes_a_dead_letter(self):
        index = self.turn(lambda ctx: ctx.send("box:b", "subtract"))
        self.do(lambda ctx: ctx.remind("r", "do", index, after=60))
        self.assertRaises(UnhandledMessageError, self.kit.advance, datetime.timedelta(days=1))

    def test_endless_messages_end_in_a_timeout(self):
        with LocalKit(self.worker(), timeout=0.3) as kit, self.assertRaisesRegex(TimeoutError, "circle"):
            kit.tell("box:a", "do", self.turn(lambda ctx: ctx.send("box:a", "do", 0)))

    def test_a_missing_cron_library_is_named(self):
        with mock.patch.dict(sys.modules, cronsim=None), self.assertRaisesRegex(ImportError, "pip install"):
            self.do(lambda ctx: ctx.remind("r", "get", cron="@daily"))

    @needs_cronsim
    def test_cron_agrees_with_the_node(self):
        for case in json.loads(CRON_CASES.read_text()):
            with self.subTest(case):
                if case.get("invalid"):
                    self.assertRaises(ValueError, next_tick, case["schedule"], case.get("zone", ""), 0)
                    continue
                ticks = [case["after_ms"]]
                for _ in case["next_ms"]:
                    ticks.append(next_tick(case["schedule"], case["zone"], ticks[-1]))
                self.assertEqual(ticks[1:], case["next_ms"])


@needs_node
class OnNodeTest(Scenarios, unittest.TestCase):
    level = NodeKit

    def test_its_client_reaches_keys_and_native_actors(self):
        self.kit.client.set("k", "v")
        self.assertEqual(self.do(lambda _: self.kit.client.get("k").value.decode()), "v")
        self.do(lambda ctx: ctx.send("counter:c", "Add", {"n": 2}))
        self.assertEqual(self.kit.state("counter:c"), {"value": "2"})
        self.assertRaisesRegex(troupe.InvalidArgumentError, "real clock", self.kit.advance, 3600)


class NodeProcessTest(unittest.TestCase):
    def setUp(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory())
        self.enterContext(mock.patch("tempfile.tempdir", self.directory))

    def test_a_missing_program_is_explained(self):
        for environment in ({"TROUPE_NODE": "/no/such/file"}, {"TROUPE_NODE": "", "PATH": self.directory}):
            with mock.patch.dict(os.environ, environment), self.assertRaisesRegex(FileNotFoundError, "set TROUPE_NODE"):
                Node()

    @needs_node
    def test_a_node_that_does_not_start_shows_its_log_and_leaves_nothing(self):
        with self.assertRaisesRegex(RuntimeError, "no-such-flag"):
            Node(["--no-such-flag"])
        self.assertEqual(os.listdir(self.directory), [])

    @needs_node
    def test_the_kit_ignores_the_ca_of_a_real_cluster(self):
        with mock.patch.dict(os.environ, TROUPE_TLS_CA="/no/such/file"), NodeKit() as kit:
            kit.client.set("k", "v")

    @needs_node
    def test_the_node_goes_when_the_test_is_killed(self):
        code = "import troupe.testing; node = troupe.testing.Node(); print(node.endpoint, flush=True); input()"
        options = {"env": {**os.environ, "TMPDIR": self.directory}, "start_new_session": True, "text": True}
        with subprocess.Popen([sys.executable, "-c", code], stdin=-1, stdout=-1, **options) as test:
            with troupe.Client(test.stdout.readline().strip(), timeout=30) as client:
                client.set("k", "v")
                os.killpg(test.pid, signal.SIGKILL)
                Scenarios.wait_for(self, lambda: not os.listdir(self.directory))
                self.assertRaises(troupe.UnavailableError, client.get, "k", timeout=0.2)


@needs_node
class ConsumerTest(unittest.IsolatedAsyncioTestCase):
    async def test_the_last_commit_of_a_loop_does_not_undo_a_deletion(self):
        async with troupe.AsyncClient(self.enterContext(Node()).endpoint, timeout=30) as client:
            topic = client.topic("t")
            await topic.create()
            await topic.append_all(3 * [("", "x")])
            async with contextlib.aclosing(topic.consume("c")) as records:
                self.assertEqual([(await anext(records)).sequence for _ in range(2)], [1, 2])
                await topic.delete_consumer("c")
            self.assertEqual((await topic.describe()).consumers, {})


@needs_node
class DurationTest(unittest.TestCase):
    def test_a_client_takes_a_timedelta_for_each_duration(self):
        long, short = datetime.timedelta(minutes=1), datetime.timedelta(milliseconds=1)
        client = self.enterContext(troupe.Client(self.enterContext(Node()).endpoint, timeout=long))
        client.set("k", "v", ttl=long, timeout=long)
        self.assertTrue(0 < next(client.scan("k", timeout=long)).ttl <= 60)
        self.assertFalse(client.lock("l", wait=long, ttl=long, timeout=long).wait_lost(short))
        self.assertRaises(TimeoutError, client.listen("none", timeout=long).receive, short)
        topic = client.topic("t")
        topic.create(max_age=long, timeout=long)
        self.assertEqual((topic.describe().max_age, topic.fetch(wait=short, timeout=long).records), (60, []))
        subscription = client.subscribe("t", lambda _: None)
        client.publish_acked("t", "", backoff=short)
        subscription.drain(long)

        worker = troupe.Worker()
        retry = troupe.RetryPolicy(max_duration=long, initial_backoff=1, max_backoff=long)

        @worker.actor("a", state=0, idle_timeout=long, turn_timeout=long, retry=retry)
        class Actor:
            def run(self, ctx):
                return ctx.wait_cancelled(short)

        host = client.host(worker, timeout=long)
        self.assertIs(client.actor("a:1").ask("run", timeout=long), False)
        host.stop(long)
        self.assertTrue(client.actor("a:1").wait_idle(long).idle)


if __name__ == "__main__":
    unittest.main()
