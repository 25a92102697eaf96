"""A TCP balancer, which can also be a slow or broken link."""

import contextlib
import itertools
import socket
import threading
import time
from collections.abc import Callable, Iterator

import black_hole

CHUNK_BYTES = 8192


def hang_up(*sockets: socket.socket) -> None:
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


class Balancer:
    """Leads each new connection to the first target that accepts it. Removing a target leaves its connections open."""

    def __init__(self, targets: list[str]) -> None:
        self.targets = list(targets)
        self.bytes_per_second: int | None = None
        # The seconds by which each of the next full chunks is delayed, as by a lost packet.
        self.stalls: Iterator[float] = iter(())
        # The node's first bytes on each connection are delayed for this long.
        self.handshake_seconds = 0.0
        # So many further connections are accepted, and closed at once.
        self.to_close = 0
        # The next connections go to these, one each, whether they are healthy or not.
        self.next_targets: Iterator[str] = iter(())
        # Tells by the client's port whether to lose the bytes of a connection. After one loss it stays silent.
        self.loses: Callable[[int], bool] = lambda _: False
        self.client_ports: list[int] = []
        self._chunks: list[int] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = [self._listener]
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> "Balancer":
        return self

    def __exit__(self, *_: object) -> None:
        hang_up(*self._sockets)
        for each in self._sockets:
            each.close()

    def redirect(self, *targets: str) -> None:
        """Replaces the targets, and closes the open connections."""
        self.targets = list(targets)
        hang_up(*self._sockets[1:])

    def silence_open_connections(self) -> None:
        self.loses = set(self.client_ports).__contains__

    def swallow_connections(self, count: int) -> set[int]:
        """The next connections are not even accepted. Returns their ports, as they come."""
        return black_hole.swallow_connections(self._listener, count)

    def relayed_bytes(self) -> int:
        return sum(self._chunks)

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, (_, port) = self._listener.accept()
                self.client_ports.append(port)
                if self.to_close or not (server := self._connect()):
                    self.to_close = max(0, self.to_close - 1)
                    client.close()
                    continue
                self._sockets += [client, server]
                for source, sink, delay in ((client, server, 0.0), (server, client, self.handshake_seconds)):
                    sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self._copy, args=(source, sink, port, delay), daemon=True).start()

    def _connect(self) -> socket.socket | None:
        for target in [*itertools.islice(self.next_targets, 1), *self.targets]:
            host, port = target.rsplit(":", 1)
            with contextlib.suppress(OSError):
                return socket.create_connection((host, int(port)))
        return None

    def _copy(self, source: socket.socket, sink: socket.socket, port: int, delay: float) -> None:
        time.sleep(delay)
        with contextlib.suppress(OSError):
            while (data := source.recv(CHUNK_BYTES)) and not self.loses(port):
                if len(data) == CHUNK_BYTES and (stall := next(self.stalls, 0)):
                    time.sleep(stall)
                if self.bytes_per_second:
                    time.sleep(len(data) / self.bytes_per_second)
                self._chunks.append(len(data))
                sink.sendall(data)
        if not self.loses(port):
            hang_up(sink)
