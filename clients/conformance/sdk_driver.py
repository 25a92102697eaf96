"""The scenarios' side of the driver protocol, which README.md describes."""

import base64
import contextlib
import glob
import itertools
import json
import os
import queue
import signal
import subprocess
import threading

import node

# Longer than any command's own deadline, so that the SDK's error is seen rather than this timeout.
REPLY_SECONDS = node.DEADLINE + 10


def process_tree(pid):
    children = []
    for path in glob.glob(f"/proc/{pid}/task/*/children"):
        with contextlib.suppress(OSError):  # the thread has ended
            children += node.read_text(path).split()
    return [pid, *(each for child in children for each in process_tree(int(child)))]


class Fields(dict):
    """A JSON object from a driver, which may omit empty fields."""

    def __missing__(self, name):
        return None

    def bytes(self, name):
        return base64.b64decode(self.get(name, ""), validate=True)

    def int64(self, name):
        text = self.get(name, "0")
        assert isinstance(text, str), f"{name} must be a decimal string: {self}"
        return int(text)

    def list(self, name):
        return self[name] or []


class Command:
    """A command that was sent: its reply and, for a stream, its events."""

    def __init__(self, number, op):
        self.id = number
        self.op = op
        self.replies = queue.Queue()
        self.events = queue.Queue()

    def outcome(self):
        return self._next(self.replies, "reply")

    def result(self):
        reply = self.outcome()
        assert "ok" in reply, f"{self.op} failed: {reply['error']}"
        return reply["ok"] or Fields()

    def error(self):
        reply = self.outcome()
        assert "error" in reply, f"{self.op} should have failed: {reply['ok']!s:.200}"
        return reply["error"]

    def event(self):
        return self._next(self.events, "event")

    def events_until(self, is_last):
        """The events before the first for which `is_last` holds."""
        return list(itertools.takewhile(lambda event: not is_last(event), iter(self.event, None)))

    def events_so_far(self) -> list[Fields]:
        """The events that have arrived, without waiting for more."""
        events = [self.events.get() for _ in range(self.events.qsize())]
        return [event for event in events if event is not None]

    def _next(self, source, what):
        try:
            item = source.get(timeout=REPLY_SECONDS)
        except queue.Empty:
            raise AssertionError(f"{self.op}: no {what} within {REPLY_SECONDS:g} s") from None
        assert item is not None, f"{self.op}: the driver has ended, or printed a line that is not in the protocol"
        return item


class Driver:
    """A driver process. Arguments of type bytes are sent as base64."""

    def __init__(self, command, log, **environment):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                                        env=node.clean_environment(**environment))
        self._commands = {}
        self._sending = threading.Lock()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def send(self, op, **arguments):
        with self._sending:
            command = Command(len(self._commands) + 1, op)
            self._commands[command.id] = command
            line = {"id": command.id, "op": op, "timeout_ms": int(node.DEADLINE * 1000), **arguments}
            text = json.dumps(line, default=lambda data: base64.b64encode(data).decode())
            self.process.stdin.write(text.encode() + b"\n")
            self.process.stdin.flush()
        return command

    def call(self, op, **arguments):
        return self.send(op, **arguments).result()

    def running(self):
        return self.process.poll() is None

    def send_signal(self, number):
        """Signals the driver and the processes that it has started, such as a browser."""
        for pid in process_tree(self.process.pid) if self.running() else []:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def kill(self):
        self.send_signal(signal.SIGKILL)
        self.process.wait()

    def wait(self) -> None:
        """Waits until the driver has ended, and all its output has been read."""
        self._reader.join()
        self.process.wait()

    def _read(self):
        try:
            for line in self.process.stdout:
                if not line.endswith(b"\n"):  # it was killed while it wrote
                    break
                message = json.loads(line, object_hook=Fields)
                if "event" in message:
                    self._commands[message["stream"]].events.put(message["event"])
                else:
                    self._commands[message["id"]].replies.put(message)
        finally:
            for command in list(self._commands.values()):
                command.replies.put(None)
                command.events.put(None)
