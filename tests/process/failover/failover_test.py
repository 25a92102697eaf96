"""Nodes are killed or frozen one after the other under load: nothing answered is lost, every read is fresh, and a shard
whose leader died serves again soon.

Each answer names the shard's revision. That makes linearizability easy to check: revisions must grow as time does, and a
read must give what the last write up to its revision has left.

By hand: ./run long failover --minutes=10
"""

import argparse
import bisect
import collections
import os
import random
import sys
import threading
import time
import unittest
import unittest.mock

import claims
import node

import grpc
from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

CALLERS = 16
KEYS = 40
BETWEEN_FAULTS = 5.0
LONGEST_OUTAGE = 2.0
# The time that a node is frozen. Others lead its shards after a second, and do not take it for dead yet.
FROZEN = (1.5, 2.5)

ARGUMENTS = argparse.ArgumentParser(allow_abbrev=False)
ARGUMENTS.add_argument("--seconds", type=float, default=12)
ARGUMENTS.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32))

Code = grpc.StatusCode

# What one answer says: the shard's revision, and what the key was then. A write gives its own version, a read that of the
# value that it found; 0 stands for no value.
Seen = collections.namedtuple("Seen", "called returned writes key shard revision version value")


def violations(seen, written):
    """The answers that no order of the operations explains. `written` has the values that were sent, by key: a write
    whose outcome is unknown may have happened."""
    found = []
    by_shard = collections.defaultdict(list)
    for each in seen:
        by_shard[each.shard].append(each)
    for shard in by_shard.values():
        ended = sorted(shard, key=lambda each: each.returned)
        times, highest, best = [each.returned for each in ended], [], 0
        for each in ended:
            best = max(best, each.revision)
            highest.append(best)
        for each in shard:
            before = bisect.bisect_left(times, each.called)
            if before and highest[before - 1] + each.writes > each.revision:
                found.append("%s came after revision %d" % (each, highest[before - 1]))
    by_key = collections.defaultdict(list)
    for each in seen:
        by_key[each.key].append(each)
    for key, answers in by_key.items():
        writes = sorted((each.version, each.value) for each in answers if each.writes)
        versions = [version for version, _ in writes]
        if len(set(versions)) != len(versions):
            found.append("%s has a version twice" % key)
        values = dict(writes)
        for each in answers:
            if each.writes:
                continue
            last = bisect.bisect_right(versions, each.revision)
            if last and versions[last - 1] > each.version and each.version:
                found.append("%s is older than version %d" % (each, versions[last - 1]))
            if each.version and each.value != values.get(each.version, each.value):
                found.append("%s is not what was written" % (each,))
            if each.value is not None and each.value not in written[key]:
                found.append("%s was never written" % (each,))
    return found


class Caller(threading.Thread):
    def __init__(self, addresses, seed, written):
        super().__init__()
        options = [("grpc.initial_reconnect_backoff_ms", 50), ("grpc.max_reconnect_backoff_ms", 200),
                   ("grpc.use_local_subchannel_pool", 1)]
        self.stubs = [kv_pb2_grpc.KvServiceStub(grpc.insecure_channel(address, options)) for address in addresses]
        self.chance, self.written = random.Random(seed), written
        self.goes_on, self.seen, self.unknown, self.errors = True, [], 0, []

    def run(self):
        at = self.chance.randrange(len(self.stubs))
        while self.goes_on:
            try:
                self.call(self.stubs[at % len(self.stubs)])
            except grpc.RpcError as error:
                self.unknown += 1
                at += 1
                if error.code() not in (Code.UNAVAILABLE, Code.UNKNOWN, Code.DEADLINE_EXCEEDED, Code.CANCELLED):
                    self.errors.append(str(error))

    def call(self, kv):
        key = b"k%d" % self.chance.randrange(KEYS)
        called = time.monotonic()
        if self.chance.random() < 0.5:
            try:
                got = kv.Get(kv_pb2.GetRequest(key=key), timeout=3)
                answer = (got.shard, got.revision, got.version, got.value)
            except grpc.RpcError as error:
                if error.code() != Code.NOT_FOUND:
                    raise
                state = node.key_state(error)
                answer = (state.shard, state.revision, 0, None)
            self.seen.append(Seen(called, time.monotonic(), 0, key, *answer))
            return
        value = b"%x" % self.chance.getrandbits(64)
        self.written[key].add(value)
        condition = None
        if self.chance.random() < 0.3:
            condition = kv_pb2.Condition(exists=self.chance.random() < 0.5)
        try:
            done = kv.Set(kv_pb2.SetRequest(key=key, value=value, condition=condition), timeout=3)
        except grpc.RpcError as error:
            if error.code() != Code.FAILED_PRECONDITION:
                raise
            return
        self.seen.append(Seen(called, time.monotonic(), 1, key, done.shard, done.revision, done.version, value))


class UnderLoadTest(node.NodeTest):
    """Three nodes, and callers that remember all answers."""

    def setUp(self):
        super().setUp()
        # Failover is measured on the real disk, also in timed_test.
        self.enterContext(unittest.mock.patch.dict(os.environ)).pop("SIMULATED_SYNC_MS", None)
        self.cluster = self.start_cluster(flags=["--shards=64"])
        self.await_copies(self.cluster[0])
        self.chance = random.Random(options.seed)
        self.written = collections.defaultdict(set)
        addresses = [each.address for each in self.cluster]
        self.callers = [Caller(addresses, self.chance.getrandbits(64), self.written) for _ in range(CALLERS)]
        self.addCleanup(self.end_load)

    def circumstances(self):
        return "seed %d\n%s" % (options.seed, super().circumstances())

    def begin_load(self):
        for caller in self.callers:
            caller.start()

    def end_load(self):
        for caller in self.callers:
            caller.goes_on = False
        for caller in self.callers:
            if caller.is_alive():
                caller.join()

    def kill_one(self):
        victim = self.chance.choice(self.cluster)
        address = victim.address
        victim.kill()
        time.sleep(self.chance.random())
        victim.start(listen=address)
        self.await_copies(victim)

    def freeze_one(self):
        victim = self.chance.choice(self.cluster)
        victim.pause()
        time.sleep(self.chance.uniform(*FROZEN))
        victim.resume()
        self.await_copies(victim)

    def seen(self):
        return [each for caller in self.callers for each in list(caller.seen)]


class FailoverTest(UnderLoadTest):
    def test_nothing_answered_is_lost_and_every_read_is_fresh(self):
        self.begin_load()
        end = time.monotonic() + options.seconds
        kills = freezes = 0
        enough = 100 * options.seconds
        # On a busy machine the faults go on until the callers have enough answers.
        while time.monotonic() < end + (node.DEADLINE if len(self.seen()) <= enough else 0):
            next_fault = time.monotonic() + min(BETWEEN_FAULTS, options.seconds / 3)
            if kills > 2 * freezes:
                freezes += 1
                self.freeze_one()
            else:
                kills += 1
                self.kill_one()
            time.sleep(max(0, next_fault - time.monotonic()))
        self.end_load()
        seen = self.seen()
        print("%d operations, %d without an answer, %d kills, %d frozen" %
              (len(seen), sum(caller.unknown for caller in self.callers), kills, freezes))
        self.assertEqual([error for caller in self.callers for error in caller.errors], [])
        self.assertEqual(violations(seen, self.written)[:5], [])
        self.assertGreater(len(seen), enough)

    @claims.timed
    def test_after_its_leader_was_killed_a_shard_serves_within_two_seconds(self):
        survivor_of = {}
        for i in range(3):
            shards = self.cluster[0].cluster.GetShardMap(cluster_pb2.GetShardMapRequest()).shards
            shard = self.cluster[0].kv.Set(kv_pb2.SetRequest(key=b"probe", value=b"%d" % i), timeout=node.DEADLINE).shard
            [victim] = [each for each in self.cluster if each.name == shards[shard].leader]
            survivor = next(each for each in self.cluster if each is not victim)
            address = victim.address
            killed = time.monotonic()
            victim.kill()
            self.assertEqual(survivor.kv.Get(kv_pb2.GetRequest(key=b"probe"), timeout=node.DEADLINE).value, b"%d" % i)
            survivor.kv.Set(kv_pb2.SetRequest(key=b"probe", value=b"after"), timeout=node.DEADLINE)
            survivor_of[victim.name] = time.monotonic() - killed
            victim.start(listen=address)
            self.await_copies(victim)
        print("out for", ", ".join("%.2f s" % outage for outage in survivor_of.values()))
        self.assertLess(max(survivor_of.values()), LONGEST_OUTAGE)

    @claims.timed
    def test_a_read_does_not_wait_for_a_leader_that_is_frozen(self):
        shard = self.cluster[0].kv.Set(kv_pb2.SetRequest(key=b"probe", value=b"1"), timeout=node.DEADLINE).shard
        shards = self.cluster[0].cluster.GetShardMap(cluster_pb2.GetShardMapRequest()).shards
        [leader] = [each for each in self.cluster if each.name == shards[shard].leader]
        other = next(each for each in self.cluster if each is not leader)
        leader.pause()
        started = time.monotonic()
        self.assertEqual(other.kv.Get(kv_pb2.GetRequest(key=b"probe"), timeout=node.DEADLINE).value, b"1")
        self.assertLess(time.monotonic() - started, 2 * LONGEST_OUTAGE)


class CheckTest(unittest.TestCase):
    def test_a_stale_read_a_lost_write_and_a_value_from_nowhere_are_seen(self):
        written = {b"k": {b"a", b"b"}}
        a = Seen(0, 1, 1, b"k", 7, 1, 1, b"a")
        b = Seen(2, 3, 1, b"k", 7, 2, 2, b"b")
        self.assertEqual(violations([a, b, Seen(4, 5, 0, b"k", 7, 2, 2, b"b")], written), [])
        self.assertEqual(violations([a, b, Seen(2, 5, 0, b"k", 7, 1, 1, b"a")], written), [])
        for wrong in (Seen(4, 5, 0, b"k", 7, 1, 1, b"a"), Seen(4, 5, 0, b"k", 7, 2, 1, b"a"),
                      Seen(4, 5, 0, b"k", 7, 2, 2, b"a"), Seen(4, 5, 0, b"k", 7, 3, 3, b"c")):
            self.assertTrue(violations([a, b, wrong], written), wrong)


options, sys.argv[1:] = ARGUMENTS.parse_known_args()

if __name__ == "__main__":
    claims.main()
