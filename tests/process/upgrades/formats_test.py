"""A directory of each format that users may have opens under this program, with all that it held. make_format.sh has
made them. So do the backups and exports of each release, which formats/make_backup.sh has made."""

import glob
import json
import os
import re
import subprocess
import tarfile
import tempfile
from typing import Any

import claims
import grpc
import node
import stored_data
from coordination_client import DirectClient, increment, put

from troupe.actor.v1 import actor_pb2
from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import coordination_pb2, kv_pb2

FORMATS = os.path.join(node.RUNFILES, "tests/process/formats")
# The names of the archives, and the formats of their directories.
ARCHIVES = {**{str(number): number for number in range(4, node.NEWEST_VERSION + 1)},
            "release-0.4": 11, "release-0.5": 12, "release-0.6": 14, "release-0.7": 15}
# The archives have each of these from that format on. Those with users also have a backup.
USERS_SINCE, COORDINATION_SINCE, COUNTERS_SINCE, TRANSACTIONS_SINCE, SPLITS_SINCE = 7, 8, 10, 11, 14
# Its shards have split without a cleanup. Version 15 deletes the leases' unused rows, which raises shards' revisions.
UNCLEANED_FORMAT = 14
ANSWERED_METHODS = {
    "kv.v1.KvService/Increment": (kv_pb2.IncrementRequest, kv_pb2.IncrementResponse),
    "kv.v1.KvService/Txn": (kv_pb2.TxnRequest, kv_pb2.TxnResponse),
    "kv.v1.LeaseService/Grant": (coordination_pb2.GrantLeaseRequest, coordination_pb2.GrantLeaseResponse),
    "actor.v1.ActorService/Ask": (actor_pb2.Call, actor_pb2.Reply),
}


def entry_of(line):
    """A listed key. Its TTL runs while the test does, so it is rounded to hours."""
    entry = json.loads(line)
    if entry.get("ttl_ms"):
        entry["ttl_ms"] = round(entry["ttl_ms"] / 3_600_000)
    return entry


def add(at, counter, n, key=""):
    call = actor_pb2.Call(actor="counter:" + counter, message="Add", json='{"n":%d}' % n, idempotency_key=key)
    return int(json.loads(at.actors.Ask(call, timeout=node.DEADLINE).json)["value"])


class FixtureCase(node.NodeTest):
    def troupe(self, at, *arguments, code=0):
        done = subprocess.run([node.CLI, "--endpoint=" + at.address, *arguments], capture_output=True, text=True,
                              env=node.clean_environment(), timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr

    def unpack(self, version, directory="n1"):
        """A stopped node on a directory of this archive, and the path of the archive's other files."""
        root = tempfile.mkdtemp(dir=self.directory)
        with tarfile.open(os.path.join(FORMATS, f"{version}.tar.gz")) as files:
            files.extractall(root)
        return self.node(data_dir=os.path.join(root, directory)), root

    def for_each_archive(self, check, since=0):
        """Calls `check` with the name and the format of each archive from that format on."""
        for name, version in ARCHIVES.items():
            if version >= since:
                with self.subTest(name):
                    check(name, version)
                # A failure has printed the logs of its nodes by now.
                while self.nodes:
                    self.nodes.pop().kill()

    def assert_lists_keys_of(self, version, at):
        listed = subprocess.run([node.CLI, "-o", "json", "list", "--limit=0", "--endpoint=" + at.address],
                                stdout=subprocess.PIPE, timeout=node.DEADLINE, check=True).stdout
        entries = [entry_of(line) for line in listed.splitlines()]
        with open(os.path.join(FORMATS, f"{version}.json")) as recorded:
            expected = [entry_of(line) for line in recorded]
        if ARCHIVES[str(version)] == UNCLEANED_FORMAT:
            for entry, earlier in zip(entries, expected, strict=True):
                self.assertGreaterEqual(int(entry.pop("revision")), int(earlier.pop("revision")))
        self.assertEqual(entries, expected)

    def assert_has_users_of(self, root, at):
        listed = "".join(self.troupe(at, "-o", "json", "auth", what, "list") for what in ("user", "role", "token"))
        self.assertIn("alice", listed)
        # The roles of older fixtures must have gained no permission for messaging.
        expected = node.read_text(os.path.join(root, "auth.jsonl"))
        if '"inspect"' not in expected:
            # Their grants are plain prefixes, and stay so.
            expected = re.sub(r'"call":\[.*?\],', r'\g<0>"inspect":[],', expected).replace("calculator", "calculator*")
        added = "" if '"publish"' in expected else '"publish":[],"subscribe":[],"pool":[],"host":[],'
        added += "" if '"manage"' in expected else '"manage":[],'
        self.assertEqual(listed, expected.replace('"monitor":', added + '"monitor":'))

    def assert_keeps_coordination(self, n1, root):
        def lines(*arguments):
            return [json.loads(line) for line in self.troupe(n1, "-o", "json", *arguments).splitlines()
                    if line.startswith("{")]

        self.assert_has_users_of(root, n1)
        lock, seen = (json.loads(node.read_text(os.path.join(root, name))) for name in ("lock.json", "watch.json"))
        events = lines("watch", "{watched}", "--limit=3", "--cursor=" + seen["cursor"])
        self.assertEqual([(event["type"], event["key"]) for event in events],
                         [("put", "{watched}b"), ("delete", "{watched}a"), ("put", "{watched}c")])

        self.troupe(n1, "lock", "held", "--wait=0", "--", "true", code=124)
        self.assertEqual(lines("get", lock["key"])[0]["version"], lock["token"])
        self.troupe(n1, "lease", "revoke", lock["lease"])
        self.troupe(n1, "lock", "held", "--wait=0", "--", "true")

        leased = lines("list", "leased:")
        self.assertEqual(len(leased), 9)
        (lease,) = {entry["lease"] for entry in leased}
        self.troupe(n1, "lease", "keepalive", lease, "--once")
        self.troupe(n1, "lease", "revoke", lease)
        self.assertEqual(lines("list", "leased:"), [])

    def assert_has_counters(self, at):
        self.assertEqual(add(at, "flushed", 1, "first"), 1, "the reply that the idempotency key has stored")
        self.assertEqual(add(at, "logged", 20, "second"), 20)
        self.assertEqual([add(at, name, 0) for name in ("flushed", "logged", "told", "{Grüße}%")], [3, 50, 7, 4])

    def assert_has_the_rest(self, at: node.Node, root: str, version: int) -> None:
        """Checks what the archives of this format have besides keys. It revokes their leases."""
        if version >= COORDINATION_SINCE:
            self.assert_keeps_coordination(at, root)
        elif version >= USERS_SINCE:
            self.assert_has_users_of(root, at)
        if version >= COUNTERS_SINCE:
            self.assert_has_counters(at)

    def assert_splits_to(self, shards, at, keys_of):
        def unleased(lines):
            entries = map(entry_of, lines.splitlines())
            return [{**entry, "shard": None, "revision": None} for entry in entries if not entry.get("lease")]

        self.troupe(at, "status", "--wait=balanced", "--timeout=25s")
        self.assertEqual(at.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).shards, shards)
        self.assertEqual(unleased(self.troupe(at, "-o", "json", "list", "--limit=0")),
                         unleased(node.read_text(os.path.join(FORMATS, f"{keys_of}.json"))))
        self.assert_has_counters(at)

    def answered_writes(self, at: node.Node, root: str) -> list[tuple[Any, Any, Any]]:
        """The call, the request and the answer of each write that formats/answered_writes.py has sent."""
        writes = []
        for write in map(json.loads, node.read_text(os.path.join(root, "answers.jsonl")).splitlines()):
            request_type, answer_type = ANSWERED_METHODS[write["method"]]
            call = at.channel.unary_unary("/troupe." + write["method"], request_type.SerializeToString,
                                          answer_type.FromString)
            writes.append((call, request_type.FromString(bytes.fromhex(write["request"])),
                           answer_type.FromString(bytes.fromhex(write["answer"]))))
        self.assertEqual(len(writes), 2 * len(ANSWERED_METHODS), "one of each is in a table file, and one in the log")
        return writes

    def assert_answers_retries(self, at: node.Node, root: str, with_nonces: bool = True) -> None:
        for call, request, answer in self.answered_writes(at, root):
            if not with_nonces:
                request.request_id.ClearField("nonce")
            self.assertEqual(call(request, timeout=node.DEADLINE), answer, request)

    def assert_compares_fingerprints(self, at: node.Node, root: str) -> None:
        for call, request, _ in self.answered_writes(at, root):
            if isinstance(request, coordination_pb2.GrantLeaseRequest):
                # Another nonce would make another lease, whose shard may not know the request ID.
                request.ttl_ms -= 1
            else:
                request.request_id.nonce ^= 1
            self.assert_refused(grpc.StatusCode.ALREADY_EXISTS, call, request)
        self.assert_answers_retries(at, root)


class FormatsTest(FixtureCase):
    def test_every_archive_is_listed(self) -> None:
        found = {name.removesuffix(".tar.gz") for name in glob.glob("*.tar.gz", root_dir=FORMATS)}
        splitting = {"splitting-" + name for name, version in ARCHIVES.items() if version >= SPLITS_SINCE}
        self.assertEqual(found, ARCHIVES.keys() | splitting)

    def test_every_format_since_the_fourth_is_opened(self) -> None:
        def check(name: str, version: int) -> None:
            n1, root = self.unpack(name)
            self.assertEqual(stored_data.directory_format(n1), version)
            self.assert_lists_keys_of(name, stored_data.open_directory(n1))
            self.assert_has_the_rest(n1, root, version)

        self.for_each_archive(check)

    def test_every_format_keeps_all_through_the_conversion_and_finalizing(self) -> None:
        def check(name: str, version: int) -> None:
            n1, root = self.unpack(name)
            stored_data.open_directory(n1).await_conversion()
            self.assert_lists_keys_of(name, n1)
            stored_data.finalize(n1)
            n1.stop()
            self.assertEqual("converted" in n1.log(), version < 9)
            logged = len(n1.log())
            self.assertEqual(n1.start().unconverted_replicas(), 0)
            # The map's log has the new version, but a node starts with the map that it last saved.
            node.wait_until("the map is current", lambda: stored_data.cluster_version(n1) == node.NEWEST_VERSION)
            stored_data.assert_version(n1, node.NEWEST_VERSION)
            self.assert_lists_keys_of(name, n1)
            self.assert_has_the_rest(n1, root, version)
            n1.stop()
            self.assertNotIn("converted", n1.log()[logged:])

        self.for_each_archive(check)

    def test_the_transactions_that_a_kill_left_unfinished_are_resolved(self) -> None:
        def check(name: str, _: int) -> None:
            n1, root = self.unpack(name, "unfinished")
            self.assert_has_balances(stored_data.open_directory(n1), root)
            node.wait_until("the resolver has counted its work", lambda: re.search(
                rb"^troupe_txn_resolved_total [1-9]", n1.http("/metrics")[2], re.MULTILINE))
            accounts = self.assert_has_balances(stored_data.finalize_and_restart(n1), root)
            DirectClient(n1.channel).txn(*map(increment, accounts))

        self.for_each_archive(check, since=TRANSACTIONS_SINCE)

    def assert_has_balances(self, at: node.Node, root: str) -> list[bytes]:
        """Returns the accounts."""
        expected = {entry["key"].encode(): entry["value"].encode()
                    for entry in map(json.loads, node.read_text(os.path.join(root, "balances.jsonl")).splitlines())}
        balances = [each.value for each in DirectClient(at.channel).get_together(list(expected))]
        self.assertEqual(sum(map(int, balances)), 0)
        self.assertEqual(balances, list(expected.values()))
        node.wait_until("no lock is left", lambda: at.cluster.GetStatus(
            cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).transaction_locks == 0)
        return list(expected)

    def test_format_7_has_the_features_of_later_versions_without_finalizing(self) -> None:
        n1, _ = self.unpack(7)
        stored_data.open_directory(n1)
        backup = os.path.join(self.directory, "backup")
        self.troupe(n1, "backup", backup)
        keys = self.troupe(n1, "count")
        self.troupe(n1, "restore", "--mix", backup)
        self.assertEqual(self.troupe(n1, "count"), keys)
        self.assertGreater(n1.kv.Set(kv_pb2.SetRequest(key=b"new"), timeout=node.DEADLINE).version, 2**32)

        client, spread = DirectClient(n1.channel), [b"spread/%d" % i for i in range(4)]
        client.txn(*(put(key, b"v") for key in spread))
        self.assertEqual([each.value for each in client.get_together(spread)], [b"v"] * 4)
        self.troupe(n1, "lock", "a", "--", "true")
        self.assertEqual(add(n1, "a", 5), 5)

    def test_format_6_takes_a_backup_with_users_and_actors_without_finalizing(self) -> None:
        n1, _ = self.unpack(6)
        _, root = self.unpack(10)
        self.troupe(stored_data.open_directory(n1), "del", "key:1")
        self.assertIn("4 actors", self.troupe(n1, "restore", "--mix", os.path.join(root, "backup")))
        self.assertEqual(self.troupe(n1, "get", "key:1"), "1\n")
        self.assert_has_users_of(root, n1)
        self.assert_has_counters(n1)

    def test_format_13_keeps_the_revision_of_a_deleted_keyspace(self) -> None:
        n1, _ = self.unpack(13)
        created = self.troupe(n1.start(), "-o", "json", "keyspace", "create", "deleted")
        self.assertEqual(json.loads(created)["revision"], "3")

    def test_format_14_is_opened_with_the_shard_count_from_before_its_splits(self) -> None:
        n1, root = self.unpack(14)
        self.assert_has_the_rest(n1.start("--shards=3"), root, 14)

    def test_the_answers_that_release_0_7_has_stored_without_a_fingerprint_serve_retries(self) -> None:
        n1, root = self.unpack("release-0.7")
        # That release has ignored the recorded nonces, and its clients send none.
        self.assert_answers_retries(n1.start(), root, with_nonces=False)
        self.troupe(n1, "upgrade", "finalize")
        self.assert_answers_retries(n1, root, with_nonces=False)
        self.assert_lists_keys_of("release-0.7", n1)

    def test_format_16_tells_a_retry_from_another_write_with_its_id(self) -> None:
        n1, root = self.unpack(16)
        self.assert_compares_fingerprints(n1.start(), root)
        self.assert_lists_keys_of(16, n1)

    def test_format_16_names_the_cluster_that_it_was_restored_from(self) -> None:
        n1, root = self.unpack(16, "restored")
        self.assert_replaces_cluster_of_backup(n1.start(), root)

    def test_format_16_serves_no_data_until_its_interrupted_restore_has_finished(self) -> None:
        n1, root = self.unpack(16, "restoring")
        self.assert_refused(grpc.StatusCode.UNAVAILABLE, n1.start().kv.Get, kv_pb2.GetRequest(key=b"key:1"),
                            says="restore")
        self.troupe(n1, "restore", "--again", os.path.join(root, "backup"))
        self.assert_replaces_cluster_of_backup(n1, root)

    def assert_replaces_cluster_of_backup(self, at: node.Node, root: str) -> None:
        manifest = json.loads(node.read_text(os.path.join(root, "backup/MANIFEST")).splitlines()[0])
        entry, call = at.kv.Get.with_call(kv_pb2.GetRequest(key=b"key:1"), timeout=node.DEADLINE)
        self.assertEqual(entry.value, b"1")
        self.assertEqual(dict(call.initial_metadata()).get("troupe-replaces"), manifest["cluster_id"])
        self.assert_has_counters(at)


class SplitsTest(FixtureCase):
    def test_a_split_that_a_kill_interrupted_is_finished(self) -> None:
        self.assert_finishes_splits(finalized=False)

    def test_such_a_split_is_also_finished_across_finalizing_and_a_restart(self) -> None:
        self.assert_finishes_splits(finalized=True)

    def assert_finishes_splits(self, finalized: bool) -> None:
        def check(name: str, version: int) -> None:
            n1, root = self.unpack("splitting-" + name)
            self.assert_splits_to(12, stored_data.open_directory(n1, finalized=finalized), keys_of=name)
            if version >= 16:
                self.assert_compares_fingerprints(n1, root)
            self.assert_keeps_coordination(n1, root)

        self.for_each_archive(check, since=SPLITS_SINCE)

    def test_format_14_is_recovered_in_the_middle_of_a_split(self):
        self.assert_recovers_during_a_split(14)

    def test_format_15_is_recovered_in_the_middle_of_a_split(self) -> None:
        self.assert_recovers_during_a_split(15)

    def test_format_16_is_recovered_in_the_middle_of_a_split(self) -> None:
        self.assert_recovers_during_a_split(16)

    def assert_recovers_during_a_split(self, version: int) -> None:
        n1, root = self.unpack(f"splitting-{version}")
        plan = subprocess.check_output([node.NODE, "recover", "--yes", n1.data_dir], text=True, timeout=node.DEADLINE)
        self.assertRegex(plan, r"the unfinished split of shard \d is undone")
        self.assert_splits_to(12, n1.start(), keys_of=version)
        self.assert_has_users_of(root, n1)

    def test_a_directory_of_release_0_5_splits(self):
        n1, root = self.unpack("release-0.5")
        self.assertIn("64, split only on request", self.troupe(n1.start(), "rebalance"))
        self.troupe(n1, "rebalance", "--shards=70")
        self.assert_splits_to(70, n1, keys_of="release-0.5")
        self.assert_keeps_coordination(n1, root)


class BackupsTest(FixtureCase):
    def test_the_backup_in_each_archive_is_restored_with_users_and_actors(self) -> None:
        def check(name: str, version: int) -> None:
            n1, root = self.unpack(name, "empty")
            self.troupe(n1.start(), "restore", os.path.join(root, "backup"))
            self.assertEqual(self.troupe(n1, "get", "key:1"), "1\n")
            self.assert_has_users_of(root, n1)
            if version >= COUNTERS_SINCE:
                self.assert_has_counters(n1)

        self.for_each_archive(check, since=USERS_SINCE)

    def test_a_backup_of_release_0_2_is_restored_with_versions_and_ttls(self):
        self.assert_loads("0.2", "restore", "backup", ignored={"revision", "ttl_ms"})

    def test_an_export_of_release_0_2_is_imported(self):
        self.assert_loads("0.2", "import", "export.jsonl", ignored={"version", "revision", "ttl_ms"})

    def test_a_backup_of_release_0_4_is_restored_with_versions_and_ttls(self):
        self.assert_loads("0.4", "restore", "backup", ignored={"revision", "ttl_ms"})

    def test_an_export_of_release_0_4_is_imported(self):
        self.assert_loads("0.4", "import", "export.jsonl", ignored={"version", "revision", "ttl_ms"})

    def test_a_backup_of_release_0_5_is_restored_with_versions_and_ttls(self):
        self.assert_loads("0.5", "restore", "backup", ignored={"revision", "ttl_ms"})

    def test_an_export_of_release_0_5_is_imported(self):
        self.assert_loads("0.5", "import", "export.jsonl", ignored={"version", "revision", "ttl_ms"})

    def test_a_backup_of_release_0_6_is_restored_with_versions_and_ttls(self):
        self.assert_loads("0.6", "restore", "backup", ignored={"revision", "ttl_ms"}, shards=3)

    def test_an_export_of_release_0_6_is_imported(self):
        self.assert_loads("0.6", "import", "export.jsonl", ignored={"version", "revision", "ttl_ms"}, shards=3)

    def test_a_backup_of_release_0_7_is_restored_with_versions_ttls_and_a_feed(self) -> None:
        self.assert_restores_keys_and_feed("0.7", backup_format=7)

    def test_a_backup_of_format_8_is_restored_with_versions_ttls_and_a_feed(self) -> None:
        self.assert_restores_keys_and_feed("format-8", backup_format=8)

    def test_a_repository_of_format_1_is_restored_with_versions_and_ttls(self) -> None:
        self.assert_loads("repository-1", "restore", "backup", ignored={"revision", "ttl_ms"}, shards=3)
        self.assertIn("orders", self.troupe(self.nodes[0], "topic", "list"))

    def test_a_backup_of_format_8_is_refused_at_version_15_and_restored_after_finalizing(self) -> None:
        with tarfile.open(os.path.join(FORMATS, "backup-format-8.tgz")) as files:
            files.extractall(self.directory)
        n1, _ = self.unpack(6)
        stored_data.open_directory(n1)
        restore = ("restore", "--mix", os.path.join(self.directory, "backup"))
        self.assertRegex(self.troupe(n1, *restore, code=5), ", 15; nothing was restored; .*troupe upgrade finalize")
        self.assert_lists_keys_of(6, n1)
        self.assertNotIn("orders", self.troupe(n1, "topic", "list"))
        self.troupe(n1, "del", "key:1")
        stored_data.finalize(n1)
        self.troupe(n1, *restore)
        self.assertEqual(self.troupe(n1, "get", "key:1"), "31\n")
        self.assertIn("orders", self.troupe(n1, "topic", "list"))

    def test_an_export_that_was_made_with_that_backup_is_imported(self) -> None:
        self.assert_loads("format-8", "import", "export.jsonl", ignored={"version", "revision", "ttl_ms"}, shards=3)

    def assert_restores_keys_and_feed(self, name: str, backup_format: int) -> None:
        self.assert_loads(name, "restore", "backup", ignored={"revision", "ttl_ms"}, shards=3)
        self.assertIn(f'"format":{backup_format},', node.read_text(os.path.join(self.directory, "backup/MANIFEST")))
        (consumer,) = json.loads(self.troupe(self.nodes[0], "-o", "json", "topic", "describe", "orders"))["consumers"]
        self.assertEqual((consumer["feed"]["to"], consumer["feed"]["method"]), ("counter", "Add"))

    def test_an_export_of_release_0_7_is_imported(self) -> None:
        self.assert_loads("0.7", "import", "export.jsonl", ignored={"version", "revision", "ttl_ms"}, shards=3)

    def assert_loads(self, release, command, name, ignored, shards=64):
        """Loads the file into a new node, which must then list what the release listed with that many shards."""
        def troupe(*arguments):
            done = subprocess.run([node.CLI, "--endpoint=" + n1.address, *arguments], capture_output=True,
                                  env=node.clean_environment(), timeout=node.DEADLINE, check=False)
            self.assertEqual((done.returncode, done.stderr), (0, b""))
            return done.stdout

        def entries(lines):
            return [{field: value for field, value in json.loads(line).items() if field not in ignored}
                    for line in lines]

        with tarfile.open(os.path.join(FORMATS, f"backup-{release}.tgz")) as files:
            files.extractall(self.directory)
            expected = entries(files.extractfile("list.jsonl"))
        self.assertEqual(len(expected), 33)
        n1 = self.start_node(f"--shards={shards}")
        troupe(command, os.path.join(self.directory, name))
        self.assertEqual(entries(troupe("-o", "json", "list", "--limit=0").splitlines()), expected)
        ttl_ms = n1.kv.Get(kv_pb2.GetRequest(key=b"expiring"), timeout=node.DEADLINE).ttl_ms
        self.assertEqual(round(ttl_ms / 3_600_000), 240_000)


if __name__ == "__main__":
    claims.main()
