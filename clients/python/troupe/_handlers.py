"""Runs the application's handlers, and limits how many run at once."""

import asyncio
import contextvars
import inspect
import logging
import os
import queue
import socket
import sys
import threading
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from ._encoding import BadValueError
from ._failures import as_exception, chosen_text_of, deciding_error, members_of, text_of
from ._places import Occupant, Places
from ._streams import log
from .errors import Code, RetryLaterError, TroupeError

_MAX_ERROR_CHARACTERS = 1000
_MAX_NAME_BYTES = 128


class _Threads:
    """Starts threads as they are needed. They are daemons, so that a handler that hangs cannot prevent an exit."""

    def __init__(self) -> None:
        self._work: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._started = self._busy = 0

    def run(self, function: Callable[[], Any], done: Callable[[Any, BaseException | None], None]) -> None:
        """`done` gets the result or the exception, on the event loop."""
        loop, context = asyncio.get_running_loop(), contextvars.copy_context()

        def returned(result: Any, error: BaseException | None) -> None:
            self._busy -= 1
            done(result, error)

        def work() -> None:
            outcome: tuple[Any, BaseException | None]
            try:
                outcome = context.run(function), None
            except BaseException as error:
                outcome = None, error
            try:
                loop.call_soon_threadsafe(returned, *outcome)
            except RuntimeError:
                log.debug("a handler returned after its event loop was closed")

        if self._busy == self._started:
            threading.Thread(target=self._serve, name="troupe-handler", daemon=True).start()
            self._started += 1
        self._busy += 1
        self._work.put(work)

    def close(self) -> None:
        for _ in range(self._started):
            self._work.put(None)

    def _serve(self) -> None:
        while work := self._work.get():
            work()


class Handlers:
    """The threads and limits of one service. They outlast its streams, as a thread that cannot be stopped does."""

    def __init__(self, concurrency: int, threads: int) -> None:
        self.places = Places(concurrency)
        self.thread_places = Places(threads)
        self.threads = _Threads()

    def close(self) -> None:
        self.threads.close()


class Job(Occupant):
    """Work that calls handlers one after another: an invocation, a task, or messages of a subscription."""

    def __init__(self, handlers: Handlers, *, urgent: bool = False) -> None:
        """An urgent job is exempt from the limits."""
        super().__init__()
        self.cancelled = threading.Event()
        self._handlers = handlers
        self._urgent = urgent
        self._in_thread = False
        self._task: asyncio.Task[None] | None = None
        self._on_end: Callable[[], None] | None = None

    def start(self, work: Callable[[], Awaitable[None]], on_end: Callable[[], None]) -> None:
        """Runs `work` once there is a place. `on_end` follows when no handler runs any more, also after `cancel`."""

        async def run() -> None:
            if not self._urgent:
                await self._handlers.places.acquire(self)
            await work()

        self._on_end = on_end
        self._task = asyncio.create_task(run())
        self._task.add_done_callback(lambda _: self._end_if_idle())

    def cancel(self) -> None:
        if not self.cancelled.is_set():
            self.cancelled.set()
            if self._task:
                self._task.cancel()

    async def call(self, handler: Callable[..., Any], *arguments: Any) -> Any:
        """A plain function runs in a thread, so that it cannot hold up heartbeats. Its failure is an Exception."""
        task = asyncio.current_task()
        assert task is not None
        try:
            if inspect.iscoroutinefunction(handler):
                return await handler(*arguments)
            result, failure = await self._call_in_thread(lambda: handler(*arguments))
            if failure is None:
                return await result if inspect.isawaitable(result) else result
        except Exception:
            raise
        except BaseException as error:
            if _concerns_the_program(error, task):
                raise
            failure = error
        raise as_exception(failure)

    async def call_each(self, handler: Callable[[Any], Any], items: Iterator[Any]) -> None:
        """Like `call` for one item after another, with a single change of threads.

        It leaves the rest of `items` unread after a failure, or once a plain function has returned an awaitable.
        """

        async def await_each() -> None:
            for item in items:
                await handler(item)

        def run_each() -> Awaitable[Any] | None:
            for item in items:
                if inspect.isawaitable(result := contextvars.copy_context().run(handler, item)):
                    return result
            return None

        await self.call(await_each if inspect.iscoroutinefunction(handler) else run_each)

    async def _call_in_thread(self, function: Callable[[], Any]) -> tuple[Any, BaseException | None]:
        outcome: asyncio.Future[tuple[Any, BaseException | None]] = asyncio.get_running_loop().create_future()

        def done(result: Any, error: BaseException | None) -> None:
            self._in_thread = False
            self._handlers.thread_places.release(self)
            if not outcome.done():
                outcome.set_result((result, error))
            self._end_if_idle()

        if not self._urgent:
            await self._handlers.thread_places.acquire(self)
        self._in_thread = True
        try:
            self._handlers.threads.run(function, done)
        except RuntimeError as error:
            done(None, error)
        return await outcome

    def _end_if_idle(self) -> None:
        if self._on_end and self._task and self._task.done() and not self._in_thread:
            on_end, self._on_end = self._on_end, None
            self._handlers.places.release(self)
            on_end()


def _concerns_the_program(error: BaseException, task: asyncio.Task[Any]) -> bool:
    """Whether the exception was thrown into an async handler from outside."""
    if isinstance(error, asyncio.CancelledError):
        return bool(task.cancelling())
    if isinstance(error, KeyboardInterrupt):
        return threading.current_thread() is threading.main_thread()
    return isinstance(error, GeneratorExit) and asyncio.current_task(task.get_loop()) is not task


def describe(error: Exception, what: str = "a handler", *, expected: bool = True) -> tuple[Code, str]:
    """Returns the status of a failed handler, and logs the traceback: as an error, unless it failed on purpose."""
    if failures := [each for each in members_of(error) if not isinstance(each, RetryLaterError)]:
        on_purpose = all(isinstance(each, TroupeError) and not isinstance(each, BadValueError) for each in failures)
        log.log(logging.INFO if expected and on_purpose else logging.ERROR, "%s failed", what, exc_info=error)
    deciding = deciding_error(error)
    code = deciding.code if isinstance(deciding, TroupeError) else Code.INTERNAL
    text = text_of(error)
    # The limit must not cut off the member that explains the code.
    if len(text) > _MAX_ERROR_CHARACTERS and deciding is not error:
        text = f"{text_of(deciding)}, in {text}"
    return code, _sendable(text)


def public_text(error: Exception) -> str:
    """What a caller without the inspect permission may see of a handler's error. Empty if the error is uncaught."""
    return _sendable(chosen_text_of(error))


def _sendable(text: str) -> str:
    return text[:_MAX_ERROR_CHARACTERS].encode(errors="backslashreplace").decode()


def process_name() -> str:
    """The name of a worker whose client has none, for the node's errors and listings."""
    program = os.path.basename(sys.argv[0]) if sys.argv and not sys.argv[0].startswith("-") else ""
    name = f"{program or 'python'}@{socket.gethostname()}:{os.getpid()}"
    return name.encode(errors="replace")[-_MAX_NAME_BYTES:].decode(errors="ignore")
