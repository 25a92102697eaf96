#!/usr/bin/env python3
"""Measures an old and a new troupe-bench in turns, and says what of the new one is worse.

Each round runs the old program, the new one and the old one again, in an order that changes, so that a machine whose
speed drifts is equally unfair to all three. Nothing is compared across rounds. Of each figure it prints

  ratio   the median over the rounds of new / old, where old is the geometric mean of the round's two;
  spread  how far such a median may be from 1 by chance, as the old program beside itself shows: when four in five of
          the rounds' ratios of the two olds are within q, then 4 q / sqrt(rounds - 2). That is three to four standard
          errors and more where rounds are few: of simulated comparisons of a program with itself, in 55 figures and 7
          rounds, one in thirty called anything worse, and one in eight where a run in twelve was disturbed; in 10
          rounds half as many. It is never less than what the figures are rounded to.

A figure is worse, or better, when its ratio is off by more than 3 % and by more than its spread.
Exit codes: 0 nothing is worse, 1 something is or a run failed, 2 wrong usage, 130 interrupted.

./run bench builds both programs. Without --old and --new this only checks the arguments, and prints the commit's hash.
"""

import argparse
import filecmp
import itertools
import json
import math
import os
import re
import signal
import statistics
import subprocess
import sys
import time
from decimal import Decimal
from typing import NamedTuple

LEAST_CHANGE = math.log(1.03)
LOWER_IS_BETTER = {"ns", "us", "ms", "s", "bytes", "%"}
HIGHER_IS_BETTER = {"1/s", "ratio", "x"}
# Figures of the machine, which no change of this tree can make worse, begin with this.
NOT_OURS = "disk."
# For each suite: the rounds, and the seconds of a run, as troupe-bench takes them. On two cores actors take some ten
# minutes, kv eight, raft four.
DEFAULTS = {"actors": (7, 0.5), "kv": (8, 1), "raft": (12, 1)}
# The time that a run may need beside its timed part: keys to set, a million actors.
RUN_SECONDS_AT_MOST = 600


class Failure(Exception):
    def __init__(self, text, status=1):
        super().__init__(text)
        self.status = status


class Value(NamedTuple):
    number: float
    step: float  # the step to which the number was rounded


class Figure:
    """The values of one figure, with a list for each of the three runs of a round, and the verdict on them."""

    def __init__(self, name, unit):
        self.name = name
        self.unit = unit
        self.values = {"old": [], "again": [], "new": []}
        self.ratio = self.spread = None
        self.verdict = "?"

    def old(self):
        return self.values["old"] + self.values["again"]

    def new(self):
        return self.values["new"]

    def better(self):
        return "lower" if self.unit in LOWER_IS_BETTER else "higher" if self.unit in HIGHER_IS_BETTER else None

    def judge(self):
        if not self.old() or not self.new():
            self.verdict = "only in new" if self.new() else "only in old"
            return
        old, again, new = ([log_of(value) for value in self.values[run]] for run in ("old", "again", "new"))
        change = statistics.median(n - (o + a) / 2 for o, a, n in zip(old, again, new))
        spread = max(spread_of([a - o for o, a in zip(old, again)]), rounding_of(self.old()) + rounding_of(self.new()))
        self.ratio, self.spread = math.exp(change), math.exp(spread) - 1
        if self.better() is None or self.name.startswith(NOT_OURS):
            self.verdict = "not judged"
        elif abs(change) <= max(LEAST_CHANGE, spread):
            self.verdict = "same"
        else:
            self.verdict = "worse" if (change > 0) == (self.better() == "lower") else "better"


def log_of(value):
    # A 0 stands for less than half a step, and would have no logarithm.
    return math.log(max(value.number, value.step / 2))


def spread_of(differences):
    """Returns the spread, as the text above defines it. `differences`: of the logarithms of the two old runs, by round."""
    within = sorted(map(abs, differences))[math.ceil(0.8 * len(differences)) - 1]
    return 4 * within / math.sqrt(len(differences) - 2)


def rounding_of(values):
    half = statistics.median(value.step for value in values) / 2
    return half / max(median_of(values), half)


def median_of(values):
    return statistics.median(value.number for value in values)


def is_named(names, figure, suite):
    """Whether one of the names is the figure's, or its beginning up to a dot. The suite's name may be left out."""
    return any(figure == full or figure.startswith(full + ".") for n in names for full in (n, suite + "." + n))


def read_figures(text):
    """Reads a run's JSON lines. Returns (unit, Value) by name, the machine, and the percent of a core that others took."""
    figures, machine, noise = {}, "", None
    for line in text.splitlines():
        # Decimal keeps the number of digits.
        item = json.loads(line, parse_float=Decimal, parse_int=Decimal)
        name, value = item["name"], item["value"]
        if name == "machine":
            machine = value.split(";")[0]
        elif name.endswith("noise.cpu_percent"):
            noise = float(value)
        elif name != "errors" and "noise" not in name:
            figures[name] = (item["unit"], Value(float(value), 10.0 ** value.as_tuple().exponent))
    return figures, machine, noise


class Bench:
    """One of the two programs that are compared."""

    def __init__(self, side, program):
        self.side = side
        self.program = program
        help_text = subprocess.run([program, "--help"], capture_output=True, text=True, check=False, timeout=60).stdout
        self.flags = set(re.findall(r"^(--[a-z-]+)", help_text, re.MULTILINE))
        self.complained = False

    def run(self, arguments):
        """Returns what the program prints; empty if it does not know what the arguments ask for."""
        command = [self.program] + arguments
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                 text=True)
        try:
            out, errors = child.communicate(timeout=RUN_SECONDS_AT_MOST)
        except subprocess.TimeoutExpired:
            raise Failure("%s: did not end within %d s: %s" % (self.side, RUN_SECONDS_AT_MOST, " ".join(command)))
        finally:
            end(child)
        if child.returncode == 130:
            raise KeyboardInterrupt
        if child.returncode == 2:
            if not self.complained:
                say("%s: %s" % (self.side, errors.strip()))
            self.complained = True
            return ""
        if child.returncode != 0:
            raise Failure("%s: exit code %d of %s\n%s" %
                          (self.side, child.returncode, " ".join(command), errors.strip()))
        return out


def end(child):
    """Ends the program, which first stops its node and removes its data."""
    if child.poll() is None:
        child.terminate()
        try:
            child.communicate(timeout=20)
        except subprocess.TimeoutExpired:
            child.kill()
            child.communicate()


def measure(arguments, old, new):
    """Returns the figures, not yet judged, the machine, and for each run how busy other processes were."""
    command = [arguments.suite, "--json", "--runs=1", "--seconds=%g" % arguments.seconds]
    command += ["--quick"] if arguments.quick else []
    # A program that does not know --only runs all figures, and then the other program must too: earlier figures change
    # later ones.
    if arguments.only and all("--only" in bench.flags for bench in (old, new)):
        command.append("--only=" + ",".join(arguments.only))
    figures, machine, noise = {}, "", []
    orders = itertools.cycle([("old", "new", "again"), ("again", "old", "new"), ("new", "again", "old")])
    began = time.monotonic()
    for number, order in zip(range(1, arguments.rounds + 1), orders):
        for run in order:
            show("round %d of %d, %s%s" % (number, arguments.rounds, run, time_left(began, number, arguments.rounds)))
            found, its_machine, its_noise = read_figures((new if run == "new" else old).run(command))
            machine = its_machine or machine
            noise += [] if its_noise is None else [its_noise]
            for name, (unit, value) in found.items():
                if not arguments.only or is_named(arguments.only, name, arguments.suite):
                    figures.setdefault(name, Figure(name, unit)).values[run].append(value)
        if number == 1:
            check_names(arguments, figures)
    show("")
    return list(figures.values()), machine, noise


def check_names(arguments, figures):
    for name in arguments.only:
        if not any(is_named([name], figure, arguments.suite) for figure in figures):
            raise Failure("--only: no figure of %s is called %s; ./run bench %s --json shows all" %
                          (arguments.suite, name, arguments.suite), 2)
    if not any(figure.old() and figure.new() for figure in figures.values()):
        raise Failure("no figure is there on both sides, so there is nothing to compare")


def time_left(began, number, rounds):
    if number == 1:
        return ""
    return ", %d min left" % math.ceil((time.monotonic() - began) / (number - 1) * (rounds - number + 1) / 60)


def grouped(values):
    if not values:
        return "-"
    number = median_of(values)
    return "{:,.{}f}".format(number, 3 if number < 1 else 2 if number < 10 else 1 if number < 1000 else 0)


def table_of(figures):
    rows = [("figure", "unit", "better", "old", "new", "new/old", "spread", "")]
    for figure in figures:
        judged = figure.ratio is not None
        rows.append((figure.name, figure.unit, figure.better() or "?", grouped(figure.old()), grouped(figure.new()),
                     "%.3f" % figure.ratio if judged else "-", "%.1f %%" % (100 * figure.spread) if judged else "-",
                     {"same": "", "worse": "WORSE"}.get(figure.verdict, figure.verdict)))
    widths = [max(map(len, column)) for column in zip(*rows)]
    line = "{:<%d}  {:<%d}  {:<%d}  {:>%d}  {:>%d}  {:>%d}  {:>%d}  {}" % tuple(widths[:7])
    return "\n".join(line.format(*row).rstrip() for row in rows)


def json_of(figures, head, arguments):
    lines = [{"name": "machine", "value": head["machine"], "old": head["old"], "new": head["new"],
              "rounds": arguments.rounds, "noise_cpu_percent": head["noise"]}]
    for figure in figures:
        old, new = (median_of(side) if side else None for side in (figure.old(), figure.new()))
        lines.append({"name": figure.name, "unit": figure.unit, "better": figure.better(), "old": old, "new": new,
                      "ratio": figure.ratio, "spread": figure.spread, "verdict": figure.verdict})
    lines.append({"name": "worse", "value": sum(figure.verdict == "worse" for figure in figures)})
    return "\n".join(json.dumps(line) for line in lines)


def text_of(figures, head, arguments):
    noise = "" if head["noise"] is None else "; other processes took %.0f %% of a core beside it" % head["noise"]
    worse = [figure.name for figure in figures if figure.verdict == "worse"]
    lines = ["machine: " + head["machine"] + noise, "old:     " + head["old"], "new:     " + head["new"],
             "medians of %d rounds of old, new and old again; spread: how far old beside itself is off by chance" %
             arguments.rounds, "", table_of(figures), ""]
    compared = sum(figure.ratio is not None for figure in figures)
    lines.append("%d of %d figures are worse by more than 3 %% and more than their spread" % (len(worse), compared))
    if worse:
        lines.append("closer: ./run bench %s --beside=%s --rounds=%d --only=%s" %
                     (arguments.suite, arguments.beside, 2 * arguments.rounds, ",".join(worse)))
    return "\n".join(lines)


def git(*arguments):
    """Returns the one line that git prints; empty if git fails or is not installed."""
    try:
        done = subprocess.run(("git",) + arguments, capture_output=True, text=True, check=False)
    except OSError:
        return ""
    return done.stdout.strip() if done.returncode == 0 else ""


def commit_of(name):
    if not git("rev-parse", "--git-dir"):
        raise Failure("--beside: the old commit comes from git, and this is no clone of a repository", 2)
    commit = git("rev-parse", "--verify", "--quiet", "--end-of-options", name + "^{commit}")
    # With --end-of-options git prints that option too.
    commit = commit.splitlines()[-1] if commit else ""
    if not commit:
        raise Failure("--beside=%s: no such commit here; git log --all shows those that are" % name, 2)
    return commit


class Parser(argparse.ArgumentParser):
    def error(self, message):
        raise Failure("%s; with --beside there are: %s" % (message, " ".join(
            "--" + flag for flag in ("rounds=N", "seconds=N", "only=NAME[,NAME]", "json", "quick"))), 2)


def number_in(kind, least, most):
    def parse(text):
        number = kind(text)
        if not least <= number <= most:
            raise ValueError
        return number
    parse.__name__ = "number from %g to %g:" % (least, most)
    return parse


def parse(words):
    parser = Parser(add_help=False, allow_abbrev=False)
    parser.add_argument("suite", choices=DEFAULTS)
    parser.add_argument("--beside", required=True)
    parser.add_argument("--rounds", type=number_in(int, 3, 1000))
    parser.add_argument("--seconds", type=number_in(float, 0.05, 60))
    parser.add_argument("--only", default="")
    for flag in ("--json", "--quick"):
        parser.add_argument(flag, action="store_true")
    for directory in ("--old", "--new"):
        parser.add_argument(directory)
    arguments = parser.parse_args(words)
    if arguments.quick and arguments.suite != "actors":
        parser.error("--quick: belongs to actors")
    rounds, seconds = DEFAULTS[arguments.suite]
    arguments.rounds = arguments.rounds or rounds
    arguments.seconds = arguments.seconds or seconds
    arguments.only = [name for name in arguments.only.split(",") if name]
    return arguments


def say(text):
    print(text, file=sys.stderr, flush=True)


def show(text):
    """Shows `text` in place of the last one shown, if this is a terminal. An empty text clears the line."""
    if sys.stderr.isatty():
        print("\r\x1b[K" + text, end="", file=sys.stderr, flush=True)


def compare(arguments):
    programs = [os.path.join(directory, "troupe-bench") for directory in (arguments.old, arguments.new)]
    figures, machine, noise = measure(arguments, Bench("old", programs[0]), Bench("new", programs[1]))
    for figure in figures:
        figure.judge()
    changes = " with changes" if git("status", "--porcelain", "--untracked-files=no") else ""
    same = ", byte for byte the old program" if filecmp.cmp(*programs, shallow=False) else ""
    head = {"machine": machine, "noise": statistics.median(noise) if noise else None,
            "old": git("log", "-1", "--format=%h %s", arguments.beside, "--") or arguments.beside,
            "new": git("log", "-1", "--format=%h %s") + changes + same}
    print((json_of if arguments.json else text_of)(figures, head, arguments))
    return 1 if any(figure.verdict == "worse" for figure in figures) else 0


def interrupt(*_):
    raise KeyboardInterrupt


def main(words):
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, interrupt)
    try:
        arguments = parse(words)
        if arguments.old and arguments.new:
            return compare(arguments)
        print(commit_of(arguments.beside))
        return 0
    except Failure as failure:
        show("")
        say("error: %s" % failure)
        return failure.status
    except KeyboardInterrupt:
        show("")
        say("interrupted: nothing was compared")
        return 130


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
