#!/usr/bin/python3
"""Runs `troupe-bench etcd --quick`, whose path is the argument, and checks that every workload has a result."""

import json
import os
import subprocess
import sys
import tempfile
import unittest

BENCH = sys.argv.pop(1)


class EtcdSmokeTest(unittest.TestCase):
    def test_every_workload_has_a_result(self):
        with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as directory:
            output = subprocess.check_output([BENCH, "etcd", "--quick", "--json", "--etcd=off"],
                                             env={**os.environ, "TMPDIR": directory}, timeout=280)
            self.assertEqual(os.listdir(directory), [])
        _, *results = map(json.loads, output.splitlines())
        values = {result["name"]: result["value"] for result in results}
        rates = [f"{workload}.troupe.per_s" for workload in ("put", "update", "get", "range", "watch")]
        rates += ["auth_get.login.per_s", "auth_update.login.per_s"]
        resumed = ["resume_1.troupe.cpu_ms", "resume_300.troupe.cpu_ms"]
        for name in [*rates, *resumed, "list_2000.troupe.ms", "memory.troupe.rss_mib", "memory.budget.rss_mib"]:
            self.assertGreater(values["etcd." + name], 0, name)


if __name__ == "__main__":
    unittest.main()
