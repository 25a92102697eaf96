"""Keeps tests that run at the same time from using the same loopback ports.

A reservation is an abstract Unix socket. Like a port, it belongs to the network namespace and ends with its process.
"""

import random
import socket
import time

# A node serves HTTP this far above its gRPC port.
HTTP_OFFSET = 200
DEFAULT_PORTS_TIMEOUT_SECONDS = 900

_reservations = []


def _reserve(name):
    reservation = socket.socket(socket.AF_UNIX)
    try:
        reservation.bind(f"\0troupe-test-{name}")
    except OSError:
        reservation.close()
        return False
    _reservations.append(reservation)
    return True


def _is_free(port):
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def reserve_port():
    """Returns a port that no other test uses while this process lives, even if nothing listens on it.

    The same holds for the HTTP port above it. The kernel assigns ports only from 32768 on.
    """
    for _ in range(1000):
        port = random.randrange(10000, 32400, 2 * HTTP_OFFSET) + random.randrange(HTTP_OFFSET)
        if _reserve(port) and _is_free(port) and _is_free(port + HTTP_OFFSET):
            return port
    raise AssertionError("no free port between 10000 and 32400")


def reserve_default_ports():
    """Waits until no other test uses the ports from 7101 on, which the demo and the manual need."""
    deadline = time.monotonic() + DEFAULT_PORTS_TIMEOUT_SECONDS
    while not _reserve("default-ports"):
        assert time.monotonic() < deadline, "another test has held the default ports for too long"
        time.sleep(0.1)
