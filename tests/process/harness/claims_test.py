"""How claims.py divides cases among Bazel's shards, and which skips it allows."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

import claims


class RunnerTest(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        self.report = self.directory / "report.xml"

    def run_cases(self, *bodies: str, probe_status: int = 0, **env: str) -> tuple[int, dict[str, list[str]]]:
        """Returns the exit code, and the XML elements in each case that ran."""
        for probe in (self.directory / "strace", self.directory / "unshare"):
            probe.write_text(f"#!/bin/sh\nexit {probe_status}\n")
            probe.chmod(0o755)
        cases = "".join(f"    def test_{i}(self): {body}\n" for i, body in enumerate(bodies))
        program = self.directory / "sample.py"
        program.write_text(f"import claims, os, unittest\nclass Sample(unittest.TestCase):\n{cases}claims.main()\n")
        env |= {"PATH": str(self.directory), "PYTHONPATH": str(Path(claims.__file__).parent),
                "XML_OUTPUT_FILE": str(self.report)}
        done = subprocess.run([sys.executable, "-B", program], env=env, stdout=subprocess.DEVNULL, check=False)
        ran = ElementTree.parse(self.report).iter("testcase")
        return done.returncode, {case.attrib["name"]: [each.tag for each in case] for case in ran}

    def test_a_case_is_skipped_only_if_its_probe_is_refused(self) -> None:
        for body in ("claims.require_ptrace()", "claims.require_tmpfs()"):
            self.assertEqual(self.run_cases(body), (0, {"test_0": []}))
            self.assertEqual(self.run_cases(body, probe_status=127), (1, {"test_0": ["failure"]}))
            self.assertEqual(self.run_cases(body, "pass", probe_status=1), (0, {"test_0": ["skipped"], "test_1": []}))
            self.assertRegex(self.report.read_text(), '<skipped message="missing privilege: .*; use docker run')

    def test_any_other_skip_fails(self) -> None:
        self.assertEqual(self.run_cases("self.skipTest('slow')"), (1, {"test_0": ["failure"]}))

    def test_a_skip_does_not_hide_a_failure(self) -> None:
        body = "self.addCleanup(self.fail); claims.require_ptrace()"
        self.assertEqual(self.run_cases(body, probe_status=1), (1, {"test_0": ["failure"]}))

    def test_each_matching_case_runs_in_one_shard(self) -> None:
        status = self.directory / "status"
        for index, pattern, expected in [
            ("0", "*", (0, {"test_0": [], "test_2": []})),
            ("1", "*", (0, {"test_1": []})),
            ("0", "*_1", (0, {"test_1": []})),
            ("1", "*_1", (0, {})),
            ("0", "misspelled", (1, {})),
        ]:
            found = self.run_cases("pass", "pass", "assert 'TEST_TOTAL_SHARDS' not in os.environ",
                                   TEST_TOTAL_SHARDS="2", TEST_SHARD_INDEX=index, TEST_SHARD_STATUS_FILE=str(status),
                                   TESTBRIDGE_TEST_ONLY=pattern)
            self.assertEqual(found, expected)
            self.assertTrue(status.exists())


if __name__ == "__main__":
    claims.main()
