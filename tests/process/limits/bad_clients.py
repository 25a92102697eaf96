"""Clients that harm a node if it lets them. Each runs on a thread of its own until it is told to stop, and comes from an
address of its choice."""

import os
import socket
import struct
import threading
import time

from http2 import call, frame, greeting, headers


class BadClient(threading.Thread):
    """Misbehaves in `run` until `over` is set, ten times a second: it is a broken program, and not an attack with all the
    power of a machine. Errors of the network are what it deserves."""

    def __init__(self, nodes, source):
        super().__init__(daemon=True)
        self.nodes = nodes  # pairs of host and port
        self.source = source
        self.over = threading.Event()
        self.open = []

    def run(self):
        try:
            self.misbehave()
        except OSError:
            self.over.wait()
        finally:
            for connection in self.open:
                connection.close()

    def misbehave(self):
        while not self.over.wait(0.1):
            for to in self.nodes:
                try:
                    self.once(to)
                except OSError:
                    pass

    def connect(self, to):
        connection = socket.create_connection(to, timeout=1.0, source_address=(self.source, 0))
        self.open.append(connection)
        return connection

    def hang_up(self, connection):
        self.open.remove(connection)
        connection.close()


LIST_BIG = b"\x0a\x03big\x10\xe8\x07"


class StopsReading(BadClient):
    """Asks for all it can get, and takes nothing."""

    def misbehave(self):
        for to in self.nodes:
            connection = self.connect(to)
            connection.sendall(greeting(0))
            try:
                for i in range(1000):
                    method, message = (b"List", LIST_BIG) if i % 25 == 0 else (b"Get", b"\x0a\4big0")
                    connection.sendall(call(2 * i + 1, method, message))
                    if self.over.is_set():
                        return
            except OSError:
                pass
        self.over.wait()


class SaysNothing(BadClient):
    """Connects, perhaps says half a word, and is never heard again."""

    def misbehave(self):
        for i in range(300):
            try:
                connection = self.connect(self.nodes[i % len(self.nodes)])
                if i % 2:
                    connection.sendall(greeting(65535)[:5 + i % 30])
            except OSError:
                pass
        self.over.wait()


class ConnectsWithoutEnd(BadClient):
    """Takes every descriptor that the first node has, again and again."""

    def misbehave(self):
        while not self.over.is_set():
            try:
                for _ in range(1200):
                    self.connect(self.nodes[0])
            except OSError:
                pass
            self.over.wait(1.0)
            while self.open:
                self.open.pop().close()


class SendsTooMuch(BadClient):
    """Sends requests of 5 MiB, and claims of 1 GiB."""

    def once(self, to):
        connection = self.connect(to)
        connection.sendall(greeting(65535) + headers(1, b"Set") + frame(0, 0, 1, b"\0" + struct.pack(">I", 1 << 30)))
        connection.sendall(headers(3, b"Set") + frame(0, 0, 3, b"\0" + struct.pack(">I", 5 << 20)))
        for _ in range(64):
            connection.sendall(frame(0, 0, 3, bytes(16000)))
        self.hang_up(connection)


class SendsCompressed(BadClient):
    def once(self, to):
        connection = self.connect(to)
        connection.sendall(greeting(65535))
        for i in range(100):
            connection.sendall(call(2 * i + 1, b"Set", os.urandom(1000), compressed=1))
        self.hang_up(connection)


class SendsJunk(BadClient):
    """Sends noise; what looks like a lane of another node; and frames of HTTP/2 that are none."""

    def once(self, to):
        for beginning in (b"", b"TROUPE\1\0", b"TROUPE\1\2", greeting(65535)):
            connection = self.connect(to)
            connection.sendall(beginning + os.urandom(2000))
            self.hang_up(connection)


class PingsWithoutEnd(BadClient):
    def misbehave(self):
        connections = [self.connect(to) for to in self.nodes]
        for connection in connections:
            connection.sendall(greeting(65535))
            connection.setblocking(False)
        while not self.over.wait(0.005):
            for connection in connections:
                try:
                    connection.send(frame(6, 0, 0, b"pingping") * 5)
                    connection.recv(65536)
                except BlockingIOError:
                    pass


class SendsSlowly(BadClient):
    """Sends many requests, each a byte at a time."""

    def misbehave(self):
        senders = []
        for i in range(60):
            connection = self.connect(self.nodes[i % len(self.nodes)])
            connection.sendall(greeting(65535) + headers(1, b"Set") + frame(0, 0, 1, b"\0" + struct.pack(">I", 1 << 20)))
            senders.append(connection)
        while not self.over.wait(0.2):
            for connection in senders:
                try:
                    connection.sendall(frame(0, 0, 1, b"x"))
                except OSError:
                    pass


class ListsLargeValues(BadClient):
    """Asks for pages of large values, one after the other, and takes them."""

    def once(self, to):
        connection = self.connect(to)
        connection.sendall(greeting(0x7fffffff) + frame(8, 0, 0, struct.pack(">I", 0x7fff0000)) +
                           call(1, b"List", LIST_BIG))
        got = 0
        while got < 1 << 20 and not self.over.is_set():
            got += len(connection.recv(1 << 20))
        self.hang_up(connection)


ALL = (StopsReading, SaysNothing, ConnectsWithoutEnd, SendsTooMuch, SendsCompressed, SendsJunk, PingsWithoutEnd,
       SendsSlowly, ListsLargeValues)


def wait_for_end(clients):
    for client in clients:
        client.over.set()
    deadline = time.monotonic() + 10
    for client in clients:
        client.join(max(0, deadline - time.monotonic()))
        assert not client.is_alive(), "%s does not stop" % type(client).__name__
