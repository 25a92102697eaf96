#!/usr/bin/python3
"""Records a directory and a backup with tombstone tables, for messaging_formats_test.py.

It waits ten minutes for the node's sweep. Run it with programs of format 12:

    TROUPE_BIN=path/to/programs PYTHONPATH=clients/python tests/process/formats/make_tombstones.py
"""

import json
import pathlib
import signal
import sys
import tempfile
import time

import troupe
from make_messaging import HERE, cli, pack, running_node

# Enough for some names to share a table, and for numbers that take two bytes.
NAMES = 50


def create_and_delete(client: troupe.Client) -> None:
    for number in range(NAMES):
        topic, pool = client.topic(f"t{number}"), client.state_pool(f"p{number}")
        topic.create()
        pool.create()
        for _ in range(number):
            topic.append_all([("", "gone")] * 3)
            pool.update({"n": troupe.Add(1)})
        topic.delete()
        pool.delete()


def back_up_after_sweep(endpoint: str, backup: pathlib.Path) -> None:
    for _ in range(50):
        time.sleep(30)
        cli(endpoint, "backup", str(backup))
        if "count" not in json.loads((backup / "MANIFEST").read_text().splitlines()[0])["actors"]:
            return
    raise TimeoutError("the deleted topics and pools still have their heads")


def main() -> None:
    archive = HERE / "tombstones-12.tgz"
    if archive.exists():
        sys.exit(f"{archive} exists, and a fixture is never made again")
    with tempfile.TemporaryDirectory() as name:
        work = pathlib.Path(name)
        with running_node(work / "n1", signal.SIGTERM, "--replicas=1", "--shards=4") as endpoint:
            with troupe.Client(endpoint) as client:
                create_and_delete(client)
            back_up_after_sweep(endpoint, work / "backup")
        pack(work, archive)


if __name__ == "__main__":
    main()
