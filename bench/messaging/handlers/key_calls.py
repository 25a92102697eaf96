"""Sets or gets keys, for each line "set|get CALLERS SECONDS" of its input.

    key_calls.py troupe|etcd KEYS ENDPOINT...

The callers are asyncio tasks, except that a lone caller of Troupe uses the blocking client. aetcd has none.
"""

import asyncio
import random
import sys
from typing import Any

import troupe  # type: ignore[import-not-found,unused-ignore]
from timed_run import TimedRun

VALUE_BYTES = 100
TIMEOUT_SECONDS = 30
FILLING_TASKS = 64


class Caller:
    """Has keys that no concurrent caller uses, so it knows exactly what each get must return."""

    def __init__(self, values: dict[bytes, bytes], keys: list[bytes]) -> None:
        self._values = values
        self.keys = keys

    def new_value(self, key: bytes) -> bytes:
        self._values[key] = random.randbytes(VALUE_BYTES)
        return self._values[key]

    def check(self, key: bytes, entry: Any) -> None:
        if entry is None or entry.value != self._values[key]:
            raise RuntimeError(f"{key.decode()} does not have the value of its last acknowledged write")


class Load:
    def __init__(self, store: str, keys: int, endpoints: list[str]) -> None:
        self._values = {b"user%012d" % index: b"" for index in range(keys)}
        if store == "troupe":
            client = troupe.AsyncClient(endpoints, timeout=TIMEOUT_SECONDS)
            self._get, self._set = client.get, client.set
        else:
            # Only this store needs the package.
            import aetcd  # type: ignore[import-not-found,import-untyped,unused-ignore]

            host, port = endpoints[0].split(":")
            etcd = aetcd.Client(host, int(port), timeout=TIMEOUT_SECONDS)
            self._get, self._set = etcd.get, etcd.put

    def callers(self, count: int) -> list[Caller]:
        keys = list(self._values)
        return [Caller(self._values, keys[first::count]) for first in range(count)]

    async def fill(self) -> None:
        async def write(caller: Caller) -> None:
            for key in caller.keys:
                await self._set(key, caller.new_value(key))

        await asyncio.gather(*map(write, self.callers(FILLING_TASKS)))

    async def run_tasks(self, call: str, callers: list[Caller], run: TimedRun) -> None:
        async def loop(caller: Caller) -> None:
            for _ in run.calls():
                key = random.choice(caller.keys)
                if call == "set":
                    await self._set(key, caller.new_value(key))
                else:
                    caller.check(key, await self._get(key))

        await asyncio.gather(*map(loop, callers))


def run_blocking(client: troupe.Client, call: str, caller: Caller, run: TimedRun) -> None:
    for _ in run.calls():
        key = random.choice(caller.keys)
        if call == "set":
            client.set(key, caller.new_value(key))
        else:
            caller.check(key, client.get(key))


def main() -> None:
    store, keys, *endpoints = sys.argv[1:]
    with asyncio.Runner() as runner:
        load = Load(store, int(keys), endpoints)
        blocking_client = troupe.Client(endpoints, timeout=TIMEOUT_SECONDS) if store == "troupe" else None
        runner.run(load.fill())
        print("ready", flush=True)
        for call, count, seconds in map(str.split, sys.stdin):
            callers = load.callers(int(count))
            run = TimedRun(float(seconds))
            if blocking_client is not None and len(callers) == 1:
                run_blocking(blocking_client, call, callers[0], run)
            else:
                runner.run(load.run_tasks(call, callers, run))
            run.report()


if __name__ == "__main__":
    main()
