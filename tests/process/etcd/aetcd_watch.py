"""Prints each new value of a key through aetcd. The arguments are the address, user, password and key."""

import asyncio
import sys

import aetcd


async def watch(address: str, user: str, password: str, key: str) -> None:
    host, port = address.split(":")
    async with aetcd.Client(host, int(port), username=user, password=password) as client:
        async for event in await client.watch(key.encode()):
            print(event.kv.value.decode(), flush=True)


if __name__ == "__main__":
    asyncio.run(watch(*sys.argv[1:]))
