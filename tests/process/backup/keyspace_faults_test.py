"""Keyspaces keep their data through backups under load, moves, the loss of nodes and recovery."""

import concurrent.futures
import os
import subprocess
import threading

import claims
import etcd_api
import grpc
import node
import plain_backup
from keyspace_backups import LARGEST_VALUE, KeyspaceCase, contents, entry, revision

# Deleting these takes several commits.
LONG_KEYS = [b"long/%04d" % i + b"." * 3990 for i in range(1500)]


def await_service(client):
    def serves():
        try:
            return revision(client)
        except grpc.RpcError as error:
            assert error.code() == grpc.StatusCode.UNAVAILABLE, error
            return False

    node.wait_until("the keyspace serves", serves)
    return client


class BusyBackupTest(KeyspaceCase):
    def test_a_backup_during_writes_and_a_staged_deletion_is_one_revision(self):
        source, client = self.serve(sync_ms=100)
        target, restored = self.serve("target", shards=2)
        self.troupe(source, *self.import_words([entry(key) for key in LONG_KEYS]))
        imported, stop = revision(client), threading.Event()

        def write():
            while not stop.is_set():
                client.Txn(success=[{"request_put": {"key": key, "value": os.urandom(8)}} for key in (b"a", b"z")])

        backups = [self.backup.with_name(f"backup{i}") for i in range(4)]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            calls = [pool.submit(write), pool.submit(client.DeleteRange, key=b"long/", range_end=b"long0")]
            try:
                for backup in backups:
                    self.troupe(source, "backup", backup)
            finally:
                stop.set()
        for call in calls:
            call.result()
        for backup in backups:
            self.troupe(target, "restore", backup, "--keyspace=default")
            found = contents(restored)
            last_put = max([imported, *(kv.mod_revision for kv in found)])
            then = last_put if len(found) > 2 else max(last_put, calls[1].result().header.revision)
            self.assertTrue(found == list(client.Range(**etcd_api.ALL_KEYS, revision=then).kvs), backup)
            self.troupe(target, "keyspace", "delete", "default")

    def test_a_keyspace_that_is_being_deleted_is_left_out_and_its_deletion_outlasts_a_crash(self):
        source, client = self.serve(sync_ms=100)
        client.Put(key=b"a")
        self.troupe(source, *self.import_words([entry(key) for key in LONG_KEYS], "doomed"))
        self.troupe(source, "keyspace", "delete", "doomed", "--no-wait")
        self.assertEqual(self.summary(source, "backup", self.backup)["keyspaces"], 1)
        self.assertLess(self.summary(source, "backup", "verify", self.backup)["keyspace_bytes"], 1000)
        manifest = plain_backup.write(source, self.backup.with_name("plain"))
        self.assertEqual([file["keys"] for file in manifest["keyspaces"]["files"]], ["3"])
        source.kill()
        source.start()
        node.wait_until("it is gone", lambda: list(self.keyspaces(source)) == ["default"])

    def test_a_restore_that_crashes_within_a_staged_deletion_brings_no_key_back(self):
        target, _ = self.serve(sync_ms=300)
        restore = ["restore", self.unpack("keyspaces-12.tgz") / "backup", "--keyspace=default"]
        with subprocess.Popen([node.CLI, "--endpoint=" + target.address, *restore]) as cli:
            node.wait_until("it has the backup's head", lambda: self.keyspaces(target).get("default", {}).get("leases"))
            target.kill()
            cli.kill()
        self.troupe(target.start(etcd_api.LISTEN), *restore, "--again")
        self.assertEqual([key[:8] for key in etcd_api.connect(self, target).items()], [b"a", b"imported", b"leased"])

    def test_a_restored_lease_expires(self):
        source, client = self.serve()
        target, restored = self.serve("target")
        client.Put(key=b"a", lease=client.LeaseGrant(TTL=5).ID)
        self.troupe(source, "backup", self.backup)
        self.troupe(target, "restore", self.backup)
        node.wait_until("its key is deleted", lambda: not restored.items())


class ClusterTest(KeyspaceCase):
    def setUp(self):
        super().setUp()
        self.start_cluster(flags=[etcd_api.LISTEN, "--shards=1"])
        self.await_copies(self.nodes[0])
        self.client = etcd_api.connect(self, self.nodes[0])

    def fill(self):
        self.client.Put(key=b"a", value=b"old")
        self.client.Put(key=b"a", value=os.urandom(LARGEST_VALUE), lease=self.client.LeaseGrant(ID=5, TTL=600).ID)
        return contents(self.client)

    def test_the_largest_values_pass_through_followers_and_an_archive(self):
        keys = {b"%d" % i: os.urandom(size) for i, size in enumerate([900_000, *[LARGEST_VALUE] * 4, 1])}
        for via in self.nodes[:2]:
            self.troupe(via, *self.import_words([entry(*item) for item in keys.items()]))
            cli = [node.CLI, "--endpoint=" + via.address]
            archive = subprocess.check_output([*cli, "backup", "-"], timeout=3 * node.DEADLINE)
            self.troupe(via, "keyspace", "delete", "default")
            subprocess.run([*cli, "restore", "-"], input=archive, check=True, timeout=3 * node.DEADLINE)
            self.assertTrue(self.client.items() == keys)
            self.troupe(via, "verify")
            self.troupe(via, "keyspace", "delete", "default")

    def test_a_keyspace_moves_with_its_shard(self):
        saved, old = self.fill(), list(self.nodes)
        new = [self.start_node(etcd_api.LISTEN, "--join=" + old[0].address, name=f"m{i}") for i in range(3)]
        client = await_service(etcd_api.connect(self, new[0]))
        watch = client.watch(timeout=6 * node.DEADLINE, key=b"a")
        for each in old:
            self.troupe(new[0], "decommission", each.name)
        self.assertTrue(contents(await_service(client)) == saved)
        self.assertEqual(client.Range(key=b"a", revision=2).kvs[0].value, b"old")
        client.LeaseRevoke(ID=5)
        self.assertEqual([(event.type, event.kv.mod_revision) for event in next(watch).events], [(1, 4)])
        self.troupe(new[0], "verify")

    def test_recovery_never_reuses_the_revision_of_a_lost_write(self):
        n1, n2, n3 = self.nodes
        saved = self.fill()
        self.kill_after("LoadKeyspace", 1, n1, *self.import_words([entry(b"a")], "unfinished"))
        self.troupe(n1, "verify")  # so n3 has all of it
        n3.stop()
        await_service(self.client).Put(key=b"lost")
        n1.kill()
        n2.kill()
        subprocess.run([node.NODE, "recover", n3.data_dir, "--yes"], check=True, timeout=node.DEADLINE)
        client = await_service(etcd_api.connect(self, n3.start(etcd_api.LISTEN)))
        self.assertTrue(contents(client) == saved)
        self.assert_continues_above(client, 3)
        self.assertEqual(self.keyspaces(n3)["unfinished"]["state"], "loading")


if __name__ == "__main__":
    claims.main()
