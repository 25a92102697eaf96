"""The command workflow, with runs that a Python worker executes."""

import subprocess

import claims
import cli_jobs
import node
import order_workflow
import python_worker
from cli_jobs import NO

NOT_FINISHED = 6

# The step `pay` is declined until the key `bank` exists.
TRIP = """
cards = worker.steps("cards")

@cards
def pay(ctx, trip):
    if troupe.Client().get("bank") is None:
        raise troupe.FailedPreconditionError("declined")
    return "paid"

@cards
def apologize(ctx):
    pass

@worker.workflow("trip")
async def book(flow, trip):
    if trip == "with a leg":
        flow.set_progress({"legs": 1})
        return await flow.start(place, {}, id="leg")
    if trip == "with a return":
        return await flow.start(book, "plain")
    try:
        return await flow.call(pay, trip)
    except troupe.FailedPreconditionError:
        if trip == "polite":
            await flow.call(apologize)
        if trip == "stubborn":
            await flow.call(charge, {"outage": "down"})
        raise
"""


class WorkflowCliTest(cli_jobs.CliJobsTest):
    def setUp(self):
        super().setUp()
        self.worker = python_worker.start(self, self.n1, order_workflow.SOURCE + TRIP)

    def await_wait(self, run, kind, member="for"):
        """Returns the run's wait of this kind, once it has this member."""

        def find():
            [described] = self.objects("workflow", "describe", "order", run)
            return next((wait for wait in described["waiting"] if wait["for"] == kind and member in wait), None)

        return node.wait_until(f"order:{run} waits for a {kind}", find)

    def test_a_run_is_started_signalled_and_awaited(self):
        order = {"cents": 2**63 + 1}
        start = ("workflow", "start", "order", "17", f'{{"cents": {order["cents"]}}}')
        waiting = self.start(*start, "--wait", "-o", "json")
        node.wait_until("the run is listed", lambda: self.cli("workflow", "list", "order"))
        self.assertEqual(self.cli(*start), "OK  order:17 is started\n")
        self.cli("workflow", "start", "order", "17", "{}", code=NO, says="choose another ID")
        self.assertEqual(self.await_wait("17", "signal")["name"], "approve")
        self.cli("workflow", "describe", "order", "17", "--wait=100ms", code=NOT_FINISHED, says="has not finished")

        self.cli("workflow", "signal", "order", "17", "approve", '"yes"')
        self.assertEqual(waiting.wait(), 0, waiting.errors())
        [run] = waiting.objects()
        self.assertEqual((run["status"], run["input"], run["result"]), ("completed", order, [order, "yes"]))
        self.assertEqual([entry["result"] for entry in run["log"]], [order, "yes"])
        self.cli("workflow", "signal", "order", "17", "approve", code=NO, says="has finished")

    def test_runs_that_fail_or_are_cancelled_exit_with_1_and_can_be_listed(self):
        self.cli("workflow", "signal", "order", "a", "approve", '"no"', says="has not been started")
        self.cli("workflow", "start", "order", "a", "{}", "--wait", code=NO, says="FAILED_PRECONDITION: not approved")
        for run in "b", "c":
            self.cli("workflow", "start", "order", run, "{}")
            self.cli("workflow", "signal", "order", run, "approve", '"later"')
            self.await_wait(run, "sleep", "until_ms")
        self.cli("workflow", "cancel", "order", "b")
        self.cli("workflow", "describe", "order", "b", "--wait", code=NO, says="was cancelled")
        self.cli("workflow", "cancel", "order", "mistyped", code=NO, says="has not been started")

        def listed(*flags):
            return [(run["id"], run["status"]) for run in self.objects("workflow", "list", "order", *flags)]

        self.assertEqual(listed(), [("a", "failed"), ("b", "cancelled"), ("c", "running")])
        self.assertEqual(listed("--status=running", "--limit=1"), [("c", "running")])

    def test_a_retrying_step_and_a_missing_worker_are_shown(self):
        # The ID of the second run's step is hashed.
        for run in "17", "x" * 250:
            self.cli("workflow", "start", "order", run, '{"outage": "the bank is down"}')
            step = self.await_wait(run, "step", "attempt")
            self.assertEqual((step["name"], step["no_worker"]), ("shop.charge", False))
            self.assertGreaterEqual(step["attempt"], 2)
            self.assertIn("the bank is down", step["error"])
        self.cli("actor", "skip", step["actor"])
        self.cli("workflow", "describe", "order", run, "--wait", code=NO, says="ABORTED")
        self.worker.terminate()
        self.assertEqual(self.await_wait("17", "worker")["name"], "order")
        self.assertIn("no worker hosts shop", self.cli("workflow", "describe", "order", "17"))

    def test_a_run_is_started_and_signalled_without_a_worker_or_a_value(self):
        self.worker.terminate()
        self.worker.wait()
        self.cli("workflow", "start", "order", "17", "{}")
        self.cli("workflow", "signal", "order", "17", "approve")
        python_worker.start(self, self.n1, order_workflow.SOURCE)
        [run] = self.objects("workflow", "describe", "order", "17", "--wait")
        self.assertEqual(run["result"], [{}, True])

    def test_a_stuck_run_is_listed_with_its_error_and_its_step_withdrawn(self):
        self.cli("workflow", "start", "order", "17", '{"outage": "the bank is down"}')
        node.wait_until("the error is listed", lambda: "the bank is down" in self.cli("workflow", "list", "order"))
        self.cli("workflow", "cancel", "order", "17", says="1 step is still open, and will run; with --withdraw")
        self.cli("workflow", "cancel", "order", "17", "--withdraw")
        described = self.cli("workflow", "describe", "order", "17", "--wait", code=NO, says="was cancelled")
        self.assertIn("cancelled, withdrawn, may have run", described)

    def test_a_compensation_that_holds_up_a_cancellation_is_named(self):
        self.cli("workflow", "start", "trip", "1", '"stubborn"')
        describe = ("workflow", "describe", "trip", "1")
        node.wait_until("the run compensates", lambda: "waiting, compensates" in self.cli(*describe))
        self.cli("workflow", "cancel", "trip", "1", "--withdraw")
        self.assertIn("compensates for an error, which only troupe actor delete trip:1", self.cli(*describe))

    def test_failed_runs_are_retried_unless_they_have_compensated(self):
        for run in "plain", "polite", "second":
            self.cli("workflow", "start", "trip", run, f'"{run}"', "--wait", code=NO, says="(FailedPreconditionError)")
        self.cli("set", "bank", "open")
        answers = self.cli("workflow", "retry", "trip", "--status=failed", code=NO, says="1 of 3 failed runs refused")
        self.assertRegex(answers, "OK  trip:plain continues\nno: trip:polite .*\nOK  trip:second continues\n")
        self.assertIn("paid", self.cli("workflow", "describe", "trip", "plain", "--wait"))
        self.cli("workflow", "retry", "trip", "plain", code=NO, says="trip:plain")
        self.assertIn("paid", self.cli("workflow", "retry", "trip", "polite", "--from-entry=0", "--wait"))

    def test_a_child_that_a_rewind_has_replaced_is_not_retried_with_all_failed_runs(self):
        self.cli("workflow", "start", "trip", "1", '"with a return"', "--wait", code=NO)
        self.cli("set", "bank", "open")
        self.assertIn("paid", self.cli("workflow", "retry", "trip", "1", "--from-entry=0", "--wait"))
        self.assertIn("is a child of trip:1", self.cli("workflow", "retry", "trip", "--status=failed", code=NO))
        [replaced] = self.objects("workflow", "list", "trip", "--status=failed")
        self.assertEqual(replaced["parent"], "trip:1")
        self.assertIn("paid", self.cli("workflow", "retry", "trip", replaced["id"], "--wait"))

    def test_a_parent_and_its_child_name_each_other(self):
        self.cli("workflow", "start", "trip", "1", '"with a leg"')
        node.wait_until("the child is listed", lambda: self.cli("workflow", "list", "order"))
        [parent] = self.objects("workflow", "describe", "trip", "1")
        [child] = self.objects("workflow", "describe", "order", "leg")
        self.assertEqual((parent["waiting"][0]["actor"], parent["progress"]), ("order:leg", {"legs": 1}))
        self.assertEqual(child["parent"], "trip:1")

    def test_bash_completes_only_the_types_that_are_workflows(self):
        script = """
            source <(troupe completion bash | sed s/--timeout=300ms//g)
            COMP_LINE="troupe workflow list $1"; COMP_POINT=${#COMP_LINE}; _troupe; echo "${COMPREPLY[*]}"
        """
        for typed, completed in ("or", "order"), ("sh", ""), ("de", "describe"):
            output = subprocess.check_output(["bash", "-c", script, "bash", typed], env=self.environment, text=True)
            self.assertEqual(output.strip(), completed)


if __name__ == "__main__":
    claims.main()
