#!/usr/bin/python3
"""Runs `troupe-bench scale --quick`, whose path is the argument, and checks the names and the sense of its results."""

import json
import os
import subprocess
import sys
import tempfile
import unittest

BENCH = sys.argv.pop(1)
BASELINE = "--baseline-node=" + os.path.join(os.path.dirname(BENCH), "troupe-node")


class ScaleSmokeTest(unittest.TestCase):
    def measure(self, part, *flags):
        """The values of one part, by their names without "scale.PART."."""
        with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as directory:
            output = subprocess.check_output([BENCH, "scale", "--quick", "--json", "--only=" + part, *flags],
                                             env={**os.environ, "TMPDIR": directory}, timeout=600)
            self.assertEqual(os.listdir(directory), [])
        machine, *results = map(json.loads, output.splitlines())
        self.assertEqual(machine["name"], "machine")
        return {result["name"].removeprefix(f"scale.{part}."): result["value"] for result in results}

    def test_resize(self):
        values = self.measure("resize")
        positive = ["peak.per_s", "s", "quiet.p99_ms", "moving.p99_ms", "moving.max_ms", "p99.ratio", "to_4.moves",
                    "to_5.moves"]
        ratios = ["to_4.moves.ratio", "to_5.moves.ratio"]
        spreads = [f"to_{nodes}.{what}_spread" for nodes in (4, 5, 3) for what in ("replica", "leader")]
        self.assertCountEqual(values, positive + ratios + spreads + ["failed_requests", "wrong_keys"])
        self.assertGreater(min(values[name] for name in positive), 0, values)
        # Fewer moves than the minimum would mean that the benchmark misses some.
        self.assertGreaterEqual(min(values[name] for name in ratios), 1, values)
        self.assertLessEqual(max(values[name] for name in spreads), 2, values)
        self.assertEqual((values["failed_requests"], values["wrong_keys"]), (0, 0))

    def test_data(self):
        values = self.measure("data")
        sizes = [f"{size}.{what}" for size in ("small", "large")
                 for what in ("s", "peak_mib", "growth_mib", "wrong_keys")]
        self.assertCountEqual(values, sizes + ["time.ratio", "extra_peak_mib", "extra_growth_mib"])
        self.assertGreater(min(values["time.ratio"], values["large.peak_mib"]), 0, values)

    def test_split(self):
        values = self.measure("split")
        sizes = ("small", "large")
        figures = ("peak.per_s", "s", "quiet.p99_ms", "splitting.p99_ms", "splitting.max_ms", "p99.ratio", "peak_mib")
        positive = [f"{size}.{what}" for size in sizes for what in figures] + ["time.ratio"]
        errors = [f"{size}.{what}" for size in sizes for what in ("failed_requests", "wrong_keys")]
        self.assertCountEqual(values, positive + errors)
        self.assertGreater(min(values[name] for name in positive), 0, values)
        self.assertEqual(max(values[name] for name in errors), 0, values)

    def test_split_is_compared_with_a_baseline_instead_of_fewer_keys(self) -> None:
        values = self.measure("split", BASELINE)
        self.assertEqual({name.split(".")[0] for name in values}, {"baseline", "large", "time"})
        self.assertAlmostEqual(values["time.baseline_ratio"] * values["baseline.s"] / values["large.s"], 1, delta=0.05)

    def test_doubling(self) -> None:
        values = self.measure("doubling", BASELINE)
        builds = ("", "baseline.")
        figures = ("s", "cpu_s", "written.ratio", "reserved_mib", "extra_space.ratio", "one_split.extra_space.ratio")
        positive = [build + what for build in builds for what in figures] + ["cpu.baseline_ratio"]
        self.assertCountEqual(values, positive + [build + "wrong_keys" for build in builds])
        self.assertGreater(min(values[name] for name in positive), 0, values)
        # Less would mean that the benchmark misses writes, since the children are a copy of incompressible data.
        self.assertGreaterEqual(values["written.ratio"], 1, values)

    def test_sets(self) -> None:
        self.assertGreater(self.measure("sets", "--seconds=0.2")["per_s"], 0)
        values = self.measure("sets", "--seconds=0.2", BASELINE)
        for name in ("per_s", "baseline.per_s", "baseline_ratio", "in_step.cpu_ratio"):
            self.assertGreater(values[name], 0, name)

    def test_planner(self):
        values = self.measure("planner")
        self.assertCountEqual(values, [f"{zones}_zones.{case}.{call}_ms" for zones in ("no", "three", "uneven", "fifty")
                                       for case in ("join", "worst") for call in ("plan", "reconcile")])
        self.assertGreater(min(values.values()), 0, values)

    def test_idle(self) -> None:
        values = self.measure("idle")
        self.assertCountEqual(values, ["few.frames_per_s", "many.frames_per_s", "ratio"])
        self.assertGreater(min(values.values()), 0, values)

    def test_the_swim_model_agrees_with_the_real_protocol(self):
        values = self.measure("swim")
        compared = ["idle.messages_per_s", "idle.bytes_per_s", "detection.p50_s"]
        others = ["detection.max_s", "undetected", "false_suspicions.per_member_hour", "false_deaths"]
        clusters = ["20", "20.model", "50", "50.model", "200.model"]
        self.assertCountEqual(values, [f"{cluster}.{what}" for cluster in clusters for what in compared + others] +
                              ["idle.messages.ratio", "idle.bytes.ratio"])
        for size in (20, 50):
            for what in compared:
                ratio = values[f"{size}.model.{what}"] / values[f"{size}.{what}"]
                self.assertAlmostEqual(ratio, 1, delta=0.2, msg=what)
        self.assertEqual([values[cluster + ".undetected"] for cluster in clusters], [0] * len(clusters))

    def test_an_unknown_part_is_a_usage_error(self):
        run = subprocess.run([BENCH, "scale", "--only=parrot"], capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(run.returncode, 2)
        self.assertIn("no such part: parrot", run.stderr)


if __name__ == "__main__":
    unittest.main()
