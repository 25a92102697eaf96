"""Workflows in the test kits. The cases on a node need TROUPE_NODE."""

import asyncio
import contextlib
import dataclasses
import datetime
import decimal
import logging
import os
import unittest
from collections.abc import Callable
from typing import Any

import troupe
from troupe import Code, Context, Flow
from troupe._replay import _MAX_UNWINDS
from troupe.testing import Kit, KitRun, LocalKit, NodeKit, UnhandledMessageError

DAY = datetime.timedelta(days=1)
needs_node = unittest.skipUnless(os.environ.get("TROUPE_NODE"), "TROUPE_NODE is not set")
logging.getLogger("troupe").addHandler(logging.NullHandler())


@dataclasses.dataclass
class Order:
    items: list[str]
    price: decimal.Decimal


@dataclasses.dataclass
class Trip:
    legs: list[str]
    seconds_to_pay: float


class CardDeclined(troupe.DoNotRetryError):
    pass


class WorkflowCase(unittest.TestCase):
    """The workflow is `w`, and its steps are in the group `s`."""

    level: Callable[[], Kit] = LocalKit

    def setUp(self) -> None:
        self.kit = self.enterContext(self.level())
        self.notes: list[Any] = []
        self.outage = False

    def worker(self, function: Callable[..., Any], **options: Any) -> troupe.Worker:
        worker = troupe.Worker()
        steps = worker.steps("s", retry=troupe.RetryPolicy(max_duration=7 * DAY, initial_backoff=60))

        @steps
        def note(ctx: Context, value: Any = None) -> Any:
            self.notes.append(value)
            return value

        @steps
        async def flaky(ctx: Context) -> str:
            if self.outage:
                raise troupe.UnavailableError("outage")
            return "recovered"

        @steps
        async def text(ctx: Context, size: int) -> str:
            return "x" * size

        @steps
        async def refuse(ctx: Context, message: str) -> None:
            raise troupe.NotFoundError(message)

        @steps
        def double(ctx: Context, order: Order) -> Order:
            return Order(order.items * 2, order.price * 2)

        @steps(compensation=True)
        async def refund(ctx: Context) -> None:
            self.notes.append(await flaky(ctx))

        @steps
        async def decline(ctx: Context) -> None:
            raise CardDeclined("no funds")

        self.double, self.refund = double, refund
        worker.workflow("w", **options)(function)
        return worker

    def deploy(self, function: Callable[..., Any], **options: Any) -> KitRun:
        self.kit.host(self.worker(function, **options))
        return self.kit.workflow("w", "1")

    def start(self, function: Callable[..., Any], input: Any = None) -> KitRun:
        run = self.deploy(function)
        run.start(input)
        return run

    def assert_fails(self, call: Callable[[], Any], code: Code, pattern: str) -> None:
        with self.assertRaisesRegex(troupe.TroupeError, pattern) as caught:
            call()
        self.assertEqual(caught.exception.code, code)

    def assert_stuck(self, run: KitRun, pattern: str) -> None:
        self.assert_fails(lambda: run.result(600), Code.DEADLINE_EXCEEDED, pattern)
        self.assertRegex(run.status().last_error, pattern)
        self.assertEqual((run.status().status, self.kit.dead_letters("w:1")), ("running", []))


class LocalTest(WorkflowCase):
    def test_annotations_convert_the_input_arguments_results_and_signals(self) -> None:
        async def function(flow: Flow, order: Order) -> list[Order]:
            named = flow.call("s.double", order, result_type=Order)
            return [await flow.call(self.double, await named), await flow.signal("more", value_type=Order)]

        order = Order(["tea"], decimal.Decimal("1.50"))
        self.start(function, order).signal("more", order)
        result = self.kit.workflow("w", "1", result_type=list[Order]).result()
        self.assertEqual(result, [Order(["tea"] * 4, decimal.Decimal("6.00")), order])

    def test_the_status_shows_the_log_and_what_the_run_waits_for(self) -> None:
        async def function(flow: Flow, input: str) -> None:
            await flow.call("s.note", flow.id)
            await flow.signal("go", timeout=DAY)
            await flow.call("s.refuse", "no stock")

        run = self.start(function, "in")
        status = run.status()
        self.assertEqual((status.status, status.input, status.ended), ("running", "in", None))
        log = [(each.kind, each.name, each.result) for each in status.log]
        self.assertEqual(log, [("call", "s.note", "1"), ("signal", "go", None)])
        self.assertEqual((status.waiting, status.log[1].until), ([status.log[1]], status.log[0].done + DAY))
        run.signal("go")
        self.assertRaisesRegex(troupe.NotFoundError, "no stock", run.result)
        self.assertEqual((run.status().status, run.status().log[2].error.code), ("failed", Code.NOT_FOUND))
        self.assertRaises(troupe.NotFoundError, self.kit.workflow("w", "2").result)

    def test_a_start_compares_inputs_as_json_and_refuses_one_of_the_wrong_type(self) -> None:
        async def function(flow: Flow, input: dict[str, Any]) -> None:
            await flow.call("s.note", "once")

        run = self.deploy(function)
        # A node answers the start without the error if the worker is slow.
        self.assert_fails(lambda: (run.start([1]), run.result()), Code.INVALID_ARGUMENT, "input must be a dict")
        run.start({"a": 1, "b": 2})
        run.start({"b": 2.0, "a": 1})
        self.assert_fails(lambda: run.start({"a": True, "b": 2}), Code.ALREADY_EXISTS, "another input")
        self.assertEqual(self.notes, ["once"])

    def test_the_trip_books_its_legs_in_child_runs_and_releases_them_without_a_payment(self) -> None:
        worker = troupe.Worker()
        travel = worker.steps("travel")

        @travel
        def reserve(ctx: Context, leg: str) -> str:
            return f"seat to {leg}"

        @travel(compensation=True)
        def release(ctx: Context, seats: list[str]) -> None:
            self.notes.append(seats)

        @worker.workflow("leg")
        async def book_leg(flow: Flow, leg: str) -> str:
            return await flow.call(reserve, leg)

        @worker.workflow("trip")
        async def book(flow: Flow, trip: Trip) -> list[str]:
            legs = [flow.start(book_leg, leg) for leg in trip.legs]
            done = await flow.all(legs)
            flow.set_progress("waiting for payment")
            paid, expired = flow.signal("paid"), flow.sleep(datetime.timedelta(seconds=trip.seconds_to_pay))
            if await flow.first(paid, expired) is expired:
                await flow.call(release, done)
                return []
            return done

        self.kit.host(worker)
        paid, unpaid, cancelled = (self.kit.workflow("trip", id) for id in ("paid", "unpaid", "cancelled"))
        for run, seconds in ((paid, 3600), (unpaid, 0.05), (cancelled, 3600)):
            run.start(Trip(["Oslo", "Rome"], seconds))
        status, seats = paid.status(), ["seat to Oslo", "seat to Rome"]
        self.assertEqual((status.progress, len(status.waiting)), ("waiting for payment", 2))
        self.assertEqual(self.kit.workflow("leg", status.log[0].child_id).result(), seats[0])
        self.assertEqual((paid.signal("paid"), paid.result(), paid.signal("paid")), (True, seats, False))
        self.assertEqual((unpaid.result(), self.notes), ([], [seats]))
        self.assertEqual(
            (cancelled.cancel(), cancelled.status().status, cancelled.cancel()), (True, "cancelled", False)
        )

    def test_the_error_of_a_step_has_its_type_and_says_whether_the_step_may_have_run(self) -> None:
        async def function(flow: Flow) -> list[Any]:
            errors = []
            for handle in (flow.call("s.decline"), flow.call("s.flaky")):
                try:
                    await handle
                except troupe.TroupeError as error:
                    errors.append([error.type, error.may_have_run])
            return errors

        self.outage = True
        run = self.start(function)
        run.cancel(withdraw=True)
        self.assertEqual(run.status().status, "completed")
        self.assertEqual((run.result()[0], run.result()[1][1]), (["CardDeclined", True], True))

    def test_an_actor_starts_a_run(self) -> None:
        async def function(flow: Flow, order: Order) -> Order:
            return await flow.call(self.double, order)

        worker = self.worker(function)

        @worker.actor("starter", state={})
        class Starter:
            def launch(self, ctx: Context) -> None:
                ctx.start_workflow("w", ctx.id, Order(["tea"], decimal.Decimal(1)))

        self.kit.host(worker)
        self.kit.tell("starter:1", "launch")
        self.assertEqual(self.kit.workflow("w", "1").status().result, {"items": ["tea", "tea"], "price": "2"})
        self.assertEqual([(each.kind, each.method) for each in self.kit.sent("w:1")], [("request", "double")])

    def test_a_call_of_a_missing_step_is_reported_and_waits(self) -> None:
        async def function(flow: Flow) -> None:
            await flow.call("s.missing")

        run = self.deploy(function)
        self.assertRaisesRegex(UnhandledMessageError, "missing", run.start)
        self.assertEqual(run.status().status, "running")


@needs_node
class OnNodeTest(LocalTest):
    level = NodeKit

    def test_the_blocking_client_waits_for_the_result_and_deletes_a_run(self) -> None:
        async def function(flow: Flow) -> Order:
            await flow.sleep(0.05)
            return await flow.signal("order", value_type=Order)

        self.deploy(function)
        order, run = Order([], decimal.Decimal(1)), self.kit.client.workflow("w", "1", result_type=Order)
        run.signal("order", order)
        run.start()
        self.assertEqual((run.result(timeout=30), run.status().result), (order, order))
        self.assertTrue(run.delete())
        self.assertRaises(troupe.NotFoundError, run.status)

    def test_a_failed_run_is_listed_and_retried_although_the_function_has_wrapped_the_error(self) -> None:
        async def function(flow: Flow) -> None:
            try:
                await flow.call("s.refuse", "no stock")
            except troupe.TroupeError as error:
                raise troupe.AbortedError("no order") from error

        run = self.start(function)
        [failed] = self.kit.client.list_runs("w", status="failed")
        self.assertEqual((failed.id, failed.error.type), ("1", "AbortedError"))
        done = run.status().log[0].done
        self.kit.advance(0.01)
        run.retry()
        self.assertGreater(run.status().log[0].done, done)
        self.assertRaisesRegex(troupe.InvalidArgumentError, "status", list, self.kit.client.list_runs("w", status="x"))

    def test_the_function_stays_suspended_between_its_steps(self) -> None:
        async def function(flow: Flow) -> None:
            self.notes.append("top")
            for number in range(20):
                await flow.call("s.note", number)

        self.start(function).result()
        self.assertEqual(self.notes, ["top", *range(20)])


class TimeTest(WorkflowCase):
    def test_days_pass_at_once_and_the_time_follows_the_awaited_handles(self) -> None:
        async def function(flow: Flow) -> list[Any]:
            began, short, long = flow.time, flow.sleep(DAY), flow.sleep(3 * DAY)
            await short
            first = flow.time - began
            await long
            await flow.sleep(-DAY)
            return [first.days, await flow.signal("never", timeout=2 * DAY), (flow.time - began).days]

        run = self.start(function)
        self.assert_fails(lambda: run.result(4 * DAY), Code.DEADLINE_EXCEEDED, 'waits for the signal "never"')
        self.assertEqual(run.result(DAY), [1, None, 5])

    def test_a_run_is_deleted_after_keep_and_early_signals_do_not_delete_an_open_one(self) -> None:
        async def function(flow: Flow) -> Any:
            return [await flow.signal("early"), await flow.signal("late")]

        run, unstarted = self.deploy(function), self.kit.workflow("w", "2")
        for each in (run, unstarted):
            each.signal("early", 1)
        self.assertEqual(run.status().status, "pending")
        run.start()
        self.kit.advance(31 * DAY)
        self.assertRaises(troupe.NotFoundError, unstarted.status)
        run.signal("late", 2)
        self.kit.advance(29 * DAY)
        self.assertEqual(run.result(), [1, 2])
        self.kit.advance(DAY)
        self.assertRaises(troupe.NotFoundError, run.status)

    def test_a_retrying_step_holds_up_neither_signals_nor_timers(self) -> None:
        async def function(flow: Flow) -> str:
            step = flow.call("s.flaky")
            await flow.sleep(600)
            await flow.call("s.note", await flow.signal("x"))
            return await step

        self.outage = True
        run = self.start(function)
        run.signal("x", "passed")
        self.kit.advance(600)
        self.assertEqual(self.notes, ["passed"])
        self.outage = False
        self.assertEqual(run.result(60), "recovered")


class ReplayTest(WorkflowCase):
    def test_changing_a_value_affects_neither_the_log_nor_a_call_that_was_made(self) -> None:
        async def function(flow: Flow, input: list[int]) -> Any:
            input.append(1)
            handle = flow.call("s.note", input)
            input.append(2)
            (result := await handle).append(3)
            await flow.sleep(1)
            return [input, result]

        self.assertEqual(self.start(function, [0]).result(), [[0, 1, 2], [0, 1, 3]])

    def test_code_that_does_not_fit_the_log_suspends_the_run_and_loses_nothing(self) -> None:
        async def original(flow: Flow) -> Any:
            return [await flow.call("s.note", 1), await flow.signal("x")]

        async def other_step(flow: Flow) -> None:
            try:
                await flow.call("s.flaky")
            except BaseException:
                await flow.call("s.note", "compensated")

        async def ends_early(flow: Flow) -> None:
            raise troupe.AbortedError("gone")

        async def other_type(flow: Flow) -> None:
            await flow.call("s.note", result_type=str)

        run = self.start(original)
        self.deploy(other_step)
        run.signal("x", "kept")
        self.assert_stuck(run, 'the step "s.note" as entry 0, but the function has the step "s.flaky"')
        self.assert_stuck(self.deploy(ends_early), 'the step "s.note" as entry 0, but the function ends')
        self.assert_stuck(self.deploy(other_type), 'the result of the step "s.note" must be str')
        self.assertEqual((self.deploy(original).result(), self.notes), ([1, "kept"], [1]))

    def test_a_loop_in_another_order_suspends_the_run_before_anybody_is_paid_twice(self) -> None:
        def paying(people: str) -> Callable[..., Any]:
            async def function(flow: Flow) -> None:
                for person in people:
                    await flow.call("s.note", {"to": person, "cents": 1})
                    await flow.signal("next")

            return function

        run = self.start(paying("abc"))
        self.deploy(paying("bac"))
        for _ in range(3):
            run.signal("next")
        self.assert_stuck(run, "as entry 0, but the function passes that call's argument in entry 2")
        self.deploy(paying("abc")).result()
        self.assertEqual([each["to"] for each in self.notes], ["a", "b", "c"])

    def test_a_result_that_cannot_be_encoded_is_retried(self) -> None:
        async def function(flow: Flow) -> Any:
            return await flow.call(ship)

        worker, results = self.worker(function), [object()] * 7 + ["parcel"]
        ship = worker.steps("t", retry=troupe.RetryPolicy(max_attempts=8))(lambda ctx: results.pop(0), name="ship")
        self.kit.host(worker)
        (run := self.kit.workflow("w", "1")).start()
        self.assertEqual(run.result(600), "parcel")

    def test_replaying_is_false_once_for_each_line(self) -> None:
        async def function(flow: Flow) -> None:
            for number in range(3):
                if not flow.replaying:
                    lines.append(number)
                await flow.sleep(1)

        lines: list[int] = []
        self.start(function).result()
        self.assertEqual(lines, [0, 1, 2])

    def test_a_function_that_swallows_its_unwinding_does_not_hang_the_worker(self) -> None:
        async def function(flow: Flow) -> None:
            # It ends only when the garbage collector closes it.
            for _ in range(_MAX_UNWINDS + 1):
                try:
                    await flow.signal("never")
                except BaseException:
                    continue

        with self.assertLogs("troupe", "ERROR") as logs:
            self.assertEqual(len(self.start(function).status().log), 1)
        self.assertIn("must not catch BaseException", logs.output[0])

    def test_a_change_is_false_only_in_a_run_that_has_passed_it(self) -> None:
        async def old(flow: Flow) -> None:
            await flow.signal("x")

        async def new(flow: Flow) -> Any:
            checked = flow.changed("check") and await flow.call("s.note", "checked")
            await flow.signal("x")
            return checked

        runs = [self.start(old), self.kit.workflow("w", "2")]
        self.deploy(new)
        runs[1].start()
        for run in runs:
            run.signal("x")
        self.assertEqual([run.result() for run in runs], [False, "checked"])

    def test_a_bug_starts_no_compensation_and_a_deployment_finishes_the_run(self) -> None:
        # A closed client connects to nothing, and its ClosedError would end the run if it reached the function.
        closed = troupe.Client("unused.invalid:1")
        closed.close()

        async def grouped(flow: Flow) -> None:
            raise ExceptionGroup("tasks", [troupe.DoNotRetryError("no")])

        async def tasks(flow: Flow) -> None:
            async with asyncio.TaskGroup():
                await flow.sleep(1)

        async def timed(flow: Flow) -> None:
            async with asyncio.timeout(60):
                await flow.sleep(1)

        bugs: dict[str, Callable[[Flow], Any]] = {
            "ZeroDivisionError": lambda flow: 1 / 0,
            "may await only what its flow returns": lambda flow: asyncio.sleep(1),
            "use flow.all and flow.first": lambda flow: asyncio.gather(flow.sleep(1), return_exceptions=True),
            'argument of the step "s.note" is of type set': lambda flow: flow.call("s.note", {1}),
            "duration of a sleep must be seconds": lambda flow: flow.sleep("1s"),
            "takes a function of worker.steps": lambda flow: flow.call(print),
            "cannot use or await a client": lambda flow: closed.get("k"),
            "move the call into a step": lambda flow: closed.aio.get("k"),
            "takes handles of this flow": lambda flow: flow.first(1),
            "the progress has 5,002 bytes": lambda flow: flow.set_progress("x" * 5000),
            "ID of a child run must have": lambda flow: flow.start("w", id=""),
            r"tasks: \[no\]": grouped,
            "without asyncio's tasks and timeouts": timed,
            "TaskGroup": tasks,
        }

        def with_bug(bug: Callable[[Flow], Any]) -> Callable[..., Any]:
            async def function(flow: Flow) -> Any:
                try:
                    value = await flow.signal("x")
                    await bug(flow)
                except troupe.TroupeError:
                    await flow.call("s.note", "compensated")
                    raise
                return value

            return function

        self.start(with_bug(bugs["ZeroDivisionError"])).signal("x", "kept")
        for pattern, bug in bugs.items():
            with self.subTest(pattern):
                self.assert_stuck(self.deploy(with_bug(bug)), pattern)
        self.assertEqual((self.deploy(with_bug(lambda flow: flow.sleep(1))).result(120), self.notes), ("kept", []))

    def test_a_bug_in_the_first_turn_stores_the_run_without_that_turn_s_effects(self) -> None:
        async def buggy(flow: Flow) -> Any:
            flow.call("s.note", await flow.signal("early"))
            return {"not JSON"}

        async def fixed(flow: Flow) -> Any:
            return await flow.signal("early")

        run = self.deploy(buggy)
        run.signal("early", 1)
        run.start()
        self.assert_stuck(run, "the workflow's result is of type set")
        self.assertEqual((self.deploy(fixed).result(120), run.status().last_error, self.notes), (1, "", []))

    def test_calls_in_finally_happen_only_when_the_function_ends(self) -> None:
        async def inner(flow: Flow) -> None:
            try:
                await flow.signal("x")
            finally:
                await flow.call("s.note", "inner")

        async def function(flow: Flow) -> None:
            try:
                await inner(flow)
            finally:
                flow.call("s.note", "outer")

        run = self.start(function)
        self.assertEqual((len(run.status().log), self.notes), (1, []))
        run.signal("x")
        self.assertEqual((run.result(), self.notes), (None, ["inner", "outer"]))

    def test_a_signal_of_the_wrong_type_is_an_error_that_the_function_can_catch(self) -> None:
        async def function(flow: Flow) -> Any:
            try:
                await flow.signal("n", value_type=int)
            except troupe.InvalidArgumentError as error:
                return [str(error), await flow.signal("n", value_type=int)]

        run = self.start(function)
        run.signal("n", "one")
        run.signal("n", 2)
        self.assertEqual(run.result(), ["the value of the signal \"n\" must be int, not 'one'", 2])

    def test_a_restart_keeps_unread_signals_and_drops_the_outcomes_of_earlier_steps(self) -> None:
        async def function(flow: Flow, again: bool) -> Any:
            if again:
                return [await flow.signal("x"), await flow.signal("x"), await flow.signal("y", timeout=600)]
            flow.call("s.flaky").detach()
            flow.signal("x")
            await flow.signal("restart")
            flow.restart(True)

        self.outage = True
        run = self.start(function, False)
        for name, value in (("x", 1), ("x", 2), ("restart", True)):
            run.signal(name, value)
        self.outage = False
        self.assertEqual((run.result(600), run.status().input), ([1, 2, None], True))
        run.start(False)


class HandleTest(WorkflowCase):
    def test_a_loop_of_waits_that_lose_against_a_timer_misses_no_signal(self) -> None:
        async def function(flow: Flow) -> Any:
            while await flow.first(reply := flow.signal("reply"), flow.sleep(DAY)) is not reply:
                await flow.call("s.flaky")
            return await reply

        run = self.start(function)
        self.kit.advance(DAY)
        self.outage = True
        self.kit.advance(DAY)
        run.signal("reply", "during the step")
        self.outage = False
        self.assertEqual(run.result(60), "during the step")

    def test_awaiting_a_replaced_wait_is_a_bug(self) -> None:
        async def function(flow: Flow) -> None:
            await flow.first(loser := flow.signal("x"), flow.sleep(0))
            flow.signal("x")
            await loser

        self.assert_stuck(self.start(function), "a later wait has taken its place")

    def test_all_waits_for_the_slower_step_and_a_forgotten_error_fails_the_run(self) -> None:
        async def function(flow: Flow) -> None:
            with contextlib.suppress(troupe.NotFoundError):
                await flow.all([flow.call("s.refuse", "a"), flow.call("s.flaky"), flow.call("s.refuse", "b")])
            flow.call("s.refuse", "detached").detach()
            flow.call("s.refuse", "forgotten")

        self.outage = True
        run = self.start(function)
        self.assertEqual(len(run.status().log), 3)
        self.outage = False
        self.assertRaisesRegex(troupe.NotFoundError, "forgotten", run.result, 60)

    def test_a_cancelled_child_compensates_before_its_parent(self) -> None:
        async def function(flow: Flow, depth: int) -> None:
            try:
                await (flow.start("w", depth - 1) if depth else flow.call("s.flaky"))
            except troupe.WorkflowCancelledError:
                await flow.call("s.note", depth)
                raise

        self.outage = True
        run = self.start(function, 2)
        run.cancel()
        self.assertEqual(self.notes, [])
        run.cancel(withdraw=True)
        self.assertEqual((run.status().status, self.notes), ("cancelled", [0, 1, 2]))


class CancellationTest(WorkflowCase):
    def test_it_ends_all_open_waits_and_lets_the_function_wait_again(self) -> None:
        async def function(flow: Flow) -> None:
            other = flow.sleep(DAY)
            try:
                await flow.signal("x")
            except troupe.WorkflowCancelledError:
                await flow.sleep(60)
                await flow.call("s.note", "compensated")
                await other

        run = self.start(function)
        run.cancel()
        self.assertRaises(troupe.WorkflowCancelledError, run.result, 60)
        self.assertEqual((run.status().status, self.notes), ("cancelled", ["compensated"]))

    def test_withdrawing_spares_a_declared_compensation_and_a_call_in_an_except_block(self) -> None:
        async def function(flow: Flow) -> Any:
            declared = flow.call(self.refund)
            try:
                raise troupe.FailedPreconditionError("no approval")
            except troupe.TroupeError:
                return await flow.all([declared, flow.call("s.flaky")])

        self.outage = True
        run = self.start(function)
        run.cancel(withdraw=True)
        self.outage = False
        self.assertEqual((run.result(60), self.notes), ([None, "recovered"], ["recovered"]))

    def test_a_step_in_flight_ends_first_and_no_call_of_the_next_fan_out_starts(self) -> None:
        async def function(flow: Flow) -> Any:
            first = await flow.call("s.flaky")
            try:
                for handle in [flow.call("s.note", number) for number in range(3)]:
                    await handle
            except troupe.WorkflowCancelledError:
                return await flow.call("s.note", f"undo {first}")

        self.outage = True
        run = self.start(function)
        run.cancel()
        self.assertEqual([each.name for each in run.status().waiting], ["s.flaky"])
        self.outage = False
        self.assertEqual((run.result(60), self.notes), ("undo recovered", ["undo recovered"]))

    def test_after_the_error_of_a_step_it_waits_for_the_next_sleep(self) -> None:
        async def function(flow: Flow) -> None:
            try:
                for handle in [flow.call("s.flaky"), flow.call("s.refuse", "no stock")]:
                    await handle
            except troupe.TroupeError:
                await flow.call("s.note", "refund")
                await flow.sleep(1)
                raise

        self.outage = True
        run = self.start(function)
        run.cancel()
        self.outage = False
        self.assertRaises(troupe.WorkflowCancelledError, run.result, 120)
        self.assertEqual((run.status().status, self.notes), ("cancelled", ["refund"]))

    def test_a_call_that_it_has_stopped_can_be_repeated(self) -> None:
        async def function(flow: Flow) -> Any:
            await flow.call("s.flaky")
            try:
                return await flow.call("s.note", "stopped")
            except troupe.WorkflowCancelledError:
                return await flow.call("s.note", "repeated")

        self.outage = True
        run = self.start(function)
        run.cancel()
        self.outage = False
        self.assertEqual((run.result(60), self.notes), ("repeated", ["repeated"]))

    def test_it_is_not_raised_again_after_a_restart(self) -> None:
        async def function(flow: Flow, again: bool) -> Any:
            try:
                return await flow.call("s.note", "again") if again else await flow.signal("x")
            except troupe.WorkflowCancelledError:
                flow.restart(True)

        run = self.start(function, False)
        run.cancel()
        self.assertEqual(run.result(), "again")


class LimitTest(WorkflowCase):
    def test_overlong_data_is_an_error_that_names_the_step_and_leaves_space_to_compensate(self) -> None:
        async def function(flow: Flow, calls: list[tuple[str, Any]]) -> None:
            try:
                for step, size in calls:
                    await flow.call(step, size if step == "s.text" else "x" * size)
            except troupe.OutOfRangeError:
                await flow.call("s.note", "compensated")
                raise

        self.deploy(function)
        cases = {
            'result of the step "s.text" would make the run': [("s.text", 200_000)] * 4,
            'result of the step "s.text" has 2,000,002 bytes': [("s.text", 2_000_000)],
            'argument of the step "s.note" has 600,002 bytes': [("s.note", 600_000)],
        }
        for number, (pattern, calls) in enumerate(cases.items()):
            run = self.kit.workflow("w", str(number))
            run.start(calls)
            self.assert_fails(run.result, Code.OUT_OF_RANGE, pattern)
        self.assertEqual(self.notes, ["compensated"] * 3)

    def test_a_full_history_still_takes_errors_small_results_and_an_awaited_signal(self) -> None:
        async def function(flow: Flow) -> list[Any]:
            await flow.call("s.text", 780_000)
            failed = 0
            for handle in [flow.call("s.refuse", "x" * 1000) for _ in range(150)]:
                try:
                    await handle
                except troupe.NotFoundError:
                    failed += 1
            return [failed, await flow.call("s.note", await flow.signal("awaited"))]

        run = self.start(function)
        self.assert_fails(lambda: run.signal("other", "x" * 10_000), Code.OUT_OF_RANGE, 'the signal "other"')
        run.signal("awaited", "small")
        self.assertEqual(run.result(), [150, "small"])

    def test_an_overlong_input_result_or_signal_is_refused(self) -> None:
        async def function(flow: Flow, input: str) -> str:
            if await flow.signal("end") == "restart":
                flow.restart("x" * 800_000)
            return "x" * 1_000_000

        run, restarting = self.deploy(function), self.kit.workflow("w", "2")
        self.assert_fails(lambda: run.start("x" * 800_000), Code.OUT_OF_RANGE, "the input would make")
        run.start("x" * 400_000)
        self.assert_fails(lambda: run.signal("large", "x" * 400_000), Code.OUT_OF_RANGE, 'the signal "large"')
        run.signal("end")
        self.assert_fails(run.result, Code.OUT_OF_RANGE, "the workflow's result")
        restarting.start("")
        restarting.signal("end", "restart")
        self.assert_fails(restarting.result, Code.OUT_OF_RANGE, "the input of flow.restart")

    def test_a_full_log_is_an_error_after_which_the_function_can_restart(self) -> None:
        async def function(flow: Flow, error: str) -> str:
            if error:
                return error
            await flow.all([flow.sleep(0) for _ in range(2000)])
            try:
                return await flow.call("s.note", "never")
            except troupe.OutOfRangeError as full:
                flow.restart(str(full))

        self.assertRegex(self.start(function, "").result(), 'the step "s.note" exceeds the limit of 2,000 entries')

    def test_a_full_log_leaves_100_entries_to_compensate_and_never_fails_a_change(self) -> None:
        async def function(flow: Flow) -> list[Any]:
            def fill() -> int:
                count = 0
                with contextlib.suppress(troupe.OutOfRangeError):
                    while True:
                        flow.sleep(0)
                        count += 1
                return count

            return [fill(), flow.changed("a"), await flow.call("s.note", "refund"), fill(), flow.changed("b"), fill()]

        run = self.start(function)
        self.assertEqual((run.result(), len(run.status().log)), ([2000, True, "refund", 98, True, 0], 2100))

    def test_calls_beyond_one_turn_all_start_even_if_the_function_has_returned(self) -> None:
        async def function(flow: Flow) -> str:
            for number in range(450):
                flow.call("s.note", number)
            for _ in range(4):
                flow.call("s.note", "x" * 300_000).detach()
            return "done"

        self.assertEqual(self.start(function).result(), "done")
        self.assertEqual(self.notes, [*range(450), *["x" * 300_000] * 4])

    def test_the_steps_of_a_run_with_a_long_id_are_named_by_a_hash(self) -> None:
        async def function(flow: Flow) -> None:
            await flow.call("s.note")

        self.deploy(function)
        self.kit.workflow("w", "é" * 128).start()
        self.assertRegex(self.kit.sent()[0].actor, r"^s:[0-9a-f]{32}/\d+\.0\.0$")
        self.assertEqual(self.notes, [None])


class DeclarationTest(unittest.TestCase):
    def test_a_declaration_that_cannot_work_is_refused(self) -> None:
        def unsupported(ctx: Context) -> set[int]:
            return set()

        worker = troupe.Worker()
        steps = worker.steps("s")
        step = steps(lambda ctx, n: n + 1, name="add")
        self.assertEqual((step.name, step(None, 1)), ("s.add", 2))
        self.assertRaisesRegex(ValueError, "declared twice", steps, lambda ctx: None, name="add")
        self.assertRaisesRegex(ValueError, "declared twice", worker.steps, "s")
        self.assertRaisesRegex(ValueError, "dot", steps, lambda ctx: None, name="a.b")
        self.assertRaisesRegex(TypeError, r"must take \(ctx\)", steps, lambda: None)
        self.assertRaisesRegex(TypeError, 'the result of the step "s.unsupported"', steps, unsupported)
        self.assertRaisesRegex(TypeError, "must be an async function", worker.workflow("w"), lambda flow: None)
        self.assertRaisesRegex(troupe.InvalidArgumentError, "keep", worker.workflow, "w", keep=0)


if __name__ == "__main__":
    unittest.main()
