"""Workflows: steps, signals, timers and cancellation, and what other languages may rely on."""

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
from workflow_scripts import Instruction, call, fan, restart, signal, sleep

from troupe.actor.v1 import virtual_pb2

QUICK_RETRIES = {"initial_backoff_ms": 10, "max_backoff_ms": 50}
REFUSED = "FAILED_PRECONDITION"


def tags(worker: Command) -> list[str]:
    """The steps that a worker has started. This closes the worker, so that all its events have arrived."""
    worker.close()
    return [event["tag"] for event in worker.events_so_far()]


@needs("workflows")
class WorkflowScenario(JobScenario):
    def host_flow(self, driver: Driver, version: int = 1, **options: Any) -> Command:
        return self.open(driver, "flow_host", type=self.name, version=version, **options)

    def flow(self, op: str, run: str = "a", **arguments: Any) -> Command:
        return self.sdk.send("flow_" + op, type=self.name, run=run, **arguments)

    def start(self, *do: Instruction, run: str = "a", **script: Any) -> None:
        self.flow("start", run, input={"do": list(do), **script}).result()

    def signal(self, name: str, value: Any, run: str = "a") -> None:
        self.flow("signal", run, name=name, value=value).result()

    def cancel(self, run: str = "a") -> None:
        self.flow("cancel", run).result()

    def result(self, run: str = "a") -> Any:
        return self.flow("result", run).result()["result"]

    def status(self, run: str = "a") -> Fields:
        return self.flow("status", run).result()

    def state(self, run: str = "a") -> Fields:
        """The stored JSON, once the run has handled its queued messages."""
        return self.call("wait_idle", run)["state"]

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
        self.assertEqual(self.state()["status"], "pending")
        self.start(signal("y"), signal("x"), signal("x"))
        self.assertEqual(json.dumps(self.result()), json.dumps([{"é": [None]}, 0, False]))
        self.signal("x", 1)
        self.assertEqual((self.state().list("signals"), self.dead_letters("a")), ([], []))

    def test_a_signal_that_comes_after_its_timeout_goes_to_the_next_wait(self) -> None:
        self.host_flow(self.peer)
        self.start(signal("x", timeout_ms=50), signal("x", timeout_ms=HOUR_MS))
        node.wait_until("the first wait has ended", lambda: len(self.status()["log"]) == 2)
        self.signal("x", "late")
        self.assertEqual(self.result(), [None, "late"])

    def test_the_time_comes_from_the_log(self) -> None:
        self.host_flow(self.peer)
        now = {"op": "time"}
        self.start(now, sleep(100), now, call("step"), now)
        began, slept, _, called = self.result()
        state = self.state()
        self.assertEqual([began, slept, called], [state["started_ms"], *(entry["done_ms"] for entry in state["log"])])
        self.assertGreaterEqual(slept, began + 100)

    def test_a_result_needs_no_worker_and_fails_for_an_unknown_or_unfinished_run(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(run="done")
        self.start(signal("x"))
        worker.close()
        self.assertEqual(self.result("done"), [])
        self.assert_fails(self.flow("result", "unknown"), "NOT_FOUND")
        self.assert_fails(self.flow("result", timeout_ms=200), "DEADLINE_EXCEEDED")

    def test_a_step_is_retried_with_its_message_id_while_its_run_takes_signals(self) -> None:
        worker = self.host_flow(self.peer, retry={**QUICK_RETRIES, "max_duration_ms": HOUR_MS})
        self.block()
        self.start(call("step", outage=self.name), signal("x"))
        attempts = [worker.event() for _ in range(3)]
        self.assertEqual([(each["attempt"], each["id"]) for each in attempts],
                         [(attempt, attempts[0]["id"]) for attempt in (1, 2, 3)])
        self.signal("x", 1)
        self.assertEqual(self.state()["signals"], [{"name": "x", "value": 1}])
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

    def test_the_outcome_of_a_step_that_outlasts_its_run_is_dropped(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start({**call("slow", hold=self.name), "op": "spawn"}, call("quick"))
        self.assertEqual(self.result(), ["quick"])
        self.await_step(worker, "started", "slow")
        finished = self.state()
        self.unblock()
        node.wait_until("the outcome has arrived", lambda: not self.describe("a").open_requests)
        self.assertEqual((self.state(), self.dead_letters("a")), (finished, []))

    def test_a_finally_block_calls_nothing_while_the_run_is_suspended(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(call("step"), signal("x"), **{"finally": [call("finally")]})
        self.await_wait("signal")
        self.assertEqual([entry["kind"] for entry in self.state()["log"]], ["call", "signal"])
        self.signal("x", 1)
        self.assertEqual(self.result(), ["step", 1])
        self.assertEqual(tags(worker), ["step", "finally"])

    def test_a_restart_empties_the_log_and_keeps_unread_signals(self) -> None:
        worker = self.host_flow(self.peer)
        script = [call("old"), signal("go"), restart(call("new"), signal("kept"))]
        self.start(*script)
        self.signal("kept", 2)
        self.signal("go", 1)
        self.assertEqual(self.result(), ["new", 2])
        state = self.state()
        self.assertEqual((state["epoch"], len(state["log"]), state["first_input"]), (1, 2, {"do": script}))
        self.start(*script)
        self.assertNotEqual(worker.event()["id"], worker.event()["id"])
        self.assertEqual(tags(worker), [])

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


class WorkflowCancellationTest(WorkflowScenario):
    def test_it_ends_a_wait_or_a_sleep_and_is_raised_once(self) -> None:
        worker = self.host_flow(self.peer)
        for wait in (signal("x"), sleep(HOUR_MS)):
            run = wait["op"]
            self.start(wait, call("never"), undo=[call("undo"), signal("end"), call("undone")], run=run)
            self.cancel(run)
            self.await_step(worker, "started", "undo")
            self.cancel(run)
            self.signal("end", 1, run)
            self.assert_ends("cancelled", "CANCELLED", run=run)
            self.assertEqual(worker.event()["tag"], "undone")
            self.assertEqual(self.state(run)["log"][0]["error"]["code"], "CANCELLED")

    def test_the_error_of_a_step_in_flight_takes_its_place(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start(call("held", hold=self.name, fail=True), undo=[call("undo"), sleep(1), call("undone")])
        self.await_step(worker, "started", "held")
        self.cancel()
        self.assertIn("cancel", self.state())
        self.unblock()
        self.assert_ends("failed", REFUSED, "refused")
        self.assertEqual([worker.event()["tag"] for _ in range(2)], ["undo", "undone"])

    def test_a_step_in_flight_ends_first_and_the_function_may_recover(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start(call("held", hold=self.name), call("never"), undo=[call("undo")], recover=True)
        self.await_step(worker, "started", "held")
        self.cancel()
        state = self.state()
        self.assertEqual((state["status"], len(state["log"])), ("running", 1))
        self.unblock()
        held, error, undo = self.result()
        self.assertEqual((held, error["code"], undo), ("held", "CANCELLED", "undo"))
        self.assertEqual((self.status()["status"], tags(worker)), ("completed", ["undo"]))

    def test_it_does_nothing_before_the_start_or_after_the_end(self) -> None:
        self.host_flow(self.peer)
        self.cancel()
        self.call("wait_idle", "a")
        self.start(call("step"))
        self.assertEqual(self.result(), ["step"])
        self.cancel()
        self.assertEqual(self.state()["status"], "completed")

    def test_skipping_a_step_that_keeps_failing_raises_aborted(self) -> None:
        worker = self.host_flow(self.peer, retry={"initial_backoff_ms": HOUR_MS, "max_backoff_ms": HOUR_MS})
        self.block()
        self.start(call("stuck", outage=self.name), undo=[call("undo")])
        step, stub = worker.event()["actor"], self._inspection()
        node.wait_until("the step has failed", lambda: self.sdk.call("status", actor=step)["attempt"] == 2)
        inbox = stub.DescribeActor(virtual_pb2.DescribeActorRequest(actor=step), timeout=node.DEADLINE).inbox
        stub.ReplayDeadLetters(virtual_pb2.ReplayDeadLettersRequest(actor=step, skip=inbox.first_number),
                               timeout=node.DEADLINE)
        self.assert_ends("failed", "ABORTED")
        self.assertEqual(tags(worker), ["undo"])

    def test_deleting_a_run_compensates_nothing_and_frees_its_id(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start(call("old", hold=self.name), undo=[call("undo")])
        old = worker.event()
        self.assertTrue(self.call("actor_delete", "a")["deleted"])
        self.start(call("new", hold=self.name))
        self.assertNotEqual(worker.event()["id"], old["id"])
        self.unblock()
        self.assertEqual((self.result(), tags(worker)), (["new"], []))


class WorkflowContractTest(WorkflowScenario):
    """docs/internals/workflows.md is what the other SDKs, the CLI and the console read."""

    def test_a_client_that_knows_no_workflows_calls_the_methods_and_reads_the_state(self) -> None:
        worker = self.host_flow(self.peer)
        script = {"do": [call("paid"), {"op": "changed", "name": "new"}, signal("none", timeout_ms=1), sleep(1),
                         signal("approve", timeout_ms=HOUR_MS)]}
        before_ms = int(time.time() * 1000)
        self.tell("a", "signal", {"name": "unread", "value": [1]})
        self.assertEqual(self.pick(self.state(), "workflow", "status", "signals"),
                         {"workflow": 1, "status": "pending", "signals": [{"name": "unread", "value": [1]}]})
        self.ask("a", "start", arg={"input": script})
        node.wait_until("it waits for the approval", lambda: len(self.state()["log"]) == 5)

        state = self.state()
        started_ms, log = state["started_ms"], state["log"]
        done = [entry["done_ms"] for entry in log]
        self.assertEqual(state, {
            "workflow": 1, "status": "running", "input": script, "started_ms": started_ms, "epoch": 0,
            "signals": [{"name": "unread", "value": [1]}],
            "log": [{"kind": "call", "name": f"{self.name}-steps.act", "done_ms": done[0], "result": "paid"},
                    {**log[1], "kind": "changed", "name": "new"},
                    {"kind": "signal", "name": "none", "until_ms": log[2]["until_ms"], "done_ms": done[2],
                     "timed_out": True},
                    {"kind": "sleep", "until_ms": log[3]["until_ms"], "done_ms": done[3]},
                    {"kind": "signal", "name": "approve", "until_ms": log[4]["until_ms"]}]})
        times = [before_ms, started_ms, done[0], log[2]["until_ms"], done[2], log[3]["until_ms"], done[3],
                 log[4]["until_ms"] - HOUR_MS, time.time() * 1000]
        self.assertEqual(times, sorted(times))
        self.assertEqual([(each.name, each.due_ms) for each in self.describe("a").reminders],
                         [("wake", log[4]["until_ms"])])
        step = worker.event()["actor"]
        self.assertEqual(step, f"{self.name}-steps:{self.name}:a/{started_ms}.0.0")
        self.assertIsNone(self.sdk.call("wait_idle", actor=step)["state"])

        self.tell("a", "signal", {"name": "approve", "value": "yes"})
        state = self.state()
        self.assertEqual(self.pick(state, "status", "result", "error"),
                         {"status": "completed", "result": ["paid", True, None, "yes"]})
        self.assertEqual(state["log"][4], {**log[4], "done_ms": state["ended_ms"], "result": "yes"})
        self.assertEqual([(each.name, each.due_ms) for each in self.describe("a").reminders],
                         [("expire", state["ended_ms"] + 30 * 24 * HOUR_MS)])

    def test_the_state_of_a_failed_and_of_a_cancelled_run(self) -> None:
        self.host_flow(self.peer)
        self.start(call("step", fail=True))
        self.assert_ends("failed", REFUSED, "refused")
        state = self.state()
        for error in (state["error"], state["log"][0]["error"]):
            self.assertEqual(error, {"code": REFUSED, "message": error["message"]})
        self.assertNotIn("result", state)

        self.start(signal("x"), run="b")
        self.call("tell", "b", method="cancel")
        state = self.state("b")
        self.assertEqual((state["status"], state["error"]["code"]), ("cancelled", "CANCELLED"))
        self.assertIsInstance(state["cancel"], dict)

    def test_clients_cannot_call_the_internal_methods(self) -> None:
        self.host_flow(self.peer)
        for method in ("step_done", "wake", "expire"):
            self.assert_fails(self.send("ask", "a", method=method), "UNIMPLEMENTED", reason="UNKNOWN_MESSAGE")

    def test_the_steps_of_a_run_with_a_long_id_are_named_by_its_hash(self) -> None:
        worker, run = self.host_flow(self.peer), "é" * 128
        self.start(call("step"), run=run)
        self.assertEqual(self.result(run), ["step"])
        digest = hashlib.sha256(self.actor(run).encode()).hexdigest()[:32]
        self.assertEqual(worker.event()["actor"], f"{self.name}-steps:{digest}/{self.state(run)['started_ms']}.0.0")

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

    @staticmethod
    def pick(state: Fields, *names: str) -> dict[str, Any]:
        return {name: state[name] for name in names if name in state}
