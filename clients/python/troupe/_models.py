"""Pydantic models. This module is imported only once a program uses one.

A model has the JSON of a dataclass with the same fields, and is built by its validators. Its own JSON is meant for
output: it cannot hold arbitrary bytes, may use names that the model does not read, and drops unknown fields.
"""

import contextlib
import enum
import json
import typing
from collections.abc import Iterator
from typing import Any

import pydantic
from pydantic.fields import FieldInfo

from ._encoding import Unfit
from ._equality import require_equal
from ._messages import plain
from ._shapes import ANY, Shape, member, try_build

_CONFIG = pydantic.ConfigDict(ser_json_bytes="base64", val_json_bytes="base64", ser_json_inf_nan="constants")


@contextlib.contextmanager
def _as_unfit(skipped_steps: int = 0) -> Iterator[None]:
    try:
        yield
    except pydantic.ValidationError as error:
        first = error.errors()[0]
        unfit = Unfit(f"is not valid: {first['msg']}")
        unfit.steps = [(object(), key) for key in reversed(first["loc"][skipped_steps:])]
        raise unfit from None
    except RecursionError:
        raise
    except Exception as error:
        raise Unfit(f"makes a validator or serializer fail: {type(error).__name__}: {error}") from None


def _require_kept(given: Any, kept: Any) -> None:
    """By default, Pydantic ignores unknown fields."""
    if isinstance(given, dict) and isinstance(kept, dict):
        if lost := given.keys() - kept.keys():
            raise Unfit(f"has the field {min(lost)!r:.40}, which its type lacks")
        for key in given:
            member(lambda pair: _require_kept(*pair), given, key, (given[key], kept[key]))
    elif isinstance(given, list) and isinstance(kept, list):
        for index, items in enumerate(zip(given, kept, strict=False)):
            member(lambda pair: _require_kept(*pair), given, index, items)


class _Adapted(Shape):
    """A field whose type only Pydantic knows, such as a URL or a set."""

    def __init__(self, hint: Any) -> None:
        # In a list, since a class with a configuration of its own accepts no other.
        self._adapter = pydantic.TypeAdapter(list[hint], config=_CONFIG)

    def load(self, value: Any) -> Any:
        value = plain(value)
        with _as_unfit(skipped_steps=1):
            (loaded,) = self._adapter.validate_json(json.dumps([value]))
        if isinstance(value, dict | list):
            _require_kept(value, self.dump(loaded))
        return loaded

    def dump(self, value: Any) -> Any:
        with _as_unfit():
            return json.loads(self._adapter.dump_json([value], by_alias=True, round_trip=True, warnings=False))[0]


class _EnumValues(Shape):
    """A field of a model with `use_enum_values`, which holds values where its annotation says members."""

    def __init__(self, hint: Any, shape: Shape) -> None:
        self._adapter, self._shape = pydantic.TypeAdapter(hint), shape

    def load(self, value: Any) -> Any:
        return self._shape.load(value)

    def dump(self, value: Any) -> Any:
        with _as_unfit():
            value = self._adapter.validate_python(value)
        return self._shape.dump(value)


def _has_enum(hint: Any) -> bool:
    return isinstance(hint, enum.EnumType) or any(map(_has_enum, typing.get_args(hint)))


def _field_shape(cls: type[pydantic.BaseModel], name: str, seen: dict[type, Shape]) -> Shape:
    field = cls.model_fields[name]
    if shape := try_build(field.annotation, seen):
        holds_values = cls.model_config.get("use_enum_values") and _has_enum(field.annotation)
        return _EnumValues(field.annotation, shape) if holds_values else shape
    try:
        return _Adapted(field.rebuild_annotation())
    except pydantic.PydanticUserError:
        raise TypeError(f"{cls.__name__}.{name}: JSON cannot hold {field.annotation!r}") from None


def _input_key(cls: type[pydantic.BaseModel], name: str, field: FieldInfo) -> str:
    alias = field.validation_alias if cls.model_config.get("validate_by_alias", True) else None
    choices = alias.choices if isinstance(alias, pydantic.AliasChoices) else [alias]
    return next((each for each in choices if isinstance(each, str)), name)


class Model(Shape):
    kinds = frozenset({dict})

    def __init__(self, cls: type[pydantic.BaseModel], seen: dict[type, Shape]) -> None:
        self._cls, self.name = cls, cls.__name__
        seen[cls] = self
        if issubclass(cls, pydantic.RootModel):
            self.kinds = ANY.kinds  # until its root is known, which may refer to it
        try:
            cls.model_rebuild()
        except NameError as error:
            raise TypeError(f"{self.name} refers to {error.name}; define that earlier in the module") from None
        # For each field's name, its key in JSON.
        self._keys = {name: _input_key(cls, name, field) for name, field in cls.model_fields.items()}
        self._stored = [name for name, field in cls.model_fields.items() if not field.exclude]
        self.members = {}
        for name in self._stored:
            self.members[self._keys[name]] = _field_shape(cls, name, seen)
        self._root = self.members.pop("root") if issubclass(cls, pydantic.RootModel) else None
        if self._root:
            self.kinds = self._root.kinds

    def load(self, value: Any) -> Any:
        loaded = self._root.load(value) if self._root else self._load_fields(value)
        with _as_unfit():
            return self._cls.model_validate(loaded)

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        stored = self._root.dump(value.root) if self._root else self._dump_fields(value)
        require_equal(value, self.load(stored))
        return stored

    def holds(self, value: Any) -> bool:
        # A subclass would read back as its base.
        return type(value) is self._cls

    def _load_fields(self, value: Any) -> dict[str, Any]:
        self._require(isinstance(value, dict), value)
        loaded = {}
        for given, item in value.items():
            key = given if given in self.members else self._keys.get(given, given)
            if key in loaded:
                raise Unfit(f"has the field {key!r:.40} twice, by its name and by its alias")
            if key not in self.members and self._cls.model_config.get("extra") != "allow":
                raise Unfit(f"has the field {given!r:.40}, which {self.name} lacks or excludes")
            loaded[key] = member(self.members.get(key, ANY).load, value, given, item)
        return loaded

    def _dump_fields(self, value: pydantic.BaseModel) -> dict[str, Any]:
        stored = {}
        for name in self._stored:
            if name not in vars(value):
                raise Unfit(f"lacks the field {name!r}")
            key = self._keys[name]
            stored[key] = member(self.members[key].dump, value, name, vars(value)[name])
        return stored | (value.model_extra or {})
