"""What a node keeps of one actor: its state, inbox, reminders, dead letters and receipts. Times are milliseconds."""

import asyncio
import collections
import dataclasses
import json
import math
from collections.abc import Iterable, Sequence

from .._proto import host_pb2 as pb
from ..errors import TroupeError
from . import _rules
from ._cron import next_tick
from ._kit import Unhandled
from ._run_machine import RunMachine

_MAX_REMINDERS = 64
_MAX_REMINDER_BYTES = 32 << 10
_MAX_DEAD_LETTERS = 1024
_DEAD_LETTERS_FULL_PAUSE = 30_000
_MAX_STALLS = 600
_MAX_WAIT_FOR_METHOD = 3600_000
_ENDLESS_RETRIES = pb.RetryPolicy(max_attempts=2**32 - 1)


@dataclasses.dataclass
class Result:
    """How a turn has ended."""

    reply: str = ""
    error: TroupeError | None = None
    retry_after: int = 0
    booking: bytes = b""
    no_retry: bool = False
    undecodable: bool = False
    invalid_result: bool = False
    timed_out: bool = False
    # What a turn that was undone would have sent.
    sends: Sequence[pb.InvocationResult.Send] = ()


@dataclasses.dataclass(eq=False)
class Message:
    turn: pb.Invocation.Turn
    # Set if it is a request.
    request: pb.InvocationResult.Send | None = None
    is_outcome: bool = False
    # It asks for a run's function to be replayed.
    is_replay: bool = False
    # It is a run's request to a step or a child. The next two are only for such a request.
    is_step: bool = False
    may_have_run: bool = False
    withdrawn: bool = False
    # The reminder with which it is removed. A replayed tick has none.
    tick_of: str = ""
    failures: int = 0
    failing_since: int | None = None
    stalls: int = 0
    retry_at: float = 0
    waits_for_worker: bool = False
    unhandled: Unhandled | None = None
    last_error: str = ""
    # Its position at a rate limiter, from its previous turn.
    booking: bytes = b""

    def on_failure(self, result: Result, policy: pb.RetryPolicy, now: int) -> bool:
        """Schedules the next attempt, and returns whether there is one."""
        assert result.error
        reason, self.last_error = result.error.reason, str(result.error)
        if reason == "APPLICATION":
            self.booking = result.booking
        pause: float | None
        lacks_step = self.is_step and (reason == "UNKNOWN_MESSAGE" or result.undecodable)
        if reason in ("HOST_UNAVAILABLE", "SUSPENDED") or lacks_step:
            pause, self.waits_for_worker = math.inf, True
        elif reason == "UNKNOWN_MESSAGE" and not self.request:
            pause, self.waits_for_worker = None if self.waits_for_worker else _MAX_WAIT_FOR_METHOD, True
        elif reason == "UNKNOWN_ACTOR":
            self.stalls += 1
            pause = 1000 if self.stalls < _MAX_STALLS or self.is_replay else None
        elif result.retry_after:
            pause, self.failing_since = max(result.retry_after, 1 if result.booking else 100), None
        elif result.no_retry:
            pause = None
        elif self.request and reason != "UNKNOWN_MESSAGE" and not _rules.is_transient(result.error):
            pause = None
        else:
            self.failures += 1
            self.failing_since = now if self.failing_since is None else self.failing_since
            # A node learns the policy from the result of a turn.
            policy = pb.RetryPolicy() if reason == "UNKNOWN_MESSAGE" or result.undecodable else policy
            policy = _ENDLESS_RETRIES if self.is_replay else policy
            pause = _rules.retry_pause(policy, self.failures, now - self.failing_since, result.invalid_result)
        # A withdrawn step is answered at once.
        self.retry_at = 0 if self.withdrawn else now + (pause or 0)
        return pause is not None

    def outcome(self, result: Result) -> str:
        """For a request: the argument of its reply method."""
        assert self.request
        if result.error:
            member = '"error":' + json.dumps({"code": result.error.code.name, "message": str(result.error)})
        else:
            member = f'"reply":{result.reply}'
        if result.timed_out:
            member += ',"timed_out":true'
        return f'{{"context":{self.request.context_json or "null"},{member}}}'


@dataclasses.dataclass
class Scheduled:
    reminder: pb.InvocationResult.Reminder
    due: int
    missed: int = 0

    def is_same_cron(self, change: pb.InvocationResult.Reminder) -> bool:
        old, new = ((each.cron, each.zone or "UTC", each.method, each.json) for each in (self.reminder, change))
        return bool(change.cron) and old == new


def _next_due(reminder: pb.InvocationResult.Reminder, now: int) -> int:
    if reminder.HasField("cron"):
        try:
            return next_tick(reminder.cron, reminder.zone, now)
        except ValueError as error:
            raise _rules.refusal("MALFORMED", f"invalid reminder {reminder.name!r}: {error}") from None
    return now + reminder.every_ms if reminder.every_ms else reminder.at_ms


@dataclasses.dataclass
class Receipt:
    # What identifies the call, apart from its idempotency key.
    fingerprint: tuple[str, ...]
    result: Result
    expires: int


class StoredActor:
    def __init__(self, name: str, durable: bool) -> None:
        self.name = name
        self.durable = durable
        self.state = ""
        self.schema_version = self.version = 0
        self.inbox: collections.deque[Message] = collections.deque()
        self.reminders: dict[str, Scheduled] = {}
        self.dead_letters: list[tuple[Message, str]] = []
        self.receipts: dict[str, Receipt] = {}
        # Its requests that have no outcome yet, each with its deadline and target.
        self.requests: dict[Message, tuple[float, str]] = {}
        # Its object in a worker, or 0, and when that is passivated.
        self.instance = 0
        self.idle_at = math.inf
        self.busy = asyncio.Lock()
        # Not 0 if its type is a workflow: how long a finished run is kept.
        self.keep = 0
        self.run: RunMachine | None = None
        self.replay_queued = False

    def next_timer(self) -> float:
        retry = self.inbox[0].retry_at if self.inbox else math.inf
        deadlines = (deadline for deadline, _ in self.requests.values())
        due = self.run.due if self.run else None
        timer = math.inf if due is None else due
        return min(retry, timer, self.idle_at, *deadlines, *(each.due for each in self.reminders.values()))

    def commit(self, turn: pb.InvocationResult.Turn, schema_version: int, now: int) -> None:
        """Changes nothing if it raises."""
        self._change_reminders(turn.reminders, now)
        if turn.deletes_actor:
            self.reminders, self.dead_letters = {}, []
            self.inbox = collections.deque(each for each in self.inbox if not each.tick_of)
        if turn.state_json or turn.deletes_state or turn.deletes_actor:
            self.state, self.schema_version = turn.state_json, schema_version if turn.state_json else 0
        self.version += 1

    def drop_outcomes(self) -> None:
        """Those of all its requests so far."""
        self.requests.clear()
        self.inbox = collections.deque(each for each in self.inbox if not each.is_outcome)

    def give_up(self, message: Message, error: TroupeError, now: int) -> bool:
        """Returns False if the message has to stay in the inbox."""
        if len(self.dead_letters) >= _MAX_DEAD_LETTERS:
            message.retry_at = now + _DEAD_LETTERS_FULL_PAUSE
            return False
        self.dead_letters.append((message, str(error)))
        return True

    def due_ticks(self, now: int) -> list[pb.Invocation.Turn]:
        """Reschedules or removes the reminders that are due. A tick that is still queued absorbs later ones."""
        ticks = []
        for name, each in sorted(self.reminders.items(), key=lambda item: item[1].due):
            if each.due > now:
                break
            reminder = each.reminder
            if reminder.HasField("at_ms"):
                del self.reminders[name]
            else:
                each.due = _next_due(reminder, now)
            if name in self.reminders and any(message.tick_of == name for message in self.inbox):
                each.missed += 1
                continue
            ticks.append(
                pb.Invocation.Turn(method=reminder.method, json=reminder.json, reminder=name, missed_ticks=each.missed)
            )
            each.missed = 0
        return ticks

    def _change_reminders(self, changes: Iterable[pb.InvocationResult.Reminder], now: int) -> None:
        reminders, names = dict(self.reminders), set()
        for change in changes:
            if change.name in reminders and reminders[change.name].is_same_cron(change):
                continue
            names.add(change.name)
            reminders.pop(change.name, None)
            if change.method:
                reminders[change.name] = Scheduled(change, _next_due(change, now))
        if names:
            size = sum(each.reminder.ByteSize() for each in reminders.values())
            _rules.check_limit(f"reminders of {self.name}", len(reminders), _MAX_REMINDERS)
            _rules.check_limit(f"bytes of the reminders of {self.name}", size, _MAX_REMINDER_BYTES)
            self.reminders = reminders
            self.inbox = collections.deque(each for each in self.inbox if each.tick_of not in names)
