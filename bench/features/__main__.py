"""Times each feature through each interface that offers it, and prints the rows with the worst gap first."""

import argparse
import os
import platform
import re
import signal
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

from overview import PAGE, write_to_page

from .clients import CLIENTS, GO_CLIENTS, INTERFACES, PEERS, Client
from .jobs import WrongResult
from .results import Row, compare
from .runner import Runner
from .tables import format_page_table, format_rows
from .testbed import Testbed, is_installed
from .workloads import STAGES, WORKLOADS


def names_among(known: Sequence[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if unknown := set(text.split(",")) - set(known):
            raise argparse.ArgumentTypeError(f"there is no {', '.join(unknown)}; choose from {', '.join(known)}")
        return text.split(",")

    return parse


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run bench", description=__doc__, allow_abbrev=False)
    parser.add_argument("suite", choices=["features"])
    for flag, table in (("--only", WORKLOADS), ("--interfaces", INTERFACES)):
        names = [each.name for each in table]
        parser.add_argument(flag, metavar="NAME,...", type=names_among(names), help=", ".join(names))
    parser.add_argument("--rounds", metavar="N", type=int, default=3)
    parser.add_argument("--programs", metavar="DIR", type=Path, default="bazel-bin/apps", help="troupe and troupe-node")
    parser.add_argument("--peers", metavar="DIR", type=Path, default=".troupe/peers", help="the peers and the drivers")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--write", action="store_true", help=f"put the table into {PAGE}")
    mode.add_argument("--quick", action="store_true", help="one round with a tenth of the inputs, as a smoke test")
    arguments = parser.parse_args()
    if arguments.rounds < 1:
        parser.error("--rounds must be at least 1")
    if arguments.write and (arguments.only or arguments.interfaces):
        parser.error("--write needs the whole table")
    return arguments


def describe_machine(peers: Path) -> str:
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    versions = [(peers / f"{name}.version").read_text().strip() for name in ("etcd", "nats", "aetcd")]
    processors = f"{os.cpu_count()} x {model[1] if model else platform.machine()}"
    return f"{processors}, Linux {platform.release()}; compared with {', '.join(versions)}"


def installed_interfaces(arguments: argparse.Namespace) -> list[Client]:
    selected = [CLIENTS[name] for name in arguments.interfaces] if arguments.interfaces else INTERFACES
    if not is_installed(GO_CLIENTS["troupe"], arguments.peers):
        sys.exit("error: the benchmark needs the Go SDK's driver; install Go, and add --install-peers")
    missing = [each.name for each in selected + PEERS if not is_installed(each, arguments.peers)]
    if missing and arguments.write:
        sys.exit(f"error: --write needs {', '.join(missing)}; add --install-peers")
    if missing:
        print(f"left out, because they are not installed: {', '.join(missing)}", file=sys.stderr)
    return [each for each in selected if each.name not in missing]


def measure(arguments: argparse.Namespace) -> list[Row]:
    interfaces = installed_interfaces(arguments)
    rounds, divisor = (1, 10) if arguments.quick else (arguments.rounds, 1)
    rows = []
    for stage in STAGES:
        with ExitStack() as stack:
            runner = Runner(Testbed(stack, arguments.programs, arguments.peers), rounds, divisor)
            for workload in stage:
                if not arguments.only or workload.name in arguments.only:
                    began = time.monotonic()
                    rows += runner.measure(workload, interfaces)
                    print(f"{workload.name} ({time.monotonic() - began:.0f} s)", file=sys.stderr)
    return rows


def main() -> None:
    arguments = parse_arguments()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    try:
        comparisons = compare(measure(arguments))
    except WrongResult as error:
        sys.exit(f"error: {error}")
    print(format_rows(comparisons))
    if arguments.write:
        write_to_page("features", format_page_table(comparisons, describe_machine(arguments.peers)))


if __name__ == "__main__":
    main()
