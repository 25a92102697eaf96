"""Lists and scans: ranges, reverse order, snapshots and broken streams."""

import base64
from typing import Any

import grpc
import node
from scenario import Scenario
from scripted_node import STAY_OPEN
from sdk_driver import Command, Driver, Fields
from sdk_profile import SDK, needs

from troupe.kv.v1 import kv_pb2


def keys_of(reply: Fields) -> list[bytes]:
    return [each.bytes("key") for each in reply.list("entries")]


def batch(*keys: bytes, **echo: Any) -> kv_pb2.ScanResponse:
    return kv_pb2.ScanResponse(entries=[{"key": key} for key in keys], **echo)


class ListingScenario(Scenario):
    def write(self, values: dict[bytes, bytes]) -> None:
        writes = [{"key": key, "value": value} for key, value in values.items()]
        for start in range(0, len(writes), 1000):
            request = kv_pb2.BatchWriteRequest(writes=writes[start:start + 1000], not_atomic=True)
            outcomes = self.cluster.nodes[0].kv.BatchWrite(request, timeout=node.DEADLINE).outcomes
            self.assertEqual([each.message for each in outcomes if each.code], [])

    def scan(self, driver: Driver, **options: Any) -> Command:
        return self.open(driver, "scan", **{"prefix": self.key, **options})

    def send_scan(self, driver: Driver, count: int | None = None, **options: Any) -> Command:
        """Asks for the first `count` entries of a new scan, or for all."""
        return driver.send("next", stream=self.scan(driver, **options).id, **({"count": count} if count else {}))


class RangeTest(ListingScenario):
    def assert_agrees_with_a_sorted_list(self, op: str) -> None:
        keys = [self.key + i.to_bytes(2) for i in range(1300)]
        self.write(dict.fromkeys([self.key[:-1], *keys], b""))
        cases = [
            ({}, keys),
            ({"from_key": keys[100], "to_key": keys[1200]}, keys[100:1200]),  # more than a page
            ({"from_key": keys[1290] + b"\0"}, keys[1291:]),
            ({"to_key": keys[9] + b"\0"}, keys[:10]),
            ({"from_key": keys[5], "to_key": keys[5]}, []),
            ({"prefix": b"", "from_key": keys[250], "to_key": keys[260]}, keys[250:260]),
            ({"prefix": keys[256][:-1], "from_key": keys[0], "to_key": keys[-1]}, keys[256:512]),
        ]
        for bounds, expected in cases:
            for reverse in (False, True):
                with self.subTest(**bounds, reverse=reverse):
                    options = {"prefix": self.key, **bounds, "reverse": reverse}
                    command = self.sdk.send("list", **options) if op == "list" else self.send_scan(self.sdk, **options)
                    self.assertEqual(keys_of(command.result()), sorted(expected, reverse=reverse))

    def test_a_list_has_the_keys_of_a_range_in_either_order(self) -> None:
        self.assert_agrees_with_a_sorted_list("list")

    @needs("scan")
    def test_a_scan_has_the_keys_of_a_range_in_either_order(self) -> None:
        self.assert_agrees_with_a_sorted_list("scan")


@needs("scan")
class BrokenScanTest(ListingScenario):
    """The connection breaks before the value MARKED arrives. The driver has another node to go to."""

    MARKED = b"###" * 60

    def fill(self, count: int, marked: int) -> list[bytes]:
        keys = [b"%s%04d" % (self.key, i) for i in range(count)]
        self.write({**dict.fromkeys(keys, bytes(len(self.MARKED))), keys[marked]: self.MARKED})
        return keys

    def scan_and_break(self, before: int, **options: Any) -> tuple[list[bytes], Command]:
        """Returns the keys that were taken before the break, and the command that takes the rest."""
        proxy, driver = self.through_proxy(SDK.endpoint(self.cluster.nodes[1]))
        marker = self.MARKED[:12]
        proxy.hold_replies_at(marker if SDK.transport == "grpc" else base64.b64encode(marker))
        scan = self.scan(driver, **options)
        taken = keys_of(driver.call("next", stream=scan.id, count=before)) if before else []
        rest = driver.send("next", stream=scan.id)
        self.assertTrue(proxy.holding.wait(node.DEADLINE))
        proxy.drop_replies()
        proxy.close()
        return taken, rest

    def test_a_scan_resumes_without_missing_or_repeating_a_key(self) -> None:
        keys = self.fill(3200, marked=1600)
        for reverse in (False, True):
            with self.subTest(reverse=reverse):
                taken, rest = self.scan_and_break(10, from_key=keys[5], to_key=keys[-5], reverse=reverse)
                self.assertEqual(taken + keys_of(rest.result()), sorted(keys[5:-5], reverse=reverse))

    def test_a_snapshot_scan_that_has_given_entries_is_aborted(self) -> None:
        keys = self.fill(1700, marked=1600)
        taken, rest = self.scan_and_break(10, snapshot=True)
        self.assertEqual(taken, keys[:10])
        self.assert_fails(rest, "ABORTED")

    def test_a_snapshot_scan_that_has_given_nothing_starts_again(self) -> None:
        keys = self.fill(10, marked=0)
        _, rest = self.scan_and_break(0, snapshot=True)
        self.assertEqual(keys_of(rest.result()), keys)


@needs("scan")
class ScanEndTest(ListingScenario):
    def test_a_scan_resumes_when_the_node_aborts_it(self) -> None:
        echo, aborted = {"range": {"reverse": True}}, grpc.StatusCode.ABORTED
        scripted, driver = self.scripted([batch(b"c", **echo), batch(**echo), STAY_OPEN], [aborted],
                                         [batch(**echo), batch(b"b", b"a", **echo)])
        scan = self.scan(driver, reverse=True)
        self.assertEqual(keys_of(driver.call("next", stream=scan.id, count=1)), [b"c"])
        scripted.end_open_call(aborted)
        self.assertEqual(keys_of(driver.call("next", stream=scan.id)), [b"b", b"a"])
        self.assertEqual([each.after for each in scripted.requests], [b"", b"c", b"c"])

    def test_a_snapshot_scan_never_moves_to_another_snapshot_after_an_entry(self) -> None:
        aborted = grpc.StatusCode.ABORTED
        scripted, driver = self.scripted([batch(snapshot=True), aborted], [batch(b"a", snapshot=True), STAY_OPEN],
                                         [batch(b"b", snapshot=True)])
        scan = self.scan(driver, snapshot=True)
        self.assertEqual(keys_of(driver.call("next", stream=scan.id, count=1)), [b"a"])
        scripted.end_open_call(aborted)
        self.assert_fails(driver.send("next", stream=scan.id), "ABORTED")
        self.assertEqual(len(scripted.requests), 2)

    def test_a_final_error_is_not_taken_for_the_end(self) -> None:
        scripted, driver = self.scripted([batch(b"a"), STAY_OPEN])
        scan = self.scan(driver)
        driver.call("next", stream=scan.id, count=1)
        scripted.end_open_call(grpc.StatusCode.PERMISSION_DENIED)
        self.assert_fails(driver.send("next", stream=scan.id), "PERMISSION_DENIED")

    def test_leaving_a_scan_cancels_its_stream(self) -> None:
        scripted, driver = self.scripted([batch(b"a", b"b"), STAY_OPEN])
        scan = self.scan(driver)
        driver.call("next", stream=scan.id, count=1)
        scan.close()
        self.assertTrue(scripted.cancelled.wait(node.DEADLINE))
