"""Packs the Helm chart as `helm package` would, so that building the packages needs no Helm."""

import os
from pathlib import Path

from tree import Tree


def pack_chart(chart: Path, directory: Path, version: str, timestamp: int) -> Path:
    """Returns the archive, in which each symbolic link of the chart has become a file."""
    tree = Tree(directory / "chart" / chart.name)
    for file in chart.rglob("*"):
        if not file.is_dir():
            tree.copy(str(file.relative_to(chart)), file, executable=os.access(file, os.X_OK))
    return tree.build_tarball(tree.root.parent, timestamp).rename(directory / f"troupe-chart-{version}.tgz")
