"""A repository keeps its restore points, and each costs as much as its changes. No error harms a good one."""

import json
import os
import pathlib
import re
import shutil
import subprocess

import claims
import etcd_api
import node
import plain_backup
from actor_backups import ask
from fencing_test import GAP, HIGH, Relay, grant, restore_keys, revisions
from repositories import RepositoryCase, RunningBackup, put

# Runs rclone, and kills the backup after the call with the number $KILL_AFTER.
KILLING_RCLONE = """#!/bin/sh
{rclone} "$@"
status=$?
echo "$*" >>{log}
[ "$(wc -l <{log})" != "$KILL_AFTER" ] || kill -9 $PPID
exit $status
"""


class PointsTest(RepositoryCase):
    def test_a_deleted_prefix_comes_back_from_an_earlier_point(self):
        n1 = self.start_node()
        self.troupe(n1, "mset", "config/a", "1", "config/b", "2", "other", "old")
        self.troupe(n1, "backup", self.backup)
        self.troupe(n1, "-c", "del --prefix config/; set other new")
        self.troupe(n1, "backup", self.backup)
        first, _ = self.times(n1)
        self.assertEqual(self.exported(n1), {"other": "new"})

        troupe = f"{node.CLI} --endpoint={n1.address}"
        pipe = f"{node.CLI} export config/ --backup={self.backup} --at={first} | {troupe} import -"
        subprocess.run(["bash", "-o", "pipefail", "-c", pipe], check=True, env=node.clean_environment())
        self.assertEqual([self.troupe(n1, "get", key) for key in ("config/a", "other")], ["1\n", "new\n"])
        self.assertIn("the backup has no such key", self.troupe(n1, "export", "config/", f"--backup={self.backup}"))

    def test_a_point_costs_as_much_as_its_changes(self):
        n1 = self.start_node()
        for i in range(300):
            put(n1, b"key%d" % i, os.urandom(10_000), ttl_ms=i % 2 * 3_600_000)
        self.assertEqual(self.summary(n1, "backup", self.backup)["keys"], 300)
        for i in range(100):
            put(n1, b"key%d" % (i % 10), os.urandom(10_000))
        calls = []
        point = self.summary(Relay(self, n1, calls.append), "backup", self.backup)
        self.assertEqual((point["changed_rows"], point["copied_shards"]), (10, 0))
        self.assertLess(point["stored_bytes"], 110_000)
        self.assertNotIn("ReadShard", calls)
        self.assertEqual(self.summary(n1, "backup", self.backup)["stored_bytes"], 0)

    def test_each_point_has_its_own_moment_of_every_kind_of_data(self):
        n1 = self.start_node(etcd_api.LISTEN)
        etcd = etcd_api.connect(self, n1)
        for i in range(30):
            put(n1, b"padding%d" % i, bytes(10_000))
        for number in "123":
            self.troupe(n1, "-c", f"set key {number}; auth user add user{number}; topic create topic{number}")
            etcd.Put(key=b"key", value=number.encode())
            ask(n1, "counter:a", "Add", n=1)
            put(n1, b"brief", ttl_ms=3_600_000 if number == "1" else 1)
            self.troupe(n1, "backup", self.backup)
        restore_keys(n1, [b"later"], HIGH)
        self.troupe(n1, "backup", self.backup)

        target = self.start_node(etcd_api.LISTEN, "--shards=2", name="target")
        second = self.times(n1)[1]
        self.assertIn(second, self.troupe(target, "restore", self.backup, "--at=" + second.replace("Z", "9+00:00")))
        self.assertEqual(self.troupe(target, "get", "key"), "2\n")
        self.assertEqual(re.findall(r"user\d", self.troupe(target, "auth", "user", "list")), ["user1", "user2"])
        self.assertEqual(re.findall(r"topic\d", self.troupe(target, "topic", "list")), ["topic1", "topic2"])
        self.assertEqual(etcd_api.connect(self, target).items(), {b"key": b"2"})
        self.assertEqual(ask(target, "counter:a", "Get"), 2)
        node.wait_until("it has expired", lambda: "brief" not in self.troupe(target, "list", "--keys-only"))
        self.assertGreater(min(revisions(target)), HIGH + GAP, "clients have seen the newest point's versions")

    def test_a_key_is_in_a_point_only_while_it_has_no_lease(self):
        n1 = self.start_node("--shards=1")
        lease = grant(n1)
        put(n1, b"padding", b"v" * 10_000)
        for leased in (0, lease, 0):
            put(n1, b"key", lease=leased)
            self.troupe(n1, "backup", self.backup)
            self.assertEqual("key" in self.exported(n1), leased == 0)

    def test_a_backup_of_an_earlier_release_is_the_first_point_and_stays_unchanged(self):
        n1 = self.start_node()
        put(n1, b"key", b"old")
        made = plain_backup.write(n1, self.backup)["made"]
        before = {path: path.read_bytes() for path in self.backup.iterdir()}
        put(n1, b"key", b"new")
        self.troupe(n1, "backup", self.backup, "--keep=1s")
        self.assertEqual(self.times(n1)[0], made.replace("Z", ".000Z"))
        self.assertEqual((self.exported(n1, None, "--at=" + made), self.exported(n1)), ({"key": "old"}, {"key": "new"}))
        self.assertEqual({path: path.read_bytes() for path in before}, before)
        other = self.start_node(name="other")
        self.assertIn("another cluster", self.troupe(other, "backup", self.backup, code=2))

        restore_keys(n1, [b"later"], HIGH)
        self.troupe(n1, "backup", self.backup)
        self.troupe(other, "restore", self.backup, "--at=" + made)
        self.assertGreater(min(revisions(other)), HIGH + GAP, "clients have seen the newest point's versions")

    def test_a_cluster_that_was_put_back_to_old_disks_is_copied_in_full(self):
        n1 = self.start_node("--shards=1")
        put(n1, b"padding", b"v" * 10_000)
        self.troupe(n1, "backup", self.backup)
        n1.stop()
        shutil.copytree(n1.data_dir, n1.data_dir + ".old")
        put(n1.start(), b"lost")
        self.troupe(n1, "backup", self.backup)
        n1.stop()
        n1.data_dir += ".old"
        # This write takes the shard to the same offset.
        put(n1.start(), b"kept")
        self.troupe(n1, "backup", self.backup)
        self.assertEqual(set(self.exported(n1)), {"padding", "kept"})


class ErrorsTest(RepositoryCase):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=1")
        put(self.n1, b"padding", b"v" * 10_000)
        for number in b"123":
            put(self.n1, b"key", bytes([number]))
            self.troupe(self.n1, "backup", self.backup)
        self.points = self.times(self.n1)

    def test_each_damaged_or_missing_file_is_named_with_the_newest_whole_point(self):
        target = self.start_node(name="target")
        for path in sorted(self.backup.glob("2*")):
            index = [re.sub("[-:]", "", time) for time in self.points].index(path.name.partition("-")[0])
            whole = "--at=" + self.points[index - 1] if index > 0 else "no restore point up to this one is whole"
            intact = path.read_bytes()
            for content, cause in ((intact[:-1] + bytes([intact[-1] ^ 1]), "is damaged"), (None, "is missing")):
                path.write_bytes(content) if content else path.unlink()
                # Without its manifest, the newest point was never committed.
                if content or index < 2 or path.suffix != ".point":
                    for command in (["restore"], ["backup", "verify"], ["export", "--backup"]):
                        said = self.troupe(target, *command, self.backup, code=6)
                        self.assertRegex(said, f"(?s){path.name} {cause}.*{re.escape(whole)}")
                path.write_bytes(intact)
        self.assertEqual((self.troupe(target, "count"), revisions(target)), ("0\n", [0, 0, 0]))

    def test_the_point_after_a_lost_file_is_whole_again(self):
        for pattern in ("*.data", "*.point"):
            sorted(self.backup.glob(pattern))[-2].unlink()
            before = set(self.backup.iterdir())
            self.assertIn("is missing, so this point copies all data", self.troupe(self.n1, "backup", self.backup))
            self.assertLess(before, set(self.backup.iterdir()))
            self.assertEqual(self.exported(self.n1)["key"], "3")
            self.assertEqual(self.summary(self.n1, "backup", self.backup)["copied_shards"], 0)
            said = self.troupe(self.n1, "backup", "verify", self.backup, code=6)
            self.assertIn("the newest restore point is whole", said)

    def test_a_wrong_time_or_flag_is_explained(self):
        for words, says in (
            ("restore REPO --at=2020-01-01T00:00:00Z", "its first is from " + self.points[0]),
            ("restore REPO --at=2027-03-01T14:05:00", "must be a time with its zone"),
            ("export --at=2027-03-01T14:05:00Z", "--at needs --backup"),
            ("backup REPO --every=10", "must be a duration from 1s"),
            ("backup REPO --keep=0", "must be a duration from 1s"),
            ("backup - --every=10s", "need a repository"),
            ("backup s3://bucket/path", "write rclone:REMOTE:PATH"),
            ("backup rclone:bucket", "write rclone:REMOTE:PATH"),
            ("backup rclone::s3,secret_access_key=secret:bucket", "its settings belong in `rclone config`"),
            ("backup rclone:unknown:bucket", "didn't find section in config file"),
            ("backup list REPO/nothing", "holds no finished backup: it does not exist"),
        ):
            self.assertIn(says, self.troupe(self.n1, *words.replace("REPO", str(self.backup)).split(), code=2))
        with self.variables(PATH=self.directory):
            said = self.troupe(self.n1, "backup", "rclone:s3:bucket", "--every=1s", code=2)
        self.assertIn("rclone is not on the PATH", said)

    def test_another_clusters_repository_is_refused_without_a_change_to_either(self):
        other = self.start_node(name="other")
        before = set(self.backup.iterdir())
        for repository in (self.backup, f"rclone::local:{self.backup}"):
            said = self.troupe(other, "backup", repository, "--every=1s", "--keep=1s", code=2)
            self.assertIn("holds the backup of another cluster", said)
        self.assertEqual(set(self.backup.iterdir()), before)
        self.assertNotIn("backup", other.api("status"))
        self.assertEqual(revisions(other), [0, 0, 0])

    def test_a_full_destination_loses_no_point(self):
        put(self.n1, b"large", os.urandom(200_000))
        before = set(self.backup.iterdir())
        limited = ["env", "--ignore-signal=XFSZ", "prlimit", "--fsize=100000"]
        command = [*limited, node.CLI, "--endpoint=" + self.n1.address, "backup", self.backup, "--keep=1s"]
        done = subprocess.run(command, capture_output=True, text=True, env=node.clean_environment(), check=False)
        self.assertRegex(f"{done.returncode} {done.stderr}", "^5 .*cannot write .*data: File too large\n.*lower --keep")
        self.assertEqual(set(self.backup.iterdir()), before)
        self.assertEqual(self.summary(self.n1, "backup", self.backup)["changed_rows"], 1)


class KillTest(RepositoryCase):
    def test_a_backup_that_is_killed_after_any_operation_leaves_every_point_whole(self):
        n1 = self.start_node("--shards=1")
        programs, log = pathlib.Path(self.directory, "bin"), pathlib.Path(self.directory, "rclone.log")
        programs.mkdir()
        (programs / "rclone").write_text(KILLING_RCLONE.format(rclone=shutil.which("rclone"), log=log))
        (programs / "rclone").chmod(0o755)
        # From now on, each point expires an old one.
        earlier = RunningBackup(self, n1, self.backup, "--keep=1s")
        node.wait_until("there are enough points", lambda: len(earlier.points()) > 7)
        self.assertEqual(earlier.stop(), 0)
        self.troupe(n1, "backup", "forget")

        remote = f"rclone::local:{self.backup}"
        command = [node.CLI, "--endpoint=" + n1.address, "backup", remote, "--keep=1s"]
        operations, stored = [], {}
        for number in range(1, 100):
            put(n1, b"key", b"%d" % number)
            log.write_text("")
            times = self.times(n1)
            variables = node.clean_environment(PATH=f"{programs}:{os.environ['PATH']}", KILL_AFTER=str(number))
            code = subprocess.run(command, env=variables | {"TMPDIR": self.directory}, check=False).returncode
            stored |= {time: {"key": str(number)} for time in set(self.times(n1)) - set(times)}
            self.troupe(n1, "backup", "verify", self.backup)
            self.assertEqual(len(self.times(n1)), 7)
            for time in self.times(n1):
                self.assertEqual(self.exported(n1, None, "--at=" + time), stored.get(time, {}))
            if code == 0:
                break
            self.assertEqual(code, -9)
            operations.append(next(word for word in log.read_text().splitlines()[-1].split() if word[0] != "-"))
            # This spares the next backup the wait for the lock.
            for lease in self.troupe(n1, "lease", "list", "-o", "json").splitlines():
                self.troupe(n1, "lease", "revoke", json.loads(lease)["lease"])
        self.assertEqual(set(operations), {"lsf", "copy", "rcat", "delete"})
        moments = [{path.name.partition("-")[0] for path in self.backup.glob(each)} for each in ("*.data", "*.point")]
        self.assertGreaterEqual(min(moments[0]), min(moments[1]), "data without a point expires too")
        self.assertLess(len(moments[1]), 10)


if __name__ == "__main__":
    claims.main()
