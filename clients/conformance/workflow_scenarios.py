"""Workflows: steps, signals and timers, and what other languages may rely on."""

import hashlib
import json
import time
from typing import Any
from unittest import mock

import node
import scripted_node
from job_scenarios import HOUR_MS, JobScenario
from sdk_driver import Command, Driver, Fields
from sdk_profile import PYTHON, needs, slow
from workflow_scripts import Instruction, call, detach, fan, keep, log, progress, restart, signal, sleep, spawn

from troupe.actor.v1 import virtual_pb2

QUICK_RETRIES = {"initial_backoff_ms": 10, "max_backoff_ms": 50}
ENDLESS_RETRIES = {**QUICK_RETRIES, "max_duration_ms": HOUR_MS}
REFUSED = "FAILED_PRECONDITION"


def tags(worker: Command) -> list[str]:
    """The steps that a worker has started. This closes the worker, so that all its events have arrived."""
    worker.close()
    return [event["tag"] for event in worker.events_so_far()]


def codes(outputs: list[Any]) -> list[Any]:
    """Reduces the failures among a run's outputs to their codes."""
    return [each["code"] if isinstance(each, dict) and "code" in each else each for each in outputs]


@needs("workflows")
class WorkflowScenario(JobScenario):
    def host_flow(self, driver: Driver, version: int = 1, **options: Any) -> Command:
        return self.open(driver, "flow_host", type=self.name, version=version, **options)

    def flow(self, op: str, run: str = "a", **arguments: Any) -> Command:
        return self.sdk.send("flow_" + op, type=self.name, run=run, **arguments)

    def start(self, *do: Instruction, run: str = "a", **script: Any) -> None:
        self.flow("start", run, input={"do": list(do), **script}).result()

    def signal(self, name: str, value: Any, run: str = "a") -> bool:
        return bool(self.flow("signal", run, name=name, value=value).result()["accepted"])

    def cancel(self, run: str = "a", **options: bool) -> bool:
        return bool(self.flow("cancel", run, **options).result()["accepted"])

    def result(self, run: str = "a") -> Any:
        return self.flow("result", run).result()["result"]

    def status(self, run: str = "a") -> Fields:
        return self.flow("status", run).result()

    def inspect(self, run: str = "a") -> virtual_pb2.GetRunResponse:
        request = virtual_pb2.GetRunRequest(actor=self.actor(run), attempts=True)
        return self._inspection().GetRun(request, timeout=node.DEADLINE)

    def await_entries(self, count: int, run: str = "a") -> None:
        node.wait_until(f"{run} has made {count} entries", lambda: len(self.inspect(run).run.entries) >= count)

    def await_function_error(self, text: str, run: str = "a") -> None:
        node.wait_until(f"the error of {run} has {text!r}", lambda: text in self.inspect(run).function_error)

    def await_step_error(self, text: str = "", run: str = "a") -> virtual_pb2.GetRunResponse.Step:
        return node.wait_until(f"the error of a step of {run} has {text!r}", lambda: next(
            (step for step in self.inspect(run).steps if step.error and text in step.error), None))

    def await_time(self, time_ms: int) -> None:
        node.wait_until("the deadline has passed", lambda: time.time() * 1000 > time_ms)

    def await_wait(self, kind: str, run: str = "a") -> None:
        node.wait_until(f"{run} waits for a {kind}",
                        lambda: [entry["kind"] for entry in self.status(run).list("waiting")] == [kind])

    def assert_ends(self, status: str, code: str, text: str = "", run: str = "a") -> None:
        self.assertIn(text, self.assert_fails(self.flow("result", run), code)["message"])
        found = self.status(run)
        self.assertEqual((found["status"], found["failure"]["code"], found.list("waiting")), (status, code, []))


class WorkflowTest(WorkflowScenario):
    def test_each_step_runs_once_although_the_function_is_replayed(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(call("first"), sleep(50), fan(3, "each"), call("last"))
        self.assertEqual(self.result(), ["first", ["each"] * 3, "last"])
        self.assertEqual(tags(worker), ["first", "each", "each", "each", "last"])

    def test_the_steps_of_a_fan_out_run_at_once_and_have_their_own_message_ids(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start(fan(3, "each", hold=self.name))
        self.assertEqual(len({worker.event()["id"] for _ in range(3)}), 3)
        self.unblock()
        self.assertEqual(self.result(), [["each"] * 3])

    def test_a_second_start_does_nothing_and_one_with_another_input_is_refused(self) -> None:
        worker = self.host_flow(self.peer)
        for script in ({"do": [call("once")], "recover": True}, {"recover": True, "do": [call("once")]}):
            self.flow("start", input=script).result()
            self.assertEqual(self.result(), ["once"])
        self.assert_fails(self.flow("start", input={"do": [call("other")]}), "ALREADY_EXISTS")
        self.assertEqual(tags(worker), ["once"])

    def test_early_signals_are_kept_in_order_and_a_finished_run_drops_signals(self) -> None:
        self.host_flow(self.peer)
        for name, value in (("x", 0), ("y", {"é": [None]}), ("x", False)):
            self.signal(name, value)
        self.assertEqual(self.status()["status"], "pending")
        self.start(signal("y"), signal("x"), signal("x"))
        self.assertEqual(json.dumps(self.result()), json.dumps([{"é": [None]}, 0, False]))
        self.signal("x", 1)
        self.assertEqual((list(self.inspect().run.unread_signals), self.dead_letters("a")), ([], []))

    def test_the_sender_learns_that_a_signal_was_dropped(self) -> None:
        """signal_dropped_silently"""
        self.host_flow(self.peer)
        self.assertTrue(self.signal("x", 1))
        self.start(signal("x"))
        self.assertEqual(self.result(), [1])
        self.assertFalse(self.signal("x", 2))

    def test_a_signal_without_a_value_is_true_and_null_is_refused(self) -> None:
        """bare_signal_is_timeout"""
        self.host_flow(self.peer)
        self.start(signal("approve", timeout_ms=HOUR_MS))
        self.assert_fails(self.flow("signal", name="approve", value=None), "INVALID_ARGUMENT")
        self.flow("signal", name="approve").result()
        self.assertIs(self.result()[0], True)

    def test_a_signal_is_in_time_by_when_the_cluster_accepted_it(self) -> None:
        """timely_signal_lost and late_signal_accepted"""
        worker = self.host_flow(self.peer)
        self.start({"op": "collect", "name": "bid", "within_ms": 3000})
        self.await_wait("signal")
        worker.close()
        for bid in (1, 2, 3):
            self.signal("bid", bid)
        run = self.inspect().run
        deadline_ms = run.entries[0].until_ms
        # On a busy machine, the last of these bids may be late too.
        timely = [1, 2, 3] if time.time() * 1000 < deadline_ms else None
        self.await_time(deadline_ms + 100)
        self.signal("bid", 4)
        self.host_flow(self.peer)
        self.assertIn(self.result()[0], [timely] if timely else [[], [1], [1, 2], [1, 2, 3]])

    def test_a_signal_that_comes_after_its_timeout_goes_to_the_next_wait(self) -> None:
        self.host_flow(self.peer)
        self.start(signal("x", timeout_ms=50), signal("x", timeout_ms=HOUR_MS))
        node.wait_until("the first wait has ended", lambda: len(self.status().list("log")) == 2)
        self.signal("x", "late")
        self.assertEqual(self.result(), [None, "late"])

    def test_the_time_comes_from_the_log(self) -> None:
        self.host_flow(self.peer)
        now = {"op": "time"}
        self.start(now, sleep(100), now, call("step"), now)
        began, slept, _, called = self.result()
        run = self.inspect().run
        self.assertEqual([began, slept, called], [run.started_ms, *(entry.done_ms for entry in run.entries)])
        self.assertEqual(slept, began + 100)

    def test_a_result_needs_no_worker_and_fails_for_an_unknown_or_unfinished_run(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(run="done")
        self.start(signal("x"))
        self.result("done")
        worker.close()
        self.assertEqual(self.result("done"), [])
        self.assert_fails(self.flow("result", "unknown"), "NOT_FOUND")
        self.assert_fails(self.flow("result", timeout_ms=200), "DEADLINE_EXCEEDED")

    def test_a_start_needs_no_free_worker(self) -> None:
        """start_waits_for_steps"""
        worker = self.host_flow(self.peer, concurrency=2)
        self.block()
        self.start(fan(4, "slow", hold=self.name))
        for _ in range(2):
            worker.event()
        self.start(call("step"), run="while-busy")
        self.unblock()
        self.assertEqual((self.result(), self.result("while-busy")), ([["slow"] * 4], ["step"]))
        worker.close()
        self.start(call("step"), run="without-worker")
        self.assertEqual(self.status("without-worker")["status"], "running")
        self.host_flow(self.peer)
        self.assertEqual(self.result("without-worker"), ["step"])

    def test_a_step_is_retried_with_its_message_id_while_its_run_takes_signals(self) -> None:
        worker = self.host_flow(self.peer, retry=ENDLESS_RETRIES)
        self.block()
        self.start(call("step", outage=self.name), signal("x"))
        attempts = [worker.event() for _ in range(3)]
        self.assertEqual([(each["attempt"], each["id"]) for each in attempts],
                         [(attempt, attempts[0]["id"]) for attempt in (1, 2, 3)])
        self.signal("x", 1)
        self.assertEqual([each.name for each in self.inspect().run.unread_signals], ["x"])
        self.unblock()
        self.assertEqual(self.result(), ["step", 1])

    def test_a_step_that_is_given_up_raises_its_error_in_the_function(self) -> None:
        worker = self.host_flow(self.peer, retry={**QUICK_RETRIES, "max_attempts": 2})
        self.block()
        self.start(call("step", outage=self.name), call("never"), undo=[call("undo")])
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        self.start(call("refused", fail=True), run="b", recover=True)
        self.assertEqual([output["code"] for output in self.result("b")], [REFUSED])
        self.assertEqual(tags(worker), ["step", "step", "undo", "refused"])

    def test_an_error_of_the_function_ends_the_run_as_failed(self) -> None:
        self.host_flow(self.peer)
        self.start({"op": "fail"})
        self.assert_ends("failed", REFUSED, "refused")

    def test_a_run_waits_for_a_forgotten_step_and_fails_with_its_error(self) -> None:
        """unawaited_step_hides_error"""
        worker = self.host_flow(self.peer)
        self.block()
        self.start(spawn("charge", hold=self.name, fail=True))
        self.start(spawn("charge", fail=True), restart(call("never")), run="restarting")
        self.assert_ends("failed", REFUSED, "refused", run="restarting")
        self.assertEqual(self.status()["status"], "running")
        self.unblock()
        self.assert_ends("failed", REFUSED, "refused")
        self.assertEqual(tags(worker), ["charge"] * 2)

    def test_a_detached_step_outlasts_its_run_and_cannot_fail_it(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start(keep("h", call("slow", hold=self.name, fail=True)), detach("h"), call("quick"))
        self.assertEqual(self.result(), ["quick"])
        self.await_step(worker, "started", "slow")
        self.unblock()
        node.wait_until("the outcome has arrived", lambda: self.inspect().run.entries[0].done_ms)
        self.assertEqual((self.result(), self.dead_letters("a")), (["quick"], []))

    def test_the_status_shows_the_progress_and_a_replay_knows_that_it_repeats_itself(self) -> None:
        old = self.host_flow(self.peer)
        self.start(log("first"), progress(1), call("step"), log("second"), progress({"é": 2}), signal("x"),
                   log("third"), progress("done"))
        self.await_wait("signal")
        self.assertEqual(self.status()["progress"], {"é": 2})
        old.close()
        new = self.host_flow(self.peer)
        self.signal("x", 1)
        self.assertEqual((self.result(), self.status()["progress"]), (["step", 1], "done"))
        new.close()
        before, after = ([(event["tag"], bool(event["replaying"])) for event in worker.events_so_far()
                          if event["step"] == "logged"] for worker in (old, new))
        self.assertEqual(before, [("first", False), ("second", False)])
        self.assertEqual(after, [("first", True), ("second", True), ("third", False)])

    def test_a_finally_block_calls_nothing_while_the_run_is_suspended(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(call("step"), signal("x"), **{"finally": [call("finally")]})
        self.await_wait("signal")
        # The worker drops the suspended function.
        self.assertEqual(tags(worker), ["step"])
        self.assertEqual([entry["kind"] for entry in self.status()["log"]], ["call", "signal"])
        worker = self.host_flow(self.peer)
        self.signal("x", 1)
        self.assertEqual((self.result(), tags(worker)), (["step", 1], ["finally"]))

    def test_a_restart_empties_the_log_and_keeps_unread_signals(self) -> None:
        worker = self.host_flow(self.peer)
        script = [call("old"), signal("go"), restart(call("new"), signal("kept"))]
        self.start(*script)
        self.signal("kept", 2)
        self.signal("go", 1)
        self.assertEqual(self.result(), ["new", 2])
        run = self.inspect().run
        self.assertEqual((run.epoch, len(run.entries)), (1, 2))
        self.start(*script)
        self.assertNotEqual(worker.event()["id"], worker.event()["id"])
        self.assertEqual(tags(worker), [])

    def test_a_restart_keeps_the_signal_of_a_wait_that_was_not_awaited(self) -> None:
        """restart_loses_signal"""
        self.host_flow(self.peer)
        self.start(keep("h", signal("x")), signal("go"), restart(signal("x"), signal("x")))
        self.await_entries(2)
        for name, value in (("x", 1), ("x", 2), ("go", 0)):
            self.signal(name, value)
        self.assertEqual(self.result(), [1, 2])

    def test_a_finished_run_and_signals_without_a_run_are_deleted_after_keep(self) -> None:
        self.host_flow(self.peer, keep_ms=200)
        self.start(signal("x"), run="open")
        self.start()
        self.signal("x", 1, run="unstarted")
        for run in ("a", "unstarted"):
            node.wait_until(f"{run} is deleted", lambda run=run: not self.call("status", run)["exists"])
        self.assertEqual(self.status("open")["status"], "running")

    @slow
    def test_a_run_and_its_step_continue_on_another_worker_after_a_kill(self) -> None:
        doomed = self.start_host_driver(2)
        first = self.host_flow(doomed)
        self.block()
        self.start(call("done"), call("held", hold=self.name), sleep(50))
        held = self.await_step(first, "started", "held")
        doomed.kill()
        self.unblock()
        second = self.host_flow(self.peer)
        self.assertEqual(self.result(), ["done", "held"])
        self.assertEqual((second.event()["id"], tags(second)), (held["id"], []))


class WorkflowStarterTest(WorkflowScenario):
    def test_an_actor_starts_a_run_once(self) -> None:
        worker, starter = self.host_flow(self.peer), self.name + "-starter"
        self.open(self.peer, "host", type=starter, durable=True, schema_version=1, stall=False)
        for tag in ("step", "step", "other"):
            arg = {"type": self.name, "run": "a", "input": {"do": [call(tag)]}}
            self.sdk.call("ask", actor=f"{starter}:1", method="launch", arg=arg)
        [letter] = node.wait_until("the start with another input is refused", lambda: self.dead_letters("a"))
        self.assertIn("another input", letter.error)
        self.assertEqual((self.result(), tags(worker)), (["step"], ["step"]))

    @needs("feed")
    def test_a_feed_starts_a_run_for_each_subject(self) -> None:
        self.host_flow(self.peer)
        self.sdk.call("topic_create", topic=self.name, max_messages=100)
        self.assertTrue(self.sdk.call("feed", topic=self.name, consumer="c", to=self.name)["created"])
        records = [{"subject": run, "data": json.dumps({"do": [call(run)]}).encode()} for run in "ab"]
        self.sdk.call("append", topic=self.name, messages=records)
        for run in "ab":
            node.wait_until(f"{run} has started", lambda run=run: "ok" in self.flow("status", run).outcome())
            self.assertEqual(self.result(run), [run])


class WorkflowContractTest(WorkflowScenario):
    """What docs/internals/workflows.md promises to programs in other languages."""

    def test_a_client_that_knows_no_workflows_sends_the_messages(self) -> None:
        worker = self.host_flow(self.peer)
        self.assertIs(self.ask("a", "cancel"), False)
        self.ask("a", "start", arg={"input": {"do": [call("paid"), signal("approve")]}})
        self.assertIs(self.ask("a", "signal", arg={"name": "approve"}), True)
        self.assertEqual(self.result(), ["paid", True])
        self.assertIs(self.ask("a", "signal", arg={"name": "approve"}), False)
        step = worker.event()["actor"]
        self.assertEqual(step, f"{self.name}-steps:{self.name}:a/{self.inspect().run.started_ms}.0.0")
        self.assertIsNone(self.sdk.call("wait_idle", actor=step)["state"])

    def test_clients_cannot_call_the_internal_methods(self) -> None:
        self.host_flow(self.peer)
        for method in ("step_done", "wake", "expire", "replay"):
            self.assert_fails(self.send("ask", "a", method=method), "UNIMPLEMENTED", reason="UNKNOWN_MESSAGE")

    def test_the_steps_of_a_run_with_a_long_id_are_named_by_its_hash(self) -> None:
        worker, run = self.host_flow(self.peer), "é" * 128
        self.start(call("step"), run=run)
        self.assertEqual(self.result(run), ["step"])
        digest = hashlib.sha256(self.actor(run).encode()).hexdigest()[:32]
        self.assertEqual(worker.event()["actor"], f"{self.name}-steps:{digest}/{self.inspect(run).run.started_ms}.0.0")

    def test_python_and_this_sdk_signal_and_read_the_runs_of_each_other(self) -> None:
        python = self.cluster.driver(2, PYTHON)
        script = {"do": [call("step"), signal("approve")]}
        for own, other in ((self.peer, python), (python, self.peer)):
            self.name += "x"
            self.host_flow(own)
            run = {"type": self.name, "run": "a"}
            own.call("flow_start", **run, input=script)
            other.call("flow_start", **run, input=script)
            self.await_wait("signal")
            status = other.call("flow_status", **run)
            self.assertEqual((status["status"], status["input"], status["result"]), ("running", script, None))
            self.assertEqual([(entry["kind"], entry["name"]) for entry in status["log"] + status["waiting"]],
                             [("call", f"{self.name}-steps.act"), ("signal", "approve"), ("signal", "approve")])
            result = other.send("flow_result", **run)
            other.call("flow_signal", **run, name="approve", value={"by": "é"})
            self.assertEqual(result.result()["result"], ["step", {"by": "é"}])

            run["run"] = "b"
            own.call("flow_start", **run, input=script)
            other.call("flow_cancel", **run)
            self.assert_fails(other.send("flow_result", **run), "CANCELLED")

    def test_a_client_pauses_between_its_calls_to_a_node_that_answers_before_the_end(self) -> None:
        def answer(**fields: Any) -> list[virtual_pb2.GetRunResponse]:
            return [virtual_pb2.GetRunResponse(run=virtual_pb2.Run(**fields))]

        polls = 4
        self.enterContext(mock.patch.dict(scripted_node.REQUESTS, GetRun=virtual_pb2.GetRunRequest))
        scripted, driver = self.scripted(*[answer(status="RUNNING")] * polls,
                                         answer(status="COMPLETED", result_json='"done"'))
        began = time.monotonic()
        self.assertEqual(driver.call("flow_result", type=self.name, run="a")["result"], "done")
        self.assertGreater(time.monotonic() - began, 0.05)
        self.assertEqual([request.wait_ms > 0 for request in scripted.requests], [True] * (polls + 1))
