"""Feeds, through which the cluster delivers a topic's records to the actors of their subjects."""

import json
from typing import Any

import node
from job_scenarios import HOUR_MS, JobScenario
from sdk_driver import Command, Fields
from sdk_profile import needs, slow
from throttle_scenarios import starts_of
from workflow_scenarios import QUICK_RETRIES


def record(subject: str, **arg: Any) -> dict[str, Any]:
    """A record for `run` that adds 1."""
    return {"subject": subject, "data": json.dumps({"n": 1, **arg}).encode()}


@needs("feed")
class FeedTest(JobScenario):
    def setUp(self) -> None:
        super().setUp()
        self.sdk.call("topic_create", topic=self.name, max_messages=10_000)

    def feed(self, **changes: str) -> Command:
        usual = {"topic": self.name, "consumer": "c", "to": self.name, "method": "run"}
        return self.sdk.send("feed", **usual | changes)

    def feeds(self) -> list[Fields]:
        return self.sdk.call("feeds", topic=self.name).list("feeds")

    def append(self, *records: dict[str, Any]) -> int:
        return self.sdk.call("append", topic=self.name, messages=records).int64("sequence")

    def test_each_record_reaches_the_actor_of_its_subject_once_and_in_order(self) -> None:
        workers = [self.host(driver) for driver in (self.sdk, self.peer)]
        subjects, numbers = ("a", "b", "eu.created"), range(20)
        records = [record(subject, tag=str(number)) for number in numbers for subject in subjects]
        self.append(*records[:30])
        self.feed().result()
        self.append(*records[30:])
        for subject in subjects:
            self.await_status(subject, "state", {"count": len(numbers)})
        # An actor may move between the workers.
        starts = sorted(starts_of(*workers), key=lambda event: event["at_ms"])
        for subject in subjects:
            self.assertEqual([int(event["tag"]) for event in starts if event["actor"] == self.actor(subject)],
                             list(numbers))

    def test_a_bad_record_is_a_dead_letter_and_one_without_a_subject_has_a_fixed_actor(self) -> None:
        self.host(self.peer, retry=QUICK_RETRIES)
        self.feed().result()
        self.append({"subject": "a", "data": b"{not json"}, {"subject": "a", "data": b"\xff"}, record("a"), record(""))
        self.assertEqual(self.await_status("a", "state", {"count": 1})["dead_letter_count"], 2)
        self.await_status("_", "state", {"count": 1})

    def test_a_stuck_subject_holds_up_no_other(self) -> None:
        self.host(self.peer, retry={**QUICK_RETRIES, "max_duration_ms": HOUR_MS}, inbox_capacity=5)
        self.feed().result()
        self.block()
        self.append(record("stuck", outage=self.name), *[record("stuck")] * 49, record("free"))
        self.await_status("free", "state", {"count": 1})
        self.append(record("free"))
        self.await_status("free", "state", {"count": 2})
        self.assertIsNone(self.call("status", "stuck")["state"])
        self.unblock()
        self.await_status("stuck", "state", {"count": 50})

    def test_creating_it_again_changes_nothing_and_another_target_is_refused(self) -> None:
        self.host(self.peer)
        self.assertEqual(self.feeds(), [])
        self.append(record("a"))
        self.assertTrue(self.feed().result()["created"])
        self.await_status("a", "state", {"count": 1})
        self.assertFalse(self.feed().result()["created"])
        self.assert_fails(self.feed(method="add"), "ALREADY_EXISTS")
        self.assert_fails(self.feed(topic=self.name + "none"), "NOT_FOUND")
        self.assertEqual([(feed["consumer"], feed["to"], feed["method"]) for feed in self.feeds()],
                         [("c", self.name, "run")])
        self.append(record("a", n=10))
        self.await_status("a", "state", {"count": 11})

    def test_it_takes_over_at_the_cursor_of_an_existing_consumer(self) -> None:
        self.host(self.peer)
        handled = self.append(record("a", n=100))
        self.sdk.call("commit", topic=self.name, consumer="c", next=str(handled + 1))
        self.append(record("a"))
        self.assertTrue(self.feed().result()["created"])
        self.await_status("a", "state", {"count": 1})

    @slow
    def test_it_waits_for_an_unknown_type_and_says_so(self) -> None:
        self.append(record("a"))
        self.feed().result()
        self.assertIn(self.name, node.wait_until("the feed is paused", lambda: self.feeds()[0]["paused"]))
        self.host(self.peer)
        self.await_status("a", "state", {"count": 1})
        node.wait_until("the feed is not paused", lambda: not self.feeds()[0]["paused"])
