"""Follows the Host streams of a NodeKit, to learn what the actors have sent and what is still to happen."""

import contextlib
from collections.abc import AsyncIterator

from .. import _clock
from .._host import HostStream
from .._proto import host_pb2 as pb
from ..errors import TroupeError
from . import _rules
from ._kit import Sent, Unhandled, parse, sent_by, type_of

# Nothing reports a tell that is lost.
_MAX_DELAY = 5.0


class Traffic:
    def __init__(self) -> None:
        self.durable: dict[str, bool] = {}
        self.hosted: dict[str, pb.HostRequest.Type] = {}
        self.workflows: set[str] = set()
        # Grows with each invocation and result.
        self.changes = 0
        # The actors that may have queued messages or reminders.
        self.involved: set[str] = set()
        # By message ID, since a turn may run again.
        self.sent: dict[str, list[Sent]] = {}
        self.taps: set[Tap] = set()
        # The sender, target and method of all sends, also of turns that the node has undone.
        self._sends: dict[tuple[str, str, str], None] = {}
        # The tells that have not arrived: actor, method, argument, and the time until which they are awaited.
        self._tells: list[tuple[str, str, str, float]] = []

    def busy(self) -> bool:
        self._tells = [each for each in self._tells if each[3] > _clock.now()]
        return bool(self._tells) or any(tap.busy() for tap in self.taps)

    def expect_tell(self, actor: str, method: str, argument: str) -> None:
        declared = self.hosted.get(type_of(actor))
        if declared and any(each.name == method for each in declared.methods):
            self._tells.append((actor, method, argument, _clock.now() + _MAX_DELAY))
            self.involved.add(actor)

    def forget_tell(self, actor: str, method: str, argument: str) -> None:
        if found := next((each for each in self._tells if each[:3] == (actor, method, argument)), None):
            self._tells.remove(found)

    def forget_tells_to(self, actor: str) -> None:
        self._tells = [each for each in self._tells if each[0] != actor]

    def unhandled(self, actor: str, error: str) -> Unhandled | None:
        """`error` is that of an inbox which waits without having failed."""
        no_method, no_type = f"{actor} has no message ", "no node hosts the actor type "
        if not error.startswith((no_method, no_type, "no worker has the step ")):
            return None
        for sender, target, method in self._sends:
            if (target == actor and error.startswith(f'{no_method}"{method}"')) or (
                sender == actor and error.startswith(f'{no_type}"{type_of(target)}"')
            ):
                return Unhandled.of(actor, sender, target, method)
        return Unhandled(actor, error)

    def is_run(self, actor: str) -> bool:
        return type_of(actor) in self.workflows

    def on_invocation(self, invocation: pb.Invocation) -> None:
        self.involved.add(invocation.actor)
        self.changes += 1
        # Only the node knows the actors of a run's steps.
        for turn in invocation.turns:
            if self.is_run(turn.sender):
                request = Sent(turn.sender, "request", invocation.actor, turn.method, parse(turn.json))
                self.sent[f"request {turn.message_id}"] = [request]
                self.involved.add(turn.sender)

    def on_result(self, actor: str, turn: pb.Invocation.Turn, result: pb.InvocationResult.Turn) -> bool:
        """Returns whether the node will accept the turn."""
        self.forget_tell(actor, turn.method, turn.json)
        self.sent.pop(turn.message_id, None)
        if result.code or not (declared := self.hosted.get(type_of(actor))):
            return False
        self._sends.update(((actor, each.actor, each.method), None) for each in result.sends)
        with contextlib.suppress(TroupeError):
            _rules.check_turn(declared, result, self.durable)
            _rules.check_turn_size(result, reply_is_stored=declared.durable)
            self.sent[turn.message_id] = sent_by(actor, result)
            self.involved.update(each.actor for each in result.sends)
            for tell in result.tells:
                self.expect_tell(tell.actor, tell.method, tell.json)
            return True
        return False


class Tap:
    """Stands between one stream and its worker."""

    def __init__(self, stream: HostStream, traffic: Traffic) -> None:
        self._stream = stream
        self._traffic = traffic
        # The running invocations, each with the turns that have no result yet.
        self._running: dict[int, tuple[pb.Invocation, list[pb.Invocation.Turn]]] = {}
        # The instances that have asked for passivation, and until when that is awaited.
        self._leaving: dict[int, float] = {}

    def busy(self) -> bool:
        return bool(self._running) or any(until > _clock.now() for until in self._leaving.values())

    async def __aiter__(self) -> AsyncIterator[pb.HostResponse]:
        async for response in self._stream:
            for instance in response.passivated:
                self._leaving.pop(instance, None)
                self._running = {key: each for key, each in self._running.items() if each[0].instance != instance}
            for invocation in response.invocations:
                self._running[invocation.id] = invocation, list(invocation.turns)
                self._traffic.on_invocation(invocation)
            yield response

    def send(self, request: pb.HostRequest) -> None:
        for result in request.results:
            if result.id in self._running:
                invocation, turns = self._running[result.id] if result.more else self._running.pop(result.id)
                self._traffic.changes += 1
                for outcome in result.turns:
                    accepted = self._traffic.on_result(invocation.actor, turns.pop(0), outcome)
                    if accepted and (outcome.passivate or outcome.deletes_actor):
                        self._leaving[invocation.instance] = _clock.now() + _MAX_DELAY
        self._stream.send(request)
