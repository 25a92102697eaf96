"""Uses keys, a watch, a lease and a lock through aetcd, at the port of 127.0.0.1 in its argument."""

import asyncio
import sys

import aetcd


async def check(port: int) -> None:
    async with aetcd.Client("127.0.0.1", port) as client:
        events = aiter(await client.watch_prefix(b"k/"))
        lease = await client.lease(600)
        await client.put(b"k/a", b"1")
        await client.put(b"k/b", b"2", lease=lease)
        assert await client.replace(b"k/a", b"1", b"3")
        assert not await client.replace(b"k/a", b"1", b"4")
        assert [kv.value for kv in await client.get_prefix(b"k/", sort_order="descend")] == [b"2", b"3"]
        assert (await lease.refresh()).TTL == 600
        assert await lease.keys() == [b"k/b"]
        await lease.revoke()
        for expected in [("PUT", b"k/a"), ("PUT", b"k/b"), ("PUT", b"k/a"), ("DELETE", b"k/b")]:
            event = await anext(events)
            assert (event.kind, event.kv.key) == expected, event
        async with client.lock(b"job") as lock:
            assert await lock.is_acquired()
            assert not await client.lock(b"job").acquire(timeout=0)
        assert (await client.status()).leader.id in [member.id async for member in client.members()]


if __name__ == "__main__":
    asyncio.run(check(int(sys.argv[1])))
