#!/usr/bin/env python3
"""Measures the main workloads, prints two Markdown tables, and draws the comparison with etcd.

The main table selects results of troupe-bench's suites. The table of peers has those of bench/messaging for etcd,
Valkey, NATS KV and the Python SDK. This script measures nothing itself. Run it as ./run bench overview.
"""

import argparse
import re
import signal
import sys
from pathlib import Path
from typing import NamedTuple

from overview_chart import Bar, draw_chart
from overview_peers import format_peers_table, is_complete
from overview_results import Results, format_result, format_speedup, format_table, is_rate, measure

PAGE = Path("docs/reference/benchmarks.md")
PAGE_CHART = Path("docs/images/benchmarks.svg")
SCRATCH_CHART = Path(".troupe/benchmarks.svg")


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
    command = [f"{arguments.programs}/troupe-bench", suite, "--json", "--runs=5", f"--only={only}"]
    command += ["--nodes=3"] if suite == "kv" else []
    command += [f"--etcd={arguments.etcd}"] if arguments.etcd and suite in ("kv", "etcd") else []
    command += ["--quick"] if arguments.quick else []
    return measure(command)


def speedup(workload: Workload, results: Results) -> Bar | None:
    """How many times as fast as etcd Troupe is, whether the workload measures a rate or a time."""
    if workload.ratio not in results:
        return None
    median, low, high = (results[workload.ratio][field] for field in ("value", "min", "max"))
    if is_rate(results[workload.ours]):
        return Bar(workload.title, median, low, high)
    return Bar(workload.title, 1 / median, 1 / high, 1 / low)


def format_main_table(results: Results) -> str:
    rows = []
    for workload in WORKLOADS:
        bar = speedup(workload, results)
        ours, etcd = format_result(results[workload.ours]), format_result(results.get(workload.etcd))
        rows.append([workload.title, ours, etcd, format_speedup(bar.median, bar.low, bar.high) if bar else ""])
    return format_table(["Workload", "Troupe", "etcd", "Times etcd's speed (range of the runs)"], rows, results)


def write_to_page(marker: str, text: str) -> None:
    generated = re.compile(rf"(?<=<!-- {marker} -->\n).*(?=<!-- /{marker} -->)", re.DOTALL)
    PAGE.write_text(generated.sub(lambda _: text, PAGE.read_text()))


def run_main_table(arguments: argparse.Namespace) -> bool:
    """Returns whether the table is complete. Only a complete table is written to the page."""
    results: Results = {}
    for suite in dict.fromkeys(workload.suite for workload in WORKLOADS):
        # The first description of the machine stays, because it names etcd's version.
        results = run_suite(suite, arguments) | results
    if missing := [workload.ours for workload in WORKLOADS if workload.ours not in results]:
        sys.exit(f"error: troupe-bench has not measured {', '.join(missing)}")
    table = format_main_table(results)
    print(table, flush=True)
    bars = [bar for workload in WORKLOADS if (bar := speedup(workload, results))]
    if not bars:
        print("there is no chart without etcd; add --install-peers or --etcd=PATH", file=sys.stderr)
        return False
    chart = PAGE_CHART if arguments.write else SCRATCH_CHART
    chart.write_text(draw_chart(bars))
    print(f"the chart is in {chart}", file=sys.stderr)
    if arguments.write:
        write_to_page("overview", f"![Troupe's speed as a multiple of etcd's](../images/{chart.name})\n\n{table}")
    return True


def run_peers_table(arguments: argparse.Namespace) -> bool:
    """Returns whether the table is complete. Only a complete table is written to the page."""
    if not Path(arguments.peers, "go_clients.version").exists():
        print("there is no table of peers without their Go clients; install Go, add --install-peers", file=sys.stderr)
        return False
    command = [f"{arguments.peers}/go_clients_peer", "--json", "--only=stores,python", "--runs=5", "--seconds=1"]
    command += [f"--programs={arguments.programs}", f"--peers={arguments.peers}"]
    command += [f"--etcd={arguments.etcd}"] if arguments.etcd else []
    command += ["--quick"] if arguments.quick else []
    results = measure(command)
    table = format_peers_table(results)
    print(table, flush=True)
    if not is_complete(results):
        print("the empty cells need peers that are not installed; add --install-peers", file=sys.stderr)
        return False
    if arguments.write:
        write_to_page("peers", table)
    return True


TABLES = {"main": run_main_table, "peers": run_peers_table}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run bench", description=__doc__, allow_abbrev=False)
    parser.add_argument("suite", choices=["overview"])
    parser.add_argument("--only", choices=TABLES, help="measure only this table")
    parser.add_argument("--programs", metavar="DIR", default="bazel-bin/apps", help="troupe-bench and troupe-node")
    parser.add_argument("--peers", metavar="DIR", default=".troupe/peers", help="what --install-peers has installed")
    parser.add_argument("--etcd", metavar="PATH", help="the etcd server to compare with")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--write", action="store_true", help=f"put the tables and the chart into {PAGE}")
    mode.add_argument("--quick", action="store_true", help="one short run of each, as a smoke test")
    return parser.parse_args()


def main() -> None:
    arguments = parse_arguments()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    incomplete = [name for name, run in TABLES.items() if arguments.only in (None, name) and not run(arguments)]
    if incomplete and arguments.write:
        sys.exit(f"error: an incomplete table is not written to {PAGE}: {', '.join(incomplete)}")


if __name__ == "__main__":
    main()
