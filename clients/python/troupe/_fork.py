"""What the SDK needs to know in the child of a fork.

A fork in C, as by uWSGI, runs none of Python's hooks. So the SDK also compares the process ID before it uses anything
that it may have inherited.
"""

import atexit
import os
import sys
import threading
from collections.abc import Callable

from .errors import ClosedError

_handlers: list[Callable[[], None]] = []
# The process to which the SDK's state belongs.
_process = os.getpid()
# By process ID, because an inherited lock may be held by a thread that the child lacks.
_locks: dict[int, threading.RLock] = {}


def on_fork(in_child: Callable[[], None]) -> None:
    _handlers.append(in_child)


def notice_fork() -> None:
    """Runs the handlers if this process is the child of a fork in which they have not run."""
    if (process := os.getpid()) != _process:
        with _locks.setdefault(process, threading.RLock()):
            if process != _process:
                _run_handlers()


def _run_handlers() -> None:
    global _process
    for handler in _handlers:
        handler()
    _process = os.getpid()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_run_handlers)
# A child that has made no call must not run the destructors of inherited objects either.
atexit.register(notice_fork)


def fork_in_c_is_ahead() -> bool:
    """Whether uWSGI may fork workers from this process, as it does after it has loaded the application."""
    uwsgi = sys.modules.get("uwsgi")
    return uwsgi is not None and hasattr(uwsgi, "worker_id") and uwsgi.worker_id() == 0


def before_fork(in_parent: Callable[[], None]) -> None:
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(before=in_parent)


def keep_forever(*inherited: object) -> None:
    """Prevents destructors, also at exit. They would wait for the parent's threads, or write to its sockets."""
    if inherited:
        import ctypes

        ctypes.pythonapi.Py_IncRef(ctypes.py_object(inherited))


class Owner:
    """The process in which some background work runs."""

    def __init__(self) -> None:
        self._pid = os.getpid()

    @property
    def here(self) -> bool:
        return self._pid == os.getpid()

    def check(self) -> None:
        if not self.here:
            raise ClosedError(f"this object belongs to process {self._pid}; after a fork, get a new one from a client")
