"""Appends single messages, for each line "TOPIC CALLERS SECONDS" of its input. The arguments are the nodes' endpoints.

The callers are threads if the topic's name ends with "blocking", and otherwise asyncio tasks.
"""

import asyncio
import concurrent.futures
import random
import sys
import time
from collections.abc import Iterator

import troupe  # type: ignore[import-not-found,unused-ignore]

PAYLOAD_BYTES = 100


def payloads(end: float, latencies: list[float]) -> Iterator[bytes]:
    """Times the body of the caller's loop."""
    while (sent := time.monotonic()) < end:
        yield random.randbytes(PAYLOAD_BYTES)
        latencies.append(time.monotonic() - sent)


async def run_tasks(topic: troupe.AsyncTopic, callers: list[Iterator[bytes]]) -> None:
    async def produce(messages: Iterator[bytes]) -> None:
        for data in messages:
            await topic.append(data)

    await asyncio.gather(*map(produce, callers))


def run_threads(topic: troupe.Topic, callers: list[Iterator[bytes]]) -> None:
    def produce(messages: Iterator[bytes]) -> None:
        for data in messages:
            topic.append(data)

    with concurrent.futures.ThreadPoolExecutor(len(callers)) as threads:
        list(threads.map(produce, callers))


def main() -> None:
    client, async_client = troupe.Client(sys.argv[1:], timeout=30), troupe.AsyncClient(sys.argv[1:], timeout=30)
    print("ready", flush=True)
    with asyncio.Runner() as runner:
        for topic, count, seconds in map(str.split, sys.stdin):
            latencies: list[float] = []
            begin = time.monotonic()
            callers = [payloads(begin + float(seconds), latencies) for _ in range(int(count))]
            if topic.endswith("blocking"):
                run_threads(client.topic(topic), callers)
            else:
                runner.run(run_tasks(async_client.topic(topic), callers))
            elapsed = time.monotonic() - begin
            latencies.sort()
            p50, p99 = (round(latencies[int(len(latencies) * quantile)] * 1e9) for quantile in (0.5, 0.99))
            print(len(latencies), elapsed, p50, p99, flush=True)


if __name__ == "__main__":
    main()
