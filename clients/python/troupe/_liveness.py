"""Tells a frozen node from a slow link, by the bytes that move.

gRPC's keepalive counts only the reply to its ping, which on a slow link is queued behind large messages. So the pings
only provoke traffic, and a connection is broken when calls wait and no byte has moved for 4 s.
"""

import asyncio
import collections
from collections.abc import Awaitable, Callable
from typing import Any

from . import _sockets
from ._tunnel import Tunnel

# Silence is counted in ticks, so that a blocked event loop or a paused process does not blame the node.
_TICK = 0.25
_TICKS_UNTIL_PROBE = 7
_MAX_SILENT_TICKS = 15
# gRPC may also reconnect by itself, while a stream keeps the old connection open.
_TICKS_BETWEEN_SEARCHES = 40
# Pings and heartbeats have far fewer in _MAX_SILENT_TICKS.
_MIN_TRANSFER_BYTES = 2048
# An allowance for the headers and frames around a message.
_MESSAGE_OVERHEAD = 256


class Liveness:
    """Watches the connections of one channel. `probe` provokes a reply on the newest, which has no pings if idle."""

    def __init__(self, probe: Callable[[], object], tunnel: Tunnel | None) -> None:
        self.mark = next(_sockets.marks)
        self.sees_bytes = _sockets.SUPPORTED or tunnel is not None
        self._sockets = tunnel or _sockets.Marked(self.mark)
        self._probe = probe
        self._waiting = 0
        self._timer: asyncio.TimerHandle | None = None
        self._ticks_until_search = 0
        # By descriptor: its last counts, and its silent ticks.
        self._connections: dict[int, tuple[_sockets.ByteCounts, int]] = {}
        # The bytes that have moved on the sockets, and those of complete responses: in all, and at the last ticks.
        self._moved = self._delivered = 0
        self._history = collections.deque([(0, 0)], maxlen=_MAX_SILENT_TICKS + 1)

    def note_reconnect(self) -> None:
        self._ticks_until_search = 0

    def is_quiet(self) -> bool:
        """Whether it is certain that only pings and heartbeats have moved of late."""
        return self.sees_bytes and self._moved - self._history[0][0] < _MIN_TRANSFER_BYTES

    def has_partial_message(self) -> bool:
        """Whether more has moved of late than the complete responses explain."""
        moved, delivered = self._history[0]
        return self._moved - moved >= self._delivered - delivered + _MIN_TRANSFER_BYTES

    def silence(self) -> float:
        """The time for which calls have waited while no byte has moved on any connection."""
        return _TICK * min((silent for _, silent in self._connections.values()), default=0)

    async def wait_for(self, pending: Awaitable[Any]) -> Any:
        self._waiting += 1
        if self._timer is None and self.sees_bytes:
            self._timer = asyncio.get_running_loop().call_later(_TICK, self._tick)
        try:
            response = await pending
        finally:
            self._waiting -= 1
        if response:
            self._delivered += len(response) + _MESSAGE_OVERHEAD
        return response

    def _tick(self) -> None:
        self._timer = None
        if not self._waiting:
            return
        self._timer = asyncio.get_running_loop().call_later(_TICK, self._tick)
        self._ticks_until_search -= 1
        if self._ticks_until_search <= 0 or not self._connections:
            self._ticks_until_search = _TICKS_BETWEEN_SEARCHES
            for fd in self._sockets.find():
                self._connections.setdefault(fd, (_sockets.ByteCounts(0, 0, 0), 0))
        for fd in list(self._connections):
            self._check(fd)
        self._history.append((self._moved, self._delivered))

    def _check(self, fd: int) -> None:
        before, silent = self._connections.pop(fd)
        if (counts := self._sockets.measure(fd)) is None:
            self.note_reconnect()
            return
        # The counts fall if a new socket has taken over the descriptor.
        moved = abs(counts.received - before.received)
        # The kernel of a frozen node acknowledges small requests too, so only an upload with a backlog counts.
        if before.unsent:
            moved += abs(counts.acknowledged - before.acknowledged)
        self._moved += moved
        # gRPC limits the handshake.
        silent = 0 if moved or not counts.received else silent + 1
        if silent >= _MAX_SILENT_TICKS:
            self._sockets.disconnect(fd)
            return
        self._connections[fd] = counts, silent
        if silent == _TICKS_UNTIL_PROBE:
            self._probe()
