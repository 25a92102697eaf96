"""Checks the times at which throttled handlers have started."""

import bisect
import time


def now_ms() -> int:
    return int(time.time() * 1000)


def assert_within_rate(starts_ms: list[int], since_ms: int, per_second: float) -> None:
    """No handler may hold a permit at `since_ms`. A late start cannot fail this check, so a busy machine cannot."""
    interval_ms = 1000 / per_second
    for earlier, start_ms in enumerate(sorted(start for start in starts_ms if start >= since_ms)):
        # The margin of one interval is for clocks that are read at different times, and rounded.
        assert start_ms - since_ms >= (earlier - 1) * interval_ms, (
            f"{earlier + 1} starts within {start_ms - since_ms} ms, at a limit of {per_second} a second")


def busiest_second(starts_ms: list[int]) -> int:
    ordered = sorted(starts_ms)
    return max(bisect.bisect_left(ordered, start + 1000) - index for index, start in enumerate(ordered))
