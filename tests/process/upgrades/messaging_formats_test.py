"""Topics, state pools and workers' actors of each format open whole. formats/make_messaging.py has recorded them."""

import base64
import json
import os
import tarfile

import claims
import cli_jobs
import node
import plain_backup
import stored_data
from cli_jobs import NO
from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc, state_pools_pb2, state_pools_pb2_grpc


class FixtureTest(cli_jobs.CliJobsTest):
    # After a restore, new sequence numbers and versions are above this.
    floor = 0

    def restore(self, backup):
        self.floor = int(self.objects("restore", str(backup))[0]["revisions_above"])

    def unpack(self, name):
        self.fixture = self.path / "fixture"
        with tarfile.open(os.path.join(node.RUNFILES, f"tests/process/formats/{name}.tgz")) as files:
            files.extractall(self.fixture)

    def open_directory(self, finalized=False):
        self.n1.stop()
        self.n1.data_dir = str(self.fixture / "n1")
        self.environment["TROUPE_ENDPOINT"] = stored_data.open_directory(self.n1, finalized=finalized).address


class MessagingFormatsTest(FixtureTest):
    FORMAT = 10
    # The topics and pools that the first fixtures lack.
    FURTHER = ()

    def setUp(self):
        super().setUp()
        self.unpack(f"messaging-{self.FORMAT}")

    def test_its_directory_is_opened(self):
        self.open_directory()
        self.assert_has_all(self.n1)

    def test_its_directory_keeps_all_through_an_upgrade(self):
        self.open_directory(finalized=True)
        self.assert_has_all(self.n1)

    def test_its_backup_is_restored(self):
        self.restore(self.fixture / "backup")
        self.assert_has_all(self.n1)

    def assert_has_all(self, at):
        self.assert_has_topics(durable_topics_pb2_grpc.DurableTopicServiceStub(at.channel))
        self.assert_has_pools(state_pools_pb2_grpc.StatePoolServiceStub(at.channel))
        state = self.objects("actor", "describe", "visits:home")[0]["state"]
        self.assertEqual((state["type"], state["schema_version"]), ("json", 1))
        self.assertEqual(json.loads(base64.b64decode(state["protobuf"])), {"n": 7})
        (role,) = (role for role in self.objects("auth", "role", "list") if role["name"] == "app")
        permissions = [role["permissions"][kind] for kind in ("publish", "subscribe", "pool", "host")]
        self.assertEqual(permissions, [["a."], ["b."], ["c."], ["visits:"]])

    def assert_has_topics(self, topics):
        (orders,) = (topic for topic in self.objects("topic", "list") if topic["topic"] not in self.FURTHER)
        self.assertEqual((orders["topic"], orders["max_messages"]), ("orders", 4))
        self.assertEqual({each["name"]: each["next"] for each in orders["consumers"]}, {"away": 2, "billing": 5})
        fetched = topics.Fetch(durable_topics_pb2.FetchRequest(topic="orders", consumer="away"), timeout=node.DEADLINE)
        self.assertEqual(fetched.skipped, 1)
        self.assertEqual(
            [(each.sequence, each.subject, each.data) for each in fetched.messages],
            [(3, "us.created", b"3"), (4, "", b"\x00\xff"), (5, "eu.paid", b"5"), (6, "us.paid", b"6")],
        )
        self.cli("topic", "create", "deleted")
        for topic, sequence in (("orders", 7), ("deleted", 3)):
            self.assertEqual(self.objects("topic", "describe", topic)[0]["last"], sequence - 1, topic)
            append = durable_topics_pb2.AppendRequest(topic=topic, messages=[{}])
            self.assertEqual(topics.Append(append, timeout=node.DEADLINE).sequence, max(sequence, self.floor + 1))

    def assert_has_pools(self, pools):
        (listed,) = (pool for pool in self.objects("pool", "states") if pool["pool"] not in self.FURTHER)
        self.assertEqual((listed["pool"], listed["version"], listed["quota_bytes"]), ("rooms.1", 2, 1000))
        document = {"joined": 2**63 + 1, "players": {"Grüße": [1, None], "ann": {"score": 0.5}}}
        self.assertEqual(json.loads(self.cli("pool", "get", "rooms.1")), document)
        self.cli("pool", "get", "deleted", code=NO)
        pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="deleted"), timeout=node.DEADLINE)
        recreated = pools.GetState(state_pools_pb2.GetStateRequest(pool="deleted"), timeout=node.DEADLINE)
        self.assertEqual(recreated.version, max(3, self.floor + 1))


class MessagingFormat11Test(MessagingFormatsTest):
    FORMAT = 11


class SharedEventRowsTest(MessagingFormatsTest):
    FORMAT = "11-shared"


class DataRowsTest(MessagingFormatsTest):
    FORMAT = "11-rows"
    FURTHER = ("large", "sized")

    def assert_has_all(self, at):
        super().assert_has_all(at)
        wide = {f"k{i}": i for i in range(500)}
        document = {"wide": wide, "text": "é" * 20_000, "array": list(range(200)), "k" * 300: {"nested": wide}}
        self.assertEqual(json.loads(self.cli("pool", "get", "large")), document)
        # Only a path depends on the hash functions.
        pools = state_pools_pb2_grpc.StatePoolServiceStub(at.channel)
        for key, value in wide.items():
            request = state_pools_pb2.GetStateRequest(pool="large", path=["k" * 300, "nested", key])
            self.assertEqual(pools.GetState(request, timeout=node.DEADLINE).json, str(value))
        (sized,) = self.objects("topic", "describe", "sized")
        self.assertEqual((sized["first"], sized["bytes"], sized["max_bytes"]), (51, 1500, 1500))
        (sized,) = self.objects("topic", "update", "sized", "--max-bytes=11")
        self.assertEqual((sized["first"], sized["bytes"]), (796, 10))


class Format16Test(DataRowsTest):
    FORMAT = 16


class Release04Test(DataRowsTest):
    FORMAT = "release-0.4"


class Release05Test(DataRowsTest):
    FORMAT = "release-0.5"


class Release06Test(DataRowsTest):
    FORMAT = "release-0.6"


class Release07Test(DataRowsTest):
    FORMAT = "release-0.7"


class DamagedPoolTest(FixtureTest):
    """Release 0.4 stored the member `n` of these pools with an empty name. See formats/make_damaged_pool.py."""

    LONG_KEY = "x" * 257
    DOCUMENT = {"doc": {**{f"k{i}": "v" * 100 for i in range(30)}, "k1": "w"}, "n": 3, LONG_KEY: 1}

    def setUp(self):
        super().setUp()
        self.unpack("damaged-pool-0.4")

    def test_the_pools_in_a_directory_read_whole_and_take_updates(self):
        self.open_directory()
        self.assert_pools_work()

    def test_the_pools_in_a_directory_do_so_after_an_upgrade(self):
        self.open_directory(finalized=True)
        self.assert_pools_work()

    def test_the_pools_in_a_backup_read_whole_and_take_updates(self):
        self.cli("restore", str(self.fixture / "backup"))
        self.assert_pools_work()

    def assert_pools_work(self):
        pools = state_pools_pb2_grpc.StatePoolServiceStub(self.n1.channel)
        grown = {f"m{i}": "v" * 100 for i in range(30)}
        # Each update, and the members that it changes.
        updates = [
            ([{"path": [self.LONG_KEY], "add_json": "1"}], {self.LONG_KEY: 2}),
            ([{"path": [key], "set_json": json.dumps(value)} for key, value in grown.items()], grown),
            ([{"path": ["n"], "add_json": "1"}], {"n": 4}),
            ([{"path": ["n"], "set_json": '{"a":5}'}], {"n": {"a": 5}}),
        ]
        for pool in ("flushed", "logged"):
            expected = dict(self.DOCUMENT)
            self.assertEqual(json.loads(self.cli("pool", "get", pool)), expected)
            watch = pools.WatchState(state_pools_pb2.GetStateRequest(pool=pool), timeout=node.DEADLINE)
            self.assertEqual(json.loads(next(each.json for each in watch if each.version)), expected)
            watch.cancel()
            for operations, changed in updates:
                request = state_pools_pb2.UpdateStateRequest(pool=pool, operations=operations)
                pools.UpdateState(request, timeout=node.DEADLINE)
                expected.update(changed)
                self.assertEqual(json.loads(self.cli("pool", "get", pool)), expected)

        self.n1.kill()
        self.environment["TROUPE_ENDPOINT"] = self.n1.start().address
        for pool in ("flushed", "logged"):
            self.assertEqual(json.loads(self.cli("pool", "get", pool)), expected)


class TombstoneTablesTest(FixtureTest):
    """Only tombstone tables are left of the topics and pools of formats/make_tombstones.py."""

    def setUp(self):
        super().setUp()
        self.unpack("tombstones-12")

    def assert_numbers_continue(self, at):
        self.assertEqual(self.objects("topic", "list") + self.objects("pool", "states"), [])
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(at.channel)
        pools = state_pools_pb2_grpc.StatePoolServiceStub(at.channel)
        found, ends = [], []
        for number in range(51):
            topic, pool = f"t{number}", f"p{number}"
            topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic=topic), timeout=node.DEADLINE)
            pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool=pool), timeout=node.DEADLINE)
            describe = durable_topics_pb2.DescribeTopicRequest(topic=topic)
            ends.append(topics.DescribeTopic(describe, timeout=node.DEADLINE).last + 1)
            first = topics.Append(durable_topics_pb2.AppendRequest(topic=topic, messages=[{}]), timeout=node.DEADLINE)
            state = pools.GetState(state_pools_pb2.GetStateRequest(pool=pool), timeout=node.DEADLINE)
            found.append((first.sequence, state.version))
        # The last names are new.
        stored = [*((3 * number + 2, number + 3) for number in range(50)), (1, 1)]
        self.assertEqual(ends, [sequence for sequence, _ in stored])
        self.assertEqual(found, [(self.floor + 1, self.floor + 1)] * len(stored) if self.floor else stored)

    def test_its_directory_is_opened_and_backed_up_for_another_number_of_shards(self):
        self.open_directory()
        backup = self.path / "backup"
        self.cli("backup", str(backup))
        self.assertEqual(plain_backup.write(self.n1, self.path / "archive")["format"], 7)
        self.assert_numbers_continue(self.n1)
        target = self.start_node("--shards=7", name="target")
        self.environment["TROUPE_ENDPOINT"] = target.address
        self.restore(backup)
        self.assert_numbers_continue(target)

    def test_its_backup_is_restored(self):
        self.restore(self.fixture / "backup")
        self.assert_numbers_continue(self.n1)

    def test_its_directory_keeps_all_through_an_upgrade(self):
        self.open_directory(finalized=True)
        self.assert_numbers_continue(self.n1)


if __name__ == "__main__":
    claims.main()
