"""A driver like those of clients/conformance, for etcd through aetcd. It has only the commands of scripts."""

import asyncio
import base64
import json
import sys
from typing import Any

import aetcd  # type: ignore[import-not-found,import-untyped,unused-ignore]

Json = dict[str, Any]


def decode_bytes(c: Json) -> Json:
    for name in c.keys() & {"key", "value", "prefix"}:
        c[name] = base64.b64decode(c[name]) if isinstance(c[name], str) else c[name]
    return (c | {"keys": list(map(base64.b64decode, c["keys"]))}) if "keys" in c else c


class Watch:
    def __init__(self, stream: int, events: Any, lines: list[Json]) -> None:
        self.events = events
        self.count = 0
        self.changed = asyncio.Event()
        self.task = asyncio.create_task(self._record(stream, lines))

    async def _record(self, stream: int, lines: list[Json]) -> None:
        async for event in self.events:
            lines.append({"stream": stream, "event": {"key": event.kv.key, "value": event.kv.value}})
            self.count += 1
            self.changed.set()


class Caller:
    """Runs one script. The method `do_OP` runs the command OP."""

    def __init__(self, client: Any, lines: list[Json], watches: dict[int, Watch]) -> None:
        self.client, self.lines, self.watches = client, lines, watches
        self.granted: Any = None
        self.lock: Any = None

    async def play(self, script: list[Json]) -> None:
        for c in script:
            self.lines.append({"id": c["id"], "ok": await getattr(self, "do_" + c["op"])(c)})

    async def do_get(self, c: Json) -> Json:
        entry = await self.client.get(c["key"])
        return {"value": entry.value} if entry else {}

    async def do_set(self, c: Json) -> None:
        await self.client.put(c["key"], c["value"], lease=self.granted if c.get("granted") else None)

    async def do_batch_get(self, c: Json) -> Json:
        _, found = await self.client.transaction([], [self.client.transactions.get(key) for key in c["keys"]], [])
        return {"entries": [{"value": value} for ((value, _),) in found]}

    async def do_batch_write(self, c: Json) -> None:
        await self.do_txn({"compare": [], "success": c["writes"]})

    async def do_txn(self, c: Json) -> Json:
        compare = [self.client.transactions.mod(each["key"]) == int(each["version"]) for each in c["compare"]]
        puts = [self.client.transactions.put(each["key"], each["value"]) for each in c["success"]]
        succeeded, _ = await self.client.transaction(compare, puts, [])
        return {"succeeded": succeeded}

    async def do_tally(self, c: Json) -> Json:
        count, size, last = 0, 0, None
        for last in await self.client.get_prefix(c["prefix"]):
            count, size = count + 1, size + len(last.value)
        return {"count": count, "bytes": size, "key": last.key, "value": last.value} if last else {}

    async def do_delete_range(self, c: Json) -> Json:
        return {"deleted": str((await self.client.delete_prefix(c["prefix"])).deleted)}

    async def do_watch(self, c: Json) -> None:
        self.watches[c["id"]] = Watch(c["id"], await self.client.watch_prefix(c["key"]), self.lines)

    async def do_await_events(self, c: Json) -> None:
        watch = self.watches[c["stream"]]
        while watch.count < c["count"]:
            watch.changed.clear()
            await watch.changed.wait()

    async def do_close(self, c: Json) -> None:
        watch = self.watches.pop(c["stream"])
        await watch.events.cancel()
        await watch.task

    async def do_grant(self, c: Json) -> None:
        self.granted = await self.client.lease(c["ttl_ms"] // 1000)

    async def do_revoke(self, _: Json) -> None:
        await self.granted.revoke()

    async def do_lock(self, c: Json) -> Json:
        # aetcd never revokes a lock's lease. With a long TTL, none expires during a later measurement.
        self.lock = self.client.lock(c["name"].encode(), ttl=3600)
        await self.lock.acquire(timeout=None)
        return {"token": str(self.lock.revision)}

    async def do_unlock(self, _: Json) -> None:
        if not await self.lock.release():
            raise RuntimeError("the lock was not held")


async def main() -> None:
    lines: list[Json] = []
    watches: dict[int, Watch] = {}
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        c = json.loads(line, object_hook=decode_bytes)
        match c["op"]:
            case "connect":
                host, port = c["endpoints"][0].split(":")
                client = aetcd.Client(host, int(port), options={"grpc.max_receive_message_length": -1})
                await client.connect()
            case "load":
                scripts = c["scripts"]
            case "play":
                await asyncio.gather(*(Caller(client, lines, watches).play(script) for script in scripts))
            case "flush":
                for each in lines:
                    print(json.dumps(each, default=lambda data: base64.b64encode(data).decode()))
                lines.clear()
        print(json.dumps({"id": c["id"], "ok": {}}), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
