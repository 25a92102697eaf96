"""The command workflow, with runs that a Python worker executes."""

import subprocess

import claims
import cli_jobs
import node
import order_workflow
import python_worker
from cli_jobs import NO

NOT_FINISHED = 6


class WorkflowCliTest(cli_jobs.CliJobsTest):
    def setUp(self):
        super().setUp()
        self.worker = python_worker.start(self, self.n1, order_workflow.SOURCE)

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
