"""Watches, transactions, locks and leases keep their guarantees under kills, pauses, partitions, moves and splits.

The workloads check most invariants as they run. porcupine_test.py checks linearizability under the same faults.

--test_arg=--seed=N repeats the faults, but not their timing.
"""

import claims
import routed_network
from bank_workloads import Bank
from coordination_client import Event, put
from coordination_history import Registers, key_groups
from coordination_nemesis import NemesisTest
from coordination_workloads import (
    ACCOUNTS,
    JOB_COUNT,
    OPENING_BALANCE,
    TOTAL,
    TRANSFER_COUNT,
    Cache,
    Contender,
    ExpiringKeys,
    Transfers,
)


class CoordinationFaultsTest(NemesisTest):
    def start_all(self, kind, count):
        return [self.start(kind(*self.client_arguments())) for _ in range(count)]

    def assert_mirrors_the_store(self, cache):
        def store():
            return {key: (each.value, each.version, each.lease) for key, each in self.client.entries(b"").items()}

        try:
            self.await_condition("the cache equals the store", lambda: cache.entries == store())
        finally:
            self.assertEqual(cache.entries, store())

    def assert_saw_every_change(self, first, later):
        """`first` began before all writes. `later` began among them, so for each key it has the last events."""
        puts = {(key, version) for key, events in first.events.items() for kind, version in events if kind == Event.PUT}
        self.assertEqual(set(self.acknowledged) - puts, set())
        for key, events in later.events.items():
            self.assertEqual(events, first.events[key][-len(events):], key)

    def test_the_guarantees_hold_under_faults(self):
        self.truncate_logs()
        self.client.txn(*(put(key, b"%d" % OPENING_BALANCE) for key in ACCOUNTS))
        self.client.set(JOB_COUNT, b"0")
        # One cache mostly stays with its node through a fault, and the other resumes all the time.
        steady = self.start(Cache(20, *self.client_arguments()))
        self.await_condition("the cache is synced", lambda: steady.synced)
        transfers, contenders = self.start_all(Transfers, 2), self.start_all(Contender, 3)
        expiring = self.start_all(ExpiringKeys, 3)
        registers = self.start(Registers(0, key_groups(self.client), *self.client_arguments()))
        bank = Bank(self, self.client, tellers=1)
        self.await_condition("writes are under way", lambda: len(self.acknowledged) > 50)
        restless = self.start(Cache(2, *self.client_arguments()))

        self.inject_faults()
        self.inject_faults_during_splits()
        self.await_condition("a paused holder is fenced, and others write",
                             lambda: all(each.fenced and each.writes for each in contenders))
        self.stop([*transfers, *contenders, *expiring, registers])
        bank.await_progress()
        bank.close()
        self.await_condition("all leases expire", lambda: not self.client.leases())
        self.await_condition("no leased key is left",
                             lambda: not any(each.lease for each in self.client.entries(b"").values()))

        for cache in (steady, restless):
            self.assert_mirrors_the_store(cache)
        self.stop([steady, restless])
        self.assert_saw_every_change(steady, restless)

        committed = sum(each.committed for each in transfers)
        self.assertEqual(sum(int(self.client.get(key).value) for key in ACCOUNTS), TOTAL)
        self.assertEqual(int(self.client.get(TRANSFER_COUNT).value), committed)
        self.assertEqual(len(steady.events[TRANSFER_COUNT]), committed)

        counts, tokens = zip(*sorted(write for each in contenders for write in each.writes), strict=True)
        self.assertEqual(list(counts), list(range(1, int(self.client.get(JOB_COUNT).value) + 1)))
        self.assertEqual(list(tokens), sorted(set(tokens)))

        expiries = sum(each.expiries for each in expiring)
        print(f"{committed} transfers, {len(counts)} guarded writes, {sum(each.fenced for each in contenders)} fenced, "
              f"{expiries} leases expired, {sum(map(len, steady.events.values()))} events, "
              f"{steady.rounds + restless.rounds} watch calls")
        self.assertGreater(committed, 50)
        self.assertGreater(expiries, 5)
        self.troupe("verify")


if __name__ == "__main__":
    routed_network.become_router()
    claims.main()
