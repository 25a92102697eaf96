"""The clocks behind all time limits. They keep running while a program's tests patch `time`, as freezegun does."""

import asyncio
import functools
import sys
import time
from collections.abc import Callable

# `now` is monotonic, and `wall` is the wall clock. They are wrapped because freezegun also replaces each module's own
# references to the functions of `time`.
now: Callable[[], float]
wall: Callable[[], float]
if sys.platform == "linux":
    # These also work if the SDK is imported while the clock is frozen.
    now = functools.partial(time.clock_gettime, time.CLOCK_MONOTONIC)
    wall = functools.partial(time.clock_gettime, time.CLOCK_REALTIME)
else:
    now, wall = functools.partial(time.monotonic), functools.partial(time.time)

FROZEN_LOOP = "the event loop's clock is frozen, so the call cannot be retried; give freezegun real_asyncio=True"


def grpc_timeout(timeout: float) -> float:
    """gRPC adds a timeout to `time.time()`, which may be patched, and compares the sum with the real wall clock."""
    return timeout + wall() - time.time()


def loop_is_frozen() -> bool:
    """Whether the running event loop reads a patched clock that stands still, so that its timers never fire."""
    reading = asyncio.get_running_loop().time()
    return reading == time.monotonic() and abs(reading - now()) > 1
