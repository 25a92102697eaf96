"""A TCP proxy in front of a node, which can lose or delay the node's replies."""

import contextlib
import socket
import threading


class LossyProxy:
    def __init__(self, target):
        host, port = target.rsplit(":", 1)
        self._target = (host, int(port))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = [self._listener]
        self._dropping = threading.Event()
        self._marker: bytes | None = None
        self._released = threading.Event()
        self.holding = threading.Event()
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def drop_replies(self):
        """From now on, requests reach the node, and nothing comes back."""
        self._dropping.set()

    def hold_replies_at(self, marker: bytes) -> None:
        """A reply that contains `marker` sets `holding`. It and those behind it wait for `release`."""
        self._marker = marker

    def release(self) -> None:
        self._released.set()

    def close(self):
        """Breaks all connections and refuses new ones, like a node that has crashed."""
        self.release()
        for each in self._sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                server = socket.create_connection(self._target)
                self._sockets += [client, server]
                threading.Thread(target=self._copy, args=(client, server, False), daemon=True).start()
                threading.Thread(target=self._copy, args=(server, client, True), daemon=True).start()

    def _copy(self, source, sink, lossy):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if lossy and self._marker and self._marker in data:
                    self.holding.set()
                    self._released.wait()
                if not (lossy and self._dropping.is_set()):
                    sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)
