"""The types that JSON holds as strings."""

import base64
import dataclasses
import datetime
import decimal
import re
import uuid
import zoneinfo
from collections.abc import Callable
from typing import Any

from ._encoding import Unfit


@dataclasses.dataclass(frozen=True)
class TextForm:
    example: str
    # Python's parsers accept more, which would make unions ambiguous. Only Decimal and bytes have texts in common.
    pattern: str
    write: Callable[[Any], str]
    read: Callable[[str], Any]


def _write_datetime(value: datetime.datetime) -> str:
    text = datetime.datetime.isoformat(value)
    if value.fold and value.tzinfo is None:
        raise Unfit("is in a repeated hour (fold=1), which needs a time zone; use astimezone(datetime.UTC)")
    # In the hour of a clock change, a time equals only those of its own zone. RFC 9557 adds the zone's name.
    if value.replace(fold=0).utcoffset() != value.replace(fold=1).utcoffset():
        if not isinstance(value.tzinfo, zoneinfo.ZoneInfo):
            raise Unfit("is in the hour of a clock change; use a ZoneInfo, or astimezone(datetime.UTC)")
        return f"{text}[{value.tzinfo.key}]"
    return text


def truncate_to_microseconds(text: str) -> str:
    return re.sub(r"(?<=\.\d{6})\d+", "", text)


def _read_datetime(text: str) -> datetime.datetime:
    if re.search(r"\.\d{6}0*[1-9]", text):
        raise ValueError("it is more precise than microseconds")
    text, _, zone = text.removesuffix("]").partition("[")
    value = datetime.datetime.fromisoformat(text)
    if not zone:
        return value
    in_zone = (value.replace(tzinfo=zoneinfo.ZoneInfo(zone), fold=fold) for fold in (0, 1))
    # If the zone's rules have changed, the instant counts.
    return next((each for each in in_zone if each.utcoffset() == value.utcoffset()), value)


def _write_decimal(value: decimal.Decimal) -> str:
    if value.is_nan():
        raise Unfit("is NaN, which equals nothing; use None")
    return str(value)


# A datetime is also a date, so it comes first.
TEXT_FORMS: dict[type, TextForm] = {
    datetime.datetime: TextForm(
        "2030-01-31T12:00:00+00:00",
        r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?((Z|[+-][\d:.]+)(\[[\w/+-]{1,64}\])?)?",
        _write_datetime,
        _read_datetime,
    ),
    datetime.date: TextForm("2030-01-31", r"\d{4}-\d\d-\d\d", datetime.date.isoformat, datetime.date.fromisoformat),
    uuid.UUID: TextForm(str(uuid.UUID(int=0)), r"(?i)[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}", str, uuid.UUID),
    decimal.Decimal: TextForm("19.90", r"-?(\d+(\.\d+)?([eE][+-]?\d+)?|Infinity)", _write_decimal, decimal.Decimal),
    bytes: TextForm(
        "YmFzZTY0",
        r"[A-Za-z\d+/]*={0,2}",
        lambda value: base64.b64encode(value).decode(),
        lambda text: base64.b64decode(text, validate=True),
    ),
}


def text_type(value: Any) -> type | None:
    return next((cls for cls in TEXT_FORMS if isinstance(value, cls)), None)
