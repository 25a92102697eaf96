"""What the tests of keyspaces' administration share."""

import base64
import json
import pathlib
import tarfile

import actor_backups
import etcd_api
import node

GAP = 1 << 32
NO, USAGE, REFUSED, DAMAGED = 1, 2, 5, 6
LARGEST_VALUE = (1536 << 10) - 100


def entry(key, value=b"v", **fields):
    """A key as etcdctl prints it."""
    texts = {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()}
    return {**texts, "create_revision": 2, "mod_revision": 7, "version": 3, **fields}


def contents(client):
    return list(client.Range(**etcd_api.ALL_KEYS).kvs)


def revision(client):
    return client.Range(key=b"a").header.revision


class KeyspaceCase(actor_backups.ActorBackupCase):
    def serve(self, name="n1", shards=1, **options):
        """A cluster of one node, and a client of its default keyspace."""
        started = self.start_node(etcd_api.LISTEN, f"--shards={shards}", name=name, **options)
        return started, etcd_api.connect(self, started)

    def troupe(self, at, *arguments, code=0):
        return super().troupe(at, "--timeout=30s", *arguments, code=code)

    def keyspaces(self, at):
        lines = map(json.loads, self.troupe(at, "keyspace", "list", "-o", "json").splitlines())
        return {line["keyspace"]: line for line in lines}

    def import_words(self, entries, keyspace="default", **fields):
        dump = pathlib.Path(self.directory, "etcd.json")
        dump.write_text(json.dumps({"header": {"revision": 50}, "kvs": entries, **fields}))
        return "import", "--format=etcd", "--keyspace=" + keyspace, dump

    def unpack(self, fixture):
        with tarfile.open(pathlib.Path(node.RUNFILES, "tests/process/formats", fixture)) as files:
            files.extractall(pathlib.Path(self.directory, "fixture"))
        return pathlib.Path(self.directory, "fixture")

    def assert_closed(self, client):
        for call in (client.Range, client.Put):
            etcd_api.assert_error(self, "UNAVAILABLE", "the keyspace is being restored or deleted", call, key=b"a")

    def assert_continues_above(self, client, old):
        """Watchers of the old revisions must list again, and none of those is used twice."""
        first = revision(client)
        self.assertGreaterEqual(first, old + GAP)
        self.assertEqual(next(client.watch(key=b"a", start_revision=old + 1)).compact_revision, first)
        self.assertEqual(client.Put(key=b"new").header.revision, first + 1)
