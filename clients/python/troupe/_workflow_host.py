"""Runs the replays that a node sends on one stream, and keeps their suspended functions."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any

from ._actor_types import UnreadableStateError
from ._encoding import BadValueError
from ._flow import Flow
from ._handlers import describe, public_text
from ._proto import host_pb2 as pb
from ._replay import Replay
from ._workflow import Workflow


class _NewInputError(BadValueError):
    """The input of a new run does not fit this worker's function. It may fit another's."""


class WorkflowInstances:
    """A function never waits for I/O, so a replay needs neither a task nor a place among the worker's handlers.

    It runs in a callback of the event loop. In the stream's task, asyncio's timeouts and task groups could cancel that.
    """

    def __init__(self, workflows: Mapping[str, Workflow[Any]], send: Callable[[pb.HostRequest], None]) -> None:
        self._workflows = workflows
        self._send = send
        self._soon = asyncio.get_running_loop().call_soon
        self._replays: dict[int, Replay] = {}

    def invoke(self, invocation: pb.Invocation) -> None:
        self._soon(self._invoke, invocation)

    def drop(self, instance: int) -> None:
        if self._workflows:
            self._soon(self._drop, instance)

    def close(self) -> None:
        self._soon(self._drop_all)

    def _invoke(self, invocation: pb.Invocation) -> None:
        request = pb.HostRequest()
        result = request.results.add(id=invocation.id)
        try:
            result.turns.append(self._resume(invocation))
        except Exception as error:
            self._drop(invocation.instance)
            code, text = describe(error, f"the workflow {invocation.actor!r}", expected=False)
            if isinstance(error, UnreadableStateError):
                result.state_error = text
            else:
                undecodable = isinstance(error, _NewInputError)
                result.turns.add(code=code, error=text, public_error=public_text(error), undecodable=undecodable)
        self._send(request)

    def _resume(self, invocation: pb.Invocation) -> pb.InvocationResult.Turn:
        # A part of a message would keep the whole response in memory, for as long as the function is suspended.
        history = pb.RunHistory()
        history.CopyFrom(invocation.history)
        if history.HasField("beginning"):
            self._drop(invocation.instance)
            self._replays[invocation.instance] = self._begin(invocation.actor, history)
        replay = self._replays[invocation.instance]
        turn = replay.resume(history.outcomes)
        if replay.ended:
            self._drop(invocation.instance)
        return turn

    def _begin(self, actor: str, history: pb.RunHistory) -> Replay:
        name, _, id = actor.partition(":")
        workflow = self._workflows[name]
        try:
            arguments = workflow._arguments(history.beginning.input_json)
        except BadValueError as error:
            raise (_NewInputError if history.beginning.is_new else UnreadableStateError)(str(error)) from None
        return Replay(actor, history, lambda replay: workflow(Flow(replay, id), *arguments))

    def _drop(self, instance: int) -> None:
        if replay := self._replays.pop(instance, None):
            replay.close()

    def _drop_all(self) -> None:
        for instance in list(self._replays):
            self._drop(instance)
