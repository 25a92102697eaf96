"""The durations that a test gives to the kit."""

import datetime
import math

from .._encoding import BadValueError

Duration = float | datetime.timedelta


def to_seconds(duration: Duration, field: str) -> float:
    seconds = duration.total_seconds() if isinstance(duration, datetime.timedelta) else duration
    if not isinstance(seconds, int | float) or not 0 <= seconds < math.inf:
        raise BadValueError(f"{field} must be seconds or a timedelta, finite and not negative, not {duration!r}")
    return seconds
