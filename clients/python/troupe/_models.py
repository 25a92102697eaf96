"""Pydantic models. This module is imported only once a program uses one.

A model has the JSON of a dataclass with the same fields, and is built by its validators. Its own JSON is meant for
output: it cannot hold arbitrary bytes, may use names that the model does not read, and drops unknown fields.
"""

import contextlib
import dataclasses
import enum
import json
import typing
from collections.abc import Collection, Iterator, Mapping, Set
from typing import Any

import pydantic
from pydantic.fields import FieldInfo

from ._encoding import Unfit
from ._equality import require_equal
from ._messages import plain
from ._shapes import ANY, Shape, in_message, member, try_build

_CONFIG = pydantic.ConfigDict(ser_json_bytes="base64", val_json_bytes="base64", ser_json_inf_nan="constants")
# Pydantic's errors for a value that is no collection, each with the type that JSON has for it.
_COLLECTION_ERRORS: dict[str, type] = {
    "list_type": list,
    "tuple_type": list,
    "set_type": list,
    "frozen_set_type": list,
    "dict_type": dict,
    "bytes_type": str,
}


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


def _sort_sets(value: Any, dumped: Any) -> None:
    """Sorts the lists in `dumped` that are sets in `value`. Their own order differs from one process to the next."""
    if isinstance(value, pydantic.RootModel):
        _sort_sets(value.root, dumped)
    elif isinstance(dumped, list | dict):
        for pair in _paired_members(value, dumped):
            _sort_sets(*pair)
        if isinstance(value, Set) and isinstance(dumped, list):
            dumped.sort(key=lambda item: (0, item) if isinstance(item, int | float) else (1, json.dumps(item)))


def _paired_members(value: Any, dumped: list[Any] | dict[str, Any]) -> Iterator[tuple[Any, Any]]:
    if isinstance(dumped, list):
        yield from zip(value if isinstance(value, Collection) else (), dumped, strict=False)
    elif isinstance(value, Mapping):
        yield from zip(value.values(), dumped.values(), strict=False)
    elif isinstance(value, pydantic.BaseModel):
        for name, field in type(value).model_fields.items():
            yield vars(value).get(name), dumped.get(field.serialization_alias or name)
    elif dataclasses.is_dataclass(value):
        yield from ((getattr(value, name, None), item) for name, item in dumped.items())


def _replace_refused_nulls(value: list[Any], error: pydantic.ValidationError) -> bool:
    """Puts an empty collection wherever one was expected in place of null. Returns whether there was such a place."""
    replaced = False
    for each in error.errors():
        # A location may also name a member of a union, which is no key.
        with contextlib.suppress(LookupError, TypeError):
            *path, key = each["loc"]
            container: Any = value
            for step in path:
                container = container[step]
            if container[key] is None and each["type"] in _COLLECTION_ERRORS:
                container[key], replaced = _COLLECTION_ERRORS[each["type"]](), True
    return replaced


class _Adapted(Shape):
    """A field whose type only Pydantic knows, such as a URL or a set."""

    def __init__(self, hint: Any) -> None:
        # In a list, since a class with a configuration of its own accepts no other.
        self._adapter = pydantic.TypeAdapter(list[hint], config=_CONFIG)

    def load(self, value: Any) -> Any:
        value = plain(value)
        with _as_unfit(skipped_steps=1):
            (loaded,) = self._validate([value])
        if isinstance(value, dict | list):
            _require_kept(value, self.dump(loaded))
        return loaded

    def dump(self, value: Any) -> Any:
        with _as_unfit():
            (dumped,) = json.loads(self._adapter.dump_json([value], by_alias=True, round_trip=True, warnings=False))
        _sort_sets(value, dumped)
        return dumped

    def _validate(self, wrapped: list[Any]) -> list[Any]:
        try:
            return self._adapter.validate_json(json.dumps(wrapped))
        except pydantic.ValidationError as error:
            if not (in_message.get() and _replace_refused_nulls(wrapped, error)):
                raise
        return self._adapter.validate_json(json.dumps(wrapped))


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
