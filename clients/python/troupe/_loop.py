"""The event loop on which blocking clients run their calls, in a background thread."""

import asyncio
import concurrent.futures
import contextlib
import math
import sys
import threading
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, TypeVar

from . import _clock
from ._connection import Connection
from ._fork import fork_in_c_is_ahead, keep_forever, notice_fork, on_fork
from ._streams import log
from ._workflow_guard import check_outside_workflow
from .errors import ClosedError, DeadlineExceededError, TroupeError, UnknownOutcomeError

R = TypeVar("R")

# How long the loop may take to answer once a call's time is up.
_MAX_LAG = 0.5
_BLOCKED = "the client's event loop is blocked; async handlers must not block it"


def _new_event_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    # Other loops, such as uvloop, do not read their clock through the module `time`.
    if isinstance(loop, asyncio.BaseEventLoop):
        loop.time = _clock.now  # type: ignore[method-assign]
    return loop


class _Loop:
    """Its thread runs from `resume` until `pause`. Call both with `_lock`."""

    def __init__(self) -> None:
        created: concurrent.futures.Future[asyncio.AbstractEventLoop] = concurrent.futures.Future()
        # The loop has only weak references to its tasks.
        self.tasks: set[asyncio.Task[None]] = set()
        self._start(self._create, created)
        self.loop = created.result()

    def _start(self, serve: Callable[..., None], argument: object) -> None:
        self.thread = threading.Thread(target=serve, args=[argument], name="troupe", daemon=True)
        self._paused = self._ended = False
        self.thread.start()

    def _create(self, created: concurrent.futures.Future[asyncio.AbstractEventLoop]) -> None:
        # If gevent has replaced the selector, that works only in the thread that has made it.
        try:
            created.set_result(loop := _new_event_loop())
        except Exception as error:
            created.set_exception(error)
        else:
            self._serve(loop)

    def _serve(self, loop: asyncio.AbstractEventLoop) -> None:
        while True:
            try:
                loop.run_forever()
            except (SystemExit, KeyboardInterrupt):
                log.exception("a task or callback tried to end the client's event loop")
            with _lock:
                if self._paused:
                    self._ended = True
                    return

    def pause(self) -> None:
        """The thread ends soon. The loop keeps its tasks and connections."""
        self._paused = True
        self.loop.call_soon_threadsafe(self.loop.stop)

    def resume(self) -> None:
        self._paused = False
        if self._ended:
            self._start(self._serve, self.loop)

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
        deadline = _clock.now() + timeout
        while not self._pending.acquire(timeout=min(max(deadline - _clock.now(), 0), _MAX_LAG)):
            if _clock.now() >= deadline:
                return False
        return True


# All clients share one loop, because the loops of a process compete for gRPC's events.
_shared: _Loop | None = None
# A signal handler may make a call while its thread holds this.
_lock = threading.RLock()
# The number of running calls after which the loop is to pause.
_pausing_calls = 0


def _forget_parent() -> None:
    global _shared, _lock, _pausing_calls
    if _shared:
        keep_forever(_shared)
    _shared = None
    _lock = threading.RLock()
    _pausing_calls = 0


on_fork(_forget_parent)


def check_thread() -> None:
    notice_fork()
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
        _shared.resume()
        return _shared


@contextlib.contextmanager
def _pausing_afterwards() -> Iterator[None]:
    """Ends the loop's thread after the last call, unless the program has started work that needs it.

    If a thread holds the GIL or waits for it during a fork in C, the child hangs before it runs any Python code.
    """
    global _pausing_calls
    notice_fork()
    with _lock:
        _pausing_calls += 1
    try:
        yield
    finally:
        with _lock:
            _pausing_calls -= 1
            idle = None if _pausing_calls or Connection.lasting_tasks else _shared
            if idle:
                idle.pause()
        if idle and idle.thread is not threading.current_thread():
            idle.thread.join(_MAX_LAG)


def run(work: Coroutine[Any, Any, R], timeout: float = math.inf, undo: Callable[[R], None] | None = None) -> R:
    """`work` enforces its own deadline. After `timeout`, this also gives up if the loop is not running it.

    `undo` gets a result that comes too late for the caller.
    """
    if fork_in_c_is_ahead():
        with _pausing_afterwards():
            return _run(work, timeout, undo)
    return _run(work, timeout, undo)


def _run(work: Coroutine[Any, Any, R], timeout: float, undo: Callable[[R], None] | None) -> R:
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
