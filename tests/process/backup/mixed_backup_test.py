"""The previous release's CLI, against nodes of this build that split. Run it with ../mixed_cluster.sh."""

import os
import shutil
import subprocess

import claims
import node
import stored_data
from split_backups import KEYS, SplitBackupCase, SplittingRelay, split

OLD_CLI = os.path.join(os.environ["OLD_PROGRAMS"], "troupe")
OLD_NODE = os.path.join(os.environ["OLD_PROGRAMS"], "troupe-node")


class MixedBackupTest(SplitBackupCase):
    def start_unfinalized(self, *flags, name="n1"):
        """A node of this build, in a cluster that the previous release has created."""
        started = self.start_node(*flags, name=name, program=OLD_NODE)
        self.troupe(started, "status", "--wait=healthy", "--timeout=30s")
        started.stop()
        return started.start(*flags, program=node.NODE)

    def old_troupe(self, at, *arguments, code=0):
        done = subprocess.run([OLD_CLI, "--endpoint=" + at.address, *arguments], capture_output=True, text=True,
                              env=node.clean_environment(), timeout=3 * node.DEADLINE, check=False)
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr

    def test_a_backup_that_meets_a_split_is_whole(self):
        n1 = self.fill(self.start_unfinalized("--shards=6"))
        for method in ("GetStatus", "OpenSnapshot", "ReadShard"):
            with self.subTest(method):
                relay = SplittingRelay(self, n1, method)
                self.old_troupe(relay, "backup", self.backup)
                self.assertIn(method, relay.calls)
                self.assert_backup_is_whole()
                shutil.rmtree(self.backup)
        self.assertIn(f" {len(KEYS)} keys", self.old_troupe(n1, "verify"))

    def test_a_restore_goes_on_through_splits(self):
        source = self.fill(self.start_unfinalized("--shards=3"))
        split(source, more=2)
        self.old_troupe(source, "backup", self.backup)
        target = self.start_unfinalized("--shards=2", name="target")
        relay = SplittingRelay(self, target, "GetStatus", "HoldShard", "RaiseRevisions", "RestoreKeys")
        self.old_troupe(relay, "restore", self.backup)
        self.assert_has_all(target)
        self.assert_revisions_are_raised(target)

    def test_a_backup_is_refused_once_the_upgrade_is_finalized(self):
        n1 = self.start_unfinalized("--shards=1")
        stored_data.finalize(n1)
        self.assertIn("upgrade the troupe CLI", self.old_troupe(n1, "backup", self.backup, code=5))


if __name__ == "__main__":
    claims.main()
