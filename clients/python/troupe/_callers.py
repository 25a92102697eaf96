"""The actors that wait for the current turn. Asks carry them, so that a node can detect a cycle."""

import contextlib
import contextvars
from collections.abc import Iterator, Sequence

_current: contextvars.ContextVar[Sequence[str]] = contextvars.ContextVar("troupe.callers", default=())


def callers() -> list[str]:
    return list(_current.get())


@contextlib.contextmanager
def calling_as(actors: list[str]) -> Iterator[None]:
    token = _current.set(actors)
    try:
        yield
    finally:
        # Tasks and threads that outlive the block have a copy of the context, which refers to the same list.
        actors.clear()
        _current.reset(token)
