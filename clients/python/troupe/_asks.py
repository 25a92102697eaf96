"""A handler's calls of ctx.ask and ctx.throttle. They run on the worker's event loop, and end with the turn."""

import asyncio
import concurrent.futures
import dataclasses
import threading
from collections.abc import Callable, Coroutine
from typing import Any

from ._encoding import Duration
from ._proto import actor_pb2, virtual_pb2
from ._throttle import Limiter, ThrottledError, acquire
from .errors import ClosedError, FailedPreconditionError, UnknownOutcomeError

# How long the loop may take to answer once an ask's time is up.
_MAX_LAG = 0.5


@dataclasses.dataclass(frozen=True)
class Asker:
    """How the handlers of a worker reach other actors, and the rate limiters."""

    ask: Callable[[actor_pb2.Call, float], Coroutine[Any, Any, str]]
    # Checks a timeout, and replaces None by the default.
    budget: Callable[[Duration | None], float]
    limiter: Limiter


@dataclasses.dataclass(frozen=True)
class _Call:
    # That of the context's method.
    name: str
    start: Callable[[], Coroutine[Any, Any, Any]]
    budget: float
    decode: Callable[[Any], Any] = lambda result: result

    def interrupted(self, cause: str) -> UnknownOutcomeError:
        return UnknownOutcomeError(f"the {self.name} may have taken effect: {cause}")


class Asks:
    """Those of one turn."""

    def __init__(self, asker: Asker) -> None:
        self._asker = asker
        self._loop = asyncio.get_running_loop()
        self._lock = threading.Lock()
        self._running: set[concurrent.futures.Future[Any]] = set()
        self._ended = self._throttled = self._limiter_answered = False
        self._wait: ThrottledError | None = None

    def end(self) -> None:
        with self._lock:
            self._ended, running = True, list(self._running)
        for future in running:
            future.cancel()

    def ask(self, call: actor_pb2.Call, timeout: Duration | None, decode: Callable[[str], Any]) -> Any:
        """Returns a coroutine in a thread that runs an event loop, and otherwise blocks."""
        budget = self._asker.budget(timeout)
        return self._run(_Call("ask", lambda: self._asker.ask(call, budget), budget, decode))

    def throttle(self, request: virtual_pb2.ThrottleRequest) -> Any:
        """Returns a coroutine or blocks, like `ask`."""
        with self._lock:
            repeated, self._throttled = self._throttled, True
        if repeated:
            # A message has one booking, so each limit would make the message miss its time at the other.
            raise FailedPreconditionError("a turn can call ctx.throttle only once; for two limits, use two steps")
        budget = self._asker.budget(None)
        return self._run(_Call("throttle", lambda: self._acquire(request, budget), budget))

    def check_throttle(self) -> None:
        """Fails the turn of a handler that has returned without heeding its rate limit."""
        if self._wait:
            raise self._wait
        if self._throttled and not self._limiter_answered:
            raise FailedPreconditionError("the handler has not waited for its rate limit; write `await ctx.throttle`")

    async def _acquire(self, request: virtual_pb2.ThrottleRequest, budget: float) -> None:
        try:
            await acquire(self._asker.limiter, request, budget)
        except Exception as error:
            self._limiter_answered = True
            if isinstance(error, ThrottledError):
                self._wait = error
            raise
        self._limiter_answered = True

    def _run(self, call: _Call) -> Any:
        try:
            asyncio.get_running_loop()
        except RuntimeError:
            pass
        else:
            return self._await(call)
        future = self._start(call)
        try:
            return call.decode(future.result(min(call.budget + _MAX_LAG, threading.TIMEOUT_MAX)))
        except concurrent.futures.CancelledError:
            raise call.interrupted("its turn has ended") from None
        except TimeoutError:
            raise call.interrupted("the worker's event loop is blocked; async handlers must not block it") from None
        finally:
            self._forget(future)

    async def _await(self, call: _Call) -> Any:
        future = self._start(call)
        try:
            return call.decode(await asyncio.wrap_future(future))
        except asyncio.CancelledError:
            if (task := asyncio.current_task()) and task.cancelling():
                raise
            raise call.interrupted("its turn has ended") from None
        finally:
            self._forget(future)

    def _start(self, call: _Call) -> concurrent.futures.Future[Any]:
        with self._lock:
            if self._ended:
                remedy = "; use a client instead" if call.name == "ask" else ""
                raise ClosedError(f"ctx.{call.name} works only while its turn runs{remedy}")
            future = asyncio.run_coroutine_threadsafe(call.start(), self._loop)
            self._running.add(future)
        return future

    def _forget(self, future: concurrent.futures.Future[Any]) -> None:
        future.cancel()
        with self._lock:
            self._running.discard(future)
