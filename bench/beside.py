#!/usr/bin/env python3
"""Compares an old and a new build, and says what of the new one is worse.

A machine's speed can change within a second, so each round measures both as close together as it can:

  kv            starts three nodes of each build, and loads both clusters at the same time with equally many requests.
                What counts is the nodes' CPU time per request, and the median latency.
  sdks          starts three nodes of each build once, and loads them in turn with sets from that build's own C++, Go
                or Python client. What counts is the rate.
  actors, raft  would take each other's cores, so one program runs for some milliseconds in one build, then in the other.
  --one-core    runs those on one core at the same time instead. That is far more precise, but doubles the times, and
                hides what happens between workers.

The builds change places in every round. Nothing is compared across rounds. Of each figure it prints

  ratio   the median over the rounds of new / old;
  spread  how far that may be off by chance: when four in five of the rounds' ratios are within q of it, then
          4 q / sqrt(rounds - 2). That is about four standard errors, and never less than the figures' rounding.

A figure is worse, or better, when its ratio is off by more than 3 % and by more than its spread.
Exit codes: 0 nothing is worse, 1 something is or a run failed, 2 wrong usage, 130 interrupted.

./run bench builds both programs. Without --old and --new this only checks the arguments, and prints the commit's hash.
"""

import argparse
import filecmp
import json
import math
import os
import select
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from decimal import Decimal
from typing import NamedTuple

LEAST_CHANGE = math.log(1.03)
LOWER_IS_BETTER = {"ns", "us", "ms", "s", "bytes", "MiB", "%"}
HIGHER_IS_BETTER = {"1/s", "ops/s", "events/s", "ratio", "x"}
# For each suite, the --seconds of troupe-bench.
SECONDS = {"actors": 0.05, "kv": 3, "raft": 0.05, "sdks": 0.5}
SECONDS_ON_ONE_CORE = 1.5  # many of the scheduler's time slices
# Without --rounds, each program has at least so many rounds, and more until it has had so much time.
LEAST_ROUNDS = 10
SECONDS_OF_PROGRAM = 15
SECONDS_OF_LANGUAGE = 90
SDK_FIGURES = {"cpp": "sdks.cpp.sets_per_s", "go": "sdks.go.sets_per_s", "python": "sdks.python.sets_per_s"}
KV_WORKLOADS = ["get_64", "get_64_session", "get_1", "set_64", "set_64_session", "set_1", "list_20"]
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
    """The values of one figure, by build and round, and the verdict on them."""

    def __init__(self, name, unit):
        self.name = name
        self.unit = unit
        self.old, self.new = [], []
        self.ratio = self.spread = None
        self.verdict = "?"

    def better(self):
        return "lower" if self.unit in LOWER_IS_BETTER else "higher" if self.unit in HIGHER_IS_BETTER else None

    def judge(self):
        if not self.old or not self.new:
            self.verdict = "only in new" if self.new else "only in old"
            return
        changes = [log_of(new) - log_of(old) for old, new in zip(self.old, self.new)]
        change = statistics.median(changes)
        spread = max(spread_of([each - change for each in changes]), rounding_of(self.old) + rounding_of(self.new))
        self.ratio, self.spread = math.exp(change), math.exp(spread) - 1
        if self.better() is None:
            self.verdict = "not judged"
        elif abs(change) <= max(LEAST_CHANGE, spread):
            self.verdict = "same"
        else:
            self.verdict = "worse" if (change > 0) == (self.better() == "lower") else "better"


def log_of(value):
    # A 0 stands for less than half a step, and would have no logarithm.
    return math.log(max(value.number, value.step / 2))


def spread_of(differences):
    """Returns the spread, as the text above defines it. `differences`: from the median, of logarithms."""
    within = sorted(map(abs, differences))[math.ceil(0.8 * len(differences)) - 1]
    return 4 * within / math.sqrt(len(differences) - 2)


def rounding_of(values):
    half = statistics.median(value.step for value in values) / 2
    return half / max(median_of(values), half)


def median_of(values):
    return statistics.median(value.number for value in values)


def run_bench(side, command):
    """Returns the JSON lines that troupe-bench prints; none if the old one does not know what it is asked for."""
    child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                             text=True)
    try:
        out, errors = child.communicate(timeout=RUN_SECONDS_AT_MOST)
    except subprocess.TimeoutExpired:
        raise Failure("%s: did not end within %d s: %s" % (side, RUN_SECONDS_AT_MOST, " ".join(command)))
    finally:
        end(child)
    if child.returncode == 130:
        raise KeyboardInterrupt
    if child.returncode == 2 and side == "old":
        say("old: " + errors.strip().split(";")[0])
    elif child.returncode != 0:
        raise Failure("%s: exit code %d of %s\n%s" % (side, child.returncode, " ".join(command), errors.strip()),
                      2 if child.returncode == 2 else 1)
    # Decimal keeps the number of digits.
    return [json.loads(line, parse_float=Decimal, parse_int=Decimal) for line in out.splitlines()]


def end(child):
    """Ends the program, which first stops its node and removes its data."""
    if child.poll() is None:
        child.terminate()
        try:
            child.communicate(timeout=20)
        except subprocess.TimeoutExpired:
            child.kill()
            child.communicate()


@contextmanager
def serving_sets(side: str, directory: str, seconds: float) -> Iterator[tuple[str, Callable[[str], str]]]:
    """Runs bench/messaging/sets.go. Gives the machine's description, and a function that makes a run in a language."""
    command = [directory + "/bench-messaging", "--only=sets", "--programs=" + directory, "--seconds=%g" % seconds]
    # Without a buffer, select sees all that has not been read.
    child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def read_line() -> str:
        line = child.stdout.readline() if select.select([child.stdout], [], [], RUN_SECONDS_AT_MOST)[0] else b""
        if not line or line.startswith(b"machine: "):  # Its final report follows an error.
            raise Failure("%s: no answer from %s" % (side, " ".join(command)))
        return line.decode().strip()

    def run(language: str) -> str:
        with suppress(BrokenPipeError):  # read_line reports it
            child.stdin.write(language.encode() + b"\n")
        return read_line()

    try:
        yield read_line(), run
        with suppress(subprocess.TimeoutExpired):
            child.communicate(timeout=20)  # The end of its input lets it stop without an error message.
    finally:
        end(child)


class Comparison:
    """Runs the rounds, and collects the figures, the machine, and for each run how busy other processes were."""

    def __init__(self, arguments):
        self.arguments = arguments
        self.directories = {"old": arguments.old, "new": arguments.new}
        self.figures, self.machine, self.noise = {}, "", []

    def measure(self):
        only = self.arguments.only
        local_round = self.take_turns
        if self.arguments.one_core:
            os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})  # the programs inherit it
            local_round = self.run_together
        if self.arguments.suite == "kv":
            self.repeat(self.load_clusters, ["kv3." + name.removeprefix("kv3.") for name in only or KV_WORKLOADS])
        elif self.arguments.suite == "sdks":
            self.compare_sdks([key for key, name in SDK_FIGURES.items() if not only or key in only or name in only])
        elif self.arguments.suite == "raft":
            self.repeat(local_round, [])  # it has one program
            wanted = tuple("raft.%s." % name.removeprefix("raft.") for name in only) or ""
            self.figures = {name: figure for name, figure in self.figures.items() if (name + ".").startswith(wanted)}
        else:
            # One run gives a program's figure together with that for one worker.
            for program in dict.fromkeys(name.removesuffix(".w1") for name in self.run("new", only, "--quick")):
                self.repeat(local_round, [program])
        if not any(figure.old and figure.new for figure in self.figures.values()):
            raise Failure("no figure is there on both sides, so there is nothing to compare")

    def compare_sdks(self, languages: list[str]) -> None:
        runners = {}

        def run(side: str, language: str) -> dict[str, tuple[str, Value]]:
            rate, noise = map(float, runners[side](language).split())
            self.noise.append(noise)
            return {SDK_FIGURES[language]: ("1/s", Value(rate, 1))}

        with ExitStack() as programs:
            for side, directory in self.directories.items():
                show("starting the %s cluster" % side)
                program = serving_sets(side, directory, self.arguments.seconds)
                self.machine, runners[side] = programs.enter_context(program)
            for language in languages:
                self.repeat(lambda first, second, only: (run(first, *only), run(second, *only)), [language],
                            SECONDS_OF_LANGUAGE)

    def repeat(self, one_round, only, seconds=SECONDS_OF_PROGRAM):
        rounds, order = 0, ["old", "new"]
        until = time.monotonic() + (0 if self.arguments.rounds else seconds)
        while rounds < (self.arguments.rounds or LEAST_ROUNDS) or time.monotonic() < until:
            rounds += 1
            show("round %d  %.60s" % (rounds, ",".join(only)))
            found = dict(zip(order, one_round(*order, only)))
            for side, figures in found.items():
                for name, (unit, value) in figures.items():
                    getattr(self.figures.setdefault(name, Figure(name, unit)), side).append(value)
            if not found["old"]:
                break
            order.reverse()
        show("")

    def take_turns(self, first, second, only):
        return self.run(first, only), self.run(second, only)

    def run_together(self, first, second, only):
        with ThreadPoolExecutor() as pool:
            other = pool.submit(self.run, second, only)
            return self.run(first, only), other.result()

    def load_clusters(self, first, second, only):
        found = self.run("new", only, "--nodes=3", "--keys=100000",
                         "--troupe-node=%s/troupe-node" % self.directories[first],
                         "--baseline-node=%s/troupe-node" % self.directories[second])
        names = [name.removeprefix("baseline.") for name in found if name.startswith("baseline.")]
        return [{"kv3." + name: found[prefix + name] for name in names} for prefix in ("kv3.", "baseline.")]

    def run(self, side, only, *flags):
        """Returns (unit, Value) by name."""
        command = [self.directories[side] + "/troupe-bench", self.arguments.suite, "--json", "--runs=1",
                   "--seconds=%g" % self.arguments.seconds, *flags]
        command += ["--quick"] if self.arguments.quick else []
        command += ["--only=" + ",".join(only)] if only else []
        figures = {}
        for item in run_bench(side, command):
            name, value = item["name"], item["value"]
            if name == "machine":
                self.machine = value.split(";")[0]
            elif name.endswith("noise.cpu_percent"):
                self.noise.append(float(value))
            else:
                figures[name] = (item["unit"], Value(float(value), 10.0 ** value.as_tuple().exponent))
        return figures


def grouped(values):
    if not values:
        return "-"
    number = median_of(values)
    return "{:,.{}f}".format(number, 3 if number < 1 else 2 if number < 10 else 1 if number < 1000 else 0)


def table_of(figures):
    rows = [("figure", "unit", "better", "old", "new", "new/old", "spread", "")]
    for figure in figures:
        judged = figure.ratio is not None
        rows.append((figure.name, figure.unit, figure.better() or "?", grouped(figure.old), grouped(figure.new),
                     "%.3f" % figure.ratio if judged else "-", "%.1f %%" % (100 * figure.spread) if judged else "-",
                     {"same": "", "worse": "WORSE"}.get(figure.verdict, figure.verdict)))
    widths = [max(map(len, column)) for column in zip(*rows)]
    line = "{:<%d}  {:<%d}  {:<%d}  {:>%d}  {:>%d}  {:>%d}  {:>%d}  {}" % tuple(widths[:7])
    return "\n".join(line.format(*row).rstrip() for row in rows)


def json_of(figures, head):
    lines = [{"name": "machine", "value": head["machine"], "old": head["old"], "new": head["new"],
              "rounds": head["rounds"], "noise_cpu_percent": head["noise"]}]
    for figure in figures:
        old, new = (median_of(side) if side else None for side in (figure.old, figure.new))
        lines.append({"name": figure.name, "unit": figure.unit, "better": figure.better(), "old": old, "new": new,
                      "ratio": figure.ratio, "spread": figure.spread, "verdict": figure.verdict})
    lines.append({"name": "worse", "value": sum(figure.verdict == "worse" for figure in figures)})
    return "\n".join(json.dumps(line) for line in lines)


def text_of(figures, head):
    noise = "" if head["noise"] is None else "; other processes took %.0f %% of a core beside it" % head["noise"]
    worse = [figure.name for figure in figures if figure.verdict == "worse"]
    lines = ["machine: " + head["machine"] + noise, "old:     " + head["old"], "new:     " + head["new"],
             "medians of at least %d rounds; spread: how far new/old may be off by chance" % head["rounds"],
             "", table_of(figures), ""]
    compared = sum(figure.ratio is not None for figure in figures)
    lines.append("%d of %d figures are worse by more than 3 %% and more than their spread" % (len(worse), compared))
    if worse:
        lines.append("closer: --rounds=%d --only=%s" % (2 * max(len(f.new) for f in figures if f.name in worse),
                                                        ",".join(worse)))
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
            "--" + flag for flag in ("rounds=N", "seconds=N", "only=NAME[,NAME]", "json", "quick", "one-core"))), 2)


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
    parser.add_argument("suite", choices=SECONDS)
    parser.add_argument("--beside", required=True)
    parser.add_argument("--rounds", type=number_in(int, 3, 10000))
    parser.add_argument("--seconds", type=number_in(float, 0.05, 60))
    parser.add_argument("--only", default="")
    for flag in ("--json", "--quick", "--one-core"):
        parser.add_argument(flag, action="store_true")
    for directory in ("--old", "--new"):
        parser.add_argument(directory)
    arguments = parser.parse_args(words)
    if arguments.quick and arguments.suite != "actors":
        parser.error("--quick: belongs to actors")
    if arguments.one_core and arguments.suite in ("kv", "sdks"):
        parser.error("--one-core: belongs to actors and raft")
    arguments.seconds = arguments.seconds or (SECONDS_ON_ONE_CORE if arguments.one_core else SECONDS[arguments.suite])
    arguments.only = [name for name in arguments.only.split(",") if name]
    if arguments.suite == "sdks" and not set(arguments.only) <= {*SDK_FIGURES, *SDK_FIGURES.values()}:
        parser.error("--only: sdks has " + ", ".join(SDK_FIGURES))
    return arguments


def say(text):
    print(text, file=sys.stderr, flush=True)


def show(text):
    """Shows `text` in place of the last one shown, if this is a terminal. An empty text clears the line."""
    if sys.stderr.isatty():
        print("\r\x1b[K" + text, end="", file=sys.stderr, flush=True)


def compare(arguments):
    comparison = Comparison(arguments)
    comparison.measure()
    figures, noise = list(comparison.figures.values()), comparison.noise
    program = "troupe-node" if arguments.suite == "kv" else "troupe-bench"
    programs = [os.path.join(directory, program) for directory in (arguments.old, arguments.new)]
    for figure in figures:
        figure.judge()
    changes = " with changes" if git("status", "--porcelain", "--untracked-files=no") else ""
    # No one program stands for the three SDKs.
    identical = arguments.suite != "sdks" and filecmp.cmp(*programs, shallow=False)
    same = ", byte for byte the old program" if identical else ""
    head = {"machine": comparison.machine, "noise": statistics.median(noise) if noise else None,
            "rounds": min(len(figure.new) for figure in figures if figure.ratio),
            "old": git("log", "-1", "--format=%h %s", arguments.beside, "--") or arguments.beside,
            "new": git("log", "-1", "--format=%h %s") + changes + same}
    print((json_of if arguments.json else text_of)(figures, head))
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
