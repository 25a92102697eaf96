"""The kernel's byte counts for the sockets of a gRPC channel, on Linux.

gRPC shows neither its sockets nor any part of an incomplete message. But it sets their TCP_USER_TIMEOUT to the
channel's keepalive timeout (gRFC A18), so a unique timeout marks them among the descriptors of the process.
"""

import contextlib
import functools
import itertools
import os
import random
import socket
import struct
import sys
from typing import NamedTuple

_DESCRIPTORS = "/proc/self/fd"
# Of struct tcp_info: snd_mss, bytes_acked, bytes_received and notsent_bytes.
_TCP_INFO = struct.Struct("=16xI100xQQ8xI")
_USER_TIMEOUT = struct.Struct("=I")
# In milliseconds, these are days: no ping times out, and no other library chooses the same.
marks = itertools.count(random.SystemRandom().randrange(1 << 28, 1 << 29))


class ByteCounts(NamedTuple):
    acknowledged: int
    received: int
    unsent: int


def find(mark: int) -> list[int]:
    with contextlib.suppress(OSError):
        return [fd for fd in map(int, os.listdir(_DESCRIPTORS)) if _has_mark(fd, mark)]
    return []


def measure(fd: int, mark: int) -> ByteCounts | None:
    """Returns None once gRPC has closed the socket."""
    info = _option(fd, socket.TCP_INFO, _TCP_INFO)
    return ByteCounts(*info[1:]) if info and _has_mark(fd, mark) else None


def disconnect(fd: int, mark: int) -> None:
    with contextlib.suppress(OSError):
        # The duplicate cannot change hands between the check and the shutdown.
        duplicate = os.dup(fd)
        if _has_mark(duplicate, mark):
            _libc.shutdown(duplicate, socket.SHUT_RDWR)
        os.close(duplicate)


class Marked:
    """The sockets that have one mark."""

    def __init__(self, mark: int) -> None:
        self.find = functools.partial(find, mark)
        self.measure = functools.partial(measure, mark=mark)
        self.disconnect = functools.partial(disconnect, mark=mark)


def _has_mark(fd: int, mark: int) -> bool:
    return _option(fd, socket.TCP_USER_TIMEOUT, _USER_TIMEOUT) == (mark,)


def _option(fd: int, name: int, layout: struct.Struct) -> tuple[int, ...]:
    """Empty on failure. A socket object would own the descriptor, and might change its blocking mode."""
    value, size = ctypes.create_string_buffer(layout.size), ctypes.c_uint(layout.size)
    failed = _libc.getsockopt(fd, socket.IPPROTO_TCP, name, value, ctypes.byref(size))
    return () if failed or size.value < layout.size else layout.unpack(value.raw)


SUPPORTED = False
if sys.platform == "linux" and os.access(_DESCRIPTORS, os.R_OK):
    with contextlib.suppress(ImportError, OSError, AttributeError), socket.socket() as _unused:
        import ctypes

        _libc = ctypes.PyDLL(None)
        # A sandbox that emulates Linux may leave these fields at zero.
        SUPPORTED = any(_option(_unused.fileno(), socket.TCP_INFO, _TCP_INFO))
