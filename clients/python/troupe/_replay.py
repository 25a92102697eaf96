"""One execution of a workflow's function against its run's history. docs/internals/workflows.md has the rules.

The function is a coroutine that no task runs. Awaiting a finished entry returns at once, and awaiting another one
yields to `Replay.resume`. The function then stays suspended until the next outcomes arrive, or until `Replay.close`.
"""

import collections
import contextlib
import json
import sys
import traceback
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterable, Sequence
from typing import Any, NoReturn

from ._actor_types import UnreadableStateError
from ._encoding import BadValueError
from ._failures import as_exception, error_type_of
from ._handlers import describe
from ._messages import to_message
from ._proto import host_pb2 as pb
from ._proto.virtual_pb2 import Run
from ._run_entries import REQUESTS, Entry, Kind, SwapCheck, error_from, hash_of, label_of, mismatch
from ._shapes import Shape
from ._streams import log
from ._workflow_guard import new_workflow_context
from .errors import OutOfRangeError, RetryLaterError, TroupeError, WorkflowCancelledError, error_for

_MAX_ENTRIES = 2000
# For a compensation, after the function has been told that the history is full.
_SPARE_ENTRIES = 100
_MAX_ARGUMENT_BYTES = 511 << 10
_MAX_RESULT_BYTES = 768 << 10
_MAX_TURN_COMMANDS = 300
_MAX_TURN_BYTES = 512 << 10
# Each `await` in a `finally` block is ended by a further exception. This bounds a loop that catches them all.
_MAX_UNWINDS = 1000
_MAX_CAUSES = 100

_ONLY_HANDLES = (
    "a workflow may await only what its flow returns, without asyncio's tasks and timeouts; "
    "use flow.all and flow.first, and move other work into a step"
)
# What the function yields while it waits for an outcome.
_SUSPENDED = object()


class _Unwind(BaseException):
    """Ends a function that will not be resumed. It is no Exception, so that it starts no compensation."""


class Restart(BaseException):
    """It restarts the run if it leaves the function."""

    def __init__(self, input_json: str) -> None:
        self.input_json = input_json


@types.coroutine
def _suspend() -> Generator[object, None, None]:
    yield _SUSPENDED


class Replay:
    def __init__(self, actor: str, history: pb.RunHistory, function: Callable[["Replay"], Awaitable[Any]]) -> None:
        self._actor = actor
        self._context = new_workflow_context()
        self._coroutine: Coroutine[Any, Any, pb.RunCommand] | None = self._main(function)
        self._running = False
        # Once this is set, the function is being unwound, and its calls do nothing.
        self._closed = False
        # Fails the turn. The function does not get it, since it would compensate for a bug that a deployment can fix.
        self._fault: Exception | None = None

        self._entries = [Entry(i, each.kind, each.name, each) for i, each in enumerate(history.entries)]
        # The number of entries that the function has made.
        self._position = 0
        # It grows by the spare entries once the function has reached it.
        self._entry_limit = _MAX_ENTRIES
        self._outcome_count = 0
        self._swaps = SwapCheck()
        self._skipped_changes: set[str] = set()
        # By name: the waits that have lost a `first`, and that a new wait may replace.
        self._lost_waits: dict[str, set[Entry]] = collections.defaultdict(set)

        self.time_ms: int = history.beginning.time_ms
        self.replaying: bool = history.beginning.HasField("replayed_outcomes")
        self._replayed_outcomes = history.beginning.replayed_outcomes
        # A handle has raised an error since the last sleep or wait.
        self._follows_error = False
        # The exception that the event loop's own thread is handling, if any.
        self._outer_exception: BaseException | None = None
        # For each error that the function has got, by its id: the error, and the calls that `retry` must repeat.
        self._origins: dict[int, tuple[TroupeError, list[Entry]]] = {}

        self._commands: collections.deque[pb.RunCommand] = collections.deque()
        self._last_raised = 0
        self._progress_json = ""

    @property
    def ended(self) -> bool:
        """The function has ended, and all its commands have been returned."""
        return self._coroutine is None and not self._commands

    def resume(self, outcomes: Iterable[pb.RunHistory.Outcome]) -> pb.InvocationResult.Turn:
        """Raises UnreadableStateError if the function does not fit the history, and another exception for a bug."""
        for outcome in outcomes:
            entry = self._entries[outcome.entry]
            entry.outcome, entry.rank = outcome, self._outcome_count
            self._outcome_count += 1
        if self._coroutine and not self._fault:
            self._context.run(self._advance, self._coroutine)
        if self._fault:
            raise self._fault
        if self._position < len(self._entries):
            raise mismatch(self._entries[self._position], "waits for an earlier entry" if self._coroutine else "ends")
        self._swaps.check()
        return self._next_turn()

    def close(self) -> None:
        """Unwinds a suspended function, which the garbage collector would otherwise do at any time and place."""
        self._closed = self.replaying = True
        if coroutine := self._coroutine:
            self._coroutine = None
            self._context.run(self._unwind, coroutine)

    # The function reaches the following methods through its Flow and its handles.

    def request(self, kind: Kind, name: str, argument_json: str, shape: Shape, child_id: str, undoes: bool) -> Entry:
        """Makes a call or a child."""
        entry = self._next(kind, name)
        if self._closed:
            return entry
        entry.shape, entry.optional = shape, bool(entry.logged and entry.logged.converted)
        argument_hash = hash_of(argument_json, child_id)
        self._swaps.add(entry, argument_hash)
        if entry.logged is None or entry.logged.unsent:
            make = self._make(entry)
            make.argument_hash, make.child_id = argument_hash, child_id
            make.compensates = undoes or self._follows_error or sys.exception() is not self._outer_exception
            if (size := len(argument_json.encode())) > _MAX_ARGUMENT_BYTES:
                make.oversize_bytes = size
            else:
                make.argument_json = argument_json
        return entry

    def wait(self, kind: Kind, name: str, until_ms: int, shape: Shape) -> Entry:
        """Makes a sleep or a wait for a signal."""
        entry = self._next(kind, name)
        if self._closed:
            return entry
        entry.shape, self._follows_error = shape, False
        loser = self._replace_lost_wait(name)
        if entry.logged is None:
            make = self._make(entry)
            make.until_ms = until_ms
            if loser:
                make.replaces = loser.position
        return entry

    def changed(self, name: str) -> bool:
        self._require_running()
        if self._position < len(self._entries):
            logged = self._entries[self._position]
            applies = (logged.kind, logged.name) == (Run.Entry.CHANGED, name)
        else:
            # A run that has skipped one half of a change must skip the other half too.
            applies = name not in self._skipped_changes
        if self._closed or not applies:
            self._skipped_changes.add(name)
            return False
        # Beyond the spare entries, none can follow that would make a later replay take the older code.
        if self._position < _MAX_ENTRIES + _SPARE_ENTRIES:
            marker = self._next(Run.Entry.CHANGED, name)
            if marker.logged is None:
                self._make(marker)
        return True

    def set_progress(self, value_json: str) -> None:
        self._require_running()
        self._progress_json = value_json

    async def result(self, entry: Entry) -> Any:
        await self._finished([entry])
        return self._value_of(entry)

    async def first(self, entries: Sequence[Entry]) -> Entry:
        winner = await self._finished(entries)
        for entry in entries:
            entry.optional = True
            if entry.kind == Run.Entry.SIGNAL and entry.got_after is None:
                self._lost_waits[entry.name].add(entry)
        if self._get(winner).cancellation:
            self._raise_error_of([winner])
        return winner

    async def join(self, entries: Sequence[Entry]) -> None:
        """Waits for all entries, and then raises the first error among them."""
        for entry in entries:
            await self._finished([entry])
        for entry in entries:
            self._get(entry)
        if failed := [entry for entry in entries if entry.failed]:
            self._raise_error_of(failed)

    def stop(self, fault: Exception) -> NoReturn:
        """Fails the turn, without an exception that the function would handle."""
        if not self._closed:
            self._closed, self._fault = True, fault
        raise _Unwind

    # Entries and their outcomes.

    def _require_running(self) -> None:
        if not self._running:
            # The caller is a task or a thread that the function has started. Its error would go unnoticed.
            self._fault = self._fault or RuntimeError(_ONLY_HANDLES)
            raise RuntimeError(_ONLY_HANDLES)

    def _next(self, kind: Kind, name: str) -> Entry:
        """Compares the function's next entry with the history, or appends it."""
        self._require_running()
        if self._closed:
            return Entry(self._position, kind, name)
        if self._position >= self._entry_limit and kind != Run.Entry.CHANGED:
            self._entry_limit = _MAX_ENTRIES + _SPARE_ENTRIES
            limit = f"the limit of {_MAX_ENTRIES:,} entries in a run's history"
            # It needs no entry, since each replay gets it at the same place.
            raise OutOfRangeError(f"{label_of(kind, name)} exceeds {limit}; use flow.restart")
        if self._position == len(self._entries):
            self._entries.append(Entry(self._position, kind, name))
            self.replaying = False
        entry = self._entries[self._position]
        if entry.kind != kind or entry.name != name:
            self.stop(mismatch(entry, f"has {label_of(kind, name)}"))
        self._position += 1
        if entry.logged:
            self.time_ms = max(self.time_ms, entry.logged.rewound_ms)
        if entry.logged and entry.logged.raised_at_call:
            self._raise_error_of([entry])
        return entry

    def _make(self, entry: Entry) -> pb.RunCommand.Make:
        self._commands.append(command := pb.RunCommand())
        make: pb.RunCommand.Make = command.make
        make.entry, make.kind, make.name = entry.position, entry.kind, entry.name
        return make

    def _replace_lost_wait(self, name: str) -> Entry | None:
        if not (losers := self._lost_waits.get(name)):
            return None
        oldest = min(losers, key=lambda each: each.position)
        losers.remove(oldest)
        oldest.replaced = True
        return oldest

    async def _finished(self, entries: Sequence[Entry]) -> Entry:
        """Waits until one of the entries has an outcome, and returns that whose outcome is the earliest."""
        self._require_running()
        for entry in entries:
            if entry.replaced:
                text = f"the wait for {entry.label} has lost a flow.first, and a later wait has taken its place"
                self.stop(RuntimeError(f"{text}; await that one"))
        while self._closed or not (finished := [entry for entry in entries if entry.outcome]):
            await _suspend()
        return min(finished, key=lambda entry: entry.rank)

    def _get(self, entry: Entry) -> pb.RunHistory.Outcome:
        """Notes that the function has got the outcome of a finished entry."""
        assert entry.outcome
        if entry.got_after is None:
            entry.got_after = self._position
            self.time_ms = max(self.time_ms, entry.outcome.time_ms)
            self.replaying &= entry.rank < self._replayed_outcomes
            if losers := self._lost_waits.get(entry.name):
                losers.discard(entry)
        return entry.outcome

    def _value_of(self, entry: Entry) -> Any:
        outcome = self._get(entry)
        if entry.failed:
            self._raise_error_of([entry])
        if outcome.timed_out:
            return None
        is_signal = entry.kind == Run.Entry.SIGNAL
        field = f"the {'value' if is_signal else 'result'} of {entry.label}"
        try:
            return entry.shape.decode_message(json.loads(outcome.json or "null"), field)
        except BadValueError as error:
            if not is_signal:
                self.stop(UnreadableStateError(str(error)))
            # The sender is at fault and not this code, so no deployment would help.
            self._follows_error = True
            raise error_for(error.code, str(error), "APPLICATION") from None

    def _raise_error_of(self, failed: list[Entry]) -> NoReturn:
        """Raises the error of the first entry, which stands for those of the others."""
        outcome = self._get(failed[0])
        if outcome.cancellation > self._last_raised:
            self._last_raised = outcome.cancellation
            self._commands.append(pb.RunCommand(raised=outcome.cancellation))
        error = error_from(outcome.error, is_cancellation=bool(outcome.cancellation))
        self._follows_error = True
        self._origins[id(error)] = error, [entry for entry in failed if entry.kind in REQUESTS]
        raise error

    # Running and ending the function.

    async def _main(self, function: Callable[["Replay"], Awaitable[Any]]) -> pb.RunCommand:
        """Returns the function's last command, or raises its error."""
        try:
            result_json = to_message(await function(self), "the workflow's result")
            last = pb.RunCommand(return_json=_within_limit(result_json, "the workflow's result"))
        except Restart as restart:
            last = pb.RunCommand()
            last.restart.input_json = _within_limit(restart.input_json, "the input of flow.restart")
            last.restart.unread_waits.extend(
                entry.position
                for entry in self._entries
                if entry.kind == Run.Entry.SIGNAL and entry.got_after is None and not entry.replaced
            )
        forgotten = self._forgotten_requests()
        for entry in forgotten:
            await self._finished([entry])
        # A function that has caught a cancellation may recover, although that has ended other calls too.
        await self.join([entry for entry in forgotten if not 0 < entry.cancellation <= self._last_raised])
        return last

    def _forgotten_requests(self) -> list[Entry]:
        made = self._entries[: self._position]
        return [entry for entry in made if entry.kind in REQUESTS and entry.got_after is None and not entry.optional]

    def _advance(self, coroutine: Coroutine[Any, Any, pb.RunCommand]) -> None:
        self._running, self._outer_exception = True, sys.exception()
        last = None
        try:
            if coroutine.send(None) is not _SUSPENDED:
                self._fault = self._fault or RuntimeError(_ONLY_HANDLES)
        except StopIteration as stop:
            last = stop.value
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            if isinstance(error, TroupeError) and not isinstance(error, BadValueError | RetryLaterError):
                last = self._failure(error)
            else:
                self._fault = self._fault or _as_bug(error)
        finally:
            self._running = False
        if self._progress_json:
            self._commands.append(pb.RunCommand(progress_json=self._progress_json))
            self._progress_json = ""
        if last:
            self._commands.append(last)
            self._coroutine = None

    def _failure(self, error: TroupeError) -> pb.RunCommand:
        code, message = describe(error, f"the workflow {self._actor!r}")
        is_own = id(error) not in self._origins
        error_type = error_type_of(error) if is_own else error.type
        causes = self._calls_behind(error)
        unhandled = causes + [entry for entry in self._forgotten_requests() if entry.failed and not entry.cancellation]
        fail = pb.RunCommand.Fail(
            error=Run.Error(code=code, message=message, type=error_type, may_have_run=error.may_have_run),
            cancelled=isinstance(error, WorkflowCancelledError),
            unhandled=sorted({entry.position for entry in unhandled}),
            made_later_entries=any(entry.got_after != self._position for entry in causes),
        )
        return pb.RunCommand(fail=fail)

    def _calls_behind(self, error: BaseException) -> list[Entry]:
        """The calls whose error this is. The function may have wrapped that in an error of its own."""
        for _ in range(_MAX_CAUSES):
            if id(error) in self._origins:
                return self._origins[id(error)][1]
            if (cause := error.__cause__ or error.__context__) is None:
                break
            error = cause
        return []

    def _next_turn(self) -> pb.InvocationResult.Turn:
        turn, size = pb.InvocationResult.Turn(), 0
        while self._commands and len(turn.commands) < _MAX_TURN_COMMANDS:
            size += self._commands[0].ByteSize()
            if size > _MAX_TURN_BYTES and turn.commands:
                break
            turn.commands.append(self._commands.popleft())
        turn.more_commands = bool(self._commands)
        return turn

    def _unwind(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        self._running = True
        # What a `finally` block returns or raises at this point is no outcome of the run.
        with contextlib.suppress(BaseException):
            for _ in range(_MAX_UNWINDS):
                coroutine.throw(_Unwind())
            log.error("the workflow %r must not catch BaseException in a loop; catch troupe.TroupeError", self._actor)
        self._running = False


def _within_limit(text: str, what: str) -> str:
    if (size := len(text.encode())) > _MAX_RESULT_BYTES:
        limit = f"the limit is {_MAX_RESULT_BYTES:,}"
        raise OutOfRangeError(f"{what} has {size:,} bytes, and {limit}; store large data in keys")
    return text


def _as_bug(error: BaseException) -> Exception:
    *_, (innermost, _) = traceback.walk_tb(error.__traceback__)
    # For example, asyncio.timeout only complains that it needs a task.
    if isinstance(error, RuntimeError) and innermost.f_globals.get("__package__") == "asyncio":
        bug = RuntimeError(_ONLY_HANDLES)
        bug.__cause__ = error
        return bug
    return as_exception(error)
