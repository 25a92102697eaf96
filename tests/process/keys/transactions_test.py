"""Transactions across shards, atomic reads, snapshots and range scans on real nodes.

porcupine_test.py and coordination_faults_test.py check them under more faults.
"""

import itertools
import random

import claims
import grpc
import node
import tls_cluster
from bank_workloads import Bank
from coordination_client import DirectClient, FailoverClient, compare, delete, get, increment, put
from coordination_workloads import WorkloadTest
from troupe.kv.v1 import kv_pb2

Code = grpc.StatusCode
MIB = 1 << 20


class Refusals:
    def assert_fails(self, code, says, call, *arguments, **fields):
        with self.assertRaises(grpc.RpcError) as caught:
            call(*arguments, **fields)
        self.assertEqual(caught.exception.code(), code, caught.exception.details())
        self.assertRegex(caught.exception.details(), says)


def contents(client):
    return {key: (entry.value, entry.version) for key, entry in client.entries(b"").items()}


class TransfersTest(WorkloadTest):
    def test_every_atomic_read_and_snapshot_has_the_whole_sum_while_a_node_is_killed(self):
        nodes = self.create_cluster(3, shards=4)
        for each in nodes:
            self.add_channel(each)
        bank = Bank(self, FailoverClient(*self.client_arguments()), tellers=4)
        bank.await_progress()
        nodes[1].kill()
        bank.await_progress()
        self.restart(nodes[1])
        self.await_copies(nodes[0])
        bank.await_progress()
        bank.close()
        self.troupe("verify")


class TransactionLimitsTest(Refusals, WorkloadTest):
    def test_an_oversize_request_names_its_limit_and_changes_nothing(self):
        client = DirectClient(self.add_node("--shards=4").channel)
        large, medium, small = (client.keys_in_shards(name, 3, 3) for name in (b"large", b"medium", b"small"))
        for keys, size in ((large, MIB), (medium, 30 << 10), (small, 1)):
            for key in keys:
                client.set(key, b"1" * size)
        before = contents(client)
        writes = [put(small[0], b"changed"), increment(small[1]), delete(small[2])]
        steps, two_mib = r"1,?000", r"2 MiB|2097152"

        self.assert_fails(Code.INVALID_ARGUMENT, steps, client.txn, *(put(b"%d" % i, b"") for i in range(1001)))
        self.assert_fails(Code.INVALID_ARGUMENT, two_mib, client.txn, *(put(key, bytes(MIB)) for key in small))
        self.assert_fails(Code.INVALID_ARGUMENT, two_mib, client.write_together,
                          [{"key": key, "value": bytes(MIB)} for key in small])
        # No shard exceeds these limits by itself.
        self.assert_fails(Code.OUT_OF_RANGE, r"64 KiB|65536", client.txn, *writes, *map(get, medium))
        self.assert_fails(Code.OUT_OF_RANGE, two_mib, client.txn, compare=[compare(key, value=b"1") for key in large])
        self.assert_fails(Code.OUT_OF_RANGE, two_mib, client.get_together, large)
        self.await_no_locks()
        self.assertEqual(contents(client), before)

        # One shard may have more than its share.
        self.assertEqual([len(each.value) for each in client.get_together([large[0], *small])], [MIB, 1, 1, 1])
        self.assertTrue(client.txn(*writes, compare=[compare(large[0], value=b"1" * MIB)]).succeeded)
        self.assertEqual(len(client.txn(*(put(b"%d" % i, b"") for i in range(1000))).results), 1000)


class RangeScanTest(node.NodeTest):
    # Short keys of these bytes are often prefixes or neighbours of each other.
    BYTES = b"\x00\x01ab\xfe\xff"

    def setUp(self):
        super().setUp()
        self.rng = random.Random(1)
        self.n1 = self.start_node("--shards=4")
        self.stored = {}

    def draw(self, shortest, longest):
        return bytes(self.rng.choices(self.BYTES, k=self.rng.randint(shortest, longest)))

    def write(self, values):
        """Deletes the keys whose value is None."""
        DirectClient(self.n1.channel).write_together([{"key": key, "value": value} for key, value in values.items()])
        self.stored = {key: value for key, value in (self.stored | values).items() if value is not None}

    def write_random_keys(self):
        keys = [self.rng.choice([b"", b"", b"{t}"]) + self.draw(1, 4) for _ in range(400)]
        self.write({key: None if self.rng.random() < 0.3 else self.rng.randbytes(4) for key in keys})

    def expected(self, prefix, bounds):
        return sorted(((key, value) for key, value in self.stored.items()
                       if key.startswith(prefix) and bounds.from_key <= key
                       and (not bounds.to_key or key < bounds.to_key)), reverse=bounds.reverse)

    def listed(self, prefix, bounds, page_size):
        request, found = kv_pb2.ListRequest(prefix=prefix, range=bounds, page_size=page_size), []
        while len(found) <= len(self.stored):
            page = self.n1.kv.List(request, timeout=node.DEADLINE)
            self.assertEqual(page.range, bounds)
            self.assertLessEqual(len(page.entries), page_size)
            found += page.entries
            request.page_token = page.next_page_token
            if not request.page_token:
                break
        return found

    def assert_agrees(self, prefix, bounds, page_size, **scan_fields):
        def pairs(entries):
            return [(each.key, each.value) for each in entries]

        client, expected = DirectClient(self.n1.channel), self.expected(prefix, bounds)
        with self.subTest(prefix=prefix, bounds=bounds, page_size=page_size):
            self.assertEqual(pairs(self.listed(prefix, bounds, page_size)), expected)
            self.assertEqual(pairs(client.scan(prefix=prefix, range=bounds, **scan_fields)), expected)
            if expected:
                last = self.rng.randrange(len(expected))
                self.assertEqual(pairs(client.scan(prefix=prefix, range=bounds, after=expected[last][0])),
                                 expected[last + 1:])

    def test_random_ranges_agree_with_a_sorted_list(self):
        # The restart puts the first keys into table files. The later writes hide some of them.
        self.write_random_keys()
        self.n1.stop()
        self.n1.start()
        self.write_random_keys()
        for _ in range(100):
            tag = self.rng.choice([b"", b"", b"{t}"])
            prefix = tag + self.draw(0, 1)
            low, high = sorted(self.rng.choice([tag, prefix]) + self.draw(1, 3) for _ in range(2))
            bounds = kv_pb2.KeyRange(from_key=self.rng.choice([low, low, b""]), reverse=self.rng.random() < 0.5,
                                     to_key=self.rng.choice([high, high, b""]))
            self.assert_agrees(prefix, bounds, self.rng.choice([3, 20, 1000]))
        self.assert_agrees(b"", kv_pb2.KeyRange(from_key=b"\x01", to_key=b"b", reverse=True), 1, snapshot=True)

    def test_a_range_continues_across_pages_and_messages_that_end_at_their_size(self):
        for i in range(16):
            self.write({b"%02d" % i: self.rng.randbytes(400 << 10)})
        for prefix, reverse in itertools.product((b"", b"0"), (False, True)):
            self.assert_agrees(prefix, kv_pb2.KeyRange(from_key=b"01", to_key=b"15", reverse=reverse), 1000)


class TransactionAccessTest(Refusals, tls_cluster.TlsTest):
    def test_a_role_confines_transactions_atomic_reads_ranges_and_snapshots(self):
        n1 = self.start_tls_node("--shards=4")
        admin = DirectClient(n1.channel)
        bob = DirectClient(self.connect(n1, token=self.add_user(n1, "bob", "--read=app/", "--write=app/")))
        own = sorted(admin.keys_in_shards(b"app/", 4, 4))
        admin.set_many([b"aaa", b"app", b"app0", b"other"])
        writes = [increment(key) for key in own]
        bob.txn(*writes)
        self.assertEqual([each.value for each in bob.get_together(own)], [b"1"] * 4)
        # A range never reaches beyond the prefix.
        wide = {"from_key": b"a", "to_key": b"z"}
        for fields, expected in (({"range": wide}, own), ({"range": {**wide, "reverse": True}}, own[::-1]),
                                 ({"range": {"reverse": True}, "after": b"z"}, own[::-1]), ({"snapshot": True}, own)):
            self.assertEqual([each.key for each in bob.scan(prefix=b"app/", **fields)], expected)
        page = bob.list_page(prefix=b"app/", range=wide)
        self.assertEqual(([each.key for each in page.entries], page.next_page_token), (own, ""))

        def assert_denied(call, *arguments, **fields):
            self.assert_fails(Code.PERMISSION_DENIED, "user bob may not", call, *arguments, **fields)

        before = contents(admin)
        for foreign in (put(b"other", b"changed"), get(b"other"), delete(b"other"), increment(b"new")):
            assert_denied(bob.txn, *writes, foreign)
            assert_denied(bob.txn, *writes, failure=[foreign])
        assert_denied(bob.txn, *writes, compare=[compare(b"other", value=b"v")])
        assert_denied(bob.write_together, [{"key": key, "value": b"changed"} for key in (*own, b"other")])
        assert_denied(bob.get_together, [*own, b"other"])
        for bounds in ({"from_key": b"app/"}, {"from_key": b"app/", "to_key": b"z"}, {"to_key": b"app0"}):
            for call, reverse in itertools.product((bob.list_page, bob.scan), (False, True)):
                assert_denied(call, range={**bounds, "reverse": reverse})
        for prefix in (b"", b"app", b"other"):
            assert_denied(bob.scan, prefix=prefix, snapshot=True)
        self.assertEqual(contents(admin), before)


if __name__ == "__main__":
    claims.main()
