"""The workflows of troupe.ts in Python. The arguments are the nodes' endpoints."""
# The linter does not see the SDK, so it knows no types for its decorators.
# mypy: disable-error-code="untyped-decorator"

import sys
from typing import Any

import troupe  # type: ignore[import-not-found,unused-ignore]

worker = troupe.Worker()
shop = worker.steps("shop")


@shop
async def reserve(ctx: Any, value: int) -> int:
    return value + 1


@shop
async def charge(ctx: Any, value: int) -> int:
    return value * 2


@shop
async def ship(ctx: Any, value: int) -> int:
    return value + 3


@worker.workflow("order")
async def order(flow: troupe.Flow, value: int) -> int:
    for step in (reserve, charge, ship):
        value = await flow.call(step, value)
    return value


@worker.workflow("chain")
async def chain(flow: troupe.Flow, steps: int) -> int:
    count = 0
    while count < steps:
        count = await flow.call(reserve, count)
    return count


if __name__ == "__main__":
    with troupe.Client(sys.argv[1:], timeout=30) as client, client.host(worker) as host:
        print("ready", flush=True)
        host.wait()
