"""A TCP load balancer on loopback, with the faults of real ones and of their links."""

import contextlib
import socket
import threading
import time

import black_hole

CHUNK_BYTES = 4096


class TcpBalancer:
    """`choose` gives the address for each new connection."""

    def __init__(self, test, choose):
        self.choose = choose
        self.close_next = 0  # so many new connections are closed at once
        self.drops = lambda port: False  # whether the connection from this port is silent
        self.bytes_per_second = None  # in each direction, for all connections together
        self.ports = []  # the clients' ports so far
        self.relayed_bytes = 0
        self._counting, self._uplink, self._downlink = threading.Lock(), threading.Lock(), threading.Lock()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = [self._listener]
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()
        test.addCleanup(self._close)

    def hang_open_connections(self):
        self.drops = set(self.ports).__contains__

    def swallow_connections(self, count):
        """The next connections are not even accepted. Returns their ports, as they come."""
        return black_hole.swallow_connections(self._listener, count)

    def _close(self):
        for each in self._sockets:
            with each, contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, (_, port) = self._listener.accept()
                self.ports.append(port)
                if self.close_next > 0:
                    self.close_next -= 1
                    client.close()
                else:
                    self._connect(client, port)

    def _connect(self, client, port):
        try:
            server = socket.create_connection(tuple(self.choose().split(":")))
        except OSError:
            client.close()
            return
        self._sockets += [client, server]
        for source, sink, link in ((client, server, self._uplink), (server, client, self._downlink)):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self._relay, args=(source, sink, link, port), daemon=True).start()

    def _relay(self, source, sink, link, port):
        with contextlib.suppress(OSError):
            while data := source.recv(CHUNK_BYTES):
                if self.drops(port):
                    return
                with self._counting:
                    self.relayed_bytes += len(data)
                with link:
                    if self.bytes_per_second:
                        time.sleep(len(data) / self.bytes_per_second)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            if not self.drops(port):
                sink.shutdown(socket.SHUT_WR)
