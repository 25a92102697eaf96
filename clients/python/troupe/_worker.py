"""What an application writes to host actors: their declarations, and the context of a turn."""

import dataclasses
import datetime
import inspect
import json
import math
import threading
from collections.abc import Callable
from typing import Any, TypeVar

from ._encoding import to_count, to_json, to_millis
from ._proto import host_pb2
from .errors import InvalidArgumentError

C = TypeVar("C", bound=type)
F = TypeVar("F", bound=Callable[..., Any])

_HOUR = 3600


@dataclasses.dataclass(frozen=True, kw_only=True)
class RetryPolicy:
    """How a queued message is retried after a failed turn. It becomes a dead letter at either limit.

    Without a limit, it has 5 attempts. Times are in seconds, and None stands for the default.
    """

    # Including the first.
    max_attempts: int | None = None
    # Since the first failure.
    max_duration: float | None = None
    # The first pause (0.1), its growth (4), and the longest pause (60). A pause is at most an hour.
    initial_backoff: float | None = None
    multiplier: float | None = None
    max_backoff: float | None = None

    def __post_init__(self) -> None:
        self._wire()

    def _wire(self) -> host_pb2.RetryPolicy:
        if self.multiplier is not None and not 1 <= self.multiplier < math.inf:
            raise InvalidArgumentError(f"multiplier must be at least 1, not {self.multiplier}")
        if self.initial_backoff and self.max_backoff and self.max_backoff < self.initial_backoff:
            raise InvalidArgumentError("max_backoff must be at least initial_backoff")
        return host_pb2.RetryPolicy(
            max_attempts=0 if self.max_attempts is None else to_count(self.max_attempts, "max_attempts", 2**32 - 1),
            max_duration_ms=to_millis(self.max_duration, "max_duration"),
            initial_backoff_ms=to_millis(self.initial_backoff, "initial_backoff", _HOUR),
            backoff_multiplier=self.multiplier,
            max_backoff_ms=to_millis(self.max_backoff, "max_backoff", _HOUR),
        )


def read_only(method: F) -> F:
    """Marks a method without effects, whose asks are not written to the log."""
    vars(method)["_troupe_read_only"] = True
    return method


def internal(method: F) -> F:
    """Marks a method that only reminders and other virtual actors may call."""
    vars(method)["_troupe_internal"] = True
    return method


class Context:
    """One turn of an actor. Its state, sends and reminders are committed together, unless the method raises."""

    def __init__(
        self,
        invocation: host_pb2.Invocation,
        turn: host_pb2.Invocation.Turn,
        state: str,
        initial: str,
        cancelled: threading.Event | None = None,
    ) -> None:
        # "type:id", and the ID alone.
        self.actor: str = invocation.actor
        self.id: str = invocation.actor.partition(":")[2]
        # A JSON value, which the method may change or replace. None if the actor is not durable.
        self.state: Any = json.loads(state)
        # Grows with each commit, so it can serve as a fencing token.
        self.version: int = invocation.version
        self.time = datetime.datetime.fromtimestamp(invocation.time_ms / 1000, datetime.UTC)
        # The actor that sent the message; empty for a client and a reminder.
        self.sender: str = turn.sender
        # The same each time that the message is handled, so it can serve as an idempotency key for other systems.
        self.message_id: str = turn.message_id
        self.reminder: str = turn.reminder
        self.missed_ticks: int = turn.missed_ticks
        # The W3C trace context, or empty. Calls that the method makes inherit it.
        self.traceparent: str = turn.traceparent
        # Its W3C tracestate, for the method's own spans. Calls do not inherit it.
        self.tracestate: str = turn.tracestate
        self._initial = initial
        self._effects = host_pb2.InvocationResult.Turn()
        self._cancelled = cancelled or threading.Event()

    @property
    def cancelled(self) -> bool:
        """True once the turn is abandoned, as after its time limit. Its effects will be discarded."""
        return self._cancelled.is_set()

    def wait_cancelled(self, timeout: float | None = None) -> bool:
        """Blocks for up to `timeout` seconds, and returns `cancelled`. An async method gets CancelledError instead."""
        return self._cancelled.wait(timeout)

    def delete_state(self) -> None:
        """Deletes the stored state. `state` has its initial value again."""
        self.state = json.loads(self._initial)
        self._effects.deletes_state = True

    def send(self, actor: str, method: str, argument: Any = ...) -> None:
        """Delivers a message to the durable actor "type:id" exactly once, if this turn commits."""
        payload = "" if argument is ... else to_json(argument, "argument")
        self._effects.sends.add(actor=actor, method=method, json=payload)

    def remind(
        self,
        name: str,
        method: str,
        argument: Any = ...,
        *,
        after: float | None = None,
        at: datetime.datetime | None = None,
        every: float | None = None,
        cron: str | None = None,
        zone: str = "",
    ) -> None:
        """Sets or replaces a durable reminder that calls `method`. Give one of `after`, `at`, `every` and `cron`."""
        if sum(each is not None for each in (after, at, every, cron)) != 1:
            raise InvalidArgumentError("a reminder needs exactly one of after, at, every and cron")
        if after is not None:
            at = self.time + datetime.timedelta(seconds=after)
        self._effects.reminders.add(
            name=name,
            method=method,
            json="" if argument is ... else to_json(argument, "argument"),
            at_ms=None if at is None else round(at.timestamp() * 1000),
            every_ms=None if every is None else to_millis(every),
            cron=cron,
            zone=zone,
        )

    def cancel_reminder(self, name: str) -> None:
        self._effects.reminders.add(name=name)


@dataclasses.dataclass(frozen=True)
class Method:
    read_only: bool
    takes_argument: bool
    needs_argument: bool
    is_async: bool


@dataclasses.dataclass(frozen=True)
class ActorType:
    declaration: host_pb2.HostRequest.Type
    factory: Callable[[], Any]
    methods: dict[str, Method]
    initial_state: str
    migrate: Callable[[Any, int], Any] | None


def _accepts(function: Callable[..., Any], arguments: int) -> bool:
    try:
        inspect.signature(function).bind(*[None] * arguments)
    except TypeError:
        return False
    return True


class Worker:
    """A set of actor types, which `client.host` runs."""

    def __init__(self) -> None:
        self._types: dict[str, ActorType] = {}

    def actor(
        self,
        name: str,
        *,
        state: Any = None,
        schema_version: int = 1,
        migrate: Callable[[Any, int], Any] | None = None,
        idle_timeout: float | None = None,
        turn_timeout: float | None = None,
        retry: RetryPolicy | None = None,
    ) -> Callable[[C], C]:
        """Declares a class as an actor type. Each public method takes a Context, and at most one argument.

        With an initial `state`, the actor is durable. `migrate(state, version)` converts the state that was stored
        with a lower `schema_version`. `turn_timeout` limits one running method: 30 s by default, and at most an hour.
        """

        def declare(cls: C) -> C:
            if name in self._types:
                raise ValueError(f"the actor type {name!r} is declared twice")
            declaration = host_pb2.HostRequest.Type(
                name=name,
                durable=state is not None,
                schema_version=schema_version,
                idle_timeout_ms=to_millis(idle_timeout, "idle_timeout"),
                turn_timeout_ms=to_millis(turn_timeout, "turn_timeout", _HOUR),
                retry=retry._wire() if retry else None,
            )
            methods = {}
            for key, function in inspect.getmembers(cls, inspect.isfunction):
                if key.startswith("_") or isinstance(inspect.getattr_static(cls, key), staticmethod):
                    continue
                if not _accepts(function, 2) and not _accepts(function, 3):
                    raise TypeError(f"{cls.__name__}.{key} must take (self, ctx) or (self, ctx, argument)")
                reads = hasattr(function, "_troupe_read_only")
                is_async = inspect.iscoroutinefunction(function)
                methods[key] = Method(reads, _accepts(function, 3), not _accepts(function, 2), is_async)
                declaration.methods.add(name=key, read_only=reads, internal=hasattr(function, "_troupe_internal"))
            self._types[name] = ActorType(declaration, cls, methods, to_json(state, "state"), migrate)
            return cls

        return declare
