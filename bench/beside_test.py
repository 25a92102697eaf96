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
echo "$*" >>calls
echo "${PWD##*/}" >>../order
if [[ -e sleeps ]]; then
  trap 'echo stopped >>calls; exit 130' TERM
  while :; do sleep 0.05; done
fi
if [[ -e says ]]; then cat says >&2; exit "$(cat exits)"; fi
cat "run.$(($(wc -l <calls)))"
"""
# The same for clusters, where the new node takes a fifth more CPU time.
CLUSTER_BENCH = r"""#!/bin/bash
if [[ $* == *--baseline-node=*/old/troupe-node* ]]; then ours=120.0 baseline=100.0; else ours=100.0 baseline=120.0; fi
echo "$ours ${*: -1}" >>"${0%/*}/calls"
printf '{"name":"%s","value":%s,"unit":"us"}\n' kv3.form_3.s 1 kv3.set_64.node_cpu_us $ours \
  baseline.set_64.node_cpu_us $baseline
"""
# The same for the SDKs, where the new Go client is a tenth slower. It fails in the language that a file names.
SDK_BENCH = """#!/bin/bash
cd "${0%/*}"
echo "$*" >>calls
echo '2 x CPU'
while read -r language; do
  if [[ -e fails.$language ]]; then echo 'error: a write was lost' >&2; echo 'machine: 2 x CPU'; exit 1; fi
  echo "${PWD##*/}.$language" >>../order
  if [[ ${PWD##*/}.$language == new.go ]]; then echo 900 4; else echo 1000 4; fi
done
echo stopped >>calls
"""


def judged(old, new, unit="ns", step=0.01):
    figure = beside.Figure("f", unit)
    figure.old, figure.new = ([beside.Value(number, step) for number in numbers] for numbers in (old, new))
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
            figure = judged(self.noisy(100), self.noisy(new), unit)
            self.assertEqual(figure.verdict, verdict, (unit, new))
            self.assertAlmostEqual(figure.ratio, new / 100, delta=0.03)

    def test_less_than_3_percent_is_the_same_however_steady(self):
        self.assertEqual(judged([100.0] * 10, [102.9] * 10).verdict, "same")
        self.assertEqual(judged([100.0] * 10, [103.1] * 10).verdict, "worse")

    def test_noise_is_not_called_worse(self):
        for noise in (0.02, 0.05, 0.2):
            worse = [judged(self.noisy(100, noise=noise), self.noisy(100, noise=noise)).verdict == "worse"
                     for _ in range(1000)]
            self.assertLess(sum(worse), 4, noise)

    def test_a_run_that_was_disturbed_hides_no_change(self):
        old = self.noisy(100)
        old[3] *= 2
        self.assertEqual(judged(old, self.noisy(115)).verdict, "worse")

    def test_a_machine_that_slows_down_is_no_change(self):
        drift = [1.1 ** number for number in range(10)]
        figure = judged(*([100 * d * n for d, n in zip(drift, self.noisy(1))] for _ in range(2)))
        self.assertEqual(figure.verdict, "same")
        self.assertAlmostEqual(figure.ratio, 1, delta=0.03)

    def test_the_spread_is_that_of_the_rounds(self):
        steady = judged(self.noisy(100), self.noisy(115))
        noisy = judged(self.noisy(100, noise=0.2), self.noisy(115))
        self.assertLess(steady.spread, 0.07)
        self.assertGreater(noisy.spread, 0.15)
        self.assertEqual(noisy.verdict, "same")

    def test_rounding_is_no_change(self):
        old, new = [0.12] * 10, [0.13] * 10
        self.assertEqual(judged(old, new, step=0.01).verdict, "same")
        self.assertEqual(judged(old, new, step=0.0001).verdict, "worse")

    def test_zeros_have_a_ratio_too(self):
        self.assertEqual(judged([0.0] * 5, [0.01] * 5, "%").verdict, "same")
        self.assertEqual(judged([0.0] * 5, [5.0] * 5, "%").verdict, "worse")

    def test_what_one_side_lacks_is_listed(self):
        self.assertEqual(judged([], [1.0] * 5).verdict, "only in new")
        self.assertEqual(judged([1.0] * 5, []).verdict, "only in old")

    def test_unknown_units_are_not_judged(self):
        self.assertEqual(judged([1.0] * 5, [9.0] * 5, "parrots").verdict, "not judged")


class ProgramTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.home = pathlib.Path(scratch.name)
        self.stand_in("old", {"a.ns": 100, "b.per_s": 1000})
        self.stand_in("new", {"a.ns": 100, "b.per_s": 1000})

    def stand_in(self, side, figures, prefix="actors."):
        directory = self.home / side
        directory.mkdir(exist_ok=True)
        chance = random.Random(side)
        (directory / "troupe-bench").write_text(BENCH)
        (directory / "troupe-bench").chmod(0o755)
        (directory / "bench-messaging").write_text(SDK_BENCH)
        (directory / "bench-messaging").chmod(0o755)
        (directory / "troupe-node").write_text(side)
        for number in range(1, 31):
            lines = [{"name": "machine", "value": "2 x CPU; other processes took 3 %", "unit": ""}]
            lines += [{"name": prefix + name, "value": round(value * (1 + chance.gauss(0, 0.01)), 2),
                       "unit": "ns" if name.endswith("ns") else "1/s"} for name, value in figures.items()]
            lines.append({"name": "actors.noise.cpu_percent", "value": 7.5, "unit": "%"})
            (directory / f"run.{number}").write_text("".join(json.dumps(line) + "\n" for line in lines))

    def command(self, *more, suite="raft"):
        return [sys.executable, PROGRAM, suite, "--beside=abc", f"--old={self.home}/old", f"--new={self.home}/new",
                "--rounds=10", *more]

    def call(self, *more, suite="raft"):
        # Runs outside any clone, whose commits could have those names.
        return subprocess.run(self.command(*more, suite=suite), capture_output=True, text=True, check=False,
                              cwd=self.home, timeout=60)

    def calls(self, side):
        return (self.home / side / "calls").read_text().splitlines()

    def test_nothing_worse_ends_with_0(self):
        done = self.call()
        self.assertEqual(done.returncode, 0, done)
        self.assertIn("machine: 2 x CPU; other processes took 8 % of a core", done.stdout)
        self.assertIn("0 of 2 figures are worse", done.stdout)
        self.assertIn("byte for byte the old program", done.stdout)
        self.assertEqual((self.home / "order").read_text().split(), ["old", "new", "new", "old"] * 5)
        self.assertEqual(self.calls("new"), ["raft --json --runs=1 --seconds=0.05"] * 10)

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

    def test_each_actor_program_has_rounds_of_its_own(self):
        self.stand_in("new", {"a.ns": 100, "a.ns.w1": 100, "b.per_s": 1000})
        done = self.call("--only=a,b", suite="actors")
        self.assertEqual(done.returncode, 0, done)
        self.assertTrue(self.calls("new")[0].endswith(" --quick --only=a,b"))
        self.assertEqual(self.calls("new")[1:], self.calls("old"))
        self.assertEqual([call.split()[-1] for call in self.calls("old")],
                         ["--only=actors.a.ns"] * 10 + ["--only=actors.b.per_s"] * 10)

    def test_on_one_core_both_programs_run_at_once(self):
        os.mkfifo(self.home / "meeting")
        for side, meet in (("old", "echo >../meeting"), ("new", "cat ../meeting >/dev/null")):
            (self.home / side / "troupe-bench").write_text(f"{BENCH}{meet}\ngrep Cpus_allowed_list /proc/$$/status >cpus")
        done = self.call("--one-core")
        self.assertEqual(done.returncode, 0, done)
        for side in ("old", "new"):
            self.assertEqual((self.home / side / "cpus").read_text().split()[1], str(max(os.sched_getaffinity(0))))

    def test_one_client_loads_both_clusters_which_change_places(self):
        (self.home / "new/troupe-bench").write_text(CLUSTER_BENCH)
        done = self.call("--only=set_64", suite="kv")
        self.assertEqual(done.returncode, 1, done)
        self.assertRegex(done.stdout, r"kv3.set_64.node_cpu_us +us +lower +100.0 +120.0 +1.200 .* WORSE\n")
        self.assertIn("1 of 1 figures are worse", done.stdout)
        self.assertEqual(self.calls("new"), ["100.0 --only=kv3.set_64", "120.0 --only=kv3.set_64"] * 5)

    def test_each_language_alternates_between_clusters_that_start_once(self) -> None:
        done = self.call(suite="sdks")
        self.assertEqual(done.returncode, 1, done)
        self.assertIn("machine: 2 x CPU; other processes took 4 % of a core", done.stdout)
        self.assertRegex(done.stdout, r"sdks.go.sets_per_s +1/s +higher +1,000 +900.0 +0.900 .* WORSE\n")
        self.assertIn("1 of 3 figures are worse", done.stdout)
        self.assertEqual((self.home / "order").read_text().split(),
                         [f"{side}.{language}" for language in ("cpp", "go", "python")
                          for side in ["old", "new", "new", "old"] * 5])
        for side in ("old", "new"):
            self.assertEqual(self.calls(side), [f"--only=sets --programs={self.home}/{side} --seconds=0.5", "stopped"])

    def test_a_language_is_selected_by_its_name_or_its_figure(self) -> None:
        done = self.call("--only=cpp,sdks.python.sets_per_s", suite="sdks")
        self.assertEqual(done.returncode, 0, done)
        self.assertIn("0 of 2 figures are worse", done.stdout)

    def test_a_language_that_fails_ends_the_comparison(self) -> None:
        (self.home / "new/fails.go").touch()
        done = self.call(suite="sdks")
        self.assertEqual((done.returncode, done.stdout), (1, ""), done)
        self.assertIn("error: a write was lost\nerror: new: no answer from ", done.stderr)

    def test_a_name_of_no_figure_is_told_after_one_run(self):
        (self.home / "new/says").write_text("error: --only: no such figure: parrot\n")
        (self.home / "new/exits").write_text("2")
        done = self.call("--only=parrot", suite="actors")
        self.assertEqual((done.returncode, len(self.calls("new"))), (2, 1), done)
        self.assertIn("error: --only: no such figure: parrot", done.stderr)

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
        for words, what in ((["actors", "--beside=x", "--rounds=2"], "number from 3 to 10000: value: '2'"),
                            (["actors", "--beside=x", "--peers=y"], "unrecognized arguments: --peers=y"),
                            (["parrots", "--beside=x"], "invalid choice: 'parrots'"),
                            (["kv", "--beside=x", "--quick"], "--quick: belongs to actors"),
                            (["sdks", "--beside=x", "--only=rust"], "--only: sdks has cpp, go, python"),
                            (["actors", "--beside=x"], "this is no clone of a repository")):
            done = subprocess.run([sys.executable, PROGRAM, *words], capture_output=True, text=True, check=False,
                                  cwd=self.home, env={**os.environ, "GIT_CEILING_DIRECTORIES": str(self.home.parent)})
            self.assertEqual((done.returncode, done.stdout), (2, ""), words)
            self.assertIn(what, done.stderr)


if __name__ == "__main__":
    unittest.main()
