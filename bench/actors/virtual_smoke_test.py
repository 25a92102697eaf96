#!/usr/bin/python3
"""Runs `troupe-bench virtual --quick`, whose path is the argument, and checks that its results make sense."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

BENCH = sys.argv.pop(1)
# Each of its callers makes as many asks a second as the node has threads.
FAKE_PEER = """#!/bin/sh
echo address none
while read -r seconds callers; do echo "asks_per_s $(($1 * callers))"; done <"$2"
"""


class VirtualSmokeTest(unittest.TestCase):
    def scratch(self):
        return self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))

    def measure(self, part, *flags):
        """The values of one part, by their names without "virtual.PART."."""
        directory = self.scratch()
        output = subprocess.check_output(
            [BENCH, "virtual", "--quick", "--json", "--only=" + part, *flags],
            env={**os.environ, "TMPDIR": directory},
            timeout=280,
        )
        self.assertEqual(os.listdir(directory), [])
        _, *results = map(json.loads, output.splitlines())
        return {result["name"].removeprefix(f"virtual.{part}."): result["value"] for result in results}

    def test_asks_are_compared_with_the_peer_at_its_best(self):
        peers = pathlib.Path(self.scratch())
        (peers / "pekko_sharding.version").write_text("Fake 1.0\n")
        (peers / "pekko_sharding_peer").write_text(FAKE_PEER)
        (peers / "pekko_sharding_peer").chmod(0o755)
        values = self.measure("ask", f"--peers={peers}")
        self.assertEqual(values["per_s.pekko.w1"], 64)
        best = max(value for name, value in values.items() if name.startswith("per_s.pekko."))
        self.assertAlmostEqual(values["ratio"] * best / values["per_s"], 1, delta=0.01)

    def test_writes_are_compared_with_sets(self):
        for part in ("durable", "hot"):
            values = self.measure(part)
            self.assertGreater(min(values.values()), 0, values)
            self.assertAlmostEqual(values["kv_ratio"] * values["kv_per_s"] / values["per_s"], 1, delta=0.01)

    def test_memory_counts_the_active_actors(self):
        values = self.measure("memory")
        self.assertEqual(sorted(values), ["active", "bytes"])
        self.assertEqual(values["active"], 1000)

    def test_failover(self):
        values = self.measure("failover")
        self.assertTrue(0 < values["p50_s"] <= values["p99_s"] <= 1.01 * values["last_reply_s"] + 0.001, values)

    def test_a_backlog_uses_a_share_of_the_places(self):
        values = self.measure("backlog")
        self.assertEqual(list(values), ["steady.share", "added_worker.share", "restarted.share"])
        self.assertTrue(all(0 <= share <= 1 for share in values.values()) and any(values.values()), values)

    def test_a_long_drain_is_compared_with_a_short_one(self):
        values = self.measure("drain")
        self.assertGreater(min(values.values()), 0, values)
        self.assertAlmostEqual(values["ratio"] * values["short.per_s"] / values["long.per_s"], 1, delta=0.01)

    def test_a_status_is_compared_with_a_key_read(self):
        self.assertGreater(self.measure("status")["get_ratio"], 0)

    def test_an_unknown_part_is_a_usage_error(self):
        done = subprocess.run([BENCH, "virtual", "--only=asks"], capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stdout), (2, ""))
        self.assertIn('no such part for --only: "asks"; nearest: ask', done.stderr)


if __name__ == "__main__":
    unittest.main()
