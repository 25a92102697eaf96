"""Workflows that do several things at once: `first`, `all`, child runs and concurrent branches."""

import node
from job_scenarios import HOUR_MS
from sdk_profile import needs
from workflow_cancel_scenarios import HOURLY_RETRIES
from workflow_scenarios import REFUSED, WorkflowScenario, codes, tags
from workflow_scripts import all_of, branch, call, child, detach, first, get, keep, signal, sleep, tolerate


class WorkflowHandleTest(WorkflowScenario):
    def test_first_gives_the_handle_that_finished_first_also_in_a_replay(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(keep("yes", signal("yes")), keep("no", signal("no")), keep("timer", sleep(HOUR_MS)),
                   first("timer", "yes", "no"), get("no"), signal("end"), get("yes"))
        self.await_entries(3)
        self.signal("no", 1)
        self.await_entries(4)
        worker.close()
        self.signal("yes", 2)
        self.signal("end", 3)
        self.host_flow(self.peer)
        self.assertEqual(self.result(), ["no", 1, 3, 2])

    def test_a_step_that_loses_against_a_deadline_holds_up_nothing(self) -> None:
        self.host_flow(self.peer)
        self.block()
        now = {"op": "time"}
        self.start(now, keep("step", call("slow", hold=self.name)), keep("timer", sleep(50)),
                   first("step", "timer"), now)
        began, winner, ended = self.result()
        self.assertEqual((winner, ended - began), ("timer", 50))

    def test_a_wait_that_loses_gives_its_signal_to_the_next_wait(self) -> None:
        self.host_flow(self.peer)
        lose = [keep("x", signal("x")), keep("timer", sleep(1)), first("x", "timer"), signal("go")]
        for run, order in (("signal-before", ["x", "go"]), ("signal-after", ["go", "x"])):
            self.start(*lose, signal("x"), run=run)
            for entries, name in zip((3, 3 if order[0] == "x" else 4), order, strict=True):
                self.await_entries(entries, run)
                self.signal(name, name, run)
            self.assertEqual(self.result(run), ["timer", "go", "x"])

    def test_first_raises_a_cancellation(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(keep("paid", signal("paid")), keep("timer", sleep(HOUR_MS)), first("paid", "timer"), call("never"))
        self.await_entries(2)
        self.cancel()
        self.assert_ends("cancelled", "CANCELLED")
        self.assertEqual(tags(worker), [])

    def test_all_waits_for_every_handle_before_it_raises_the_first_error(self) -> None:
        worker = self.host_flow(self.peer)
        self.block()
        self.start(keep("a", call("a")), keep("b", call("b")), all_of("b", "a"),
                   keep("hotel", call("hotel", fail=True)), keep("flight", call("flight", hold=self.name)),
                   keep("car", call("car", fail=True)), all_of("hotel", "flight", "car"),
                   undo=[get("flight"), call("undo")], recover=True)
        self.await_step(worker, "started", "flight")
        node.wait_until("only the flight is open", lambda: len(self.status().list("waiting")) == 1)
        self.assertEqual(len(self.status()["log"]), 5)
        self.unblock()
        self.assertEqual(codes(self.result()), [["b", "a"], REFUSED, "flight", "undo"])


class WorkflowChildTest(WorkflowScenario):
    def test_children_run_side_by_side_and_give_their_results(self) -> None:
        worker = self.host_flow(self.peer)
        self.start(keep("x", child(signal("go"), call("x"), id="named")), keep("y", child(call("y1"), call("y2"))),
                   all_of("x", "y"))
        self.await_step(worker, "started", "y2")
        self.assertEqual([(each["kind"], each["name"]) for each in self.status()["log"]], [("child", self.name)] * 2)
        self.signal("go", 1, run="named")
        self.assertEqual((self.result(), self.result("named")), ([[[1, "x"], ["y1", "y2"]]], [1, "x"]))
        self.assertEqual(tags(worker), ["x"])

    def test_the_error_of_a_child_is_raised_in_its_parent(self) -> None:
        self.host_flow(self.peer, retry={"max_attempts": 1})
        self.start(signal("x"), run="taken")
        self.start(tolerate(child(call("charge", decline=True))), tolerate(child(id="taken")))
        declined, taken = self.result()
        self.assertEqual((declined["type"], taken["code"]), ("CardDeclined", "ALREADY_EXISTS"))

    def test_cancelling_the_parent_cancels_its_children_and_waits_for_their_compensations(self) -> None:
        worker = self.host_flow(self.peer, retry=HOURLY_RETRIES)
        self.block()
        for run, withdraw, wait in (("plain", False, signal("x")), ("withdrawn", True, call("ship", outage=self.name))):
            self.start(child(call("book"), wait, undo=[call("release")], id=run + "-child"), undo=[call("refund")],
                       run=run)
            self.await_step(worker, "started", "book")
            self.await_entries(2, run + "-child")
            self.cancel(run, withdraw=withdraw)
            self.assert_ends("cancelled", "CANCELLED", run=run)
            self.assertEqual(self.status(run + "-child")["status"], "cancelled")
            self.await_step(worker, "started", "release")
            self.assertEqual(worker.event()["tag"], "refund")

    def test_a_detached_child_outlasts_its_parent_and_a_deleted_one_aborts(self) -> None:
        self.host_flow(self.peer)
        self.start(keep("h", child(signal("go"), id="detached")), detach("h"),
                   tolerate(child(call("step"), signal("x"), id="deleted")))
        node.wait_until("the child has started", lambda: "ok" in self.flow("status", "deleted").outcome())
        self.call("actor_delete", "deleted")
        self.assertEqual(codes(self.result()), ["ABORTED"])
        self.signal("go", 1, run="detached")
        self.assertEqual(self.result("detached"), [1])


@needs("branches")
class WorkflowBranchTest(WorkflowScenario):
    def test_a_race_gives_its_winner_at_once(self) -> None:
        """race_gives_loser"""
        self.host_flow(self.peer)
        self.start(branch("expiry", sleep(HOUR_MS)), branch("verdict", signal("verdict")),
                   {"op": "race", "of": ["expiry", "verdict"]})
        self.signal("verdict", "yes")
        self.assertEqual(self.result(), [["yes"]])

    def test_a_branch_goes_on_while_another_waits(self) -> None:
        """branch_never_continues"""
        worker = self.host_flow(self.peer)
        self.start(branch("reply", signal("reply"), call("thank")), branch("mail", call("draft"), call("invite")),
                   {"op": "join", "of": ["reply", "mail"]})
        self.await_step(worker, "started", "invite")
        worker.close()
        self.host_flow(self.peer)
        self.signal("reply", "yes")
        self.assertEqual(self.result(), [[["yes", "thank"], ["draft", "invite"]]])

    def test_the_error_of_a_branch_waits_until_the_function_awaits_it(self) -> None:
        """branch_error_kills_worker"""
        doomed = self.start_host_driver(2)
        worker = self.host_flow(doomed)
        self.block()
        self.start(branch("reserved", call("reserve", fail=True)), call("slow", hold=self.name),
                   tolerate(get("reserved")))
        self.await_step(worker, "started", "slow")
        node.wait_until("the reservation has failed", lambda: self.inspect().run.entries[0].done_ms)
        self.unblock()
        self.assertEqual((codes(self.result()), doomed.running()), (["slow", REFUSED], True))
