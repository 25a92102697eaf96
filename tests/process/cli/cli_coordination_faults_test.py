"""The CLI's watches, locks and leases while nodes and holders fail. These tests wait for TTLs and elections."""

import re
import signal
import subprocess
import threading
import time

import claims
import node
from cli_jobs import INTERRUPTED, LOST, CliJobsTest


class FaultTest(CliJobsTest):
    def test_a_watch_survives_the_kill_of_its_node(self):
        others = [self.start_node("--join=" + self.n1.address, name=name) for name in ("n2", "n3")]
        self.await_copies(self.n1)
        self.environment["TROUPE_ENDPOINT"] = ",".join(each.address for each in others)
        watch = self.watch("c/", "--endpoint=" + self.n1.address)
        writer = subprocess.Popen([node.CLI], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=self.environment)
        self.addCleanup(writer.kill)
        written = []
        enough = threading.Event()
        self.addCleanup(enough.set)

        def write():
            while not enough.is_set():
                key = f"c/{len(written) % 8}"
                writer.stdin.write(f"incr {key}\n".encode())
                writer.stdin.flush()
                written.append((key, writer.stdout.readline().decode().strip()))

        thread = threading.Thread(target=write)
        thread.start()
        watch.await_lines(100)
        self.assertGreater(int(re.search(r"^troupe_watchers (\d+)", self.n1.http("/metrics")[2].decode(), re.M)[1]), 0)
        self.n1.kill()
        at_kill = len(written)
        node.wait_until("the writes go on", lambda: len(written) > at_kill + 100)
        enough.set()
        thread.join()
        writer.communicate(timeout=node.DEADLINE)
        self.assertEqual(writer.returncode, 0)
        self.assertEqual(watch.await_lines(len(written)).stop(), INTERRUPTED)
        seen = [(each["key"], each["value"]) for each in watch.objects()]
        # The sort is stable, so this also checks each key's order.
        self.assertEqual(sorted(seen, key=lambda event: event[0]), sorted(written, key=lambda event: event[0]))

    def test_a_frozen_cluster_stops_the_command_before_the_lease_can_expire(self):
        holder, pids = self.start_stubborn("l", "--ttl=6s")
        lease = self.objects("list")[0]["lease"]

        def remaining_ms():
            return self.objects("lease", "show", lease)[0]["remaining_ms"]

        # Freezing just after a renewal fixes the lease's deadline.
        node.wait_until("a renewal is near", lambda: remaining_ms() < 5000)
        node.wait_until("the lease is renewed", lambda: remaining_ms() > 5000)
        deadline = remaining_ms() / 1000 + time.monotonic()
        self.n1.pause()
        self.await_gone(pids)
        self.assertLess(time.monotonic(), deadline)
        self.assertTrue((self.path / "terminated").exists())
        self.assertEqual(holder.wait(), LOST)
        self.assertIn("not renewed in time", holder.errors())

    def test_the_command_of_a_suspended_troupe_is_gone_before_the_next_holder_starts(self):
        holder, pids = self.start_stubborn("l", "--ttl=3s")
        holder.process.send_signal(signal.SIGSTOP)
        self.cli("lock", "l", "--", "sh", "-c", " && ".join(f"! test -e /proc/{pid}" for pid in pids))
        self.assertEqual(holder.stop(signal.SIGCONT), LOST)

    def test_keepalive_and_lock_outlast_the_ttl_until_they_are_revoked(self):
        lease = self.cli("lease", "grant", "3s").strip()
        keeper = self.start("lease", "keepalive", lease).await_lines(1)
        holder = self.start("lock", "l", "--ttl=3s").await_lines(1)
        self.cli("-c", f"set kept 1 --lease={lease}; set timer 1 --ttl=7s")
        node.wait_until("two TTLs have passed", lambda: self.cli("count", "timer") == "0\n")
        self.assertEqual(self.cli("count"), "2\n")
        for each in self.objects("lease", "list"):
            self.cli("lease", "revoke", each["lease"])
        self.assertEqual((keeper.wait(), holder.wait()), (LOST, LOST))


if __name__ == "__main__":
    claims.main()
