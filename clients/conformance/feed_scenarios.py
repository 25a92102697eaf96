"""Feeds, through which the cluster delivers a topic's records to the actors of their subjects."""

import json
import os
import shutil
import subprocess
from typing import Any

import node
from job_scenarios import HOUR_MS, JobScenario
from scenario import run_cli
from sdk_driver import Command, Fields
from sdk_profile import SDK, needs, slow
from throttle_scenarios import starts_of
from workflow_cancel_scenarios import HOURLY_RETRIES
from workflow_scenarios import QUICK_RETRIES


def record(subject: str, **arg: Any) -> dict[str, Any]:
    """A record for `run` that adds 1."""
    return {"subject": subject, "data": json.dumps({"n": 1, **arg}).encode()}


def nodes_with_shards(asked: node.Node) -> int:
    """0 while shards still move."""
    if not asked.cluster.GetStatus(node.cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).balanced:
        return 0
    shards = asked.cluster.GetShardMap(node.cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
    return len({name for shard in shards for name in shard.copies})


@needs("feed")
class FeedScenario(JobScenario):
    def feed(self, **changes: str) -> Command:
        usual = {"topic": self.name, "consumer": "c", "to": self.name, "method": "run"}
        return self.sdk.send("feed", **usual | changes)

    def feeds(self) -> list[Fields]:
        return self.sdk.call("feeds", topic=self.name).list("feeds")

    def append(self, *records: dict[str, Any]) -> int:
        return self.sdk.call("append", topic=self.name, messages=records).int64("sequence")


class FeedTest(FeedScenario):
    def setUp(self) -> None:
        super().setUp()
        self.sdk.call("topic_create", topic=self.name, max_messages=10_000)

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


class FeedOutageTest(FeedScenario, node.NodeTest):
    """These scenarios have nodes of their own, which they restart, restore or recover."""

    def connect(self, to: node.Node) -> None:
        self.sdk = self.start_driver([SDK.endpoint(to)])

    @slow
    def test_a_large_stuck_inbox_holds_up_no_other_subject_after_a_restart(self) -> None:
        """stuck_subject"""
        # With these flags, a new leader counts at most 20,000 rows of a type in a shard.
        flags, stuck = ("--shards=48", "--memory=256MiB", *SDK.node_flags()), 22_000
        retry = {**HOURLY_RETRIES, "max_duration_ms": 24 * HOUR_MS}
        self.connect(only := self.start_node(*flags))
        self.host(self.sdk, retry=retry)
        self.sdk.call("set", key=self.key, value=b"v")
        self.sdk.call("topic_create", topic=self.name, max_messages=2 * stuck)
        self.feed().result()
        for _ in range(stuck // 100):
            self.append(*[record("stuck", outage=self.name)] * 100)
        self.append(record("free"))
        self.await_status("free", "state", {"count": 1})
        self.await_status("stuck", "queued", stuck)

        self.sdk.kill()
        only.stop()
        self.connect(only.start(*flags))
        self.host(self.sdk, retry=retry)
        self.append(record("free"))
        self.await_status("free", "state", {"count": 2})
        self.assertEqual((self.call("status", "stuck")["queued"], self.feeds()[0]["paused"] or ""), (stuck, ""))

    def deliver(self, tag: str, count: int) -> dict[str, str]:
        """Appends a record, and hosts its actor until that has the count. Returns the message IDs by tag."""
        worker = self.host(self.sdk)
        self.append(record("a", tag=tag))
        self.await_status("a", "state", {"count": count})
        return {event["tag"]: event["id"] for event in starts_of(worker)}

    def test_a_record_that_it_had_not_sent_keeps_its_id_after_a_restore(self) -> None:
        backup, flags = os.path.join(self.directory, "backup"), ("--shards=1", *SDK.node_flags())
        self.connect(original := self.start_node(*flags, name="original"))
        self.sdk.call("topic_create", topic=self.name, max_messages=100)
        self.append(record("a", tag="unsent"))
        # The feed waits, because no worker has declared its type.
        self.feed().result()
        run_cli(original, "backup", backup)
        before = self.deliver("lost", count=2)

        restored = self.start_node(*flags, name="restored")
        run_cli(restored, "restore", backup)
        self.connect(restored)
        after = self.deliver("new", count=2)
        self.assertEqual(after["unsent"], before["unsent"])
        self.assertNotIn(after["new"], before.values())

        # Whoever seeks back wants the records to take effect again.
        run_cli(restored, "topic", "seek", self.name, "c", "oldest")
        self.assertNotIn(self.deliver("last", count=5)["unsent"], after.values())

    @slow
    def test_it_goes_on_after_a_recovery_has_lost_its_request_or_the_reply(self) -> None:
        # With so many, some topic is on n2 while the actor of its feed is elsewhere, and the other way round.
        topics = [f"{self.name}-{number}" for number in range(24)]

        def append_to_each(subject: str, **options: int) -> list[Command]:
            return [self.sdk.send("append", topic=topic, messages=[record(subject)], **options) for topic in topics]

        def feed_one_each(subject: str) -> None:
            for append in append_to_each(subject):
                append.result()
            # A topic repeats a request that has had no reply for a minute.
            node.wait_until(f"each feed has delivered {subject}",
                            lambda: self.call("status", subject)["state"] == {"count": len(topics)}, 60 + node.DEADLINE)

        n1, n2, n3 = nodes = self.start_cluster(flags=["--shards=6", "--replicas=1", *SDK.node_flags()])
        addresses = {each: each.address for each in nodes}

        def restart(*stopped: node.Node) -> None:
            for each in stopped:
                join = [] if each is n1 else ["--join=" + addresses[n1]]
                each.start(*join, *SDK.node_flags(), listen=addresses[each], await_ready=False)
            for each in stopped:
                each.await_ready()

        node.wait_until("each node has shards", lambda: nodes_with_shards(n1) == len(nodes))
        self.connect(n1)
        self.host(self.sdk)
        for topic in topics:
            self.sdk.call("topic_create", topic=topic, max_messages=100)
            self.feed(topic=topic).result()
        feed_one_each("first")

        # Without n3, the topics on n2 get no replies. So they wait for them in the copy of its directory.
        n3.stop()
        for append in append_to_each("unanswered", timeout_ms=3000):
            append.outcome()
        n2.stop()
        older = shutil.copytree(n2.data_dir, n2.data_dir + ".older")
        restart(n2, n3)
        for subject in ("second", "third"):
            feed_one_each(subject)

        self.sdk.kill()
        for each in reversed(nodes):
            each.stop()
        shutil.rmtree(n2.data_dir)
        os.rename(older, n2.data_dir)
        subprocess.run([node.NODE, "recover", "--yes", *(each.data_dir for each in nodes)], capture_output=True,
                       check=True, timeout=node.DEADLINE)
        restart(*nodes)
        self.connect(n1)
        self.host(self.sdk)
        feed_one_each("last")
