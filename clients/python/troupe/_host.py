"""Runs the turns that a node sends to a Worker."""

import asyncio
import json
import time
from collections.abc import Callable
from typing import Any

from ._callers import calling_as
from ._connection import Connection, Rpc
from ._encoding import BadValueError, from_json, normalize, to_count, to_json, to_millis
from ._handlers import Handlers, Job, describe, process_name
from ._proto import host_pb2 as pb
from ._streams import AsyncService, Stream, start
from ._tracing import trace
from ._worker import ActorType, Context, Worker
from .errors import (
    Code,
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


def _state_to_json(state: object, stored: str) -> str:
    try:
        return to_json(state, "state")
    except BadValueError:
        # A stored state that fails the check can still be read.
        if state == json.loads(stored):
            return stored
        raise


class _Instance:
    """One activation of an actor."""

    def __init__(self, actor_type: ActorType) -> None:
        self.type = actor_type
        self.object: Any = None
        self.running: _Invocation | None = None


class _Invocation:
    """Some turns of one instance."""

    def __init__(
        self, wire: pb.Invocation, instance: _Instance, handlers: Handlers, stream: Stream[pb.HostResponse]
    ) -> None:
        self._wire = wire
        self._instance = instance
        self._type = instance.type
        self._stream = stream
        # Its caller may hold the place that it would wait for.
        self._job = Job(handlers, urgent=any(turn.callers for turn in wire.turns))
        self._result = pb.InvocationResult(id=wire.id)
        self._callers: list[str] = []
        self._complete = self._overdue = False

    def start(self, partial_results: bool, on_end: Callable[[], None]) -> None:
        def end() -> None:
            if not self._complete:
                self._result.turns.add(code=Code.CANCELLED, error="the handler was cancelled")
            self._instance.running = None
            self._stream.send(pb.HostRequest(results=[self._result]))
            on_end()

        self._instance.running = self
        self._job.start(lambda: self._run(partial_results), end)

    def abandon(self) -> None:
        self._callers.clear()
        self._job.cancel()

    async def _run(self, partial_results: bool) -> None:
        overdue_at = time.monotonic() + _BATCH_TIME
        try:
            state = await self._load()
        except Exception as error:
            self._result.state_error, self._complete = describe(error)[1], True
            return
        size = 0
        timer: asyncio.TimerHandle | None = None
        if partial_results and len(self._wire.turns) > 1:
            # Even without a finished turn, the report tells the node which one is running.
            timer = asyncio.get_running_loop().call_later(overdue_at - time.monotonic(), self._report_early)
        try:
            for turn in self._wire.turns:
                if self._job.cancelled.is_set():
                    return
                outcome = await self._outcome(turn, state)
                self._result.turns.append(outcome)
                state = self._type.initial_state if outcome.deletes_state else outcome.state_json or state
                size += outcome.ByteSize()
                overdue = self._overdue or time.monotonic() >= overdue_at
                if overdue or size >= _ENOUGH_RESULT_BYTES or (outcome.code and turn.message_id):
                    break
            self._complete = True
        finally:
            if timer:
                timer.cancel()

    def _report_early(self) -> None:
        self._overdue = self._result.more = True
        self._stream.send(pb.HostRequest(results=[self._result]))
        self._result = pb.InvocationResult(id=self._wire.id)

    async def _load(self) -> str:
        """Returns the state as `to_json` writes it, so that a comparison of texts detects a change."""
        stored, version = self._wire.state_json, self._wire.schema_version
        if not stored:
            return self._type.initial_state
        if self._type.migrate and version < self._type.declaration.schema_version:
            return to_json(await self._job.call(self._type.migrate, json.loads(stored), version), "state")
        return normalize(stored)

    async def _outcome(self, turn: pb.Invocation.Turn, state: str) -> pb.InvocationResult.Turn:
        try:
            return await self._turn(turn, state)
        except Exception as error:
            code, text = describe(error)
            delay = to_millis(error.delay) if isinstance(error, RetryLaterError) else 0
            return pb.InvocationResult.Turn(code=code, error=text, retry_after_ms=delay)

    async def _turn(self, turn: pb.Invocation.Turn, state: str) -> pb.InvocationResult.Turn:
        method = self._type.methods.get(turn.method)
        if method is None:
            raise TroupeError(f"this worker has no method {turn.method!r}", code=Code.UNIMPLEMENTED)
        arguments = [from_json(turn.json, f"the argument of {turn.method!r}")] if turn.json else []
        if method.needs_argument and not arguments:
            raise InvalidArgumentError(f"{turn.method!r} needs an argument")

        context = Context(self._wire, turn, state, self._type.initial_state, self._job.cancelled)
        self._callers = [*turn.callers, self._wire.actor]
        with trace(turn.traceparent), calling_as(self._callers):
            if self._instance.object is None:
                self._instance.object = await self._job.call(self._type.factory)
            handler = getattr(self._instance.object, turn.method)
            reply = await self._job.call(handler, context, *(arguments if method.takes_argument else ()))

        outcome = context._effects
        unchanged = self._type.initial_state if outcome.deletes_state else state
        if (new_state := _state_to_json(context.state, unchanged)) != unchanged:
            outcome.state_json, outcome.deletes_state = new_state, False
        if outcome.ByteSize() and (method.read_only or not self._type.declaration.durable):
            cause = "it is read-only" if method.read_only else "its type is declared without state="
            raise FailedPreconditionError(f"{turn.method!r} cannot change state, send or set reminders: {cause}")
        if reply is not None:
            outcome.reply_json = to_json(reply, "reply")
        if outcome.ByteSize() > _MAX_TURN_BYTES:
            raise OutOfRangeError(f"the reply and the effects of {turn.method!r} exceed 1.5 MiB")
        return outcome


class _Host:
    """Keeps the instances of each stream, and tells the newest how many handlers earlier ones are still running."""

    def __init__(self, worker: Worker, name: str, concurrency: int, threads: int) -> None:
        self._types = dict(worker._types)
        self.handlers = Handlers(concurrency, threads)
        declarations = [each.declaration for each in self._types.values()]
        self.request = pb.HostRequest(
            open=pb.HostRequest.Open(types=declarations, client=name, concurrency=concurrency)
        )
        self._running = 0
        # The newest stream, its invocations, and the `leftover` that it was last sent.
        self._stream: Stream[pb.HostResponse] | None = None
        self._invocations: set[_Invocation] = set()
        self._reported: int | None = None

    async def consume(self, stream: Stream[pb.HostResponse]) -> None:
        instances: dict[int, _Instance] = {}
        invocations: set[_Invocation] = set()
        partial_results = False
        self._stream, self._invocations, self._reported = stream, invocations, None
        # The number may have changed while the stream was being opened.
        self._count(0)
        try:
            async for response in stream:
                partial_results |= response.accepts_partial_results
                for number in response.passivated:
                    if (instance := instances.pop(number, None)) and instance.running:
                        instance.running.abandon()
                for wire in response.invocations:
                    instance = instances.get(wire.instance)
                    if instance and instance.running:
                        # The node has given up on that invocation, and one object never runs two.
                        instance.running.abandon()
                    if instance is None or instance.running:
                        instance = instances[wire.instance] = _Instance(self._types[wire.actor.partition(":")[0]])
                    self._start(_Invocation(wire, instance, self.handlers, stream), invocations, partial_results)
        finally:
            for invocation in invocations:
                invocation.abandon()

    def _start(self, invocation: _Invocation, invocations: set[_Invocation], partial_results: bool) -> None:
        def ended() -> None:
            invocations.remove(invocation)
            self._count(-1)

        invocations.add(invocation)
        self._count(1)
        invocation.start(partial_results, ended)

    def _count(self, change: int) -> None:
        self._running += change
        # For the next stream, all are left over.
        self.request.leftover = self._running
        leftover = self._running - len(self._invocations)
        if self._stream and leftover != self._reported:
            self._reported = leftover
            self._stream.send(pb.HostRequest(leftover=leftover))


async def host(
    connection: Connection,
    worker: Worker,
    name: str,
    concurrency: int | None,
    threads: int | None,
    timeout: float | None,
) -> AsyncService:
    if threads is not None:
        threads = min(to_count(threads, "threads", 1 << 31), _MAX_CONCURRENCY)
    if concurrency is None:
        all_async = all(method.is_async for each in worker._types.values() for method in each.methods.values())
        concurrency = threads or (_DEFAULT_ASYNC_CONCURRENCY if all_async else _DEFAULT_THREADS)
    to_count(concurrency, "concurrency", _MAX_CONCURRENCY)
    running = _Host(worker, name or process_name(), concurrency, threads or concurrency)
    return await start(connection, _HOST, running.request, running.consume, timeout, running.handlers.close)
