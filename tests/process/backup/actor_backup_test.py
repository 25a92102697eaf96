"""A backup keeps durable actors, their reminders and their messages consistent, and a restore can be repeated."""

import concurrent.futures
import contextlib
import json
import random
import threading
import uuid

import actor_backups
import claims
import grpc
import node
import plain_backup
import python_worker
from actor_backups import BANK, ask, backup_service, balance
from fencing_test import Relay, shards

from troupe.internal.v1.actor_rows_pb2 import ActorHead, QueuedMessage
from troupe.kv.v1 import backup_pb2
from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc, state_pools_pb2, state_pools_pb2_grpc

Code = grpc.StatusCode
NAMES = [f"a{i}" for i in range(12)]
OPENING_BALANCE = 10**9
NOTE = """
@worker.actor("note", state=0, schema_version=%d)
class Note:
    def add(self, ctx, n):
        ctx.state += n
        return ctx.state
"""


def random_transfer():
    payer, payee = random.sample(NAMES, 2)
    return {"actor": "account:" + payer, "message": "Transfer", "to": payee, "amount": random.randint(1, 10_000)}


def balances(at):
    return {name: balance(at, name) for name in NAMES}


class CallLoad:
    """Calls with idempotency keys, and their replies."""

    def __init__(self, at, make_call):
        self._at, self._make_call = at, make_call
        self.replies = []

    @contextlib.contextmanager
    def running(self):
        stopping = threading.Event()

        def run():
            while not stopping.is_set():
                call = {**self._make_call(), "key": uuid.uuid4().hex}
                self.replies.append((call, ask(self._at, **call)))

        with concurrent.futures.ThreadPoolExecutor() as pool:
            callers = [pool.submit(run) for _ in range(2)]
            try:
                yield
            finally:
                stopping.set()
        for caller in callers:
            caller.result()

    def await_more(self, calls):
        wanted = len(self.replies) + calls
        node.wait_until("more calls are answered", lambda: len(self.replies) >= wanted)


class TransferringRelay(Relay):
    """Adds a credit of 30 for bob to alice's outbox in the rows that a backup reads. A node delivers too fast for a
    test to catch that state."""

    def service(self, details):
        if not details.method.endswith("/ReadSystemRows"):
            return super().service(details)

        def read(request, _):
            response = self._channel.unary_unary(details.method)(request, timeout=node.DEADLINE)
            rows = list(backup_pb2.ReadSystemRowsResponse.FromString(response).rows)
            for row in [each for each in rows if each.key == b"h{account:alice}"]:
                head = ActorHead.FromString(row.value)
                head.MergeFrom(ActorHead(outbox={"last": 1, "size": 1}, due_ms=1))
                row.value = head.SerializeToString()
                credit = {"actor": "account:bob", "message": "Credit", "json": '{"amount": 30}'}
                queued = QueuedMessage(sequence=1, call=credit).SerializeToString()
                rows.append(backup_pb2.SystemRow(kind=2, key=b"q{account:alice}o%016x" % 1, value=queued, version=1))
                rows.append(backup_pb2.SystemRow(kind=3, key=b"%016x{account:alice}" % 1, version=1))
            rows.sort(key=lambda row: (row.kind, row.key))
            return backup_pb2.ReadSystemRowsResponse(rows=rows).SerializeToString()

        return grpc.unary_unary_rpc_method_handler(read)


class ActorBackupTest(actor_backups.ActorBackupCase):
    def test_durable_topics_and_state_pools_are_restored(self):
        source = self.start_node("--shards=2")
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(source.channel)
        pools = state_pools_pb2_grpc.StatePoolServiceStub(source.channel)
        append = durable_topics_pb2.AppendRequest(topic="t", messages=[{"data": b"a"}, {"data": b"b"}])
        topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic="t"))
        topics.Append(append)
        topics.CommitCursor(durable_topics_pb2.CommitCursorRequest(topic="t", consumer="c", next=2))
        pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="p", initial_json='{"n": 1}'))
        self.troupe(source, "backup", self.backup)

        target = self.start_node("--shards=3", name="target")
        floor = int(self.summary(target, "restore", self.backup)["revisions_above"])
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(target.channel)
        pools = state_pools_pb2_grpc.StatePoolServiceStub(target.channel)
        self.assertEqual(topics.Append(append).sequence, floor + 1)
        fetched = topics.Fetch(durable_topics_pb2.FetchRequest(topic="t", consumer="c"))
        self.assertEqual([message.data for message in fetched.messages], [b"b", b"a", b"b"])
        value = next(pools.WatchState(state_pools_pb2.GetStateRequest(pool="p"), timeout=node.DEADLINE))
        self.assertEqual((value.version, value.json), (1, '{"n":1}'))

    def test_a_suspended_actor_is_restored_with_its_inbox_and_resumes_with_a_worker_that_can_read_it(self):
        def note_type(at):
            types = [json.loads(line) for line in self.troupe(at, "-o", "json", "actor", "list").splitlines()]
            return [(each["suspended"], each["backlog"]) for each in types if each["name"] == "note"]

        source = self.start_node("--shards=2")
        worker = python_worker.start(self, source, NOTE % 2)
        self.troupe(source, "ask", "note:a", "add", "1")
        worker.kill()
        python_worker.start(self, source, NOTE % 1)
        self.troupe(source, "tell", "note:a", "add", "2")
        node.wait_until("it is suspended", lambda: note_type(source) == [("1", "1")])
        self.troupe(source, "backup", self.backup)

        target = self.start_node("--shards=3", name="target")
        self.troupe(target, "restore", self.backup)
        node.wait_until("it is counted without a worker", lambda: note_type(target) == [("1", "1")])
        self.assertIn("schema version", self.summary(target, "actor", "describe", "note:a")["suspended"])
        python_worker.start(self, target, NOTE % 2)
        node.wait_until("it has resumed", lambda: note_type(target) == [("0", "0")])
        self.assertEqual(self.troupe(target, "ask", "note:a", "add", "4"), "7\n")

    def test_a_large_pool_is_backed_up_whole_while_it_is_updated(self):
        source = self.start_node("--shards=2")
        pools = state_pools_pb2_grpc.StatePoolServiceStub(source.channel)
        pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="p", quota_bytes=64 << 20))
        groups = [f"g{i}" for i in range(8)]
        group = json.dumps({str(i): {"n": 0, "note": "x" * 2000} for i in range(400)})

        def update(*operations):
            request = state_pools_pb2.UpdateStateRequest(pool="p", operations=operations)
            return pools.UpdateState(request, timeout=node.DEADLINE).version

        def count():
            return update(
                *({"path": [name, str(random.randrange(400)), "n"], "add_json": "1"} for name in groups),
                {"path": ["scratch"], "set_json": json.dumps("s" * 50_000)},
            )

        filled = [update({"path": [name], "set_json": group}) for name in groups][-1]
        with concurrent.futures.ThreadPoolExecutor() as executor:
            count()
            backup = executor.submit(self.troupe, source, "backup", self.backup)
            while not backup.done():
                count()
            backup.result()

        target = self.start_node("--shards=3", name="target")
        self.troupe(target, "restore", self.backup)
        pools = state_pools_pb2_grpc.StatePoolServiceStub(target.channel)
        restored = pools.GetState(state_pools_pb2.GetStateRequest(pool="p", path=["g0", "0"]), timeout=node.DEADLINE)
        count()
        updates = restored.version - filled + 1
        for name in groups:
            value = pools.GetState(state_pools_pb2.GetStateRequest(pool="p", path=[name]), timeout=node.DEADLINE)
            members = json.loads(value.json).values()
            self.assertEqual((len(members), sum(member["n"] for member in members)), (400, updates))

    def test_transfers_apply_once_across_a_backup_under_load_with_a_failover(self):
        addresses = [node.lasting_address() for _ in range(3)]
        flags = ("--shards=8", "--bootstrap-expect=3", "--join=" + ",".join(addresses))
        members = {
            f"n{i}": self.start_node(*flags, name=f"n{i}", program=BANK, listen=address, await_ready=False)
            for i, address in enumerate(addresses, 1)
        }
        for member in members.values():
            member.await_ready()
        self.await_copies(members["n1"])
        leader = members.pop(shards(members["n1"])[0].leader)
        _, source = members.popitem()
        for name in [*NAMES, "tenant"]:
            ask(source, "account:" + name, "Deposit", amount=OPENING_BALANCE)
        rent = {"to": "landlord", "amount": 700}
        load = CallLoad(source, random_transfer)
        calls = []

        def after(method):
            calls.append(method)
            if method == "OpenSnapshot" and calls.count(method) == 1:
                leader.kill()
                ask(source, "account:tenant", "ScheduleTransfer", name="rent", delay_ms=3000, transfer=rent)

        with load.running():
            load.await_more(30)
            saved = self.summary(Relay(self, source, after), "backup", self.backup, "--timeout=60s")
        self.assertGreater(calls.count("OpenSnapshot"), 1, "the first snapshot was lost with its node")
        total = OPENING_BALANCE * len(NAMES)
        node.wait_until("the source delivers again", lambda: sum(balances(source).values()) == total)
        final = balances(source)

        target = self.start_node("--shards=3", name="target", program=BANK)
        restored = self.summary(target, "restore", self.backup)
        self.assertEqual(restored["actors"], saved["actors"])
        node.wait_until("the reminder fires", lambda: balance(target, "landlord") == 700)
        self.assertEqual(balance(target, "tenant"), OPENING_BALANCE - 700)
        node.wait_until("money is conserved", lambda: sum(balances(target).values()) == total)
        # The transfers after the backup take effect now, and the others do not again.
        for call, _ in load.replies:
            ask(target, **call)
        node.wait_until("every transfer has applied once", lambda: balances(target) == final)

    def test_transfers_apply_once_across_a_snapshot_under_load(self):
        source = self.start_node("--shards=8", program=BANK)
        for name in NAMES:
            ask(source, "account:" + name, "Deposit", amount=OPENING_BALANCE)
        load = CallLoad(source, random_transfer)

        def after(method):
            if method == "ReadSystemRows":
                load.await_more(3)

        with load.running():
            load.await_more(30)
            self.troupe(Relay(self, source, after), "backup", self.backup)
        total = OPENING_BALANCE * len(NAMES)
        node.wait_until("the source has delivered all", lambda: sum(balances(source).values()) == total)

        target = self.start_node("--shards=3", name="target", program=BANK)
        self.troupe(target, "restore", self.backup)
        node.wait_until("money is conserved", lambda: sum(balances(target).values()) == total)
        for call, _ in load.replies:
            ask(target, **call)
        node.wait_until("every transfer has applied once", lambda: balances(target) == balances(source))

    def test_counters_and_idempotency_keys_survive_a_backup_under_load(self):
        source = self.start_node("--shards=4")
        self.troupe(source, "auth", "user", "add", "alice")
        self.troupe(source, "set", "a", "1")
        counters = ["counter:" + name for name in (*NAMES, "{ü}%")]
        for counter in counters:
            ask(source, counter, "Add", n=1)
        load = CallLoad(
            source, lambda: {"actor": random.choice(counters), "message": "Add", "n": random.randint(1, 99)}
        )
        with load.running():
            load.await_more(50)
            before = list(load.replies)
            self.assertRegex(self.troupe(source, "backup", self.backup), "1 key, .*, 13 actors, with users and roles")
            load.await_more(10)

        target = self.start_node("--shards=7", name="target")
        self.assertIn("13 actors", self.troupe(target, "restore", self.backup))
        self.assertIn("alice", self.troupe(target, "auth", "user", "list"))
        self.assertEqual([(call, ask(target, **call)) for call, _ in before], before)
        for call, _ in load.replies:
            ask(target, **call)
        self.assertEqual(
            [ask(target, each, "Get") for each in counters], [ask(source, each, "Get") for each in counters]
        )

        # The record of this restore must not reach the next cluster.
        second = self.backup.with_name("second")
        self.assertEqual(plain_backup.write(target, second)["actors"]["count"], "13")
        rows = [
            row
            for path in second.glob("*.rows")
            for row in backup_pb2.RestoreSystemRowsRequest.FromString(path.read_bytes()).rows
        ]
        self.assertEqual([row.key for row in rows if row.kind == 2 and b"{counter:" not in row.key], [])

    def back_up_a_transfer_in_flight(self):
        """A restore writes four files: an outbox, an idempotency key, two heads and the due index."""
        source = self.start_node("--shards=1", program=BANK)
        for name in ("alice", "bob"):
            ask(source, "account:" + name, "Deposit", amount=100)
        ask(source, "account:alice", "Withdraw", key="once", amount=30)
        summary = self.troupe(TransferringRelay(self, source), "backup", self.backup)
        self.assertIn("2 actors and 1 queued message", summary)
        return self.start_node("--shards=3", name="target", program=BANK)

    def test_a_killed_restore_is_repeated_also_after_its_actors_have_run(self):
        target = self.back_up_a_transfer_in_flight()
        self.kill_after("TrackActorRestore", 4, target, "restore", self.backup)
        self.assertIn("--again", self.troupe(target, "restore", self.backup, code=5))
        self.assertIn("is unfinished", self.troupe(target, "status", code=6))
        # Each attempt repeats the file that the one before has written, but not recorded.
        for files in (1, 2, 2, 2):
            self.kill_after("RestoreActorRows", files, target, "restore", "--again", self.backup)
        self.troupe(target, "restore", "--abandon")
        node.wait_until("the transfer arrives", lambda: balance(target, "bob") == 130)
        ask(target, "account:alice", "Transfer", to="bob", amount=5)
        for _ in range(2):
            self.assertIn("2 actors", self.troupe(target, "restore", "--mix", self.backup))
        # Messages between two actors arrive in order, so no old one can follow this.
        ask(target, "account:alice", "Transfer", to="bob", amount=1)
        node.wait_until("each transfer has arrived once", lambda: balance(target, "bob") == 136)
        self.assertEqual(balance(target, "alice"), 64)

    def test_a_restore_notices_an_actor_that_was_called_too_early(self):
        target = self.back_up_a_transfer_in_flight()
        self.kill_after("RestoreActorRows", 1, target, "restore", self.backup)
        self.troupe(target, "restore", "--abandon")
        ask(target, "account:bob", "Deposit", amount=1)
        refusal = self.troupe(target, "restore", "--mix", self.backup, code=5)
        self.assertIn('"account:bob" was called before the restore was complete', refusal)

    def test_a_restore_never_merges_actors_or_reads_damaged_ones(self):
        n1 = self.start_node("--shards=2")
        self.troupe(n1, "set", "a", "1")
        ask(n1, "counter:a", "Add", n=1)
        self.troupe(n1, "backup", self.backup)
        self.troupe(n1, "del", "a")
        self.assertIn("1 actor", self.troupe(n1, "restore", self.backup), "the same actors are no obstacle")
        self.troupe(n1, "del", "a")

        ask(n1, "counter:a", "Add", n=1)
        other = self.start_node("--shards=2", name="other")
        ask(other, "counter:b", "Add", n=1)
        for at in (n1, other):
            for mix in ([], ["--mix"]):
                refusal = self.troupe(at, "restore", *mix, self.backup, code=5)
                self.assertIn("--skip-actors", refusal)
                self.assertNotIn("users", refusal)
            self.assertEqual(self.troupe(at, "count"), "0\n")
        self.assertNotIn("actor", self.troupe(n1, "restore", "--skip-actors", self.backup))
        self.assertEqual((self.troupe(n1, "get", "a"), ask(n1, "counter:a", "Get")), ("1\n", 2))

        self.troupe(n1, "backup", self.backup)
        file = max(self.backup.glob("*.data"))
        file.write_bytes(file.read_bytes()[:-1])
        for command in (["restore"], ["backup", "verify"]):
            self.assertIn(file.name + " is damaged", self.troupe(other, *command, self.backup, code=6))

    def test_bad_rows_are_rejected(self):
        service = backup_service(self.start_node("--shards=2"))
        for kinds in ([], [0], [1], [4], [128], [2] * 1001):
            rows = [backup_pb2.SystemRow(kind=kind, key=b"h{a:b}", version=1) for kind in kinds]
            self.assert_refused(
                Code.INVALID_ARGUMENT, service.RestoreActorRows, backup_pb2.RestoreActorRowsRequest(rows=rows)
            )


if __name__ == "__main__":
    claims.main()
