#!/usr/bin/env python3
"""Tests overview.py against stand-ins for troupe-bench and bench/messaging."""

import json
import subprocess
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

import overview
import overview_peers

OLD_PAGE = "before\n<!-- overview -->\nold\n<!-- /overview -->\nbetween\n<!-- peers -->\nold\n<!-- /peers -->\nafter\n"


class OverviewTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for path in (overview.PAGE, overview.PAGE_CHART):
            (self.root / path).parent.mkdir(parents=True)
        (self.root / overview.PAGE).write_text(OLD_PAGE)

    def stand_in(self, program: str, lines: list[dict[str, object]], exit_code: int) -> None:
        (self.root / f"{program}.jsonl").write_text("\n".join(map(json.dumps, lines)))
        (self.root / program).write_text(f"#!/bin/sh\ncat {program}.jsonl\nexit {exit_code}\n")
        (self.root / program).chmod(0o755)

    def run_overview(self, *flags: str) -> subprocess.CompletedProcess[str]:
        command = [overview.__file__, "overview", "--programs=.", "--peers=.", *flags]
        return subprocess.run(command, cwd=self.root, capture_output=True, text=True, check=False, timeout=60)

    def write_page(self, *flags: str) -> tuple[int, str]:
        """Returns the exit code and the page."""
        return self.run_overview("--write", *flags).returncode, (self.root / overview.PAGE).read_text()

    def give_main_results(self, with_etcd: bool = True, exit_code: int = 0) -> None:
        """Each of our results is twice etcd's."""
        lines: list[dict[str, object]] = [{"name": "machine", "value": "two cores"}]
        for workload in overview.WORKLOADS:
            unit = "ops/s" if workload.ours.endswith("per_s") else "ms"
            lines.append({"name": workload.ours, "value": 2000, "unit": unit})
            if with_etcd and workload.etcd:
                lines.append({"name": workload.etcd, "value": 1000, "unit": unit})
                lines.append({"name": workload.ratio, "value": 2, "min": 1.25, "max": 4})
        self.stand_in("troupe-bench", lines, exit_code)

    def give_peer_results(self, missing: str = "", exit_code: int = 0) -> None:
        rates = {"troupe": 2000, "etcd": 1000, "valkey": 8000, "nats": 1600}
        lines: list[dict[str, object]] = [{"name": "machine", "value": "four cores"}]
        for workload in overview_peers.WORKLOADS:
            for store in rates.keys() - {missing}:
                name, ratio = f"messaging.{workload.name}.{store}", rates["troupe"] / rates[store]
                lines.append({"name": f"{name}.ops_per_s", "value": rates[store], "unit": "1/s"})
                if store != "troupe":
                    lines.append({"name": f"{name}_ratio", "value": ratio, "min": 0.2, "max": 3})
        self.stand_in("go_clients_peer", lines, exit_code)
        (self.root / "go_clients.version").touch()

    def test_a_higher_rate_is_a_gain_and_a_longer_time_a_loss(self) -> None:
        self.give_main_results()
        code, page = self.write_page("--only=main")
        self.assertEqual(code, 0)
        self.assertIn("| Set, unary | 2,000/s | 1,000/s | 2.00 (1.25 to 4.00) |", page)
        self.assertIn("| Set, one client | 2,000 ms | 1,000 ms | **0.50** (0.25 to 0.80) |", page)
        self.assertRegex(page, r"(?s)^before\n<!-- overview -->\n!\[.*two cores.\n<!-- /overview -->\nbetween\n")
        labels = [element.text for element in ElementTree.parse(self.root / overview.PAGE_CHART).iterfind("{*}text")]
        self.assertEqual(labels[labels.index("Set, one client") + 1], "0.50")

    def test_each_peer_has_its_guarantees_rate_and_ratio(self) -> None:
        self.give_peer_results()
        code, page = self.write_page("--only=peers")
        self.assertEqual(code, 0)
        self.assertIn("<!-- overview -->\nold\n", page)
        self.assertIn("<!-- peers -->\n|  | Troupe | etcd | Valkey | NATS KV |\n", page)
        self.assertRegex(page, r"\| \*A failover\* (\| loses no [^|]*){2}\| can lose acknowledged writes \|")
        etcd = "1,000/s; 2.00 (0.20 to 3.00)"
        self.assertIn(f"| Set | 2,000/s | {etcd} | 8,000/s; **0.25** (0.20 to 3.00) | 1,600/s; 1.25 (", page)
        self.assertIn(f"5% inserts | 2,000/s | {etcd} | no ranges | no ranges |", page)
        self.assertIn(f"| Python: set, 64 tasks | 2,000/s | {etcd} | not measured | not measured |", page)

    def test_one_run_writes_both_tables(self) -> None:
        self.give_main_results()
        self.give_peer_results()
        code, page = self.write_page()
        self.assertEqual(code, 0)
        self.assertRegex(page, r"(?s)two cores.\n<!-- /overview -->\nbetween\n.*four cores.\n<!-- /peers -->\nafter\n$")

    def test_a_missing_peer_leaves_its_column_empty(self) -> None:
        self.give_peer_results(missing="valkey")
        done = self.run_overview("--only=peers")
        self.assertEqual(done.returncode, 0)
        self.assertIn("| Set | 2,000/s | 1,000/s; 2.00 (0.20 to 3.00) |  | 1,600/s;", done.stdout)
        self.assertIn("add --install-peers", done.stderr)

    def test_the_main_table_needs_no_go(self) -> None:
        self.give_main_results(with_etcd=False)
        done = self.run_overview()
        self.assertEqual(done.returncode, 0)
        self.assertIn("| Set, unary | 2,000/s |  |  |", done.stdout)
        self.assertIn("there is no table of peers", done.stderr)

    def test_an_incomplete_run_leaves_the_page(self) -> None:
        self.give_main_results(with_etcd=False)
        self.give_peer_results(missing="nats")
        self.assertEqual(self.write_page(), (1, OLD_PAGE))

    def test_a_failed_run_leaves_the_page(self) -> None:
        self.give_main_results(exit_code=1)
        self.give_peer_results(exit_code=1)
        self.assertEqual(self.write_page("--only=main"), (1, OLD_PAGE))
        self.assertEqual(self.write_page("--only=peers"), (1, OLD_PAGE))


if __name__ == "__main__":
    unittest.main()
