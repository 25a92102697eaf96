"""The CLI of an earlier release, against nodes of this build that split. Run it with tests/process/mixed_cluster.sh."""

import os
import shutil
import subprocess

import claims
import node
from split_backups import COUNTERS, KEYS, SplitBackupCase, SplittingRelay, split

OLD_CLI = os.path.join(os.path.dirname(os.environ["OLD_TROUPE_NODE"]), "troupe")
OLD_RELEASE = os.environ["OLD_RELEASE"]
KNOWN_COUNTERS = [] if OLD_RELEASE == "0.2" else COUNTERS
# By the method after which a shard splits: the backup's error, or None if it succeeds.
OUTCOMES = {
    "0.2": dict.fromkeys(("GetStatus", "HoldShard", "ReadBucket")),
    "0.3": dict.fromkeys(("GetStatus", "HoldShard", "PauseDelivery", "ResumeDelivery")),
    "0.4": {"GetStatus": "does not have all shards", "OpenSnapshot": None, "ReadShard": None},
    "0.5": {"GetStatus": "does not have all shards", "OpenSnapshot": None, "ReadShard": None},
    "0.6": dict.fromkeys(("GetStatus", "OpenSnapshot", "ReadShard")),
}[OLD_RELEASE]


class MixedBackupTest(SplitBackupCase):
    def old_troupe(self, at, *arguments, error=None):
        done = subprocess.run([OLD_CLI, "--endpoint=" + at.address, *arguments], capture_output=True, text=True,
                              env=node.clean_environment(), timeout=3 * node.DEADLINE, check=False)
        self.assertEqual(done.returncode == 0, error is None, done)
        self.assertIn(error or "", done.stderr)
        return done.stdout

    def test_a_backup_that_meets_a_split_is_whole_or_fails_and_the_next_one_works(self):
        n1 = self.fill(self.start_node("--shards=6"), KNOWN_COUNTERS)
        for method, error in OUTCOMES.items():
            with self.subTest(method):
                relay = SplittingRelay(self, n1, method)
                self.old_troupe(relay, "backup", self.backup, error=error)
                self.assertIn(method, relay.calls)
                if error is not None:
                    self.old_troupe(n1, "backup", self.backup)
                self.assert_backup_is_whole(KNOWN_COUNTERS)
                shutil.rmtree(self.backup)
        self.assertIn(f" {len(KEYS)} keys", self.old_troupe(n1, "verify"))

    def test_a_backup_without_a_snapshot_goes_on_through_splits(self):
        n1 = self.fill(self.start_node("--shards=2"), KNOWN_COUNTERS)
        # The second backup keeps the files of the first.
        for _ in range(2):
            relay = SplittingRelay(self, n1, "GetStatus", "HoldShard", "PauseDelivery", unknown=["OpenSnapshot"])
            self.old_troupe(relay, "backup", self.backup)
            self.assertIn("HoldShard", relay.calls)
            self.assert_backup_is_whole(KNOWN_COUNTERS)

    def test_a_restore_goes_on_through_splits(self):
        source = self.fill(self.start_node("--shards=3"), KNOWN_COUNTERS)
        split(source, more=2)
        self.old_troupe(source, "backup", self.backup)
        target = self.start_target()
        relay = SplittingRelay(self, target, "GetStatus", "HoldShard", "RaiseRevisions", "RestoreKeys")
        self.old_troupe(relay, "restore", self.backup)
        self.assert_has_all(target, KNOWN_COUNTERS)
        if OLD_RELEASE != "0.2":
            self.assert_revisions_are_raised(target)


if __name__ == "__main__":
    claims.main()
