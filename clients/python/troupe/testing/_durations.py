"""The durations that a test gives to the kit."""

import math

from .. import _encoding
from .._encoding import BadValueError, Duration


def to_seconds(duration: Duration, field: str) -> float:
    seconds = _encoding.to_seconds(duration, field)
    if seconds is None or not 0 <= seconds < math.inf:
        raise BadValueError(f"{field} must be seconds or a timedelta, finite and not negative, not {duration!r}")
    return seconds
