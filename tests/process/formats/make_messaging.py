#!/usr/bin/python3
"""Records a directory and a backup with durable topics, state pools, a worker's actor and a role for them.

Run it once for each new format and release, like make_format.sh, and add the result to messaging_formats_test.py.

    ./run build && PYTHONPATH=clients/python tests/process/formats/make_messaging.py 10
"""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator

import troupe

HERE = pathlib.Path(__file__).resolve().parent
BIN = pathlib.Path(os.environ.get("TROUPE_BIN", HERE / "../../../bazel-bin/apps"))


@contextlib.contextmanager
def running_node(directory: pathlib.Path, stop: signal.Signals, *flags: str, name: str = "n1") -> Iterator[str]:
    """Yields the node's endpoint."""
    command = [str(BIN / "troupe-node"), f"--name={name}", f"--data-dir={directory}", "--listen=127.0.0.1:0", *flags]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            banner = ""
            for line in process.stdout or ():
                banner += line
                if line.startswith("ready"):
                    break
            yield re.findall(r"gRPC +(\S+)", banner)[0]
        finally:
            process.send_signal(stop)
            process.communicate(timeout=30)


def cli(endpoint: str, *words: str) -> None:
    subprocess.run([BIN / "troupe", f"--endpoint={endpoint}", *words], check=True, timeout=60)


def visit(client: troupe.Client, count: int) -> None:
    worker = troupe.Worker()

    @worker.actor("visits", state={"n": 0})
    class Visits:
        def add(self, ctx: troupe.Context, n: int) -> None:
            ctx.state["n"] += n

    with client.host(worker):
        client.actor("visits", "home").ask("add", count)


def large_document() -> dict[str, object]:
    """Has each kind of node that gets rows."""
    wide = {f"k{i}": i for i in range(500)}
    return {"wide": wide, "text": "é" * 20_000, "array": list(range(200)), "k" * 300: {"nested": wide}}


def first_run(endpoint: str) -> None:
    cli(endpoint, "auth", "role", "add", "app", "--publish=a.", "--subscribe=b.", "--pool=c.", "--host=visits:")
    with troupe.Client(endpoint) as client:
        orders = client.topic("orders")
        orders.create(max_messages=4)
        orders.append_all([("eu.created", "1"), ("eu.created", "2")])
        orders.commit("away", 2)
        orders.append_all([("us.created", "3"), ("", b"\x00\xff")])
        deleted = client.topic("deleted")
        deleted.create()
        deleted.append("gone")
        deleted.delete()
        client.state_pool("rooms.1").create({"joined": 2**63, "players": {"Grüße": [1, None]}}, quota_bytes=1000)
        client.state_pool("deleted").create()
        client.state_pool("deleted").delete()
        client.state_pool("large").create(large_document(), quota_bytes=64 << 20)
        sized = client.topic("sized")
        sized.create(max_bytes=1500)
        for _ in range(8):
            sized.append_all([("", "xy")] * 100)
        visit(client, 3)


def second_run(endpoint: str, backup: pathlib.Path) -> None:
    with troupe.Client(endpoint) as client:
        client.topic("orders").append_all([("eu.paid", "5"), ("us.paid", "6")])
        client.topic("orders").commit("billing", 5)
        client.state_pool("rooms.1").update({"joined": troupe.Add(1), "players.ann": {"score": 0.5}})
        visit(client, 4)
    cli(endpoint, "backup", str(backup))


def pack(work: pathlib.Path, archive: pathlib.Path, *further: str) -> None:
    excluded = ["--exclude=LOG*", "--exclude=LOCK", "--exclude=PEERS"]
    subprocess.run(["tar", "-C", work, "-czf", archive, "--sparse", *excluded, "n1", "backup", *further], check=True)


def main(version: str) -> None:
    archive = HERE / f"messaging-{version}.tgz"
    if archive.exists():
        sys.exit(f"{archive} exists, and a fixture is never made again")
    with tempfile.TemporaryDirectory() as name:
        work = pathlib.Path(name)
        # The first run's writes are in table files. The second is killed, so its writes are only in the log.
        with running_node(work / "n1", signal.SIGTERM, "--replicas=1", "--shards=64") as endpoint:
            first_run(endpoint)
        with running_node(work / "n1", signal.SIGKILL) as endpoint:
            second_run(endpoint, work / "backup")
        pack(work, archive)


if __name__ == "__main__":
    main(sys.argv[1])
