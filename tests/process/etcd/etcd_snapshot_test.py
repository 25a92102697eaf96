"""The Snapshot RPC, and the import of its file. etcd_migration_test.py has the cases that need etcd."""

import hashlib
import json
import time

import claims
import etcd_api
import grpc
import node
import tls_cluster
from cli_jobs import USAGE
from etcd_programs import leader_of
from etcd_snapshots import IMPORT, SnapshotsTest, contents, fill, put_many, revision
from troupe.keyspace.v1 import keyspace_pb2, keyspace_pb2_grpc
from troupe.kv.v1 import kv_pb2


def download(responses):
    return b"".join(each.blob for each in responses)


class EtcdSnapshotTest(SnapshotsTest, tls_cluster.TlsTest):
    def save_sample(self):
        """Returns a client of the keyspace that is now in the file."""
        _, source = self.start_single("source")
        fill(source)
        self.file.write_bytes(download(source.Snapshot()))
        return source

    def slow_client(self, to):
        """It buffers so little that a snapshot proceeds only as it is read."""
        channel = grpc.insecure_channel(to.etcd_address, [("grpc.http2.bdp_probe", 0)])
        return etcd_api.Client(self.enterContext(channel))

    def fill_several_pages(self, client):
        put_many(client, range(2000, 2160), b"v" * 100_000, at_once=10)

    def test_responses_count_up_and_then_down_to_the_checksum(self):
        _, source = self.start_single("source")
        self.fill_several_pages(source)
        *responses, last = source.Snapshot()
        measured = [each.remaining_bytes for each in responses if not each.blob]
        self.assertEqual(measured, sorted(set(measured)))
        self.assertGreater(measured[0], 0)
        remaining, saved = len(download(responses)), revision(source)
        for each in responses[len(measured) :]:
            remaining -= len(each.blob)
            self.assertEqual((each.remaining_bytes, each.header.revision), (remaining, saved))
        self.assertEqual(last.blob, hashlib.sha256(download(responses)).digest())

    def test_status_a_metric_and_the_log_show_its_progress(self):
        n1, client = self.start_single("n1")
        self.fill_several_pages(client)
        responses = self.slow_client(n1).Snapshot()
        read = next(each for each in responses if each.blob)
        self.assertRegex(self.troupe(n1, "status"), r"an etcd snapshot of keyspace default has sent \d\d?% of 1\d")
        self.assertTrue(0 < n1.metric("troupe_etcd_snapshot_remaining_bytes") <= read.remaining_bytes)
        download(responses)
        n1.await_log("an etcd snapshot of keyspace default has sent 100% of .*, and has ended")
        self.assertNotIn("an etcd snapshot", self.troupe(n1, "status"))

    def test_an_import_from_a_pipe_keeps_keys_revisions_and_leases(self):
        source = self.save_sample()
        n1, target = self.start_single("n1")
        summary = self.troupe(n1, "-o", "json", *IMPORT, "-", stdin=self.file.read_bytes())
        self.assertEqual(json.loads(summary), {"written": 1316, "leases": 3})
        self.assert_contents(target, contents(source))
        self.assertGreater(revision(target), revision(source))
        target.LeaseRevoke(ID=7)
        self.assertEqual(source.items().keys() - target.items().keys(), {b"lock/7"})

    def test_many_long_keys_each_keep_their_lease(self):
        _, source = self.start_single("source")
        for lease in range(1, 1101):
            source.LeaseGrant(ID=lease, TTL=600)
            source.Put(key=b"%01000d" % lease, lease=lease)
        n1, target = self.start_single("n1")
        self.troupe(n1, *IMPORT, "-", stdin=download(source.Snapshot()))
        self.assert_contents(target, contents(source))

    def test_native_keys_take_no_leases(self):
        n1, client = self.start_single("n1")
        client.Put(key=b"leased", lease=client.LeaseGrant(TTL=600).ID)
        client.Put(key=b"plain")
        self.file.write_bytes(download(client.Snapshot()))
        self.assertIn("add --format=etcd", self.troupe(n1, "import", self.file, code=USAGE))
        self.assertIn('skipped "leased": it has a lease', self.troupe(n1, "import", "--format=etcd", self.file))
        self.assertEqual(json.loads(self.troupe(n1, "export").splitlines()[-1]), {"key": "plain", "value": ""})

    def test_a_damaged_file_leaves_no_keyspace(self):
        self.save_sample()
        whole = self.file.read_bytes()
        n1, _ = self.start_single("n1")
        for damaged, cause in [
            *((whole[:size], "is truncated") for size in (20, 8192, len(whole) // 2, -4096 - 32, -1)),
            (whole.replace(b"second", b"sec0nd", 1), "its checksum does not match"),
            (whole[:8192] + bytes(4096) + whole[12288:-32], "page 2 has a wrong header"),
            (bytes(len(whole)), "lacks the header"),
        ]:
            self.file.write_bytes(damaged)
            self.assertRegex(self.troupe(n1, *IMPORT, self.file, code=USAGE), cause + ".*nothing was imported")
        listed = keyspace_pb2_grpc.KeyspaceServiceStub(n1.channel).ListKeyspaces(keyspace_pb2.ListKeyspacesRequest())
        self.assertEqual(list(listed.keyspaces), [])

    def test_a_lease_outlasts_a_slow_import_and_then_expires(self):
        n1, client = self.start_single("n1")
        keyspaces = keyspace_pb2_grpc.KeyspaceServiceStub(n1.channel)
        own, ttl = {"name": "default", "creation_id": 1}, 5
        key = {"key": b"lock", "create_revision": 2, "mod_revision": 2, "version": 1, "lease": 7}
        keyspaces.CreateKeyspace(keyspace_pb2.CreateKeyspaceRequest(**own, loading=True))
        load = keyspace_pb2.LoadKeyspaceRequest(**own, leases=[{"id": 7, "ttl_seconds": ttl}], keys=[key])
        keyspaces.LoadKeyspace(load)
        n1.kv.Set(kv_pb2.SetRequest(key=b"timer", ttl_ms=(ttl + 1) * 1000), node.DEADLINE)
        timer = kv_pb2.GetRequest(key=b"timer")
        node.wait_until("a longer TTL has passed", lambda: n1.kv.Get.future(timer, node.DEADLINE).exception())
        opening = time.monotonic()
        opened = keyspaces.OpenKeyspace(keyspace_pb2.OpenKeyspaceRequest(**own))
        [event] = next(client.watch(key=b"lock", start_revision=opened.revision + 1)).events
        self.assertEqual(event.type, event.DELETE)
        self.assertGreaterEqual(time.monotonic() - opening, ttl)

    def test_it_is_of_one_revision_despite_writes_a_compaction_and_a_new_leader(self):
        self.start_troupe()
        writer = etcd_api.connect(self, self.nodes[0])
        self.fill_several_pages(writer)
        fill(writer)
        expected, leader = contents(writer), leader_of(self.nodes)
        responses = self.slow_client(next(each for each in self.nodes if each is not leader)).Snapshot(timeout=120)
        first = next(responses)
        writer.LeaseRevoke(ID=7)
        writer.DeleteRange(**etcd_api.ALL_KEYS)
        put_many(writer, range(500), b"later")
        writer.Compact(revision=revision(writer))
        leader.kill()
        self.file.write_bytes(first.blob + download(responses))
        target, client = self.start_single("target")
        self.troupe(target, *IMPORT, self.file)
        self.assert_contents(client, expected)

    def test_snapshots_take_turns_and_end_with_their_keyspace(self):
        n1, client = self.start_single("n1", "--memory=256MiB")
        self.fill_several_pages(client)
        running = self.slow_client(n1).Snapshot()
        next(running)
        abandoned, waiting = client.Snapshot(), self.slow_client(n1).Snapshot()
        abandoned.cancel()
        later = client.Put(key=b"a").header.revision
        running.cancel()
        self.assertEqual(next(waiting).header.revision, later)
        self.troupe(n1, "keyspace", "delete", "default")
        etcd_api.assert_error(self, "UNAVAILABLE", "the keyspace was deleted or restored", lambda: download(waiting))

    def test_a_node_stops_while_snapshots_run_and_wait(self):
        n1, client = self.start_single("n1", "--memory=256MiB")
        self.fill_several_pages(client)
        running = self.slow_client(n1).Snapshot()
        next(running)
        waiting = client.Snapshot()
        revision(client)
        self.assertEqual(n1.stop()[0], 0)
        for responses in (running, waiting):
            self.assertRaises(grpc.RpcError, download, responses)

    def test_a_reader_gets_only_its_own_keyspace(self):
        n1 = self.start_tls_node(etcd_api.LISTEN, "--shards=1")
        admin, alice = (etcd_api.connect(self, n1, name) for name in ("admin", "alice"))
        admin.Put(key=b"shared")
        self.file.write_bytes(download(admin.Snapshot()))
        self.admin(n1, "import", "--format=etcd", "--keyspace=blue", self.file)
        admin.Put(key=b"secret")
        etcd_api.assert_error(self, "PERMISSION_DENIED", "permission denied", lambda: next(alice.Snapshot()))
        self.admin(n1, "auth", "user", "add", "alice", "--keyspace=blue:read")
        saved = download(alice.Snapshot())
        self.assertEqual((b"shared" in saved, b"secret" in saved), (True, False))
        n1.await_log('user="alice".*Maintenance/Snapshot.*outcome=OK')


if __name__ == "__main__":
    claims.main()
