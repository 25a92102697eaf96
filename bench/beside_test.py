#!/usr/bin/python3
"""Tests beside.py with made-up figures and with stand-ins for the programs, so that it is quick and needs no build."""

import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import time
import unittest

sys.dont_write_bytecode = True
import beside  # noqa: E402

PROGRAM = pathlib.Path(__file__).resolve().parent / "beside.py"
# A stand-in for the bench. It prints the file of its first, second, ... run, and notes its arguments.
BENCH = """#!/bin/bash
cd "${0%/*}"
if [[ $1 == --help ]]; then cat help; exit; fi
echo "$*" >>calls
if [[ -e sleeps ]]; then
  trap 'echo stopped >>calls; exit 130' TERM
  while :; do sleep 0.05; done
fi
if [[ -e says ]]; then cat says >&2; exit "$(cat exits)"; fi
cat "run.$(($(wc -l <calls)))"
"""


def judged(old, again, new, unit="ns", name="f", step=0.01):
    figure = beside.Figure(name, unit)
    for run, numbers in (("old", old), ("again", again), ("new", new)):
        figure.values[run] = [beside.Value(number, step) for number in numbers]
    figure.judge()
    return figure


class FigureTest(unittest.TestCase):
    def setUp(self):
        self.random = random.Random(1)

    def noisy(self, middle, rounds=10, noise=0.02):
        return [middle * (1 + self.random.gauss(0, noise)) for _ in range(rounds)]

    def test_a_clear_change_is_worse_or_better_by_what_is_better(self):
        for unit, new, verdict in (("ns", 115, "worse"), ("ns", 87, "better"), ("1/s", 87, "worse"),
                                   ("1/s", 115, "better"), ("bytes", 115, "worse"), ("ratio", 115, "better")):
            figure = judged(self.noisy(100), self.noisy(100), self.noisy(new), unit)
            self.assertEqual(figure.verdict, verdict, (unit, new))
            self.assertAlmostEqual(figure.ratio, new / 100, delta=0.03)

    def test_less_than_3_percent_is_the_same_however_steady(self):
        self.assertEqual(judged([100.0] * 10, [100.0] * 10, [102.9] * 10).verdict, "same")
        self.assertEqual(judged([100.0] * 10, [100.0] * 10, [103.1] * 10).verdict, "worse")

    def test_noise_is_not_called_worse(self):
        for noise in (0.02, 0.05, 0.2):
            worse = [judged(self.noisy(100, noise=noise), self.noisy(100, noise=noise), self.noisy(100, noise=noise))
                     .verdict == "worse" for _ in range(1000)]
            self.assertLess(sum(worse), 4, noise)

    def test_a_run_that_was_disturbed_hides_no_change(self):
        again = self.noisy(100)
        again[3] *= 2
        self.assertEqual(judged(self.noisy(100), again, self.noisy(115)).verdict, "worse")

    def test_a_machine_that_slows_down_is_no_change(self):
        drift = [1.1 ** number for number in range(10)]
        figure = judged(*([100 * d * n for d, n in zip(drift, self.noisy(1))] for _ in range(3)))
        self.assertEqual(figure.verdict, "same")
        self.assertAlmostEqual(figure.ratio, 1, delta=0.03)

    def test_the_spread_is_that_of_the_old_beside_itself(self):
        steady = judged(self.noisy(100), self.noisy(100), self.noisy(115))
        noisy = judged(self.noisy(100, noise=0.2), self.noisy(100, noise=0.2), self.noisy(115))
        self.assertLess(steady.spread, 0.07)
        self.assertGreater(noisy.spread, 0.15)
        self.assertEqual(noisy.verdict, "same")

    def test_rounding_is_no_change(self):
        old, new = [0.12] * 10, [0.13] * 10
        self.assertEqual(judged(old, old, new, step=0.01).verdict, "same")
        self.assertEqual(judged(old, old, new, step=0.0001).verdict, "worse")

    def test_zeros_have_a_ratio_too(self):
        self.assertEqual(judged([0.0] * 5, [0.0] * 5, [0.01] * 5, "%").verdict, "same")
        self.assertEqual(judged([0.0] * 5, [0.0] * 5, [5.0] * 5, "%").verdict, "worse")

    def test_what_one_side_lacks_is_listed(self):
        self.assertEqual(judged([], [], [1.0] * 5).verdict, "only in new")
        self.assertEqual(judged([1.0] * 5, [1.0] * 5, []).verdict, "only in old")

    def test_the_disk_and_unknown_units_are_not_judged(self):
        self.assertEqual(judged([1.0] * 5, [1.0] * 5, [9.0] * 5, "us", "disk.fdatasync_append.p50_us").verdict,
                         "not judged")
        self.assertEqual(judged([1.0] * 5, [1.0] * 5, [9.0] * 5, "parrots").verdict, "not judged")

    def test_names_mean_figures_by_whole_parts(self):
        for name in ("ask", "actors.ask", "ask.us", "actors.ask.us.w1"):
            self.assertTrue(beside.is_named([name], "actors.ask.us.w1", "actors"), name)
        self.assertFalse(beside.is_named(["ask"], "actors.ask_outside.us", "actors"))


class ProgramTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.home = pathlib.Path(scratch.name)
        self.stand_in("old", {"a.ns": 100, "b.per_s": 1000})
        self.stand_in("new", {"a.ns": 100, "b.per_s": 1000})

    def stand_in(self, side, figures, flags=("--json", "--only")):
        directory = self.home / side
        directory.mkdir(exist_ok=True)
        chance = random.Random(side)
        (directory / "troupe-bench").write_text(BENCH)
        (directory / "troupe-bench").chmod(0o755)
        (directory / "help").write_text("".join(flag + "  does so\n" for flag in flags))
        for number in range(1, 31):
            lines = [{"name": "machine", "value": "2 x CPU; other processes took 3 %", "unit": ""}]
            lines += [{"name": "actors." + name, "value": round(value * (1 + chance.gauss(0, 0.01)), 2),
                       "unit": "ns" if name.endswith("ns") else "1/s"} for name, value in figures.items()]
            lines.append({"name": "actors.noise.cpu_percent", "value": 7.5, "unit": "%"})
            (directory / f"run.{number}").write_text("".join(json.dumps(line) + "\n" for line in lines))

    def command(self, *more):
        return [sys.executable, PROGRAM, "actors", "--beside=abc", f"--old={self.home}/old", f"--new={self.home}/new",
                "--rounds=10", *more]

    def call(self, *more):
        # Runs outside any clone, whose commits could have those names.
        return subprocess.run(self.command(*more), capture_output=True, text=True, check=False, cwd=self.home,
                              timeout=60)

    def calls(self, side):
        return (self.home / side / "calls").read_text().splitlines()

    def test_nothing_worse_ends_with_0(self):
        done = self.call()
        self.assertEqual(done.returncode, 0, done)
        self.assertIn("machine: 2 x CPU; other processes took 8 % of a core", done.stdout)
        self.assertIn("0 of 2 figures are worse", done.stdout)
        self.assertIn("byte for byte the old program", done.stdout)
        self.assertEqual(len(self.calls("old")), 20)
        self.assertEqual(self.calls("new"), ["actors --json --runs=1 --seconds=0.5"] * 10)

    def test_something_worse_is_marked_and_ends_with_1(self):
        self.stand_in("new", {"a.ns": 150, "b.per_s": 1500})
        done = self.call()
        self.assertEqual(done.returncode, 1, done)
        self.assertRegex(done.stdout, r"actors.a.ns +ns +lower +\S+ +\S+ +1\.[45]\d+ +\d\.\d % +WORSE\n")
        self.assertRegex(done.stdout, r"actors.b.per_s +1/s +higher +\S+ +\S+ +1\.[45]\d+ +\d\.\d % +better\n")
        self.assertIn("1 of 2 figures are worse", done.stdout)
        self.assertIn("--rounds=20 --only=actors.a.ns", done.stdout)

    def test_json_says_the_same(self):
        self.stand_in("new", {"a.ns": 150, "c.ns": 3})
        done = self.call("--json")
        self.assertEqual(done.returncode, 1, done)
        machine, *figures, worse = map(json.loads, done.stdout.splitlines())
        self.assertEqual((machine["value"], machine["rounds"], machine["noise_cpu_percent"]), ("2 x CPU", 10, 7.5))
        self.assertEqual({figure["name"]: figure["verdict"] for figure in figures},
                         {"actors.a.ns": "worse", "actors.b.per_s": "only in old", "actors.c.ns": "only in new"})
        a = figures[0]
        self.assertEqual((a["unit"], a["better"]), ("ns", "lower"))
        self.assertAlmostEqual(a["new"] / a["old"], a["ratio"], delta=0.03)
        self.assertEqual(worse, {"name": "worse", "value": 1})

    def test_only_is_told_to_both_programs_or_to_neither(self):
        done = self.call("--only=a")
        self.assertEqual((done.returncode, "actors.b" in done.stdout), (0, False), done)
        self.assertTrue(all(call.endswith(" --only=a") for call in self.calls("old") + self.calls("new")))
        for side in ("old", "new"):
            (self.home / side / "calls").unlink()
        self.stand_in("old", {"a.ns": 100, "b.per_s": 1000}, flags=["--json"])
        done = self.call("--only=a")
        self.assertEqual((done.returncode, "actors.b" in done.stdout), (0, False), done)
        self.assertFalse(any("--only" in call for call in self.calls("old") + self.calls("new")))

    def test_a_name_of_no_figure_is_told_after_one_round(self):
        done = self.call("--only=parrot")
        self.assertEqual((done.returncode, len(self.calls("new"))), (2, 1), done)
        self.assertIn("error: --only: no figure of actors is called parrot", done.stderr)

    def test_a_program_that_fails_is_quoted(self):
        (self.home / "old/says").write_text("error: messages were lost\n")
        (self.home / "old/exits").write_text("1")
        done = self.call()
        self.assertEqual((done.returncode, done.stdout), (1, ""), done)
        self.assertIn("error: old: exit code 1 of ", done.stderr)
        self.assertIn("error: messages were lost", done.stderr)

    def test_an_old_program_without_that_suite_leaves_nothing_to_compare(self):
        (self.home / "old/says").write_text('error: no such benchmark: "actors"\n')
        (self.home / "old/exits").write_text("2")
        done = self.call()
        self.assertEqual(done.returncode, 1, done)
        self.assertIn('old: error: no such benchmark: "actors"', done.stderr)
        self.assertIn("nothing to compare", done.stderr)

    def test_interrupted_it_ends_what_it_started(self):
        (self.home / "old/sleeps").touch()
        for number in (signal.SIGINT, signal.SIGTERM):
            (self.home / "old/calls").unlink(missing_ok=True)
            child = subprocess.Popen(self.command(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            while not (self.home / "old/calls").exists():
                time.sleep(0.01)
            time.sleep(0.1)  # until its trap is set
            child.send_signal(number)
            out, errors = child.communicate(timeout=10)
            self.assertEqual((child.returncode, out, errors), (130, "", "interrupted: nothing was compared\n"))
            self.assertEqual(self.calls("old")[-1], "stopped")

    def test_wrong_usage_is_told_before_anything_runs(self):
        for words, what in ((["actors", "--beside=x", "--rounds=2"], "number from 3 to 1000: value: '2'"),
                            (["actors", "--beside=x", "--peers=y"], "unrecognized arguments: --peers=y"),
                            (["parrots", "--beside=x"], "invalid choice: 'parrots'"),
                            (["kv", "--beside=x", "--quick"], "--quick: belongs to actors"),
                            (["actors", "--beside=x"], "this is no clone of a repository")):
            done = subprocess.run([sys.executable, PROGRAM, *words], capture_output=True, text=True, check=False,
                                  cwd=self.home, env={**os.environ, "GIT_CEILING_DIRECTORIES": str(self.home.parent)})
            self.assertEqual((done.returncode, done.stdout), (2, ""), words)
            self.assertIn(what, done.stderr)


if __name__ == "__main__":
    unittest.main()
