#!/usr/bin/python3
"""Records three directories of format 8 with many keys, for upgrades/large_cluster.py.

It adds two nodes and the keys to the directory in 8.tar.gz. Run it from the runfiles of conversion_test, with the
programs of release 0.7, which still serve at cluster version 8:

    PROGRAMS_UNDER_TEST=path/to/programs PYTHONPATH=tests/process/upgrades \\
        tests/process/run_python.sh path/to/make_large_cluster.py
"""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile

import node
from large_cluster import FLAGS, recorded_writes, write_batch

HERE = pathlib.Path(__file__).resolve().parent
NAMES = ("n1", "n2", "n3")


def cli(at: node.Node, *words: str) -> bytes:
    program = os.path.join(os.path.dirname(node.NODE), "troupe")
    return subprocess.check_output([program, "--endpoint=" + at.address, *words], timeout=150)


def main() -> None:
    archive = HERE / "large-cluster-8.tgz"
    if archive.exists():
        sys.exit(f"{archive} exists, and a fixture is never made again")
    with tempfile.TemporaryDirectory() as work, contextlib.ExitStack() as processes:
        with tarfile.open(HERE / "8.tar.gz") as files:
            files.extractall(work)
        n1, *others = nodes = [node.Node(work, name) for name in NAMES]
        for each in nodes:
            processes.callback(each.kill)
        n1.start(*FLAGS)
        for each in others:
            each.start(*FLAGS, "--join=" + n1.address)
        cli(n1, "rebalance", "--replicas=3")
        cli(n1, "status", "--wait=balanced", "--timeout=120s")
        writes = recorded_writes()
        for start in range(0, len(writes), 500):
            assert write_batch(n1.kv, writes[start : start + 500]) == []
        cli(n1, "verify", "--full")
        assert json.loads(cli(n1, "upgrade", "-o", "json"))["cluster_version"] == 8
        for each in nodes:
            assert each.stop()[0] == 0
        excluded = ["--exclude=LOG*", "--exclude=LOCK", "--exclude=PEERS"]
        subprocess.run(["tar", "-C", work, "-czf", archive, "--sparse", *excluded, *NAMES], check=True)


if __name__ == "__main__":
    main()
