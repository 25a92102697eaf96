#!/usr/bin/env python3
"""Measures continuous backup, with three nodes that hold keys of 1 kB. bench/README.md has the methods."""

import argparse
import base64
import json
import os
import random
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from processes import free_addresses, node_flags, running

VALUE_BYTES = 1000
CHANGED_KEYS = 1000
INTERVAL_SECONDS = 10
DEADLINE_SECONDS = 3600


class Usage(NamedTuple):
    seconds: float
    peak_mib: float


def report(name: str, values: list[float], unit: str = "") -> None:
    spread = f" ({min(values):.2f} to {max(values):.2f})" if len(values) > 1 else ""
    print(f"{name:<60}{statistics.median(values):10.2f} {unit}{spread}", flush=True)


def ratios(rounds: int, new: Callable[[], float], old: Callable[[], float]) -> list[float]:
    """The two change places in every round, because the machine's speed drifts."""
    results = []
    for number in range(rounds):
        figures = {measure: measure() for measure in ((new, old) if number % 2 else (old, new))}
        results.append(figures[new] / figures[old])
    return results


class Cluster:
    """Three nodes in a temporary directory, which last as long as `stack`."""

    def __init__(self, stack: ExitStack, programs: Path, shards: int = 3) -> None:
        self.programs = programs
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="troupe-bench-")))
        self.repository = self.directory / "points"
        self.addresses = free_addresses(3)
        for number in range(3):
            flags = [*node_flags(number, self.addresses, self.directory), "--http=off", f"--shards={shards}"]
            stack.enter_context(running(programs / "troupe-node", *flags, stderr=subprocess.DEVNULL))
        self.endpoint = "--endpoint=" + ",".join(self.addresses)
        self.run("status", "--wait=healthy", "--timeout=120s")

    def run(self, *arguments: str | Path, cli: Path | None = None, lines: Iterable[str] = ()) -> Usage:
        began = time.monotonic()
        with running(cli or self.programs / "troupe", self.endpoint, *arguments, stdin=subprocess.PIPE) as process:
            assert process.stdin is not None
            process.stdin.writelines(lines)
            process.stdin.close()
            _, status, usage = os.wait4(process.pid, 0)
        if status != 0:
            raise SystemExit(f"troupe {arguments[0]} has failed")
        return Usage(time.monotonic() - began, usage.ru_maxrss / 1024)

    def write(self, numbers: Iterable[int]) -> None:
        """The values are random, so they cannot be compressed."""
        rows = ({"key": f"key:{number}", "value_base64": base64.b64encode(os.urandom(VALUE_BYTES)).decode()}
                for number in numbers)
        self.run("import", "-", "--timeout=120s", lines=(json.dumps(row) + "\n" for row in rows))

    def stored_bytes(self) -> int:
        return sum(path.stat().st_size for path in self.repository.iterdir())


def measure_points(options: argparse.Namespace) -> None:
    with ExitStack() as stack:
        source = Cluster(stack, options.programs)
        source.write(range(options.keys))
        first = source.run("backup", source.repository)
        full_bytes = source.stored_bytes()
        report("first point", [full_bytes / first.seconds / 1e6], "MB/s")
        source.write(random.Random(1).sample(range(options.keys), CHANGED_KEYS))
        source.run("backup", source.repository)
        report("stored for 1 MB of changes", [(source.stored_bytes() - full_bytes) / 1e6], "MB")
        peaks = [first.peak_mib]

        def restore(backup: Path, cli: Path | None = None) -> float:
            with ExitStack() as inner:
                usage = Cluster(inner, options.programs).run("restore", backup, cli=cli)
            if cli is None:
                peaks.append(usage.peak_mib)
            return int(options.keys) * VALUE_BYTES / usage.seconds / 1e6

        report("restore", [restore(source.repository)], "MB/s")
        if options.baseline_cli:
            plain = source.directory / "baseline"
            source.run("backup", plain, cli=options.baseline_cli)
            report("speed of a restore, against the baseline",
                   ratios(options.rounds, lambda: restore(source.repository),
                          lambda: restore(plain, options.baseline_cli)))
        report("peak memory of the CLI", [max(peaks)], "MiB")


def measure_latency(options: argparse.Namespace, shards: int) -> None:
    with ExitStack() as stack:
        cluster = Cluster(stack, options.programs, shards)
        cluster.write(range(options.keys))
        cluster.run("backup", cluster.repository)

        def p99() -> float:
            load = [options.programs / "troupe-bench", "load", cluster.endpoint, f"--rate={options.rate}", "--json",
                    f"--duration={options.seconds}s"]
            return float(json.loads(subprocess.check_output(load, timeout=DEADLINE_SECONDS))["ask"]["p99_ms"])

        def p99_with_backup() -> float:
            backup = ["backup", str(cluster.repository), f"--every={INTERVAL_SECONDS}s"]
            with running(options.programs / "troupe", cluster.endpoint, *backup, stdout=subprocess.PIPE) as process:
                assert process.stdout is not None
                process.stdout.readline()  # this point catches up with the previous round
                return p99()

        report(f"p99 of calls with a point every {INTERVAL_SECONDS} s, {shards} shards",
               ratios(options.rounds, p99_with_backup, p99))


def measure_tracking(options: argparse.Namespace) -> None:
    with ExitStack() as stack:
        cluster = Cluster(stack, options.programs)
        driver = stack.enter_context(running(options.programs / "troupe-bench", "client", *cluster.addresses,
                                             stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert driver.stdout is not None
        driver.stdout.readline()  # "ready"

        def rate_after(*command: str | Path) -> float:
            cluster.run(*command)
            assert driver.stdout is not None
            print("set 64", options.seconds / 10, file=driver.stdin, flush=True)
            calls, seconds, *_ = driver.stdout.readline().split()
            return int(calls) / float(seconds)

        report("rate of sets while changes are tracked",
               ratios(3 * options.rounds, lambda: rate_after("backup", cluster.repository),
                      lambda: rate_after("backup", "forget")))


WORKLOADS: dict[str, Callable[[argparse.Namespace], None]] = {
    "points": measure_points,
    "latency": lambda options: measure_latency(options, shards=3),
    "latency-192": lambda options: measure_latency(options, shards=192),
    "tracking": measure_tracking,
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="./run bench", description=__doc__)
    parser.add_argument("suite", choices=["backup"])
    parser.add_argument("--only", action="append", choices=WORKLOADS)
    parser.add_argument("--keys", type=int, default=500_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=2 * INTERVAL_SECONDS, help="of each run of calls")
    parser.add_argument("--rate", type=int, default=2000, help="calls per second")
    parser.add_argument("--programs", type=Path, default=Path("bazel-bin/apps"))
    parser.add_argument("--baseline-cli", type=Path, help="compare restores with those of this older troupe")
    options = parser.parse_args()
    for name in options.only or WORKLOADS:
        WORKLOADS[name](options)


if __name__ == "__main__":
    main()
