"""Transactions, range deletes, leases, locks and watches on three nodes, checked against the comments in the protos.

The cases share one cluster, and each has keys of its own. Faults are in coordination_faults_test.py.
"""

import concurrent.futures
import itertools
import os
import time
import unittest

import claims
import grpc
import node
from coordination_client import (
    DirectClient,
    Event,
    Txn,
    compare,
    delete,
    get,
    increment,
    new_request_id,
    open_watch,
    put,
)
from scale_cluster import ScaleTest
from troupe.kv.v1 import kv_pb2

Code = grpc.StatusCode
Relation = Txn.Compare
SHARDS = 4
MIB = 1 << 20
LONG_WAIT_MS = 25_000

cluster = ScaleTest()


def setUpModule():
    unittest.addModuleCleanup(cluster.doCleanups)
    cluster.setUp()
    cluster.create_cluster(3, shards=SHARDS)


def tearDownModule():
    cluster.troupe("verify")


def numbered(prefix, count):
    return [prefix + b"%04d" % i for i in range(count)]


class SharedClusterTest(unittest.TestCase):
    def setUp(self):
        self.n1, self.n2, self.n3 = (DirectClient(each.channel) for each in cluster.nodes)

    def circumstances(self):
        return cluster.circumstances()

    def assert_fails(self, code, call, *arguments, says="", **fields):
        with self.assertRaises(grpc.RpcError) as caught:
            call(*arguments, **fields)
        self.assertEqual(caught.exception.code(), code, caught.exception.details())
        self.assertIn(says, caught.exception.details())

    def assert_invalid(self, call, *arguments, **fields):
        self.assert_fails(Code.INVALID_ARGUMENT, call, *arguments, **fields)

    def in_background(self, call, *arguments, **fields):
        pool = concurrent.futures.ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown)
        return pool.submit(call, *arguments, **fields)


class TxnTest(SharedClusterTest):
    def test_one_branch_runs_in_order(self):
        a, b, n = b"{branch}a", b"{branch}b", b"{branch}n"
        branches = {"compare": [compare(a, version=0), compare(b, version=0)], "failure": [get(a), delete(a), get(a)]}
        steps = [get(a), put(a, b"1"), get(a), increment(n, 5), increment(n, -7), delete(b)]
        first = self.n1.txn(*steps, **branches)
        self.assertTrue(first.succeeded)
        self.assertEqual([(each.exists, each.value, each.deleted) for each in first.results],
                         [(False, b"", 0), (False, b"", 0), (True, b"1", 0), (False, b"5", 0), (False, b"-2", 0),
                          (False, b"", 0)])
        stored = self.n2.get(a)
        self.assertEqual({first.results[1].version, first.results[2].version}, {stored.version})
        self.assertEqual((first.shard, first.revision), (stored.shard, stored.revision))

        second = self.n3.txn(*steps, **branches)
        self.assertFalse(second.succeeded)
        self.assertEqual([(each.exists, each.deleted) for each in second.results], [(True, 0), (False, 1), (False, 0)])
        self.assertEqual({key: entry.value for key, entry in self.n1.entries(b"{branch}").items()}, {n: b"-2"})

    def test_relations(self):
        key, missing = b"{relation}key", b"{relation}missing"
        version = self.n1.set(key, b"m").version
        above, equal, below = ({Relation.GREATER, Relation.NOT_EQUAL}, {Relation.EQUAL},
                               {Relation.LESS, Relation.NOT_EQUAL})
        for name, target, expected in [
            (key, {"version": version - 1}, above), (key, {"version": version}, equal),
            (key, {"version": version + 1}, below), (key, {"value": b""}, above), (key, {"value": b"m"}, equal),
            (key, {"value": b"m\0"}, below), (key, {"value": b"\xff"}, below), (missing, {"version": 0}, equal),
            (missing, {"version": 1}, below), (missing, {"value": b""}, set()), (missing, {"value": b"m"}, set()),
        ]:
            with self.subTest(key=name, **target):
                self.assertEqual({relation for relation in Relation.Relation.values()
                                  if self.n2.txn(compare=[compare(name, relation, **target)]).succeeded}, expected)

    def test_keys_may_be_in_any_shards(self):
        a, b, c = self.n1.keys_in_shards(b"anywhere", 3, 3)
        branches = {"compare": [compare(c, version=0)], "failure": [delete(a), get(b)]}
        first = self.n1.txn(put(a, b"1"), increment(b, 2), get(a), **branches)
        self.assertEqual((first.succeeded, [each.value for each in first.results]), (True, [b"", b"2", b"1"]))
        for key, result in zip((a, b), first.results[:2], strict=True):
            stored = self.n2.get(key)
            self.assertEqual((result.shard, result.version), (stored.shard, stored.version))
            self.assertTrue(stored.version <= result.revision <= stored.revision, (result, stored))
        self.n2.set(c)
        second = self.n3.txn(put(a, b"3"), **branches)
        self.assertEqual((second.succeeded, second.results[0].deleted, second.results[1].value), (False, 1, b"2"))
        self.assertIsNone(self.n1.get(a))

    def test_a_prefix_delete_needs_one_tag(self):
        self.assert_invalid(self.n1.txn, put(b"{other}a", b"v"), delete(b"{tag}", prefix=True), says="{tag}")
        self.assertIsNone(self.n1.get(b"{other}a"))
        self.assert_invalid(self.n1.txn, delete(b"{ta", prefix=True), says="DeleteRange")

    def test_malformed_and_oversized_requests_are_rejected(self):
        key = b"{bad}key"
        for name, fields in {
            "no steps": {},
            "an empty operation": {"success": [Txn.Operation()]},
            "no target": {"compare": [compare(key)]},
            "an unknown relation": {"compare": [compare(key, 9, version=0)]},
            "an empty key": {"success": [get(b"")]},
            "a long key": {"success": [get(key.ljust(4097))]},
            "a large value": {"success": [put(key, bytes(MIB + 1))]},
            "too many bytes": {"success": [put(key, bytes(MIB))], "failure": [put(key, bytes(MIB))]},
            "too many steps": {"success": [put(key, b"v")] * 1000, "failure": [get(key)]},
            "a TTL and a lease": {"success": [put(key, b"v", ttl_ms=1000, lease=1)]},
            "too many leases": {"success": [put(key, b"v", lease=lease) for lease in range(1, 18)]},
            "a short client ID": {"success": [get(key)], "request_id": kv_pb2.RequestId(client=b"x", sequence=1)},
        }.items():
            with self.subTest(name):
                self.assert_invalid(self.n1.txn, *fields.pop("success", []), **fields)
        self.assertIsNone(self.n1.get(key))
        self.assertEqual(self.n1.txn(*[increment(key)] * 1000).results[-1].value, b"1000")

    def test_a_rejected_transaction_writes_nothing(self):
        large, small, mark = b"{undo}large", b"{undo}small", b"{undo}mark"
        self.n1.txn(put(large, bytes(64 << 10)), put(small, b"x"))
        self.assertEqual(len(self.n2.txn(get(large)).results[0].value), 64 << 10)
        before = self.n1.get(small)
        self.assert_fails(Code.OUT_OF_RANGE, self.n2.txn, put(mark, b"v"), get(large), get(small))
        self.assert_fails(Code.FAILED_PRECONDITION, self.n2.txn, put(mark, b"v"), increment(small))
        self.assert_fails(Code.FAILED_PRECONDITION, self.n2.txn, increment(mark, 2**63 - 1), increment(mark))
        self.assert_fails(Code.NOT_FOUND, self.n2.txn, delete(small), put(mark, b"v", lease=12345))
        self.assertIsNone(self.n3.get(mark))
        self.assertEqual(self.n3.get(small).version, before.version)

    def test_a_range_delete_removes_up_to_1000_keys(self):
        keys = numbered(b"{range}a/", 1001)
        self.n1.set_many([*keys, b"{range}b"])
        self.assert_fails(Code.OUT_OF_RANGE, self.n2.txn, delete(b"{range}a/", prefix=True), says="DeleteRange")
        self.assertTrue(self.n1.delete(keys[0]).deleted)
        done = self.n2.txn(delete(b"{range}a/", prefix=True), put(keys[5], b"new"))
        self.assertEqual(done.results[0].deleted, 1000)
        self.assertEqual(list(self.n3.entries(b"{range}")), [keys[5], b"{range}b"])

    def test_a_retry_returns_the_first_results_also_in_a_session(self):
        large, count, old = b"{retry}large", b"{retry}count", b"{retry}old/"
        self.n1.txn(put(large, os.urandom(60_000)), put(old + b"1", b"v"), put(old + b"2", b"v"))
        request = Txn(compare=[compare(count, version=0)], failure=[increment(count, 100)], request_id=new_request_id(),
                      success=[get(large), increment(count), delete(large), delete(old, prefix=True), get(large)])
        first = cluster.nodes[0].kv.Txn(request, timeout=node.DEADLINE)
        self.assertEqual([(len(each.value), each.deleted) for each in first.results],
                         [(60_000, 0), (1, 0), (0, 1), (0, 2), (0, 0)])
        self.n1.set(large, b"changed")
        calls = kv_pb2.SessionRequest(calls=[{"id": 1, "txn": request, "timeout_ms": LONG_WAIT_MS}])
        for each in cluster.nodes:
            self.assertEqual(each.kv.Txn(request, timeout=node.DEADLINE), first)
            responses = each.kv.Session(iter([calls]), timeout=node.DEADLINE)
            self.assertEqual([answer.txn for response in responses for answer in response.answers], [first])
        self.assertEqual((self.n2.get(count).value, self.n2.get(large).value), (b"1", b"changed"))


class DeleteRangeTest(SharedClusterTest):
    def finish(self, prefix, token="", **fields):
        """Returns the responses up to the last, from one node after the other."""
        responses = []
        for client in itertools.cycle((self.n1, self.n2, self.n3)):
            responses.append(client.delete_range(prefix, token=token, **fields))
            if not (token := responses[-1].next_token):
                return responses

    def test_a_dry_run_counts_what_is_then_deleted_in_chunks(self):
        keys = numbered(b"chunks/{one}", 1100) + numbered(b"chunks/", 100)
        self.n1.set_many([*keys, b"chunks", b"chunks0"])
        for dry_run, left in ((True, 1202), (False, 2)):
            responses = self.finish(b"chunks/", dry_run=dry_run)
            counts = [each.deleted for each in responses]
            # The first call deletes nothing, and the tag's shard needs two more.
            self.assertEqual((counts[0], len(counts), sum(counts)), (0, 3, 1200))
            progress = [each.shards_done for each in responses]
            self.assertEqual(progress, sorted(progress))
            self.assertEqual((progress[-1], responses[-1].shards), (SHARDS, SHARDS))
            self.assertEqual(len(self.n2.entries(b"chunks")), left)

    def test_later_writes_are_spared_also_by_a_repeated_token(self):
        keys = numbered(b"spare/", 40)
        self.n1.set_many(keys)
        token = self.n1.delete_range(b"spare/").next_token
        self.n2.set_many([keys[0], b"spare/new"])
        self.assertEqual(sum(each.deleted for each in self.finish(b"spare/", token)), 39)
        self.assertEqual(list(self.n3.entries(b"spare/")), [keys[0], b"spare/new"])
        self.n2.set_many(keys)
        self.assertEqual(sum(each.deleted for each in self.finish(b"spare/", token)), 0)
        self.assertEqual(len(self.n3.entries(b"spare/")), 41)

    def test_a_token_fits_only_its_own_request(self):
        self.n1.set(b"token/a")
        token = self.n1.delete_range(b"token/", dry_run=True).next_token
        self.assert_invalid(self.n1.delete_range, b"token/", token=token)
        self.assert_invalid(self.n1.delete_range, b"token", token=token, dry_run=True)
        self.assert_invalid(self.n1.delete_range, b"token/", token="not a token")
        self.assert_invalid(self.n1.delete_range, bytes(4097))
        self.assertIsNotNone(self.n1.get(b"token/a"))

    def test_an_empty_prefix_needs_all_keys_and_spares_leases(self):
        lease = self.n1.grant()
        self.n1.set(b"all/leased", lease=lease)
        self.assert_invalid(self.n1.delete_range, b"", says="all_keys")
        count = len(self.n1.entries(b""))
        self.assertEqual(sum(each.deleted for each in self.finish(b"", all_keys=True)), count)
        self.assertEqual(self.n2.entries(b""), {})
        self.assertEqual(self.n2.describe(lease, keys=True).keys, [])


class LeaseTest(SharedClusterTest):
    def attach(self, lease, prefix):
        keys = numbered(prefix, 16)
        self.assertGreater(len({self.n2.set(key, lease=lease).shard for key in keys}), 2)
        return keys

    def test_revoke_deletes_the_keys_in_all_shards(self):
        lease = self.n1.grant(60_000)
        keys = self.attach(lease, b"revoke/")
        self.assertEqual(self.n3.get(keys[0]).lease, lease)
        self.assertEqual({entry.lease for entry in self.n3.entries(b"revoke/").values()}, {lease})
        described = self.n3.describe(lease, keys=True)
        self.assertEqual((described.info.ttl_ms, described.keys, described.more_keys), (60_000, keys, False))
        self.assertTrue(0 < described.info.remaining_ms <= 60_000, described.info)
        self.assertEqual(self.n3.describe(lease).keys, [])
        self.assertEqual(self.n3.keep_alive(lease).ttl_ms, 60_000)
        self.assertIn(lease, self.n2.leases())

        self.assertTrue(self.n3.revoke(lease))
        self.assertEqual(self.n1.entries(b"revoke/"), {})
        self.assertFalse(self.n1.revoke(lease))
        self.assertNotIn(lease, self.n2.leases())
        self.assert_fails(Code.NOT_FOUND, self.n1.keep_alive, lease)
        self.assert_fails(Code.NOT_FOUND, self.n1.describe, lease)
        for key in keys:
            self.assert_fails(Code.NOT_FOUND, self.n2.set, key, lease=lease)

    def test_set_and_set_ttl_detach_a_key_and_increment_does_not(self):
        lease, other = self.n1.grant(), self.n1.grant()
        keys = [b"{detach}" + name for name in (b"counted", b"moved", b"set", b"ttl")]
        counted, moved, plain, timed = keys
        self.n1.txn(*(put(key, b"1", lease=lease) for key in keys))
        self.n2.txn(increment(counted), put(moved, b"2", lease=other), put(plain, b"2"))
        cluster.nodes[1].kv.SetTtl(kv_pb2.SetTtlRequest(key=timed, ttl_ms=600_000), timeout=node.DEADLINE)
        self.assertEqual(self.n3.describe(lease, keys=True).keys, [counted])
        self.n3.revoke(lease)
        self.assertEqual(list(self.n1.entries(b"{detach}")), keys[1:])

    def test_a_lease_may_have_more_than_1000_keys(self):
        lease = self.n1.grant()
        keys = numbered(b"{many}", 1200)
        for part in (keys[:600], keys[600:]):
            self.n1.txn(*(put(key, b"", lease=lease) for key in part))
        described = self.n2.describe(lease, keys=True)
        self.assertEqual((described.keys, described.more_keys), (keys[:1000], True))
        self.n2.revoke(lease)
        self.assertEqual(self.n3.entries(b"{many}"), {})

    def test_a_retried_grant_returns_the_same_lease(self):
        request_id = new_request_id()
        self.assertEqual(len({each.grant(request_id=request_id) for each in (self.n1, self.n2, self.n3)}), 1)
        self.assertNotEqual(self.n1.grant(), self.n1.grant())

    def test_bad_requests_are_rejected(self):
        longest = 30 * 86_400_000
        for ttl_ms in (0, 999, longest + 1, 2**64 - 1):
            self.assert_invalid(self.n1.grant, ttl_ms)
        lease = self.n1.grant(longest)
        self.assert_invalid(self.n1.set, b"both", lease=lease, ttl_ms=1000)
        self.assert_invalid(self.n1.set, b"huge", lease=2**63)
        self.assert_invalid(self.n1.leases, "not a token")
        for call in (self.n1.keep_alive, self.n1.describe):
            self.assert_fails(Code.NOT_FOUND, call, 12345)
        self.assertFalse(self.n1.revoke(12345))


class LockTest(SharedClusterTest):
    def test_waiters_get_the_lock_in_order_with_growing_tokens(self):
        leases = [self.n1.grant() for _ in range(4)]
        places = [self.n1.acquire(b"fifo", lease) for lease in leases]
        self.assertEqual([(each.acquired, each.ahead, each.holder.lease) for each in places],
                         [(i == 0, i, leases[0]) for i in range(4)])
        self.assertEqual([each.entry.key for each in places], [b"{fifo}/lock/%016x" % lease for lease in leases])
        tokens = [each.entry.token for each in places]
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assertEqual(self.n2.acquire(b"fifo", leases[1], value=b"ignored", wait_ms=50), places[1])

        last = self.in_background(self.n3.acquire, b"fifo", leases[3], wait_ms=LONG_WAIT_MS)
        second = self.in_background(self.n2.acquire, b"fifo", leases[1], wait_ms=LONG_WAIT_MS)
        self.assertTrue(self.n1.release(b"fifo", leases[2]))
        self.assertTrue(self.n1.release(b"fifo", leases[0]))
        self.assertEqual((second.result().acquired, second.result().entry), (True, places[1].entry))
        self.assertFalse(last.done())
        self.n1.revoke(leases[1])
        self.assertEqual((last.result().acquired, last.result().entry), (True, places[3].entry))

    def test_a_token_guards_writes_and_releases(self):
        name, lease, request_id = b"jobs/{fence}", self.n1.grant(), new_request_id()
        old = self.n1.acquire(name, lease, request_id=request_id).entry
        self.assertEqual(old.key, b"jobs/{fence}/lock/%016x" % lease)
        guard = [compare(old.key, version=old.token)]
        self.assertTrue(self.n2.txn(put(b"{fence}data", b"1"), compare=guard).succeeded)
        self.assertTrue(self.n2.release(name, lease, token=old.token))
        self.assertFalse(self.n2.release(name, lease))
        self.assert_fails(Code.NOT_FOUND, self.n3.acquire, name, lease, request_id=request_id)
        self.assertFalse(self.n3.observe(name).HasField("holder"))

        new = self.n3.acquire(name, lease).entry
        self.assertGreater(new.token, old.token)
        self.assertFalse(self.n2.txn(put(b"{fence}data", b"2"), compare=guard).succeeded)
        self.assertFalse(self.n2.release(name, lease, token=old.token))
        self.assertEqual(self.n1.observe(name).holder, new)

    def test_observe_waits_for_another_holder(self):
        first, second = self.n1.grant(), self.n1.grant()
        elected = self.in_background(self.n2.observe, b"vote", wait_ms=LONG_WAIT_MS)
        token = self.n1.acquire(b"vote", first, value=b"a:1").entry.token
        self.assertEqual(elected.result().holder.value, b"a:1")
        changed = self.in_background(self.n3.observe, b"vote", known_token=token, wait_ms=LONG_WAIT_MS)
        self.n1.acquire(b"vote", second, value=b"b:1")
        unchanged = self.n2.observe(b"vote", known_token=token, wait_ms=100)
        self.assertEqual((unchanged.holder.token, unchanged.waiters), (token, 1))
        self.n1.release(b"vote", first)
        self.assertEqual((changed.result().holder.value, changed.result().waiters), (b"b:1", 0))

    def test_a_wait_ends_before_the_deadline_of_its_call(self):
        self.n1.acquire(b"busy", self.n1.grant())
        # From this timeout on, the node leaves its largest margin, one second.
        hurried = DirectClient(self.n2.channel, timeout=4)
        self.assertFalse(hurried.acquire(b"busy", self.n1.grant(), wait_ms=2**32 - 1).acquired)

    def test_bad_requests_are_rejected(self):
        lease = self.n1.grant()
        for name in (b"", b"x" * 1025, b"open{", b"closed}", b"{}"):
            with self.subTest(name=name[:10]):
                self.assert_invalid(self.n1.acquire, name, lease)
                self.assert_invalid(self.n1.release, name, lease)
                self.assert_invalid(self.n1.observe, name)
        self.assert_invalid(self.n1.acquire, b"bad", lease, value=bytes(1025))
        self.assert_invalid(self.n1.acquire, b"bad", 0)
        self.assert_fails(Code.NOT_FOUND, self.n1.acquire, b"bad", 12345)
        self.assertTrue(self.n1.acquire(b"x" * 1024, lease, value=bytes(1024)).acquired)


class OpenWatch:
    """An established watch."""

    def __init__(self, stream):
        self.stream = stream
        self.last = next(stream)
        self._events = list(self.last.events)

    def take(self, count):
        """Reads whole messages until there are at least so many new events, and returns them all."""
        while len(self._events) < count:
            self.last = next(self.stream)
            self._events += self.last.events
        events, self._events = self._events, []
        return events


def summary(events):
    return [(event.type, event.key, event.value) for event in events]


class WatchTest(SharedClusterTest):
    def watch(self, client, key, **fields):
        stream = open_watch(client.channel, key, **fields)
        self.addCleanup(stream.cancel)
        return OpenWatch(stream)

    def test_a_key_is_watched_from_the_first_message_on(self):
        key = b"{one}key"
        self.n1.set(key, b"before")
        watch, bare = self.watch(self.n2, key), self.watch(self.n3, key, keys_only=True)
        self.assertTrue(watch.last.synced)
        self.n1.set(key + b"/other")
        written, deleted = self.n1.set(key, b"after"), self.n1.delete(key)
        self.assertEqual(watch.take(2), [Event(key=key, value=b"after", version=written.version, shard=written.shard),
                                         Event(type=Event.DELETE, key=key, version=deleted.revision,
                                               shard=written.shard)])
        self.assertEqual(summary(bare.take(2)), [(Event.PUT, key, b""), (Event.DELETE, key, b"")])

    def test_the_initial_state_resumes_after_every_message_at_another_node(self):
        keys = numbered(b"initial/{one}", 2100) + numbered(b"initial/", 40)
        self.n1.set_many([*keys, b"initial0"])
        events, cursor = [], ""
        for client in itertools.islice(itertools.cycle((self.n1, self.n2, self.n3)), 50):
            watch = self.watch(client, b"initial/", prefix=True, initial_state=True, cursor=cursor)
            events += watch.take(1)
            cursor = watch.last.cursor
            if len(events) >= len(keys):
                break
            self.assertFalse(watch.last.synced)
            watch.stream.cancel()
        self.assertEqual(sorted(event.key for event in events), sorted(keys))
        self.assertTrue(all(event.initial for event in events))
        self.n1.set(keys[0], b"live")
        self.assertEqual([(event.value, event.initial) for event in watch.take(1)], [(b"live", False)])
        self.assertTrue(watch.last.synced)

    def test_a_cursor_resumes_at_another_node_without_gap_or_duplicate(self):
        keys = numbered(b"resume/", 20)
        watch = self.watch(self.n1, b"resume/", prefix=True)
        self.n2.set_many(keys)
        watch.take(len(keys))
        watch.stream.cancel()
        self.assertRegex(watch.last.cursor, r"^[A-Za-z0-9._~-]+$")
        missed = [(key, self.n2.set(key).version) for key in keys * 2]
        resumed = self.watch(self.n3, b"resume/", prefix=True, cursor=watch.last.cursor, initial_state=True)
        events = resumed.take(len(missed))
        self.assertCountEqual([(event.key, event.version) for event in events], missed)
        for shard in range(SHARDS):
            versions = [event.version for event in events if event.shard == shard]
            self.assertEqual(versions, sorted(versions))

    def test_keys_expire_as_events_and_a_renewed_lease_not_before_its_ttl(self):
        watch = self.watch(self.n2, b"expire/", prefix=True)
        lease = self.n1.grant(5000)
        keys = numbered(b"expire/", 8)
        for key in keys:
            self.n1.keep_alive(lease)
            self.n1.set(key, lease=lease)
        self.assertEqual({event.lease for event in watch.take(len(keys))}, {lease})
        self.n1.set(b"expire/ttl", ttl_ms=200)
        self.assertEqual(summary(watch.take(2)), [(Event.PUT, b"expire/ttl", b"v"), (Event.EXPIRE, b"expire/ttl", b"")])
        renewed = time.monotonic()
        self.n3.keep_alive(lease)
        events = watch.take(1)
        self.assertGreaterEqual(time.monotonic() - renewed, 5.0)
        events += watch.take(len(keys) - len(events))
        self.assertCountEqual(summary(events), [(Event.EXPIRE, key, b"") for key in keys])
        self.assert_fails(Code.NOT_FOUND, self.n1.keep_alive, lease)

    def test_a_large_transaction_and_the_largest_value_come_in_one_message(self):
        watch = self.watch(self.n3, b"{whole}", prefix=True)
        keys, value = numbered(b"{whole}", 999), os.urandom(MIB)
        self.n1.txn(put(b"{whole}large", value), *(put(key, bytes(1000)) for key in keys))
        events = watch.take(1)
        self.assertEqual([event.key for event in events], [b"{whole}large", *keys])
        self.assertTrue(events[0].value == value)
        self.n1.txn(delete(b"{whole}", prefix=True))
        self.assertEqual([event.type for event in watch.take(1)], [Event.DELETE] * 1000)

    def test_a_watcher_that_does_not_read_delays_no_write_and_its_cursor_gets_too_old(self):
        key, count = b"slow", 40
        # One of 64 shards retains 8 MiB, and those of the shared cluster far more.
        own = node.NodeTest()
        self.addCleanup(own.doCleanups)
        own.setUp()
        narrow = own.start_node("--shards=64")
        client = DirectClient(narrow.channel)
        # Without these options, gRPC would read megabytes ahead on the watcher's behalf.
        options = [("grpc.http2.bdp_probe", 0), ("grpc.use_local_subchannel_pool", 1)]
        channel = self.enterContext(grpc.insecure_channel(narrow.address, options))
        slow, prompt = self.watch(DirectClient(channel), key, timeout=120), self.watch(client, key, timeout=120)
        old_cursor, versions = slow.last.cursor, []
        for _ in range(count):
            versions.append(client.set(key, bytes(MIB)).version)
            self.assertEqual([event.version for event in prompt.take(1)], versions[-1:])

        received = []
        with self.assertRaises(grpc.RpcError) as caught:
            while len(received) < count:
                received += [event.version for event in slow.take(1)]
        self.assertEqual(caught.exception.code(), Code.OUT_OF_RANGE, caught.exception.details())
        self.assertEqual(received, versions[:len(received)])
        self.assert_fails(Code.OUT_OF_RANGE, lambda: self.watch(client, key, cursor=old_cursor).take(1))
        self.assertEqual([event.version for event in self.watch(client, key, initial_state=True).take(1)],
                         versions[-1:])

    def test_bad_requests_are_rejected(self):
        cursor = self.watch(self.n1, b"mine/", prefix=True).last.cursor
        self.assert_invalid(self.watch, self.n1, b"")
        self.assert_invalid(self.watch, self.n1, bytes(4097), prefix=True)
        self.assert_invalid(self.watch, self.n1, b"other/", prefix=True, cursor=cursor)
        self.assert_invalid(self.watch, self.n1, b"mine/", cursor=cursor)
        for damaged in ("not a cursor", cursor[:len(cursor) // 2], "A" * 100_000):
            self.assert_invalid(self.watch, self.n1, b"mine/", prefix=True, cursor=damaged)


if __name__ == "__main__":
    claims.main()
