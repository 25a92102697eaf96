"""Clients that run while nodes fail. Each asserts its own invariant as it goes."""

import collections
import random
import threading
import time
import traceback

import grpc
import node
from coordination_client import (
    CHANNEL_OPTIONS,
    TRANSIENT,
    Event,
    FailoverClient,
    compare,
    get,
    increment,
    open_watch,
    put,
)
from scale_cluster import MOVES_DEADLINE, ScaleTest

ACCOUNTS = [b"{bank}%d" % i for i in range(5)]
OPENING_BALANCE = 100
TOTAL = OPENING_BALANCE * len(ACCOUNTS)
TRANSFER_COUNT = b"{bank}transfers"
LOCK = b"jobs"
JOB_COUNT = b"{jobs}count"
EXPIRES_WITHIN = 60.0


class Workload(threading.Thread):
    """Repeats `round` until it is stopped or fails."""

    PAUSE = 0.02

    def __init__(self, channels, rng, acknowledged):
        super().__init__(daemon=True)
        self.channels = channels
        self.rng = rng
        self.client = FailoverClient(channels, rng, acknowledged)
        self.stopping = threading.Event()
        self.rounds = 0
        self.failure = None

    def round(self):
        raise NotImplementedError

    def run(self):
        try:
            while not self.stopping.wait(self.PAUSE):
                self.round()
                self.rounds += 1
        except Exception:
            self.failure = traceback.format_exc()


class WorkloadTest(ScaleTest):
    """The base of the tests that run workloads."""

    def setUp(self):
        super().setUp()
        self.rng = random.Random(1)
        self.channels = []  # Unlike a node's own, these last across its restarts.
        self.acknowledged = []
        self.workloads = []

    def add_channel(self, member):
        self.channels.append(self.enterContext(grpc.insecure_channel(member.address, CHANNEL_OPTIONS)))

    def client_arguments(self):
        return self.channels, random.Random(self.rng.getrandbits(64)), self.acknowledged

    def start(self, workload):
        self.workloads.append(workload)
        self.addCleanup(workload.join, FailoverClient.ATTEMPT_TIMEOUT)
        self.addCleanup(workload.stopping.set)
        workload.start()
        return workload

    def stop(self, workloads):
        for workload in workloads:
            workload.stopping.set()
        self.await_condition("the workloads end", lambda: not any(each.is_alive() for each in workloads))

    def await_condition(self, what, condition):
        """Fails as soon as a workload has."""
        def poll():
            time.sleep(0.05)
            holds = condition()
            if failures := [each.failure for each in self.workloads if each.failure]:
                self.fail("\n".join(failures))
            return holds

        node.wait_until(what, poll, MOVES_DEADLINE)

    def await_no_locks(self):
        self.await_condition("no transaction holds a lock", lambda: self.status().transaction_locks == 0)


class Transfers(Workload):
    """Moves money by compare-and-swap, so a lost update or half a transaction would change the total."""

    PAUSE = 0.05
    committed = 0

    def round(self):
        accounts = dict(zip(ACCOUNTS, self.client.txn(*map(get, ACCOUNTS)).results, strict=True))
        balances = {key: int(account.value) for key, account in accounts.items()}
        assert sum(balances.values()) == TOTAL, balances
        source, target = self.rng.sample(ACCOUNTS, 2)
        amount = self.rng.randint(1, 20)
        self.committed += self.client.txn(
            put(source, b"%d" % (balances[source] - amount)), put(target, b"%d" % (balances[target] + amount)),
            increment(TRANSFER_COUNT),
            compare=[compare(key, version=accounts[key].version) for key in (source, target)]).succeeded


class LeaseHolder(Workload):
    """The base of workloads with a lease. It notes until when the lease must last."""

    TTL = 2.0

    def grant(self):
        # A retried grant may have taken effect at its first attempt.
        self.valid_until = time.monotonic() + self.TTL
        self.lease = self.client.grant(int(self.TTL * 1000))

    def keep_alive(self):
        self.client.keep_alive(self.lease)
        self.valid_until = self.client.last_attempt_sent + self.TTL

    def assert_may_have_expired(self):
        early = self.valid_until - time.monotonic()
        assert early <= 0, f"lease {self.lease:016x} expired at least {early:.3f} s early"

    def await_expiry(self, is_gone):
        while not is_gone():
            assert time.monotonic() < self.valid_until + EXPIRES_WITHIN, f"lease {self.lease:016x} does not expire"
            time.sleep(0.03)
        self.assert_may_have_expired()

    def use_lease(self):
        raise NotImplementedError

    def round(self):
        self.grant()
        try:
            self.use_lease()
        except grpc.RpcError as error:
            # An outage may outlast the TTL.
            if error.code() != grpc.StatusCode.NOT_FOUND:
                raise
            self.assert_may_have_expired()


class ExpiringKeys(LeaseHolder):
    """Attaches keys in random shards, renews their lease a few times, and waits for them to expire."""

    expiries = 0

    def use_lease(self):
        keys = [b"leased/%016x/%d" % (self.lease, i) for i in range(3)]
        for key in keys:
            self.client.set(key, lease=self.lease)
        for _ in range(self.rng.randrange(4)):
            self.stopping.wait(self.TTL / 3)
            self.keep_alive()
        self.await_expiry(lambda: self.client.get(self.rng.choice(keys)) is None)
        self.await_expiry(lambda: not any(map(self.client.get, keys)))
        self.expiries += 1


class Contender(LeaseHolder):
    """Reads a count and writes it back plus one, which only the lock makes safe. Some holders pause in between."""

    PAUSE = 0.2

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.writes = []  # the count and the fencing token of each
        self.fenced = 0
        self._held = 0

    def use_lease(self):
        while not (place := self.client.acquire(LOCK, self.lease, wait_ms=400)).acquired:
            self.keep_alive()
        entry = place.entry
        count = int(self.client.get(JOB_COUNT).value) + 1
        self._held += 1
        pauses = self._held % 4 == 1
        if pauses:
            self.await_expiry(
                lambda: self.client.observe(LOCK, known_token=entry.token, wait_ms=400).holder.token != entry.token)
        if self.client.txn(put(JOB_COUNT, b"%d" % count), compare=[compare(entry.key, version=entry.token)]).succeeded:
            assert not pauses, f"the write with token {entry.token} was accepted after the lock had passed on"
            self.writes.append((count, entry.token))
            self.client.release(LOCK, self.lease, token=entry.token)
        else:
            self.assert_may_have_expired()
            self.fenced += pauses


class Cache(Workload):
    """Mirrors all keys from a watch, which it resumes by cursor at a random node after each break."""

    PAUSE = 0.05

    def __init__(self, longest_call, *arguments):
        super().__init__(*arguments)
        self._longest_call = longest_call
        self._cursor = ""
        self._revisions = {}
        self.synced = False
        self.entries = {}  # the value, version and lease by key
        self.events = collections.defaultdict(list)  # the type and version of each event, by key

    def round(self):
        stream = open_watch(self.rng.choice(self.channels), b"", prefix=True, initial_state=True, cursor=self._cursor,
                            timeout=self.rng.uniform(0.1, 1) * self._longest_call)
        try:
            for message in stream:
                self._apply(message)
                if self.stopping.is_set():
                    stream.cancel()
        except grpc.RpcError as error:
            if error.code() not in TRANSIENT:
                raise

    def _apply(self, message):
        for event in message.events:
            seen = self.events[event.key]
            assert not seen or seen[-1][1] < event.version, f"repeated or out of order after {seen[-1]}: {event}"
            if not event.initial:
                assert self._revisions.get(event.shard, 0) <= event.version, f"out of its shard's order: {event}"
                self._revisions[event.shard] = event.version
            if event.type == Event.PUT:
                self.entries[event.key] = (event.value, event.version, event.lease)
            elif self.entries.pop(event.key, None) is None:
                assert event.type == Event.EXPIRE and not self.synced, f"removes an unknown key: {event}"
            seen.append((event.type, event.version))
        self._cursor, self.synced = message.cursor, message.synced
        if self.synced:
            balances = [int(self.entries[key][0]) for key in ACCOUNTS]
            assert sum(balances) == TOTAL, f"a transaction was split or missed: {balances}"
