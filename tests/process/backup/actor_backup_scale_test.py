"""The slow cases of backups with durable actors."""

import actor_backups
import claims
import node
import plain_backup
from actor_backups import ask, backup_service

from troupe.kv.v1 import backup_pb2

COUNTERS = 100_000


class ActorBackupScaleTest(actor_backups.ActorBackupCase):
    def test_many_actors_are_backed_up_in_files_of_limited_size(self):
        source = self.start_node("--shards=2")
        ask(source, "counter:first", "Add", n=42)
        one = self.backup.with_name("one")
        plain_backup.write(source, one)
        (head,) = (
            row
            for path in one.glob("*.rows")
            for row in backup_pb2.RestoreSystemRowsRequest.FromString(path.read_bytes()).rows
            if row.kind == 2
        )
        # Copies of that head are made much faster than calls.
        for first in range(1, COUNTERS, 1000):
            rows = [
                backup_pb2.SystemRow(kind=2, key=b"h{counter:%d}" % i, value=head.value, version=i)
                for i in range(first, min(first + 1000, COUNTERS))
            ]
            backup_service(source).RestoreActorRows(
                backup_pb2.RestoreActorRowsRequest(rows=rows), timeout=node.DEADLINE
            )
        self.assertEqual(self.summary(source, "backup", self.backup)["actors"], COUNTERS)
        files = plain_backup.write(source, self.backup.with_name("all"))["actors"]["files"]
        self.assertGreater(len(files), 2)
        self.assertLess(max(int(file["bytes"]) for file in files), 5 << 20)

        target = self.start_node("--shards=5", name="target")
        self.kill_after("RestoreActorRows", 50, target, "restore", self.backup)
        self.troupe(target, "restore", "--again", self.backup)
        self.assertEqual(self.summary(target, "backup", self.backup.with_name("second"))["actors"], COUNTERS)
        self.assertEqual(ask(target, f"counter:{COUNTERS - 1}", "Add", n=1), 43)


if __name__ == "__main__":
    claims.main()
