"""Lets connections to a listening socket go unanswered, as those to a machine without power do."""

import os
import socket
import threading
import time

# A socket drops the packets whose TTL is below this option. Unlike a socket filter, it needs no privileges.
IP_MINTTL = 21
SYN_SENT = "02"


def _ports_dialling(port: int) -> set[int]:
    ports = set()
    for path in filter(os.path.exists, ("/proc/net/tcp", "/proc/net/tcp6")):
        with open(path) as table:
            rows = [line.split() for line in table]
        ports |= {int(row[1][-4:], 16) for row in rows if row[3] == SYN_SENT and row[2].endswith(f":{port:04X}")}
    return ports


def swallow_connections(listener: socket.socket, count: int) -> set[int]:
    """Answers nothing until one more than `count` connections have begun. The result fills with the others' ports."""
    port, swallowed = listener.getsockname()[1], set[int]()

    def watch() -> None:
        while listener.fileno() >= 0:
            for each in _ports_dialling(port) - swallowed:
                if len(swallowed) == count:
                    listener.setsockopt(socket.IPPROTO_IP, IP_MINTTL, 0)
                    return
                swallowed.add(each)
            time.sleep(0.02)

    listener.setsockopt(socket.IPPROTO_IP, IP_MINTTL, 255)
    threading.Thread(target=watch, daemon=True).start()
    return swallowed
