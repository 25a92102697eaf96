#!/usr/bin/python3
"""Records a directory and a backup with an etcd keyspace and queued Python messages, for client_formats_test.py.

Run it once for each release, with that release's programs and Python SDK:

    TROUPE_BIN=path/to/programs PYTHONPATH=path/to/clients/python tests/process/formats/make_clients.py release-0.5
"""

import dataclasses
import datetime
import pathlib
import signal
import socket
import sys
import tempfile
import uuid
from collections.abc import Callable
from decimal import Decimal
from typing import Any

import troupe
from make_keyspaces import call
from make_messaging import HERE, cli, pack, running_node

LEASE = 7


@dataclasses.dataclass
class Line:
    price: Decimal


def declare_bills(client: troupe.Client) -> None:
    """Stores the actor type. Its worker then leaves, so later messages stay queued."""
    worker = troupe.Worker()

    @worker.actor("bill", state=[], typed=True)
    class Bill:
        def note(self, ctx: troupe.Context, value: Any) -> None:
            ctx.state.append(repr(value))

        def charge(self, ctx: troupe.Context, line: Line) -> None:
            ctx.state.append(repr(line))

    with client.host(worker):
        client.actor("bill", "ada").ask("charge", Line(Decimal("5.00")))


def first_run(endpoint: str, etcd: str) -> None:
    cli(endpoint, "keyspace", "create", "default", "--history=all")
    call(etcd, "kv/put", key="a", value="1")
    call(etcd, "kv/put", key="gone", value="1")
    call(etcd, "kv/put", key="a", value="2")
    call(etcd, "lease/grant", ID=LEASE, TTL=9_000_000_000)
    call(etcd, "kv/put", key="leased/flushed", value="v", lease=LEASE)
    with troupe.Client(endpoint) as client:
        declare_bills(client)
        client.actor("bill", "ada").tell("note", Decimal("19.90"))
        client.actor("bill", "ada").tell("note", "19.90")


def second_run(endpoint: str, etcd: str, backup: pathlib.Path) -> None:
    with troupe.Client(endpoint) as client:
        bill = client.actor("bill", "ada")
        bill.tell("charge", Line(Decimal("0.10000000000000000001")))
        bill.tell("note", {"tax": [Decimal("1.50")]})
        bill.tell("note", [datetime.datetime(2030, 1, 31, 12), datetime.date(2030, 1, 31), uuid.UUID(int=1), b"\xff"])
    call(etcd, "kv/deleterange", key="gone")
    call(etcd, "kv/put", key="a", value="3")
    call(etcd, "kv/put", key="leased/logged", value="v", lease=LEASE)
    cli(endpoint, "backup", str(backup))


def record(
    archive: pathlib.Path, flushed: Callable[[str, str], None], logged: Callable[[str, str, pathlib.Path], None]
) -> None:
    """Runs a node twice, and packs its directory and a backup.

    `flushed` and `logged` get the node's gRPC and etcd endpoints. `logged` also gets the path for the backup.
    """
    if archive.exists():
        sys.exit(f"{archive} exists, and a fixture is never made again")
    with socket.create_server(("127.0.0.1", 0)) as free:
        etcd = f"127.0.0.1:{free.getsockname()[1]}"
    with tempfile.TemporaryDirectory() as name:
        work = pathlib.Path(name)
        flags = ["--replicas=1", "--shards=4", f"--etcd-listen={etcd}"]
        # The first run's writes are in table files. The second is killed, so its writes are only in the log.
        with running_node(work / "n1", signal.SIGTERM, *flags) as endpoint:
            flushed(endpoint, etcd)
        with running_node(work / "n1", signal.SIGKILL, *flags) as endpoint:
            logged(endpoint, etcd, work / "backup")
        pack(work, archive)


if __name__ == "__main__":
    record(HERE / f"clients-{sys.argv[1]}.tgz", first_run, second_run)
