"""Runs the turns that a node sends to a Worker."""

import asyncio
import json
from typing import Any

from ._connection import Connection, Rpc
from ._encoding import to_json
from ._handlers import Handlers, describe
from ._proto import host_pb2 as pb
from ._streams import AsyncService, Stream, start
from ._tracing import trace
from ._worker import ActorType, Context, Worker
from .errors import Code, FailedPreconditionError, InvalidArgumentError, OutOfRangeError, TroupeError

_HOST = Rpc("/troupe.actor.v1.HostService/Host", pb.HostResponse)

_INVOCATION_TIMEOUT = 30.0
_ENOUGH_RESULT_BYTES = 256 << 10
_MAX_TURN_BYTES = 1536 << 10


class _Instance:
    """One activation of an actor."""

    def __init__(self, actor_type: ActorType, handlers: Handlers) -> None:
        self._type = actor_type
        self._handlers = handlers
        self._object: Any = None

    async def run(self, invocation: pb.Invocation) -> pb.InvocationResult:
        result = pb.InvocationResult(id=invocation.id)
        try:
            state = self._load(invocation)
        except Exception as error:
            result.state_error = describe(error)[1]
            return result
        deadline = asyncio.get_running_loop().time() + _INVOCATION_TIMEOUT
        size = 0
        for turn in invocation.turns:
            limit = asyncio.timeout_at(deadline)
            try:
                async with limit:
                    outcome = await self._turn(invocation, turn, state)
            except Exception as error:
                late = TroupeError(f"the turns took more than {_INVOCATION_TIMEOUT:g} s", code=Code.DEADLINE_EXCEEDED)
                code, text = describe(late if limit.expired() else error)
                outcome = pb.InvocationResult.Turn(code=code, error=text)
            result.turns.append(outcome)
            state = self._type.initial_state if outcome.deletes_state else outcome.state_json or state
            size += outcome.ByteSize()
            if size >= _ENOUGH_RESULT_BYTES or (outcome.code and turn.message_id) or limit.expired():
                break
        return result

    def _load(self, invocation: pb.Invocation) -> str:
        """Returns the state as `to_json` writes it, so that a comparison of texts detects a change."""
        if not invocation.state_json:
            return self._type.initial_state
        state = json.loads(invocation.state_json)
        if self._type.migrate and invocation.schema_version < self._type.declaration.schema_version:
            state = self._type.migrate(state, invocation.schema_version)
        return to_json(state)

    async def _turn(self, invocation: pb.Invocation, turn: pb.Invocation.Turn, state: str) -> pb.InvocationResult.Turn:
        method = self._type.methods.get(turn.method)
        if method is None:
            raise TroupeError(f"this worker has no method {turn.method!r}", code=Code.UNIMPLEMENTED)
        try:
            arguments = [json.loads(turn.json)] if turn.json else []
        except ValueError as error:
            raise InvalidArgumentError(f"the argument of {turn.method!r} is not valid JSON: {error}") from None
        if method.needs_argument and not arguments:
            raise InvalidArgumentError(f"{turn.method!r} needs an argument")
        if self._object is None:
            self._object = await self._handlers.call(self._type.factory)

        context = Context(invocation, turn, state, self._type.initial_state)
        handler = getattr(self._object, turn.method)
        with trace(turn.traceparent):
            reply = await self._handlers.call(handler, context, *(arguments if method.takes_argument else ()))

        outcome = context._effects
        unchanged = self._type.initial_state if outcome.deletes_state else state
        if (new_state := to_json(context.state)) != unchanged:
            outcome.state_json, outcome.deletes_state = new_state, False
        if outcome.ByteSize() and (method.read_only or not self._type.declaration.durable):
            cause = "it is read-only" if method.read_only else "its type is declared without state="
            raise FailedPreconditionError(f"{turn.method!r} cannot change state, send or set reminders: {cause}")
        if reply is not None:
            outcome.reply_json = to_json(reply)
        if outcome.ByteSize() > _MAX_TURN_BYTES:
            raise OutOfRangeError(f"the reply and the effects of {turn.method!r} exceed 1.5 MiB")
        return outcome


async def host(connection: Connection, worker: Worker, name: str, threads: int, timeout: float | None) -> AsyncService:
    types = dict(worker._types)

    async def invoke(stream: Stream[pb.HostResponse], instance: _Instance, invocation: pb.Invocation) -> None:
        stream.send(pb.HostRequest(results=[await instance.run(invocation)]))

    async def consume(stream: Stream[pb.HostResponse]) -> None:
        instances: dict[int, _Instance] = {}
        with Handlers(threads) as handlers:
            async for response in stream:
                for number in response.passivated:
                    instances.pop(number, None)
                for invocation in response.invocations:
                    if invocation.instance not in instances:
                        instances[invocation.instance] = _Instance(types[invocation.actor.partition(":")[0]], handlers)
                    handlers.spawn(invoke(stream, instances[invocation.instance], invocation))

    opening = pb.HostRequest.Open(types=[each.declaration for each in types.values()], client=name)
    return await start(connection, _HOST, pb.HostRequest(open=opening), consume, timeout)
