#!/usr/bin/python3
"""Records a directory and a backup with workflows, a feed, a rate limit and etcd's users.

workflow_formats_test.py opens them. Run it once for each new format and release, like make_format.sh:

    ./run build && PYTHONPATH=clients/python tests/process/formats/make_workflows.py 15
"""

import contextlib
import datetime
import http.client
import json
import pathlib
import sys
import time
from collections.abc import Callable
from typing import Any

import troupe
from make_clients import record
from make_keyspaces import encoded
from make_messaging import HERE, cli

# Timers must not fire when the fixture is opened, years from now.
CENTURY = datetime.timedelta(days=36_500)

worker = troupe.Worker()
shop = worker.steps("shop")


@shop
def charge(ctx: troupe.Context, item: str) -> str:
    return f"recorded payment for {item}"


@worker.workflow("order", keep=CENTURY)
async def place(flow: troupe.Flow, item: str) -> list[Any]:
    payment = await flow.call(charge, item)
    approval = await flow.signal("approve", timeout=CENTURY)
    return [payment, approval, await flow.signal("address")]


@worker.actor("mailer", state=[])
class Mailer:
    def mail(self, ctx: troupe.Context, number: int) -> None:
        ctx.state.append(number)

    def limited(self, ctx: troupe.Context) -> None:
        ctx.throttle("mail-api", per_second=0.01)
        ctx.state.append("limited")


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def auth(etcd: str, route: str, **fields: object) -> None:
    with contextlib.closing(http.client.HTTPConnection(etcd, timeout=30)) as connection:
        connection.request("POST", "/v3/auth/" + route, json.dumps(fields))
        assert connection.getresponse().status == 200


def add_user(etcd: str, name: str) -> None:
    """The user has the role of the same name."""
    auth(etcd, "user/add", name=name, password=f"secret-of-{name}")
    auth(etcd, "user/grant", user=name, role=name)


def first_run(endpoint: str, etcd: str) -> None:
    auth(etcd, "role/add", name="pg1")
    permission = {"permType": "READWRITE", "key": encoded("/pg1/"), "range_end": encoded("/pg10")}
    auth(etcd, "role/grant", name="pg1", perm=permission)
    add_user(etcd, "pg1")
    with troupe.Client(endpoint) as client, client.host(worker):
        finished = client.workflow("order", "finished")
        finished.start("tea")
        finished.signal("approve", "yes")
        finished.signal("address", "home")
        finished.result(timeout=30)

        unfinished = client.workflow("order", "open")
        unfinished.start("jam")
        unfinished.signal("address", "early")
        wait_until(lambda: [entry.name for entry in unfinished.status().waiting] == ["approve"])

        orders = client.topic("orders")
        orders.create()
        orders.feed("mail", to="mailer", method="mail")
        orders.append_all([("ada", "1"), ("ada", "2")])
        wait_until(lambda: client.actor("mailer", "ada").status().state == [1, 2])


def second_run(endpoint: str, etcd: str, backup: pathlib.Path) -> None:
    add_user(etcd, "root")
    auth(etcd, "enable")
    with troupe.Client(endpoint) as client:
        with client.host(worker):
            client.actor("mailer", "first").ask("limited")
            waiting = client.actor("mailer", "waiting")
            waiting.tell("limited")
            wait_until(lambda: "mail-api" in waiting.status().last_error)
        # No worker is left, so the feed's messages stay in the inbox. One of them is not JSON.
        client.topic("orders").append_all([("ada", "3"), ("ada", "{"), ("ada", "4")])
        wait_until(lambda: client.actor("mailer", "ada").status().queued == 3)
    cli(endpoint, "backup", str(backup))


if __name__ == "__main__":
    record(HERE / f"workflows-{sys.argv[1]}.tgz", first_run, second_run)
