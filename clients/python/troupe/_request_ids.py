"""The IDs by which the cluster tells a retry from a new write.

A copy of the process, as from a snapshot, has the same client ID and counters. So each write also has a nonce, which a
node compares. `Attempts` has the rule for a write whose ID is refused.
"""

import os
from collections.abc import Callable
from typing import Any, Self

_MAX_UNACKED = 1024


class _Series:
    """The writes under one client ID."""

    def __init__(self) -> None:
        self.client = os.urandom(16)
        self.process = os.getpid()
        self.sequence = 0
        # A dict keeps the order of insertion, so its first key is the oldest.
        self.unacked: dict[int, None] = {}
        self.abandoned = False


class RequestIds:
    """Numbers a client's writes, and tells the cluster which results it may forget."""

    def __init__(self) -> None:
        # Drawn at the first write, so that copies of a client which has not written share nothing.
        self._series: _Series | None = None

    def assign(self, request_id: Any, on_renewal: Callable[[], None] | None = None) -> "WriteId":
        """Fills in a RequestId or CallId, which may be retried until the `with` block of the result ends.

        `on_renewal` may change the rest of the request when that gets a new ID.
        """
        return WriteId(self, request_id, on_renewal)

    def _fill(self, request_id: Any) -> tuple[_Series, int]:
        series = self._series
        if (
            series is None
            or series.abandoned
            or series.process != os.getpid()
            # With a new client ID, one slow call does not hold up those that are beyond the window.
            or (series.unacked and series.sequence + 1 - next(iter(series.unacked)) >= _MAX_UNACKED)
        ):
            series = self._series = _Series()
        series.sequence = sequence = series.sequence + 1
        series.unacked[sequence] = None
        request_id.client, request_id.sequence = series.client, sequence
        request_id.first_unacked = next(iter(series.unacked))
        # A copy of the process would repeat the numbers of a generator or a buffer.
        request_id.nonce = int.from_bytes(os.urandom(8))
        return series, sequence


class WriteId:
    """The ID of one write, in the field of its request."""

    # Whether the write may be sent under a new ID even if it has taken effect.
    is_repeatable = False

    def __init__(self, ids: RequestIds, field: Any, on_renewal: Callable[[], None] | None) -> None:
        self._ids, self._field, self._on_renewal = ids, field, on_renewal
        self._series, self._sequence = ids._fill(field)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        del self._series.unacked[self._sequence]

    def abandon(self) -> None:
        """Later writes get another client ID. They share that, however many writes abandon this one."""
        self._series.abandoned = True

    def renew(self) -> None:
        """Makes the request a new write, under another client ID."""
        self.abandon()
        self._series, self._sequence = self._ids._fill(self._field)
        if self._on_renewal:
            self._on_renewal()
