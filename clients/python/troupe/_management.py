"""The status, dead letters, listing and deletion of durable actors. None of these needs a turn or a worker."""

import asyncio
import dataclasses
import datetime
from collections.abc import Awaitable, Callable, Iterator
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from . import _clock
from ._connection import Connection, Rpc, time_left
from ._encoding import Duration, from_json, to_millis, to_text, to_time
from ._messages import from_message
from ._paging import Pages, fetch_pages, itemized
from ._proto import virtual_pb2 as pb
from ._retry import Retry, pauses
from ._shapes import Shape
from .errors import (
    DeadlineExceededError,
    InvalidArgumentError,
    OverloadedError,
    TroupeError,
    UnavailableError,
    UnknownOutcomeError,
)

if TYPE_CHECKING:
    import typing_extensions

    S = typing_extensions.TypeVar("S", default=Any)
else:
    S = TypeVar("S")
R = TypeVar("R")

_SERVICE = "/troupe.actor.v1.VirtualActorService/"
_STATUS = Rpc(_SERVICE + "GetActorStatus", pb.ActorStatus)
_LIST = Rpc(_SERVICE + "ListVirtualActors", pb.ListVirtualActorsResponse)
_DELETE = Rpc(_SERVICE + "DeleteActor", pb.DeleteActorResponse, Retry.WRITE)
_DEAD_LETTERS = Rpc(_SERVICE + "ListDeadLetters", pb.ListDeadLettersResponse)
_REPLAY = Rpc(_SERVICE + "ReplayDeadLetters", pb.ReplayDeadLettersResponse, Retry.WRITE)

_LONG_POLL = 10.0
# A call needs a finite timeout. This one lets a large status cross a slow link.
_MAX_POLL_TIMEOUT = 600.0
# The last long poll ends this much before the deadline, since a call that times out makes the client change nodes.
_ANSWER_TIME = 0.1
_PAGE_SIZE = 1000


@dataclasses.dataclass(frozen=True)
class DeadLetter:
    """A queued message that its actor has failed to handle."""

    actor: str
    # Identifies it among the actor's dead letters.
    number: int
    method: str
    # A JSON value, None without an argument, or bytes if it cannot be shown as JSON.
    argument: Any
    # The actor or the reminder that sent it. Both are empty for a client's message.
    sender: str
    reminder: str
    error: str
    sent: datetime.datetime
    failed: datetime.datetime


@dataclasses.dataclass(frozen=True)
class ActorStatus(Generic[S]):
    actor: str
    # Whether it has a state, work, reminders or dead letters. False for a deleted actor, and for one never used.
    exists: bool
    # As committed, and not migrated. None until a turn changes it; bytes if it is protobuf that no host can convert.
    state: S | None
    schema_version: int
    # Grows with each commit.
    version: int
    # It has no work left. Dead letters are not work, nor are reminders that are not due.
    idle: bool
    running: bool
    # The unfinished messages, including one that is running.
    queued: int
    # The first of them is in this attempt, or waits for it. 0 if there is none.
    attempt: int
    # Why that message has failed or cannot run, or else the error of the newest dead letter.
    last_error: str
    dead_letter_count: int
    # The oldest ones, at most 10.
    dead_letters: list[DeadLetter]
    # The caller lacks the inspect permission, so it gets neither `state` nor `dead_letters`, nor the error's text.
    redacted: bool = False


@dataclasses.dataclass(frozen=True)
class Replayed:
    count: int
    # The dead letters that are left, because their actor's inbox is full.
    skipped: int


def _dead_letter(wire: pb.DeadLetterInfo) -> DeadLetter:
    try:
        argument = from_message(wire.message.json, "argument", strict=False)
    except (ValueError, RecursionError):
        # That may be why it is a dead letter, and must not hide the others.
        argument = wire.message.json.encode() or wire.message.protobuf or None
    return DeadLetter(
        actor=wire.actor,
        number=wire.number,
        method=wire.message.type,
        argument=argument,
        sender=wire.sender,
        reminder=wire.reminder,
        error=wire.error,
        sent=to_time(wire.sent_ms),
        failed=to_time(wire.failed_ms),
    )


def _status(wire: pb.ActorStatus, shape: Shape) -> ActorStatus:
    state, field = None, f"{wire.actor}: state"
    if wire.HasField("state"):
        state = shape.decode(from_json(wire.state.json, field) if wire.state.json else wire.state.protobuf, field)
    return ActorStatus(
        actor=wire.actor,
        exists=wire.exists,
        state=state,
        schema_version=wire.state.schema_version,
        version=wire.version,
        idle=wire.idle,
        running=wire.running,
        queued=wire.queued,
        attempt=wire.attempt,
        last_error=wire.last_error,
        redacted=wire.redacted,
        dead_letter_count=wire.dead_letter_count,
        dead_letters=[_dead_letter(each) for each in wire.dead_letters],
    )


async def _poll(connection: Connection, actor: str, wait: float, timeout: Duration | None) -> pb.ActorStatus:
    request = pb.GetActorStatusRequest(actor=to_text(actor, "the actor's name"), wait_ms=to_millis(wait or None))
    return await connection.call(_STATUS, request, timeout, hold=wait)


async def status(connection: Connection, actor: str, shape: Shape, timeout: Duration | None) -> ActorStatus:
    return _status(await _poll(connection, actor, 0, timeout), shape)


async def wait_idle(connection: Connection, actor: str, shape: Shape, timeout: Duration | None) -> ActorStatus:
    def obstacle(wire: pb.ActorStatus) -> str:
        return "" if wire.idle else wire.last_error or "it still has work"

    return _status(await wait_for(connection, actor, "idle", _poll, obstacle, timeout), shape)


async def wait_for(
    connection: Connection,
    actor: str,
    goal: str,
    poll: Callable[[Connection, str, float, float], Awaitable[R]],
    obstacle: Callable[[R], str],
    timeout: Duration | None,
) -> R:
    """Repeats a long poll, which takes the time to wait and a timeout, until `obstacle` is empty for its answer."""
    budget = connection.budget(timeout)
    deadline, margin = _clock.now() + budget, min(_ANSWER_TIME, budget / 5)
    backoff, cause = pauses(1), "no node has answered"
    while (left := deadline - _clock.now()) > margin:
        next_poll = _clock.now() + next(backoff)
        try:
            wire = await poll(connection, actor, min(left - margin, _LONG_POLL), min(left, _MAX_POLL_TIMEOUT))
            if not (cause := obstacle(wire)):
                return wire
        except (UnavailableError, DeadlineExceededError, OverloadedError) as error:
            cause = str(error)
        await asyncio.sleep(min(next_poll, deadline) - _clock.now())
    await asyncio.sleep(left)
    raise DeadlineExceededError(f"{actor} was not reported {goal} within {budget:g} s: {cause}")


async def delete(connection: Connection, actor: str, timeout: Duration | None) -> bool:
    request = pb.DeleteActorRequest(actor=to_text(actor, "the actor's name"))
    return (await connection.write(_DELETE, request, timeout)).deleted


def _dead_letters(page: pb.ListDeadLettersResponse) -> Iterator[DeadLetter]:
    return map(_dead_letter, page.dead_letters)


@itemized
async def dead_letters(connection: Connection, actor: str, timeout: Duration | None) -> Pages[DeadLetter]:
    request = pb.ListDeadLettersRequest(actor=to_text(actor, "the actor's name"))
    while True:
        page = await connection.call(_DEAD_LETTERS, request, timeout)
        yield _dead_letters(page)
        if not page.next:
            return
        setattr(request, "from", page.next)


async def replay(connection: Connection, actor: str, timeout: Duration | None) -> int:
    request = pb.ReplayDeadLettersRequest(actor=to_text(actor, "the actor's name"), all=True)
    return (await connection.call(_REPLAY, request, timeout)).count


def _type_name(name: str) -> str:
    """To a node, an empty one may mean all types."""
    if not to_text(name, "type") or ":" in name:
        raise InvalidArgumentError(f"type must be the name of an actor type, without an ID, not {name!r:.130}")
    return name


@itemized
def actors_of_type(connection: Connection, name: str, timeout: Duration | None) -> Pages[str]:
    request = pb.ListVirtualActorsRequest(type=_type_name(name), page_size=_PAGE_SIZE)
    return fetch_pages(connection, _LIST, request, timeout, lambda page: page.actors)


@itemized
def dead_letters_of_type(connection: Connection, name: str, timeout: Duration | None) -> Pages[DeadLetter]:
    request = pb.ListDeadLettersRequest(type=_type_name(name))
    return fetch_pages(connection, _DEAD_LETTERS, request, timeout, _dead_letters)


async def replay_type(connection: Connection, name: str, timeout: Duration | None) -> Replayed:
    request = pb.ReplayDeadLettersRequest(type=_type_name(name), all=True)
    deadline = _clock.now() + connection.budget(timeout)
    count = 0
    skipped = 0
    while True:
        try:
            page = await connection.call(_REPLAY, request, time_left(deadline))
        except TroupeError as error:
            if not count:
                raise
            raise UnknownOutcomeError(f"at least {count} are replayed; call again for the rest: {error}") from None
        count += page.count
        skipped += page.skipped
        request.page_token = page.next_page_token
        if not request.page_token:
            return Replayed(count, skipped)
