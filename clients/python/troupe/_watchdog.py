"""Tells a call that waits for a locked key from one whose node is frozen or cut off, by the nodes' health checks."""

import asyncio
import contextlib
import dataclasses
import math
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from ._channel import StatusError
from .errors import ClosedError, Code, TroupeError

_TICK = 0.1
_PROBE_INTERVAL = 0.25
# Another node counts as an alternative for this long after it has said that it serves.
_FRESH = 1.0


@dataclasses.dataclass
class _Health:
    serving: bool = False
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

    async def guard(self, node: int, patience: float, call: Awaitable[bytes]) -> bytes:
        """Cancels the call if its node is silent for `patience`, or does not serve while another one does."""
        loop, started = asyncio.get_running_loop(), time.monotonic()
        timer: asyncio.TimerHandle

        def check() -> None:
            nonlocal timer
            if self._should_leave(node, started, patience):
                limit.reschedule(loop.time())
            else:
                timer = loop.call_later(_TICK, check)

        timer = loop.call_later(patience / 3, check)
        try:
            async with asyncio.timeout(None) as limit:
                return await call
        except TimeoutError:
            raise StatusError(Code.DEADLINE_EXCEEDED, "the node is silent, or cut off from its cluster") from None
        finally:
            timer.cancel()

    def _should_leave(self, node: int, started: float, patience: float) -> bool:
        now, own = time.monotonic(), self._latest(node)
        if now - max(started, own.answered) >= patience:
            return True
        if own.serving or own.answered < started:
            return False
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
        try:
            health.serving = await self._serves(node)
            health.answered = time.monotonic()
            health.alternative_until = health.answered + _FRESH if health.serving else -math.inf
        except (StatusError, TroupeError) as error:
            # Release 0.4 and older cannot tell. Such a node is an alternative, but the limit on silence applies to it.
            if error.code == Code.NOT_FOUND:
                health.alternative_until = time.monotonic() + _FRESH
        health.next_probe = time.monotonic() + _PROBE_INTERVAL
