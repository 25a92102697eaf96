"""A restore keeps existing keys, reports what it did, and is recorded in the cluster."""

import queue
import re
import subprocess
import types

import actor_backups
import claims
import grpc
import node
from fencing_test import Relay, restore_keys

from troupe.actor.v1 import actor_pb2
from troupe.kv.v1 import backup_pb2, kv_pb2


class SessionRelay(Relay):
    def service(self, details):
        if not details.method.endswith("/Session"):
            return super().service(details)
        forward = self._channel.stream_stream(details.method)
        return grpc.stream_stream_rpc_method_handler(lambda calls, _: forward(calls))


class RestoreTest(actor_backups.ActorBackupCase):
    def setUp(self):
        super().setUp()
        self.source = self.start_node("--shards=1")
        self.target = self.start_node("--shards=1", name="target")
        self.later = self.backup.with_name("later")

    def counts(self, at, *flags):
        summary = self.summary(at, "restore", self.backup, *flags)
        return summary["written_keys"], summary["kept_keys"], summary["differing_keys"]

    def warnings(self):
        return self.summary(self.target, "status")["warnings"]

    def problems(self):
        return self.target.api("status").get("problems", [])

    def replaces_a_cluster(self, at):
        return "troupe-replaces" in dict(at.kv.List.with_call(kv_pb2.ListRequest())[1].initial_metadata())

    def back_up_twice(self):
        for batch in range(3):
            restore_keys(self.source, [b"key/%d/%d" % (batch, i) for i in range(500)], 10)
        self.troupe(self.source, "backup", self.backup)
        self.troupe(self.source, "set", "later", "1")
        self.troupe(self.source, "backup", self.later)

    def target_with(self, restore_keys_call):
        """A relay that handles RestoreKeys with `restore_keys_call(forward, request)`."""

        def unary_unary(method):
            if not method.endswith("/RestoreKeys"):
                return self.target.channel.unary_unary(method)
            forward = actor_backups.backup_service(self.target).RestoreKeys
            parse = backup_pb2.RestoreKeysRequest.FromString
            return lambda request, **_: restore_keys_call(forward, parse(request)).SerializeToString()

        channel = types.SimpleNamespace(unary_unary=unary_unary, stream_stream=self.target.channel.stream_stream)
        return SessionRelay(self, types.SimpleNamespace(channel=channel))

    def test_the_result_counts_written_and_kept_keys(self):
        self.troupe(self.source, "mset", "cfg", "good", "empty", "", "large", "v" * 5000)
        self.troupe(self.source, "backup", self.backup)
        self.troupe(self.source, "set", "cfg", "BAD")
        said = self.troupe(self.source, "restore", self.backup, "--mix")
        self.assertIn("restored 0 keys; kept 3 existing keys, of which 1 differs from the backup", said)
        self.assertEqual(self.troupe(self.source, "get", "cfg"), "BAD\n")
        self.troupe(self.source, "del", "cfg")
        self.assertEqual(self.counts(self.source, "--mix"), (1, 2, 0))
        self.assertEqual(self.troupe(self.source, "get", "cfg"), "good\n")

    def test_live_keys_are_kept_whether_their_versions_are_lower_equal_or_higher(self):
        self.troupe(self.source, "-c", "set c hers; set b hers; set a hers; set d hers")
        self.troupe(self.source, "backup", self.backup)
        self.troupe(self.target, "-c", "set a mine; set b mine; set c mine")
        self.assertIn("--mix", self.troupe(self.target, "restore", self.backup, "--again", code=5))
        said = self.troupe(self.target, "restore", self.backup, "--mix")
        self.assertEqual([self.troupe(self.target, "get", key) for key in "abcd"], ["mine\n"] * 3 + ["hers\n"])
        self.assertIn("restored 1 key; kept 3 existing keys, of which 3 differ", said)

    def test_again_brings_back_no_deleted_key(self):
        self.troupe(self.source, "mset", "session", "revoked later", "other", "1")
        self.troupe(self.source, "backup", self.backup)
        self.troupe(self.target, "restore", self.backup)
        for at in (self.source, self.target):
            # The second time, the cluster has no keys left.
            for key in ("session", "other"):
                self.troupe(at, "del", key)
                refusal = self.troupe(at, "restore", self.backup, "--again", code=5)
                self.assertRegex(refusal, "nothing to resume.*--mix")
                self.troupe(at, "get", "session", code=1)

    def test_again_opens_a_cluster_whose_restore_was_interrupted_at_any_step(self):
        self.back_up_twice()
        steps = []
        self.troupe(Relay(self, self.target, steps.append), "restore", self.backup)
        for number, method in enumerate(("RaiseRevisions", "TrackActorRestore")):
            target = self.start_node("--shards=1", name=f"target{number}")
            self.kill_after(method, steps.count(method), target, "restore", self.backup)
            self.troupe(target, "restore", self.backup, "--again")
            self.assertEqual(self.troupe(target, "count").replace(",", ""), "1500\n")

    def test_again_takes_no_other_backup_while_the_cluster_is_still_closed(self):
        self.back_up_twice()
        steps = []
        self.troupe(Relay(self, self.target, steps.append), "restore", self.backup)
        target = self.start_node("--shards=1", name="closed")
        self.kill_after("TrackActorRestore", steps.count("TrackActorRestore"), target, "restore", self.backup)
        self.assertIn("this is another one", self.troupe(target, "restore", self.later, "--again", code=5))
        self.troupe(target, "restore", self.backup, "--again")
        self.troupe(target, "get", "later", code=1)

    def test_a_program_that_does_not_know_the_cluster_version_takes_no_backup(self):
        service = actor_backups.backup_service(self.source)
        for call, request in ((service.OpenSnapshot, backup_pb2.OpenSnapshotRequest()),
                              (service.HoldShard, backup_pb2.HoldShardRequest())):
            self.assert_refused(grpc.StatusCode.FAILED_PRECONDITION, call, request, says="upgrade the troupe CLI")
            request.known_version = node.NEWEST_VERSION
            call(request, timeout=node.DEADLINE)

    def test_status_names_an_unfinished_restore_until_its_remedy_has_run(self):
        self.back_up_twice()
        self.kill_after("RestoreKeys", 1, self.target, "restore", self.backup)
        self.target.kill()
        self.target.start()
        node.wait_until("only the restore is a problem", lambda: len(self.problems()) == 1)
        [problem] = self.problems()
        self.assertIn("a restore is unfinished", problem["summary"])
        self.assertEqual(self.target.metric("troupe_restore_unfinished"), 1)
        partial = self.backup.with_name("partial")
        self.assertIn("none was made", self.troupe(self.target, "backup", partial, code=6))
        said = self.troupe(self.target, "backup", partial, "--allow-incomplete", "-o", "json")
        self.assertRegex(said, '(?s)"incomplete":true.*may lack data')
        remedy = problem["remedy"].split("`")[1].split()[1:]
        said = self.troupe(self.target, *(self.backup if word == "DIR" else word for word in remedy))
        self.assertEqual(said, "OK  restored 500 keys; kept 1,000 existing keys\n")
        self.assertEqual((self.problems(), self.warnings()), ([], []))

    def test_a_half_restored_cluster_serves_no_data_until_the_restore_is_abandoned(self):
        self.back_up_twice()
        other = self.start_node("--join=" + self.target.address, "--etcd-listen=127.0.0.1:0", name="other")
        calls = queue.SimpleQueue()
        self.addCleanup(calls.put, None)
        session = other.kv.Session(iter(calls.get, None), timeout=3 * node.DEADLINE)

        def increment_in_session():
            calls.put(kv_pb2.SessionRequest(calls=[{"id": 1, "increment": {"key": b"key/2/7", "by": 1}}]))
            return next(answer for response in session for answer in response.answers)

        calls.put(kv_pb2.SessionRequest(calls=[{"id": 9, "get": {"key": b"k"}}]))
        next(response for response in session if response.answers)
        self.kill_after("RestoreKeys", 1, self.target, "restore", self.backup)
        self.assertIn(b"until its restore has finished", increment_in_session().error)
        for at in (self.target, other):
            self.assert_refused(grpc.StatusCode.UNAVAILABLE, at.kv.Get, kv_pb2.GetRequest(key=b"k"), says="restore")
            self.assert_refused(grpc.StatusCode.UNAVAILABLE, at.actors.Ask, actor_pb2.Call(actor="counter:a"))
            self.assertEqual(at.http("/v1/kv/k", "PUT", b"v")[0], 503)
        with grpc.insecure_channel(other.etcd_address) as etcd:
            self.assert_refused(grpc.StatusCode.UNAVAILABLE, etcd.unary_unary("/etcdserverpb.KV/Range"), b"\x0a\x01k")
        self.assertIn("add --again", self.troupe(self.target, "restore", self.backup, code=5))
        for command in ("count", "export"):
            refusal = self.troupe(self.target, "--timeout=2s", command, code=4)
            self.assertIn("until its restore has finished", refusal)
            self.assertNotIn("--no-snapshot", refusal)
        self.assertIn(", 0 of them serving", self.troupe(self.target, "status", code=6))

        [problem] = self.problems()
        self.assertIn("abandoned", self.troupe(self.target, *problem["remedy"].split("`")[3].split()[1:]))
        self.assertIn("1000", self.troupe(other, "count").replace(",", ""))
        self.assertEqual(self.problems(), [])
        self.assertFalse(self.replaces_a_cluster(other))
        self.assertIn("no restore is unfinished", self.troupe(self.target, "restore", "--abandon"))

    def test_a_restore_that_adds_to_a_cluster_in_use_leaves_it_open(self):
        self.back_up_twice()
        self.kill_after("RestoreKeys", 1, self.source, "restore", self.backup, "--mix")
        self.assertEqual(self.troupe(self.source, "get", "later"), "1\n")
        [warning] = self.summary(self.source, "status")["warnings"]
        made = self.summary(self.source, "backup", "list", self.backup)["time"]
        self.assertIn(f"from {made} is unfinished", warning["summary"])
        self.troupe(self.source, "restore", self.backup, "--again")
        self.assertEqual(self.summary(self.source, "status")["warnings"], [])

    def test_a_restore_that_begins_during_a_backup_makes_it_fail(self):
        self.back_up_twice()

        def restore(method):
            if method.endswith("OpenSnapshot"):
                self.troupe(self.target, "restore", self.backup)

        said = self.troupe(Relay(self, self.target, restore), "backup", self.backup.with_name("partial"), code=6)
        self.assertIn("a restore ran during this backup", said)

    def test_two_backups_are_mixed_only_on_request(self):
        self.back_up_twice()
        self.kill_after("RestoreKeys", 1, self.target, "restore", self.backup)
        self.assertIn("unfinished restore", self.troupe(self.target, "restore", self.later, "--again", code=5))
        self.assertEqual(self.counts(self.target, "--again"), (500, 1000, 0))
        self.assertIn("was restored from", self.troupe(self.target, "restore", self.later, "--again", code=5))
        self.assertIn("restored 1 key;", self.troupe(self.target, "restore", self.later, "--mix"))
        own = self.backup.with_name("own")
        self.assertNotIn("actors", self.summary(self.target, "backup", own), "the record is not backed up")
        self.assertNotIn("warning", self.troupe(self.target, "restore", own, "--mix"))

    def test_a_restore_writes_no_key_if_another_one_has_overtaken_it(self):
        self.back_up_twice()

        def after(method):
            if method == "RaiseRevisions":
                self.troupe(self.target, "restore", self.backup)

        self.assertIn("another restore", self.troupe(Relay(self, self.target, after), "restore", self.later, code=5))
        self.troupe(self.target, "get", "later", code=1)

    def test_retried_batches_count_as_written(self):
        def twice(forward, request):
            forward(request)
            return forward(request)

        self.back_up_twice()
        self.assertEqual(self.counts(self.target_with(twice)), (1500, 0, 0))

    def test_skipping_actors_does_not_finish_a_restore_that_has_written_some(self):
        self.troupe(self.source, "ask", "counter:a", "Add", '{"n":1}')
        self.troupe(self.source, "backup", self.backup)
        self.assertNotIn("warning", self.troupe(self.target, "restore", self.backup, "--skip-actors"))
        self.assertEqual(self.warnings(), [])
        self.assertFalse(self.replaces_a_cluster(self.target))
        self.kill_after("RestoreActorRows", 1, self.target, "restore", self.backup)
        said = self.troupe(self.target, "restore", self.backup, "--again", "--skip-actors")
        self.assertIn("is unfinished", self.troupe(self.target, "status", code=6))
        self.assertIn("stays unfinished", said)
        for flags in (["--again"], ["--mix", "--skip-actors"]):
            self.troupe(self.target, "restore", self.backup, *flags)
            self.assertEqual(self.warnings(), [])
            self.assertTrue(self.replaces_a_cluster(self.target))

    def test_an_invalid_record_is_refused(self):
        track = actor_backups.backup_service(self.target).TrackActorRestore
        for record in ({"description": "no ID"}, {"id": 1, "description": "x" * 257}):
            request = backup_pb2.TrackActorRestoreRequest(restore=record)
            self.assert_refused(grpc.StatusCode.INVALID_ARGUMENT, track, request)

    def peak_memory(self, at, *arguments):
        """In MiB, at the CLI's last call."""
        peaks = []

        def after(_):
            peaks.append(int(re.search(r"VmHWM:\s+(\d+)", node.read_text(f"/proc/{cli.pid}/status"))[1]) >> 10)

        command = [node.CLI, "--endpoint=" + Relay(self, at, after).address, *arguments]
        cli = subprocess.Popen(command, env=node.clean_environment())
        self.addCleanup(cli.kill)
        self.assertEqual(cli.wait(3 * node.DEADLINE), 0)
        return max(peaks)

    def test_a_large_tag_passes_through_the_cli_within_128_mib(self):
        for i in range(80):
            request = kv_pb2.SetRequest(key=b"{tenant}%d" % i, value=bytes([i]) * (1 << 20))
            self.source.kv.Set(request, timeout=node.DEADLINE)
        self.assertLess(self.peak_memory(self.source, "backup", self.backup), 128)
        self.assertLess(self.peak_memory(self.target, "restore", self.backup), 128)
        self.assertTrue(self.troupe(self.target, "export") == self.troupe(self.source, "export"))


if __name__ == "__main__":
    claims.main()
