"""Converts between JSON values and annotated types, such as dataclasses. What does not fit is refused."""

import dataclasses
import enum
import functools
import itertools
import json
import types
import typing
from collections.abc import Callable, Iterable
from typing import Any

from ._encoding import BadValueError, Unfit, to_json

_NONE = type(None)
_SCALARS: dict[Any, set[type]] = {str: {str}, int: {int}, float: {float, int}, bool: {bool}, _NONE: {_NONE}}
_SUPPORTED = "use str, int, float, bool, None, Any, Literal, enums, dataclasses, lists, tuples or dicts with str keys"


class Shape:
    """An annotated type. This base class stands for Any, which is any JSON value."""

    name = "a JSON value"
    # The Python types of the JSON values that it loads.
    kinds: frozenset[type] = frozenset({str, int, float, bool, _NONE, list, dict})

    def decode(self, value: Any, field: str) -> Any:
        """`value` is parsed JSON, and `field` is its name in errors."""
        return _converted(self.load, value, field)

    def encode(self, value: Any, field: str) -> str:
        return to_json(_converted(self.dump, value, field), field)

    def load(self, value: Any) -> Any:
        return value

    def dump(self, value: Any) -> Any:
        return value

    def holds(self, value: Any) -> bool:
        """Whether `dump` is meant for the outermost level of this value."""
        return True

    def _require(self, fits: bool, value: Any) -> None:
        if not fits:
            short = isinstance(value, str | float | None) or (isinstance(value, int) and value.bit_length() <= 64)
            raise Unfit(f"must be {self.name}, not " + (f"{value!r:.40}" if short else type(value).__name__))


ANY = Shape()


def _converted(convert: Callable[[Any], Any], value: Any, field: str) -> Any:
    try:
        return convert(value)
    except Unfit as unfit:
        raise BadValueError(unfit.describe(field)) from None
    except RecursionError:
        raise BadValueError(f"{field} is nested too deeply, or refers to a value that contains it") from None


def _member(convert: Callable[[Any], Any], container: object, key: object, item: Any) -> Any:
    try:
        return convert(item)
    except Unfit as unfit:
        unfit.steps.append((container, key))
        raise


class _Scalar(Shape):
    def __init__(self, cls: type) -> None:
        self.name, self.kinds = "None" if cls is _NONE else cls.__name__, frozenset(_SCALARS[cls])

    def load(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        return value

    dump = load

    def holds(self, value: Any) -> bool:
        return bool in self.kinds if isinstance(value, bool) else isinstance(value, tuple(self.kinds))


class _Choice(Shape):
    """An enum or a Literal. A member of an enum is stored as its value."""

    def __init__(self, choices: Iterable[Any]) -> None:
        # The type is part of the key, because 1 equals True.
        self._choices = {(type(stored), stored): each for each in choices for stored in [self._stored(each)]}
        self.kinds = frozenset(kind for kind, _ in self._choices)
        self.name = "one of " + ", ".join(map(repr, self._choices.values()))[:200]

    @staticmethod
    def _stored(choice: Any) -> Any:
        stored = choice.value if isinstance(choice, enum.Enum) else choice
        if type(stored) not in _SCALARS:
            raise TypeError(f"the value of {choice!r} must be a str, a number, a bool or None")
        return stored

    def load(self, value: Any) -> Any:
        self._require(type(value) in self.kinds and (type(value), value) in self._choices, value)
        return self._choices[type(value), value]

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        return self._stored(value)

    def holds(self, value: Any) -> bool:
        return any(type(value) is type(each) and value == each for each in self._choices.values())


class _Sequence(Shape):
    kinds = frozenset({list})

    def __init__(self, cls: type[list[Any] | tuple[Any, ...]], items: list[Shape], fixed: bool) -> None:
        self._cls, self._items, self._fixed = cls, items, fixed
        self.name = f"a {cls.__name__}" + f" of {len(items)} items" * fixed

    def load(self, value: Any) -> Any:
        self._require(isinstance(value, list), value)
        return self._cls([_member(shape.load, value, i, item) for i, (item, shape) in self._pairs(value)])

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        return [_member(shape.dump, value, i, item) for i, (item, shape) in self._pairs(value)]

    def holds(self, value: Any) -> bool:
        return isinstance(value, self._cls)

    def _pairs(self, value: Any) -> Iterable[tuple[int, tuple[Any, Shape]]]:
        if self._fixed and len(value) != len(self._items):
            raise Unfit(f"must have {len(self._items)} items, not {len(value)}")
        return enumerate(zip(value, itertools.cycle(self._items)))


class _Dict(Shape):
    name = "a dict"
    kinds = frozenset({dict})

    def __init__(self, item: Shape) -> None:
        self._item = item

    def load(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        return {key: _member(self._item.load, value, key, item) for key, item in value.items()}

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        return {key: _member(self._item.dump, value, key, item) for key, item in value.items()}

    def holds(self, value: Any) -> bool:
        return isinstance(value, dict)


class _Union(Shape):
    def __init__(self, members: list[Shape]) -> None:
        self._members = members
        self.name = " or ".join(each.name for each in members)
        self.kinds = frozenset().union(*(each.kinds for each in members))
        for first, second in itertools.combinations(members, 2):
            if first.kinds & second.kinds and not (isinstance(first, _Scalar) and isinstance(second, _Scalar)):
                raise TypeError(f"JSON cannot tell {first.name} from {second.name}; give each a field of its own")

    def load(self, value: Any) -> Any:
        self._require(type(value) in self.kinds, value)
        return next(each for each in self._members if type(value) in each.kinds).load(value)

    def dump(self, value: Any) -> Any:
        member = next((each for each in self._members if each.holds(value)), ANY)
        self._require(member is not ANY, value)
        return member.dump(value)


class _Record(Shape):
    """A dataclass."""

    kinds = frozenset({dict})

    def __init__(self, cls: Any, seen: dict[type, Shape]) -> None:
        self._cls, self.name = cls, cls.__name__
        seen[cls] = self
        self._fields = {each.name: each for each in dataclasses.fields(cls)}
        self._shapes = {}
        nested = {name: each for name, each in vars(cls).items() if isinstance(each, type)}
        hints = resolve(cls, self.name, {self.name: cls, **nested})
        for name in self._fields:
            try:
                self._shapes[name] = _build(hints[name], seen)
            except TypeError as error:
                raise TypeError(f"{self.name}.{name}: {error}") from None
        self._required = [
            name
            for name, each in self._fields.items()
            if each.init and each.default is dataclasses.MISSING and each.default_factory is dataclasses.MISSING
        ]

    def load(self, value: Any) -> Any:
        self._require(isinstance(value, dict), value)
        if unknown := value.keys() - self._fields.keys():
            raise Unfit(f"has the field {min(unknown)!r:.40}, which {self.name} lacks")
        if missing := [name for name in self._required if name not in value]:
            raise Unfit(f"lacks the field {missing[0]!r}, which has no default in {self.name}")
        loaded = {name: _member(self._shapes[name].load, value, name, item) for name, item in value.items()}
        try:
            record = self._cls(**{name: item for name, item in loaded.items() if self._fields[name].init})
        except (TypeError, ValueError, AssertionError) as error:
            raise Unfit(f"is not a valid {self.name}: {error}") from None
        for name, item in loaded.items():
            if not self._fields[name].init:
                object.__setattr__(record, name, item)
        return record

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        for name in getattr(value, "__dict__", {}).keys() - self._fields.keys():
            if not isinstance(getattr(self._cls, name, None), functools.cached_property):
                raise Unfit(f"has the attribute {name!r:.40}, which is not a field of {self.name}")
        return {name: _member(shape.dump, value, name, getattr(value, name)) for name, shape in self._shapes.items()}

    def holds(self, value: Any) -> bool:
        # A subclass would read back as its base.
        return type(value) is self._cls


def resolve(annotated: Any, name: str, local_names: dict[str, Any]) -> dict[str, Any]:
    """The annotations of a class or function, with those that are text evaluated."""
    try:
        return typing.get_type_hints(annotated, localns=local_names)
    except NameError as error:
        raise TypeError(f"cannot read the annotations of {name}: {error}; define it earlier in the module") from None


def _build(hint: Any, seen: dict[type, Shape]) -> Shape:
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if hint in (Any, object) or (origin in (typing.Union, types.UnionType) and Any in arguments):
        return ANY
    if isinstance(hint, typing.NewType):
        return _build(hint.__supertype__, seen)
    if hint is None or hint in _SCALARS:
        return _Scalar(hint or _NONE)
    if origin is typing.Literal:
        return _Choice(arguments)
    if origin in (typing.Union, types.UnionType):
        return _Union([_build(each, seen) for each in arguments])
    if origin in (list, tuple):
        items = [_build(each, seen) for each in arguments if each is not ...]
        return _Sequence(origin, items or [ANY], fixed=origin is tuple and len(items) == len(arguments) > 0)
    if (origin is dict and arguments[:1] in ((), (str,))) or typing.is_typeddict(hint):
        return _Dict(_build(arguments[1], seen) if origin is dict and arguments else ANY)
    if isinstance(hint, type) and issubclass(hint, enum.Enum) and not issubclass(hint, enum.Flag):
        return _Choice(hint)
    if isinstance(hint, type) and dataclasses.is_dataclass(hint):
        return seen.get(hint) or _Record(hint, seen)
    raise TypeError(f"JSON cannot hold {hint!r}; {_SUPPORTED}")


@functools.lru_cache(maxsize=1024)
def shape_of(hint: Any) -> Shape:
    """Raises TypeError for a type whose values would not read back as they were written."""
    return _build(hint, {})


def is_record(value: Any) -> bool:
    return dataclasses.is_dataclass(value) and not isinstance(value, type | dict | list | tuple)


def _plain(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _member(_plain, value, key, item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_member(_plain, value, i, item) for i, item in enumerate(value)]
    if not is_record(value) and not isinstance(value, enum.Enum):
        return value
    cls: Any = type(value)
    try:
        shape = shape_of(cls)
    except TypeError as error:
        raise Unfit(f"cannot be encoded: {error}") from None
    return shape.dump(value)


def to_message(value: Any, field: str) -> str:
    """Like `to_json`, but an argument or a reply may also contain dataclasses and enums."""
    try:
        return to_json(value, field)
    except BadValueError:
        pass
    return to_json(_converted(_plain, value, field), field)


def to_argument(value: Any, field: str = "argument") -> str:
    """`...` stands for none."""
    return "" if value is ... else to_message(value, field)


def check_reads_back(shape: Shape, text: str, field: str) -> None:
    """A constructor may refuse or change what was assigned to a field later."""
    if shape.encode(shape.decode(json.loads(text), field), field) != text:
        raise BadValueError(f"{field} would not read back as it was written, because a constructor changes it")
