"""Nodes under strace, and what its trace says of them."""

import codecs
import collections
import re

import claims


def strace(trace, *expressions, path=None):
    """The words to put before a command to have its calls in `expressions` written to the file `trace`; only the calls
    on the file `path` if it is given. Skips the case where nothing can be traced."""
    claims.require_ptrace()
    command = ["strace", "-f", "-y", "-s", "65536", "-o", trace]
    if path is not None:
        command += ["-P", path]
    for expression in expressions:
        command += ["-e", expression]
    return command


# One system call. `entered` and `left` are line numbers in the trace. `path` is the path of its first argument, a
# descriptor; `data` its string arguments, joined; `result` what it returned, or None if it never returned.
Call = collections.namedtuple("Call", "name path data entered left result")

_STRING = re.compile(r'"((?:[^"\\]|\\.)*)"(\.\.\.)?')


def _make_call(name, arguments, entered, left):
    path = re.match(r"\d+<(.*?)>", arguments)
    data = b""
    for text, cut in _STRING.findall(arguments):
        assert not cut, "strace has cut a string"
        data += codecs.decode(text, "unicode_escape").encode("latin-1")
    result = re.search(r"\) += (-?\d+)[^=]*$", arguments)
    return Call(name, path.group(1) if path else "", data, entered, left, int(result.group(1)) if result else None)


def read_calls(trace):
    """The calls in a trace of all threads, in the order in which they were entered."""
    calls = []
    under_way = {}  # thread -> (name, the arguments so far, its line in the trace)
    for place, line in enumerate(trace.splitlines()):
        thread, _, rest = line.partition(" ")
        rest = rest.strip()
        resumed = re.match(r"<\.\.\. (\w+) resumed>(.*)", rest)
        begun = re.match(r"(\w+)\((.*)", rest)
        if resumed and thread in under_way:
            name, arguments, entered = under_way.pop(thread)
            calls.append(_make_call(name, arguments + resumed.group(2), entered, place))
        elif begun and rest.endswith("<unfinished ...>"):
            under_way[thread] = (begun.group(1), begun.group(2)[:-len("<unfinished ...>")], place)
        elif begun:
            calls.append(_make_call(begun.group(1), begun.group(2), place, place))
    for name, arguments, entered in under_way.values():
        calls.append(_make_call(name, arguments, entered, None))
    return sorted(calls, key=lambda call: call.entered)


# A frame of an HTTP/2 conversation. `place` is the line of the trace at which it was complete (received) or began to be
# sent.
Frame = collections.namedtuple("Frame", "socket kind flags stream payload place")

DATA, HEADERS = 0, 1
END_STREAM = 1
_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def read_frames(calls, name):
    """The frames that a node received (`name` recvfrom) or sent (sendto), in order."""
    frames = []
    waiting = collections.defaultdict(bytes)  # socket -> bytes that are not a whole frame yet
    begun = {}  # socket -> the line of the trace of the first of these bytes
    for call in calls:
        if call.name != name or call.result is None or call.result <= 0:
            continue
        # A call may send less than it was asked to; the rest is sent by a later call.
        place = call.left if name == "recvfrom" else call.entered
        begun.setdefault(call.path, place)
        buffer = waiting[call.path] + call.data[:call.result]
        if buffer.startswith(_PREFACE):
            buffer = buffer[len(_PREFACE):]
        while len(buffer) >= 9 and len(buffer) >= 9 + int.from_bytes(buffer[:3], "big"):
            size = 9 + int.from_bytes(buffer[:3], "big")
            stream = int.from_bytes(buffer[5:9], "big") & 0x7fffffff
            at = place if name == "recvfrom" else begun[call.path]
            frames.append(Frame(call.path, buffer[3], buffer[4], stream, buffer[9:size], at))
            buffer = buffer[size:]
            begun[call.path] = place
        waiting[call.path] = buffer
        if not buffer:
            del begun[call.path]
    return frames
