"""Runs the turns that a node sends to a Worker."""

import asyncio
import dataclasses
import functools
import itertools
import json
from collections.abc import AsyncIterator, Callable, Collection
from typing import Any, Protocol

from . import _actors, _clock
from ._actor_types import Method
from ._asks import Asker, Asks
from ._callers import calling_as
from ._connection import Connection, Rpc
from ._context import Context, InvalidEffectError
from ._encoding import BadValueError, Duration, to_count, to_millis
from ._failures import deciding_error, error_type_of
from ._handlers import Handlers, Job, describe, process_name, public_text
from ._instances import Instance, Passivations, run_hook
from ._messages import from_message, to_message, with_text_types
from ._places import current_occupant
from ._proto import host_pb2 as pb
from ._shapes import ANY
from ._streams import AsyncService, start
from ._throttle import ThrottledError, ask_node
from ._tracing import trace
from ._worker import Worker
from ._workflow_host import WorkflowInstances
from .errors import (
    Code,
    DoNotRetryError,
    FailedPreconditionError,
    InvalidArgumentError,
    OutOfRangeError,
    RetryLaterError,
    TroupeError,
)

_HOST = Rpc("/troupe.actor.v1.HostService/Host", pb.HostResponse)

_DEFAULT_THREADS = 64
_DEFAULT_ASYNC_CONCURRENCY = 1024
_MAX_CONCURRENCY = 16384
# After this time, an invocation starts no further turn, and its finished turns are reported.
_BATCH_TIME = 0.05
_ENOUGH_RESULT_BYTES = 256 << 10
_MAX_TURN_BYTES = 1536 << 10


class HostStream(Protocol):
    """The Host call, or the test kit's replacement for it."""

    def send(self, request: pb.HostRequest) -> None: ...

    def __aiter__(self) -> AsyncIterator[pb.HostResponse]: ...


@dataclasses.dataclass(eq=False)
class _Session:
    """What the invocations of one stream share."""

    stream: HostStream
    asker: Asker
    handlers: Handlers
    passivations: Passivations
    # What the node has been told of other streams: how many invocations they have, and the message of each.
    leftover: int
    leftover_messages: dict["_Invocation", str]
    # The number of its own invocations.
    running: int = 0


class _UndecodableError(BadValueError):
    """The argument does not fit this worker's method. It may fit another's."""


def _arguments(method: Method, turn: pb.Invocation.Turn) -> list[Any]:
    if method.needs_argument and not turn.json:
        raise _UndecodableError(f"{turn.method!r} needs an argument")
    field = f"the argument of {turn.method!r}"
    try:
        return [method.decode(from_message(turn.json, field), field)] if turn.json else []
    except InvalidArgumentError as error:
        raise _UndecodableError(str(error)) from None


class _Invocation:
    """Some turns of one instance."""

    def __init__(self, wire: pb.Invocation, instance: Instance, session: _Session) -> None:
        self._wire = wire
        self._instance = instance
        self._type = instance.type
        self._session = session
        # Its caller may hold the place that it would wait for.
        self._job = Job(session.handlers, urgent=any(turn.callers for turn in wire.turns))
        self._result = pb.InvocationResult(id=wire.id)
        self._callers: list[str] = []
        self._asks: Asks | None = None
        self._complete = self._overdue = False
        self._early_report: asyncio.TimerHandle | None = None
        # That of the turn which is running, or is about to.
        self.message_id: str = wire.turns[0].message_id if wire.turns else ""

    def belongs_to(self, session: _Session) -> bool:
        return self._session is session

    def start(self, on_end: Callable[[], None]) -> None:
        def end() -> None:
            if self._early_report:
                self._early_report.cancel()
            if not self._complete:
                self._result.turns.add(code=Code.CANCELLED, error="the handler was cancelled")
            self._instance.abandon = None
            self._session.stream.send(pb.HostRequest(results=[self._result]))
            on_end()

        self._instance.abandon = self._abandon
        self._job.start(self._run, end)

    def _abandon(self) -> None:
        self._callers.clear()
        self._job.cancel()
        if self._asks:
            self._asks.end()

    async def _run(self) -> None:
        current_occupant.set(self._job)
        overdue_at = _clock.now() + _BATCH_TIME
        try:
            state = await self._load()
        except Exception as error:
            self._result.state_error = describe(error, f"loading the state of {self._wire.actor!r}")[1]
            self._complete = True
            return
        size = 0
        if len(self._wire.turns) > 1:
            delay = overdue_at - _clock.now()
            self._early_report = asyncio.get_running_loop().call_later(delay, self._report_early)
        self._instance.remember(self._wire, state)
        for turn in self._wire.turns:
            if self._job.cancelled.is_set():
                return
            outcome = await self._outcome(turn, state)
            self._result.turns.append(outcome)
            deletes = outcome.deletes_state or outcome.deletes_actor
            state = self._type.initial_state if deletes else outcome.state_json or state
            # The passivation hook must not see the state of a turn that the node has given up.
            if not self._job.cancelled.is_set():
                self._instance.remember(self._wire, state)
            size += outcome.ByteSize()
            overdue = self._overdue or _clock.now() >= overdue_at
            leaves = outcome.passivate or outcome.deletes_actor
            if overdue or size >= _ENOUGH_RESULT_BYTES or leaves or (outcome.code and turn.message_id):
                break
        self._complete = True

    def _report_early(self) -> None:
        """Even without a finished turn, or after being abandoned, this tells the node which turn is running."""
        if self._complete:
            return
        self._overdue = self._result.more = True
        self._session.stream.send(pb.HostRequest(results=[self._result]))
        self._result = pb.InvocationResult(id=self._wire.id)

    async def _load(self) -> str:
        stored, version = self._wire.state_json, self._wire.schema_version
        if not stored:
            return self._type.initial_state
        if self._type.migrate and version < self._type.declaration.schema_version:
            migrated = await self._job.call(self._type.migrate, json.loads(stored), version)
            if (shape := self._type.state_shape) is not ANY:
                migrated = shape.decode(with_text_types(migrated, "state"), "state")
            stored = shape.encode(migrated, "state")
        return self._type.normalize_state(stored)

    async def _outcome(self, turn: pb.Invocation.Turn, state: str) -> pb.InvocationResult.Turn:
        self.message_id, self._asks = turn.message_id, Asks(self._session.asker)
        try:
            return await self._turn(turn, state)
        except Exception as error:
            return self._failure(turn, error, invalid_result=isinstance(deciding_error(error), InvalidEffectError))
        finally:
            self._asks.end()

    def _failure(self, turn: pb.Invocation.Turn, error: Exception, *, invalid_result: bool) -> pb.InvocationResult.Turn:
        what = f"in message {turn.message_id}, the method {turn.method!r} of {self._wire.actor!r}"
        code, text = describe(error, what)
        deciding = deciding_error(error)
        return pb.InvocationResult.Turn(
            code=code,
            error=text,
            public_error=public_text(error),
            retry_after_ms=to_millis(deciding.delay) if isinstance(deciding, RetryLaterError) else 0,
            booking=deciding.booking if isinstance(deciding, ThrottledError) else b"",
            no_retry=isinstance(deciding, DoNotRetryError),
            undecodable=isinstance(error, _UndecodableError),
            invalid_result=invalid_result,
            error_type=error_type_of(error) if self._type.steps else "",
        )

    async def _turn(self, turn: pb.Invocation.Turn, state: str) -> pb.InvocationResult.Turn:
        method = self._type.methods.get(turn.method)
        if method is None:
            raise TroupeError(f"this worker has no method {turn.method!r}", code=Code.UNIMPLEMENTED)
        arguments = _arguments(method, turn)

        context = self._context(turn, state)
        self._callers = [*turn.callers, self._wire.actor]
        with trace(turn.traceparent), calling_as(self._callers):
            if self._instance.object is None:
                await self._activate(turn, state)
            handler = getattr(self._instance.object, turn.method)
            try:
                reply = await self._job.call(handler, context, *(arguments if method.takes_argument else ()))
            finally:
                # The thread of an abandoned method may still be running it.
                context._returned = not context.cancelled
        if self._asks:
            self._asks.check_throttle()

        try:
            return self._encode_result(turn.method, context, state, reply)
        except Exception as error:
            return self._failure(turn, error, invalid_result=True)

    def _encode_result(self, name: str, context: Context, state: str, reply: Any) -> pb.InvocationResult.Turn:
        outcome = context._effects
        unchanged = self._type.initial_state if outcome.deletes_state else state
        if not outcome.deletes_actor and (new_state := self._type.encode_state(context.state, unchanged)) != unchanged:
            outcome.state_json, outcome.deletes_state = new_state, False
        self._check_effects(name, self._type.methods[name], outcome)
        if reply is not None:
            outcome.reply_json = to_message(reply, "reply")
        if outcome.ByteSize() > _MAX_TURN_BYTES:
            raise OutOfRangeError(f"the reply and the effects of {name!r} exceed 1.5 MiB")
        return outcome

    def _context(self, turn: pb.Invocation.Turn, state: str) -> Context:
        return Context(self._wire, turn, state, self._type, self._job.cancelled, self._asks)

    async def _activate(self, turn: pb.Invocation.Turn, state: str) -> None:
        await self._session.passivations.before_activation(self._wire.actor)
        created = await self._job.call(self._type.factory)
        keep = functools.partial(setattr, self._instance, "object", created)
        if self._type.on_activate:
            await run_hook(self._job, getattr(created, self._type.on_activate), self._context(turn, state), state, keep)
        else:
            keep()
        # An async hook may have ignored its cancellation.
        if self._job.cancelled.is_set():
            raise asyncio.CancelledError

    def _check_effects(self, name: str, method: Method, effects: pb.InvocationResult.Turn) -> None:
        deletes = effects.deletes_state or effects.deletes_actor
        stores = effects.state_json or deletes or effects.sends or effects.reminders
        if (method.read_only and (stores or effects.tells)) or (stores and not self._type.declaration.durable):
            cause = "it is read-only" if method.read_only else "its type is declared without state="
            raise FailedPreconditionError(f"{name!r} cannot change state, send or set reminders: {cause}")


class Host:
    """Keeps the instances of each stream, and tells each which handlers earlier ones are still running."""

    def __init__(
        self, worker: Worker, asker: Asker, name: str = "", concurrency: int | None = None, threads: int | None = None
    ) -> None:
        self._types, self._workflows = dict(worker._types), dict(worker._workflows)
        if threads is not None:
            threads = min(to_count(threads, "threads", 1 << 31), _MAX_CONCURRENCY)
        if concurrency is None:
            all_async = all(method.is_async for each in self._types.values() for method in each.methods.values())
            concurrency = threads or (_DEFAULT_ASYNC_CONCURRENCY if all_async else _DEFAULT_THREADS)
        to_count(concurrency, "concurrency", _MAX_CONCURRENCY)
        self._asker = asker
        self._handlers = Handlers(concurrency, threads or concurrency)
        self.passivations = Passivations()
        declarations = worker._declarations().values()
        self.request = pb.HostRequest(
            open=pb.HostRequest.Open(types=declarations, client=name or process_name(), concurrency=concurrency)
        )
        # The open streams, with the newest last, and the invocations of all streams.
        self._sessions: list[_Session] = []
        self._running: set[_Invocation] = set()
        # Those that `request` names.
        self._announced: dict[_Invocation, str] = {}

    def prepare_request(self) -> None:
        """For the next stream, all invocations are left over."""
        named = (each for each in self._running if each.message_id)
        self._announced = {each: each.message_id for each in itertools.islice(named, _MAX_CONCURRENCY)}
        self.request.leftover = len(self._running)
        self.request.leftover_messages[:] = self._announced.values()

    def close(self) -> None:
        self._handlers.close()
        self.passivations.close()

    async def consume(self, stream: HostStream) -> None:
        instances: dict[int, Instance] = {}
        workflows = WorkflowInstances(self._workflows, stream.send)
        leftover = self.request.leftover
        session = _Session(stream, self._asker, self._handlers, self.passivations, leftover, self._announced)
        self._sessions.append(session)
        # Some may have ended while the stream was being opened.
        self._report_leftover(self._announced.keys() - self._running)
        self._name_leftover()
        try:
            async for response in stream:
                for number in response.passivated:
                    if instance := instances.pop(number, None):
                        self.passivations.drop(instance)
                    else:
                        workflows.drop(number)
                for wire in response.invocations:
                    if wire.HasField("history"):
                        workflows.invoke(wire)
                        continue
                    instance = instances.get(wire.instance)
                    if instance and instance.abandon:
                        # The node has given up on that invocation, and one object never runs two.
                        self.passivations.drop(instance)
                    if instance is None or instance.dropped:
                        instance = instances[wire.instance] = Instance(self._types[wire.actor.partition(":")[0]])
                    self._start(_Invocation(wire, instance, session), instance, session)
                self._name_leftover(besides=session)
        finally:
            self._sessions.remove(session)
            self._name_leftover()
            workflows.close()
            for instance in instances.values():
                self.passivations.drop(instance)

    def _start(self, invocation: _Invocation, instance: Instance, session: _Session) -> None:
        def ended() -> None:
            self._running.remove(invocation)
            session.running -= 1
            self._report_leftover([invocation])
            if instance.dropped:
                self.passivations.drop(instance)

        self._running.add(invocation)
        session.running += 1
        self._report_leftover()
        invocation.start(ended)

    def _name_leftover(self, besides: _Session | None = None) -> None:
        """While streams overlap, one may start messages of which the other's node has not been told."""
        if not self._sessions or (newest := self._sessions[-1]) is besides:
            return
        known = newest.leftover_messages
        others = (each for each in self._running if not each.belongs_to(newest))
        if news := {each: each.message_id for each in others if each.message_id != known.get(each, "")}:
            ended = [known[each] for each in news if each in known]
            newest.stream.send(pb.HostRequest(leftover_messages=news.values(), ended_messages=ended))
            known.update(news)

    def _report_leftover(self, ended: Collection[_Invocation] = ()) -> None:
        for session in self._sessions:
            messages = [session.leftover_messages.pop(each) for each in ended if each in session.leftover_messages]
            leftover = len(self._running) - session.running
            if messages or (leftover != session.leftover and session is self._sessions[-1]):
                session.leftover = leftover
                session.stream.send(pb.HostRequest(leftover=leftover, ended_messages=messages))


def asker_of(connection: Connection) -> Asker:
    return Asker(functools.partial(_actors.ask, connection), connection.budget, functools.partial(ask_node, connection))


async def serve(connection: Connection, host: Host, timeout: Duration | None) -> AsyncService:
    finish = host.passivations.finished
    return await start(connection, _HOST, host.request, host.consume, timeout, host.close, finish, host.prepare_request)
