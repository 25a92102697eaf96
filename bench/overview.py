#!/usr/bin/env python3
"""Measures the main workloads with default settings, prints a Markdown table, and draws the comparison with etcd.

It selects results of troupe-bench's suites, and measures nothing itself. Run it as ./run bench overview.
"""

import argparse
import json
import re
import signal
import subprocess
import sys
import textwrap
from pathlib import Path
from typing import Any, NamedTuple

from overview_chart import Bar, draw_chart

PAGE = Path("docs/reference/benchmarks.md")
PAGE_CHART = Path("docs/images/benchmarks.svg")
SCRATCH_CHART = Path(".troupe/benchmarks.svg")
GENERATED = re.compile(r"(?<=<!-- overview -->\n).*(?=<!-- /overview -->)", re.DOTALL)

Results = dict[str, dict[str, Any]]  # troupe-bench's JSON lines, by name


class Workload(NamedTuple):
    title: str
    suite: str
    only: str
    # The names of its results.
    ours: str
    etcd: str = ""
    ratio: str = ""


def native(title: str, name: str, etcd_name: str = "", result: str = "per_s") -> Workload:
    ours = f"kv3.{name}"
    return Workload(title, "kv", ours, f"{ours}.{result}", f"etcd.{etcd_name or name}.{result}", f"{ours}.etcd_ratio")


def keyspace(title: str, name: str) -> Workload:
    return Workload(title, "etcd", name, f"etcd.{name}.troupe.per_s", f"etcd.{name}.etcd.per_s", f"etcd.{name}.ratio")


WORKLOADS = [
    native("Linearizable get, streamed", "get_64_session", "get_64"),
    native("Linearizable get, unary", "get_64"),
    native("Linearizable get, one client", "get_1", result="p50_ms"),
    native("Set, streamed", "set_64_session", "set_64"),
    native("Set, unary", "set_64"),
    native("Set, one client", "set_1", result="p50_ms"),
    native("Set of 10 kB", "values_10kb.set"),
    native("Compare-and-swap", "cas_64_session", "cas_64"),
    native("Transfer between two random keys", "transfer_64_random"),
    native("Transfer between two shards, streamed", "transfer_64_session", "transfer_64"),
    native("Transfer between two shards, unary", "transfer_64"),
    native("List 20 of a million keys, one client", "list_20", result="p50_ms"),
    native("Events to 1,000 watchers", "watch_1000"),
    keyspace("etcd's API: get", "get"),
    keyspace("etcd's API: put", "put"),
    Workload("Writes to 10,000 durable actors", "virtual", "durable", "virtual.durable.per_s"),
    Workload("Writes to one durable actor", "virtual", "hot", "virtual.hot.per_s"),
    Workload("Message between two local actors", "actors", "ping_pong", "actors.ping_pong.ns"),
    Workload(
        "Local publish that waits for a full mailbox",
        "actors",
        "publish_to_full_mailbox",
        "actors.publish_to_full_mailbox.ns.w1",
    ),
]


def run_suite(suite: str, arguments: argparse.Namespace) -> Results:
    only = ",".join(workload.only for workload in WORKLOADS if workload.suite == suite)
    command = [arguments.bench, suite, "--json", "--runs=5", f"--only={only}"]
    command += ["--nodes=3"] if suite == "kv" else []
    command += [f"--etcd={arguments.etcd}"] if arguments.etcd and suite in ("kv", "etcd") else []
    command += ["--quick"] if arguments.quick else []
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
        try:
            output, _ = child.communicate()
        finally:
            # Unlike a kill, this lets it stop its nodes.
            child.terminate()
    if child.returncode != 0:
        sys.exit(f"error: exit code {child.returncode} of {' '.join(command)}")
    return {line["name"]: line for line in map(json.loads, output.splitlines())}


def is_rate(result: dict[str, Any]) -> bool:
    return str(result["unit"]).endswith("/s")


def format_result(result: dict[str, Any] | None) -> str:
    if result is None:
        return ""
    number = f"{result['value']:,.0f}" if result["value"] >= 10 else f"{result['value']:.2f}"
    return f"{number}/s" if is_rate(result) else f"{number} {result['unit']}"


def speedup(workload: Workload, results: Results) -> Bar | None:
    """How many times as fast as etcd Troupe is, whether the workload measures a rate or a time."""
    if workload.ratio not in results:
        return None
    median, low, high = (results[workload.ratio][field] for field in ("value", "min", "max"))
    if is_rate(results[workload.ours]):
        return Bar(workload.title, median, low, high)
    return Bar(workload.title, 1 / median, 1 / high, 1 / low)


def format_table(results: Results) -> str:
    lines = ["| Workload | Troupe | etcd | Times etcd's speed (range of the runs) |", "| --- | --- | --- | --- |"]
    for workload in WORKLOADS:
        ratio = ""
        if bar := speedup(workload, results):
            bold = "**" if bar.median < 1 else ""
            ratio = f"{bold}{bar.median:.2f}{bold} ({bar.low:.2f} to {bar.high:.2f})"
        ours, etcd = format_result(results[workload.ours]), format_result(results.get(workload.etcd))
        lines.append(f"| {workload.title} | {ours} | {etcd} | {ratio} |")
    return "\n".join([*lines, "", textwrap.fill(f"Machine: {results['machine']['value']}.", 120), ""])


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run bench", description=__doc__, allow_abbrev=False)
    parser.add_argument("suite", choices=["overview"])
    parser.add_argument("--bench", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--etcd", metavar="PATH", help="the etcd server to compare with")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--write", action="store_true", help=f"put the table and the chart into {PAGE}")
    mode.add_argument("--quick", action="store_true", help="one short run of each, as a smoke test")
    return parser.parse_args()


def main() -> None:
    arguments = parse_arguments()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    results: Results = {}
    for suite in dict.fromkeys(workload.suite for workload in WORKLOADS):
        # The first description of the machine stays, because it names etcd's version.
        results = run_suite(suite, arguments) | results
    if missing := [workload.ours for workload in WORKLOADS if workload.ours not in results]:
        sys.exit(f"error: troupe-bench has not measured {', '.join(missing)}")
    table = format_table(results)
    print(table, end="")
    bars = [bar for workload in WORKLOADS if (bar := speedup(workload, results))]
    if not bars:
        print("there is no chart without etcd; add --install-peers or --etcd=PATH", file=sys.stderr)
        sys.exit(1 if arguments.write else 0)
    chart = PAGE_CHART if arguments.write else SCRATCH_CHART
    chart.write_text(draw_chart(bars))
    print(f"the chart is in {chart}", file=sys.stderr)
    if arguments.write:
        image = f"![Troupe's speed as a multiple of etcd's](../images/{chart.name})"
        PAGE.write_text(GENERATED.sub(lambda _: f"{image}\n\n{table}", PAGE.read_text()))


if __name__ == "__main__":
    main()
