"""A directory of each format that users may have opens under this program, with all that it held. make_format.sh has
made them. So do the backups and exports of each release, which formats/make_backup.sh has made."""

import glob
import json
import os
import re
import subprocess
import tarfile
from typing import Any

import claims
import grpc
import node
from coordination_client import DirectClient, calls_of_version_11, increment

from troupe.actor.v1 import actor_pb2
from troupe.cluster.v1 import cluster_pb2
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2

FORMATS = os.path.join(node.RUNFILES, "tests/process/formats")
# Their shards have split without a cleanup. Finalizing deletes the leases' unused rows, which raises shards' revisions.
CLEANED_BY_FINALIZING = (14, "release-0.6")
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


class FormatsTest(node.NodeTest):
    def troupe(self, at, *arguments, code=0):
        done = subprocess.run([node.CLI, "--endpoint=" + at.address, *arguments], capture_output=True, text=True,
                              env=node.clean_environment(), timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr

    def unpack(self, version):
        """A stopped node on the directory of this format, and the path of the archive's other files."""
        root = os.path.join(self.directory, f"format-{version}")
        with tarfile.open(os.path.join(FORMATS, f"{version}.tar.gz")) as files:
            files.extractall(root)
        n1 = self.node()
        n1.data_dir = os.path.join(root, "n1")
        return n1, root

    def assert_has_users_of(self, root, at):
        listed = "".join(self.troupe(at, "-o", "json", "auth", what, "list") for what in ("user", "role", "token"))
        self.assertIn("alice", listed)
        # The roles of older fixtures must have gained no permission for messaging.
        expected = node.read_text(os.path.join(root, "auth.jsonl"))
        added = "" if '"publish"' in expected else '"publish":[],"subscribe":[],"pool":[],"host":[],'
        added += "" if '"manage"' in expected else '"manage":[],'
        self.assertEqual(listed, expected.replace('"monitor":', added + '"monitor":'))

    def test_format_8_keeps_its_lease_its_lock_and_its_history(self):
        n1, root = self.unpack(8)
        self.assert_keeps_coordination(n1.start(), root)

    def test_format_8_keeps_them_through_the_conversion(self):
        n1, root = self.unpack(8)
        self.troupe(n1.start(), "upgrade", "finalize")
        n1.await_conversion()
        self.assert_keeps_coordination(n1, root)

    def test_format_9_keeps_its_lease_its_lock_and_its_history(self):
        n1, root = self.unpack(9)
        self.assert_keeps_coordination(n1.start(), root)

    def test_format_10_keeps_its_lease_its_lock_and_its_history(self):
        n1, root = self.unpack(10)
        self.assert_keeps_coordination(n1.start(), root)

    def test_format_10_keeps_its_counters(self):
        n1, _ = self.unpack(10)
        self.assert_has_counters(n1.start())

    def test_format_11_keeps_its_lease_its_lock_its_history_and_its_counters(self):
        n1, root = self.unpack(11)
        self.assert_keeps_coordination(n1.start(), root)
        self.assert_has_counters(n1)

    def test_format_11_resolves_the_transactions_that_a_kill_left_unfinished(self):
        self.assert_resolves_transactions(*self.unpack(11))

    def test_format_12_keeps_its_lease_its_lock_its_history_and_its_counters(self):
        n1, root = self.unpack(12)
        self.assert_keeps_coordination(n1.start(), root)
        self.assert_has_counters(n1)

    def test_format_12_resolves_the_transactions_that_a_kill_left_unfinished(self):
        self.assert_resolves_transactions(*self.unpack(12))

    def test_format_13_keeps_the_same_and_the_revision_of_a_deleted_keyspace(self):
        n1, root = self.unpack(13)
        self.assert_keeps_coordination(n1.start(), root)
        self.assert_has_counters(n1)
        self.assertEqual(json.loads(self.troupe(n1, "-o", "json", "keyspace", "create", "deleted"))["revision"], "3")

    def test_format_13_resolves_the_transactions_that_a_kill_left_unfinished(self):
        self.assert_resolves_transactions(*self.unpack(13))

    def test_format_14_keeps_the_same_in_shards_that_have_split(self):
        n1, root = self.unpack(14)
        self.assert_keeps_coordination(n1.start("--shards=3"), root)
        self.assert_has_counters(n1)

    def test_format_14_resolves_the_transactions_that_a_kill_left_unfinished(self):
        self.assert_resolves_transactions(*self.unpack(14))

    def test_format_14_finishes_the_split_that_a_kill_interrupted(self):
        n1, root = self.unpack("splitting-14")
        self.assert_splits_to(12, n1.start(), keys_of=14)
        self.assert_keeps_coordination(n1, root)

    def test_format_14_is_recovered_in_the_middle_of_a_split(self):
        self.assert_recovers_during_a_split(14)

    def test_format_15_keeps_the_same_in_shards_that_were_cleaned_up(self) -> None:
        n1, root = self.unpack(15)
        self.assert_keeps_coordination(n1.start(), root)
        self.assert_has_counters(n1)

    def test_format_15_resolves_the_transactions_that_a_kill_left_unfinished(self) -> None:
        self.assert_resolves_transactions(*self.unpack(15))

    def test_format_15_finishes_the_split_that_a_kill_interrupted(self) -> None:
        n1, root = self.unpack("splitting-15")
        self.assert_splits_to(12, n1.start(), keys_of=15)
        self.assert_keeps_coordination(n1, root)

    def test_format_15_is_recovered_in_the_middle_of_a_split(self) -> None:
        self.assert_recovers_during_a_split(15)

    def test_format_16_keeps_its_lease_its_lock_its_history_and_its_counters(self) -> None:
        n1, root = self.unpack(16)
        self.assert_keeps_coordination(n1.start(), root)
        self.assert_has_counters(n1)

    def test_format_16_resolves_the_transactions_that_a_kill_left_unfinished(self) -> None:
        self.assert_resolves_transactions(*self.unpack(16))

    def test_format_16_tells_a_retry_from_another_write_with_its_id(self) -> None:
        n1, root = self.unpack(16)
        self.assert_compares_fingerprints(n1.start(), root)
        self.assert_lists_keys_of(16, n1)

    def test_format_16_finishes_the_split_that_a_kill_interrupted(self) -> None:
        n1, root = self.unpack("splitting-16")
        self.assert_splits_to(12, n1.start(), keys_of=16)
        self.assert_compares_fingerprints(n1, root)
        self.assert_keeps_coordination(n1, root)

    def test_format_16_is_recovered_in_the_middle_of_a_split(self) -> None:
        self.assert_recovers_during_a_split(16)

    def test_format_16_names_the_cluster_that_it_was_restored_from(self) -> None:
        n1, root = self.unpack(16)
        n1.data_dir = os.path.join(root, "restored")
        self.assert_replaces_cluster_of_backup(n1.start(), root)

    def test_format_16_serves_no_data_until_its_interrupted_restore_has_finished(self) -> None:
        n1, root = self.unpack(16)
        n1.data_dir = os.path.join(root, "restoring")
        self.assert_refused(grpc.StatusCode.UNAVAILABLE, n1.start().kv.Get, kv_pb2.GetRequest(key=b"key:1"),
                            says="restore")
        self.troupe(n1, "restore", "--again", os.path.join(root, "backup"))
        self.assert_replaces_cluster_of_backup(n1, root)

    def assert_compares_fingerprints(self, at: node.Node, root: str) -> None:
        for call, request, _ in self.answered_writes(at, root):
            if isinstance(request, coordination_pb2.GrantLeaseRequest):
                # Another nonce would make another lease, whose shard may not know the request ID.
                request.ttl_ms -= 1
            else:
                request.request_id.nonce ^= 1
            self.assert_refused(grpc.StatusCode.ALREADY_EXISTS, call, request)
        self.assert_answers_retries(at, root)

    def assert_replaces_cluster_of_backup(self, at: node.Node, root: str) -> None:
        manifest = json.loads(node.read_text(os.path.join(root, "backup/MANIFEST")).splitlines()[0])
        entry, call = at.kv.Get.with_call(kv_pb2.GetRequest(key=b"key:1"), timeout=node.DEADLINE)
        self.assertEqual(entry.value, b"1")
        self.assertEqual(dict(call.initial_metadata()).get("troupe-replaces"), manifest["cluster_id"])
        self.assert_has_counters(at)

    def assert_recovers_during_a_split(self, version: int) -> None:
        n1, root = self.unpack(f"splitting-{version}")
        plan = subprocess.check_output([node.NODE, "recover", "--yes", n1.data_dir], text=True, timeout=node.DEADLINE)
        self.assertRegex(plan, r"the unfinished split of shard \d is undone")
        self.assert_splits_to(12, n1.start(), keys_of=version)
        self.assert_has_users_of(root, n1)

    def test_a_directory_of_release_0_5_splits(self):
        n1, root = self.unpack("release-0.5")
        self.assertIn("64, split only on request", self.troupe(n1.start(), "-c", "upgrade finalize; rebalance"))
        self.troupe(n1, "rebalance", "--shards=70")
        self.assert_splits_to(70, n1, keys_of="release-0.5")
        self.assert_keeps_coordination(n1, root)

    def assert_splits_to(self, shards, at, keys_of):
        def unleased(lines):
            entries = map(entry_of, lines.splitlines())
            return [{**entry, "shard": None, "revision": None} for entry in entries if not entry.get("lease")]

        self.troupe(at, "status", "--wait=balanced", "--timeout=25s")
        self.assertEqual(at.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).shards, shards)
        self.assertEqual(unleased(self.troupe(at, "-o", "json", "list", "--limit=0")),
                         unleased(node.read_text(os.path.join(FORMATS, f"{keys_of}.json"))))
        self.assert_has_counters(at)

    def test_a_directory_of_release_0_4_keeps_all_through_an_upgrade(self):
        self.assert_upgrades("release-0.4")

    def test_the_unfinished_transactions_of_release_0_4_are_resolved(self):
        self.assert_resolves_transactions(*self.unpack("release-0.4"))

    def test_a_backup_of_release_0_4_is_restored_with_users_and_actors(self):
        self.assert_restores_users_and_actors("release-0.4")

    def test_a_directory_of_release_0_5_keeps_all_through_an_upgrade(self):
        self.assert_upgrades("release-0.5")

    def test_the_unfinished_transactions_of_release_0_5_are_resolved(self):
        self.assert_resolves_transactions(*self.unpack("release-0.5"))

    def test_a_backup_of_release_0_5_is_restored_with_users_and_actors(self):
        self.assert_restores_users_and_actors("release-0.5")

    def test_a_directory_of_release_0_6_keeps_all_through_an_upgrade(self):
        self.assert_upgrades("release-0.6")

    def test_the_unfinished_transactions_of_release_0_6_are_resolved(self):
        self.assert_resolves_transactions(*self.unpack("release-0.6"))

    def test_the_unfinished_split_of_release_0_6_is_finished(self):
        n1, root = self.unpack("splitting-release-0.6")
        self.assert_splits_to(12, n1.start(), keys_of="release-0.6")
        self.assert_keeps_coordination(n1, root)

    def test_a_backup_of_release_0_6_is_restored_with_users_and_actors(self):
        self.assert_restores_users_and_actors("release-0.6")

    def test_a_directory_of_release_0_7_keeps_all_through_an_upgrade(self) -> None:
        self.assert_upgrades("release-0.7")

    def test_the_unfinished_transactions_of_release_0_7_are_resolved(self) -> None:
        self.assert_resolves_transactions(*self.unpack("release-0.7"))

    def test_the_unfinished_split_of_release_0_7_is_finished(self) -> None:
        n1, root = self.unpack("splitting-release-0.7")
        self.assert_splits_to(12, n1.start(), keys_of="release-0.7")
        self.assert_keeps_coordination(n1, root)

    def test_a_backup_of_release_0_7_is_restored_with_users_and_actors(self) -> None:
        self.assert_restores_users_and_actors("release-0.7")

    def test_the_answers_that_release_0_7_has_stored_without_a_fingerprint_serve_retries(self) -> None:
        n1, root = self.unpack("release-0.7")
        # That release has ignored the recorded nonces, and its clients send none.
        self.assert_answers_retries(n1.start(), root, with_nonces=False)
        self.troupe(n1, "upgrade", "finalize")
        self.assert_answers_retries(n1, root, with_nonces=False)
        self.assert_lists_keys_of("release-0.7", n1)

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

    def assert_upgrades(self, release):
        n1, root = self.unpack(release)
        self.assert_lists_keys_of(release, n1.start())
        self.troupe(n1, "upgrade", "finalize")
        n1.stop()
        self.assert_lists_keys_of(release, n1.start(), finalized=True)
        self.assert_keeps_coordination(n1, root)
        self.assert_has_counters(n1)

    def assert_restores_users_and_actors(self, release):
        n1, root = self.unpack(release)
        n1.data_dir = os.path.join(root, "empty")
        self.troupe(n1.start(), "restore", os.path.join(root, "backup"))
        self.assert_has_users_of(root, n1)
        self.assert_has_counters(n1)

    def assert_resolves_transactions(self, n1, root):
        n1.data_dir = os.path.join(root, "unfinished")
        client = DirectClient(n1.start().channel)
        expected = {entry["key"].encode(): entry["value"].encode()
                    for entry in map(json.loads, node.read_text(os.path.join(root, "balances.jsonl")).splitlines())}
        balances = [each.value for each in client.get_together(list(expected))]
        self.assertEqual(sum(map(int, balances)), 0)
        self.assertEqual(balances, list(expected.values()))
        node.wait_until("no lock is left", lambda: n1.cluster.GetStatus(
            cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).transaction_locks == 0)
        node.wait_until("the resolver has counted its work", lambda: re.search(
            rb"^troupe_txn_resolved_total [1-9]", n1.http("/metrics")[2], re.MULTILINE))
        client.txn(*map(increment, expected))

    def test_format_10_has_transactions_across_shards_only_once_it_is_finalized(self):
        n1, _ = self.unpack(10)
        calls = calls_of_version_11(n1.start().kv)
        for call, request in calls:
            self.assert_refused(grpc.StatusCode.FAILED_PRECONDITION, call, request, says="troupe upgrade finalize")
        self.assert_lists_keys_of(10, n1)
        self.assertIn("format = 10", node.read_text(os.path.join(n1.data_dir, "NODE")))
        self.troupe(n1, "upgrade", "finalize")
        for call, request in calls:
            call(request, timeout=node.DEADLINE)

    def assert_has_counters(self, at):
        self.assertEqual(add(at, "flushed", 1, "first"), 1, "the reply that the idempotency key has stored")
        self.assertEqual(add(at, "logged", 20, "second"), 20)
        self.assertEqual([add(at, name, 0) for name in ("flushed", "logged", "told", "{Grüße}%")], [3, 50, 7, 4])

    def test_format_9_has_virtual_actors_only_once_it_is_finalized(self):
        n1, _ = self.unpack(9)
        _, root = self.unpack(10)
        n1.start()
        call = actor_pb2.Call(actor="counter:a", message="Add", json='{"n":1}')
        for method in (n1.actors.Ask, n1.actors.Tell):
            self.assert_refused(grpc.StatusCode.FAILED_PRECONDITION, method, call, says="troupe upgrade finalize")
        self.troupe(n1, "del", "key:1")
        self.assertNotIn("actor", self.troupe(n1, "backup", os.path.join(self.directory, "backup-9")))
        restore = ("restore", "--again", "--skip-users", os.path.join(root, "backup"))
        self.assertIn("need cluster version 10", self.troupe(n1, *restore, code=5))
        self.assertIn("needs cluster version 10", self.troupe(n1, "auth", "role", "add", "r", "--host=a:", code=5))
        self.assertIn("needs cluster version 12", self.troupe(n1, "auth", "role", "add", "r", "--manage=a:", code=5))
        self.assertIn("needs cluster version 12", self.troupe(n1, "auth", "user", "add", "u", "--keyspace=a", code=5))
        self.troupe(n1, "get", "key:1", code=1)

        self.troupe(n1, "upgrade", "finalize")
        self.assertIn(f"format = {node.NEWEST_VERSION}", node.read_text(os.path.join(n1.data_dir, "NODE")))
        self.assertIn("4 actors", self.troupe(n1, *restore))
        self.assert_has_counters(n1)
        self.assertEqual(add(n1, "a", 5), 5)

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

    def test_format_7_has_transactions_leases_and_watches_only_once_it_is_finalized(self):
        n1, _ = self.unpack(7)
        n1.start()
        put = kv_pb2.TxnRequest.Operation(put=kv_pb2.TxnRequest.Put(key=b"a"))
        watch = coordination_pb2_grpc.WatchServiceStub(n1.channel).Watch
        calls = [(n1.kv.Txn, kv_pb2.TxnRequest(success=[put])),
                 (coordination_pb2_grpc.LeaseServiceStub(n1.channel).Grant,
                  coordination_pb2.GrantLeaseRequest(ttl_ms=60_000)),
                 (lambda request, timeout: next(watch(request, timeout=timeout)),
                  coordination_pb2.WatchRequest(key=b"a"))]
        needs_a_lease = [(n1.kv.Set, kv_pb2.SetRequest(key=b"a", lease=1)),
                         (coordination_pb2_grpc.LockServiceStub(n1.channel).Acquire,
                          coordination_pb2.AcquireLockRequest(name=b"a", lease=1))]
        for call, request in calls + needs_a_lease:
            self.assert_refused(grpc.StatusCode.FAILED_PRECONDITION, call, request, says="troupe upgrade finalize")
        # A restore raises the revisions without anything of version 8.
        backup = os.path.join(self.directory, "backup-7")
        self.troupe(n1, "backup", backup)
        keys = self.troupe(n1, "count")
        self.troupe(n1, "restore", "--again", backup)
        self.assertEqual(self.troupe(n1, "count"), keys)
        self.assertGreater(n1.kv.Set(kv_pb2.SetRequest(key=b"new"), timeout=node.DEADLINE).version, 2**32)
        identity = os.path.join(n1.data_dir, "NODE")
        self.assertIn("format = 7", node.read_text(identity))

        self.troupe(n1, "upgrade", "finalize")
        self.assertIn(f"format = {node.NEWEST_VERSION}", node.read_text(identity))
        for call, request in calls:
            call(request, timeout=node.DEADLINE)
        self.troupe(n1, "lock", "a", "--", "true")

    def test_format_7_keeps_its_users(self):
        n1, root = self.unpack(7)
        self.assert_has_users_of(root, n1.start())

    def test_format_6_takes_a_backup_with_users_only_once_it_is_finalized(self):
        n1, _ = self.unpack(6)
        _, root = self.unpack(7)
        n1.start()
        self.troupe(n1, "del", "key:1")
        self.assertNotIn("users", self.troupe(n1, "backup", os.path.join(self.directory, "backup-6")))
        restore = ("restore", "--again", os.path.join(root, "backup"))
        self.assertIn("need cluster version 7", self.troupe(n1, *restore, code=5))
        self.troupe(n1, "get", "key:1", code=1)
        self.troupe(n1, "upgrade", "finalize")
        self.assertIn(f"format = {node.NEWEST_VERSION}", node.read_text(os.path.join(n1.data_dir, "NODE")))
        self.troupe(n1, *restore)
        self.assertEqual(self.troupe(n1, "get", "key:1"), "1\n")
        self.assert_has_users_of(root, n1)

    def assert_lists_keys_of(self, version, at, finalized=False):
        listed = subprocess.run([node.CLI, "-o", "json", "list", "--limit=0", "--endpoint=" + at.address],
                                stdout=subprocess.PIPE, timeout=node.DEADLINE, check=True).stdout
        entries = [entry_of(line) for line in listed.splitlines()]
        with open(os.path.join(FORMATS, f"{version}.json")) as recorded:
            expected = [entry_of(line) for line in recorded]
        if finalized and version in CLEANED_BY_FINALIZING:
            for entry, earlier in zip(entries, expected, strict=True):
                self.assertGreaterEqual(int(entry.pop("revision")), int(earlier.pop("revision")))
        self.assertEqual(entries, expected)

    def test_every_format_since_the_fourth_is_opened(self):
        versions = sorted(int(name.split(".")[0]) for name in glob.glob("[0-9]*.tar.gz", root_dir=FORMATS))
        self.assertEqual(versions, list(range(4, node.NEWEST_VERSION + 1)))
        for version in versions:
            with self.subTest(format=version):
                n1, _ = self.unpack(version)
                self.assert_lists_keys_of(version, n1.start())
                self.assertEqual(n1.unconverted_replicas(), 65 if version < 9 else 0)
                self.troupe(n1, "upgrade", "finalize")
                n1.await_conversion()
                self.assert_lists_keys_of(version, n1, finalized=True)
                n1.stop()
                logged = len(n1.log())
                self.assertEqual(n1.start().unconverted_replicas(), 0)
                self.assert_lists_keys_of(version, n1, finalized=True)
                n1.stop()
                self.assertNotIn("converted", n1.log()[logged:])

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
        self.assert_loads("0.7", "restore", "backup", ignored={"revision", "ttl_ms"}, shards=3)
        self.assertIn('"format":7,', node.read_text(os.path.join(self.directory, "backup/MANIFEST")))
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
