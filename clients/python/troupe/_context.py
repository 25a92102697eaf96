"""What a handler gets: the context of its turn, and the outcome of a request."""

import dataclasses
import datetime
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from ._actors import new_call, reply_decoder
from ._asks import Asks
from ._encoding import BadValueError, Duration, to_millis, to_seconds, to_text
from ._messages import to_argument
from ._proto import host_pb2
from ._run_messages import run_name, start_argument
from ._shapes import Shape
from ._streams import log
from ._throttle import new_request
from .errors import ClosedError, Code, InvalidArgumentError, TroupeError, error_for

if TYPE_CHECKING:
    import typing_extensions

    from ._actor_types import ActorType

    S = typing_extensions.TypeVar("S", default=Any)
    R = typing_extensions.TypeVar("R", default=Any)
    C = typing_extensions.TypeVar("C", default=Any)
else:
    S, R, C = TypeVar("S"), TypeVar("R"), TypeVar("C")

_MAX_REQUEST_TIMEOUT = 365 * 86400


@dataclasses.dataclass(frozen=True)
class Outcome(Generic[R, C]):
    """The result of `Context.request`. It has an `error` if the request failed, and otherwise the `reply`."""

    context: C
    reply: R | None = None
    error: TroupeError | None = None
    # The request's own timeout has passed. `error` is set too, but the target may still commit.
    timed_out: bool = False


def decode_outcome(reply: Shape, context: Shape, value: Any, field: str) -> Outcome:
    match value:
        case {"timed_out": True, "error": {"message": str(message)}}:
            # DeadlineExceededError would promise that nothing was done.
            error = TroupeError(message, code=Code.DEADLINE_EXCEEDED)
            return Outcome(context.decode_message(value.get("context"), "context"), error=error, timed_out=True)
        case {"error": {"code": str(code), "message": str(message)}}:
            error = error_for(Code.__members__.get(code, Code.UNKNOWN), message)
            return Outcome(context.decode_message(value.get("context"), "context"), error=error)
        case {"reply": result}:
            return Outcome(
                context.decode_message(value.get("context"), "context"), reply.decode_message(result, "reply")
            )
    raise InvalidArgumentError(f"{field} is not the outcome of a request")


class InvalidEffectError(BadValueError):
    """A value in a message or reminder cannot be encoded, so the turn has no result that could be committed."""


def _encode(value: Any, field: str = "argument") -> str:
    try:
        return to_argument(value, field)
    except BadValueError as error:
        raise InvalidEffectError(str(error)) from None


class Context(Generic[S]):
    """One turn of an actor. Its state, sends and reminders are committed together, unless the method raises."""

    def __init__(
        self,
        invocation: host_pb2.Invocation,
        turn: host_pb2.Invocation.Turn,
        state: str,
        actor_type: "ActorType",
        cancelled: threading.Event,
        asks: Asks | None = None,
    ) -> None:
        """`asks` is None outside a turn. To get a context in a test, use troupe.testing."""
        # "type:id", and the ID alone.
        self.actor: str = invocation.actor
        self.id: str = invocation.actor.partition(":")[2]
        # A typed or JSON value, which the method may change or replace. None if the actor is not durable.
        self.state: S = actor_type.decode_state(state)
        # Grows with each commit, so it can serve as a fencing token.
        self.version: int = invocation.version
        self.time = datetime.datetime.fromtimestamp(invocation.time_ms / 1000, datetime.UTC)
        # The actor that sent the message; empty for a client and a reminder.
        self.sender: str = turn.sender
        # The same each time that the message is handled, so it can serve as an idempotency key for other systems.
        self.message_id: str = turn.message_id
        # Counts from 1, again after a replay. RetryLaterError uses up none.
        self.attempt: int = turn.attempt
        self.reminder: str = turn.reminder
        self.missed_ticks: int = turn.missed_ticks
        # The W3C trace context, or empty. Calls that the method makes inherit it.
        self.traceparent: str = turn.traceparent
        # Its W3C tracestate, for the method's own spans. Calls do not inherit it.
        self.tracestate: str = turn.tracestate
        self._type = actor_type
        self._turn = turn
        self._asks = asks
        self._effects = host_pb2.InvocationResult.Turn()
        self._cancelled = cancelled
        self._returned = False

    @property
    def cancelled(self) -> bool:
        """True once the turn is abandoned, as at its time limit or by a deletion. Its effects will be discarded."""
        return self._cancelled.is_set()

    def wait_cancelled(self, timeout: Duration | None = None) -> bool:
        """Blocks for up to `timeout` seconds, and returns `cancelled`. An async method gets CancelledError instead."""
        return self._cancelled.wait(to_seconds(timeout, "timeout"))

    def delete_state(self) -> None:
        """Deletes the stored state. `state` has its initial value again."""
        self.state = self._type.decode_state(self._type.initial_state)
        self._effects_for("delete_state").deletes_state = True

    def delete_actor(self) -> None:
        """Deletes the state, reminders and dead letters when this turn commits, including those that it sets.

        Its reply and sends are delivered. Messages that still wait meet a fresh actor, but the outcomes of its
        requests so far are dropped.
        """
        self._effects_for("delete_actor").deletes_actor = True

    def send(self, actor: str, method: str, argument: Any = ...) -> None:
        """Delivers a message to the durable actor "type:id" exactly once, if this turn commits."""
        self._effects_for("send").sends.add(actor=actor, method=method, json=_encode(argument))

    def start_workflow(self, name: str, id: str, input: Any = None) -> None:
        """Starts the run `id` of a workflow, if this turn commits.

        A repeat with an equal input does nothing, and one with another input becomes a dead letter of the run.
        """
        self.send(run_name(name, id), "start", start_argument(input))

    def request(
        self,
        actor: str,
        method: str,
        argument: Any = ...,
        *,
        reply_to: str | Callable[..., Any],
        context: Any = ...,
        timeout: Duration | None = None,
    ) -> None:
        """Like `send`, and a later turn gets the reply or error exactly once, as an Outcome with this `context`.

        `reply_to` is a method of this actor that is marked `on_reply`, or its name. After `timeout`, the outcome is
        `timed_out`. The target may then still commit, and its reply is dropped.
        """
        name = reply_to if isinstance(reply_to, str) else getattr(reply_to, "__name__", "")
        if name not in self._type.methods or not self._type.methods[name].takes_outcome:
            raise InvalidArgumentError(f"reply_to must be a method that is marked @troupe.on_reply, not {name!r:.130}")
        self._effects_for("request").sends.add(
            actor=actor,
            method=method,
            json=_encode(argument),
            reply_method=name,
            context_json=_encode(context, "context"),
            timeout_ms=to_millis(timeout, "timeout", _MAX_REQUEST_TIMEOUT),
        )

    def tell(self, actor: str, method: str, argument: Any = ...) -> None:
        """Delivers a message to any virtual actor at most once, if this turn succeeds."""
        self._effects_for("tell").tells.add(actor=actor, method=method, json=_encode(argument))

    def ask(
        self,
        actor: str,
        method: str,
        argument: Any = ...,
        *,
        idempotency_key: str = "",
        timeout: Duration | None = None,
        reply_type: Any = Any,
    ) -> Any:
        """Returns another actor's reply. An async method awaits this, and a plain one blocks. A cycle fails at once.

        The ask is not undone if this turn fails or runs again. So a durable actor, and those that it asks, can only
        ask for a change to a durable actor with an `idempotency_key`.
        """
        if self._asks is None:
            raise ClosedError("ctx.ask works only in a turn; use a client instead")
        call = new_call(actor, method, argument, to_text(idempotency_key, "idempotency_key"))
        call.callers.extend([*self._turn.callers, self.actor])
        call.read_only = (self._type.declaration.durable or self._turn.read_only) and not idempotency_key
        return self._asks.ask(call, timeout, reply_decoder(reply_type))

    def throttle(self, name: str, *, per_second: float) -> Any:
        """Keeps all workers' turns with this `name` to a rate. An async method awaits this, and a plain one blocks.

        Call it first, and at most once in a turn. For a wait of more than 0.1 s, it raises a RetryLaterError, which the
        method must let pass: the message then runs again at its time, without using up an attempt. An ask cannot wait,
        and fails with OverloadedError.
        """
        request = new_request(name, per_second, self._turn)
        if self._asks is None:
            raise ClosedError("ctx.throttle works only in a turn")
        return self._asks.throttle(request)

    def passivate(self) -> None:
        """Drops this object after the turn, if that succeeds. The stored state stays."""
        self._effects_for("passivate").passivate = True

    def remind(
        self,
        name: str,
        method: str,
        argument: Any = ...,
        *,
        after: Duration | None = None,
        at: datetime.datetime | None = None,
        every: Duration | None = None,
        cron: str | None = None,
        zone: str = "",
    ) -> None:
        """Sets or replaces a durable reminder that calls `method`. Give one of `after`, `at`, `every` and `cron`.

        `zone` is the time zone of `cron`, by default UTC. An `at` without `tzinfo` is in the worker's local time.
        Setting a `cron` reminder exactly as it is changes nothing, whereas `every` starts its interval again.
        """
        if sum(each is not None for each in (after, at, every, cron)) != 1:
            raise InvalidArgumentError("a reminder needs exactly one of after, at, every and cron")
        if zone and cron is None:
            raise InvalidArgumentError("zone applies only to cron; for at, use a datetime with tzinfo=ZoneInfo(zone)")
        if not method:
            raise InvalidArgumentError("a reminder needs a method; use cancel_reminder to remove one")
        if after is not None:
            at = self.time + datetime.timedelta(seconds=to_seconds(after, "after"))
        self._effects_for("remind").reminders.add(
            name=name,
            method=method,
            json=_encode(argument),
            at_ms=None if at is None else round(at.timestamp() * 1000),
            every_ms=None if every is None else to_millis(every, "every"),
            cron=cron,
            zone=zone,
        )

    def cancel_reminder(self, name: str) -> None:
        """Cancels the reminder of this name when the turn commits."""
        self._effects_for("cancel_reminder").reminders.add(name=name)

    def _effects_for(self, call: str) -> host_pb2.InvocationResult.Turn:
        """Once the method has returned, this gives effects that are discarded."""
        if not self._returned:
            return self._effects
        text = "the method %r of %r called ctx.%s too late, so that has no effect: it must wait for its work"
        log.error(text, self._turn.method, self.actor, call, stack_info=True)
        return host_pb2.InvocationResult.Turn()
