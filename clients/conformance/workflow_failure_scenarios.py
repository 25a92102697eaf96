"""Runs that have failed: their errors, how they are found and retried, and the IDs of their steps after a restore."""

import os
from typing import Any

import node
from job_scenarios import HOUR_MS, ONE_ATTEMPT
from scenario import run_cli
from sdk_driver import Command
from sdk_profile import SDK, slow
from workflow_scenarios import QUICK_RETRIES, REFUSED, WorkflowScenario, codes, tags
from workflow_scripts import all_of, call, call_of, child, detach, first, get, keep, signal, sleep, tolerate


class WorkflowFailureTest(WorkflowScenario):
    def test_the_error_of_a_step_has_the_name_of_its_class(self) -> None:
        worker = self.host_flow(self.peer, retry={**QUICK_RETRIES, "max_attempts": 2})
        self.start(tolerate(call("charge", decline=True)))
        [error] = self.result()
        self.assertEqual((error["type"], error["may_have_run"]), ("CardDeclined", True))
        self.assertIn("declined", error["message"])
        self.start(call("charge", decline=True), run="b")
        self.assertEqual(self.flow("result", "b").error()["code"], error["code"])
        self.assertEqual((self.status("b")["failure"]["type"], tags(worker)), ("CardDeclined", ["charge"] * 4))

    def test_failed_runs_are_listed_and_counted(self) -> None:
        """failed_runs_unreported"""
        self.host_flow(self.peer, retry=ONE_ATTEMPT)
        scripts = {"failed": call("charge", decline=True), "completed": call("charge"), "running": signal("x")}
        runs = {f"{status}-{number}": status for status in scripts for number in range(3)}
        for run, status in runs.items():
            self.start(scripts[status], run=run)
        for run in (run for run, status in runs.items() if status != "running"):
            self.flow("result", run).outcome()
        listed = self.sdk.call("flow_list", type=self.name)["runs"]
        self.assertCountEqual([(each["run"], each["status"]) for each in listed], runs.items())
        failed = self.sdk.call("flow_list", type=self.name, status="failed")["runs"]
        self.assertCountEqual([(each["run"], each["failure"]["type"]) for each in failed],
                              [(f"failed-{number}", "CardDeclined") for number in range(3)])
        self.assertEqual(self.sdk.call("flow_list", type=self.name, status="cancelled").list("runs"), [])
        node.wait_until("the metric counts them", lambda: self.count_failed_runs() == 3)

    def count_failed_runs(self) -> float:
        lines = [line for each in self.cluster.nodes for line in each.http("/metrics")[2].decode().splitlines()]
        return sum(float(line.split()[-1]) for line in lines
                   if line.startswith("troupe_workflow_ended_runs") and f'"{self.name}"' in line and '"failed"' in line)


class WorkflowRetryTest(WorkflowScenario):
    def test_it_repeats_the_failed_calls_under_their_old_ids(self) -> None:
        worker = self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.block()
        self.start(call("charge"), *(keep(tag, call(tag, outage=self.name)) for tag in "xy"), keep("z", call("z")),
                   all_of("x", "y", "z"), call("last"))
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        before = {event["tag"]: event["id"] for event in (worker.event() for _ in range(4))}
        self.unblock()
        self.flow("retry").result()
        self.assertEqual(self.result(), ["charge", ["x", "y", "z"], "last"])
        again = {event["tag"]: event["id"] for event in (worker.event() for _ in range(2))}
        self.assertEqual((again, tags(worker)), ({tag: before[tag] for tag in "xy"}, ["last"]))
        self.assert_fails(self.flow("retry"), REFUSED)

    def test_it_repeats_no_call_whose_error_the_function_has_tolerated(self) -> None:
        worker = self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.block()
        self.start(*(keep(tag, call(tag, fail=True)) for tag in "xy"), tolerate(all_of("x", "y")), signal("go"),
                   call("last", outage=self.name))
        self.signal("go", 1)
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        self.unblock()
        self.flow("retry").result()
        self.assertEqual((self.result()[1:], sorted(tags(worker))), ([1, "last"], ["last", "last", "x", "y"]))

    def test_after_a_compensation_it_needs_an_entry_and_charges_under_a_new_id(self) -> None:
        worker = self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.block()
        self.start(call("charge"), signal("approve"), call("ship", outage=self.name), undo=[call_of("undo", "refund")])
        self.signal("approve", "kept")
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        charge = worker.event()
        self.unblock()
        self.assert_fails(self.flow("retry"), REFUSED)
        self.flow("retry", from_entry=0).result()
        self.assertEqual(self.result(), ["charge", "kept", "ship"])
        self.assertNotEqual(self.await_step(worker, "started", "charge")["id"], charge["id"])

    def test_once_a_compensation_has_begun_it_repeats_only_that(self) -> None:
        worker = self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.block()
        self.start(keep("flight", call("flight", outage=self.name)), signal("go"), call("hotel", fail=True),
                   undo=[call_of("undo", "refund", outage=self.name)])
        node.wait_until("the flight has failed", lambda: any(e.error.code for e in self.inspect().run.entries))
        self.signal("go", 1)
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        self.unblock()
        self.flow("retry").result()
        self.assert_ends("failed", REFUSED)
        self.assertEqual(tags(worker), ["flight", "hotel", "refund", "refund"])

    def test_a_rewind_moves_the_time_although_the_function_gets_no_outcome_before_it(self) -> None:
        self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.block()
        self.start(keep("mail", call("mail")), detach("mail"), {"op": "time"}, call("ship", outage=self.name))
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        ended_ms = self.inspect().run.ended_ms
        self.unblock()
        self.flow("retry", from_entry=1).result()
        self.assertGreaterEqual(self.result()[0], ended_ms)

    def test_a_rewind_keeps_a_cancellation_that_has_also_ended_the_loser_of_a_race(self) -> None:
        self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.block()
        self.start(keep("paid", signal("paid")), keep("expired", sleep(HOUR_MS)), first("paid", "expired"),
                   tolerate(sleep(HOUR_MS)), sleep(0), call("ship", outage=self.name))
        self.signal("paid", 1)
        self.await_entries(3)
        self.cancel()
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        self.unblock()
        self.flow("retry", from_entry=2).result()
        self.assertEqual(codes(self.result()), ["paid", "CANCELLED", "ship"])

    def test_no_rewind_forgets_a_refund_that_is_still_owed(self) -> None:
        worker = self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.block()
        self.start(call("charge"), signal("approve"), undo=[call_of("undo", "refund", outage=self.name)])
        self.await_entries(2)
        self.cancel()
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        self.unblock()
        self.assertIn("without an entry", self.assert_fails(self.flow("retry", from_entry=0), REFUSED)["message"])
        self.flow("retry").result()
        self.assert_ends("cancelled", "CANCELLED")
        self.assertEqual(tags(worker), ["charge", "refund", "refund"])


class WorkflowChildRetryTest(WorkflowScenario):
    def setUp(self) -> None:
        super().setUp()
        self.worker = self.host_flow(self.peer, retry=ONE_ATTEMPT)
        self.block()
        self.ship = call("ship", outage=self.name)

    def retry_after_outage(self, **options: int) -> Command:
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        self.unblock()
        return self.flow("retry", **options)

    def test_a_failed_child_continues(self) -> None:
        self.start(child(call("charge"), self.ship))
        self.retry_after_outage().result()
        self.assertEqual((self.result(), tags(self.worker)), ([["charge", "ship"]], ["charge", "ship", "ship"]))

    def test_a_child_that_has_compensated_gives_its_old_error(self) -> None:
        self.start(child(self.ship, undo=[call_of("undo", "refund")]))
        self.retry_after_outage().result()
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        self.assertEqual(tags(self.worker), ["ship", "refund"])

    def test_a_child_that_is_gone_does_not_start_again_under_its_old_ids(self) -> None:
        self.start(child(call("charge"), self.ship, undo=[call_of("undo", "refund")], id="leg"))
        self.flow("result").outcome()
        self.call("actor_delete", "leg")
        self.retry_after_outage().result()
        self.assert_ends("failed", "NOT_FOUND", "retry its parent from the child's entry")
        self.flow("retry", from_entry=0).result()
        self.assertEqual(self.result(), [["charge", "ship"]])
        first_id, second_id = (self.await_step(self.worker, "started", "charge")["id"] for _ in range(2))
        self.assertNotEqual(first_id, second_id)

    def test_a_cancelled_grandchild_finishes_its_compensation(self) -> None:
        leg = child(signal("x"), call("never"), undo=[call_of("undo", "refund", outage=self.name)], id="leg")
        self.start(child(leg))
        node.wait_until("the grandchild has started", lambda: "ok" in self.flow("status", "leg").outcome())
        self.await_entries(1, "leg")
        self.cancel()
        self.retry_after_outage().result()
        self.assert_ends("cancelled", "CANCELLED")
        self.assertEqual((self.status("leg")["status"], tags(self.worker)), ("cancelled", ["refund", "refund"]))

    def test_a_child_that_had_failed_before_the_cancellation_repeats_no_step(self) -> None:
        self.start(keep("leg", child(self.ship)), call("pack", hold=self.name), get("leg"))
        node.wait_until("the child has failed", lambda: any(each.error.code for each in self.inspect().run.entries))
        self.cancel()
        self.unblock()
        self.retry_after_outage().result()
        self.assert_ends("cancelled", "CANCELLED")
        self.assertCountEqual(tags(self.worker), ["ship", "pack"])

    def test_no_rewind_drops_a_completed_child_that_has_an_id_of_its_own(self) -> None:
        self.start(child(call("charge"), id="payment"), self.ship, undo=[call_of("undo", "refund")])
        refusal = self.assert_fails(self.retry_after_outage(from_entry=0), REFUSED)
        self.assertIn(self.actor("payment"), refusal["message"])

    def fail_with_a_refund_owed(self, *names: str, **script: Any) -> None:
        """Starts a chain of children with these IDs. The last one charges, and then fails to ship and to refund."""
        leg = child(call("charge"), self.ship, undo=[call_of("undo", "refund", outage=self.name)], id=names[-1])
        for name in reversed(names[:-1]):
            leg = child(leg, id=name)
        self.start(leg, **script)
        self.assert_ends("failed", "UNAVAILABLE", "outage")

    def await_rewind(self) -> None:
        """The parent learns from a message that its child owes nothing."""
        node.wait_until("the rewind is accepted", lambda: "ok" in self.flow("retry", from_entry=0).outcome())

    def test_no_rewind_forgets_a_refund_that_a_child_still_owes(self) -> None:
        self.fail_with_a_refund_owed("")
        refusal = self.assert_fails(self.flow("retry", from_entry=0), REFUSED)
        self.assertIn(self.inspect().run.entries[0].child, refusal["message"])
        self.flow("retry").result()
        self.assert_ends("failed", "UNAVAILABLE", "outage")
        self.assert_fails(self.flow("retry", from_entry=0), REFUSED)
        self.retry_after_outage().result()
        self.retry_after_outage(from_entry=0).result()
        self.assertEqual((self.result(), tags(self.worker)),
                         ([["charge", "ship"]], ["charge", "ship", "refund", "refund", "refund", "charge", "ship"]))

    def test_a_parent_that_has_compensated_can_be_rewound_once_its_grandchild_has_refunded(self) -> None:
        self.fail_with_a_refund_owed("", "leg", undo=[call_of("undo", "release")])
        self.assert_fails(self.retry_after_outage(from_entry=0), REFUSED)
        self.flow("retry", "leg").result()
        self.await_rewind()
        self.assertEqual(tags(self.worker)[:5], ["charge", "ship", "refund", "release", "refund"])

    def test_a_child_that_was_deleted_owes_nothing(self) -> None:
        self.fail_with_a_refund_owed("leg")
        self.assert_fails(self.retry_after_outage(from_entry=0), REFUSED)
        self.call("actor_delete", "leg")
        self.await_rewind()
        self.assertEqual(self.result(), [["charge", "ship"]])


class WorkflowExpiredChildTest(WorkflowScenario):
    @slow
    def test_it_owes_nothing(self) -> None:
        # The parent is kept as long, and must be rewound within that time.
        self.host_flow(self.peer, retry=ONE_ATTEMPT, keep_ms=10_000)
        leg = child(call("ship", fail=True), undo=[call_of("undo", "refund", fail=True)], id="leg")
        self.start(tolerate(leg), signal("go"), {"op": "fail"})
        self.await_entries(2)
        node.wait_until("the child has expired", lambda: "error" in self.flow("status", "leg").outcome())
        self.signal("go", 1)
        self.assert_ends("failed", REFUSED)
        node.wait_until("the rewind is accepted", lambda: "ok" in self.flow("retry", from_entry=0).outcome())


class WorkflowRestoreTest(WorkflowScenario, node.NodeTest):
    def test_a_step_that_runs_again_after_a_restore_has_the_same_id(self) -> None:
        """step_id_after_restore"""
        backup, ids = os.path.join(self.directory, "backup"), []
        for name in ("original", "restored"):
            at = self.start_node("--shards=1", *SDK.node_flags(), name=name)
            if name == "restored":
                run_cli(at, "restore", backup)
            self.sdk = self.start_driver([SDK.endpoint(at)])
            worker = self.host_flow(self.sdk)
            if name == "original":
                self.start(signal("go"), call("charge"), call("charge"))
                run_cli(at, "backup", backup)
            self.signal("go", 1)
            self.assertEqual(self.result(), [1, "charge", "charge"])
            ids.append([worker.event()["id"] for _ in range(2)])
            worker.close()
        self.assertEqual(ids[0], ids[1])
        self.assertNotEqual(*ids[0])
