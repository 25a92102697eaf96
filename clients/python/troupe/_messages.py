"""Arguments and replies, whose sender does not know the annotations of their receiver.

The receiver's annotation gives a value its type. But inboxes, reminders and dead letters may hold messages that the
SDKs of releases 0.5 to 0.7 have written. There, the string of a value such as Decimal("1.5") is followed by a label:
whitespace that names its type. Such a value is still read with that type.
"""

import datetime
import decimal
import enum
import json
import re
import uuid
from collections.abc import Callable
from typing import Any

from ._encoding import BadValueError, Unfit, from_json, to_json
from ._shapes import converted, is_typed, member, rekeyed, shape_of
from ._text_forms import text_type

# A label is this many spaces between two tabs.
_SPACES: dict[type, int] = {datetime.datetime: 1, datetime.date: 2, uuid.UUID: 3, decimal.Decimal: 4, bytes: 5}
_SHAPES = {" " * count: shape_of(cls) for cls, count in _SPACES.items()}
# JSON has no raw tab inside a string, so this quote ends one.
_LABEL = re.compile(r'"\t( {1,5})\t')
# `json` does not report whitespace. On the way through it, the spaces are inside the string, behind this.
_SEPARATOR = f"<{uuid.uuid4()}>"


def _mapped(convert: Callable[[Any], Any], value: Any) -> Any:
    """Converts the keys and the leaves."""

    def key_of(key: Any) -> Any:
        return convert(key) if text_type(key) or isinstance(key, str | enum.Enum) else key

    def walk(value: Any) -> Any:
        if isinstance(value, dict):
            return rekeyed(key_of, {key: member(walk, value, key, item) for key, item in value.items()})
        if isinstance(value, list | tuple):
            return [member(walk, value, i, item) for i, item in enumerate(value)]
        return convert(value)

    return walk(value)


def _dumped(value: Any) -> Any:
    if not is_typed(value) and not isinstance(value, enum.Enum):
        return value
    cls: Any = text_type(value) or type(value)
    try:
        shape = shape_of(cls)
    except TypeError as error:
        raise Unfit(f"cannot be encoded: {error}") from None
    return shape.dump(value)


def plain(value: Any) -> Any:
    """The JSON value that a reader in another language sees."""
    return _mapped(_dumped, value)


def _restored(value: Any) -> Any:
    if not isinstance(value, str) or _SEPARATOR not in value:
        return value
    text, _, spaces = value.partition(_SEPARATOR)
    return _SHAPES[spaces].load(text)


def to_message(value: Any, field: str) -> str:
    """Like `to_json`, but an argument or a reply may also contain typed values and enums."""
    try:
        return to_json(value, field)
    except BadValueError:
        return to_json(converted(plain, value, field), field)


def with_text_types(value: Any, field: str) -> Any:
    """Like `plain`, but a value such as a Decimal keeps its type, so that a field of another type refuses it."""

    def convert(leaf: Any) -> Any:
        return leaf if text_type(leaf) else _dumped(leaf)

    to_message(value, field)  # It refuses what JSON cannot hold.
    return converted(lambda each: _mapped(convert, each), value, field)


def to_argument(value: Any, field: str = "argument") -> str:
    """`...` stands for none."""
    return "" if value is ... else to_message(value, field)


def from_message(text: str, field: str, *, strict: bool = True) -> Any:
    """Unless `strict`, it accepts and raises what `json` does."""
    text, labels = _LABEL.subn(rf'{_SEPARATOR}\1"', text)
    value = from_json(text, field) if strict else json.loads(text)
    return converted(lambda each: _mapped(_restored, each), value, field) if labels else value
