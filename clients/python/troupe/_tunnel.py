"""Byte counts for a gRPC channel where the kernel has none: gRPC connects to a loopback port, and threads copy.

The port leads only to the channel's endpoint, and TLS passes through it. Unlike tasks, the threads go on while the
event loop is blocked, as those of gRPC do, and leave nothing to finalize in the child of a fork.
"""

import contextlib
import dataclasses
import itertools
import re
import socket
import threading

from ._sockets import ByteCounts

_CHUNK_BYTES = 256 << 10
# A channel has one, and those that a node is draining.
_MAX_CONNECTIONS = 32
# Each address of a name gets a short try first, so that a silent one does not hide the others.
_CONNECT_TIMEOUTS = (0.5, 4.0)
_CLOSE_DELAY = 1.0


def host_and_port(endpoint: str) -> tuple[str, int] | None:
    """None for the other targets that gRPC knows, such as a Unix socket."""
    match = re.fullmatch(r"(?:dns:///)?([\w.-]+|\[.+\]):(\d{1,5})", endpoint)
    return (match[1], int(match[2])) if match and int(match[2]) < 1 << 16 else None


def _hang_up(*sockets: socket.socket | None) -> None:
    for each in filter(None, sockets):
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


@dataclasses.dataclass
class _Pipe:
    local: socket.socket
    remote: socket.socket | None = None
    received: int = 0

    def copy(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(_CHUNK_BYTES):
                if source is self.remote:
                    self.received += len(data)
                sink.sendall(data)
        _hang_up(sink)


class Tunnel:
    def __init__(self, host: str, port: int) -> None:
        self._address = host.strip("[]"), port
        self._pipes: dict[int, _Pipe] = {}
        self._closed = threading.Event()
        # Why the last attempt to connect failed, or empty. gRPC sees only that its socket is closed.
        self.failure = ""
        listener = socket.create_server(("127.0.0.1", 0))
        self.target = f"ipv4:127.0.0.1:{listener.getsockname()[1]}"
        threading.Thread(target=self._accept, args=(listener,), name="troupe-tunnel", daemon=True).start()

    def find(self) -> list[int]:
        return list(self._pipes)

    def measure(self, number: int) -> ByteCounts | None:
        """Only what arrives counts. A node also sends while a large request is arriving."""
        pipe = self._pipes.get(number)
        return ByteCounts(acknowledged=0, received=pipe.received, unsent=0) if pipe else None

    def disconnect(self, number: int) -> None:
        if pipe := self._pipes.get(number):
            _hang_up(pipe.local, pipe.remote)

    def close(self) -> None:
        self._closed.set()

    def _accept(self, listener: socket.socket) -> None:
        numbers = itertools.count()
        with listener:
            listener.settimeout(_CLOSE_DELAY)
            while not self._closed.is_set():
                try:
                    self._admit(next(numbers), listener.accept()[0])
                except TimeoutError:
                    pass
                except (OSError, RuntimeError) as error:
                    self.failure = str(error)
                    self._closed.wait(0.1)
        for number in self.find():
            self.disconnect(number)

    def _admit(self, number: int, local: socket.socket) -> None:
        self._pipes[number] = _Pipe(local)
        try:
            if len(self._pipes) > _MAX_CONNECTIONS:
                raise RuntimeError("the channel has too many connections")
            threading.Thread(target=self._serve, args=(number,), name="troupe-tunnel", daemon=True).start()
        except RuntimeError:
            self._pipes.pop(number).local.close()
            raise

    def _serve(self, number: int) -> None:
        pipe = self._pipes[number]
        try:
            with self._connect() as remote:
                pipe.remote, self.failure = remote, ""
                for each in (pipe.local, remote):
                    each.settimeout(None)
                replies = threading.Thread(target=pipe.copy, args=(remote, pipe.local), name="troupe-tunnel")
                replies.start()
                pipe.copy(pipe.local, remote)
                replies.join(_CLOSE_DELAY)
        except (OSError, RuntimeError, UnicodeError) as error:
            self.failure = str(error)
        finally:
            self.disconnect(number)
            self._pipes.pop(number).local.close()

    def _connect(self) -> socket.socket:
        short, long = _CONNECT_TIMEOUTS
        try:
            return socket.create_connection(self._address, short, all_errors=True)
        except ExceptionGroup as errors:
            if not errors.subgroup(TimeoutError):
                raise errors.exceptions[0] from None
        return socket.create_connection(self._address, long)
