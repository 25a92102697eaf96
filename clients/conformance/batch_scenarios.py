"""Reads and writes of many keys, each by itself."""

import node
from scenario import MIB, Scenario
from sdk_profile import SDK, needs

from troupe.kv.v1 import kv_pb2


@needs("batches")
class BatchTest(Scenario):
    def keys(self, count: int) -> list[bytes]:
        return [self.key + b"/%04d" % i for i in range(count)]

    def listed(self, prefix: bytes) -> list[bytes]:
        return [each.bytes("key") for each in self.peer.call("list", prefix=prefix).list("entries")]

    def test_results_are_in_the_order_of_the_keys(self) -> None:
        keys = self.keys(1000)
        results = self.sdk.call("batch_write", writes=[{"key": key, "value": key} for key in keys])["results"]
        entries = self.peer.call("batch_get", keys=keys[::-1])["entries"]
        self.assertEqual([(each.bytes("value"), each.int64("version")) for each in entries[::-1]],
                         [(key, result.int64("version")) for key, result in zip(keys, results, strict=True)])

    def test_a_failed_condition_affects_only_its_own_write(self) -> None:
        kept, deleted, empty, missing = keys = self.keys(4)
        version = self.sdk.call("set", key=kept, value=b"old").int64("version")
        self.sdk.call("set", key=deleted, value=b"old")
        writes = [{"key": kept, "value": b"new", "if_version": str(version + 1)}, {"key": deleted},
                  {"key": empty, "value": b""}, {"key": missing, "if_version": "1"}]
        results = self.sdk.call("batch_write", writes=writes)["results"]
        self.assertEqual([each["error"] and each["error"]["code"] for each in results],
                         ["FAILED_PRECONDITION", None, None, "FAILED_PRECONDITION"])
        self.assertTrue(results[1]["deleted"])
        entries = self.sdk.call("batch_get", keys=keys)["entries"]
        self.assertEqual([each.bytes("value") if each["found"] else None for each in entries],
                         [b"old", None, b"", None])

    def test_a_read_has_the_values_that_do_not_fit_into_one_response(self) -> None:
        values = {key: key.ljust(MIB * 3 // 4, b"v") for key in self.keys(5)}
        for key, value in values.items():
            self.cluster.nodes[0].kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE)
        entries = self.sdk.call("batch_get", keys=list(values))["entries"]
        self.assertTrue([each.bytes("value") for each in entries] == list(values.values()))

    def test_a_batch_beyond_the_limits_changes_nothing(self) -> None:
        for keys in (self.keys(1001), [self.key, b""]):
            writes = [{"key": key, "value": b"v"} for key in keys]
            self.assert_fails(self.sdk.send("batch_write", writes=writes), "INVALID_ARGUMENT")
            self.assert_fails(self.sdk.send("batch_get", keys=keys), "INVALID_ARGUMENT")
        self.assertEqual(self.listed(self.key), [])

    def test_a_batch_whose_reply_is_lost_is_applied_once(self) -> None:
        keys = self.keys(8)
        versions = [self.sdk.call("set", key=key, value=b"old")["version"] for key in keys]
        proxy, driver = self.through_proxy(SDK.endpoint(self.cluster.nodes[1]))
        proxy.drop_replies()
        batch = driver.send("batch_write", writes=[{"key": key, "value": b"new", "if_version": version}
                                                   for key, version in zip(keys, versions, strict=True)])
        node.wait_until("the batch is applied",
                        lambda: all(self.sdk.call("get", key=key).bytes("value") == b"new" for key in keys))
        proxy.close()
        self.assertEqual([each["version"] for each in batch.result()["results"]],
                         [self.sdk.call("get", key=key)["version"] for key in keys])

    def test_a_prefix_is_deleted_in_as_many_calls_as_it_takes(self) -> None:
        keys, neighbours = self.keys(2100), [self.key, self.key + b"0"]
        for part in (keys[:1000], keys[1000:2000], keys[2000:] + neighbours):
            self.sdk.call("batch_write", writes=[{"key": key, "value": b""} for key in part])
        for deleted in (len(keys), 0):
            self.assertEqual(self.sdk.call("delete_range", prefix=self.key + b"/").int64("deleted"), deleted)
        self.assertEqual(self.listed(self.key), neighbours)

    def test_an_empty_prefix_is_refused(self) -> None:
        self.sdk.call("set", key=self.key, value=b"")
        self.assert_fails(self.sdk.send("delete_range", prefix=b""), "INVALID_ARGUMENT")
        self.assertEqual(self.listed(self.key), [self.key])
