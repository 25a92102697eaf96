"""The asks that a handler makes through its context. They run on the worker's event loop, and end with the turn."""

import asyncio
import concurrent.futures
import dataclasses
import threading
from collections.abc import Callable, Coroutine
from typing import Any

from ._encoding import Duration
from ._proto import actor_pb2
from .errors import ClosedError, UnknownOutcomeError

# How long the loop may take to answer once an ask's time is up.
_MAX_LAG = 0.5


@dataclasses.dataclass(frozen=True)
class Asker:
    """How the handlers of a worker reach other actors."""

    ask: Callable[[actor_pb2.Call, float], Coroutine[Any, Any, str]]
    # Checks a timeout, and replaces None by the default.
    budget: Callable[[Duration | None], float]


class Asks:
    """Those of one turn."""

    def __init__(self, asker: Asker) -> None:
        self._asker = asker
        self._loop = asyncio.get_running_loop()
        self._lock = threading.Lock()
        self._running: set[concurrent.futures.Future[str]] = set()
        self._ended = False

    def end(self) -> None:
        with self._lock:
            self._ended, running = True, list(self._running)
        for future in running:
            future.cancel()

    def ask(self, call: actor_pb2.Call, timeout: Duration | None, decode: Callable[[str], Any]) -> Any:
        """Returns a coroutine in a thread that runs an event loop, and otherwise blocks."""
        budget = self._asker.budget(timeout)
        try:
            asyncio.get_running_loop()
        except RuntimeError:
            pass
        else:
            return self._await(call, budget, decode)
        future = self._start(call, budget)
        try:
            return decode(future.result(min(budget + _MAX_LAG, threading.TIMEOUT_MAX)))
        except concurrent.futures.CancelledError:
            raise _interrupted("its turn has ended") from None
        except TimeoutError:
            raise _interrupted("the worker's event loop is blocked; async handlers must not block it") from None
        finally:
            self._forget(future)

    async def _await(self, call: actor_pb2.Call, budget: float, decode: Callable[[str], Any]) -> Any:
        future = self._start(call, budget)
        try:
            return decode(await asyncio.wrap_future(future))
        except asyncio.CancelledError:
            if (task := asyncio.current_task()) and task.cancelling():
                raise
            raise _interrupted("its turn has ended") from None
        finally:
            self._forget(future)

    def _start(self, call: actor_pb2.Call, budget: float) -> concurrent.futures.Future[str]:
        with self._lock:
            if self._ended:
                raise ClosedError("ctx.ask works only while its turn runs; use a client instead")
            future = asyncio.run_coroutine_threadsafe(self._asker.ask(call, budget), self._loop)
            self._running.add(future)
        return future

    def _forget(self, future: concurrent.futures.Future[str]) -> None:
        future.cancel()
        with self._lock:
            self._running.discard(future)


def _interrupted(cause: str) -> UnknownOutcomeError:
    return UnknownOutcomeError(f"the ask may have taken effect: {cause}")
