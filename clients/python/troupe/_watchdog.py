"""Tells a slow call from one whose node is cut off or out of reach, by the nodes' health checks.

An unanswered check proves nothing, since it may be queued behind a large value. The channel detects a frozen node, but
too late for a call with a short timeout. Such a call also leaves a connection on which no byte moves.
"""

import asyncio
import contextlib
import dataclasses
import math
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, TypeVar

from . import _clock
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


@dataclasses.dataclass(eq=False, slots=True)
class _Call:
    started: float
    slow_from: float
    patience: float
    # Cancels the call when it expires.
    limit: asyncio.Timeout


class Watchdog:
    """All calls share one timer and the probes, so a waiting call costs no work of its own.

    `serves` asks one node, and raises if that does not answer. `silence` gives the time for which no byte has moved on
    the connection to a node.
    """

    def __init__(
        self,
        nodes: int,
        serves: Callable[[int], Awaitable[bool]],
        silence: Callable[[int], Awaitable[float]],
        spawn: Callable[[Coroutine[Any, Any, None]], object],
    ) -> None:
        self._health = [_Health() for _ in range(nodes)]
        # For each node, the oldest first.
        self._calls: list[dict[_Call, None]] = [{} for _ in range(nodes)]
        self._serves = serves
        self._silence = silence
        self._spawn = spawn
        self._is_ticking = False

    def note_reconnect(self, node: int, began: float) -> None:
        self._health[node].reconnected = began

    async def guard(self, node: int, grace: float, work: Awaitable[R], patience: float = math.inf) -> R:
        """After `grace` seconds, cancels `work` if another node serves while its own does not.

        A node whose connection has been silent for `patience` seconds does not serve.
        """
        now = _clock.now()
        call = _Call(now, now + grace, patience, asyncio.timeout(None))
        self._calls[node][call] = None
        self._keep_ticking()
        try:
            async with call.limit:
                return await work
        except TimeoutError:
            raise StatusError(Code.DEADLINE_EXCEEDED, "the node is silent, or cut off from its cluster") from None
        finally:
            self._calls[node].pop(call, None)

    def _keep_ticking(self) -> None:
        if not self._is_ticking and any(self._calls):
            self._is_ticking = True
            asyncio.get_running_loop().call_later(_TICK, self._tick)

    def _tick(self) -> None:
        self._is_ticking = False
        self._keep_ticking()
        now = _clock.now()
        for node, calls in enumerate(self._calls):
            if any(now >= call.slow_from for call in calls):
                with contextlib.suppress(ClosedError):
                    self._spawn(self._examine(node))

    async def _examine(self, node: int) -> None:
        """Ends the slow calls that should leave the node."""
        calls = self._calls[node]
        if not calls:
            return
        silence = await self._silence(node)
        now, own = _clock.now(), self._latest(node)
        suspects = [call for call in calls if now >= call.slow_from] if self._is_suspect(node, silence) else []
        if not suspects:
            return
        others = (self._latest(each) for each in range(len(self._health)) if each != node)
        has_alternative = any(now < each.alternative_until for each in others)
        for call in suspects:
            if _should_leave(call, own, silence, has_alternative):
                del calls[call]
                call.limit.reschedule(asyncio.get_running_loop().time())

    def _is_suspect(self, node: int, silence: float) -> bool:
        """False if no call has a reason to leave, which spares a look at each of them."""
        own, oldest = self._health[node], next(iter(self._calls[node]), None)
        if oldest is None:
            return False
        if silence and own.next_probe == math.inf:
            return True
        return own.answered >= oldest.started and (not own.serving or oldest.started < own.reconnected)

    def _latest(self, node: int) -> _Health:
        """Also starts a probe, if one is due."""
        health = self._health[node]
        if _clock.now() >= health.next_probe:
            health.next_probe = math.inf
            with contextlib.suppress(ClosedError):
                self._spawn(self._probe(node))
        return health

    async def _probe(self, node: int) -> None:
        health = self._health[node]
        with contextlib.suppress(StatusError, TroupeError):
            health.serving = await self._serves(node)
            health.answered = _clock.now()
            health.alternative_until = health.answered + _FRESH if health.serving else -math.inf
        health.next_probe = _clock.now() + _PROBE_INTERVAL


def _should_leave(call: _Call, own: _Health, silence: float, has_alternative: bool) -> bool:
    if silence >= call.patience and _clock.now() >= call.started + call.patience:
        return has_alternative
    if own.answered < call.started:
        return False
    if own.serving:
        # A cut-off node makes its clients reconnect. Behind a balancer, another node then answers the probes.
        return call.started < own.reconnected < own.answered
    # If no node serves, this one's refusal is worth waiting for: it says that nothing was done.
    return has_alternative
