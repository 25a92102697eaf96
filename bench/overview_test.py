#!/usr/bin/env python3
"""Tests overview.py against a stand-in for troupe-bench."""

import json
import subprocess
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

import overview

OLD_PAGE = "before\n<!-- overview -->\nold\n<!-- /overview -->\nafter\n"


class OverviewTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for path in (overview.PAGE, overview.PAGE_CHART):
            (self.root / path).parent.mkdir(parents=True)
        (self.root / overview.PAGE).write_text(OLD_PAGE)

    def write_page(self, with_etcd: bool = True, exit_code: int = 0) -> tuple[int, str]:
        """Each of our results is twice etcd's. Returns the exit code and the page."""
        lines: list[dict[str, object]] = [{"name": "machine", "value": "two cores"}]
        for workload in overview.WORKLOADS:
            unit = "ops/s" if workload.ours.endswith("per_s") else "ms"
            lines.append({"name": workload.ours, "value": 2000, "unit": unit})
            if with_etcd and workload.etcd:
                lines.append({"name": workload.etcd, "value": 1000, "unit": unit})
                lines.append({"name": workload.ratio, "value": 2, "min": 1.25, "max": 4})
        (self.root / "results").write_text("\n".join(map(json.dumps, lines)))
        (self.root / "bench").write_text(f"#!/bin/sh\ncat results\nexit {exit_code}\n")
        (self.root / "bench").chmod(0o755)
        command = [overview.__file__, "--bench=./bench", "overview", "--write"]
        done = subprocess.run(command, cwd=self.root, capture_output=True, check=False)
        return done.returncode, (self.root / overview.PAGE).read_text()

    def test_a_higher_rate_is_a_gain_and_a_longer_time_a_loss(self) -> None:
        code, page = self.write_page()
        self.assertEqual(code, 0)
        self.assertIn("| Set, unary | 2,000/s | 1,000/s | 2.00 (1.25 to 4.00) |", page)
        self.assertIn("| Set, one client | 2,000 ms | 1,000 ms | **0.50** (0.25 to 0.80) |", page)
        self.assertRegex(page, r"(?s)^before\n<!-- overview -->\n!\[.*two cores.\n<!-- /overview -->\nafter\n$")
        labels = [element.text for element in ElementTree.parse(self.root / overview.PAGE_CHART).iterfind("{*}text")]
        self.assertEqual(labels[labels.index("Set, one client") + 1], "0.50")

    def test_an_incomplete_run_leaves_the_page(self) -> None:
        self.assertEqual(self.write_page(with_etcd=False), (1, OLD_PAGE))
        self.assertEqual(self.write_page(exit_code=1), (1, OLD_PAGE))


if __name__ == "__main__":
    unittest.main()
