#!/usr/bin/python3
"""Records a directory and a backup with state pools that release 0.4 has damaged, for messaging_formats_test.py.

In a pool with a key of over 256 bytes, that release could store another member with an empty name, and then failed to
read the enclosing object. This needs its programs:

    TROUPE_BIN=path/to/programs PYTHONPATH=clients/python tests/process/formats/make_damaged_pool.py
"""

import pathlib
import signal
import sys
import tempfile

import troupe
from make_messaging import HERE, cli, pack, running_node


def create_damaged_pool(endpoint: str, name: str) -> None:
    with troupe.Client(endpoint) as client:
        pool = client.state_pool(name)
        pool.create({"doc": {f"k{i}": "v" * 100 for i in range(30)}, "a": 1, "n": 1, "x" * 257: 1})
        pool.update({"a": troupe.Remove(), "doc.k1": "w", "n": 3})
        try:
            pool.get()
        except troupe.TroupeError as error:
            if "missing or damaged" not in str(error):
                raise
        else:
            sys.exit("the pool is intact; set TROUPE_BIN to the programs of release 0.4")


def main() -> None:
    archive = HERE / "damaged-pool-0.4.tgz"
    if archive.exists():
        sys.exit(f"{archive} exists, and a fixture is never made again")
    with tempfile.TemporaryDirectory() as name:
        work = pathlib.Path(name)
        with running_node(work / "n1", signal.SIGTERM, "--replicas=1", "--shards=4") as endpoint:
            create_damaged_pool(endpoint, "flushed")
        with running_node(work / "n1", signal.SIGKILL) as endpoint:
            create_damaged_pool(endpoint, "logged")
            cli(endpoint, "backup", str(work / "backup"))
        pack(work, archive)


if __name__ == "__main__":
    main()
