"""Limits how many handlers run at once, without a deadlock among those that ask each other."""

import asyncio
import contextlib
import contextvars
from collections.abc import Iterator

_CHECK_INTERVAL = 0.25


class Occupant:
    """What takes a place."""

    def __init__(self) -> None:
        # One item for each ask in progress. Any thread may change it.
        self.asks: list[None] = []


current_occupant: contextvars.ContextVar[Occupant] = contextvars.ContextVar("troupe.occupant")


@contextlib.contextmanager
def asking() -> Iterator[None]:
    asks = current_occupant.get(Occupant()).asks
    asks.append(None)
    try:
        yield
    finally:
        asks.pop()


class Places:
    """A semaphore that admits one more occupant whenever a periodic check finds all of them waiting in asks.

    They may be waiting for an actor whose earlier turn is queued here. The node cannot help: it has placed that turn.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._occupants: set[Occupant] = set()
        self._queue: dict[Occupant, asyncio.Event] = {}
        self._timer: asyncio.TimerHandle | None = None

    async def acquire(self, occupant: Occupant) -> None:
        if len(self._occupants) < self._limit:
            self._occupants.add(occupant)
            return
        admitted = self._queue[occupant] = asyncio.Event()
        self._check_later()
        try:
            await admitted.wait()
        except asyncio.CancelledError:
            self._queue.pop(occupant, None)
            self.release(occupant)
            raise

    def release(self, occupant: Occupant) -> None:
        """Does nothing if it has no place."""
        if occupant in self._occupants:
            self._occupants.remove(occupant)
            self._admit_next()

    def _admit_next(self) -> None:
        if self._queue and (len(self._occupants) < self._limit or all(each.asks for each in self._occupants)):
            first = next(iter(self._queue))
            self._occupants.add(first)
            self._queue.pop(first).set()

    def _check_later(self) -> None:
        def check() -> None:
            self._timer = None
            self._admit_next()
            self._check_later()

        if self._queue and not self._timer:
            self._timer = asyncio.get_running_loop().call_later(_CHECK_INTERVAL, check)
