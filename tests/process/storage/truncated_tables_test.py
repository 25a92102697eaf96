"""Another program truncates tables while a node flushes or compacts them."""

import concurrent.futures
import contextlib
import os
import stat
import threading
import time
from pathlib import Path

import claims
import grpc
import node
from lost_files_test import LOST, LostFilesCase
from troupe.kv.v1 import kv_pb2

# No memtable is as large with this much memory, so only a compaction writes such a table.
MEMORY, COMPACTED_BYTES = "--memory=256MiB", 10 << 20


def table_being_written(victim, store, min_bytes):
    for descriptor in Path(f"/proc/{victim.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            path = descriptor.readlink()
            writable = descriptor.lstat().st_mode & stat.S_IWUSR
            if writable and path.match(store + "/*.sst") and path.stat().st_size >= min_bytes:
                return path
    return None


class TruncatedTablesTest(LostFilesCase):
    def start(self, size):
        self.common_flags = [MEMORY]
        return self.create_cluster(size, shards=2)[-1]

    def write_until(self, stop):
        with contextlib.suppress(grpc.RpcError):
            while not stop.is_set():
                self.write({os.urandom(8).hex().encode(): os.urandom(200_000)})

    @contextlib.contextmanager
    def paused_in_a_table(self, victim, store, min_bytes=1):
        stop, deadline = threading.Event(), time.monotonic() + node.DEADLINE
        with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as cleanup:
            cleanup.callback(stop.set)
            cleanup.callback(victim.resume)
            pool.submit(self.write_until, stop)
            table = None
            while not table:
                self.assertLess(time.monotonic(), deadline, "no such table was written")
                victim.resume()
                if table_being_written(victim, store, min_bytes):
                    victim.pause()
                    table = table_being_written(victim, store, min_bytes)
            yield table

    def assert_repeats(self, victim, store, min_bytes=1):
        for _ in range(2):
            repairs = victim.metric("troupe_disk_repairs_total")
            with self.paused_in_a_table(victim, store, min_bytes) as table:
                os.truncate(table, 0)
            self.await_finding(f"another program had changed ({table} was truncated")
            self.assertGreater(victim.metric("troupe_disk_repairs_total"), repairs)
            self.troupe("status", "--wait=healthy", "--timeout=30s")
            node.wait_until("writes resume", lambda: not self.refusal())
        self.assert_serves(victim)
        victim.kill()
        self.restart(victim)
        self.assert_serves(victim)

    def test_a_flush_of_the_log_is_repeated(self):
        self.assert_repeats(self.start(1), "log")

    def test_a_flush_of_the_state_is_repeated(self):
        self.assert_repeats(self.start(1), "state")

    def test_a_compaction_is_repeated(self):
        self.assert_repeats(self.start(3), "state", COMPACTED_BYTES)

    def assert_stays_up_while_replicas_restart(self, tables, log_line):
        n3 = self.start(3)
        with self.paused_in_a_table(n3, "state", COMPACTED_BYTES):
            for table in Path(n3.data_dir).glob(tables):
                os.truncate(table, 0)
        for key in self.keys:  # reads from its own replicas, which find the damage
            n3.kv.Get.future(kv_pb2.GetRequest(key=key, consistency={"stale": {}}), node.DEADLINE).exception()
            if " restarts: " in n3.log():
                break
        n3.await_log(log_line)
        self.await_finding(f"n3 {LOST}")
        self.assert_serves(n3)
        self.troupe("backup", os.path.join(self.directory, "backup"), via=n3)
        self.assertIn(n3, self.running())

    def test_it_stays_up_when_a_replica_is_fetched_again(self):
        self.assert_stays_up_while_replicas_restart("state/*.sst", "is being rebuilt")

    def test_it_stays_up_when_a_replica_cannot_read_its_log(self):
        self.assert_stays_up_while_replicas_restart("*/*.sst", "restarts: .*/log")


if __name__ == "__main__":
    claims.main()
