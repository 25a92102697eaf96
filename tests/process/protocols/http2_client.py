"""An HTTP/2 client that sends the frames a test dictates, and records those of the server."""

import collections
import ctypes
import socket
import struct

import http2
import node

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY = 0, 1, 3, 4, 6, 7
END_STREAM = ACK = 1
END_HEADERS = 4
Frame = collections.namedtuple("Frame", "kind flags stream payload")


class Field(ctypes.Structure):
    _fields_ = (("name", ctypes.c_void_p), ("value", ctypes.c_void_p), ("name_size", ctypes.c_size_t),
                ("value_size", ctypes.c_size_t), ("flags", ctypes.c_uint8))


class HeaderDecoder:
    """HPACK by nghttp2, since Debian's Python has no decoder."""

    FINAL, EMIT = 1, 2

    def __init__(self):
        self.library = ctypes.CDLL("libnghttp2.so.14")
        self.library.nghttp2_hd_inflate_hd2.restype = ctypes.c_ssize_t
        self.state = ctypes.c_void_p()
        assert self.library.nghttp2_hd_inflate_new(ctypes.byref(self.state)) == 0

    def decode(self, block):
        fields = {}
        while True:
            field, flags = Field(), ctypes.c_int()
            used = self.library.nghttp2_hd_inflate_hd2(self.state, ctypes.byref(field), ctypes.byref(flags), block,
                                                       ctypes.c_size_t(len(block)), 1)
            assert used >= 0, used
            if flags.value & self.EMIT:
                name = ctypes.string_at(field.name, field.name_size).decode()
                fields[name] = ctypes.string_at(field.value, field.value_size).decode()
            if flags.value & self.FINAL:
                self.library.nghttp2_hd_inflate_end_headers(self.state)
                return fields
            block = block[used:]


def request(stream, path, overrides=None):
    """The HEADERS frame of a gRPC call. `overrides` adds or replaces fields, and removes those that are None."""
    fields = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "x", "te": "trailers",
              "content-type": "application/grpc", **(overrides or {})}
    block = "".join("\0%c%s%c%s" % (len(name), name, len(value), value)
                    for name, value in fields.items() if value is not None)
    return http2.frame(HEADERS, END_HEADERS, stream, block.encode())


def message(stream, content, compressed=False, last=True):
    """A DATA frame with one message, of at most 16 KiB."""
    return http2.frame(DATA, END_STREAM if last else 0, stream, struct.pack(">?I", compressed, len(content)) + content)


class Connection:
    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=node.DEADLINE)
        self.input = self.socket.makefile("rb")
        self.decoder = HeaderDecoder()
        self.headers = collections.defaultdict(dict)  # by stream, with the trailers
        self.bodies = collections.defaultdict(bytes)
        self.ended = set()
        self.send(http2.greeting(65535))

    def close(self):
        self.input.close()
        self.socket.close()

    def send(self, *frames):
        self.socket.sendall(b"".join(frames))

    def read(self):
        head = self.input.read(9)
        assert len(head) == 9, "the server closed the connection"
        frame = Frame(head[3], head[4], int.from_bytes(head[5:], "big"),
                      self.input.read(int.from_bytes(head[:3], "big")))
        if frame.kind == HEADERS:
            self.headers[frame.stream].update(self.decoder.decode(frame.payload))
        if frame.kind == DATA:
            self.bodies[frame.stream] += frame.payload
        if frame.kind == RST_STREAM or (frame.kind == HEADERS and frame.flags & END_STREAM):
            self.ended.add(frame.stream)
        return frame

    def next_of(self, *kinds):
        while True:
            frame = self.read()
            if frame.kind in kinds:
                return frame

    def accept_settings(self):
        """Until then, a stream's window is 64 KiB. This client does not wait for a window."""
        assert not self.next_of(SETTINGS).flags & ACK
        self.send(http2.frame(SETTINGS, ACK, 0, b""))

    def sync(self):
        """Returns when the server has read all that was sent."""
        self.send(http2.frame(PING, 0, 0, bytes(8)))
        assert self.next_of(PING).flags & ACK

    def response(self, stream):
        """The headers and trailers of a stream, once it has ended."""
        while stream not in self.ended:
            self.read()
        return self.headers[stream]
