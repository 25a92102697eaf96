"""Channels for the child of a fork.

gRPC hangs or aborts in a child if the parent has used it: its threads are gone, and its sockets are shared. So such a
child starts a new Python process, the relay, and has that run the methods of Channel and Call. The relay exits when its
socket is closed.
"""

import asyncio
import contextlib
import itertools
import os
import pickle
import signal
import socket
import subprocess
import sys
import weakref
from collections.abc import Coroutine
from typing import Any

from . import _channel
from ._channel import Call, Channel, Metadata, Pem, Reply, StatusError
from ._fork import Owner, keep_forever, on_fork
from .errors import Code, FailedPreconditionError

# It starts faster without the rest of the package.
_PROGRAM = """
import sys, types
package = sys.modules["troupe"] = types.ModuleType("troupe")
package.__path__, sys.path[:] = sys.argv[1:2], sys.argv[2:]
from troupe._relay import main
main()
"""
_REMEDY = "make the first call after the fork, or use multiprocessing's start method 'spawn'"
# Lets gRPC's own error arrive first.
_MARGIN = 0.1
# The relay may be frozen or overloaded. It probes the node to detect congestion, but knows of a transfer at once.
_CONGESTION_CHECK_TIMEOUT = 5.0
_TRANSFER_CHECK_TIMEOUT = 0.1


def _frame(*message: object) -> bytes:
    data = pickle.dumps(message)
    return len(data).to_bytes(4) + data


async def _receive(reader: asyncio.StreamReader) -> Any:
    """Returns None at the end. Only the two processes have the socket, so its pickles are trusted."""
    try:
        return pickle.loads(await reader.readexactly(int.from_bytes(await reader.readexactly(4))))
    except (EOFError, OSError):
        return None


def _find_python() -> str:
    """A program that embeds Python, such as uWSGI, puts its own path into `sys.executable`."""
    if not getattr(sys, "frozen", False):
        if "py" in os.path.basename(sys.executable or "").lower():
            return sys.executable
        for prefix in (sys.exec_prefix, sys.base_exec_prefix):
            path = os.path.join(prefix, "bin", f"python{sys.version_info.major}.{sys.version_info.minor}")
            if os.access(path, os.X_OK):
                return path
    raise FailedPreconditionError(f"gRPC cannot be used after this fork, and no Python is there to run it; {_REMEDY}")


class _Relay:
    """The child's end. Requests are numbered, and an object in the relay has the number of the request that made it."""

    def __init__(self) -> None:
        command = [_find_python(), "-B", "-c", _PROGRAM, os.path.dirname(__file__), *map(str, sys.path)]
        ours, theirs = socket.socketpair()
        with theirs:
            try:
                process = subprocess.Popen(
                    command, stdin=theirs.fileno(), stdout=subprocess.DEVNULL, start_new_session=True
                )
            except OSError as error:
                ours.close()
                raise FailedPreconditionError(f"cannot start a process for gRPC: {error}; {_REMEDY}") from None
        self.owner = Owner()
        self._numbers = itertools.count(1)
        self._early: list[bytes] = []
        self._writer: asyncio.StreamWriter | None = None
        # Each has a caller who waits for it, which also bounds the writer's buffer.
        self._replies: dict[int, asyncio.Future[Any]] = {}
        self.task = asyncio.create_task(self._run(ours, process))

    def send(self, target: int, method: str, *arguments: object) -> int:
        number = next(self._numbers)
        if self._writer is None:
            self._early.append(_frame(number, target, method, arguments))
        elif not self._writer.is_closing():
            self._writer.write(_frame(number, target, method, arguments))
        return number

    def close_soon(self, channel: int) -> None:
        """Any thread may call this, also after a further fork or the end of the event loop."""
        if self.owner.here:
            with contextlib.suppress(RuntimeError):
                self.task.get_loop().call_soon_threadsafe(self.send, channel, "close")

    async def ask(self, target: int, method: str, *arguments: object, timeout: float | None = None) -> Any:
        if self.task.done():
            raise self._ended()
        number = self.send(target, method, *arguments)
        reply = self._replies[number] = asyncio.get_running_loop().create_future()
        try:
            async with asyncio.timeout(None if timeout is None else timeout + _MARGIN):
                result = await reply
        except TimeoutError:
            result = StatusError(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
        finally:
            del self._replies[number]
            if reply.cancelled():
                self.send(number, "abort")
        if isinstance(result, StatusError):
            raise result
        return result

    @staticmethod
    def _ended() -> StatusError:
        return StatusError(Code.UNAVAILABLE, f"the process that runs gRPC after a fork has ended; {_REMEDY}")

    async def _run(self, ours: socket.socket, process: "subprocess.Popen[bytes]") -> None:
        try:
            reader, self._writer = await asyncio.open_connection(sock=ours)
            self._writer.write(b"".join(self._early))
            self._early.clear()
            while message := await _receive(reader):
                if (reply := self._replies.get(message[0])) and not reply.done():
                    reply.set_result(message[1])
        finally:
            if self.owner.here:
                (self._writer or ours).close()
                process.kill()
                process.wait()
                for reply in self._replies.values():
                    if not reply.done():
                        reply.set_result(self._ended())


_relays: dict[asyncio.AbstractEventLoop, _Relay] = {}
on_fork(lambda: keep_forever(*_relays.values()))


class _RelayedCall(Call):
    def __init__(self, relay: _Relay, number: int) -> None:
        self._relay, self._number = relay, number

    async def read(self) -> Reply | None:
        response: Reply | None = await self._relay.ask(self._number, "read")
        return response

    async def write(self, request: bytes | None) -> bool:
        try:
            return bool(await self._relay.ask(self._number, "write", request))
        except StatusError:
            return False

    def cancel(self) -> None:
        self._relay.send(self._number, "cancel")


class RelayedChannel(Channel):
    """The channels of one event loop share a relay."""

    def __init__(self, endpoint: str, pem: Pem | None) -> None:
        loop = asyncio.get_running_loop()
        if loop not in _relays:
            _relays[loop] = _Relay()
            _relays[loop].task.add_done_callback(lambda _: _relays.pop(loop))
        self._relay = _relays[loop]
        self._number = self._relay.send(0, "Channel", endpoint, pem)
        # A program may drop a client without closing it.
        self._on_drop = weakref.finalize(self, self._relay.close_soon, self._number)
        self._on_drop.atexit = False

    async def connect(self, timeout: float) -> bool:
        return bool(await self._relay.ask(self._number, "connect", timeout, timeout=timeout))

    async def is_congested(self) -> bool:
        return await self._holds("is_congested", _CONGESTION_CHECK_TIMEOUT)

    async def is_transferring(self) -> bool:
        return await self._holds("is_transferring", _TRANSFER_CHECK_TIMEOUT)

    async def silence(self) -> float:
        try:
            return float(await self._relay.ask(self._number, "silence", timeout=_TRANSFER_CHECK_TIMEOUT))
        except StatusError:
            return 0

    async def _holds(self, predicate: str, timeout: float) -> bool:
        try:
            return bool(await self._relay.ask(self._number, predicate, timeout=timeout))
        except StatusError:
            return False

    async def call(self, path: str, request: bytes, timeout: float, metadata: Metadata) -> Reply:
        return Reply(*await self._relay.ask(self._number, "call", path, request, timeout, metadata, timeout=timeout))

    def stream(self, path: str, request: bytes | None, metadata: Metadata) -> Call:
        return _RelayedCall(self._relay, self._relay.send(self._number, "stream", path, request, metadata))

    async def close(self) -> None:
        self._on_drop.detach()
        self._relay.send(self._number, "close")


async def _serve() -> None:
    reader, writer = await asyncio.open_connection(sock=socket.socket(fileno=0))
    objects: dict[int, Any] = {0: _channel}
    tasks: dict[int, asyncio.Task[None]] = {}

    async def answer(number: int, work: Coroutine[Any, Any, object]) -> None:
        try:
            result = await work
        except StatusError as error:
            result = error
        except Exception as error:
            result = StatusError(Code.UNKNOWN, repr(error))
        finally:
            del tasks[number]
        writer.write(_frame(number, result))

    while message := await _receive(reader):
        number, target, method, arguments = message
        if method == "abort":
            if target in tasks:
                tasks[target].cancel()
        elif target not in objects:
            writer.write(_frame(number, StatusError(Code.CANCELLED, "the channel was closed")))
        else:
            receiver = objects.pop(target) if method in ("close", "cancel") else objects[target]
            result = getattr(receiver, method)(*arguments)
            if asyncio.iscoroutine(result):
                tasks[number] = asyncio.create_task(answer(number, result))
                # It starts before the next request can abort it.
                await asyncio.sleep(0)
            elif result is not None:
                objects[number] = result


def main() -> None:
    # A service manager signals all processes at once, but the child needs this one while it drains.
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    asyncio.new_event_loop().run_until_complete(_serve())
    os._exit(0)
