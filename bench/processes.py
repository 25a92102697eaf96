"""Starts the servers and clients of the benchmarks that are written in Python."""

import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any


def free_addresses(count: int) -> list[str]:
    probes = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    addresses = [f"127.0.0.1:{probe.getsockname()[1]}" for probe in probes]
    for probe in probes:
        probe.close()
    return addresses


@contextmanager
def running(*command: str | Path, **streams: Any) -> Iterator["subprocess.Popen[str]"]:
    with subprocess.Popen(command, text=True, **{"stdout": subprocess.DEVNULL, **streams}) as process:
        try:
            yield process
        finally:
            process.terminate()


def node_flags(number: int, addresses: list[str], directory: Path) -> list[str]:
    """Those of a node that bootstraps a cluster with the others at `addresses`."""
    flags = [f"--name=n{number}", f"--listen={addresses[number]}", f"--data-dir={directory}/n{number}"]
    return [*flags, f"--join={','.join(addresses)}", f"--bootstrap-expect={len(addresses)}"]
