"""Runs that have failed: their errors, how they are found and retried, and the IDs of their steps after a restore."""

import os
import subprocess

import node
from job_scenarios import ONE_ATTEMPT
from sdk_profile import SDK
from workflow_scenarios import QUICK_RETRIES, REFUSED, WorkflowScenario, tags
from workflow_scripts import all_of, call, call_of, keep, signal, tolerate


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


class WorkflowRestoreTest(WorkflowScenario, node.NodeTest):
    def troupe(self, at: node.Node, *arguments: str) -> None:
        subprocess.run([node.CLI, "--endpoint=" + at.address, *arguments], capture_output=True, check=True,
                       timeout=node.DEADLINE, env=node.clean_environment())

    def test_a_step_that_runs_again_after_a_restore_has_the_same_id(self) -> None:
        """step_id_after_restore"""
        backup, ids = os.path.join(self.directory, "backup"), []
        for name in ("original", "restored"):
            at = self.start_node("--shards=1", *SDK.node_flags(), name=name)
            if name == "restored":
                self.troupe(at, "restore", backup)
            self.sdk = self.start_driver([SDK.endpoint(at)])
            worker = self.host_flow(self.sdk)
            if name == "original":
                self.start(signal("go"), call("charge"), call("charge"))
                self.troupe(at, "backup", backup)
            self.signal("go", 1)
            self.assertEqual(self.result(), [1, "charge", "charge"])
            ids.append([worker.event()["id"] for _ in range(2)])
            worker.close()
        self.assertEqual(ids[0], ids[1])
        self.assertNotEqual(*ids[0])
