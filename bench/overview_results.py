"""The results that troupe-bench and bench/messaging print as JSON lines, and how the overview's tables show them."""

import json
import subprocess
import sys
import textwrap
from typing import Any

Result = dict[str, Any]
Results = dict[str, Result]  # by name


def measure(command: list[str]) -> Results:
    """Ends the program if the benchmark fails."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
        try:
            output, _ = child.communicate()
        finally:
            # Unlike a kill, this lets it stop its nodes.
            child.terminate()
    if child.returncode != 0:
        sys.exit(f"error: exit code {child.returncode} of {' '.join(command)}")
    return {line["name"]: line for line in map(json.loads, output.splitlines())}


def is_rate(result: Result) -> bool:
    return str(result["unit"]).endswith("/s")


def format_result(result: Result | None) -> str:
    if result is None:
        return ""
    number = f"{result['value']:,.0f}" if result["value"] >= 10 else f"{result['value']:.2f}"
    return f"{number}/s" if is_rate(result) else f"{number} {result['unit']}"


def format_speedup(median: float, low: float, high: float) -> str:
    """Bold marks a loss."""
    bold = "**" if median < 1 else ""
    return f"{bold}{median:.2f}{bold} ({low:.2f} to {high:.2f})"


def format_table(header: list[str], rows: list[list[str]], results: Results) -> str:
    lines = [f"| {' | '.join(cells)} |" for cells in (header, ["---"] * len(header), *rows)]
    return "\n".join([*lines, "", textwrap.fill(f"Machine: {results['machine']['value']}.", 120), ""])
