"""Converts between JSON values and annotated types, such as dataclasses. What does not fit is refused."""

import contextvars
import dataclasses
import datetime
import decimal
import enum
import functools
import itertools
import json
import re
import types
import typing
import zoneinfo
from collections.abc import Callable, Iterable
from typing import Any

from ._encoding import BadValueError, Unfit, to_json
from ._equality import is_model, require_equal
from ._text_forms import TEXT_FORMS, text_type, truncate_to_microseconds

_NONE = type(None)
_SCALARS: dict[Any, set[type]] = {str: {str}, int: {int}, float: {float, int}, bool: {bool}, _NONE: {_NONE}}
_SUPPORTED = (
    "use str, int, float, bool, None, Any, Literal, datetime, date, UUID, Decimal, bytes, enums, dataclasses, "
    "Pydantic 2 models, lists, tuples, or dicts whose keys are strings in JSON"
)

# Whether Shape.decode_message is running.
in_message = contextvars.ContextVar("troupe.in_message", default=False)


class Shape:
    """An annotated type. This base class stands for Any, which is any JSON value."""

    name = "a JSON value"
    # The Python types of the JSON values that it loads.
    kinds: frozenset[type] = frozenset({str, int, float, bool, _NONE, list, dict})
    # The fields of a class, by their keys in JSON.
    members: dict[str, "Shape"] = {}
    # The JSON value for which null stands in a message, if there is one.
    empty: Any = None

    def decode(self, value: Any, field: str) -> Any:
        """`value` is parsed JSON or a parsed message, and `field` is its name in errors."""
        return converted(self.load, value, field)

    def decode_message(self, value: Any, field: str) -> Any:
        """For an argument or a reply. It accepts Go's nanoseconds, and its null for an empty slice or map."""
        token = in_message.set(True)
        try:
            return self.decode(value, field)
        finally:
            in_message.reset(token)

    def encode(self, value: Any, field: str) -> str:
        return to_json(converted(self.dump, value, field), field)

    def load(self, value: Any) -> Any:
        return value

    def dump(self, value: Any) -> Any:
        return value

    def holds(self, value: Any) -> bool:
        """Whether `dump` is meant for the outermost level of this value."""
        return True

    def reads(self, value: Any) -> bool:
        """Whether `load` is meant for this JSON value, judged by its type and its tags."""
        if isinstance(value, dict) and any(
            not tag.reads(value[key]) for key, tag in self.tags().items() if key in value
        ):
            return False
        return _kind(value) in self.kinds

    def tags(self) -> dict[str, "Shape"]:
        """The fields that can tell classes apart in a union."""
        return {key: each for key, each in self.members.items() if isinstance(each, _Choice)}

    def _or_empty(self, value: Any) -> Any:
        return self.empty if value is None and in_message.get() else value

    def _require(self, fits: bool, value: Any) -> None:
        if not fits:
            raise Unfit(f"must be {self.name}, not {_shown(value)}")


ANY = Shape()


def _kind(value: Any) -> type:
    return str if type(value) in TEXT_FORMS else type(value)


def _shown(value: Any) -> str:
    short = isinstance(value, str | float | None) or (isinstance(value, int) and value.bit_length() <= 64)
    return f"{value!r:.40}" if short else type(value).__name__


def converted(convert: Callable[[Any], Any], value: Any, field: str) -> Any:
    try:
        return convert(value)
    except Unfit as unfit:
        raise BadValueError(unfit.describe(field)) from None
    except RecursionError:
        raise BadValueError(f"{field} is nested too deeply, or refers to a value that contains it") from None


def member(convert: Callable[[Any], Any], container: object, key: object, item: Any) -> Any:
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
        self.choices = {(type(stored), stored): each for each in choices for stored in [self._stored(each)]}
        self.kinds = frozenset(kind for kind, _ in self.choices)
        self.name = "one of " + ", ".join(map(repr, self.choices.values()))[:200]

    @staticmethod
    def _stored(choice: Any) -> Any:
        stored = choice.value if isinstance(choice, enum.Enum) else choice
        if type(stored) not in _SCALARS:
            raise TypeError(f"the value of {choice!r} must be a str, a number, a bool or None")
        return stored

    def load(self, value: Any) -> Any:
        self._require(self.reads(value), value)
        return self.choices[type(value), value]

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        return self._stored(value)

    def holds(self, value: Any) -> bool:
        return any(type(value) is type(each) and value == each for each in self.choices.values())

    def reads(self, value: Any) -> bool:
        return type(value) in self.kinds and (type(value), value) in self.choices


class _Sequence(Shape):
    kinds = frozenset({list})

    def __init__(self, cls: type[list[Any] | tuple[Any, ...]], items: list[Shape], fixed: bool) -> None:
        self._cls, self._items, self._fixed = cls, items, fixed
        self.name = f"a {cls.__name__}" + f" of {len(items)} items" * fixed
        self.empty = None if fixed else []

    def load(self, value: Any) -> Any:
        value = self._or_empty(value)
        self._require(isinstance(value, list), value)
        return self._cls([member(shape.load, value, i, item) for i, (item, shape) in self._pairs(value)])

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        return [member(shape.dump, value, i, item) for i, (item, shape) in self._pairs(value)]

    def holds(self, value: Any) -> bool:
        return isinstance(value, self._cls)

    def _pairs(self, value: Any) -> Iterable[tuple[int, tuple[Any, Shape]]]:
        if self._fixed and len(value) != len(self._items):
            raise Unfit(f"must have {len(self._items)} items, not {len(value)}")
        return enumerate(zip(value, itertools.cycle(self._items)))


class _Text(Shape):
    """A type that JSON holds as a string."""

    kinds = frozenset({str})

    def __init__(self, cls: type) -> None:
        self.cls, self.name, self._form = cls, cls.__name__, TEXT_FORMS[cls]
        self._pattern = re.compile(self._form.pattern, re.ASCII)
        self.empty = "" if cls is bytes else None

    def load(self, value: Any) -> Any:
        if type(value) is self.cls:
            return value
        value = self._or_empty(value)
        if not self.reads(value):
            raise Unfit(f"must be {self.name}, as a string like {self._form.example!r}, not {_shown(value)}")
        if self.cls is datetime.datetime and in_message.get():
            value = truncate_to_microseconds(value)
        try:
            return self._form.read(value)
        except (ValueError, ArithmeticError, zoneinfo.ZoneInfoNotFoundError, OSError) as error:
            raise Unfit(f"is not a valid {self.name}: {error}") from None

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        text = self._form.write(value)
        require_equal(value, self.load(text))
        return text

    def holds(self, value: Any) -> bool:
        return text_type(value) is self.cls

    def reads(self, value: Any) -> bool:
        return bool(self._pattern.fullmatch(value)) if isinstance(value, str) else self.holds(value)


def rekeyed(convert: Callable[[Any], Any], value: dict[Any, Any]) -> dict[Any, Any]:
    try:
        result = {convert(key): item for key, item in value.items()}
    except Unfit as unfit:
        raise Unfit(f"has a key that {unfit.problem}") from None
    if len(result) < len(value):
        raise Unfit("has two keys that would become one")
    return result


class _Dict(Shape):
    name = "a dict"
    kinds = frozenset({dict})

    def __init__(self, item: Shape, key: Shape | None = None, *, has_fields: bool = False) -> None:
        self._item, self._key = item, key
        self.empty = None if has_fields else {}

    def load(self, value: Any) -> Any:
        value = self._or_empty(value)
        self._require(self.holds(value), value)
        loaded = {key: member(self._item.load, value, key, item) for key, item in value.items()}
        return rekeyed(self._key.load, loaded) if self._key else loaded

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        items = (rekeyed(self._key.dump, value) if self._key else value).items()
        return {key: member(self._item.dump, value, key, item) for key, item in items}

    def holds(self, value: Any) -> bool:
        return isinstance(value, dict)


def _distinct(first: Shape, second: Shape) -> bool:
    """Whether JSON tells their values apart."""
    if not first.kinds & second.kinds or (isinstance(first, _Scalar) and isinstance(second, _Scalar)):
        return True
    if isinstance(first, _Text) and isinstance(second, _Text):
        return {first.cls, second.cls} != {bytes, decimal.Decimal}
    for choice, other in ((first, second), (second, first)):
        if isinstance(choice, _Choice):
            return not any(other.reads(stored) for _, stored in choice.choices)
    tags = second.tags()
    return any(key in tags and _distinct(tag, tags[key]) for key, tag in first.tags().items())


class _Union(Shape):
    def __init__(self, options: list[Shape]) -> None:
        self._options = options
        self.name = " or ".join(each.name for each in options)
        self.kinds = frozenset().union(*(each.kinds for each in options))
        if _NONE not in self.kinds:
            self.empty = next((each.empty for each in options if each.empty is not None), None)
        for first, second in itertools.combinations(options, 2):
            if not _distinct(first, second):
                raise TypeError(f"JSON cannot tell {first.name} from {second.name}; give each a field of its own")

    def load(self, value: Any) -> Any:
        value = self._or_empty(value)
        options = [each for each in self._options if _kind(value) in each.kinds]
        # A single one explains best what is wrong.
        if len(options) > 1:
            options = [each for each in options if each.reads(value)]
        if len(options) > 1 and isinstance(value, dict):
            raise Unfit(f"lacks the field that tells {options[0].name} from {options[1].name}")
        self._require(bool(options), value)
        return options[0].load(value)

    def dump(self, value: Any) -> Any:
        self._require(self.holds(value), value)
        return next(each for each in self._options if each.holds(value)).dump(value)

    def holds(self, value: Any) -> bool:
        return any(each.holds(value) for each in self._options)


class _Record(Shape):
    """A dataclass."""

    kinds = frozenset({dict})

    def __init__(self, cls: Any, seen: dict[type, Shape]) -> None:
        self._cls, self.name = cls, cls.__name__
        seen[cls] = self
        self._fields = {each.name: each for each in dataclasses.fields(cls)}
        self.members = {}
        nested = {name: each for name, each in vars(cls).items() if isinstance(each, type)}
        hints = resolve(cls, self.name, {self.name: cls, **nested})
        for name in self._fields:
            try:
                self.members[name] = _build(hints[name], seen)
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
            raise Unfit(f"has the field {min(unknown, key=str)!r:.40}, which {self.name} lacks")
        if missing := [name for name in self._required if name not in value]:
            raise Unfit(f"lacks the field {missing[0]!r}, which has no default in {self.name}")
        loaded = {name: member(self.members[name].load, value, name, item) for name, item in value.items()}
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
        return {name: member(shape.dump, value, name, getattr(value, name)) for name, shape in self.members.items()}

    def holds(self, value: Any) -> bool:
        # A subclass would read back as its base.
        return type(value) is self._cls


def resolve(annotated: Any, name: str, local_names: dict[str, Any]) -> dict[str, Any]:
    """The annotations of a class or function, with those that are text evaluated."""
    try:
        return typing.get_type_hints(annotated, localns=local_names)
    except NameError as error:
        raise TypeError(f"cannot read the annotations of {name}: {error}; define it earlier in the module") from None


def try_build(hint: Any, seen: dict[type, Shape]) -> Shape | None:
    known = len(seen)
    try:
        return _build(hint, seen)
    except TypeError:
        # The attempt may have left unfinished shapes.
        while len(seen) > known:
            seen.popitem()
        return None


def _build(hint: Any, seen: dict[type, Shape]) -> Shape:
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if hint in (Any, object) or (origin in (typing.Union, types.UnionType) and Any in arguments):
        return ANY
    if isinstance(hint, typing.NewType):
        return _build(hint.__supertype__, seen)
    if origin is typing.Annotated:
        return _build(arguments[0], seen)
    if hint is None or hint in _SCALARS:
        return _Scalar(hint or _NONE)
    if origin is typing.Literal:
        return _Choice(arguments)
    if origin in (typing.Union, types.UnionType):
        return _Union([_build(each, seen) for each in arguments])
    if origin in (list, tuple):
        items = [_build(each, seen) for each in arguments if each is not ...]
        return _Sequence(origin, items or [ANY], fixed=origin is tuple and len(items) == len(arguments) > 0)
    if origin is dict and arguments[:1] in ((), (str,)):
        return _Dict(_build(arguments[1], seen) if arguments else ANY)
    if origin is dict and (key := _build(arguments[0], seen)).kinds == {str}:
        return _Dict(_build(arguments[1], seen), key)
    if typing.is_typeddict(hint):
        # Its items are not converted: stored ones were never checked against their annotations.
        return _Dict(ANY, has_fields=True)
    if hint in TEXT_FORMS:
        return _Text(hint)
    if is_model(hint):
        from ._models import Model

        return seen.get(hint) or Model(hint, seen)
    if isinstance(hint, type) and issubclass(hint, enum.Enum) and not issubclass(hint, enum.Flag):
        return _Choice(hint)
    if isinstance(hint, type) and dataclasses.is_dataclass(hint):
        return seen.get(hint) or _Record(hint, seen)
    raise TypeError(f"JSON cannot hold {hint!r}; {_SUPPORTED}")


@functools.lru_cache(maxsize=1024)
def shape_of(hint: Any) -> Shape:
    """Raises TypeError for a type whose values would not read back as they were written."""
    return _build(hint, {})


def is_typed(value: Any) -> bool:
    """Whether it is not plain JSON, but of a class that has a shape."""
    if isinstance(value, type | dict | list | tuple):
        return False
    return dataclasses.is_dataclass(value) or is_model(type(value)) or text_type(value) is not None


def read_back(shape: Shape, value: Any, text: str, field: str) -> str:
    """Returns `text`, the encoded value, as its reader would write it: a model makes 1.0 of 1.

    A constructor may refuse or change what was assigned to a field later, which raises here.
    """
    read = shape.decode(json.loads(text), field)
    if (rewritten := shape.encode(read, field)) != text:
        converted(functools.partial(require_equal, value), read, field)
    return rewritten
