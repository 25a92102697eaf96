"""Runs the application's handlers."""

import asyncio
import concurrent.futures
import contextvars
import inspect
from collections.abc import Callable, Coroutine
from typing import Any, Self

from ._streams import log
from .errors import Code, TroupeError

_MAX_ERROR_CHARACTERS = 1000


class Handlers:
    """The handlers that run for one stream. They are cancelled with it, since the node gives their work to others."""

    def __init__(self, threads: int) -> None:
        self._threads = concurrent.futures.ThreadPoolExecutor(threads, "troupe-handler")
        self._tasks: set[asyncio.Task[None]] = set()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for task in self._tasks:
            task.cancel()
        self._threads.shutdown(wait=False, cancel_futures=True)

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def call(self, handler: Callable[..., Any], *arguments: Any) -> Any:
        """A plain function runs in a thread, so that it cannot hold up heartbeats."""
        try:
            if inspect.iscoroutinefunction(handler):
                return await handler(*arguments)
            loop, context = asyncio.get_running_loop(), contextvars.copy_context()
            result = await loop.run_in_executor(self._threads, context.run, _call, handler, arguments)
            return await result if inspect.isawaitable(result) else result
        except asyncio.CancelledError as error:
            task = asyncio.current_task()
            if task and task.cancelling():
                raise
            # The node still waits for a result.
            raise RuntimeError("the handler awaited something that was cancelled") from error


def _call(handler: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
    try:
        return handler(*arguments)
    except StopIteration as error:
        # A future cannot hold this exception, and would never complete.
        raise RuntimeError("the handler raised StopIteration") from error


def describe(error: Exception) -> tuple[Code, str]:
    """Returns the status of a failed handler, and logs the traceback unless it failed on purpose."""
    if isinstance(error, TroupeError):
        code, text = error.code, str(error) or error.code.name
    else:
        log.error("a handler failed", exc_info=error)
        code, text = Code.INTERNAL, f"{type(error).__name__}: {error}"
    return code, text[:_MAX_ERROR_CHARACTERS].encode(errors="backslashreplace").decode()
