"""Transactions and atomic reads whose keys are in several shards."""

import concurrent.futures
import contextlib
import itertools
import threading
from collections.abc import Iterator
from typing import Any

import node
from scenario import MIB, Scenario
from sdk_driver import Fields
from sdk_profile import SDK, needs

from troupe.kv.v1 import kv_pb2


def total(reply: Fields) -> int:
    return sum(int(each.bytes("value")) for each in reply.list("entries"))


@needs("txn")
class TransactionTest(Scenario):
    def setUp(self) -> None:
        super().setUp()
        candidates = kv_pb2.BatchGetRequest(keys=[b"%s/%d" % (self.key, i) for i in range(40)])
        results = self.cluster.nodes[0].kv.BatchGet(candidates, timeout=node.DEADLINE).results
        # Each is in another shard.
        self.keys = list({result.shard: key for key, result in zip(candidates.keys, results, strict=True)}.values())[:3]

    def values(self) -> list[bytes]:
        return [self.peer.call("get", key=key).bytes("value") for key in self.keys]

    def transfer(self, source: bytes, target: bytes) -> dict[str, Any]:
        steps = [{"op": "increment", "key": source, "by": "-1"}, {"op": "increment", "key": target, "by": "1"}]
        return {"compare": [], "success": steps, "failure": []}

    @contextlib.contextmanager
    def transfers(self) -> Iterator[None]:
        """Meanwhile the peer moves amounts between the keys, whose sum is 0."""
        def run() -> None:
            for pair in itertools.cycle(itertools.pairwise([*self.keys, self.keys[0]])):
                self.peer.call("txn", **self.transfer(*pair))
                if done.is_set():
                    return

        for key in self.keys:
            self.sdk.call("set", key=key, value=b"0")
        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as executor:
            running = executor.submit(run)
            try:
                yield
            finally:
                done.set()
                running.result()

    def test_a_transaction_compares_reads_and_writes_keys_of_several_shards(self) -> None:
        a, b, c = self.keys
        version = self.sdk.call("set", key=a, value=b"old")["version"]
        txn = {
            "compare": [{"key": a, "version": version}, {"key": b, "version": "0"}],
            "success": [{"op": "increment", "key": c, "by": "7"}, {"op": "get", "key": a}, {"op": "delete", "key": a},
                        {"op": "put", "key": b, "value": b"new"}],
            "failure": [{"op": "get", "key": b}, {"op": "get", "key": c}],
        }
        first, second = self.sdk.call("txn", **txn), self.sdk.call("txn", **txn)
        self.assertTrue(first["succeeded"])
        self.assertEqual([each.bytes("value") for each in first["results"]], [b"7", b"old", b"", b""])
        self.assertFalse(second["succeeded"])
        self.assertEqual([each.bytes("value") for each in second["results"]], [b"new", b"7"])
        self.assertEqual(self.values(), [b"", b"new", b"7"])

    def test_a_transaction_compares_numbers(self) -> None:
        a, b, _ = self.keys
        txn = {**self.transfer(a, b), "compare": [{"key": a, "above": "9"}, {"key": b, "above": "-1"}]}
        self.sdk.call("set", key=a, value=b"10")
        self.assertTrue(self.sdk.call("txn", **txn)["succeeded"])
        self.assertFalse(self.sdk.call("txn", **txn)["succeeded"])
        self.assertEqual(self.values(), [b"9", b"1", b""])
        self.sdk.call("set", key=a, value=b"no number")
        self.assert_fails(self.sdk.send("txn", **txn), "FAILED_PRECONDITION")

    def test_a_step_that_fails_leaves_all_shards_unchanged(self) -> None:
        a, b, _ = self.keys
        self.sdk.call("set", key=b, value=b"no number")
        self.assert_fails(self.sdk.send("txn", **self.transfer(a, b)), "FAILED_PRECONDITION")
        self.assertEqual(self.values(), [b"", b"no number", b""])
        self.sdk.call("set", key=b, value=b"5")
        self.sdk.call("txn", **self.transfer(a, b))
        self.assertEqual(self.values(), [b"-1", b"6", b""])

    def test_a_transaction_whose_reply_is_lost_takes_effect_once(self) -> None:
        proxy, driver = self.through_proxy(SDK.endpoint(self.cluster.nodes[1]))
        proxy.drop_replies()
        txn = driver.send("txn", **self.transfer(*self.keys[:2]))
        node.wait_until("it has taken effect", lambda: all(self.values()[:2]))
        proxy.close()
        self.assertEqual([each.bytes("value") for each in txn.result()["results"]], [b"-1", b"1"])
        self.assertEqual(self.values(), [b"-1", b"1", b""])

    @needs("locks")
    def test_a_lock_guards_any_keys(self) -> None:
        lock = self.sdk.call("lock", name=self.name, ttl_ms=60000)
        txn = {**self.transfer(*self.keys[:2]), "compare": [{"key": lock["key"], "version": lock["token"]}]}
        self.assertTrue(self.sdk.call("txn", **txn)["succeeded"])
        self.sdk.call("unlock", name=self.name)
        self.assertFalse(self.sdk.call("txn", **txn)["succeeded"])
        self.assertEqual(self.values(), [b"-1", b"1", b""])

    @needs("get_many")
    def test_an_atomic_read_has_a_result_for_each_key_in_order(self) -> None:
        a, b, c = self.keys
        versions = {key: self.peer.call("set", key=key, value=value)["version"] for key, value in ((a, b""), (c, b"c"))}
        entries = self.sdk.call("get_many", keys=[c, b, a])["entries"]
        self.assertEqual([bool(each["found"]) for each in entries], [True, False, True])
        self.assertEqual([(each.bytes("key"), each.bytes("value"), each["version"]) for each in entries[::2]],
                         [(c, b"c", versions[c]), (a, b"", versions[a])])

    @needs("get_many")
    def test_an_atomic_read_beyond_its_limits_fails(self) -> None:
        for key in self.keys:
            self.peer.call("set", key=key, value=bytes(MIB))
        self.assertEqual(len(self.sdk.call("get_many", keys=self.keys[:1])["entries"][0].bytes("value")), MIB)
        self.assert_fails(self.sdk.send("get_many", keys=self.keys), "OUT_OF_RANGE")
        self.assert_fails(self.sdk.send("get_many", keys=[b"%d" % i for i in range(1001)]), "INVALID_ARGUMENT")

    @needs("get_many")
    def test_an_atomic_read_of_no_keys_is_empty(self) -> None:
        self.assertEqual(self.sdk.call("get_many", keys=[]).get("entries", []), [])

    @needs("get_many")
    def test_an_atomic_read_never_sees_half_a_transfer(self) -> None:
        def read() -> bool:
            reply = self.sdk.call("get_many", keys=self.keys)
            self.assertEqual(total(reply), 0, reply)
            states.add(tuple(each["version"] for each in reply["entries"]))
            return len(states) >= 20

        states: set[tuple[str, ...]] = set()
        with self.transfers():
            node.wait_until("the reads have seen many transfers", read)

    @needs("scan")
    def test_a_snapshot_scan_never_sees_half_a_transfer(self) -> None:
        with self.transfers():
            for reverse in (False, True):
                scan = self.open(self.sdk, "scan", prefix=self.key, reverse=reverse, snapshot=True)
                reply = self.sdk.call("next", stream=scan.id)
                self.assertEqual([each.bytes("key") for each in reply["entries"]], sorted(self.keys, reverse=reverse))
                self.assertEqual(total(reply), 0, reply)
