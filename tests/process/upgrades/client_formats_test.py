"""A release's etcd keyspace and queued Python messages survive. formats/make_clients.py has recorded them."""

import datetime
import pathlib
import tarfile
import uuid

import claims
import etcd_api
import node
import python_worker
import scale_cluster
import stored_data
from backlogs import Backlog

LEASE = 7
LEASED = [b"leased/flushed", b"leased/logged"]
# The revision, key and value of each write. The empty value is a deletion.
HISTORY = [
    (2, b"a", b"1"),
    (3, b"gone", b"1"),
    (4, b"a", b"2"),
    (5, b"leased/flushed", b"v"),
    (6, b"gone", b""),
    (7, b"a", b"3"),
    (8, b"leased/logged", b"v"),
]

# `note` has no annotation, so only the stored message can tell its argument's type.
BILL = """
import dataclasses, decimal

@dataclasses.dataclass
class Line:
    price: decimal.Decimal

@worker.actor("bill", state=[], typed=True)
class Bill:
    def note(self, ctx, value):
        ctx.state.append(repr(value))

    def charge(self, ctx, line: Line):
        ctx.state.append(repr(line))
"""


class Release05Test(scale_cluster.ScaleTest):
    ARCHIVE = "clients-release-0.5.tgz"

    def setUp(self):
        super().setUp()
        self.fixture = pathlib.Path(self.directory, "fixture")
        with tarfile.open(pathlib.Path(node.RUNFILES, "tests/process/formats", self.ARCHIVE)) as files:
            files.extractall(self.fixture)

    def test_its_directory_is_opened(self):
        n1 = stored_data.open_directory(self.node(data_dir="fixture/n1"), etcd_api.LISTEN)
        self.assert_has_history(n1)
        self.assert_has_keys_and_lease(n1)
        self.assert_delivers_messages(n1)

    def test_its_directory_keeps_all_through_an_upgrade(self):
        n1 = stored_data.open_directory(self.node(data_dir="fixture/n1"), etcd_api.LISTEN, finalized=True)
        self.assert_has_history(n1)
        self.assert_has_keys_and_lease(n1)
        self.assert_delivers_messages(n1)

    def test_its_backup_is_restored_with_a_compacted_history(self):
        n1 = self.start_node(etcd_api.LISTEN, "--shards=3")
        self.troupe("restore", str(self.fixture / "backup"))
        etcd_api.assert_error(self, "OUT_OF_RANGE", "mvcc: required revision has been compacted",
                              etcd_api.connect(self, n1).Range, key=b"a", revision=4)
        self.assert_has_keys_and_lease(n1)
        self.assert_delivers_messages(n1)

    def assert_has_history(self, at):
        client = etcd_api.connect(self, at)
        expected = {}
        for revision, key, value in HISTORY:
            if value:
                expected[key] = value
            else:
                del expected[key]
            found = client.Range(**etcd_api.ALL_KEYS, revision=revision).kvs
            self.assertEqual({kv.key: kv.value for kv in found}, expected, revision)
        watch, events = client.watch(**etcd_api.ALL_KEYS, start_revision=2), []
        while len(events) < len(HISTORY):
            events += next(watch).events
        self.assertEqual([(each.kv.mod_revision, each.kv.key, each.kv.value) for each in events], HISTORY)

    def assert_has_keys_and_lease(self, at):
        client = etcd_api.connect(self, at)
        found = client.Range(**etcd_api.ALL_KEYS).kvs
        self.assertEqual([(kv.key, kv.create_revision, kv.mod_revision, kv.version, kv.lease) for kv in found],
                         [(b"a", 2, 7, 3, 0), (LEASED[0], 5, 5, 1, LEASE), (LEASED[1], 8, 8, 1, LEASE)])
        lease = client.LeaseTimeToLive(ID=LEASE, keys=True)
        self.assertEqual((lease.grantedTTL, sorted(lease.keys)), (9_000_000_000, LEASED))
        client.LeaseRevoke(ID=LEASE)
        self.assertEqual(client.items(), {b"a": b"3"})

    def assert_delivers_messages(self, at):
        backlog = Backlog(self, at)
        self.assertEqual(backlog.describe("bill:ada").inbox.size, 5)
        python_worker.start(self, at, BILL)
        self.assertEqual(backlog.final_state("bill:ada"), [
            "Line(price=Decimal('5.00'))",  # handled during the recording
            "Decimal('19.90')",
            "'19.90'",
            "Line(price=Decimal('0.10000000000000000001'))",
            "{'tax': [Decimal('1.50')]}",
            repr([datetime.datetime(2030, 1, 31, 12), datetime.date(2030, 1, 31), uuid.UUID(int=1), b"\xff"]),
        ])


class Release06Test(Release05Test):
    ARCHIVE = "clients-release-0.6.tgz"


class Release07Test(Release05Test):
    ARCHIVE = "clients-release-0.7.tgz"


if __name__ == "__main__":
    claims.main()
