"""A restore or recovery revokes leases, invalidates cursors and keeps fencing tokens rising."""

import concurrent.futures
import json
import pathlib
import subprocess

import claims
import grpc
import node

from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import backup_pb2, backup_pb2_grpc, coordination_pb2, coordination_pb2_grpc, kv_pb2

Code = grpc.StatusCode
GAP = 2**32
# JSON numbers cannot hold this one.
HIGH = 2**53 + 1
HOUR_MS = 3_600_000
LOCKS = [b"lock%d" % i for i in range(12)]


def put(to, key, **fields):
    return to.kv.Set(kv_pb2.SetRequest(key=key, value=b"v", **fields), timeout=node.DEADLINE)


def versions(asked):
    """The version of every key."""
    found, token = {}, ""
    while True:
        page = asked.kv.List(kv_pb2.ListRequest(page_size=1000, page_token=token), timeout=node.DEADLINE)
        found.update((entry.key, entry.version) for entry in page.entries)
        token = page.next_page_token
        if not token:
            return found


def shards(asked):
    def all_serving():
        listed = asked.cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
        return all(shard.serving for shard in listed) and listed

    return node.wait_until("all shards serve", all_serving)


def revisions(asked):
    return [shard.revision for shard in shards(asked)]


def restore_keys(to, keys, version):
    request = backup_pb2.RestoreKeysRequest(keys=[backup_pb2.BackupKey(key=key, version=version) for key in keys])
    backup_pb2_grpc.BackupServiceStub(to.channel).RestoreKeys(request, timeout=node.DEADLINE)


def leases(at):
    return coordination_pb2_grpc.LeaseServiceStub(at.channel)


def grant(at):
    return leases(at).Grant(coordination_pb2.GrantLeaseRequest(ttl_ms=HOUR_MS), timeout=node.DEADLINE).lease


def acquire(at, name, lease):
    request = coordination_pb2.AcquireLockRequest(name=name, lease=lease, wait_ms=20_000)
    response = coordination_pb2_grpc.LockServiceStub(at.channel).Acquire(request, timeout=node.DEADLINE)
    assert response.acquired, response
    return response.entry.token


def watch(at, cursor="", timeout=node.DEADLINE):
    request = coordination_pb2.WatchRequest(prefix=True, cursor=cursor)
    return coordination_pb2_grpc.WatchServiceStub(at.channel).Watch(request, timeout=timeout)


def first_message(at, cursor="", timeout=node.DEADLINE):
    stream = watch(at, cursor, timeout)
    try:
        return next(stream)
    finally:
        stream.cancel()


class Clients:
    """What the clients of a cluster hold: a cursor, and for each lock a lease with a key, and the fencing token."""

    def __init__(self, at):
        self.cursor = first_message(at).cursor
        self.leases = {name: grant(at) for name in LOCKS}
        for name, lease in self.leases.items():
            put(at, b"session/" + name, lease=lease)
        self.tokens = {name: acquire(at, name, lease) for name, lease in self.leases.items()}


class Relay(grpc.GenericRpcHandler):
    """Passes unary calls on to a node. `after` sees each method's name before the caller gets the response."""

    def __init__(self, test, to, after=lambda name: None, unknown=()):
        self._channel, self._after, self._unknown = to.channel, after, unknown
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(2), handlers=[self],
                             options=[("grpc.http2.max_ping_strikes", 0)])
        self.address = "127.0.0.1:%d" % server.add_insecure_port("127.0.0.1:0")
        server.start()
        test.addCleanup(server.stop, None)

    def service(self, details):
        name = details.method.rpartition("/")[2]

        def forward(request, context):
            try:
                response = self._channel.unary_unary(details.method)(request, timeout=node.DEADLINE)
            except grpc.RpcError as error:
                context.abort(error.code(), error.details())
            self._after(name)
            return response

        return None if name in self._unknown else grpc.unary_unary_rpc_method_handler(forward)


class FencingTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.backup = pathlib.Path(self.directory, "backup")

    def troupe(self, at, *arguments, code=0, stdin=""):
        done = subprocess.run([node.CLI, "--endpoint=" + at.address, *arguments], input=stdin, capture_output=True,
                              text=True, timeout=3 * node.DEADLINE, env=node.clean_environment(), check=False)
        self.assertEqual(done.returncode, code, done)
        return done

    def summary(self, at, *arguments, **options):
        return json.loads(self.troupe(at, "-o", "json", *arguments, **options).stdout)

    def recover(self, *arguments):
        return subprocess.run([node.NODE, "recover", "--yes", *arguments], capture_output=True, text=True,
                              timeout=node.DEADLINE, check=True).stdout

    def assert_fenced(self, at, clients, keys, highest_revision):
        """The cluster has exactly `keys`, and nothing that `clients` hold is of use in it."""
        node.wait_until("only the permanent keys are left", lambda: versions(at) == keys)
        self.assertGreater(min(revisions(at)), highest_revision + GAP)
        self.assert_refused(Code.OUT_OF_RANGE, first_message, at, clients.cursor)
        for lease in clients.leases.values():
            self.assert_refused(Code.NOT_FOUND, leases(at).KeepAlive,
                                coordination_pb2.KeepLeaseAliveRequest(lease=lease))
            self.assert_refused(Code.NOT_FOUND, at.kv.Set, kv_pb2.SetRequest(key=b"late", lease=lease))
        lease = grant(at)
        for name, token in clients.tokens.items():
            self.assertGreater(acquire(at, name, lease), token + GAP // 2)

    def test_a_restore_into_more_or_fewer_shards_fences_all_clients(self):
        source = self.start_node("--shards=4")
        keys = {key: put(source, key).version for key in (b"a", b"b", b"{lock0}/note")}
        clients = Clients(source)
        # No key is left to show the highest revision.
        restore_keys(source, [b"deleted"], HIGH)
        highest = source.kv.Delete(kv_pb2.DeleteRequest(key=b"deleted"), timeout=node.DEADLINE).revision
        self.assertIn("skipped 24 keys with a lease", self.troupe(source, "backup", self.backup).stdout)
        stored = self.troupe(source, "export", f"--backup={self.backup}").stdout.splitlines()
        self.assertEqual({json.loads(line)["key"].encode() for line in stored}, set(keys))

        for count in (1, 7):
            target = self.start_node("--shards=%d" % count, name="of%d" % count)
            restored = self.summary(target, "restore", self.backup)
            self.assertEqual((restored["keys"], restored["skipped_leased_keys"]), (3, 24))
            self.assertIn(int(restored["revisions_above"]), range(highest + GAP, highest + 2 * GAP))
            self.assertGreater(min(revisions(target)), int(restored["revisions_above"]))
            self.assert_fenced(target, clients, keys, highest)
            self.troupe(target, "verify", "--full")

    def test_export_and_import_skip_leased_keys(self):
        n1 = self.start_node("--shards=2")
        lease = grant(n1)
        put(n1, b"leased", lease=lease)
        put(n1, b"permanent")
        exported = self.troupe(n1, "export")
        self.assertEqual(exported.stdout, '{"key":"permanent","value":"v"}\n')
        self.assertIn("exported 1 key; skipped 1 key with a lease", exported.stderr)
        listed = self.troupe(n1, "-o", "json", "list").stdout
        leases(n1).Revoke(coordination_pb2.RevokeLeaseRequest(lease=lease), timeout=node.DEADLINE)
        self.assertEqual(self.summary(n1, "import", "-", stdin=listed), {"written": 1, "skipped_leased_keys": 1})
        self.assertEqual(set(versions(n1)), {b"permanent"})

    def test_a_restore_into_the_same_cluster_is_ordinary_writes(self):
        n1 = self.start_node("--shards=2")
        lease, version = grant(n1), put(n1, b"a").version
        self.troupe(n1, "backup", self.backup)
        self.troupe(n1, "del", "a")
        cursor = first_message(n1).cursor
        restored = self.troupe(n1, "restore", "--above-revision=%d" % HIGH, self.backup)
        self.assertIn("its leases and watches continue", restored.stderr)
        self.assertGreater(min(revisions(n1)), HIGH + GAP)
        # Its tag puts this write behind the restored one.
        later = put(n1, b"{a}later", lease=lease).version
        events, stream = [], watch(n1, cursor)
        while len(events) < 2:
            events += [(event.key, event.version) for event in next(stream).events]
        stream.cancel()
        self.assertEqual(events, [(b"a", version), (b"{a}later", later)])

    def test_a_restore_that_is_killed_after_any_write_can_be_repeated(self):
        source = self.start_node("--shards=2")
        for batch in range(3):
            restore_keys(source, [b"key/%d/%d" % (batch, i) for i in range(700)], 10 + batch)
        self.troupe(source, "auth", "user", "add", "alice")
        self.troupe(source, "backup", self.backup)
        keys, highest = versions(source), max(revisions(source))
        target = self.start_node("--shards=3", name="target")

        def restore_until(method, count, *flags):
            calls = []

            def after(name):
                calls.append(name)
                if calls.count(method) >= count:
                    restore.kill()
                    restore.wait()

            command = [node.CLI, "--endpoint=" + Relay(self, target, after).address, "restore", *flags, self.backup]
            restore = subprocess.Popen(command, env=node.clean_environment())
            self.addCleanup(restore.kill)
            self.assertEqual(restore.wait(node.DEADLINE), -9)

        restore_until("RestoreSystemRows", 1)
        restore_until("RaiseRevisions", 1)
        first_raised = max(revisions(target))
        restore_until("RestoreKeys", 1)
        self.troupe(target, "restore", "--abandon")
        self.assertEqual(len(versions(target)), 1000)
        # A client that comes too early gets a new version, and the rest of the restore keeps its write.
        missing = min(set(keys) - set(versions(target)))
        keys[missing] = put(target, missing).version
        self.assertGreater(keys[missing], highest + GAP)
        self.assertIn("--mix", self.troupe(target, "restore", self.backup, code=5).stderr)
        restore_until("RestoreKeys", 2, "--mix")
        self.troupe(target, "restore", "--again", self.backup)
        self.assertEqual(versions(target), keys)
        self.assertIn("alice", self.troupe(target, "auth", "user", "list").stdout)
        self.assertLess(max(revisions(target)), first_raised + GAP, "the gap is added once")

    def test_a_restore_says_when_it_cannot_raise_revisions(self):
        n1 = self.start_node("--shards=2")
        put(n1, b"a")
        self.troupe(n1, "backup", self.backup)
        self.troupe(n1, "del", "a")
        refused = self.troupe(n1, "restore", "--above-revision=%d" % (2**64 - 1), self.backup, code=5)
        self.assertIn("above %d at most" % 2**61, refused.stderr)
        self.troupe(n1, "restore", "--abandon")
        self.assertEqual(versions(n1), {})

    def test_lease_and_history_rows_cannot_be_restored(self):
        service = backup_pb2_grpc.BackupServiceStub(self.start_node("--shards=1").channel)
        for kind in (128, 129):
            request = backup_pb2.RestoreSystemRowsRequest(rows=[backup_pb2.SystemRow(kind=kind, key=b"k", version=1)])
            self.assert_refused(Code.INVALID_ARGUMENT, service.RestoreSystemRows, request,
                                says="never part of a backup")

    def test_a_recovery_fences_all_clients_also_in_shards_that_are_lost(self):
        n1 = self.start_node("--shards=4", "--replicas=1")
        n2 = self.start_node("--join=" + n1.address, name="n2")
        node.wait_until("n2 has half of the shards",
                        lambda: [list(each.copies) for each in shards(n1)].count(["n2"]) == 2)
        self.troupe(n1, "status", "--wait=balanced", "--timeout=60s")
        # As after a restore, all revisions are far above what a recovery adds.
        request = backup_pb2.RaiseRevisionsRequest(highest_old_revision=HIGH)
        backup_pb2_grpc.BackupServiceStub(n1.channel).RaiseRevisions(request, timeout=node.DEADLINE)
        clients = Clients(n1)
        kept = {shard.id for shard in shards(n1) if "n2" in shard.copies}
        written = {key: put(n1, key) for key in (b"key%d" % i for i in range(20))}
        keys = {key: response.version for key, response in written.items() if response.shard in kept}
        # The lost shards' last writes take some of the margin, so only the others are known exactly.
        highest = max(shard.revision for shard in shards(n1) if shard.id in kept)
        n1.kill()
        n2.kill()
        plan = self.recover("--allow-data-loss", n2.data_dir)
        self.assertIn("2 of 4 shards LOST", plan)
        self.assertIn("Native leases are revoked", plan)
        self.assert_fenced(n2.start(), clients, keys, highest)


if __name__ == "__main__":
    claims.main()
