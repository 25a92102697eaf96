"""The W3C trace context that calls carry."""

import contextlib
import contextvars
import re
from collections.abc import Iterator

# Later versions may append fields, which are not passed on.
_FORMAT = re.compile(r"(?!ff)([0-9a-f]{2})(-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2})(-.*)?")

_current = contextvars.ContextVar("troupe.traceparent", default="")


def traceparent() -> str:
    """The trace context of calls from this thread or task, or an empty string."""
    return _current.get()


def is_sampled() -> bool:
    parent = traceparent()
    return bool(parent and int(parent[-1], 16) & 1)


@contextlib.contextmanager
def trace(parent: str | None) -> Iterator[None]:
    """Makes a W3C traceparent the parent of the calls in the block. An empty or malformed one means no parent."""
    match = _FORMAT.fullmatch(parent) if parent else None
    token = _current.set("00" + match[2] if match and not (match[1] == "00" and match[3]) else "")
    try:
        yield
    finally:
        _current.reset(token)


def with_traceparent(metadata: tuple[tuple[str, str], ...]) -> tuple[tuple[str, str], ...]:
    parent = traceparent()
    return (*metadata, ("traceparent", parent)) if parent else metadata
