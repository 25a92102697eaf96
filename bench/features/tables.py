"""Formats the comparisons: in full for the terminal, and as one Markdown table for the page."""

from collections.abc import Sequence

from overview_results import format_table

from .clients import INTERFACES
from .results import GROWTH_LIMIT, Comparison, Samples

SYSTEMS = {"etcd": "etcd", "nats": "NATS"}


def format_cpu(samples: Samples) -> str:
    return " + ".join(f"{seconds * 1e6:,.1f}" for seconds in samples.cpu_per_item())


def format_rows(comparisons: Sequence[Comparison]) -> str:
    lines = [["workload", "interface", "compared with", "ratio", "per s", "other's", "CPU µs", "other's", "growth"]]
    for each in comparisons:
        ours, theirs = each.row.samples, each.other_samples
        names = [each.row.workload.name, each.row.interface.name, each.other.name]
        rates = [f"{each.ratio():.2f}", f"{ours.rate():,.0f}", f"{theirs.rate():,.0f}"]
        growth = f"{'over the limit: ' if ours.growth() > GROWTH_LIMIT else ''}{ours.growth():.1f}"
        lines.append([*names, *rates, format_cpu(ours), format_cpu(theirs), growth])
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    formats = [f"{'<' if number < 3 else '>'}{width}" for number, width in enumerate(widths)]
    legend = "CPU µs is that of the servers + the client for one item. Growth is the CPU time of ten times the input."
    return "\n".join([*("  ".join(map(format, line, formats)) for line in lines), "", legend])


def bold_if(condition: bool, text: str) -> str:
    return f"**{text}**" if condition else text


def format_workload(comparisons: Sequence[Comparison]) -> list[str]:
    first = comparisons[0]
    fastest = f"{first.other.title}: {first.other_samples.rate():,.0f}/s"
    cells = {each.row.interface: bold_if(each.is_loss(), f"{each.ratio():.2f}") for each in comparisons}
    growth = max(each.row.samples.growth() for each in comparisons)
    return [
        first.row.workload.title,
        SYSTEMS.get(first.other.system, fastest),
        *(cells.get(interface, "") for interface in INTERFACES),
        bold_if(growth > GROWTH_LIMIT, f"{growth:.1f}"),
    ]


def format_page_table(comparisons: Sequence[Comparison], machine: str) -> str:
    """A line for each workload, in the order of their worst comparisons."""
    workloads = dict.fromkeys(each.row.workload for each in comparisons)
    rows = [format_workload([each for each in comparisons if each.row.workload == workload]) for workload in workloads]
    header = ["Workload", "Compared with", *(interface.title for interface in INTERFACES), "Growth"]
    return format_table(header, rows, {"machine": {"value": machine}})
