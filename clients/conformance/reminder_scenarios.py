"""When a reminder's tick runs: after the reminder is set again, and among other messages."""

import time

import node
from job_scenarios import HOUR_MS, ONE_ATTEMPT, JobScenario
from request_scenarios import next_step
from sdk_profile import slow


class AcceptedTickTest(JobScenario):
    def test_replayed_ticks_run_although_their_reminder_is_set_again(self) -> None:
        worker = self.host(self.peer, retry=ONE_ATTEMPT)
        self.block()
        for count in (1, 2, 3):
            self.ask("a", "remind", arg={"ms": 1, "method": "run", "arg": {"outage": self.name, "n": 1}})
            self.await_status("a", "dead_letter_count", count)
        worker.close()
        self.unblock()
        self.tell("a", "remind", {"ms": HOUR_MS, "n": 100})
        self.assertEqual(self.call("replay", "a")["count"], 3)
        self.host(self.peer)
        self.assert_ends_with("a", 3)

    @slow
    def test_setting_an_unchanged_cron_schedule_keeps_the_waiting_tick(self) -> None:
        worker = self.host(self.peer)
        self.block()
        schedule = {"cron": "* * * * *", "method": "run", "arg": {"outage": self.name, "later_ms": 200, "n": 1}}
        self.ask("a", "remind", arg=schedule)
        node.wait_until("the next minute begins", worker.events.qsize, 60 + node.DEADLINE)
        self.ask("a", "remind", arg=schedule)
        self.unblock()
        self.assert_ends_with("a", 1)


class DeadlineTest(JobScenario):
    def test_without_a_worker_a_reminder_runs_between_earlier_and_later_tells(self) -> None:
        # A busy machine needs longer to stop the worker and to send the first tell.
        for ms in (1500, 6000, 24_000):
            self.name += "x"
            worker = self.host(self.peer)
            began = time.monotonic()
            self.ask("a", "remind", arg={"ms": ms, "method": "run", "arg": {"tag": "deadline"}})
            worker.close()
            self.tell("a", "run", {"tag": "early"})
            if time.monotonic() - began < ms / 2000:
                break
        time.sleep(ms / 1000)
        self.tell("a", "run", {"tag": "late"})
        worker = self.host(self.peer)
        self.assertEqual([next_step(worker, "started")["tag"] for _ in range(3)], ["early", "deadline", "late"])
