#!/usr/bin/python3
"""Records a directory and a backup with etcd keyspaces, for backup/keyspace_test.py.

They have every type of row, a purged history and a staged deletion. Run it with programs of format 12:

    TROUPE_BIN=path/to/programs PYTHONPATH=clients/python tests/process/formats/make_keyspaces.py \\
        bazel-bin/tests/process/libhold_syncs.so
"""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

from make_messaging import BIN, HERE, cli, pack, running_node


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def send(etcd: str, route: str, **fields: str | int) -> http.client.HTTPConnection:
    body = {name: encoded(value) if isinstance(value, str) else value for name, value in fields.items()}
    connection = http.client.HTTPConnection(etcd, timeout=30)
    connection.request("POST", "/v3/" + route, json.dumps(body))
    return connection


def call(etcd: str, route: str, **fields: str | int) -> None:
    with contextlib.closing(send(etcd, route, **fields)) as connection:
        assert connection.getresponse().status == 200


def describe(endpoint: str) -> dict[str, object]:
    lines = subprocess.check_output([BIN / "troupe", f"--endpoint={endpoint}", "keyspace", "list", "-o", "json"])
    return next(line for line in map(json.loads, lines.splitlines()) if line["keyspace"] == "default")


def rows_written(endpoint: str) -> int:
    shard = subprocess.check_output([BIN / "troupe", f"--endpoint={endpoint}", "shards", "-o", "json"])
    return int(json.loads(shard)["revision"])


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 180
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.2)


def first_run(endpoint: str, etcd: str, dump: pathlib.Path) -> None:
    fields = {"value": encoded("v"), "create_revision": 2, "mod_revision": 7, "version": 3}
    keys = ["imported", *(f"long/{i:03}".ljust(4000, ".") for i in range(1000))]
    dump.write_text(json.dumps({"header": {"revision": 50}, "kvs": [{"key": encoded(key), **fields} for key in keys]}))
    cli(endpoint, "import", "--format=etcd", "--keyspace=default", str(dump))
    dump.write_text(json.dumps({"kvs": [{"key": encoded("has no revisions"), "value": encoded("v")}]}))
    with contextlib.suppress(subprocess.CalledProcessError):
        cli(endpoint, "import", "--format=etcd", "--keyspace=unfinished", str(dump))
    cli(endpoint, "-c", "keyspace create blue --quota=1MiB; keyspace set default --history=all")
    for key, value in (("a", "1"), ("gone", "1"), ("gone", "2"), ("a", "2")):
        call(etcd, "kv/put", key=key, value=value)
    call(etcd, "kv/compaction", revision=(1 << 32) + 54)
    unpurged = describe(endpoint)["bytes"]
    wait_until(lambda: describe(endpoint)["bytes"] != unpurged)
    call(etcd, "kv/put", key="a", value="3")
    call(etcd, "lease/grant", ID=-5, TTL=9_000_000_000)
    call(etcd, "kv/put", key="leased", value="v", lease=-5)


def second_run(endpoint: str, etcd: str, work: pathlib.Path) -> None:
    cli(endpoint, "keyspace", "set", "default", "--history=all", "--timeout=50s")  # waits for the election
    call(etcd, "kv/deleterange", key="gone")
    before, rows = describe(endpoint), rows_written(endpoint)
    with contextlib.closing(send(etcd, "kv/deleterange", key="long/", range_end="long0")):
        wait_until(lambda: rows_written(endpoint) > rows + 100)
        cli(endpoint, "backup", str(work / "backup"))
        assert describe(endpoint)["revision"] == before["revision"], "the deletion has finished too early"


def main(slow_syncs: str) -> None:
    archive = HERE / "keyspaces-12-inline.tgz"
    if archive.exists():
        sys.exit(f"{archive} exists, and a fixture is never made again")
    with socket.create_server(("127.0.0.1", 0)) as free:
        etcd = f"127.0.0.1:{free.getsockname()[1]}"
    with tempfile.TemporaryDirectory() as name:
        work = pathlib.Path(name)
        flags = ["--replicas=1", "--shards=1", f"--etcd-listen={etcd}"]
        with running_node(work / "n1", signal.SIGTERM, *flags) as endpoint:
            first_run(endpoint, etcd, work / "etcd.json")
        os.environ.update(LD_PRELOAD=os.path.abspath(slow_syncs), SYNC_MICROSECONDS="500000", HOLD_SYNCS_WHILE="")
        with running_node(work / "n1", signal.SIGKILL, *flags) as endpoint:
            del os.environ["LD_PRELOAD"]
            second_run(endpoint, etcd, work)
        pack(work, archive)


if __name__ == "__main__":
    main(sys.argv[1])
