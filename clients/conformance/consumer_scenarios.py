"""Concurrent subscriptions, appends with a key, leaving a consumer loop, and listing the keys of a state pool."""

import itertools
from typing import Any

import node
from scenario import MIB, Scenario
from sdk_driver import Command
from sdk_profile import needs, slow


@needs("jobs")
class ConcurrentSubscriptionTest(Scenario):
    """A message's first letter is the last part of its topic."""

    def subscribe_holding(self, *held: str, **options: Any) -> None:
        self.subscription = self.subscribe(self.peer, self.name + ".*", hold=self.name, **options)
        for message in held:
            self.sdk.call("set", key=self.key + message.encode(), value=b"v")
            self.addCleanup(self.release, message)

    def release(self, message: str) -> None:
        self.sdk.call("delete", key=self.key + message.encode())

    def publish(self, *messages: str) -> None:
        for letter, run in itertools.groupby(messages, lambda message: message[0]):
            self.sdk.call("publish", topic=f"{self.name}.{letter}", data=[each.encode() for each in run])

    def steps(self, count: int) -> list[str]:
        """+MESSAGE for each handler that starts, and -MESSAGE for each that ends."""
        events = [self.subscription.event() for _ in range(count)]
        return [("-" if each["done"] else "+") + each.bytes("data").decode() for each in events]

    def test_so_many_handlers_run_at_once_and_no_more(self) -> None:
        self.subscribe_holding("a1", "a2", concurrency=2)
        self.publish("a1", "a2", "a3")
        self.assertCountEqual(self.steps(2), ["+a1", "+a2"])
        self.release("a2")
        self.assertEqual(self.steps(3), ["-a2", "+a3", "-a3"])

    def test_a_topic_keeps_its_order_and_does_not_hold_up_another(self) -> None:
        self.subscribe_holding("a1", concurrency=2, ordered=True)
        self.publish("a1", "a2", "a3")
        self.assertEqual(self.steps(1), ["+a1"])
        self.publish("b1")
        self.assertEqual(self.steps(2), ["+b1", "-b1"])
        self.release("a1")
        self.assertEqual(self.steps(5), ["-a1", "+a2", "-a2", "+a3", "-a3"])

    @slow
    def test_a_drain_finishes_the_running_and_the_waiting_messages_in_order(self) -> None:
        self.subscribe_holding(concurrency=3, ordered=True, ms=20)
        messages = [f"{letter}{i}" for letter in "abcde" for i in range(40)]
        self.publish(*messages)
        self.peer.call("drain", stream=self.subscription.id)
        steps = self.steps(self.subscription.events.qsize())
        self.assertEqual(sorted(steps, key=lambda step: step[1]), [sign + each for each in messages for sign in "+-"])
        self.assertLessEqual(max(itertools.accumulate(1 if step[0] == "+" else -1 for step in steps)), 3)

    @slow
    def test_each_message_is_acknowledged_when_its_own_handler_returns(self) -> None:
        self.subscribe_holding("a1", concurrency=2)
        publish = {"topic": self.name + ".a", "max_attempts": 1}
        held = self.sdk.send("publish_acked", **publish, data=b"a1")
        self.assertEqual(self.steps(1), ["+a1"])
        self.assertEqual(self.sdk.call("publish_acked", **publish, data=b"a2")["acknowledged"], 1)
        self.assertTrue(held.replies.empty())
        self.release("a1")
        self.assertEqual(held.result()["acknowledged"], 1)

    def test_a_bad_concurrency_is_refused(self) -> None:
        subscribe = self.peer.send("subscribe", pattern=self.name, reject=0, concurrency=-1)
        self.assertIn("concurrency", self.assert_fails(subscribe, "INVALID_ARGUMENT")["message"].lower())


@needs("jobs")
class TopicProgressTest(Scenario):
    def setUp(self) -> None:
        super().setUp()
        self.sdk.call("topic_create", topic=self.name, max_messages=0)

    def append(self, *data: bytes, **options: str) -> Command:
        messages = [{"subject": "", "data": each} for each in data]
        return self.sdk.send("append", topic=self.name, messages=messages, **options)

    def unconsumed(self) -> list[bytes]:
        page = self.peer.call("fetch", topic=self.name, consumer="c", filter="", wait_ms=0)
        return [each.bytes("data") for each in page.list("messages")]

    def test_an_append_with_a_key_takes_effect_once_for_all_clients(self) -> None:
        first = self.append(b"a", b"b", idempotency_key="k").result()
        self.append(b"a", idempotency_key="other").result()
        self.sdk = self.peer
        self.assertEqual(self.append(b"a", b"b", idempotency_key="k").result(), first)
        self.assert_fails(self.append(b"c", idempotency_key="k"), "ALREADY_EXISTS")
        self.assert_fails(self.append(b"d", idempotency_key="k" * 257), "INVALID_ARGUMENT", "OUT_OF_RANGE")
        self.assertEqual(self.unconsumed(), [b"a", b"b", b"a"])

    def test_a_new_consumer_has_a_cursor_before_it_has_handled_a_record(self) -> None:
        topic, message = self.name + ".short", {"subject": "", "data": b"x"}
        self.sdk.call("topic_create", topic=topic, max_messages=1)
        self.sdk.call("append", topic=topic, messages=[message])
        self.sdk.call("take", topic=topic, consumer="c", count=0)
        self.sdk.call("append", topic=topic, messages=[message] * 2)
        # Without a cursor, the fetch would begin at the oldest record and skip nothing.
        self.assertEqual(self.peer.call("fetch", topic=topic, consumer="c", filter="", wait_ms=0).int64("skipped"), 2)

    def test_leaving_a_loop_commits_what_was_handled_and_no_more(self) -> None:
        data = [b"%d" % i for i in range(10)]
        self.append(*data).result()
        handled = 0
        for count, fail in ((0, False), (3, False), (0, True), (2, True), (4, False)):
            taken = self.sdk.call("take", topic=self.name, consumer="c", count=count, fail=fail)
            self.assertEqual(taken.list("sequences"), [str(handled + 1 + i) for i in range(count)])
            handled += count
            node.wait_until(f"{handled} are committed", lambda rest=data[handled:]: self.unconsumed() == rest)


@needs("jobs")
class StateKeysTest(Scenario):
    def keys(self, *path: str) -> Command:
        return self.sdk.send("state_keys", pool=self.name, path=path)

    def test_only_an_object_has_keys(self) -> None:
        self.assert_fails(self.keys(), "NOT_FOUND")
        self.sdk.call("state_create", pool=self.name, initial={"a.b": {"é": {"x": 1}, "7": 2}, "n": [1]}, quota_bytes=0)
        self.assertCountEqual(self.keys().result()["keys"], ["a.b", "n"])
        self.assertCountEqual(self.keys("a.b").result()["keys"], ["é", "7"])
        self.assertEqual(self.keys("missing").result().list("keys"), [])
        self.assert_fails(self.keys("n"), "FAILED_PRECONDITION")

    @slow
    def test_an_object_that_is_too_large_to_read_is_listed_in_pages(self) -> None:
        self.sdk.call("state_create", pool=self.name, initial={}, quota_bytes=64 * MIB)
        self.addCleanup(self.sdk.call, "state_delete", pool=self.name)
        names = [f"{i:04}" for i in range(2500)]
        for first in range(0, len(names), 50):
            self.sdk.call("state_update", pool=self.name, operations=[
                {"op": "set", "path": ["players", name], "value": "x" * 1000} for name in names[first:first + 50]])
        self.assert_fails(self.sdk.send("state_get", pool=self.name, path=["players"]), "OUT_OF_RANGE")
        self.assertCountEqual(self.keys("players").result()["keys"], names)
