"""`troupe keyspace`, and the backup, restore and import of etcd keyspaces on single nodes."""

import time

import claims
import etcd_api
import grpc
import node
import stored_data
from actor_backups import backup_service
from keyspace_backups import DAMAGED, GAP, NO, REFUSED, USAGE, KeyspaceCase, contents, entry, revision
from troupe.keyspace.v1 import keyspace_pb2, keyspace_pb2_grpc
from troupe.kv.v1 import backup_pb2

Code = grpc.StatusCode


class CommandTest(KeyspaceCase):
    def test_keyspaces_are_created_changed_listed_and_deleted(self):
        n1, client = self.serve(shards=2)
        made = self.summary(n1, "keyspace", "create", "blue", "--quota=1MiB")
        self.assertEqual((made["revision"], made["quota_bytes"], made["history_ms"]), ("1", 1 << 20, 86_400_000))
        self.assertEqual(self.summary(n1, "keyspace", "set", "blue", "--history=all"), {**made, "history_ms": 0})
        for words, code, cause in (
            ("create blue", NO, "exists"),
            ("set red --quota=1GB", NO, "troupe keyspace list"),
            ("delete red", NO, "troupe keyspace list"),
            ("create a}b", REFUSED, "letters, digits"),
            ("set blue", USAGE, "--quota or --history"),
            ("set blue --history=24", USAGE, "such as 30m"),
        ):
            self.assertIn(cause, self.troupe(n1, "keyspace", *words.split(), code=code))

        client.Put(key=b"a", lease=client.LeaseGrant(TTL=600).ID)
        listed = [(each["name"], each["revision"], each["leases"]) for each in n1.api("keyspaces")["keyspaces"]]
        self.assertEqual(listed, [("blue", "1", "0"), ("default", "2", "1")])
        self.assertRegex(n1.http("/metrics")[2].decode(), r'troupe_keyspace_leases{keyspace="default",shard="."} 1')
        self.assertEqual(self.summary(n1, "keyspace", "delete", "default")["state"], "deleted")
        self.assertEqual(list(self.keyspaces(n1)), ["blue"])
        client.Put(key=b"b")
        self.assertEqual((client.items(), list(client.LeaseLeases().leases)), ({b"b": b""}, []))

    def test_a_keyspace_continues_above_the_revisions_of_a_deleted_one(self):
        n1, client = self.serve()
        last = [client.Put(key=b"a") for _ in range(5)][-1].header.revision
        self.troupe(n1, "keyspace", "delete", "default")
        n1.kill()
        client = etcd_api.connect(self, n1.start(etcd_api.LISTEN))
        empty, watch = revision(client), client.watch(key=b"a")
        self.assertGreater(empty, last)
        self.assertEqual(client.DeleteRange(key=b"a").header.revision, empty)
        self.assertEqual(self.keyspaces(n1), {})
        for expected in (empty + 1, empty + 2):
            self.assertEqual(next(client.watch(key=b"a", start_revision=last + 1)).compact_revision, empty)
            self.assertEqual(client.Put(key=b"a").header.revision, expected)
            self.assertEqual(next(watch).events[0].kv.mod_revision, expected)
        self.troupe(n1, "keyspace", "delete", "default")
        self.assertGreater(int(self.summary(n1, "keyspace", "create", "default")["revision"]), empty + 2)

    def test_only_its_loader_writes_to_a_keyspace_and_only_while_it_is_closed(self):
        n1, client = self.serve()
        stub = keyspace_pb2_grpc.KeyspaceServiceStub(n1.channel)
        own = {"name": "default", "creation_id": 7}
        key = {"key": b"a", "create_revision": 2, "mod_revision": 2, "version": 1}

        def refused(code, **fields):
            self.assert_refused(code, stub.LoadKeyspace, keyspace_pb2.LoadKeyspaceRequest(**{**own, **fields}))

        def twice(call, request):
            self.assertEqual(call(request, node.DEADLINE), call(request, node.DEADLINE))

        refused(Code.NOT_FOUND, keys=[key])
        twice(stub.CreateKeyspace, keyspace_pb2.CreateKeyspaceRequest(**own, loading=True))
        twice(stub.LoadKeyspace, keyspace_pb2.LoadKeyspaceRequest(**own, keys=[key]))
        refused(Code.FAILED_PRECONDITION, keys=[key], creation_id=8)
        refused(Code.INVALID_ARGUMENT, keys=[key] * 1001)
        for row in (b"k{other}a", b"h{default}", b"z{default}", b""):
            refused(Code.INVALID_ARGUMENT, rows=[{"key": row}])
        twice(stub.OpenKeyspace, keyspace_pb2.OpenKeyspaceRequest(**own, revision=2))
        refused(Code.FAILED_PRECONDITION, keys=[{**key, "key": b"late"}])
        late = keyspace_pb2.DeleteKeyspaceRequest(name="default", if_loading_id=7)
        self.assert_refused(Code.FAILED_PRECONDITION, stub.DeleteKeyspace, late)
        self.assertEqual(client.items(), {b"a": b""})


class BackupTest(KeyspaceCase):
    def setUp(self):
        super().setUp()
        self.source, self.client = self.serve()
        self.client.LeaseGrant(ID=-5, TTL=600)
        for key, lease in ((b"a", 0), (b"a", 0), (b"{\xff}", 0), (b"leased", -5), (b"gone", 0)):
            self.client.Put(key=key, value=key, lease=lease)
        self.client.DeleteRange(key=b"gone")
        self.troupe(self.source, "keyspace", "create", "blue", "--quota=1MiB", "--history=1h")
        self.assertIn("2 etcd keyspaces", self.troupe(self.source, "backup", self.backup))

    def test_a_restore_into_other_shards_keeps_keys_leases_and_settings(self):
        self.troupe(self.source, "-c", "set a native; ask counter:a Add")
        self.troupe(self.source, "backup", self.backup)
        target, client = self.serve("target", shards=3)
        result = self.summary(target, "restore", self.backup)
        self.assertEqual((result["keys"], result["actors"], result["keyspaces"]), (1, 1, 2))
        self.assertEqual(contents(client), contents(self.client))
        before, after = self.keyspaces(self.source), self.keyspaces(target)
        for name, field in (("blue", "quota_bytes"), ("blue", "history_ms"), ("default", "leases")):
            self.assertEqual(after[name][field], before[name][field])
        self.assert_continues_above(client, 7)
        client.LeaseRevoke(ID=-5)
        self.assertEqual(list(client.items()), [b"a", b"new", b"{\xff}"])

    def test_a_killed_restore_stays_closed_and_a_repeated_one_keeps_later_writes(self):
        target, client = self.serve("target")
        self.kill_after("LoadKeyspace", 1, target, "restore", self.backup)
        # The whole cluster is closed until its restore has finished, which etcd's clients see as a lack of a leader.
        for call in (client.Range, client.Put):
            etcd_api.assert_error(self, "UNAVAILABLE", "no leader", call, key=b"a")
        self.assertEqual(self.keyspaces(target)["default"]["state"], "loading")
        self.assertIn("--again", self.troupe(target, "restore", self.backup, code=REFUSED))
        self.kill_after("OpenKeyspace", 1, target, "restore", self.backup, "--again")
        said = self.troupe(target, "backup", self.backup.with_name("partial"), "--allow-incomplete")
        self.assertRegex(said, "(?s)1 etcd keyspace;.*skipped keyspace default")
        self.assertIn("1 etcd keyspace; kept 1 keyspace", self.troupe(target, "restore", self.backup, "--again"))
        self.assertEqual(contents(client), contents(self.client))
        client.DeleteRange(key=b"a")
        self.assertEqual(self.summary(target, "restore", self.backup, "--mix")["kept_keyspaces"], 2)
        self.assertNotIn(b"a", client.items())

    def test_a_backup_during_a_restore_keeps_the_only_copy_of_the_keyspace(self):
        saved, restore = contents(self.client), (self.source, "restore", self.backup, "--keyspace=default")
        self.troupe(self.source, "keyspace", "delete", "default")
        self.kill_after("LoadKeyspace", 1, *restore)
        for flags in ((), ("--allow-incomplete",)):
            said = self.troupe(self.source, "backup", self.backup, *flags, code=6)
            self.assertRegex(said, "(?s)skipped keyspace default.*none was made")
        self.assertRegex(self.troupe(self.source, "status"), "(?s)keyspace default is closed.*repeat it")
        self.troupe(*restore, "--again")
        self.assertEqual(contents(self.client), saved)
        self.troupe(self.source, "backup", self.backup)

    def test_a_refused_backup_leaves_no_files_and_an_incomplete_one_stays_marked(self):
        self.assertNotIn("incomplete", self.troupe(self.source, "backup", "verify", self.backup))
        stub = keyspace_pb2_grpc.KeyspaceServiceStub(self.source.channel)
        stub.CreateKeyspace(keyspace_pb2.CreateKeyspaceRequest(name="a", creation_id=1, loading=True), node.DEADLINE)
        self.troupe(self.source, "set", "new", "1")
        before, partial = set(self.backup.iterdir()), self.backup.with_name("partial")
        for directory, files in ((self.backup, before), (partial, {partial / "LOCK"})):
            self.troupe(self.source, "backup", directory, code=6)
            self.assertEqual(set(directory.iterdir()), files)
        self.assertRegex(self.troupe(self.source, "help", "exit-codes"), r" 6 \D*backup would be incomplete")

        self.troupe(self.source, "backup", partial, "--allow-incomplete")
        target, _ = self.serve("target")
        for words in ("backup verify", "restore", "restore --again --keyspace=blue"):
            said = self.troupe(target, *words.split(), partial, "-o", "json")
            self.assertRegex(said, '(?s)"incomplete":true.*this backup is incomplete')

    def test_the_size_includes_the_keyspaces(self):
        self.client.Put(key=b"large", value=bytes(400_000))
        full = self.backup.with_name("full")
        self.assertRegex(self.troupe(self.source, "backup", full), r"0 native keys, 40\d(\.\d)? kB, 2 etcd")
        result = self.summary(self.source, "backup", "verify", full)
        self.assertEqual((result["bytes"], result["keyspace_bytes"] // 10_000), (0, 40))

    def test_only_a_new_directory_is_made_private(self):
        new = self.backup.with_name("new")
        self.backup.chmod(0o750)
        for directory, mode in ((new, 0o700), (self.backup, 0o750)):
            self.troupe(self.source, "backup", f"{directory}/")
            self.assertEqual(directory.stat().st_mode & 0o777, mode)

    def test_an_existing_keyspace_is_not_replaced_unasked_but_a_deleted_one_comes_back_alone(self):
        saved, restore = contents(self.client), (self.source, "restore", self.backup)
        for flag in ("--mix", "--keyspace=default"):
            self.assertIn("has its own keyspace", self.troupe(*restore, flag, code=REFUSED))
        self.assertNotIn("keyspaces", self.summary(*restore, "--skip-keyspaces"))
        self.assertIn("has no keyspace red", self.troupe(*restore, "--keyspace=red", code=USAGE))
        self.troupe(self.source, "-c", "set in use; keyspace delete default; keyspace delete blue")
        self.troupe(*restore, "--keyspace=default")
        self.assertEqual((contents(self.client), list(self.keyspaces(self.source))), (saved, ["default"]))

    def test_a_second_restore_of_one_backup_reuses_no_revision(self):
        def restore(*flags):
            self.troupe(self.source, "keyspace", "delete", "default")
            self.troupe(self.source, "restore", self.backup, "--keyspace=default", *flags)

        restore()
        seen = self.client.Put(key=b"a").header.revision
        restore()
        self.assertGreater(revision(self.client), seen)
        self.assertTrue(next(self.client.watch(key=b"a", start_revision=seen + 1)).canceled)
        restore(f"--above-revision={1 << 60}")
        self.assert_continues_above(self.client, 1 << 60)
        seen = revision(self.client)
        restore()
        self.assert_continues_above(self.client, seen)

    def test_restored_revisions_have_14_digits_unless_they_had_more(self):
        (first, first_client), (second, second_client) = self.serve("first"), self.serve("second")
        for target in (first, second):
            self.troupe(target, "restore", self.backup)
        self.assertLess(revision(first_client), revision(second_client))
        self.assertLess(revision(second_client), 10**14)
        self.troupe(first, "restore", self.backup, "--replace", f"--above-revision={10**14}")
        self.troupe(first, "backup", self.backup.with_name("long"))
        microseconds = time.time_ns() // 1000
        self.troupe(second, "restore", self.backup.with_name("long"), "--replace")
        self.assert_continues_above(second_client, microseconds)

    def test_replace_swaps_a_keyspace_without_a_gap(self):
        saved, restore = contents(self.client), (self.source, "restore", self.backup, "--keyspace=default")
        for method, resume in (("CreateKeyspace", "--again"), ("LoadKeyspace", "--replace")):
            seen = self.client.Put(key=b"later", lease=self.client.LeaseGrant(TTL=600).ID).header.revision
            watch = self.client.watch(key=b"a")
            self.assertIn("--replace", self.troupe(*restore, code=REFUSED))
            self.kill_after(method, 1, *restore, "--replace")
            self.assert_closed(self.client)
            self.assertTrue(next(watch).canceled)
            self.troupe(self.source, "backup", self.backup, code=6)
            self.troupe(*restore, resume)
            self.assertEqual(contents(self.client), saved)
            self.assertEqual([lease.ID for lease in self.client.LeaseLeases().leases], [-5])
            self.assert_continues_above(self.client, seen)

    def test_a_refused_replacement_discards_nothing(self):
        saved, replace = contents(self.client), ("restore", self.backup, "--keyspace=default", "--replace")
        # This cluster is not finalized, so it refuses a backup of the newest format.
        self.unpack("keyspaces-12.tgz")
        old = self.node(data_dir="fixture/n1").start()
        self.assertIn("troupe upgrade finalize", self.troupe(old, *replace, code=REFUSED))
        self.assertEqual(self.keyspaces(old)["default"]["state"], "open")
        self.troupe(self.source, *replace, f"--above-revision={1 << 63}", code=REFUSED)
        [file] = self.backup.glob("*.data")
        file.write_bytes(file.read_bytes()[:-1])
        self.troupe(self.source, *replace, code=DAMAGED)
        self.assertEqual(contents(self.client), saved)

    def test_an_incremental_backup_follows_changes_and_replaces_a_damaged_file(self):
        [first] = self.backup.glob("*.data")
        first.write_bytes(first.read_bytes()[:-1])
        for command in ("backup verify", "restore"):
            self.assertIn(first.name, self.troupe(self.source, *command.split(), self.backup, code=DAMAGED))
        self.troupe(self.source, "backup", self.backup)
        self.assertEqual(self.summary(self.source, "restore", self.backup, "--replace")["keyspaces"], 2)
        for name, left in (("default", 1), ("blue", 0)):
            self.troupe(self.source, "keyspace", "delete", name)
            self.troupe(self.source, "backup", self.backup)
            self.assertEqual(self.summary(self.source, "restore", self.backup, "--replace").get("keyspaces", 0), left)

    def test_a_client_that_would_take_keyspaces_for_actors_is_refused(self):
        stub = backup_service(self.source)
        hold = backup_pb2.HoldShardRequest(with_system_rows=True, known_version=node.NEWEST_VERSION)
        moment = stub.HoldShard(hold, node.DEADLINE).moment
        read = backup_pb2.ReadSystemRowsRequest(moment=moment)
        self.assert_refused(Code.FAILED_PRECONDITION, stub.ReadSystemRows, read, says="set with_keyspaces")
        write = backup_pb2.RestoreActorRowsRequest(rows=[{"kind": 4, "key": b"h{red}", "version": 1}])
        self.assert_refused(Code.INVALID_ARGUMENT, stub.RestoreActorRows, write, says="LoadKeyspace")


class ImportTest(KeyspaceCase):
    def test_an_import_reuses_no_revision_of_its_rehearsal(self):
        n1, client = self.serve()
        self.troupe(n1, *self.import_words([entry(b"a")]))
        seen = client.Put(key=b"a").header.revision
        self.troupe(n1, "keyspace", "delete", "default")
        self.kill_after("LoadKeyspace", 1, n1, *self.import_words([entry(b"a", mod_revision=1 << 60)]))
        self.troupe(n1, *self.import_words([entry(b"a")]))
        self.assert_continues_above(client, seen)
        self.assertLess(revision(client), 1 << 60, "no client has seen the unfinished import")

    def test_keys_keep_their_revisions_and_a_killed_import_leaves_nothing_behind(self):
        n1, client = self.serve()
        self.kill_after("LoadKeyspace", 1, n1, *self.import_words([entry(b"stale")]))
        self.assert_closed(client)
        keys = [entry(b"b", b"2"), entry(b"a", b"1"), entry(b"c", b"", mod_revision="9"), entry(b"d", lease=1)]
        self.assertEqual(self.summary(n1, *self.import_words(keys)), {"written": 3, "skipped_leased_keys": 1})
        found = [(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version) for kv in contents(client)]
        self.assertEqual(found, [(b"a", b"1", 2, 7, 3), (b"b", b"2", 2, 7, 3), (b"c", b"", 2, 9, 3)])
        self.assert_continues_above(client, 50)
        self.assertIn("troupe keyspace delete default", self.troupe(n1, *self.import_words(keys), code=REFUSED))
        self.assertEqual(self.troupe(n1, "list"), "")
        node.wait_until("export names the keyspaces", lambda: "only native keys" in self.troupe(n1, "export"))

    def test_faulty_input_never_opens_the_keyspace(self):
        n1, client = self.serve()
        self.assertIn("--limit", self.troupe(n1, *self.import_words([entry(b"a")], more=True), code=USAGE))
        self.assertEqual(self.keyspaces(n1), {})
        for keys, cause in (
            ([entry(b"a", mod_revision=None)], "lacks a valid"),
            ([entry(b"a", mod_revision=1 << 63)], "lacks a valid"),
            ([entry(b"a"), entry(b"a", b"other", mod_revision=8)], "twice"),
        ):
            self.assertIn(cause, self.troupe(n1, *self.import_words(keys), code=REFUSED))
            self.assert_closed(client)


class FixtureTest(KeyspaceCase):
    """formats/make_keyspaces.py has recorded these in the middle of a staged deletion."""

    archive = "keyspaces-12.tgz"

    def assert_recorded_data(self, at, client):
        found = [(kv.key, kv.value, kv.mod_revision % GAP, kv.version, kv.lease) for kv in contents(client)]
        self.assertEqual(found, [(b"a", b"3", 55, 3, 0), (b"imported", b"v", 7, 3, 0), (b"leased", b"v", 56, 1, -5)])
        lease = client.LeaseTimeToLive(ID=-5, keys=True)
        self.assertEqual((lease.grantedTTL, list(lease.keys)), (9_000_000_000, [b"leased"]))
        self.assertEqual(self.keyspaces(at)["blue"]["quota_bytes"], 1 << 20)

    def test_the_directory_opens_with_its_history(self):
        self.assert_opens(finalized=False)

    def test_the_directory_keeps_its_history_through_an_upgrade(self):
        self.assert_opens(finalized=True)

    def assert_opens(self, finalized):
        self.unpack(self.archive)
        n1 = stored_data.open_directory(self.node(data_dir="fixture/n1"), etcd_api.LISTEN, finalized=finalized)
        client = etcd_api.connect(self, n1)
        node.wait_until("the deletion is finished", lambda: revision(client) == GAP + 58)
        self.assert_recorded_data(n1, client)
        self.assertEqual(client.Range(key=b"a", revision=GAP + 54).kvs[0].value, b"2")
        self.assertEqual(client.Range(**etcd_api.ALL_KEYS, revision=GAP + 57, count_only=True).count, 1003)
        self.assertEqual(self.keyspaces(n1)["unfinished"]["state"], "loading")

    def test_the_backup_is_restored_with_the_whole_deletion(self):
        target, client = self.serve()
        self.troupe(target, "restore", self.unpack(self.archive) / "backup")
        self.assert_recorded_data(target, client)
        self.assertEqual(list(self.keyspaces(target)), ["blue", "default"])


class FixtureWithValuesInKeyRowsTest(FixtureTest):
    archive = "keyspaces-12-inline.tgz"


if __name__ == "__main__":
    claims.main()
