"""Workflows whose code changes or has a bug, and runs that reach a limit. None of them may lose anything."""

import grpc
import node
from job_scenarios import ONE_ATTEMPT
from sdk_driver import Command
from sdk_profile import needs, slow
from workflow_scenarios import ENDLESS_RETRIES, QUICK_RETRIES, WorkflowScenario, tags
from workflow_scripts import call, call_of, changed, fan, in_version, restart, signal, sleep

from troupe.actor.v1 import virtual_pb2

MAX_ENTRIES = 2000
BUG = in_version(1, {"op": "throw"})


class WorkflowCodeTest(WorkflowScenario):
    def test_a_run_that_the_code_does_not_match_is_suspended_until_matching_code_returns(self) -> None:
        old = self.host_flow(self.peer)
        self.start(in_version(1, call("old")), signal("x"))
        self.await_wait("signal")
        before = self.status()["log"]
        old.close()
        self.host_flow(self.peer, version=2)
        self.signal("x", "kept")
        reason = node.wait_until("it is suspended", lambda: self.describe("a").suspended)
        self.assertIn(f"{self.name}-steps.act", reason)
        self.assertEqual(self.status()["log"], before)
        self.host_flow(self.sdk)
        self.assertEqual((self.result(), self.dead_letters("a")), (["old", "kept"], []))

    def test_old_and_new_runs_each_finish_on_the_worker_that_matches(self) -> None:
        script = [in_version(1, signal("old")), in_version(2, signal("new")), call("step")]
        runs = {f"{name}{number}": name for name in ("old", "new") for number in range(10)}
        for version, name in ((1, "old"), (2, "new")):
            worker = self.host_flow(self.peer, version)
            for run in (run for run in runs if runs[run] == name):
                self.start(*script, run=run)
                self.await_wait("signal", run)
            worker.close()
        self.host_flow(self.sdk, version=1)
        self.host_flow(self.peer, version=2)
        for run, name in runs.items():
            self.signal(name, run, run)
        self.assertEqual([self.result(run) for run in runs], [[run, "step"] for run in runs])

    def test_an_argument_may_change(self) -> None:
        old = self.host_flow(self.peer)
        self.start(in_version(1, call("old")), in_version(2, call("new")), signal("x"))
        self.await_wait("signal")
        old.close()
        new = self.host_flow(self.peer, version=2)
        self.signal("x", 1)
        self.assertEqual((self.result(), tags(new)), (["old", 1], []))

    def test_calls_that_have_swapped_places_suspend_the_run_before_any_effect(self) -> None:
        """set_order_pays_twice"""
        old = self.host_flow(self.peer)
        orders = {1: [call("ada"), call("bob"), signal("x"), call("eve")],
                  2: [call("eve"), call("ada"), signal("x"), call("bob")]}
        self.start(*(in_version(version, each) for version, order in orders.items() for each in order))
        self.await_wait("signal")
        self.assertEqual(tags(old), ["ada", "bob"])
        swapped = self.host_flow(self.peer, version=2)
        self.signal("x", 1)
        reason = node.wait_until("it is suspended", lambda: self.describe("a").suspended)
        self.assertIn(f"{self.name}-steps.act", reason)
        self.assertEqual(tags(swapped), [])
        old = self.host_flow(self.peer)
        self.assertEqual((self.result(), tags(old)), (["ada", "bob", 1, "eve"], ["eve"]))

    def assert_waits_for_version_2(self, old: Command, error: str, result: str) -> None:
        self.await_step_error(error)
        self.assertEqual(self.status()["status"], "running")
        self.assertNotIn("refund", tags(old))
        new = self.host_flow(self.peer, version=2)
        self.assertEqual((self.result(), tags(new)), ([result], [result]))

    def test_a_call_waits_for_a_worker_that_has_its_step(self) -> None:
        """missing_step_fails_run"""
        old = self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.start(call_of("added", "ship"), undo=[call("refund")])
        self.assert_waits_for_version_2(old, "added", "ship")

    def test_a_call_waits_for_a_worker_that_can_decode_its_argument(self) -> None:
        """changed_argument_fails_run"""
        old = self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.start({"op": "call", "step": "typed", "arg": {"to": 7}}, undo=[call("refund")])
        self.assert_waits_for_version_2(old, "", "typed")

    def test_a_result_that_cannot_be_encoded_is_retried_like_any_bug(self) -> None:
        """unencodable_result_fails_run"""
        old = self.host_flow(self.peer, retry=ENDLESS_RETRIES)
        self.start(call("ship", spoil=True), undo=[call("refund")])
        # An invalid result of an actor's method has at most five attempts.
        self.assertEqual([old.event()["attempt"] for _ in range(7)], list(range(1, 8)))
        self.assert_waits_for_version_2(old, "", "ship")

    def test_skip_refuses_a_replay_so_a_fix_still_finishes_the_run(self) -> None:
        """skip_hangs_run"""
        buggy = self.host_flow(self.peer)
        self.start(call("step"), BUG)
        self.await_function_error("bug")
        skip = virtual_pb2.ReplayDeadLettersRequest(actor=self.actor("a"), skip=self.describe("a").inbox.first_number)
        with self.assertRaises(grpc.RpcError) as caught:
            self._inspection().ReplayDeadLetters(skip, timeout=node.DEADLINE)
        self.assertIn("actor delete", caught.exception.details())
        buggy.close()
        self.host_flow(self.peer, version=2)
        self.assertEqual(self.result(), ["step"])

    def test_a_run_that_has_skipped_a_change_skips_each_guard_of_that_name(self) -> None:
        guard = in_version(2, changed("check", call("check")))
        old = self.host_flow(self.peer)
        self.start(guard, signal("x"), guard)
        self.await_wait("signal")
        old.close()
        self.host_flow(self.peer, version=2)
        self.signal("x", 1)
        self.assertEqual(self.result(), [False, 1, False])

    def test_a_change_applies_only_to_runs_that_have_not_passed_it(self) -> None:
        script = [signal("first"), in_version(2, changed("check", call("check"))), signal("second"), call("last")]
        old = self.host_flow(self.peer)
        for run in ("before", "past"):
            self.start(*script, run=run)
        self.signal("first", 1, "past")
        self.await_entries(2, "past")
        old.close()
        self.host_flow(self.peer, version=2)
        self.signal("first", 1, "before")
        for run in ("before", "past"):
            self.signal("second", 2, run)
        self.assertEqual(self.result("before"), [1, True, "check", 2, "last"])
        self.assertEqual(self.result("past"), [1, False, 2, "last"])

    def test_a_bug_in_the_first_turn_does_not_fail_the_start(self) -> None:
        buggy = self.host_flow(self.peer)
        self.start(BUG, call("step"))
        self.await_function_error("bug")
        self.assertEqual(self.status()["status"], "running")
        buggy.close()
        self.host_flow(self.peer, version=2)
        self.assertEqual(self.result(), ["step"])
        self.assertEqual(self.inspect().function_error, "")

    @slow
    def test_a_bug_is_retried_without_a_limit_and_a_fix_finishes_the_run(self) -> None:
        buggy = self.host_flow(self.peer)
        self.start(call("step"), BUG, call("fixed"), undo=[call("undo")])
        self.await_function_error("bug")
        # By default, a message has five attempts.
        node.wait_until("the sixth attempt is next", lambda: self.inspect().function_attempt > 5)
        self.assertEqual((self.status()["status"], self.dead_letters("a"), tags(buggy)), ("running", [], ["step"]))
        fixed = self.host_flow(self.peer, version=2)
        # The pause before the sixth attempt is about as long as a command's deadline.
        node.wait_until("the run has ended", lambda: self.status()["status"] != "running", 2 * node.DEADLINE)
        self.assertEqual((self.result(), tags(fixed)), (["step", "fixed"], ["fixed"]))

    @needs("await_check")
    def test_awaiting_anything_but_a_handle_fails_the_turn(self) -> None:
        buggy = self.host_flow(self.peer)
        self.start(signal("x"), in_version(1, {"op": "await"}), sleep(1))
        self.signal("x", "kept")
        self.await_function_error("await")
        self.assertEqual(self.status()["status"], "running")
        buggy.close()
        self.host_flow(self.peer, version=2)
        self.assertEqual(self.result(), ["kept"])


class WorkflowLimitTest(WorkflowScenario):
    def assert_step_is_out_of_range(self) -> None:
        self.assert_ends("failed", "OUT_OF_RANGE", f"{self.name}-steps.act")
        self.assertEqual(self.dead_letters("a"), [])

    def test_a_result_that_overfills_the_history_is_an_error_that_leaves_space_to_compensate(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(*[call("large", size=200_000)] * 5, undo=[call("undo")])
        self.assert_step_is_out_of_range()
        self.assertEqual(tags(worker), ["large"] * 4 + ["undo"])

    def test_a_signal_that_overfills_the_history_is_refused_and_the_run_goes_on(self) -> None:
        self.host_flow(self.peer)
        self.start(signal("go"), call("step"))
        for _ in range(2):
            self.signal("large", "x" * 300_000)
        self.assertIn("large", self.flow("signal", name="large", value="x" * 300_000).error()["message"])
        self.signal("go", 1)
        self.assertEqual((self.result(), self.dead_letters("a")), ([1, "step"], []))

    def test_an_overlong_argument_is_an_error_that_names_the_step(self) -> None:
        worker = self.host_flow(self.peer)
        self.start({**call("never"), "pad": 1_100_000}, undo=[call("undo")])
        self.assert_step_is_out_of_range()
        self.assertEqual(tags(worker), ["undo"])

    def test_an_overlong_result_is_an_error_that_names_the_step(self) -> None:
        worker = self.host_flow(self.peer, retry=QUICK_RETRIES)
        self.start(call("large", size=1_100_000), undo=[call("undo")])
        self.assert_step_is_out_of_range()
        self.assertEqual(tags(worker)[-1], "undo")

    def test_an_overlong_result_of_the_function_fails_the_run_and_keeps_its_log(self) -> None:
        self.host_flow(self.peer)
        self.start(call("step"), {"op": "text", "size": 1_100_000})
        self.assert_ends("failed", "OUT_OF_RANGE", "result")
        self.assertEqual(self.inspect().run.entries[0].result_json, '"step"')

    def test_a_full_log_is_an_error_that_names_the_step_and_a_restart_continues(self) -> None:
        worker = self.host_flow(self.peer)
        script = [*(changed(str(number)) for number in range(MAX_ENTRIES - 1)), call("last"), call("never")]
        self.start(*script)
        self.assert_step_is_out_of_range()
        self.start(*script, undo=[restart(call("again"))], run="b")
        self.assertEqual(self.result("b"), ["again"])
        self.assertEqual(tags(worker), ["last", "last", "again"])

    def test_a_full_log_leaves_100_entries_to_compensate_and_never_fails_a_change(self) -> None:
        worker = self.host_flow(self.peer)
        markers = [changed(str(number)) for number in range(MAX_ENTRIES + 1)]
        undo = [call("undo"), *markers[:97], call("last"), changed("unmarked"), call("never")]
        self.start(*markers, call("never"), undo=undo)
        self.assert_step_is_out_of_range()
        self.assertEqual((tags(worker), len(self.status()["log"])), (["undo", "last"], MAX_ENTRIES + 100))

    def test_requests_beyond_the_bytes_of_one_turn_follow_in_further_turns(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start({**fan(8, "each", hold=self.name), "pad": 200_000})
        self.assertEqual(len({worker.event()["id"] for _ in range(8)}), 8)
        self.unblock()
        self.assertEqual((self.result(), tags(worker)), ([["each"] * 8], []))

    def test_requests_beyond_the_commands_of_one_turn_follow_in_further_turns(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(fan(700, "each"))
        self.assertEqual((self.result(), len(tags(worker))), ([["each"] * 700], 700))
