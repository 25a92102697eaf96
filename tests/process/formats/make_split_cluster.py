#!/usr/bin/python3
"""Records the three directories and a backup of a cluster that has split twice, for split_formats_test.py.

Every kind of data is written in three rounds: on 3 shards, on 5 and on 6. Run it once for each release, with that
release's programs and Python SDK:

    TROUPE_BIN=path/to/programs PYTHONPATH=path/to/clients/python tests/process/formats/make_split_cluster.py \\
        release-0.6
"""

import contextlib
import json
import pathlib
import signal
import socket
import sys
import tempfile
from collections.abc import Iterator

import troupe
from make_keyspaces import call
from make_messaging import HERE, cli, pack, running_node

# With this many names of each kind, the data is spread over the shards.
NAMES = range(12)
LONG_TTL = 240_000 * 3600
ETCD_LEASE = 7


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return f"127.0.0.1:{free.getsockname()[1]}"


@contextlib.contextmanager
def running_cluster(work: pathlib.Path, stop: signal.Signals, etcd: str) -> Iterator[str]:
    """Yields the endpoint of n1, once the cluster is balanced."""
    with contextlib.ExitStack() as nodes:
        endpoint = nodes.enter_context(running_node(work / "n1", stop, f"--etcd-listen={etcd}"))
        for name in ("n2", "n3"):
            nodes.enter_context(running_node(work / name, stop, f"--join={endpoint}", name=name))
        cli(endpoint, "status", "--wait=balanced", "--timeout=50s")
        yield endpoint


def split(endpoint: str, shards: int) -> None:
    cli(endpoint, "rebalance", f"--shards={shards}")
    cli(endpoint, "status", "--wait=balanced", "--timeout=50s")


def leave_requests_open(client: troupe.Client) -> None:
    """Each student waits for a course that has no worker. The odd ones are then deleted."""
    students, courses = troupe.Worker(), troupe.Worker()

    @courses.actor("course", state=0)
    class Course:
        def enroll(self, ctx: troupe.Context) -> None:
            raise AssertionError("the worker has left before the first request")

    @students.actor("student", state=[])
    class Student:
        def apply(self, ctx: troupe.Context) -> None:
            ctx.request(f"course:{ctx.id}", "enroll", reply_to="enrolled", context=ctx.id)

        @troupe.on_reply
        def enrolled(self, ctx: troupe.Context, outcome: troupe.Outcome) -> None:
            raise AssertionError("no course answers during the recording")

    with client.host(courses):
        pass
    with client.host(students):
        for i in NAMES:
            client.actor("student", str(i)).ask("apply")
    for i in NAMES[1::2]:
        client.actor("student", str(i)).delete()


def prepare(endpoint: str, etcd: str) -> None:
    cli(endpoint, "auth", "user", "add", "alice")
    cli(endpoint, "-c", "keyspace create default --history=all; keyspace create blue --quota=1MiB")
    call(etcd, "lease/grant", ID=ETCD_LEASE, TTL=9_000_000_000)
    with troupe.Client(endpoint) as client:
        for i in NAMES:
            client.topic(f"topic{i}").create()
            client.state_pool(f"pool{i}").create({"n": 0})
        leave_requests_open(client)


def write_round(endpoint: str, etcd: str, number: int) -> dict[str, object]:
    """Returns the round's lease, and a watch cursor from before its writes."""
    with troupe.Client(endpoint) as client:
        lease = client.lease(ttl=720 * 3600, keep_alive=False).id
        with client.watch("key/", prefix=True) as watch:
            cursor = watch.cursor
        for i in NAMES:
            client.set(f"key/{i}", str(number), ttl=LONG_TTL if i == 0 else None)
            client.set(f"leased/{number}/{i}", "", lease=lease)
            client.set(f"deleted/{number}/{i}", "")
            client.delete(f"deleted/{number - 1}/{i}")
            client.topic(f"topic{i}").append(str(number))
            client.topic(f"topic{i}").commit("reader", number)
            client.state_pool(f"pool{i}").update({"n": troupe.Add(1)})
            cli(endpoint, "ask", f"counter:{i}", "Add", '{"n":1}', f"--idempotency-key={number}")
    call(etcd, "kv/put", key="round", value=str(number), lease=ETCD_LEASE)
    return {"lease": lease, "cursor": cursor}


def main(version: str) -> None:
    archive = HERE / f"split-cluster-{version}.tgz"
    if archive.exists():
        sys.exit(f"{archive} exists, and a fixture is never made again")
    etcd = free_address()
    with tempfile.TemporaryDirectory() as name:
        work = pathlib.Path(name)
        # The first run's writes are in table files. The second is killed, so its last writes are only in the logs.
        with running_cluster(work, signal.SIGTERM, etcd) as endpoint:
            prepare(endpoint, etcd)
            rounds = [write_round(endpoint, etcd, 1)]
            split(endpoint, 5)
            rounds.append(write_round(endpoint, etcd, 2))
        with running_cluster(work, signal.SIGKILL, etcd) as endpoint:
            split(endpoint, 6)
            rounds.append(write_round(endpoint, etcd, 3))
            cli(endpoint, "backup", str(work / "backup"))
        (work / "rounds.json").write_text(json.dumps(rounds))
        pack(work, archive, "n2", "n3", "rounds.json")


if __name__ == "__main__":
    main(sys.argv[1])
