"""Rate limits that hold across workers."""

from collections.abc import Sequence
from typing import Any

import node
from job_scenarios import ONE_ATTEMPT, JobScenario
from rate_check import assert_within_rate, now_ms
from scenario import started
from sdk_driver import Command, Fields
from sdk_profile import needs, slow
from workflow_scenarios import QUICK_RETRIES, WorkflowScenario
from workflow_scripts import fan

# The second permit comes after 1,000 s.
RARELY = 0.001
# A waiting job asks again about once a minute.
PATIENCE = 60 + node.DEADLINE


def starts_of(*workers: Command) -> list[Fields]:
    """This closes the workers, so that all their events have arrived."""
    for worker in workers:
        worker.close()
    return [event for worker in workers for event in started(worker.events_so_far())]


@needs("throttle")
class ThrottleTest(JobScenario):
    def job(self, per_second: float, name: str | None = None, **arg: Any) -> dict[str, Any]:
        return {"throttle": [{"name": self.name if name is None else name, "per_second": per_second}], "n": 1, **arg}

    def await_waiting(self, actor_id: object) -> None:
        self.await_status(actor_id, "last_error", f'waiting for the rate limit "{self.name}"')

    def submit(self, jobs: Sequence[object], per_second: float) -> None:
        """Returns once each job has run, or has booked its place."""

        def has_asked(job: object) -> bool:
            status = self.call("status", job)
            return bool(status["idle"]) or "rate limit" in (status["last_error"] or "")

        for tell in [self.send("tell", job, method="run", arg=self.job(per_second)) for job in jobs]:
            tell.result()
        node.wait_until("the jobs have asked the limiter", lambda: all(map(has_asked, jobs)))

    def assert_all_run(self, jobs: Sequence[object]) -> None:
        node.wait_until("the jobs have run", lambda: all(self.call("status", job)["idle"] for job in jobs), PATIENCE)
        for job in jobs:
            self.assert_ends_with(job, 1)

    def test_the_rate_holds_across_two_workers_and_through_retries(self) -> None:
        # Enough jobs that each worker gets some.
        jobs, rate = range(24), 25
        workers = [self.host(driver, retry={**QUICK_RETRIES, "max_attempts": 2}) for driver in (self.sdk, self.peer)]
        self.block()
        since_ms = now_ms()
        for tell in [self.send("tell", job, method="run", arg=self.job(rate, outage=self.name)) for job in jobs]:
            tell.result()
        for job in jobs:
            self.assertEqual(self.call("wait_idle", job)["dead_letter_count"], 1)
        first, second = map(starts_of, workers)
        self.assertTrue(first and second)
        self.assertCountEqual([(event["actor"], event["attempt"]) for event in first + second],
                              [(self.actor(job), attempt) for job in jobs for attempt in (1, 2)])
        assert_within_rate([event["at_ms"] for event in first + second], since_ms, rate)

    def test_a_waiting_job_uses_no_attempt_and_no_place_and_can_be_cancelled(self) -> None:
        self.host(self.peer, concurrency=1, retry=ONE_ATTEMPT)
        self.ask("first", "run", arg=self.job(RARELY))
        self.tell("a", "run", self.job(RARELY))
        self.await_waiting("a")
        self.assertEqual(self.ask("b", "run", arg=self.job(RARELY, name=self.name + "/other")), 1)
        self.assert_status(self.call("status", "a"), exists=True, queued=1, attempt=1)
        self.assertEqual(self.describe("a").inbox.failures, 0)
        self.assertTrue(self.call("actor_delete", "a")["deleted"])
        self.assert_absent("a")

    def test_an_ask_cannot_wait(self) -> None:
        self.host(self.peer)
        self.assertEqual(self.ask("a", "run", arg=self.job(RARELY)), 1)
        error = self.assert_fails(self.send_run("a", **self.job(RARELY)), "RESOURCE_EXHAUSTED")
        self.assertIn(self.name, error["message"])
        self.assert_ends_with("a", 1)

    def test_an_invalid_rate_or_name_fails_with_an_error_that_names_the_argument(self) -> None:
        worker = self.host(self.peer)
        for rate in (0, -1, 0.00009, 100_001):
            self.assertRegex(self.send_run("a", **self.job(rate)).error()["message"], "(?i)per_?second")
        for name in ("", "x" * 257, "a\nb"):
            self.assertIn("name", self.send_run("a", **self.job(1, name)).error()["message"])
        for count, rate in enumerate((0.0001, 100_000), start=1):
            self.assertEqual(self.ask("a", "run", arg=self.job(rate, f"{self.name}/{count}")), count)
        self.assertEqual(len(starts_of(worker)), 2)

    def test_a_turn_may_have_only_one_limit(self) -> None:
        worker = self.host(self.peer)
        limits = [{"name": f"{self.name}/{number}", "per_second": 1000} for number in range(2)]
        self.assertRegex(self.send_run("a", throttle=limits).error()["message"], "(?i)throttle")
        self.assertEqual(starts_of(worker), [])

    @slow
    def test_deleted_jobs_hold_up_neither_a_waiting_job_nor_a_new_one(self) -> None:
        """deleted_jobs_hold_limiter, cancelled_bookings"""
        mistaken = range(300)
        self.host(self.peer, retry=ONE_ATTEMPT)
        self.submit(mistaken, per_second=1)
        # Its booking is five minutes ahead.
        self.submit(["waiting"], per_second=1)
        for deletion in [self.send("actor_delete", job) for job in mistaken]:
            deletion.result()
        self.submit(["new"], per_second=1)
        self.assert_all_run(["waiting", "new"])

    @slow
    def test_waiting_jobs_follow_a_raised_rate(self) -> None:
        """raised_rate_ignored"""
        jobs = range(30)
        old = self.host(self.peer, retry=ONE_ATTEMPT)
        self.submit(jobs, per_second=0.02)
        self.assertLess(len(starts_of(old)), 3)
        self.host(self.peer, retry=ONE_ATTEMPT, per_second=50)
        self.assert_all_run(jobs)

    @slow
    def test_jobs_whose_times_have_passed_without_a_worker_do_not_start_in_a_burst(self) -> None:
        jobs, rate = range(20), 10
        worker = self.host(self.peer, retry=ONE_ATTEMPT)
        for tell in [self.send("tell", job, method="run", arg=self.job(rate)) for job in jobs]:
            tell.result()
        worker.event()
        worker.close()
        overdue_ms = now_ms() + 1000 * len(jobs) / rate
        node.wait_until("all bookings have passed", lambda: now_ms() > overdue_ms)
        since_ms = now_ms()
        worker = self.host(self.peer, retry=ONE_ATTEMPT)
        for job in jobs:
            self.assert_ends_with(job, 1)
        assert_within_rate([event["at_ms"] for event in starts_of(worker)], since_ms, rate)


class ThrottledStepTest(WorkflowScenario):
    @needs("throttle")
    def test_steps_keep_to_the_rate_without_using_attempts(self) -> None:
        worker, rate = self.host_flow(self.peer, retry=ONE_ATTEMPT), 10
        since_ms = now_ms()
        self.start(fan(6, "each", throttle=[{"name": self.name, "per_second": rate}]))
        self.assertEqual(self.result(), [["each"] * 6])
        starts = starts_of(worker)
        self.assertEqual([event["attempt"] for event in starts], [1] * 6)
        assert_within_rate([event["at_ms"] for event in starts], since_ms, rate)
