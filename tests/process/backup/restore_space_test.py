"""A restore reserves its disk space first, waits for it, and is not refused for data that the nodes will compress."""

import concurrent.futures
import os
import threading
from collections.abc import Callable

import actor_backups
import claims
import node
from fencing_test import Relay
from full_disk_test import SmallDisk

from troupe.kv.v1 import kv_pb2

MIB = 1 << 20
RESERVE = 8 * MIB
# Enough for the Raft log of these restores, which the node keeps for a while.
PLENTY = 200 * MIB


class RestoreSpaceTest(actor_backups.ActorBackupCase):
    def setUp(self) -> None:
        super().setUp()
        self.source = self.start_node("--shards=1")
        path = os.path.join(self.directory, "disk")
        self.disk = SmallDisk(self, path, 2 * PLENTY)
        self.target = self.node("target")
        self.target.data_dir = os.path.join(path, "data")
        self.target.start("--shards=1", f"--disk-reserve={RESERVE // MIB}MiB", tracer=self.disk.enter)
        self.troupe(self.target, "status", "--wait=healthy")

    def stored_bytes(self, at: node.Node) -> int:
        return int(at.api("shards")["shards"][0]["size_bytes"])

    def write(self, mebibytes: int, value: Callable[[int], bytes] = os.urandom) -> None:
        for i in range(mebibytes):
            self.source.kv.Set(kv_pb2.SetRequest(key=b"%d" % i, value=value(MIB)), timeout=node.DEADLINE)

    def back_up(self, mebibytes: int, unknown: tuple[str, ...] = ()) -> None:
        self.write(mebibytes)
        node.wait_until("the source knows its size", lambda: self.stored_bytes(self.source) >= mebibytes * MIB * 0.9)
        self.troupe(Relay(self, self.source, unknown=unknown), "backup", self.backup)

    def leave_spare(self, spare: int) -> None:
        def has_measured() -> bool:
            # The node may free space before it measures again, as when it truncates the log of an earlier restore.
            self.disk.top_up(leave=RESERVE + spare)
            return bool(self.target.metric("troupe_disk_spare_bytes") <= spare)

        node.wait_until("the node has measured that", has_measured)

    def reserved_bytes(self) -> float:
        return float(self.target.metric("troupe_disk_reserved_bytes"))

    def test_a_restore_that_does_not_fit_writes_nothing(self) -> None:
        self.back_up(16)
        self.leave_spare(10 * MIB)
        output = self.troupe(self.target, "restore", self.backup, "--timeout=2s", code=5)
        self.assertRegex(output, r"waiting for disk space: target lacks \S+ MB")
        self.assertRegex(output, r"does not fit: target lacks \S+ MB .* nothing was restored; .* --skip-space-check")
        self.assertEqual(self.target.api("shards")["shards"][0]["revision"], "0")
        self.assertEqual(self.reserved_bytes(), 0)

    def test_a_restore_waits_for_space_and_holds_it_until_it_ends(self) -> None:
        self.back_up(16)
        self.leave_spare(10 * MIB)
        reserved: list[float] = []
        renewed = threading.Event()

        def after(method: str) -> None:
            if method == "ReserveSpace" and reserved:
                renewed.set()
            if method == "RaiseRevisions":
                reserved.append(self.reserved_bytes())
                renewed.wait(node.DEADLINE)
                reserved.append(self.reserved_bytes() if renewed.is_set() else 0)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            restore = pool.submit(self.troupe, Relay(self, self.target, after), "restore", self.backup, "--timeout=60s")
            series = b'troupe_placement_missing_bytes{member="target",work="restore"}'
            node.wait_until(
                "a metric shows the wait", lambda: restore.done() or series in self.target.http("/metrics")[2]
            )
            self.assertIn("a restore waits for disk space: target needs", self.troupe(self.target, "rebalance"))
            self.disk.make_room()
        self.assertIn("restored 16 keys", restore.result())
        self.assertGreater(min(reserved), 16 * MIB)
        self.assertEqual(self.reserved_bytes(), 0)

    def test_the_wait_can_be_skipped(self) -> None:
        self.back_up(16)
        self.leave_spare(10 * MIB)
        self.assertIn("the backup may not fit: target lacks", self.restore_with_late_space("--skip-space-check"))

    def test_a_backup_without_its_size_on_disk_only_gets_a_note(self) -> None:
        self.back_up(16, unknown=("GetShardMap",))
        self.leave_spare(10 * MIB)
        self.assertIn("the backup may not fit: target lacks", self.restore_with_late_space())

    def restore_with_late_space(self, *flags: str) -> str:
        """Frees the disk only after the restore has decided to begin."""

        def after(method: str) -> None:
            if method == "RaiseRevisions":
                self.disk.make_room()

        return str(self.troupe(Relay(self, self.target, after), "restore", self.backup, *flags))

    def test_data_that_compresses_needs_only_its_size_on_disk(self) -> None:
        self.write(16, bytes)
        self.source.stop()  # which writes the memtable to compressed tables
        self.source.start()
        node.wait_until("the source knows its size", lambda: 0 < self.stored_bytes(self.source) < 4 * MIB)
        self.troupe(self.source, "backup", self.backup)
        self.leave_spare(10 * MIB)
        self.assertNotRegex(self.restore_with_late_space("--timeout=5s"), "waiting|not fit")

    def test_a_resumed_restore_needs_space_only_for_what_is_missing(self) -> None:
        self.back_up(16)
        self.troupe(self.target, "restore", self.backup)
        node.wait_until("the target knows its size", lambda: self.stored_bytes(self.target) >= 15 * MIB)
        self.troupe(self.target, "del", "0")
        self.leave_spare(10 * MIB)
        output = self.restore_with_late_space("--mix", "--timeout=5s")
        self.assertIn("restored 1 key; kept 15", output)
        self.assertNotRegex(output, "waiting|not fit")


if __name__ == "__main__":
    claims.main()
