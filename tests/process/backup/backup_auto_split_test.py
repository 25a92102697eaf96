"""Automatic splits wait for a backup unless it is continuous, and come before a large restore."""

import concurrent.futures
import threading

import actor_backups
import claims
import node
from fencing_test import Relay
from repositories import RunningBackup

from troupe.kv.v1 import kv_pb2

# A little more than the policy wants in one shard.
MEBIBYTES = 260
# The policy acts on what has held for a minute.
POLICY_DEADLINE = 180


class BackupAutoSplitTest(actor_backups.ActorBackupCase):
    def test_no_split_begins_while_a_backup_runs(self):
        n1, *_, n4 = self.start_cluster(4, flags=["--shards=3"])
        n1.kv.Set(kv_pb2.SetRequest(key=b"a"), timeout=node.DEADLINE)
        finish = threading.Event()

        def keep_backing_up():
            while not finish.is_set():
                self.troupe(n4, "backup", self.backup)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            backups = pool.submit(keep_backing_up)
            try:
                self.troupe(n1, "rebalance", "--shards=auto")
                node.wait_until("status names the cause", lambda: backups.done() or
                                "a backup or restore runs" in n1.api("status")["split"], POLICY_DEADLINE)
            finally:
                finish.set()
        backups.result()
        self.troupe(n4, "backup", self.backup)
        self.assertEqual(n1.api("status")["shards"], 3)
        continuous = RunningBackup(self, n4, self.backup)
        node.wait_until("the splits follow", lambda: n1.api("status")["shards"] == 12, POLICY_DEADLINE)
        continuous.await_point()
        self.assertIn("intact: 1 key", self.troupe(n4, "backup", "verify", self.backup))

    def test_a_large_restore_splits_first_unless_the_number_is_fixed(self):
        source = self.start_node("--shards=3")
        for i in range(MEBIBYTES):
            source.kv.Set(kv_pb2.SetRequest(key=b"%d" % i, value=bytes(1 << 20)), timeout=node.DEADLINE)
        self.troupe(source, "backup", self.backup)
        source.kill()
        self.assertEqual(self.shards_before_the_first_key("auto"), [2])
        self.assertEqual(self.shards_before_the_first_key("1"), [1])

    def shards_before_the_first_key(self, setting):
        target, counts = self.start_node("--shards=1", name="target-" + setting), []

        def after(method):
            if method == "RaiseRevisions":
                counts.append(target.api("placement")["shards"])

        self.troupe(target, "rebalance", "--shards=" + setting)
        self.assertEqual(self.summary(Relay(self, target, after), "restore", self.backup)["keys"], MEBIBYTES)
        self.assertEqual(target.api("placement")["auto_split"], setting == "auto")
        target.kill()
        return counts


if __name__ == "__main__":
    claims.main()
