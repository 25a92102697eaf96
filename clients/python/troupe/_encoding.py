"""Conversions from arguments to the fields of requests."""

import json
import math
from typing import Any

from .errors import InvalidArgumentError

Data = bytes | str


def to_bytes(data: Data) -> bytes:
    return data.encode() if isinstance(data, str) else data


def to_json(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False, allow_nan=False)


def to_millis(seconds: float | None) -> int:
    """Rounds up, because 0 means "never" or "the default" in requests."""
    if seconds is None:
        return 0
    if not 0 < seconds < 1e15:
        raise InvalidArgumentError(f"a duration must be a positive number of seconds, not {seconds}")
    return max(1, math.ceil(round(seconds * 1000, 3)))
