"""Jobs that hang, outlast their stream, lose their worker or can never commit. None of them harms another."""

import time
from typing import Any

import node
from handler_scenarios import FOREVER_MS
from job_scenarios import HOUR_MS, ONE_ATTEMPT, JobScenario
from request_scenarios import next_step
from scenario import MIB, started
from sdk_driver import Command
from sdk_profile import SDK, slow

from troupe.actor.v1 import host_pb2

SHORT_PAUSES = {"initial_backoff_ms": 10, "max_backoff_ms": 10}


class AbandonedJobTest(JobScenario):
    def host_until_killed(self, **options: Any) -> Command:
        driver = self.start_host_driver(1)
        worker = self.host(driver, **options)
        self.addCleanup(driver.kill)  # instead of draining it
        return worker

    def hang(self, worker: Command, job: str) -> None:
        self.tell(job, "run", {"ms": FOREVER_MS, "stubborn": True, "tag": job})
        self.await_step(worker, "started", job)

    def warnings(self) -> list[str]:
        """Those of `troupe status` about this scenario's type."""
        status = self.cluster.nodes[0].cluster.GetStatus(node.cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
        return [text for text in map(str, status.warnings) if self.name in text]

    def test_a_hung_job_takes_one_place_and_becomes_a_dead_letter(self) -> None:
        worker = self.host_until_killed(concurrency=2, turn_timeout_ms=700, retry={"max_attempts": 3, **SHORT_PAUSES})
        self.hang(worker, "a")
        self.tell("a", "add", 1)
        self.assert_status(self.call("wait_idle", "a"), exists=True, idle=True, state={"count": 1}, dead_letter_count=1)
        self.assertEqual(self.ask("b", "add", arg=1), 1)
        self.assertEqual(started(worker.events_so_far()), [])

    def test_an_abandoned_batch_reports_which_turn_is_running(self) -> None:
        batch = self.invocations([("run", {"ms": FOREVER_MS, "stubborn": True})])
        batch.invocations[0].turns.add(method="add", json="1")
        opened = host_pb2.HostResponse(opened=True)
        scripted, driver = self.scripted([opened, 0.2, batch, 0.03, host_pb2.HostResponse(passivated=[1])])
        driver.call("host", type=self.name, durable=True, schema_version=1, stall=False)
        first, *_ = node.wait_until("a result", lambda: [each for r in list(scripted.requests) for each in r.results])
        # On a busy machine, it may be abandoned before its handler starts.
        self.assertIn((first.more, len(first.turns)), [(True, 0), (False, 1)])

    @slow
    def test_a_job_that_outlasts_its_stream_runs_again_afterwards_as_the_same_attempt(self) -> None:
        proxy, driver = self.through_proxy(SDK.endpoint(self.cluster.nodes[1]))
        worker = self.host(driver, turn_timeout_ms=HOUR_MS, retry=ONE_ATTEMPT)
        self.tell("a", "run", {"ms": 4000, "stubborn": True, "n": 1})
        next_step(worker, "started")
        proxy.close()
        self.assertEqual([(each["step"], each["attempt"]) for each in (worker.event(), worker.event())],
                         [("waited", None), ("started", 1)])
        self.assert_ends_with("a", 1)

    @slow
    def test_a_rolling_restart_starts_no_second_run_and_costs_no_attempt(self) -> None:
        worker, jobs = self.host_until_killed(turn_timeout_ms=HOUR_MS, retry=ONE_ATTEMPT), "abcdefgh"
        for job in jobs:
            self.hang(worker, job)
        # A node comes back with another HTTP port, so a browser needs one that stays.
        for index in (1, 2, 0) if SDK.transport == "grpc" else (1, 2):
            self.cluster.nodes[index].stop()
            self.cluster.restart(index)
        self.cluster.await_balance()
        self.sdk = self.cluster.driver(0)
        self.assertEqual(self.ask("other", "add", arg=1), 1)
        self.assertEqual(started(worker.events_so_far()), [])
        self.assertEqual([self.call("status", job)["attempt"] for job in jobs], [1] * len(jobs))

    @slow
    def test_status_names_a_worker_whose_places_are_all_lost(self) -> None:
        worker = self.host_until_killed(concurrency=2, turn_timeout_ms=HOUR_MS)
        for job in "ab":
            self.hang(worker, job)
        self.tell("good", "add", 1)
        self.assertEqual(self.warnings(), [])
        for job in "ab":
            self.call("actor_delete", job)
        [warning] = node.wait_until("status warns", lambda: self.warnings() or time.sleep(1), 60)
        self.assertRegex(warning, "the worker .* has no usable place")


class BystanderTest(JobScenario):
    @slow
    def test_jobs_still_run_side_by_side_after_two_crashes(self) -> None:
        def await_running(worker: Command, count: int) -> None:
            tags = set()
            while len(tags) < count:
                tags.add(next_step(worker, "started")["tag"])

        jobs, options = [str(i) for i in range(16)], {"concurrency": 16, "turn_timeout_ms": HOUR_MS}
        self.host(self.peer, **options).close()
        self.block()
        for job in jobs:
            self.tell(job, "run", {"hold": self.name, "n": 1, "tag": job})
        for _ in range(2):
            doomed = self.start_host_driver(1)
            await_running(self.host(doomed, **options), len(jobs))
            doomed.kill()
        await_running(self.host(self.peer, **options), len(jobs) // 4)
        self.unblock()
        for job in jobs:
            self.assert_ends_with(job, 1)


class InvalidResultTest(JobScenario):
    def test_a_result_that_cannot_be_committed_has_five_attempts(self) -> None:
        # The reply is no JSON, too large for the node, or too large for the SDK.
        for size in (0, MIB, 2 * MIB):
            self.name += "x"
            worker = self.host(self.peer, retry={"max_attempts": 9, **SHORT_PAUSES})
            self.tell("a", "spoil", size)
            self.assert_status(self.call("wait_idle", "a"), exists=True, idle=True, dead_letter_count=1)
            worker.close()
            self.assertEqual(len(worker.events_so_far()), 5, size)
