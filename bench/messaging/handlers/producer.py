"""Appends single messages, for each line "TOPIC CALLERS SECONDS" of its input. The arguments are the nodes' endpoints.

The callers are threads if the topic's name ends with "blocking", and otherwise asyncio tasks.
"""

import asyncio
import concurrent.futures
import random
import sys
from collections.abc import Iterator

import troupe  # type: ignore[import-not-found,unused-ignore]
from timed_run import TimedRun

PAYLOAD_BYTES = 100


def payloads(run: TimedRun) -> Iterator[bytes]:
    return (random.randbytes(PAYLOAD_BYTES) for _ in run.calls())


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
            run = TimedRun(float(seconds))
            callers = [payloads(run) for _ in range(int(count))]
            if topic.endswith("blocking"):
                run_threads(client.topic(topic), callers)
            else:
                runner.run(run_tasks(async_client.topic(topic), callers))
            run.report()


if __name__ == "__main__":
    main()
