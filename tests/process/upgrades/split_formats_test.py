"""A release's cluster whose shards have split opens whole. formats/make_split_cluster.py has recorded it."""

import json
import pathlib
import tarfile

import claims
import etcd_api
import node
import python_worker
import scale_cluster
import stored_data
from backlogs import Backlog

from troupe.actor.v1 import actor_pb2
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2
from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc

NAMES = range(12)
# The recording wrote each kind of data once on 3 shards, once on 5 and once on 6.
ROUNDS = (1, 2, 3)
ETCD_LEASE = 7

SCHOOL = """
@worker.actor("course", state=0)
class Course:
    def enroll(self, ctx):
        ctx.state += 1
        return ctx.state

@worker.actor("student", state=[])
class Student:
    def apply(self, ctx):
        raise AssertionError("all students applied during the recording")

    @troupe.on_reply
    def enrolled(self, ctx, outcome):
        ctx.state.append([outcome.context, outcome.reply])
"""


class Release06Test(scale_cluster.ScaleTest):
    ARCHIVE = "split-cluster-release-0.6.tgz"

    def setUp(self) -> None:
        super().setUp()
        self.common_flags = [etcd_api.LISTEN]
        self.fixture = pathlib.Path(self.directory, "fixture")
        with tarfile.open(pathlib.Path(node.RUNFILES, "tests/process/formats", self.ARCHIVE)) as files:
            files.extractall(self.fixture)
        self.rounds = dict(zip(ROUNDS, json.loads((self.fixture / "rounds.json").read_text()), strict=True))

    def open_directories(self) -> node.Node:
        """Starts the three recorded nodes at new addresses, and returns n1."""
        for name in ("n1", "n2", "n3"):
            (self.fixture / name).rename(pathlib.Path(self.directory, name))
        for each in self.add_stored_nodes(3):
            stored_data.assert_version(each, stored_data.OLDEST_SERVING_VERSION)
        self.assertEqual(self.await_balance().shards, 6)
        return self.named("n1")

    def test_its_directories_are_opened(self) -> None:
        self.assert_has_all_of_the_directories(self.open_directories())

    def test_an_upgrade_and_further_splits_keep_all_of_its_directories(self) -> None:
        n1 = self.open_directories()
        self.troupe("upgrade", "finalize")
        self.restart_all()
        stored_data.assert_version(n1, node.NEWEST_VERSION)
        self.troupe("rebalance", "--shards=9")
        self.await_placement("there are 9 shards", lambda placement: placement.shards == 9 and placement.balanced)
        self.assert_has_all_of_the_directories(n1)

    def test_its_backup_is_restored_into_another_number_of_shards(self) -> None:
        self.assertIn('"format":6,', (self.fixture / "backup/MANIFEST").read_text())
        n1 = self.add_node("--shards=2")
        self.troupe("restore", str(self.fixture / "backup"))
        self.assertEqual(self.listed(n1, "leased/"), {}, "a backup has no leased keys")
        self.assert_has_all_of_a_backup(n1)

    def assert_has_all_of_the_directories(self, at: node.Node) -> None:
        self.troupe("verify", "--full")
        self.assert_resumes_watches(at)
        self.assert_has_leases(at)
        client = etcd_api.connect(self, at)
        self.assertEqual([int(client.Range(key=b"round", revision=number + 1).kvs[0].value) for number in ROUNDS],
                         list(ROUNDS))
        self.assert_has_all_of_a_backup(at)

    def assert_has_all_of_a_backup(self, at: node.Node) -> None:
        self.assertIn("alice", self.troupe("auth", "user", "list"))
        self.assert_has_keys(at)
        self.assert_has_keyspaces(at)
        self.assert_has_topics_and_pools(at)
        self.assert_has_counters(at)
        self.assert_answers_open_requests(at)

    def listed(self, at: node.Node, prefix: str) -> dict[str, str]:
        page = at.kv.List(kv_pb2.ListRequest(prefix=prefix.encode()), timeout=node.DEADLINE)
        return {entry.key.decode(): entry.value.decode() for entry in page.entries}

    def assert_has_keys(self, at: node.Node) -> None:
        self.assertEqual(self.listed(at, "key/"), {f"key/{i}": "3" for i in NAMES})
        self.assertEqual(self.listed(at, "deleted/"), {f"deleted/3/{i}": "" for i in NAMES})
        ttl_ms = at.kv.Get(kv_pb2.GetRequest(key=b"key/0"), timeout=node.DEADLINE).ttl_ms
        self.assertEqual(round(ttl_ms / 3_600_000), 240_000)

    def assert_resumes_watches(self, at: node.Node) -> None:
        """Each cursor is from before its round, so the first two name shards that no longer exist."""
        watches = coordination_pb2_grpc.WatchServiceStub(at.channel)
        for first, recorded in self.rounds.items():
            expected = [(f"key/{i}", number) for i in NAMES for number in ROUNDS if number >= first]
            request = coordination_pb2.WatchRequest(key=b"key/", prefix=True, cursor=recorded["cursor"])
            stream, events = watches.Watch(request, timeout=node.DEADLINE), []
            while len(events) < len(expected):
                events += [(event.key.decode(), int(event.value)) for event in next(stream).events]
            stream.cancel()
            # The sort is stable, so this also checks the order of each key's events.
            self.assertEqual(sorted(events, key=lambda event: event[0]), sorted(expected), first)

    def assert_has_leases(self, at: node.Node) -> None:
        leases = coordination_pb2_grpc.LeaseServiceStub(at.channel)
        for first, recorded in self.rounds.items():
            self.assertEqual(self.listed(at, "leased/"),
                             {f"leased/{number}/{i}": "" for i in NAMES for number in ROUNDS if number >= first})
            leases.Revoke(coordination_pb2.RevokeLeaseRequest(lease=recorded["lease"]), timeout=node.DEADLINE)
        self.assertEqual(self.listed(at, "leased/"), {})

    def assert_has_keyspaces(self, at: node.Node) -> None:
        keyspaces = map(json.loads, self.troupe("-o", "json", "keyspace", "list").splitlines())
        self.assertEqual([each["keyspace"] for each in keyspaces], ["blue", "default"])
        client = etcd_api.connect(self, at)
        self.assertEqual([(kv.key, kv.value, kv.version, kv.lease) for kv in client.Range(**etcd_api.ALL_KEYS).kvs],
                         [(b"round", b"3", 3, ETCD_LEASE)])
        client.LeaseRevoke(ID=ETCD_LEASE)
        self.assertEqual(client.items(), {})

    def assert_has_topics_and_pools(self, at: node.Node) -> None:
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(at.channel)
        for i in NAMES:
            for consumer, expected in (("new", ROUNDS), ("reader", ROUNDS[-1:])):
                request = durable_topics_pb2.FetchRequest(topic=f"topic{i}", consumer=consumer)
                messages = topics.Fetch(request, timeout=node.DEADLINE).messages
                self.assertEqual([(each.sequence, int(each.data)) for each in messages],
                                 [(number, number) for number in expected])
            self.assertEqual(json.loads(self.troupe("pool", "get", f"pool{i}")), {"n": 3})

    def assert_has_counters(self, at: node.Node) -> None:
        """The recorded calls return their stored replies, and only a further one counts."""
        for i in NAMES:
            for number in (*ROUNDS, 4):
                call = actor_pb2.Call(actor=f"counter:{i}", message="Add", json='{"n":1}', idempotency_key=str(number))
                self.assertEqual(json.loads(at.actors.Ask(call, timeout=node.DEADLINE).json), {"value": str(number)})

    def assert_answers_open_requests(self, at: node.Node) -> None:
        """The odd students were deleted after their requests, so they must get no outcome."""
        python_worker.start(self, at, SCHOOL)
        backlog = Backlog(self, at)
        self.assertEqual([backlog.final_state(f"course:{i}") for i in NAMES], [1] * len(NAMES))
        self.assertEqual([backlog.final_state(f"student:{i}") for i in NAMES],
                         [None if i % 2 else [[str(i), 1]] for i in NAMES])


class Release07Test(Release06Test):
    ARCHIVE = "split-cluster-release-0.7.tgz"


if __name__ == "__main__":
    claims.main()
