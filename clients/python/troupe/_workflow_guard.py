"""Keeps a workflow's function from using a client, or a timeout of asyncio.

A client's call would be repeated at each replay, and a passing error of the cluster would end the run as failed.
"""

import asyncio
import contextlib
import contextvars
import gc
import types
from collections.abc import Iterator

_in_workflow = contextvars.ContextVar("troupe.in_workflow", default=False)


@contextlib.contextmanager
def running_workflow() -> Iterator[None]:
    token = _in_workflow.set(True)
    try:
        yield
    finally:
        _in_workflow.reset(token)


def check_outside_workflow() -> None:
    if _in_workflow.get():
        raise RuntimeError("a workflow's function cannot use or await a client; move the call into a step")


def is_inside_timeout(coroutine: object) -> bool:
    """Whether a suspended function is in a block of `asyncio.timeout`, which would never fire."""
    while isinstance(coroutine, types.CoroutineType):
        # Only the garbage collector sees a frame's stack, on which `async with` keeps its manager or a method of it.
        for each in gc.get_referents(coroutine):
            manager = each.__self__ if isinstance(each, types.MethodType) else each
            if isinstance(manager, asyncio.Timeout) and manager.when() is not None:
                return True
        coroutine = coroutine.cr_await
    return False
