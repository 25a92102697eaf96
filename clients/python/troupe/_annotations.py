"""Reads the annotations of a handler, and warns if its argument has a type that the handler does not get."""

import contextlib
import dataclasses
import inspect
import types
import typing
from collections.abc import Callable, Iterator
from typing import Any

from ._equality import is_model
from ._shapes import ANY, Shape, resolve, shape_of
from ._streams import log
from ._text_forms import TEXT_FORMS


def argument_hint(function: Callable[..., Any], where: str, fallback_names: dict[str, Any] | None = None) -> Any:
    """The other annotations are not evaluated, since they may name what only a type checker imports."""
    parameter = list(inspect.signature(function).parameters.values())[:3][-1]
    return _evaluated(parameter.annotation, function, where, fallback_names)


def input_shape(function: Callable[..., Any], where: str) -> Shape:
    """For a step or a workflow, whose argument follows its Context or Flow."""
    parameter = list(inspect.signature(function).parameters.values())[:2][-1]
    return _shape(_evaluated(parameter.annotation, function, where), f"the argument of {where}")


def result_shape(function: Callable[..., Any], where: str) -> Shape:
    hint = _evaluated(inspect.signature(function).return_annotation, function, where)
    return ANY if hint in (typing.NoReturn, typing.Never) else _shape(hint, f"the result of {where}")


def _shape(hint: Any, what: str) -> Shape:
    try:
        return shape_of(hint)
    except TypeError as error:
        raise TypeError(f"{what}: {error}") from None


def _evaluated(
    annotation: Any, function: Callable[..., Any], where: str, fallback_names: dict[str, Any] | None = None
) -> Any:
    if annotation is inspect.Parameter.empty:
        return Any
    alone = types.SimpleNamespace(__annotations__={"argument": annotation})
    names = (fallback_names or {}) | getattr(inspect.unwrap(function), "__globals__", {})
    return resolve(alone, where, names)["argument"]


def warn_if_not_applied(function: Callable[..., Any], where: str, typed: bool) -> None:
    """The handler would get a str, and fail only later or not at all."""
    # An annotation that is not applied may be any text.
    with contextlib.suppress(Exception):
        hint = argument_hint(function, where, {cls.__name__: cls for cls in TEXT_FORMS})
        if found := next(_unconverted(hint, () if typed else ("declare the actor with typed=True",), []), None):
            text = "the argument of %s is annotated with %s, but that is not applied, so it arrives as a str: %s"
            log.warning(text, where, found[0].__name__, ", and ".join(found[1]))


def _unconverted(
    hint: Any, remedies: tuple[str, ...], seen: list[tuple[Any, bool]]
) -> Iterator[tuple[type, tuple[str, ...]]]:
    """Yields the text types in `hint` that stay strings, each with the changes that would convert it."""
    if (hint, bool(remedies)) in seen:
        return
    seen.append((hint, bool(remedies)))
    parts = typing.get_args(hint)
    if isinstance(hint, type) and hint in TEXT_FORMS and remedies:
        yield hint, remedies
    elif isinstance(hint, typing.NewType):
        parts = (hint.__supertype__,)
    elif typing.get_origin(hint) in (typing.Union, types.UnionType) and Any in parts:
        remedies += ("remove Any from the union",)
    elif typing.is_typeddict(hint):
        parts = tuple(typing.get_type_hints(hint).values())
        remedies += (f"replace the TypedDict {hint.__name__} by a dataclass",)
    elif is_model(hint) and remedies:  # Otherwise its validators convert all that it contains.
        parts = tuple(field.annotation for field in hint.model_fields.values())
    elif isinstance(hint, type) and dataclasses.is_dataclass(hint):
        parts = tuple(typing.get_type_hints(hint).values())
    for part in parts:
        yield from _unconverted(part, remedies, seen)
