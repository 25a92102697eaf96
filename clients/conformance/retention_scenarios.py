"""How much topics and state pools keep."""

from typing import Any

import node
from scenario import MIB, Scenario
from sdk_driver import Command
from sdk_profile import needs


@needs("retention")
class RetentionTest(Scenario):
    def append(self, *data: bytes) -> Command:
        return self.sdk.send("append", topic=self.name, messages=[{"subject": "", "data": each} for each in data])

    def await_kept(self, *data: bytes) -> None:
        def kept() -> list[bytes]:
            page = self.peer.call("fetch", topic=self.name, consumer="c", filter="", wait_ms=0)
            return [each.bytes("data") for each in page.list("messages")]

        node.wait_until(f"the topic has only {data}", lambda: kept() == list(data))

    def update(self, **limits: Any) -> list[int]:
        reply = self.sdk.call("topic_update", topic=self.name, **limits)
        return [reply[name] or 0 for name in ("max_messages", "max_age_ms", "max_bytes")]

    def test_the_oldest_messages_go_when_the_size_is_reached(self) -> None:
        self.sdk.call("topic_create", topic=self.name, max_messages=0, max_bytes=250)
        messages = [letter * 100 for letter in (b"a", b"b", b"c")]
        for data in messages:
            self.append(data).result()
        self.assert_fails(self.append(bytes(251)), "OUT_OF_RANGE")
        self.await_kept(*messages[1:])

    def test_messages_go_when_their_age_is_reached(self) -> None:
        self.sdk.call("topic_create", topic=self.name, max_messages=0, max_age_ms=1000)
        self.append(b"a").result()
        self.await_kept()

    def test_an_update_changes_only_the_limits_that_it_names(self) -> None:
        self.sdk.call("topic_create", topic=self.name, max_messages=5, max_age_ms=3600_000, max_bytes=1000)
        self.append(b"a", b"b", b"c").result()
        self.assertEqual(self.update(max_messages=2), [2, 3600_000, 1000])
        self.await_kept(b"b", b"c")
        self.assertEqual(self.update(max_age_ms=0), [2, 0, 1000])
        self.assert_fails(self.sdk.send("topic_update", topic=self.name, max_messages=1, max_age_ms=999),
                          "INVALID_ARGUMENT")
        self.assertEqual(self.update(max_bytes=0), [2, 0, 0])
        self.assert_fails(self.sdk.send("topic_update", topic=self.name + "x", max_messages=1), "NOT_FOUND")


class LargePoolTest(Scenario):
    def test_a_read_or_watch_of_more_than_2_mib_fails_and_smaller_paths_work(self) -> None:
        create = {"pool": self.name, "initial": {"parts": {}}}
        self.assert_fails(self.sdk.send("state_create", **create, quota_bytes=64 * MIB + 1),
                          "INVALID_ARGUMENT", "OUT_OF_RANGE")
        self.sdk.call("state_create", **create, quota_bytes=64 * MIB)
        self.addCleanup(self.sdk.call, "state_delete", pool=self.name)
        watch = self.open(self.peer, "state_watch", pool=self.name, path=["parts"])
        self.assertEqual(watch.event()["value"], {})
        part = "x" * (MIB // 4)
        for i in range(9):
            self.sdk.call("state_update", pool=self.name,
                          operations=[{"op": "set", "path": ["parts", str(i)], "value": part}])
        self.assertEqual(next(event for event in iter(watch.event, None) if event["error"])["error"]["code"],
                         "OUT_OF_RANGE")
        self.assert_fails(self.sdk.send("state_get", pool=self.name, path=[]), "OUT_OF_RANGE")
        self.assertTrue(self.sdk.call("state_get", pool=self.name, path=["parts", "8"])["value"] == part)

    def test_the_quota_can_change_to_any_that_holds_the_document(self) -> None:
        def set_quota(quota: int) -> Command:
            return self.sdk.send("state_quota", pool=self.name, quota_bytes=quota)

        def grow() -> Command:
            operation = {"op": "set", "path": ["a"], "value": "x" * 200}
            return self.sdk.send("state_update", pool=self.name, operations=[operation])

        self.assert_fails(set_quota(100), "NOT_FOUND")
        self.sdk.call("state_create", pool=self.name, initial={}, quota_bytes=100)
        self.assert_fails(grow(), "OUT_OF_RANGE")
        self.assertEqual(set_quota(64 * MIB).result()["quota_bytes"], 64 * MIB)
        self.assert_fails(set_quota(64 * MIB + 1), "INVALID_ARGUMENT", "OUT_OF_RANGE")
        grow().result()
        self.assert_fails(set_quota(100), "OUT_OF_RANGE")
        self.assertEqual(set_quota(0).result()["quota_bytes"], MIB // 2)
