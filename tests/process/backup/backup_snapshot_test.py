"""A backup is of one point in time, and starts over only if its snapshot is lost."""

import concurrent.futures
import random
import threading

import actor_backups
import claims
import grpc
import node
from fencing_test import Relay, shards

from troupe.kv.v1 import kv_pb2

ACCOUNTS = [b"account%d" % i for i in range(24)]


def transfer(at):
    amount = random.randint(1, 1000)
    request = kv_pb2.TxnRequest()
    for key, by in zip(random.sample(ACCOUNTS, 2), (-amount, amount), strict=True):
        request.success.add(increment={"key": key, "by": by})
    at.kv.Txn(request, timeout=node.DEADLINE)


def balances(at):
    page = at.kv.List(kv_pb2.ListRequest(prefix=b"account"), timeout=node.DEADLINE)
    return {entry.key: int(entry.value) for entry in page.entries}


class FailingRelay(Relay):
    """Answers the calls of ReadShard that have these numbers, from 1, with an error."""

    def __init__(self, test, to, after, errors):
        self._errors, self._reads = errors, iter(range(1, 10_000))
        super().__init__(test, to, after)

    def service(self, details):
        code = self._errors.get(next(self._reads)) if details.method.endswith("/ReadShard") else None
        if code is None:
            return super().service(details)
        return grpc.unary_unary_rpc_method_handler(lambda _, context: context.abort(code, "a planted error"))


class BackupSnapshotTest(actor_backups.ActorBackupCase):
    def open_accounts(self, at):
        for key in ACCOUNTS:
            at.kv.Set(kv_pb2.SetRequest(key=key, value=b"0"), timeout=node.DEADLINE)

    def start_three(self):
        nodes = self.start_cluster(flags=["--shards=8"])
        self.await_copies(nodes[0])
        self.open_accounts(nodes[0])
        return nodes

    def restored_balances(self, name="target"):
        target = self.start_node("--shards=2", name=name)
        self.troupe(target, "restore", self.backup)
        restored = balances(target)
        target.stop()
        return restored

    def test_transfers_between_shards_keep_their_sum_in_every_backup(self):
        nodes = self.start_three()
        stopping = threading.Event()

        def keep_transferring(at):
            while not stopping.is_set():
                transfer(at)

        def after(method):
            # Money also moves between any two reads.
            if method in ("ReadShard", "ReadChangedRows"):
                transfer(nodes[0])

        relay = Relay(self, nodes[1], after)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            callers = [pool.submit(keep_transferring, at) for at in nodes]
            try:
                # All but the first are incremental.
                for attempt in range(3):
                    self.assertTrue(self.summary(relay, "backup", self.backup)["point_in_time"])
                    restored = self.restored_balances(f"target{attempt}")
                    self.assertEqual((len(restored), sum(restored.values())), (len(ACCOUNTS), 0))
            finally:
                stopping.set()
        for caller in callers:
            caller.result()
        self.assertTrue(any(restored.values()))

    def back_up_while(self, change):
        """Calls `change` with a leader and another node once the first snapshot is open, and then moves money.

        Returns the number of snapshots, and the balances before the backup, after it, and in it.
        """
        nodes = self.start_three()
        leader = next(each for each in nodes if each.name == shards(nodes[0])[-1].leader)
        other = next(each for each in nodes if each is not leader)
        before = balances(other)
        calls = []

        def after(method):
            calls.append(method)
            if method == "OpenSnapshot" and calls.count(method) == 1:
                change(leader, other)
                node.wait_until("the leaders have changed", lambda: all(s.leader != leader.name for s in shards(other)))
                transfer(other)

        self.troupe(Relay(self, other, after), "backup", self.backup, "--timeout=60s")
        self.assertNotIn("HoldShard", calls)
        return calls.count("OpenSnapshot"), before, balances(other), self.restored_balances()

    def test_a_drain_does_not_restart_a_backup(self):
        snapshots, before, _, restored = self.back_up_while(lambda node_, at: self.troupe(at, "drain", node_.name))
        self.assertEqual((snapshots, restored), (1, before))

    def test_a_backup_takes_another_snapshot_if_a_node_that_holds_it_dies(self):
        snapshots, _, after, restored = self.back_up_while(lambda leader, _: leader.kill())
        self.assertEqual((snapshots, restored), (2, after))

    def test_a_transient_error_repeats_one_call_and_a_lost_view_the_snapshot(self):
        n1 = self.start_node("--shards=8")
        for i in range(100):
            n1.kv.Set(kv_pb2.SetRequest(key=b"key%d" % i, value=b"v"), timeout=node.DEADLINE)
        code = grpc.StatusCode
        transient = {2: code.UNAVAILABLE, 3: code.DEADLINE_EXCEEDED, 5: code.RESOURCE_EXHAUSTED, 6: code.UNKNOWN}
        calls = []
        self.troupe(FailingRelay(self, n1, calls.append, transient), "backup", self.backup)
        self.assertEqual((calls.count("OpenSnapshot"), calls.count("ReadShard")), (1, 8))

        calls = []
        second = self.backup.with_name("second")
        said = self.troupe(FailingRelay(self, n1, calls.append, {8: code.ABORTED}), "backup", second)
        self.assertIn("has lost its snapshot", said)
        self.assertEqual(calls.count("OpenSnapshot"), 2)
        self.assertEqual(self.troupe(n1, "export", f"--backup={second}"), self.troupe(n1, "export"))

    def test_the_summary_says_that_a_backup_is_of_one_point_in_time(self):
        n1 = self.start_node("--shards=2")
        self.assertIn("; one point in time", self.troupe(n1, "backup", self.backup))

    def test_unchanged_actors_are_not_stored_again(self):
        n1 = self.start_node("--shards=4")
        for i in range(20):
            actor_backups.ask(n1, f"counter:{i}", "Add", n=1)
        self.assertEqual(self.summary(n1, "backup", self.backup)["actors"], 20)
        actor_backups.ask(n1, "counter:0", "Add", n=1)
        point = self.summary(n1, "backup", self.backup)
        self.assertEqual((point["changed_rows"], point["copied_shards"]), (1, 0))


if __name__ == "__main__":
    claims.main()
