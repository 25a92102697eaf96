"""Keeps a workflow's function from using a client.

Such a call would be repeated at each replay, and a passing error of the cluster would end the run as failed.
"""

import contextlib
import contextvars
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
