"""What the tests of etcd's snapshots share."""

import pathlib
import subprocess

import etcd_api
import node
from etcd_programs import ProgramsTest

IMPORT = ("import", "--format=etcd", "--keyspace=default")


def contents(client):
    """All keys with their metadata, and all leases with their TTLs and keys."""
    leases = (client.LeaseTimeToLive(ID=each.ID, keys=True) for each in client.LeaseLeases().leases)
    return list(client.Range(**etcd_api.ALL_KEYS).kvs), {each.ID: (each.grantedTTL, set(each.keys)) for each in leases}


def revision(client):
    return client.Range(key=b"a").header.revision


def put_many(client, numbers, value=b"v", at_once=100):
    for first in range(0, len(numbers), at_once):
        batch = numbers[first : first + at_once]
        client.Txn(success=[{"request_put": {"key": b"many/%07d" % i, "value": value}} for i in batch])


def fill(client):
    """Leaves a history, leases with and without keys, and a deletion as the last change."""
    put_many(client, range(1500))
    put_many(client, range(0, 1500, 3), b"second")
    client.Compact(revision=revision(client) - 2, physical=True)
    client.DeleteRange(key=b"many/00001", range_end=b"many/00003")
    put_many(client, range(150, 160), b"again")
    for key, value in {
        b"\0\xff": bytes(range(256)),
        b"empty": b"",
        b"k" * 4000: b"v" * 1_560_000,
        b"last": b"",
    }.items():
        client.Put(key=key, value=value)
    for lease, ttl in {7: 600, 8: 900, 9: 600, 2**63 - 1: 9_000_000}.items():
        client.LeaseGrant(ID=lease, TTL=ttl)
    for key, lease in [(b"lock/7", 7), (b"moved", 7), (b"moved", 8), (b"freed", 8), (b"freed", 0), (b"revoked", 9)]:
        client.Put(key=key, lease=lease)
    client.LeaseRevoke(ID=9)
    client.DeleteRange(key=b"last")


class SnapshotsTest(ProgramsTest):
    def setUp(self):
        super().setUp()
        self.file = pathlib.Path(self.directory, "snapshot.db")

    def start_single(self, name, *flags):
        """A cluster of one node, and a client of its etcd port."""
        started = self.start_node(etcd_api.LISTEN, "--shards=1", *flags, name=name)
        return started, etcd_api.connect(self, started)

    def troupe(self, to, *words, code=0, stdin=b""):
        """Returns its errors and its output."""
        command = [node.CLI, "--endpoint=" + to.address, "--timeout=30s", *words]
        environment = node.clean_environment(TMPDIR=self.directory)
        done = subprocess.run(command, input=stdin, capture_output=True, env=environment, timeout=4 * node.DEADLINE)
        self.assertEqual(done.returncode, code, done.stderr)
        return (done.stderr + done.stdout).decode()

    def assert_contents(self, client, expected):
        keys, leases = contents(client)
        self.assertEqual(leases, expected[1])
        self.assertEqual(len(keys), len(expected[0]))
        self.assertEqual(
            [found.key[:20] for found, wanted in zip(keys, expected[0], strict=True) if found != wanted], []
        )
