"""`backup --every` goes on through whatever happens to the cluster, to its destination and to itself."""

import concurrent.futures
import pathlib
import re
import shlex
import threading

import claims
import grpc
import node
from actor_backups import ask
from backup_snapshot_test import ACCOUNTS, balances, transfer
from fencing_test import Relay
from repositories import RepositoryCase, RunningBackup, put
from split_backups import split


class ContinuousBackupTest(RepositoryCase):
    def test_each_point_is_one_moment_through_a_failover_splits_and_a_kill_of_the_backup(self):
        n1, n2, _ = self.start_cluster()
        self.await_copies(n1)
        for i in range(60):
            put(n1, b"padding%d" % i, b"v" * 20_000)
        for key in ACCOUNTS:
            put(n1, key, b"0")
        stopping = threading.Event()

        def write_in_turn():
            """The key is never behind the counter, nor more than one ahead."""
            number = 1
            while not stopping.is_set():
                try:
                    put(n1, b"turn", b"%d" % number)
                    ask(n1, "counter:turn", "Add", key=str(number), n=1)
                    number += 1
                    transfer(n1)
                except grpc.RpcError:
                    continue

        backup = RunningBackup(self, n1, self.backup)
        backup.await_point()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write_in_turn)
            try:
                n2.kill()
                points = [backup.await_point()]
                n2.start()
                split(n1, more=2)
                points.append(backup.await_point())
                backup.kill()
                backup = RunningBackup(self, n1, self.backup)
                points.append(backup.await_point())
            finally:
                stopping.set()
        writer.result()
        self.assertEqual([point["copied_shards"] for point in (*points, backup.points()[0])], [0] * 4)
        self.assertEqual(backup.stop(), 0)
        self.troupe(n1, "verify")

        for time in self.times(n1):
            self.assertEqual(sum(map(int, self.exported(n1, None, "account", "--at=" + time).values())), 0)
        for number, point in enumerate(points):
            target = self.start_node("--shards=2", name=f"target{number}")
            self.troupe(target, "restore", self.backup, "--at=" + point["time"])
            self.assertIn(int(self.troupe(target, "get", "turn")) - ask(target, "counter:turn", "Get"), (0, 1))
            self.assertEqual(sum(balances(target).values()), 0)
            target.kill()
        self.assertGreater(int(self.exported(n1)["turn"]), 3)

    def test_it_waits_for_a_lost_destination_and_cluster_and_mends_a_hole(self):
        n1 = self.start_node(listen=node.lasting_address())
        put(n1, b"key", b"1")
        backup = RunningBackup(self, n1, self.backup)
        backup.await_point()
        self.assertRegex(self.troupe(n1, "status"), r"Backup\s+the newest restore point is \d+ s old; .* every 1 s")
        self.assertLess(n1.metric("troupe_backup_age_seconds"), 60)

        address = n1.address
        n1.kill()
        backup.await_output("error")
        put(n1.start(listen=address), b"key", b"2")
        backup.await_point()
        self.assertEqual(self.exported(n1), {"key": "2"})

        for path in self.backup.glob("*.data"):
            path.unlink()
        backup.await_output("is missing, so this point copies all data")
        backup.await_point()
        self.assertEqual(self.exported(n1), {"key": "2"})

        self.backup.rename(self.backup.with_name("gone"))
        backup.await_output("cannot write")
        backup.await_point()
        self.assertEqual(self.exported(n1), {"key": "2"})

    def test_a_second_backup_waits_or_leaves_the_first_alone(self):
        n1 = self.start_node()
        for i in range(30):
            put(n1, b"padding%d" % i, b"v" * 10_000)
        remote = f"rclone::local:{self.backup}"
        first = RunningBackup(self, n1, remote)
        first.await_point()
        second = RunningBackup(self, n1, remote)
        second.await_output("waiting: another backup is being written")
        elsewhere = RunningBackup(self, n1, self.backup.with_name("elsewhere"))
        elsewhere.await_output("a continuous backup to another repository")
        elsewhere.kill()
        self.assertEqual(self.summary(n1, "backup", self.backup.with_name("single"))["keys"], 30)
        self.assertEqual((first.await_point()["copied_shards"], second.points()), (0, []))
        self.assertEqual(first.stop(), 0)
        second.await_point()
        self.assertEqual(second.points()[0]["copied_shards"], 0)

    def test_another_name_of_the_repository_brings_no_second_writer(self):
        n1 = self.start_node()
        first = RunningBackup(self, n1, f"rclone::local:{self.backup}")
        first.await_point()
        RunningBackup(self, n1, f"rclone::local:{self.backup}/../{self.backup.name}").await_output("waiting: another")
        RunningBackup(self, n1, self.backup).await_output("the cluster has a continuous backup")
        first.await_point()
        self.troupe(n1, "backup", "verify", self.backup)

    def test_the_cluster_expects_a_backup_that_cannot_create_its_directory(self):
        n1 = self.start_node()
        RunningBackup(self, n1, "/proc/points").await_output("cannot use /proc/points")
        self.assertIn("backup", n1.api("status"))

    def test_a_running_backup_does_not_keep_a_restore_out_of_its_empty_cluster(self):
        n1, target = self.start_node(), self.start_node(name="target")
        put(n1, b"key", b"1")
        self.troupe(n1, "backup", self.backup)
        repository = f"rclone::local:{self.backup.with_name('new')}"
        backup = RunningBackup(self, target, repository)
        backup.await_point()
        self.troupe(target, "restore", self.backup)
        backup.await_point()
        self.assertEqual(self.exported(target, repository), {"key": "1"})

    def test_points_that_must_copy_all_data_become_rarer(self):
        n1 = self.start_node()
        backup = RunningBackup(self, Relay(self, n1, unknown=["TrackBackup"]), self.backup)
        backup.await_output("the next point follows in 4 s")
        self.assertIn("copied 3 shards in full, for lack of change notes", backup.output())

    def test_the_systemd_service_runs_a_continuous_backup(self):
        unit = pathlib.Path(node.RUNFILES, "deploy/systemd/troupe-backup.service").read_text()
        settings = dict(re.findall(r"^Environment=(TROUPE_BACKUP\w+)=(.*)", unit, re.MULTILINE))
        settings["TROUPE_BACKUP_REPOSITORY"] = str(self.backup)
        command = re.sub(r"\$\{(\w+)\}", lambda match: settings[match[1]], re.search("(?m)^ExecStart=(.*)", unit)[1])
        n1 = self.start_node()
        backup = RunningBackup(self, n1, *shlex.split(command)[2:])
        node.wait_until("the first point is stored", backup.points)
        self.assertEqual(n1.metric("troupe_backup_interval_seconds"), 10)


if __name__ == "__main__":
    claims.main()
