"""Lets connections to a listening socket go unanswered, as those to a machine without power do."""

import ctypes
import os
import socket
import struct
import threading
import time

SO_ATTACH_FILTER = 26
LOAD_PORT, SKIP_UNLESS, RETURN = 0x28, 0x15, 0x06
DROP, KEEP = (RETURN, 0, 0, 0), (RETURN, 0, 0, 0xFFFFFFFF)
SYN_SENT = "02"


def _filter(listener: socket.socket, steps: list[tuple[int, int, int, int]]) -> None:
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    listener.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(steps), ctypes.addressof(code)))


def _ports_dialling(port: int) -> set[int]:
    ports = set()
    for path in filter(os.path.exists, ("/proc/net/tcp", "/proc/net/tcp6")):
        with open(path) as table:
            rows = [line.split() for line in table]
        ports |= {int(row[1][-4:], 16) for row in rows if row[3] == SYN_SENT and row[2].endswith(f":{port:04X}")}
    return ports


def swallow_connections(listener: socket.socket, count: int) -> set[int]:
    """Drops every packet of the next `count` connections. The result fills with their source ports as they begin."""
    port, swallowed = listener.getsockname()[1], set[int]()

    def watch() -> None:
        while len(swallowed) < count:
            if listener.fileno() < 0:
                return
            swallowed.update(sorted(_ports_dialling(port) - swallowed)[:count - len(swallowed)])
            time.sleep(0.02)
        # A filter sees a packet from its TCP header on, which begins with the source port.
        tests = [step for each in swallowed for step in ((SKIP_UNLESS, 0, 1, each), DROP)]
        _filter(listener, [(LOAD_PORT, 0, 0, 0), *tests, KEEP])

    _filter(listener, [DROP])
    threading.Thread(target=watch, daemon=True).start()
    return swallowed
