"""The previous release's CLI, against nodes of this build that split. Run it with ../mixed_cluster.sh."""

import os
import shutil
import subprocess

import claims
import node
from split_backups import KEYS, SplitBackupCase, SplittingRelay, split

OLD_CLI = os.path.join(os.environ["OLD_PROGRAMS"], "troupe")


class MixedBackupTest(SplitBackupCase):
    def old_troupe(self, at, *arguments):
        done = subprocess.run([OLD_CLI, "--endpoint=" + at.address, *arguments], capture_output=True, text=True,
                              env=node.clean_environment(), timeout=3 * node.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done)
        return done.stdout

    def test_a_backup_that_meets_a_split_is_whole(self):
        n1 = self.fill(self.start_node("--shards=6"))
        for method in ("GetStatus", "OpenSnapshot", "ReadShard"):
            with self.subTest(method):
                relay = SplittingRelay(self, n1, method)
                self.old_troupe(relay, "backup", self.backup)
                self.assertIn(method, relay.calls)
                self.assert_backup_is_whole()
                shutil.rmtree(self.backup)
        self.assertIn(f" {len(KEYS)} keys", self.old_troupe(n1, "verify"))

    def test_a_restore_goes_on_through_splits(self):
        source = self.fill(self.start_node("--shards=3"))
        split(source, more=2)
        self.old_troupe(source, "backup", self.backup)
        target = self.start_target()
        relay = SplittingRelay(self, target, "GetStatus", "HoldShard", "RaiseRevisions", "RestoreKeys")
        self.old_troupe(relay, "restore", self.backup)
        self.assert_has_all(target)
        self.assert_revisions_are_raised(target)


if __name__ == "__main__":
    claims.main()
