"""Workflows whose code changes or has a bug, and runs that reach a limit. None of them may lose anything."""

import node
from sdk_profile import needs, slow
from workflow_scenarios import QUICK_RETRIES, WorkflowScenario, tags
from workflow_scripts import call, changed, fan, in_version, restart, signal, sleep

MAX_ENTRIES = 2000
BUG = in_version(1, {"op": "throw"})


class WorkflowCodeTest(WorkflowScenario):
    def await_error(self, text: str) -> None:
        node.wait_until(f"the run's error has {text!r}", lambda: text in (self.call("status", "a")["last_error"] or ""))

    def test_a_run_that_the_code_does_not_match_is_suspended_until_matching_code_returns(self) -> None:
        old = self.host_flow(self.peer)
        self.start(in_version(1, call("old")), signal("x"))
        self.await_wait("signal")
        before = self.state()
        old.close()
        self.host_flow(self.peer, version=2)
        self.signal("x", "kept")
        reason = node.wait_until("it is suspended", lambda: self.describe("a").suspended)
        self.assertIn(f"{self.name}-steps.act", reason)
        self.assertEqual(self.call("status", "a")["state"], before)
        self.host_flow(self.sdk)
        self.assertEqual((self.result(), self.dead_letters("a")), (["old", "kept"], []))

    def test_old_and_new_runs_each_finish_on_the_worker_that_matches(self) -> None:
        script = [in_version(1, signal("old")), in_version(2, signal("new")), call("step")]
        runs = {f"{name}{number}": name for name in ("old", "new") for number in range(10)}
        for version, name in ((1, "old"), (2, "new")):
            worker = self.host_flow(self.peer, version)
            for run in (run for run in runs if runs[run] == name):
                self.start(*script, run=run)
            worker.close()
        self.host_flow(self.sdk, version=1)
        self.host_flow(self.peer, version=2)
        for run, name in runs.items():
            self.signal(name, run, run)
        self.assertEqual([self.result(run) for run in runs], [[run, "step"] for run in runs])

    def test_replay_does_not_compare_arguments(self) -> None:
        old = self.host_flow(self.peer)
        self.start(in_version(1, call("old")), in_version(2, call("new")), signal("x"))
        self.await_wait("signal")
        old.close()
        new = self.host_flow(self.peer, version=2)
        self.signal("x", 1)
        self.assertEqual((self.result(), tags(new)), (["old", 1], []))

    def test_a_change_applies_only_to_runs_that_have_not_passed_it(self) -> None:
        script = [signal("first"), in_version(2, changed("check", call("check"))), signal("second"), call("last")]
        old = self.host_flow(self.peer)
        for run in ("before", "past"):
            self.start(*script, run=run)
        self.signal("first", 1, "past")
        self.call("wait_idle", "past")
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
        self.await_error("bug")
        state = self.call("status", "a")["state"]
        self.assertEqual(state["status"], "running")
        self.assertIn("bug", str(state["turn_error"]))
        buggy.close()
        self.host_flow(self.peer, version=2)
        self.assertEqual(self.result(), ["step"])
        self.assertNotIn("turn_error", self.state())

    @slow
    def test_a_bug_is_retried_without_a_limit_and_a_fix_finishes_the_run(self) -> None:
        buggy = self.host_flow(self.peer)
        self.start(call("step"), BUG, call("fixed"), undo=[call("undo")])
        self.await_error("bug")
        # By default, a message has five attempts.
        node.wait_until("the sixth attempt is next", lambda: self.call("status", "a")["attempt"] > 5)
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
        self.await_error("await")
        self.assertEqual(self.status()["status"], "running")
        buggy.close()
        self.host_flow(self.peer, version=2)
        self.assertEqual(self.result(), ["kept"])


class WorkflowLimitTest(WorkflowScenario):
    def assert_step_is_out_of_range(self) -> None:
        self.assert_ends("failed", "OUT_OF_RANGE", f"{self.name}-steps.act")
        self.assertEqual(self.dead_letters("a"), [])

    def test_a_result_that_overfills_the_state_is_an_error_that_leaves_space_to_compensate(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(*[call("large", size=200_000)] * 5, undo=[call("undo")])
        self.assert_step_is_out_of_range()
        self.assertEqual(tags(worker), ["large"] * 4 + ["undo"])

    def test_a_signal_that_overfills_the_state_is_a_dead_letter_and_the_run_goes_on(self) -> None:
        self.host_flow(self.peer)
        self.start(signal("go"), call("step"))
        for _ in range(3):
            self.signal("large", "x" * 300_000)
        self.signal("go", 1)
        self.assertEqual(self.result(), [1, "step"])
        [letter] = self.dead_letters("a")
        self.assertIn("large", letter.error)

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
        self.assertEqual(self.state()["log"][0]["result"], "step")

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
        self.assertEqual((tags(worker), len(self.state()["log"])), (["undo", "last"], MAX_ENTRIES + 100))

    def test_requests_beyond_the_bytes_of_one_turn_follow_in_further_turns(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start({**fan(8, "each", hold=self.name), "pad": 200_000})
        self.assertEqual(len({worker.event()["id"] for _ in range(8)}), 8)
        self.unblock()
        self.assertEqual((self.result(), tags(worker)), ([["each"] * 8], []))

    @slow
    def test_requests_beyond_the_messages_of_one_turn_follow_in_further_turns(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(fan(700, "each"))
        # Each of the 700 results takes a turn, which replays the whole log. That can outlast a command's deadline.
        node.wait_until("the run has ended", lambda: self.status()["status"] != "running", 4 * node.DEADLINE)
        self.assertEqual((self.result(), len(tags(worker))), ([["each"] * 700], 700))
