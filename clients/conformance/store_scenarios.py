"""Keys, transactions, watches, leases and locks."""

import node
from scenario import MIB, Scenario
from sdk_profile import SDK, needs, slow

INT64_MAX = (1 << 63) - 1


class KeyTest(Scenario):
    def test_keys_and_values_are_arbitrary_bytes(self):
        key, value = self.key + bytes(range(256)), bytes(reversed(range(256)))
        version = self.sdk.call("set", key=key, value=value).int64("version")
        read = self.peer.call("get", key=key)
        self.assertEqual((read.bytes("value"), read.int64("version")), (value, version))
        entries = self.peer.call("list", prefix=key[:-100]).list("entries")
        self.assertEqual([(each.bytes("key"), each.bytes("value")) for each in entries], [(key, value)])

    def test_an_empty_value_differs_from_a_missing_key(self):
        self.sdk.call("set", key=self.key, value=b"")
        self.assertTrue(self.sdk.call("get", key=self.key)["found"])
        self.assertTrue(self.sdk.call("delete", key=self.key)["deleted"])
        self.assertFalse(self.sdk.call("get", key=self.key)["found"])
        self.assertFalse(self.sdk.call("delete", key=self.key)["deleted"])

    def test_numbers_have_64_bits(self):
        for by, total in ((INT64_MAX, INT64_MAX), (-2, INT64_MAX - 2), (-INT64_MAX, -2)):
            self.assertEqual(self.sdk.call("increment", key=self.key, by=str(by)).int64("value"), total)
        self.assert_fails(self.sdk.send("increment", key=self.key, by=str(-INT64_MAX)), "FAILED_PRECONDITION")

    def test_conditions_compare_all_bits_of_a_version(self):
        write = {"key": self.key, "value": b"v"}
        version = self.sdk.call("set", **write, if_absent=True).int64("version")
        self.assert_fails(self.sdk.send("set", **write, if_absent=True), "FAILED_PRECONDITION")
        for bit in (0, 32, 63):
            wrong = str(version ^ 1 << bit)
            self.assert_fails(self.sdk.send("set", **write, if_version=wrong), "FAILED_PRECONDITION")
            self.assert_fails(self.sdk.send("delete", key=self.key, if_version=wrong), "FAILED_PRECONDITION")
        newer = self.sdk.call("set", **write, if_version=str(version)).int64("version")
        self.assertGreater(newer, version)
        self.assertTrue(self.sdk.call("delete", key=self.key, if_version=str(newer))["deleted"])

    def test_sizes_are_accepted_up_to_their_limits(self):
        key, value = self.key.ljust(4096, b"k"), b"v" * MIB
        self.sdk.call("set", key=key, value=value)
        self.assertTrue(self.sdk.call("get", key=key).bytes("value") == value)
        for bad_key, bad_value in ((b"", b""), (key + b"k", b""), (key, value + b"v")):
            self.assert_fails(self.sdk.send("set", key=bad_key, value=bad_value), "INVALID_ARGUMENT")

    def test_a_request_of_any_size_is_invalid_and_not_overload(self):
        self.assert_fails(self.sdk.send("set", key=self.key, value=bytes(17 * MIB)), "INVALID_ARGUMENT", "OUT_OF_RANGE")

    def test_a_list_has_all_pages_in_order(self):
        keys = [b"{%s}%04d" % (self.key, i) for i in range(1100)]
        for part in (keys[600:], keys[:600]):
            if SDK.has("txn"):
                puts = [{"op": "put", "key": key, "value": b""} for key in part]
                self.sdk.call("txn", compare=[], success=puts, failure=[])
            else:
                for write in [self.sdk.send("set", key=key, value=b"") for key in part]:
                    write.result()
        entries = self.sdk.call("list", prefix=b"{%s}" % self.key).list("entries")
        self.assertEqual([each.bytes("key") for each in entries], keys)

    def test_more_concurrent_writes_than_the_request_id_window_all_count(self):
        writes = [self.sdk.send("increment", key=self.key, by="1") for _ in range(1100)]
        self.assertEqual(sorted(each.result().int64("value") for each in writes), list(range(1, 1101)))


class CoordinationTest(Scenario):
    @needs("txn")
    def test_a_transaction_runs_one_of_its_branches(self):
        a, b, c = (b"{%s}%c" % (self.key, letter) for letter in b"abc")
        version = self.sdk.call("set", key=a, value=b"old")["version"]
        txn = {
            "compare": [{"key": a, "version": version}, {"key": b, "version": "0"}],
            "success": [{"op": "delete", "key": a}, {"op": "put", "key": b, "value": b"\xff"},
                        {"op": "increment", "key": c, "by": str(INT64_MAX)}],
            "failure": [{"op": "get", "key": b}],
        }
        first, second = self.sdk.call("txn", **txn), self.sdk.call("txn", **txn)
        self.assertTrue(first["succeeded"])
        self.assertEqual(first["results"][2].bytes("value"), b"%d" % INT64_MAX)
        self.assertFalse(second["succeeded"])
        self.assertEqual([each.bytes("value") for each in second["results"]], [b"\xff"])
        self.assertFalse(self.sdk.call("get", key=a)["found"])

    @needs("watch")
    def test_a_watch_has_the_initial_state_and_each_change(self):
        prefix = b"{%s}" % self.key
        key = prefix + b"\x00\xff"
        self.peer.call("set", key=key, value=b"1")
        watch = self.watch(self.sdk, prefix, prefix=True, initial=True)
        events = [watch.event()]
        version = self.peer.call("set", key=key, value=b"2").int64("version")
        self.peer.call("delete", key=key)
        self.peer.call("set", key=key, value=b"3", ttl_ms=50)
        events += [watch.event() for _ in range(4)]
        self.assertEqual([(each["type"], each.bytes("value")) for each in events],
                         [("PUT", b"1"), ("PUT", b"2"), ("DELETE", b""), ("PUT", b"3"), ("EXPIRE", b"")])
        self.assertEqual({each.bytes("key") for each in events}, {key})
        self.assertEqual(events[1].int64("version"), version)

    @slow
    @needs("watch")
    def test_the_cursor_of_a_quiet_watch_stays_usable(self) -> None:
        quiet, busy = b"{%s}quiet" % self.key, b"{%s}busy" % self.key
        watch = self.watch(self.sdk, quiet)
        for _ in range(12):  # more than the shard keeps for cursors
            self.peer.call("set", key=busy, value=bytes(MIB))

        def cursor() -> str:
            self.peer.call("set", key=busy, value=b"")
            return self.sdk.call("cursor", stream=watch.id)["cursor"]

        stale = cursor()
        node.wait_until("the cursor advances", lambda: cursor() != stale)
        saved = cursor()
        watch.close()
        self.peer.call("set", key=quiet, value=b"missed")
        resumed = self.open(self.sdk, "watch", key=quiet, prefix=False, initial=False, cursor=saved)
        self.assertEqual(resumed.event().bytes("value"), b"missed")

    @needs("locks")
    def test_a_revoked_lease_takes_its_keys_along(self):
        lease = self.sdk.call("grant", ttl_ms=60000)["lease"]
        self.sdk.call("set", key=self.key, value=b"v", lease=lease)
        self.sdk.call("revoke", lease=lease)
        self.assertFalse(self.peer.call("get", key=self.key)["found"])
        self.assert_fails(self.sdk.send("set", key=self.key, value=b"v", lease=lease), "NOT_FOUND")

    @needs("locks")
    def test_a_lock_has_one_holder_and_growing_tokens(self):
        lock = {"name": self.name, "ttl_ms": 60000}
        first = self.sdk.call("lock", **lock).int64("token")
        self.peer.send("lock", **lock, timeout_ms=500).error()
        # This would wait for a minute if the attempt that timed out had kept its place.
        waiting = self.peer.send("lock", **lock)
        self.sdk.call("unlock", name=self.name)
        self.assertGreater(waiting.result().int64("token"), first)
        self.peer.call("unlock", name=self.name)

    @needs("locks")
    def test_a_lock_is_kept_alive_until_its_holder_dies(self):
        holder = self.start_driver(self.cluster.endpoints(2))
        first = holder.call("lock", name=self.name, ttl_ms=2000).int64("token")
        self.sdk.send("lock", name=self.name, ttl_ms=60000, timeout_ms=3000).error()
        holder.kill()
        self.assertGreater(self.sdk.call("lock", name=self.name, ttl_ms=60000).int64("token"), first)
        self.sdk.call("unlock", name=self.name)
