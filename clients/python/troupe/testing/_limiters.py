"""A model of a node's rate limiters. Times are milliseconds on the kit's clock."""

import collections
import math
import struct

from .._proto import virtual_pb2 as pb

_MAX_SLEEP = 100
_MAX_LATENESS = 200
_MAX_UNUSED = 5000
_MAX_WAIT = 3600_000
_TIME = struct.Struct("d")


class Limiters:
    def __init__(self, start: int) -> None:
        # Times count from here, because a float since 1970 could not add up short intervals exactly enough.
        self._start = start
        self._next_free: dict[str, float] = {}
        # For each limiter: the booked times that their holders have yet to use, in ascending order.
        self._bookings: dict[str, dict[float, None]] = collections.defaultdict(dict)

    def throttle(self, request: pb.ThrottleRequest, now: int) -> pb.ThrottleResponse:
        """No time passes within a turn. So a queued message makes even a short wait between turns, and an ask none."""
        now -= self._start
        bookings = self._bookings[request.limiter]
        # The holders may be gone, like the steps that a cancellation has withdrawn. The others will book again.
        if now - next(iter(bookings), now) > _MAX_UNUSED:
            bookings.clear()
            del self._next_free[request.limiter]
        booked: float | None = _TIME.unpack(request.booking)[0] if request.booking else None
        # Bookings that were missed together must not start together.
        if booked is None or booked not in bookings or now - booked > _MAX_LATENESS:
            if booked is not None:
                bookings.pop(booked, None)
            booked = max(now, self._next_free.get(request.limiter, now))
            if not request.HasField("booking") and booked - now > _MAX_SLEEP:
                return pb.ThrottleResponse(wait_ms=_wait(booked, now))
            self._next_free[request.limiter] = booked + 1000 / request.per_second
        if not request.HasField("booking") or _wait(booked, now) <= 0:
            bookings.pop(booked, None)
            return pb.ThrottleResponse(granted=True)
        bookings[booked] = None
        return pb.ThrottleResponse(wait_ms=_wait(booked, now), booking=_TIME.pack(booked))


def _wait(until: float, now: int) -> int:
    return min(math.ceil(round(until - now, 3)), _MAX_WAIT)
