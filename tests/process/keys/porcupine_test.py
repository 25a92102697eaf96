"""Checks histories of real nodes with tests/porcupine. Start it with: ./run gate --only=porcupine

The histories, and the visualization of one that fails, are in bazel-testlogs/tests/process/porcupine_test/test.outputs.
"""

import os
import tempfile
import time
import unittest

import claims
import routed_network
from coordination_client import DirectClient
from coordination_history import Recorder, Registers, key_groups, step
from porcupine_history import BAD_INPUT, CLIENTS, LINEARIZABLE, UNDECIDED, VIOLATION, HistoryTest, check
from sdk_history import SdkRegisters, start_driver


class RealHistoryTest(HistoryTest):
    def start_clients(self):
        groups = key_groups(self.client)
        return [self.start(Registers(number, groups, *self.client_arguments())) for number in range(CLIENTS)]

    def test_the_history_under_faults_is_linearizable(self):
        self.truncate_logs()
        clients = self.start_clients()
        self.inject_faults()
        records = self.finish(clients)
        self.await_no_locks()
        branches = [each["reply"]["succeeded"] for each in records if each["reply"]
                    and each["group"].startswith("spread") and len(each["request"]["compare"]) > 1]
        self.assertEqual(set(branches), {True, False})
        self.assert_verdict(LINEARIZABLE, "faults", records)

    def test_the_history_of_splits_under_faults_is_linearizable(self):
        self.truncate_logs()
        clients = self.start_clients()
        self.inject_faults_during_splits()
        records = self.finish(clients)
        self.await_no_locks()
        self.assert_verdict(LINEARIZABLE, "splits", records)
        self.troupe("verify")

    def test_the_history_of_the_python_sdk_with_listings_is_linearizable(self) -> None:
        self.truncate_logs()
        addresses, groups = [each.address for each in self.nodes], key_groups(self.client)
        # A client with one endpoint sends its listings to that node, and discovers the leaders for its other calls.
        drivers = [*(start_driver(self, [each]) for each in addresses), start_driver(self, addresses, "--sync")]
        clients = [self.start(SdkRegisters(drivers, number, groups, *self.client_arguments()))
                   for number in range(CLIENTS)]
        self.inject_faults_during_splits()
        records = self.finish(clients)
        self.await_no_locks()
        for driver in drivers:
            self.assertGreater(sum(each.listings[driver] for each in clients), 0)
        self.assert_verdict(LINEARIZABLE, "python-sdk", records)

    def test_a_stale_read_from_a_partitioned_follower_is_caught(self):
        key, any_age, recorder = "{planted}key", {"stale": {}}, Recorder(CLIENTS)
        clients = self.start_clients()
        recorder.set(self.client, key, "old")
        leader = self.shards()[self.client.get(key.encode()).shard].leader
        follower = next(each for each in self.nodes if each.name != leader)
        direct = DirectClient(follower.channel)
        self.await_condition("the follower has the key", lambda: direct.get(key.encode(), consistency=any_age))
        self.await_condition("the history has grown", lambda: len(self.acknowledged) > 100)

        self.cut_off(follower)
        recorder.set(self.client, key, "new")
        self.assertEqual(recorder.get(direct, key, consistency=any_age)[0], "old")
        stale_read = recorder.records.pop()
        self.network.heal()
        self.assertEqual(recorder.get(self.client, key)[0], "new")
        self.stop(clients)

        records = recorder.records + [record for each in clients for record in each.recorder.records]
        self.assert_verdict(LINEARIZABLE, "without-stale-read", records)
        self.assert_verdict(VIOLATION, "planted-stale-read", [*records, stale_read])
        with open(os.path.join(self.output_directory("planted-stale-read"), "history.html")) as visualization:
            self.assertIn("get " + key, visualization.read())

    def test_a_read_of_half_a_transaction_is_caught(self):
        a, b = (key.decode() for key in self.client.keys_in_shards(b"planted/", 2, 2))
        recorder = Recorder(0)
        recorder.get(self.client, a)
        recorder.txn(self.client, {}, [step("increment", a, "-1"), step("increment", b, "1")], [])
        recorder.get(self.client, b)
        self.assert_verdict(LINEARIZABLE, "two-reads", recorder.records)
        first, transfer, second = recorder.records
        as_one = {**first, "client": 1, "return": second["return"],
                  "request": {**first["request"], "success": [step("get", a), step("get", b)]},
                  "reply": {"succeeded": True, "results": first["reply"]["results"] + second["reply"]["results"]}}
        self.assert_verdict(VIOLATION, "planted-torn-read", [transfer, as_one])


def record(call, steps, results, succeeded=True, until=None, compare=None):
    """`results` is None for an unknown outcome."""
    return {"group": "t", "client": 0, "call": call, "return": until or call + 1,
            "request": {"compare": compare or {}, "success": steps, "failure": []},
            "reply": None if results is None else {"succeeded": succeeded, "results": results}}


def read(call, key, value):
    return record(call, [step("get", key)], [value])


class CheckerTest(unittest.TestCase):
    def verdict(self, records, **options):
        with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as directory:
            return check(directory, records, **options)[0]

    def test_verdicts(self):
        put_a, put_both = [step("put", "a", "1")], [step("put", "a", "1"), step("put", "b", "1")]
        unknown, slow = record(0, put_a, None), record(0, put_both, ["", ""], until=100)
        add = [step("increment", "a", "2")]
        for name, expected, records in [
            ("an unknown write never happens", LINEARIZABLE, [unknown, read(10, "a", "")]),
            ("an unknown write happens late", LINEARIZABLE, [unknown, read(10, "a", ""), read(20, "a", "1")]),
            ("an unknown write is undone", VIOLATION, [unknown, read(10, "a", "1"), read(20, "a", "")]),
            ("a transaction is atomic", LINEARIZABLE, [slow, read(10, "a", ""), read(20, "b", "1")]),
            ("half a transaction is seen", VIOLATION, [slow, read(10, "a", "1"), read(20, "b", "")]),
            ("two swaps win", VIOLATION, [record(0, put_a, [""], compare={"a": ""})] * 2),
            ("a swap fails without cause", VIOLATION, [record(0, put_a, [], succeeded=False, compare={"a": ""})]),
            ("a missing key is deleted", VIOLATION, [record(0, [step("delete", "a")], ["deleted"])]),
            ("increments add up", LINEARIZABLE, [record(0, add, ["4"]), record(0, add, ["2"]), read(10, "a", "4")]),
            ("an increment is lost", VIOLATION, [record(0, add, ["2"])] * 2),
            ("an unknown increment happens twice", VIOLATION, [record(0, add, None), read(10, "a", "4")]),
            ("an empty history", BAD_INPUT, []),
            ("an unknown op", BAD_INPUT, [record(0, [step("swap", "a")], [""])]),
            ("an unknown field", BAD_INPUT, [{**unknown, "replies": []}]),
        ]:
            with self.subTest(name):
                self.assertEqual(self.verdict(records), expected)

    def test_each_key_of_a_listing_is_a_read_of_its_own(self) -> None:
        keys, recorder = ["t/a", "t/b"], Recorder(0)
        written = {"succeeded": True, "results": ["", ""]}
        before = time.monotonic_ns()
        recorder.add(time.monotonic_ns(), written, [step("put", key, "1") for key in keys])
        after = time.monotonic_ns()
        for name, expected, called, entries in [
            ("it sees half of a concurrent transaction", LINEARIZABLE, before, [("t/b", "1")]),
            ("it sees an acknowledged write", LINEARIZABLE, after, [("t/a", "1"), ("t/b", "1")]),
            ("it lacks an acknowledged key", VIOLATION, after, [("t/b", "1")]),
            ("it has another value", VIOLATION, after, [("t/a", "0"), ("t/b", "1")]),
        ]:
            with self.subTest(name):
                lister = Recorder(1)
                lister.add_listing(called, keys, entries)
                self.assertEqual(self.verdict(recorder.records + lister.records), expected)

    def test_a_timeout_is_a_failure(self):
        concurrent = [record(0, [step("put", str(key), "1")], None) for key in range(40)]
        self.assertEqual(self.verdict([*concurrent, read(10, "a", "never written")], timeout="50ms"), UNDECIDED)


if __name__ == "__main__":
    routed_network.become_router()
    claims.main()
