"""Transfers between accounts in different shards, and readers that check the sum of all accounts."""

import collections

from coordination_client import Txn, compare, get, increment
from coordination_workloads import Workload

PREFIX = b"account/"
OPENING_BALANCE = 1000


class Bank:
    """Opens the accounts, and starts the workloads in a WorkloadTest."""

    def __init__(self, test, client, tellers):
        self._test, self._client = test, client
        self._accounts = client.keys_in_shards(PREFIX, count=8, shards=4)
        client.txn(*(increment(key, OPENING_BALANCE) for key in self._accounts))
        self._tellers = [test.start(Teller(self._accounts, *test.client_arguments())) for _ in range(tellers)]
        self.workloads = self._tellers + [test.start(kind(self._accounts, *test.client_arguments()))
                                          for kind in (BatchAuditor, TxnAuditor, SnapshotAuditor)]

    def await_progress(self):
        """Waits until every workload has completed a round that began after this call."""
        wanted = {each: each.rounds + 2 for each in self.workloads}
        self._test.await_condition("transfers and audits succeed",
                                   lambda: all(each.rounds >= rounds for each, rounds in wanted.items()))

    def close(self):
        """Stops the workloads, and checks that each acknowledged transfer was applied exactly once."""
        self._test.stop(self.workloads)
        self._test.assertEqual(
            {key: int(entry.value) for key, entry in self._client.entries(PREFIX).items()},
            {key: OPENING_BALANCE + sum(each.booked[key] for each in self._tellers) for key in self._accounts})
        self._test.await_no_locks()


class Teller(Workload):
    """Makes some transfers depend on a third account. Their failure branch moves the money the other way."""

    def __init__(self, accounts, *arguments):
        super().__init__(*arguments)
        self._accounts = accounts
        self.booked = collections.Counter()

    def round(self):
        source, target, third = self.rng.sample(self._accounts, 3)
        amount = self.rng.randint(1, 20)
        comparisons = self.rng.choice([[], [compare(third, Txn.Compare.LESS, value=b"5")]])
        if not self.client.txn(increment(source, -amount), increment(target, amount), compare=comparisons,
                               failure=[increment(source, amount), increment(target, -amount)]).succeeded:
            amount = -amount
        self.booked.update({source: -amount, target: amount})


class Auditor(Workload):
    PAUSE = 0.03

    def __init__(self, accounts, *arguments):
        super().__init__(*arguments)
        self.accounts = accounts

    def read(self):
        raise NotImplementedError

    def round(self):
        balances = [int(each.value) for each in self.read()]
        assert sum(balances) == OPENING_BALANCE * len(self.accounts), f"{type(self).__name__} read {balances}"


class BatchAuditor(Auditor):
    def read(self):
        return self.client.get_together(self.accounts)


class TxnAuditor(Auditor):
    def read(self):
        return self.client.txn(*map(get, self.accounts)).results


class SnapshotAuditor(Auditor):
    # A cluster takes one snapshot at a time.
    PAUSE = 1.0

    def read(self):
        return self.client.scan(prefix=PREFIX, snapshot=True)
