"""One timed run of a Python driver, in the protocol of bench/kv/client_driver.h."""

import time
from collections.abc import Iterator


class TimedRun:
    def __init__(self, seconds: float) -> None:
        self._begin = time.monotonic()
        self._end = self._begin + seconds
        self._latencies: list[float] = []

    def calls(self) -> Iterator[None]:
        """Times the body of one caller's loop, until the run is over."""
        while (sent := time.monotonic()) < self._end:
            yield
            self._latencies.append(time.monotonic() - sent)

    def report(self) -> None:
        elapsed = time.monotonic() - self._begin
        latencies = sorted(self._latencies)
        p50, p99 = (round(latencies[int(len(latencies) * quantile)] * 1e9) for quantile in (0.5, 0.99))
        print(len(latencies), elapsed, p50, p99, flush=True)
