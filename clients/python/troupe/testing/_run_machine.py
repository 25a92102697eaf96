"""A model of the state machine that a node runs for a workflow's run, without storage, conversion and `retry`.

docs/internals/workflows.md has the rules, and clients/conformance/workflow_cases.json tests the model and the node.
Times are milliseconds.
"""

import dataclasses
import enum
import itertools
import json
from collections.abc import Iterable
from typing import Any

from .._encoding import from_json
from .._proto import host_pb2 as pb
from .._proto.virtual_pb2 import Run
from .._run_entries import REQUESTS, label_of
from ..errors import Code, InvalidArgumentError, OutOfRangeError, TroupeError
from ._rules import size

Outcome = pb.RunHistory.Outcome

_MAX_HISTORY_BYTES = 768 << 10
_MAX_NAME_BYTES = 128
# A full history still takes a result or an awaited signal of this size, so that its run can compensate and finish.
_SMALL_VALUE_BYTES = 128
_CANCELLED = Run.Error(code=Code.CANCELLED, message="the run was cancelled")


class Withdrawal(enum.IntEnum):
    NONE = 0
    # A child is cancelled, and lets its own steps finish.
    CANCEL = 1
    # A step begins no further attempt. A child is cancelled, and withdraws its own steps.
    WITHDRAW = 2


@dataclasses.dataclass(eq=False)
class Signal:
    # Orders the signals of one run.
    number: int
    name: str
    json: str
    accepted: int


@dataclasses.dataclass(eq=False)
class Entry:
    make: pb.RunCommand.Make
    made: int
    outcome: Outcome | None = None
    # The signal that has finished a wait.
    signal: Signal | None = None
    withdrawal: Withdrawal = Withdrawal.NONE


class RunMachine:
    def __init__(self, keep: int) -> None:
        self.keep = keep
        self.status = Run.PENDING
        self.started = self.ended = self.epoch = 0
        self.input_json = self.result_json = self.progress_json = ""
        self.error: Run.Error | None = None
        # It has failed because no worker could decode its input, so another `start` may replace it.
        self.input_rejected = False
        self.entries: list[Entry] = []
        self.outcomes: list[Outcome] = []
        self.unread: list[Signal] = []
        # The calls and children that the caller must send, and those that it must withdraw. It empties both lists.
        self.requests: list[Entry] = []
        self.withdrawals: list[Entry] = []

        self._first_input: Any = None
        self._begun = 0
        # When a run that is not running is deleted; None while nothing is stored.
        self._expires: int | None = None
        # The outcomes that the last replay has seen; None until the function has run in this epoch.
        self._seen: int | None = None
        self._more_commands = False
        self._cancels = self._cancels_raised = 0
        self._history_bytes = 0
        self._open_waits: dict[int, Entry] = {}
        self._signal_numbers = itertools.count()

    def exists(self, now: int) -> bool:
        return self.status == Run.RUNNING or (self._expires is not None and now < self._expires)

    @property
    def needs_replay(self) -> bool:
        return self.status == Run.RUNNING and (self._more_commands or self._seen != len(self.outcomes))

    @property
    def due(self) -> int | None:
        """When `advance` has something to do, or the run is deleted."""
        if self.status != Run.RUNNING:
            return self._expires
        deadline = min((until for wait in self._open_waits.values() if (until := wait.make.until_ms)), default=None)
        return None if deadline is None or self._holds_back(deadline) else deadline

    def receive(self, method: str, argument_json: str, now: int) -> bool:
        """Returns False if the message is dropped, and raises the error with which it is refused."""
        argument = from_json(argument_json or "null", f"the argument of {method!r}")
        if not isinstance(argument, dict | None):
            raise InvalidArgumentError(f"the argument of {method!r} must be an object")
        handlers = {"start": self._start, "signal": self._signal, "cancel": self._cancel}
        if method not in handlers:
            text = f"a LocalKit's run has no message {method!r:.130}: it accepts {', '.join(handlers)}"
            raise TroupeError(text, code=Code.UNIMPLEMENTED, reason="UNKNOWN_MESSAGE")
        return handlers[method](argument or {}, now)

    def advance(self, now: int, *, releases_timers: bool = False) -> None:
        """Finishes the waits whose signals have come and the timers that are due, in the order of those times."""
        if self.status != Run.RUNNING:
            return
        unread = list(self.unread)
        finishing: list[tuple[int, int, Signal | None]] = []
        for position, wait in self._open_waits.items():
            signal = next((each for each in unread if each.name == wait.make.name), None)
            if signal and signal.accepted <= (wait.make.until_ms or signal.accepted):
                unread.remove(signal)
                finishing.append((signal.accepted, position, signal))
            elif 0 < wait.make.until_ms <= now:
                finishing.append((wait.make.until_ms, position, None))
        for time, position, signal in sorted(finishing, key=lambda each: each[:2]):
            wait = self.entries[position]
            if signal:
                self.unread.remove(signal)
                wait.signal = signal
                self._finish(wait, Outcome(time_ms=time, json=signal.json))
            elif self._holds_back(time) and not releases_timers:
                return
            else:
                self._finish(wait, Outcome(time_ms=time, timed_out=wait.make.kind == Run.Entry.SIGNAL))

    def answer(self, entry: Entry, now: int, result_json: str, error: Run.Error | None) -> None:
        """Records the outcome of a call or a child, unless the run has restarted since."""
        if entry not in self.entries[entry.make.entry : entry.make.entry + 1]:
            return
        self.advance(now, releases_timers=True)
        what = f"the result of {label_of(entry.make.kind, entry.make.name)}"
        if not error and size(result_json) > _SMALL_VALUE_BYTES and (problem := self._overflow(result_json, what)):
            error = Run.Error(code=Code.OUT_OF_RANGE, message=problem, may_have_run=True)
        if error:
            cancelled = entry.withdrawal and error.code == Code.CANCELLED
            self._finish(entry, Outcome(time_ms=now, error=error, cancellation=self._cancels if cancelled else 0))
        else:
            self._history_bytes += size(result_json)
            self._finish(entry, Outcome(time_ms=now, json=result_json))

    def history(self) -> pb.RunHistory:
        """For a new instance."""
        beginning = pb.RunHistory.Beginning(
            time_ms=self._begun, input_json=self.input_json, is_new=self.is_new, replayed_outcomes=self._seen
        )
        entries = (
            pb.RunHistory.Entry(kind=each.make.kind, name=each.make.name, argument_hash=each.make.argument_hash)
            for each in self.entries
        )
        return pb.RunHistory(beginning=beginning, entries=entries, outcomes=self.outcomes)

    @property
    def is_new(self) -> bool:
        return self._seen is None and not self.epoch

    def apply(self, commands: Iterable[pb.RunCommand], more: bool, seen: int, now: int) -> None:
        """Takes the result of a replay that has seen so many outcomes."""
        self._seen, self._more_commands = seen, more
        for command in commands:
            match command.WhichOneof("command"):
                case "make":
                    self._make(command.make, now)
                case "raised":
                    self._cancels_raised = max(self._cancels_raised, command.raised)
                case "progress_json":
                    self.progress_json = command.progress_json
                case "return_json":
                    self.result_json = command.return_json
                    self._end(Run.COMPLETED, None, now)
                case "fail":
                    self._end(Run.CANCELLED if command.fail.cancelled else Run.FAILED, command.fail.error, now)
                case "restart":
                    self._restart(command.restart, now)
        self.advance(now)

    def reject_input(self, message: str, now: int) -> None:
        self._end(Run.FAILED, Run.Error(code=Code.INVALID_ARGUMENT, message=message), now)
        self.input_rejected = True

    def _start(self, argument: dict[str, Any], now: int) -> bool:
        if argument.keys() - {"input"}:
            raise InvalidArgumentError('the argument of "start" must be {"input": INPUT}')
        input = argument.get("input")
        if self.status != Run.PENDING and not self.input_rejected:
            if not _same_json(input, self._first_input):
                raise TroupeError("the run was started with another input", code=Code.ALREADY_EXISTS)
            return True
        self._begin(_to_json(input), "the input", now)
        self.status, self.started, self._first_input = Run.RUNNING, now, input
        self.ended, self.error, self.input_rejected = 0, None, False
        return True

    def _signal(self, argument: dict[str, Any], now: int) -> bool:
        name, value = argument.get("name"), argument.get("value", True)
        if not isinstance(name, str) or not 1 <= size(name) <= _MAX_NAME_BYTES:
            raise InvalidArgumentError(f"a signal needs a name of 1 to {_MAX_NAME_BYTES} bytes")
        if value is None:
            raise InvalidArgumentError("the value of a signal cannot be null, which would look like a timeout")
        if self.status not in (Run.PENDING, Run.RUNNING):
            return False
        text = _to_json(value)
        awaited = any(wait.make.name == name for wait in self._open_waits.values())
        if not (awaited and size(text) <= _SMALL_VALUE_BYTES) and (
            problem := self._overflow(text, f'the signal "{name}"')
        ):
            raise OutOfRangeError(problem)
        self._history_bytes += size(text)
        self.unread.append(Signal(next(self._signal_numbers), name, text, now))
        if self._expires is None:
            self._expires = now + self.keep
        self.advance(now)
        return True

    def _cancel(self, argument: dict[str, Any], now: int) -> bool:
        if self.status != Run.RUNNING:
            return False
        self.advance(now, releases_timers=True)
        is_further = self._cancels == self._cancels_raised
        self._cancels += is_further
        for wait in list(self._open_waits.values()):
            self._finish_as_cancelled(wait, now)
        wanted = Withdrawal.WITHDRAW if argument.get("withdraw") else Withdrawal.CANCEL
        for entry in self.entries:
            if entry.make.kind not in REQUESTS or entry.outcome or entry.make.compensates:
                continue
            is_child = entry.make.kind == Run.Entry.CHILD
            if (is_child and is_further) or (entry.withdrawal < wanted and (is_child or wanted == Withdrawal.WITHDRAW)):
                entry.withdrawal = max(entry.withdrawal, wanted)
                self.withdrawals.append(entry)
        return True

    def _make(self, make: pb.RunCommand.Make, now: int) -> None:
        assert make.entry == len(self.entries), make
        self.entries.append(entry := Entry(make, now))
        if make.HasField("replaces"):
            replaced = self.entries[make.replaces]
            self._unread_signal_of(replaced)
            if not replaced.outcome:
                self._finish(replaced, Outcome(time_ms=now, timed_out=True))
        if make.kind == Run.Entry.CHANGED:
            return
        if self._cancels > self._cancels_raised and not make.compensates:
            self._finish_as_cancelled(entry, now)
        elif make.oversize_bytes:
            text = (
                f"the argument of {label_of(make.kind, make.name)} has {make.oversize_bytes:,} bytes, and is too long"
            )
            self._finish(entry, Outcome(time_ms=now, error=Run.Error(code=Code.OUT_OF_RANGE, message=text)))
        elif make.kind in REQUESTS:
            self.requests.append(entry)
        else:
            self._open_waits[make.entry] = entry

    def _restart(self, restart: pb.RunCommand.Restart, now: int) -> None:
        for position in restart.unread_waits:
            self._unread_signal_of(self.entries[position])
        try:
            self._begin(restart.input_json, "the input of the restart", now)
            self.epoch += 1
        except OutOfRangeError as error:
            self._end(Run.FAILED, Run.Error(code=error.code, message=str(error)), now)

    def _begin(self, input_json: str, what: str, now: int) -> None:
        self._history_bytes = sum(size(each.json) for each in self.unread)
        if problem := self._overflow(input_json, what):
            raise OutOfRangeError(problem)
        self._history_bytes += size(input_json)
        self.input_json, self._begun, self._seen = input_json, now, None
        self.entries, self.outcomes, self._open_waits = [], [], {}

    def _end(self, status: Run.Status, error: Run.Error | None, now: int) -> None:
        self.status, self.error, self.ended, self._expires = status, error, now, now + self.keep

    def _finish(self, entry: Entry, outcome: Outcome) -> None:
        outcome.entry, entry.outcome = entry.make.entry, outcome
        self.outcomes.append(outcome)
        self._open_waits.pop(outcome.entry, None)

    def _finish_as_cancelled(self, entry: Entry, now: int) -> None:
        self._finish(entry, Outcome(time_ms=now, error=_CANCELLED, cancellation=self._cancels))

    def _unread_signal_of(self, wait: Entry) -> None:
        if wait.signal:
            self.unread = sorted([*self.unread, wait.signal], key=lambda each: each.number)
            wait.signal = None

    def _holds_back(self, deadline: int) -> bool:
        """The function may be about to wait for a signal that has come in time."""
        return self.needs_replay and any(each.accepted <= deadline for each in self.unread)

    def _overflow(self, text: str, what: str) -> str:
        """The error's text if the history cannot take this JSON, and otherwise an empty string."""
        if (total := self._history_bytes + size(text)) <= _MAX_HISTORY_BYTES:
            return ""
        limit = f"the limit is {_MAX_HISTORY_BYTES:,}"
        return f"{what} would make the run's history {total:,} bytes, and {limit}; store large data in keys"


def _to_json(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def _same_json(first: Any, second: Any) -> bool:
    """Unlike `==`, it tells true from 1."""
    if isinstance(first, dict) and isinstance(second, dict):
        return first.keys() == second.keys() and all(_same_json(item, second[key]) for key, item in first.items())
    if isinstance(first, list) and isinstance(second, list):
        return len(first) == len(second) and all(map(_same_json, first, second))
    return bool(first == second) and isinstance(first, bool) == isinstance(second, bool)
