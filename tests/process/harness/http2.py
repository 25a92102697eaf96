"""Raw frames of HTTP/2, for requests that no library would send."""

import struct

MAX_FRAME_BYTES = 16384


def frame(kind, flags, stream, payload):
    return struct.pack(">I", len(payload))[1:] + bytes([kind, flags]) + struct.pack(">I", stream) + payload


def greeting(window):
    """The beginning of a connection on which an answer of more than `window` bytes waits."""
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, struct.pack(">HI", 4, window))


def headers(stream, method):
    path = method if method.startswith(b"/") else b"/troupe.kv.v1.KvService/" + method
    fields = ((b":method", b"POST"), (b":scheme", b"http"), (b":path", path),
              (b":authority", b"x"), (b"te", b"trailers"), (b"content-type", b"application/grpc"))
    return header_frame(stream, fields)


def header_frame(stream, fields):
    block = b"".join(b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value for name, value in fields)
    return frame(1, 4, stream, block)


def call(stream, method, message, compressed=0):
    """A whole request."""
    body = bytes([compressed]) + struct.pack(">I", len(message)) + message
    *parts, last = (body[start:start + MAX_FRAME_BYTES] for start in range(0, len(body), MAX_FRAME_BYTES))
    return headers(stream, method) + b"".join(frame(0, 0, stream, part) for part in parts) + frame(0, 1, stream, last)
