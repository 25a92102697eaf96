"""Connects the runs of a LocalKit with their steps, children and replays, and reports them as GetRun does."""

import dataclasses
import json
from collections.abc import Callable, Iterable

from .._proto import host_pb2 as pb
from .._proto.virtual_pb2 import GetRunResponse, Run
from .._run_entries import REQUESTS, error_from
from ..errors import Code, FailedPreconditionError, NotFoundError, TroupeError
from . import _rules
from ._run_machine import Entry, RunMachine, Withdrawal
from ._stored import Message, Result, StoredActor


@dataclasses.dataclass
class _Call:
    """A run's request to a step or a child."""

    caller: StoredActor
    entry: Entry
    target: StoredActor


class Runs:
    def __init__(
        self,
        now: Callable[[], int],
        actor: Callable[[str], StoredActor],
        enqueue: Callable[[StoredActor, Message], None],
    ) -> None:
        self._now, self._actor, self._enqueue = now, actor, enqueue
        # The requests that have no outcome yet.
        self._calls: dict[Message, _Call] = {}
        self._requests: dict[Entry, Message] = {}
        # By the name of a child: the request by which its parent waits for it.
        self._parents: dict[str, Message] = {}

    def receive(self, actor: StoredActor, message: Message) -> Result | None:
        """Returns None for the `start` of a child, which is answered when the child ends."""
        try:
            if message.is_step and actor.name in self._parents:
                raise TroupeError(f"another run waits for {actor.name} as its child", code=Code.ALREADY_EXISTS)
            accepted = self.machine(actor).receive(message.turn.method, message.turn.json, self._now())
        except TroupeError as error:
            return Result(error=error)
        if message.is_step:
            self._parents[actor.name] = message
        self.proceed(actor)
        return None if message.is_step else Result(json.dumps(accepted))

    def machine(self, actor: StoredActor) -> RunMachine:
        if actor.run is None or not actor.run.exists(self._now()):
            actor.run = RunMachine(actor.keep)
        actor.run.keep = actor.keep
        return actor.run

    def conclude(self, message: Message, result: Result) -> None:
        """Gives a run the outcome of its request."""
        call, error = self._calls.pop(message), None
        del self._requests[call.entry]
        if result.error:
            error = Run.Error(
                code=result.error.code,
                message=str(result.error),
                type=result.error.type,
                may_have_run=message.may_have_run,
            )
        self.machine(call.caller).answer(call.entry, self._now(), result.reply, error)
        self.proceed(call.caller)

    def proceed(self, actor: StoredActor) -> None:
        """Does what the run's machine has asked for."""
        run = self.machine(actor)
        run.advance(self._now())
        while run.requests:
            self._send(actor, run.requests.pop(0))
        while run.withdrawals:
            self._withdraw(run.withdrawals.pop(0))
        if run.needs_replay and not actor.replay_queued:
            actor.replay_queued = True
            self._enqueue(actor, Message(pb.Invocation.Turn(method="replay"), is_replay=True))
        if run.status not in (Run.PENDING, Run.RUNNING) and (request := self._parents.pop(actor.name, None)):
            request.may_have_run = True
            self.conclude(request, Result(run.result_json, error_from(run.error) if run.error else None))

    def sends_of(self, actor: StoredActor, commands: Iterable[pb.RunCommand]) -> list[pb.InvocationResult.Send]:
        return [self._request(actor, each.make) for each in commands if each.make.kind in REQUESTS]

    def report(self, actor: StoredActor) -> GetRunResponse:
        if actor.state:
            raise FailedPreconditionError(f"{actor.name} is an actor, but not the run of a workflow")
        if not (machine := self.machine(actor)).exists(self._now()):
            raise NotFoundError(f"there is no run {actor.name}: it has not been started, or has been deleted")
        run = Run(
            actor=actor.name,
            status=machine.status,
            started_ms=None if machine.status == Run.PENDING else _time(machine.started),
            ended_ms=None if machine.status in (Run.PENDING, Run.RUNNING) else _time(machine.ended),
            input_json=machine.input_json,
            result_json=machine.result_json,
            progress_json=machine.progress_json,
            error=machine.error,
            entries=[self._report_entry(actor, each) for each in machine.entries],
        )
        response = GetRunResponse(run=run, function_error=actor.inbox[0].last_error if actor.inbox else "")
        if actor.dead_letters and not response.function_error:
            _, response.dead_letter_error = actor.dead_letters[-1]
        return response

    def _report_entry(self, actor: StoredActor, entry: Entry) -> Run.Entry:
        make = entry.make
        wire = Run.Entry(kind=make.kind, name=make.name, until_ms=make.until_ms)
        if make.kind == Run.Entry.CHILD:
            wire.child = self._request(actor, make).actor
        if make.kind == Run.Entry.CHANGED:
            wire.done_ms = _time(entry.made)
        if outcome := entry.outcome:
            wire.done_ms, wire.timed_out, wire.result_json = _time(outcome.time_ms), outcome.timed_out, outcome.json
            if outcome.HasField("error"):
                wire.error.CopyFrom(outcome.error)
        return wire

    def _request(self, actor: StoredActor, make: pb.RunCommand.Make) -> pb.InvocationResult.Send:
        run = self.machine(actor)
        id = _rules.step_id(actor.name, f"{run.started}.{run.epoch}.{make.entry}")
        if make.kind == Run.Entry.CHILD:
            target, method = f"{make.name}:{make.child_id or id}", "start"
            argument = f'{{"input":{make.argument_json or "null"}}}'
        else:
            group, _, method = make.name.rpartition(".")
            target, argument = f"{group}:{id}", make.argument_json
        return pb.InvocationResult.Send(actor=target, method=method, json=argument, reply_method="step_done")

    def _send(self, actor: StoredActor, entry: Entry) -> None:
        send = self._request(actor, entry.make)
        message = Message(pb.Invocation.Turn(method=send.method, json=send.json, sender=actor.name), send, is_step=True)
        self._calls[message], self._requests[entry] = _Call(actor, entry, self._actor(send.actor)), message
        self._enqueue(self._calls[message].target, message)

    def _withdraw(self, entry: Entry) -> None:
        if (message := self._requests.get(entry)) is None:
            return
        if (target := self._calls[message].target).keep:
            argument = json.dumps({"withdraw": entry.withdrawal == Withdrawal.WITHDRAW})
            self.receive(target, Message(pb.Invocation.Turn(method="cancel", json=argument)))
        else:
            message.withdrawn, message.retry_at = True, 0


def _time(millis: int) -> int:
    """The clock may start at 0, which stands for no time in the API."""
    return millis or -1
