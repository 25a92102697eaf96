"""What an application writes to host actors: their declarations."""

import dataclasses
import datetime
import functools
import inspect
import math
import typing
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from ._actor_types import ActorType, Method, accepts
from ._annotations import argument_hint, warn_if_not_applied
from ._context import Outcome, decode_outcome
from ._encoding import BadValueError, Duration, to_count, to_millis
from ._proto import host_pb2
from ._shapes import ANY, is_typed, read_back, shape_of
from ._steps import Steps
from ._workflow import Workflow
from .errors import InvalidArgumentError

C = TypeVar("C", bound=type)
F = TypeVar("F", bound=Callable[..., Any])
R = TypeVar("R")

_HOUR = 3600
MAX_INBOX_CAPACITY = 1024


@dataclasses.dataclass(frozen=True, kw_only=True)
class RetryPolicy:
    """How a queued message is retried after a failed turn. It becomes a dead letter at either limit.

    Without a limit, it has 5 attempts. None stands for the default.
    """

    # Including the first.
    max_attempts: int | None = None
    # Since the first failure.
    max_duration: Duration | None = None
    # The first pause (0.1), its growth (4), and the longest pause (60). A pause is at most an hour.
    initial_backoff: Duration | None = None
    multiplier: float | None = None
    max_backoff: Duration | None = None
    # A node varies each pause by up to 20%, within max_backoff, so that messages that fail together return apart.
    jitter: bool = True

    def __post_init__(self) -> None:
        self._wire()

    def _wire(self) -> host_pb2.RetryPolicy:
        if self.multiplier is not None and not 1 <= self.multiplier < math.inf:
            raise InvalidArgumentError(f"multiplier must be at least 1, not {self.multiplier}")
        first = to_millis(self.initial_backoff, "initial_backoff", _HOUR)
        longest = to_millis(self.max_backoff, "max_backoff", _HOUR)
        if 0 < longest < first:
            raise InvalidArgumentError("max_backoff must be at least initial_backoff")
        return host_pb2.RetryPolicy(
            max_attempts=0 if self.max_attempts is None else to_count(self.max_attempts, "max_attempts", 2**32 - 1),
            max_duration_ms=to_millis(self.max_duration, "max_duration"),
            initial_backoff_ms=first,
            backoff_multiplier=self.multiplier,
            max_backoff_ms=longest,
            no_jitter=not self.jitter,
        )


def read_only(method: F) -> F:
    """Marks a method without effects, whose asks are not written to the log."""
    vars(method)["_troupe_read_only"] = True
    return method


def internal(method: F) -> F:
    """Marks a method that only reminders and other virtual actors may call."""
    vars(method)["_troupe_internal"] = True
    return method


def on_reply(method: F) -> F:
    """Marks an internal method that takes the Outcome of a request."""
    vars(method)["_troupe_on_reply"] = True
    return internal(method)


def on_activate(method: F) -> F:
    """Marks a hook that takes a Context, and runs before an object's first turn. It can have no effects.

    If it raises, that turn fails, and the next one gets a new object.
    """
    vars(method)["_troupe_on_activate"] = True
    return method


def on_passivate(method: F) -> F:
    """Marks a hook that takes a Context, and has 5 s after an object's last turn. It can have no effects.

    It does not run if the process crashes, and the actor may be active again by then.
    """
    vars(method)["_troupe_on_passivate"] = True
    return method


def _method(function: Callable[..., Any], where: str, typed: bool) -> Method:
    takes_argument, takes_outcome = accepts(function, 3), hasattr(function, "_troupe_on_reply")
    if takes_outcome and not takes_argument:
        raise TypeError(f"{where} must take (self, ctx, outcome)")
    if not takes_argument and not accepts(function, 2):
        raise TypeError(f"{where} must take (self, ctx) or (self, ctx, argument)")
    if takes_argument:
        warn_if_not_applied(function, where, typed)
    hint = argument_hint(function, where) if typed and takes_argument else Any
    try:
        if takes_outcome:
            reply, context = typing.get_args(hint) if typing.get_origin(hint) is Outcome else (Any, Any)
            decode: Callable[[Any, str], Any] = functools.partial(decode_outcome, shape_of(reply), shape_of(context))
        else:
            decode = shape_of(hint).decode_message
    except TypeError as error:
        raise TypeError(f"the argument of {where}: {error}") from None
    return Method(
        read_only=hasattr(function, "_troupe_read_only"),
        takes_argument=takes_argument,
        needs_argument=not accepts(function, 2),
        is_async=inspect.iscoroutinefunction(function),
        takes_outcome=takes_outcome,
        decode=decode,
    )


def _hook(cls: type, kind: str) -> str:
    hooks = [
        (key, each) for key, each in inspect.getmembers(cls, inspect.isfunction) if hasattr(each, f"_troupe_{kind}")
    ]
    if len(hooks) > 1 or not all(accepts(each, 2) for _, each in hooks):
        raise TypeError(f"{cls.__name__} can have one method that is marked {kind}, which takes (self, ctx)")
    return hooks[0][0] if hooks else ""


class Worker:
    """A set of actor types, workflows and groups of steps, which `client.host` runs."""

    def __init__(self) -> None:
        self._types: dict[str, ActorType] = {}
        self._workflows: dict[str, Workflow[Any]] = {}

    def actor(
        self,
        name: str,
        *,
        state: Any = None,
        schema_version: int = 1,
        migrate: Callable[[Any, int], Any] | None = None,
        idle_timeout: Duration | None = None,
        turn_timeout: Duration | None = None,
        retry: RetryPolicy | None = None,
        typed: bool | None = None,
        inbox_capacity: int | None = None,
    ) -> Callable[[C], C]:
        """Declares a class as an actor type. Each public method takes a Context, and at most one argument.

        With an initial `state`, such as a dataclass, Pydantic model or JSON value, the actor is durable.
        `migrate(state, version)` converts the JSON that was stored with a lower `schema_version`. `turn_timeout` limits
        one running method: 30 s by default, and at most an hour. With `typed`, which is the default for a state that is
        not plain JSON, arguments are checked and converted by their annotations. Tells are refused while an actor has
        `inbox_capacity` unfinished messages: 1,024 by default and at most.
        """

        def declare(cls: C) -> C:
            self._check_new(name)
            declaration = host_pb2.HostRequest.Type(
                name=name,
                durable=state is not None,
                schema_version=schema_version,
                idle_timeout_ms=to_millis(idle_timeout, "idle_timeout"),
                turn_timeout_ms=to_millis(turn_timeout, "turn_timeout", _HOUR),
                retry=retry._wire() if retry else None,
            )
            if inbox_capacity is not None:
                if state is None:
                    raise InvalidArgumentError("inbox_capacity applies only to a durable type; declare it with state=")
                declaration.inbox_capacity = to_count(inbox_capacity, "inbox_capacity", MAX_INBOX_CAPACITY)
            methods = {}
            activate_hook, passivate_hook = _hook(cls, "on_activate"), _hook(cls, "on_passivate")
            for key, function in inspect.getmembers(cls, inspect.isfunction):
                is_static = isinstance(inspect.getattr_static(cls, key), staticmethod)
                if key.startswith("_") or key in (activate_hook, passivate_hook) or is_static:
                    continue
                method = _method(function, f"{cls.__name__}.{key}", is_typed(state) if typed is None else typed)
                methods[key] = method
                declaration.methods.add(
                    name=key, read_only=method.read_only, internal=hasattr(function, "_troupe_internal")
                )
            if isinstance(state, type):
                raise BadValueError(f"state must be an initial value, such as {state.__name__}(), and not a class")
            shape = shape_of(state.__class__) if is_typed(state) else ANY
            initial = read_back(shape, state, shape.encode(state, "state"), "state")
            self._types[name] = ActorType(
                declaration=declaration,
                factory=cls,
                methods=methods,
                initial_state=initial,
                migrate=migrate,
                state_shape=shape,
                on_activate=activate_hook,
                on_passivate=passivate_hook,
            )
            return cls

        return declare

    def steps(
        self, name: str, *, retry: RetryPolicy | None = None, turn_timeout: Duration | None = None, typed: bool = True
    ) -> Steps:
        """Declares a group of steps for workflows, and returns the decorator that adds a function to it.

        The group is one actor type, so `retry` and `turn_timeout` are as for `actor`. With `typed`, arguments and
        results are checked and converted by their annotations.
        """
        self._check_new(name)
        declaration = host_pb2.HostRequest.Type(
            name=name,
            durable=True,
            schema_version=1,
            turn_timeout_ms=to_millis(turn_timeout, "turn_timeout", _HOUR),
            retry=retry._wire() if retry else None,
        )
        steps = Steps(declaration, typed)
        self._types[name] = steps._type
        return steps

    def workflow(
        self, name: str, *, keep: Duration = datetime.timedelta(days=30), typed: bool = True
    ) -> Callable[[Callable[..., Coroutine[Any, Any, R]]], Workflow[R]]:
        """Declares an `async` function as a workflow. It takes a Flow, and at most one argument: the run's input.

        A worker may replay the function from the top, so it must be deterministic, and leave effects to steps.
        A finished run is deleted after `keep`. With `typed`, the input is checked and converted by its annotation.
        """
        keep_ms = to_millis(keep, "keep")

        def declare(function: Callable[..., Coroutine[Any, Any, R]]) -> Workflow[R]:
            self._check_new(name)
            workflow = self._workflows[name] = Workflow(name, function, keep_ms, typed)
            return workflow

        return declare

    def _declarations(self) -> dict[str, host_pb2.HostRequest.Type]:
        of_actors = {name: each.declaration for name, each in self._types.items()}
        return of_actors | {name: each._declaration for name, each in self._workflows.items()}

    def _check_new(self, name: str) -> None:
        if name in self._types or name in self._workflows:
            raise ValueError(f"the actor type {name!r} is declared twice")
