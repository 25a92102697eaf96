"""Tells a slow call from one whose node is cut off, by the nodes' health checks.

An unanswered check proves nothing, since it may be queued behind a large value. The channel detects a frozen node.
"""

import asyncio
import contextlib
import dataclasses
import math
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, TypeVar

from ._channel import StatusError
from .errors import ClosedError, Code, TroupeError

R = TypeVar("R")

_TICK = 0.1
_PROBE_INTERVAL = 0.25
# Another node counts as an alternative for this long after it has said that it serves.
_FRESH = 1.0


@dataclasses.dataclass
class _Health:
    serving: bool = False
    reconnected: float = -math.inf
    answered: float = -math.inf
    alternative_until: float = -math.inf
    next_probe: float = -math.inf


class Watchdog:
    """All slow calls share the probes. `serves` asks one node, and raises if that does not answer."""

    def __init__(
        self, nodes: int, serves: Callable[[int], Awaitable[bool]], spawn: Callable[[Coroutine[Any, Any, None]], object]
    ) -> None:
        self._health = [_Health() for _ in range(nodes)]
        self._serves = serves
        self._spawn = spawn

    def note_reconnect(self, node: int, began: float) -> None:
        self._health[node].reconnected = began

    async def guard(self, node: int, grace: float, call: Awaitable[R]) -> R:
        """After `grace` seconds, cancels the call if its node does not serve while another one does."""
        loop, started = asyncio.get_running_loop(), time.monotonic()
        timer: asyncio.TimerHandle

        def check() -> None:
            nonlocal timer
            if self._should_leave(node, started):
                limit.reschedule(loop.time())
            else:
                timer = loop.call_later(_TICK, check)

        timer = loop.call_later(grace, check)
        try:
            async with asyncio.timeout(None) as limit:
                return await call
        except TimeoutError:
            raise StatusError(Code.DEADLINE_EXCEEDED, "the node is silent, or cut off from its cluster") from None
        finally:
            timer.cancel()

    def _should_leave(self, node: int, started: float) -> bool:
        now, own = time.monotonic(), self._latest(node)
        if own.answered < started:
            return False
        if own.serving:
            # A cut-off node makes its clients reconnect. Behind a balancer, another node then answers the probes.
            return started < own.reconnected < own.answered
        # If no node serves, this one's refusal is worth waiting for: it says that nothing was done.
        nodes = map(self._latest, range(len(self._health)))
        return any(now < each.alternative_until for each in nodes)

    def _latest(self, node: int) -> _Health:
        """Also starts a probe, if one is due."""
        health = self._health[node]
        if time.monotonic() >= health.next_probe:
            health.next_probe = math.inf
            with contextlib.suppress(ClosedError):
                self._spawn(self._probe(node))
        return health

    async def _probe(self, node: int) -> None:
        health = self._health[node]
        with contextlib.suppress(StatusError, TroupeError):
            health.serving = await self._serves(node)
            health.answered = time.monotonic()
            health.alternative_until = health.answered + _FRESH if health.serving else -math.inf
        health.next_probe = time.monotonic() + _PROBE_INTERVAL
