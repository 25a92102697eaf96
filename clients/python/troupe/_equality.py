"""Finds the field in which a value differs from what is read back. Errors omit the values, which may be secret."""

import dataclasses
import datetime
import sys
from typing import Any

from ._encoding import Unfit

_CAUSES = "a validator or constructor changes it, it is secret, private or excluded, or its type is ambiguous in JSON"


def is_model(cls: Any) -> bool:
    """Whether it is a model of Pydantic 2. A program that has one has imported Pydantic."""
    base = getattr(sys.modules.get("pydantic.main"), "BaseModel", ())
    return isinstance(cls, type) and issubclass(cls, base) and hasattr(base, "model_validate")


def _parts(value: Any) -> dict[Any, Any] | None:
    if isinstance(value, dict):
        return value
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    if is_model(type(value)):
        fields = {name: item for name, item in vars(value).items() if name in type(value).model_fields}
        return fields | (value.model_extra or {}) | (value.__pydantic_private__ or {})
    if dataclasses.is_dataclass(value):
        return {each.name: getattr(value, each.name) for each in dataclasses.fields(value)}
    return None


def require_equal(written: Any, read: Any) -> None:
    """Raises Unfit. It compares field by field, since a class's own __eq__ may skip some."""
    if written is read:
        return
    before, after = _parts(written), _parts(read)
    same_class = isinstance(written, type(read)) if type(read) in (dict, list, tuple) else type(written) is type(read)
    if before is not None and after is not None and same_class and before.keys() == after.keys():
        for key, item in before.items():
            try:
                require_equal(item, after[key])
            except Unfit as unfit:
                unfit.steps.append((written, key))
                raise
    elif before is not None or written != read:
        if not same_class and read is not None:
            raise Unfit(f"is of type {type(written).__name__}, but would read back as {type(read).__name__}")
        names = [key for key in (before or {}).keys() - (after or {}).keys() if isinstance(key, str)]
        lost = f" ({min(names)!r:.40} is lost)" if names and same_class else ""
        raise Unfit(f"would not read back as it was written{lost}: {_CAUSES}")
    elif isinstance(written, datetime.datetime) and written.tzinfo is None and written.fold != read.fold:
        raise Unfit("would lose its fold; use astimezone(datetime.UTC)")
