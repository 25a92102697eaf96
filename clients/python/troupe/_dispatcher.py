"""Runs the deliveries of a subscription, several at a time."""

import asyncio
from collections.abc import Awaitable, Callable

from ._connection import Connection

# How far an ordered subscription reads ahead, to find other topics behind a busy one.
_MAX_WAITING = 1024
_MAX_WAITING_BYTES = 16 << 20

Delivery = Callable[[], Awaitable[None]]


class Dispatcher:
    """With `ordered`, the deliveries of one topic run one after another. One task at a time may submit."""

    def __init__(self, connection: Connection, concurrency: int = 1, ordered: bool = False) -> None:
        self._connection = connection
        self.is_serial = concurrency == 1
        self._ordered = ordered
        self._capacity = concurrency + (_MAX_WAITING if ordered else 0)
        self._slots = asyncio.Semaphore(concurrency)
        # The deliveries that wait or run, and each topic's latest.
        self._tasks: set[asyncio.Task[None]] = set()
        self._latest: dict[str, asyncio.Task[None]] = {}
        self._waiting_bytes = 0
        self._runs_alone = False
        self._changed = asyncio.Event()

    async def submit(self, delivery: Delivery, topic: str | None = None, size: int = 0) -> None:
        """Waits while the buffer is full. A gap has no topic, and is ordered with respect to all."""
        if self.is_serial or (self._ordered and topic is None):
            await self._run_alone(delivery)
        else:
            await self._until(lambda: len(self._tasks) < self._capacity and self._waiting_bytes < _MAX_WAITING_BYTES)
            self._start(delivery, topic or "", size)

    async def finished(self) -> None:
        await self._until(lambda: not self._tasks and not self._runs_alone)

    def cancel(self) -> None:
        for task in self._tasks:
            task.cancel()

    async def _run_alone(self, delivery: Delivery) -> None:
        await self.finished()
        self._runs_alone = True
        try:
            await delivery()
        finally:
            self._runs_alone = False
            self._changed.set()

    def _start(self, delivery: Delivery, topic: str, size: int) -> None:
        async def run(previous: asyncio.Task[None] | None) -> None:
            if previous and self._ordered:
                await asyncio.wait([previous])
            async with self._slots:
                self._waiting_bytes -= size
                self._changed.set()
                await delivery()

        def ended(task: asyncio.Task[None]) -> None:
            self._tasks.remove(task)
            if self._latest.get(topic) is task:
                del self._latest[topic]
            self._changed.set()

        self._waiting_bytes += size
        task = self._latest[topic] = self._connection.spawn(run(self._latest.get(topic)))
        self._tasks.add(task)
        task.add_done_callback(ended)

    async def _until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self._changed.clear()
            await self._changed.wait()
