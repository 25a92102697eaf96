"""The application of helm_test.py, which runs in a pod: client.py LOCKS NAME=ENDPOINTS...

For each NAME, one client with the SDK's defaults writes new keys, and LOCKS further clients hold a lock each. Every
write appends a line of JSON to /events/NAME.
"""

import asyncio
import itertools
import json
import sys
import time

import troupe


def connect(endpoints: str) -> troupe.AsyncClient:
    return troupe.AsyncClient(endpoints.split(","), tls=troupe.Tls(ca="/tls/ca.crt", cert="/tls/admin.crt",
                                                                   key="/tls/admin.key"))


async def write(name: str, endpoints: str, lock_count: int) -> None:
    holders = [connect(endpoints) for _ in range(lock_count)]
    locks = [await holder.lock(f"lock/{name}/{number}") for number, holder in enumerate(holders)]
    client = connect(endpoints)
    with open(f"/events/{name}", "a", buffering=1) as events:
        for number in itertools.count():
            key, began, error = f"written/{name}/{number:08}", time.time(), None
            try:
                await client.set(key, key)
            except troupe.TroupeError as failure:
                error = f"{type(failure).__name__}: {failure}"
            print(json.dumps({"key": key, "began": began, "ended": time.time(), "error": error,
                              "locks": sum(lock.alive for lock in locks)}), file=events)
            await asyncio.sleep(0.1)


async def main() -> None:
    await asyncio.gather(*(write(*argument.split("="), int(sys.argv[1])) for argument in sys.argv[2:]))


if __name__ == "__main__":
    asyncio.run(main())
