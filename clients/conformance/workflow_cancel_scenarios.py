"""Cancelling and deleting the runs of workflows, and withdrawing their steps."""

import node
from job_scenarios import HOUR_MS
from sdk_profile import needs
from workflow_scenarios import ENDLESS_RETRIES, REFUSED, WorkflowScenario, codes, tags
from workflow_scripts import all_of, call, call_of, fan, get, keep, restart, signal, sleep, tolerate

from troupe.actor.v1 import virtual_pb2

HOURLY_RETRIES = {"initial_backoff_ms": HOUR_MS, "max_backoff_ms": HOUR_MS}


class WorkflowCancellationTest(WorkflowScenario):
    def test_it_ends_a_wait_or_a_sleep_and_the_function_may_wait_again(self) -> None:
        worker = self.host_flow(self.peer)
        for wait in (signal("x"), sleep(HOUR_MS)):
            run = wait["op"]
            self.start(wait, call("never"), undo=[call("undo"), signal("end"), call("undone")], run=run)
            self.await_wait(run, run)
            self.assertTrue(self.cancel(run))
            self.await_step(worker, "started", "undo")
            self.signal("end", 1, run)
            self.assert_ends("cancelled", "CANCELLED", run=run)
            self.assertEqual(worker.event()["tag"], "undone")

    def test_a_run_that_tolerates_the_error_of_its_step_is_still_cancelled(self) -> None:
        """cancel_lost_for_good"""
        worker = self.host_flow(self.peer)
        self.block()
        charge = tolerate(call("charge", hold=self.name, fail=True))
        afterwards = {"sleeping": sleep(HOUR_MS), "restarting": restart(call("never"))}
        for run, instruction in afterwards.items():
            self.start(charge, instruction, run=run)
            self.await_step(worker, "started", "charge")
            self.cancel(run)
        self.unblock()
        for run in afterwards:
            self.assert_ends("cancelled", "CANCELLED", run=run)
        self.assertEqual(tags(worker), [])

    def test_a_run_that_has_caught_a_cancellation_can_be_cancelled_again(self) -> None:
        """cancel_lost_for_good"""
        self.host_flow(self.peer)
        self.start(tolerate(signal("x")), signal("y"))
        self.await_entries(1)
        self.cancel()
        self.await_entries(2)
        self.assertEqual(self.status()["status"], "running")
        self.assertTrue(self.cancel())
        self.assert_ends("cancelled", "CANCELLED")

    def test_it_stops_no_step_of_a_compensation(self) -> None:
        """cancel_breaks_compensation"""
        worker = self.host_flow(self.peer)
        self.block()
        self.start(call("ship", fail=True), undo=[call("release", hold=self.name), call("refund")])
        self.await_step(worker, "started", "release")
        self.cancel(withdraw=True)
        self.unblock()
        self.assert_ends("failed", REFUSED, "refused")
        self.assertEqual(tags(worker), ["refund"])

    def test_a_step_in_flight_ends_first_and_the_function_may_recover(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start(call("held", hold=self.name), fan(3, "never"), undo=[call("undo")], recover=True)
        self.await_step(worker, "started", "held")
        self.cancel()
        status = self.status()
        self.assertEqual((status["status"], len(status["log"])), ("running", 1))
        self.unblock()
        self.assertEqual(codes(self.result()), ["held", "CANCELLED", "undo"])
        self.assertEqual((self.status()["status"], tags(worker)), ("completed", ["undo"]))

    def test_it_is_dropped_before_the_start_and_after_the_end(self) -> None:
        self.host_flow(self.peer)
        self.assertFalse(self.cancel())
        self.start(call("step"))
        self.assertEqual(self.result(), ["step"])
        self.assertFalse(self.cancel())
        self.assertEqual(self.status()["status"], "completed")

    def test_skipping_a_step_that_keeps_failing_raises_aborted(self) -> None:
        worker = self.host_flow(self.peer, retry=HOURLY_RETRIES)
        self.block()
        self.start(call("stuck", outage=self.name), undo=[call("undo")])
        step, stub = self.await_step_error("outage").actor, self._inspection()
        inbox = stub.DescribeActor(virtual_pb2.DescribeActorRequest(actor=step), timeout=node.DEADLINE).inbox
        stub.ReplayDeadLetters(virtual_pb2.ReplayDeadLettersRequest(actor=step, skip=inbox.first_number),
                               timeout=node.DEADLINE)
        self.assert_ends("failed", "ABORTED")
        self.assertEqual(tags(worker), ["stuck", "undo"])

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


class WorkflowWithdrawalTest(WorkflowScenario):
    @needs("throttle")
    def test_steps_that_have_not_begun_never_begin_and_the_function_learns_which_have(self) -> None:
        """cancelled_fan_out_goes_on"""
        worker, labels = self.host_flow(self.peer), [str(number) for number in range(80)]
        mail = call("mail", throttle=[{"name": self.name, "per_second": 0.001}])
        self.start(*(keep(label, mail) for label in labels), all_of(*labels),
                   undo=[tolerate(get(label)) for label in labels], recover=True)
        worker.event()
        node.wait_until("the other steps wait for the rate limit", lambda: all(
            self.sdk.call("status", actor=actor)["last_error"] for actor in self.queued_steps(len(labels) - 1)))
        self.cancel()
        self.assertEqual(len(self.status().list("waiting")), len(labels) - 1)
        self.cancel(withdraw=True)
        error, *outcomes = self.result()
        self.assertEqual(error["code"], "CANCELLED")
        self.assertCountEqual(codes(outcomes), ["mail"] + ["CANCELLED"] * (len(labels) - 1))
        self.assertEqual([each for each in outcomes if each != "mail" and each["may_have_run"]], [])
        self.assertEqual(tags(worker), [])

    def queued_steps(self, count: int) -> list[str]:
        """Waits until so many steps, and no others, are in the inboxes of their actors."""

        def listed() -> list[str] | None:
            actors = self.sdk.call("actor_list", type=self.name + "-steps").list("actors")
            queued = [actor for actor in actors if self.sdk.call("status", actor=actor)["queued"]]
            return queued if len(queued) == count else None

        return node.wait_until(f"{count} steps are queued", listed)

    def test_a_step_that_keeps_failing_begins_no_further_attempt(self) -> None:
        """cancelled_step_retries"""
        worker = self.host_flow(self.peer, retry=HOURLY_RETRIES)
        self.block()
        self.start(call("ship", outage=self.name), undo=[call("refund")], recover=True)
        self.await_step_error("outage")
        self.cancel(withdraw=True)
        error, refund = self.result()
        self.assertEqual((error["code"], error["may_have_run"], refund), ("CANCELLED", True, "refund"))
        self.assertEqual(tags(worker), ["ship", "refund"])

    def test_a_running_attempt_finishes_and_keeps_its_result(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start(call("ship", hold=self.name), call("never"), recover=True)
        worker.event()
        self.cancel(withdraw=True)
        self.unblock()
        self.assertEqual((codes(self.result()), tags(worker)), (["ship", "CANCELLED"], []))

    def test_a_declared_compensation_keeps_its_retries(self) -> None:
        """cancelled_step_retries"""
        worker = self.host_flow(self.peer, retry=ENDLESS_RETRIES)
        self.block()
        self.start(call_of("undo", "refund", outage=self.name), call_of("undo", "notify"))
        worker.event()
        self.cancel(withdraw=True)
        worker.events_so_far()
        self.assertEqual([worker.event()["tag"] for _ in range(3)], ["refund"] * 3)
        self.unblock()
        self.assertEqual(self.result(), ["refund", "notify"])

    def test_a_deletion_withdraws_all_steps(self) -> None:
        """cancelled_fan_out_goes_on"""
        worker = self.host_flow(self.peer, retry=HOURLY_RETRIES)
        self.block()
        self.start(keep("h", call_of("undo", "each", outage=self.name)), fan(30, "each", outage=self.name))
        steps = self.queued_steps(31)
        self.assertTrue(self.call("actor_delete", "a")["deleted"])
        for step in steps:
            self.assertFalse(self.sdk.call("wait_idle", actor=step)["dead_letter_count"])
        self.assertEqual(tags(worker), ["each"] * 31)
