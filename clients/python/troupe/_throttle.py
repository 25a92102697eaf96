"""ctx.throttle: asks a rate limiter in the cluster whether a turn may go on."""

import asyncio
import numbers
import re
from collections.abc import Callable, Coroutine
from typing import Any

from ._connection import Connection, Rpc
from ._encoding import BadValueError, to_text
from ._proto import host_pb2
from ._proto import virtual_pb2 as pb
from .errors import DeadlineExceededError, OverloadedError, RetryLaterError, UnavailableError

_THROTTLE = Rpc("/troupe.actor.v1.VirtualActorService/Throttle", pb.ThrottleResponse)

_MIN_RATE, _MAX_RATE = 0.0001, 100_000
_MAX_NAME_BYTES = 256
_OUTAGE_PAUSE = 1.0

# Takes the request and a timeout.
Limiter = Callable[[pb.ThrottleRequest, float], Coroutine[Any, Any, pb.ThrottleResponse]]


class ThrottledError(RetryLaterError):
    """Ends the turn of a queued message. The node keeps `booking`, its position among those that wait."""

    def __init__(self, delay: float, message: str, booking: bytes) -> None:
        super().__init__(delay, message)
        self.booking = booking


def new_request(name: str, per_second: float, turn: host_pb2.Invocation.Turn) -> pb.ThrottleRequest:
    if not 1 <= len(to_text(name, "name").encode()) <= _MAX_NAME_BYTES or re.search(r"[\0-\x1f\x7f]", name):
        rule = f"1 to {_MAX_NAME_BYTES} bytes of UTF-8 and no control characters"
        raise BadValueError(f"the name of a rate limit must have {rule}, not {name!r:.60}")
    is_number = isinstance(per_second, numbers.Real) and not isinstance(per_second, bool)
    if not is_number or not _MIN_RATE <= per_second <= _MAX_RATE:
        raise BadValueError(f"per_second must be a number from {_MIN_RATE} to {_MAX_RATE:,}, not {per_second!r:.40}")
    booking = turn.booking if turn.HasField("booking") else None
    return pb.ThrottleRequest(limiter=name, per_second=float(per_second), booking=booking)


async def ask_node(connection: Connection, request: pb.ThrottleRequest, timeout: float) -> pb.ThrottleResponse:
    return await connection.call(_THROTTLE, request, timeout)


async def acquire(limiter: Limiter, request: pb.ThrottleRequest, timeout: float) -> None:
    """Returns when the turn may go on."""
    can_wait, limit = request.HasField("booking"), f'the rate limit "{request.limiter}"'
    try:
        response = await limiter(request, timeout)
    except (UnavailableError, DeadlineExceededError, OverloadedError) as error:
        if not can_wait:
            raise
        # The job has not begun, so an outage of its limiter must not use up its attempts.
        raise ThrottledError(_OUTAGE_PAUSE, f"cannot reach {limit}: {error}", request.booking) from None
    if response.granted:
        await asyncio.sleep(response.wait_ms / 1000)
    elif can_wait:
        raise ThrottledError(response.wait_ms / 1000, f"waiting for {limit}", response.booking)
    else:
        raise OverloadedError(f"{limit} is reached, and only a queued message can wait; retry in {response.wait_ms} ms")
