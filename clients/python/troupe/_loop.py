"""The event loop on which blocking clients run their calls, in a background thread."""

import asyncio
import concurrent.futures
import contextlib
import math
import sys
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from ._fork import keep_forever, on_fork
from ._streams import log
from ._workflow_guard import check_outside_workflow
from .errors import ClosedError, DeadlineExceededError, TroupeError, UnknownOutcomeError

R = TypeVar("R")

# How long the loop may take to answer once a call's time is up.
_MAX_LAG = 0.5
_BLOCKED = "the client's event loop is blocked; async handlers must not block it"


class _Loop:
    def __init__(self) -> None:
        created: concurrent.futures.Future[asyncio.AbstractEventLoop] = concurrent.futures.Future()
        # The loop has only weak references to its tasks.
        self.tasks: set[asyncio.Task[None]] = set()
        self.thread = threading.Thread(target=self._serve, args=[created], name="troupe", daemon=True)
        self.thread.start()
        self.loop = created.result()

    @staticmethod
    def _serve(created: concurrent.futures.Future[asyncio.AbstractEventLoop]) -> None:
        # If gevent has replaced the selector, that works only in the thread that has made it.
        try:
            created.set_result(loop := asyncio.new_event_loop())
        except Exception as error:
            created.set_exception(error)
            return
        while True:
            try:
                loop.run_forever()
            except (SystemExit, KeyboardInterrupt):
                log.exception("a task or callback tried to end the client's event loop")

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = self.loop.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)
        return task

    def responds(self) -> bool:
        answered = threading.Event()
        self.loop.call_soon_threadsafe(answered.set)
        return answered.wait(_MAX_LAG)


class _Completion:
    """Lets one thread wait for a future, at less cost than `concurrent.futures.wait`.

    Waiting in `Future.exception` would confuse its TimeoutError with one from a signal handler.
    """

    def __init__(self, future: concurrent.futures.Future[Any]) -> None:
        self._pending = threading.Lock()
        self._pending.acquire()
        future.add_done_callback(lambda _: self._pending.release())

    def wait(self, timeout: float) -> bool:
        # A signal does not end a wait if it comes just before it, or to another thread. Its handler runs between waits.
        deadline = time.monotonic() + timeout
        while not self._pending.acquire(timeout=min(max(deadline - time.monotonic(), 0), _MAX_LAG)):
            if time.monotonic() >= deadline:
                return False
        return True


# All clients share one loop, because the loops of a process compete for gRPC's events.
_shared: _Loop | None = None
# A signal handler may make a call while its thread holds this.
_lock = threading.RLock()


def _forget_parent() -> None:
    global _shared, _lock
    if _shared:
        keep_forever(_shared)
    _shared, _lock = None, threading.RLock()


on_fork(_forget_parent)


def check_thread() -> None:
    check_outside_workflow()
    if _shared and threading.current_thread() is _shared.thread:
        raise RuntimeError("an async handler cannot use the blocking Client; use a plain function or `client.aio`")


def _loop() -> _Loop:
    global _shared
    if sys.is_finalizing():
        raise ClosedError("the interpreter is exiting, and the client's thread has ended")
    check_thread()
    with _lock:
        _shared = _shared or _Loop()
        return _shared


def run(work: Coroutine[Any, Any, R], timeout: float = math.inf, undo: Callable[[R], None] | None = None) -> R:
    """`work` enforces its own deadline. After `timeout`, this also gives up if the loop is not running it.

    `undo` gets a result that comes too late for the caller.
    """
    try:
        shared = _loop()
    except BaseException:
        work.close()
        raise
    future: concurrent.futures.Future[R] = concurrent.futures.Future()
    completion = _Completion(future)
    task: asyncio.Task[None] | None = None

    async def complete() -> None:
        if not future.set_running_or_notify_cancel():
            return
        try:
            future.set_result(await work)
        except asyncio.CancelledError:
            future.set_exception(UnknownOutcomeError("the call was cancelled, and may have taken effect"))
        except Exception as error:
            future.set_exception(error)

    def begin() -> None:
        nonlocal task
        task = shared.spawn(complete())
        task.add_done_callback(lambda _: work.close())

    def abandon() -> None:
        if task and not task.done():
            task.cancel()
        elif future.done() and not future.cancelled() and not future.exception():
            if undo:
                undo(future.result())
            else:
                shared.spawn(_discard(future.result()))

    try:
        shared.loop.call_soon_threadsafe(begin)
        patience = max(timeout, 0)
        while not completion.wait(patience):
            if not shared.responds() and not future.done():
                if future.cancel():
                    raise DeadlineExceededError(f"nothing was done: {_BLOCKED}")
                raise UnknownOutcomeError(f"the call may have taken effect: {_BLOCKED}")
            patience = _MAX_LAG
    except BaseException:
        # Also after KeyboardInterrupt, the call is still running.
        future.cancel()
        shared.loop.call_soon_threadsafe(abandon)
        raise
    return future.result()


async def _discard(result: Any) -> None:
    """Ends a lock, lease, feed or service that its caller never got."""
    if hasattr(result, "__aexit__"):
        with contextlib.suppress(TroupeError):
            await result.__aexit__()
