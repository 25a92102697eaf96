"""Conversions between values and the fields of requests. A value reads back as it was written, or is refused."""

import datetime
import json
import math
from typing import Any, SupportsFloat, overload

from .errors import InvalidArgumentError

Data = bytes | str
# A number is in seconds.
Duration = float | datetime.timedelta

_MAX_DEPTH = 512
_MAX_SHOWN_STEPS = 12
# Python neither writes nor reads integers of more than 4,300 digits.
_ANY_INTEGER = range(1 - 10**4300, 10**4300)
INTEGERS_OF_64_BITS = range(-(1 << 63), 1 << 64)

_BYTES_TYPES = (bytes, bytearray, memoryview)
_EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
_MILLISECOND = datetime.timedelta(milliseconds=1)

_ENCODER = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False, check_circular=False)


class BadValueError(InvalidArgumentError, TypeError, ValueError):
    """It is also what `json` and `protobuf` would raise."""


def to_bytes(data: Data, field: str) -> bytes:
    if isinstance(data, _BYTES_TYPES):
        return bytes(data)
    if not isinstance(data, str):
        raise BadValueError(f"{field} must be bytes or str, not {type(data).__name__}; encode it first")
    return to_text(data, field).encode()


def to_text(text: str, field: str) -> str:
    if not isinstance(text, str):
        raise BadValueError(f"{field} must be a str, not {type(text).__name__}")
    if not _is_unicode(text):
        raise BadValueError(f"{field} has a lone surrogate, which UTF-8 cannot encode")
    return text


def _is_unicode(text: str) -> bool:
    try:
        return text.isascii() or bool(text.encode())
    except UnicodeEncodeError:
        return False


class Unfit(Exception):
    def __init__(self, problem: str) -> None:
        self.problem = problem
        # The containers around the value, each with the key that leads to it, from the inside out.
        self.steps: list[tuple[object, object]] = []

    def describe(self, field: str) -> str:
        path, problem, seen = [], self.problem, set()
        for container, key in reversed(self.steps):
            if id(container) in seen:
                problem = "refers to a value that contains it"
                break
            seen.add(id(container))
            path.append(f".{key[:40]}" if isinstance(key, str) and key.isidentifier() else f"[{key!r:.40}]")
        return f"{field}{''.join(path[:_MAX_SHOWN_STEPS])}{'...' * (len(path) > _MAX_SHOWN_STEPS)} {problem}"


def _check(value: Any, depth: int, integers: range) -> None:
    if isinstance(value, str):
        if not _is_unicode(value):
            raise Unfit("has a lone surrogate, which UTF-8 cannot encode")
    elif isinstance(value, int):
        if not integers.start <= value < integers.stop:
            raise Unfit("is too large an integer; use a string")
    elif isinstance(value, float):
        if not math.isfinite(value):
            raise Unfit(f"is {value}, which JSON cannot hold")
    elif isinstance(value, dict | list | tuple):
        if depth == _MAX_DEPTH:
            raise Unfit(f"is nested more than {_MAX_DEPTH} levels deep")
        keyed = isinstance(value, dict)
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            try:
                if keyed and not isinstance(key, str):
                    raise Unfit(f"has a key of type {type(key).__name__}, but JSON has only string keys; use str(key)")
                if isinstance(key, str) and not _is_unicode(key):
                    raise Unfit("has a key with a lone surrogate, which UTF-8 cannot encode")
                _check(item, depth + 1, integers)
            except Unfit as unfit:
                unfit.steps.append((value, key))
                raise
    elif value is not None:
        raise Unfit(f"is of type {type(value).__name__}, which JSON cannot hold; convert it first")


def to_json(value: Any, field: str, integers: range = _ANY_INTEGER) -> str:
    """`field` is the value's name in errors. A tuple becomes a list."""
    try:
        _check(value, 0, integers)
    except Unfit as unfit:
        raise BadValueError(unfit.describe(field)) from None
    return _ENCODER.encode(value)


def normalize(text: str) -> str:
    """Returns JSON as `to_json` would write it."""
    return _ENCODER.encode(json.loads(text))


def _finite(text: str) -> float:
    if not math.isfinite(number := float(text)):
        raise ValueError(f"{text:.40} is not a finite number")
    return number


def _unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    members = {}
    for key, value in pairs:
        if key in members:
            raise ValueError(f"the key {key!r:.40} appears twice")
        members[key] = value
    return members


_DECODER = json.JSONDecoder(parse_float=_finite, parse_constant=_finite, object_pairs_hook=_unique)


def from_json(text: str, field: str) -> Any:
    """For JSON that another program has written."""
    try:
        return _DECODER.decode(text)
    except (ValueError, RecursionError) as error:
        raise InvalidArgumentError(f"{field} is not valid JSON: {error}") from None


@overload
def to_seconds(duration: Duration, field: str) -> float: ...
@overload
def to_seconds(duration: None, field: str) -> None: ...
def to_seconds(duration: Duration | None, field: str) -> float | None:
    if duration is None or isinstance(duration, int | float):
        return duration
    if isinstance(duration, datetime.timedelta):
        return duration.total_seconds()
    if isinstance(duration, SupportsFloat):
        return float(duration)
    raise BadValueError(f"{field} must be seconds or a timedelta, not {duration!r:.40}")


def to_time(millis: int) -> datetime.datetime:
    return _EPOCH + millis * _MILLISECOND


def to_millis(duration: Duration | None, field: str = "a duration", most: float = 1e15) -> int:
    """Rounds up, because 0 means "never" or "the default" in requests."""
    if duration is None:
        return 0
    seconds = to_seconds(duration, field)
    if not 0 < seconds <= most:
        limit = f" up to {most:,.0f}" if most < 1e15 else ""
        raise InvalidArgumentError(f"{field} must be a positive number of seconds{limit}, not {seconds}")
    return max(1, math.ceil(round(seconds * 1000, 3)))


def to_int64(number: int, field: str) -> int:
    """Checks only the range. Protobuf decides which other types count as integers."""
    if isinstance(number, int) and not -(1 << 63) <= number < 1 << 63:
        raise BadValueError(f"{field} must be from -2**63 to 2**63 - 1")
    return number


def to_count(count: int, field: str, most: int) -> int:
    if not isinstance(count, int) or not 1 <= count <= most:
        raise InvalidArgumentError(f"{field} must be a whole number from 1 to {most:,}, not {count!r}")
    return count
