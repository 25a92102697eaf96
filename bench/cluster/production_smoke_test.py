#!/usr/bin/python3
"""Runs `troupe-bench production --quick`, whose path is the argument, and checks that its results make sense."""

import json
import os
import subprocess
import sys
import tempfile
import unittest

BENCH = sys.argv.pop(1)


class ProductionSmokeTest(unittest.TestCase):
    def measure(self, part):
        """The values of one part, by their names without "production.PART."."""
        with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as directory:
            output = subprocess.check_output([BENCH, "production", "--quick", "--json", "--only=" + part],
                                             env={**os.environ, "TMPDIR": directory}, timeout=280)
            self.assertEqual(os.listdir(directory), [])
        _, *results = map(json.loads, output.splitlines())
        return {result["name"].removeprefix(f"production.{part}."): result["value"] for result in results}

    def test_tls(self):
        values = self.measure("tls")
        for call in ("get", "set"):
            ratio = values[call + ".secure.per_s"] / values[call + ".plaintext.per_s"]
            self.assertAlmostEqual(values[call + ".ratio"], ratio, delta=0.02)
        self.assertGreater(min(values.values()), 0, values)

    def test_memory(self):
        values = self.measure("memory")
        self.assertEqual((values.pop("after.failed_requests"), values.pop("after.wrong_keys")), (0, 0))
        self.assertLess(values["peak_mib"], 512)
        for case in ("large.sessions", "large.unary", "small.sessions", "small.unary"):
            self.assertGreater(values[case + ".sent.ratio"], 0)
            self.assertGreater(values[case + ".peak_so_far_mib"], 0)


if __name__ == "__main__":
    unittest.main()
