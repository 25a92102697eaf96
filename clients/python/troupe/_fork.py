"""What the SDK needs to know in the child of a fork."""

import os
from collections.abc import Callable

from .errors import ClosedError


def on_fork(in_child: Callable[[], None]) -> None:
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=in_child)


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
