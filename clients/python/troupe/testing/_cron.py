"""A node's cron schedules. The library cronsim follows the same calendar, but has another syntax."""

import datetime
import functools
import re
import zoneinfo

from .._encoding import to_time

_NICKNAMES = {
    "@YEARLY": "0 0 1 1 *",
    "@ANNUALLY": "0 0 1 1 *",
    "@MONTHLY": "0 0 1 * *",
    "@WEEKLY": "0 0 * * 0",
    "@DAILY": "0 0 * * *",
    "@MIDNIGHT": "0 0 * * *",
    "@HOURLY": "0 * * * *",
}
_ITEM = re.compile(r"(?:\*|([0-9]+|[A-Z]{3})(?:-([0-9]+|[A-Z]{3}))?)(/[0-9]+)?")
_MAX_BYTES = 256
# ZoneInfo also takes zones with leap seconds, and ignores case if the file system does.
_zone_names = functools.cache(zoneinfo.available_timezones)


def _is_sunday(value: str, *numbers: str) -> bool:
    return value == "SUN" or value.lstrip("0") in numbers


def _item(text: str, is_weekday: bool) -> str:
    if not (match := _ITEM.fullmatch(text)):
        raise ValueError(f"{text!r} is not a star, value or range, with an optional step")
    first, last, step = match.groups(default="")
    if is_weekday and first and step and not last:
        return f"{0 if _is_sunday(first, '7') else first}-6{step}"
    if is_weekday and last and _is_sunday(last, "") and not _is_sunday(first, ""):
        return f"{first}-7{step}"
    return text


def _zone(name: str) -> datetime.tzinfo:
    if name in ("", "UTC"):
        return datetime.UTC
    if name == "localtime":
        raise ValueError('"localtime" may differ between nodes: name the time zone')
    if (key := name.removeprefix("posix/")) not in _zone_names():
        raise ValueError(f"no time zone {name!r:.70}")
    return zoneinfo.ZoneInfo(key)


def next_tick(schedule: str, zone: str, after: int) -> int:
    """In milliseconds since 1970. Raises ValueError for a schedule or zone that a node refuses."""
    try:
        import cronsim  # type: ignore[import-not-found, unused-ignore]
    except ImportError:
        raise ImportError("LocalKit needs cronsim for cron reminders: pip install 'troupe-client[testing]'") from None
    text = schedule.upper().strip(" \t")
    fields = re.split(r"[ \t]+", _NICKNAMES.get(text, text))
    if len(fields) != 5 or len(schedule) > _MAX_BYTES or not schedule.isascii():
        raise ValueError(
            f"a schedule has five fields and up to {_MAX_BYTES} bytes, or is one of {', '.join(_NICKNAMES)}"
        )
    expression = " ".join(",".join(_item(each, i == 4) for each in field.split(",")) for i, field in enumerate(fields))
    try:
        ticks = cronsim.CronSim(expression, to_time(after).astimezone(_zone(zone)))
    except cronsim.CronSimError as error:
        raise ValueError(f"{schedule!r}: {error}") from None
    # In an hour that the clock shows twice, the first ticks may be in the past.
    for tick in ticks:
        if (millis := int(tick.timestamp()) * 1000) > after:
            return millis
    raise ValueError(f"{schedule!r} has no tick within 50 years")
