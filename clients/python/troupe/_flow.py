"""One replay of a workflow's function, and the Flow through which the function reads and extends the run's log.

The function is a coroutine that no event loop runs. Awaiting a finished entry returns at once, and awaiting another
one yields to `Replay.run`, which ends the coroutine. _workflow_actor.py makes a replay in each turn of a run.
"""

import contextlib
import dataclasses
import datetime
import math
from collections.abc import Callable, Coroutine, Generator, Iterator
from typing import Any, Generic, NoReturn, TypeVar, overload

from ._actor_types import UnreadableStateError
from ._encoding import BadValueError, Duration, to_seconds, to_text, to_time
from ._failures import as_exception
from ._shapes import ANY, Shape, shape_of
from ._steps import Step
from ._workflow_guard import is_inside_timeout, running_workflow
from ._workflow_state import (
    LATEST_MS,
    Entry,
    RunState,
    Signal,
    copy_of,
    deliver_signal,
    error_from,
    finish_if_due,
    label_of,
    size_of,
    stored_error,
    to_stored,
)
from .errors import Code, OutOfRangeError, RetryLaterError, TroupeError, WorkflowCancelledError

R = TypeVar("R")

_MAX_ENTRIES = 2000
# For a compensation, after the function has been told that the log is full.
_SPARE_ENTRIES = 100
_MAX_ARGUMENT_BYTES = 512 << 10
# Each `await` in a `finally` block is ended by a further exception. This bounds a loop that catches them all.
_MAX_UNWINDS = 1000


class _Unwind(BaseException):
    """Ends the function for this turn. It is no Exception, so that it starts no compensation."""


class Restart(BaseException):
    """It restarts the run if it leaves the function."""

    def __init__(self, input: Any) -> None:
        self.input = input


@dataclasses.dataclass(frozen=True)
class Returned:
    value: Any


# None means that the function waits.
Ending = Returned | Restart | TroupeError | None


class Handle(Generic[R]):
    """A step, wait or sleep that has begun. Awaiting it gives its result, or raises its error."""

    def __init__(self, replay: "Replay", index: int | None, shape: Shape) -> None:
        self._replay, self._index, self._shape = replay, index, shape

    def __await__(self) -> Generator[Any, None, R]:
        if self._replay.ended:
            raise RuntimeError("only a workflow's own function can await a handle; await each handle in turn")
        if self._index is None or not self._replay.can_pass(self._index):
            yield self
        assert self._index is not None
        result: R = self._replay.outcome(self._index, self._shape)
        return result


class Flow:
    """What a workflow's function gets. The function may await only the handles that these methods return."""

    def __init__(self, replay: "Replay", id: str) -> None:
        # The run's ID, without the workflow's name.
        self.id = id
        self._replay = replay

    @property
    def time(self) -> datetime.datetime:
        """When the latest of the awaited handles finished, or else when the run began. Each replay sees the same."""
        return to_time(self._replay.time_ms)

    @overload
    def call(self, step: Step[R], argument: Any = ...) -> Handle[R]: ...
    @overload
    def call(self, step: Step[Any] | str, argument: Any = ..., *, result_type: Any = ...) -> Handle[Any]: ...
    def call(self, step: Step[Any] | str, argument: Any = ..., *, result_type: Any = ...) -> Handle[Any]:
        """Starts a step at once. To run steps in parallel, make all calls first, and then await each handle.

        `step` may be "GROUP.STEP" for a step of another program. Its result is a `result_type`, or else plain JSON.
        """
        name = step.name if isinstance(step, Step) else step
        if not isinstance(name, str) or not all(name.rpartition(".")):
            raise TypeError(f'flow.call takes a function of worker.steps, or "GROUP.STEP", not {step!r:.130}')
        declared = step._result if isinstance(step, Step) else ANY
        shape = declared if result_type is ... else shape_of(result_type)
        return Handle(self._replay, self._replay.call(name, argument), shape)

    def signal(self, name: str, *, timeout: Duration | None = None, value_type: Any = Any) -> Handle[Any]:
        """Waits for the oldest unread signal of this name. Gives its value, or None after `timeout`.

        A value that is no `value_type` is used up, and raises InvalidArgumentError.
        """
        shape = shape_of(value_type)
        with self._replay.checking():
            entry: Entry = {"kind": "signal", "name": signal_name(name)}
            if timeout is not None and to_seconds(timeout, "timeout") != math.inf:
                entry["until_ms"] = self._replay.after(timeout, "timeout")
        return Handle(self._replay, self._replay.wait(entry), shape)

    def sleep(self, duration: Duration) -> Handle[None]:
        """Waits without occupying a worker, also through restarts of workers and nodes."""
        with self._replay.checking():
            entry: Entry = {"kind": "sleep", "until_ms": self._replay.after(duration, "the duration of a sleep")}
        return Handle(self._replay, self._replay.wait(entry), ANY)

    def changed(self, name: str) -> bool:
        """Guards new code. It is false in a run that had passed this place before the code was deployed."""
        with self._replay.checking():
            to_text(name, "the name of a change")
        return self._replay.changed(name)

    def restart(self, input: Any = ...) -> NoReturn:
        """Ends the function, and runs it again with this input and an empty log. Unread signals are kept."""
        with self._replay.checking():
            stored = to_stored(input, "the input of flow.restart")
        raise Restart(stored)


def signal_name(name: str) -> str:
    if not to_text(name, "the name of a signal"):
        raise BadValueError("the name of a signal must not be empty")
    return name


class Replay:
    """Runs the function once, and adds its new entries to `state`."""

    def __init__(self, state: RunState, now_ms: int) -> None:
        self._state, self._log, self._now_ms = state, state["log"], now_ms
        self.time_ms = state.get("epoch_ms", state["started_ms"])
        # The arguments of the unsent calls, by the index of their entry. `...` stands for none.
        self.arguments: dict[int, Any] = {}
        # The number of entries that the function has made, and those that it has awaited.
        self._position = 0
        self._awaited: set[int] = set()
        # It grows by the spare entries once the function has reached it.
        self._entry_limit = _MAX_ENTRIES
        # The function has passed the call that it was awaiting when `cancel` arrived.
        self._is_past_cancel = False
        # Once this is set, the function is being unwound, and its calls do nothing.
        self._closed = False
        # Only a task that the function has left behind can await a handle after this.
        self.ended = False
        # Fails the turn. The function does not get it, since it would compensate for a bug that a deployment can fix.
        self._fault: Exception | None = None

    def run(self, start: Callable[[], Coroutine[Any, Any, Any]]) -> Ending:
        """Raises UnreadableStateError if the function does not fit the log, and another exception for a bug."""
        with running_workflow():
            ending = self._advance(start())
        self._closed = self.ended = True
        if self._fault:
            raise self._fault
        if self._position < len(self._log):
            raise self._mismatch("waits for an earlier entry" if ending is None else "ends")
        return ending

    def unread_signals(self) -> list[Signal]:
        """It includes those that were given to a wait which the function has never awaited."""
        waits = [each for i, each in enumerate(self._log) if each["kind"] == "signal" and i not in self._awaited]
        taken = [Signal(name=each["name"], value=each["result"]) for each in waits if "result" in each]
        return taken + self._state["signals"]

    def call(self, name: str, argument: Any) -> int | None:
        """Returns the index of the entry, or None if the function is being unwound."""
        index = self._next({"kind": "call", "name": name, "unsent": True})
        if index is None or not (entry := self._log[index]).get("unsent"):
            return index
        what = f"the argument of {label_of(entry)}"
        with self.checking():
            stored = to_stored(argument, what)
        if (size := size_of(stored)) > _MAX_ARGUMENT_BYTES:
            text = f"{what} has {size:,} bytes, and the limit is {_MAX_ARGUMENT_BYTES:,}; store large data in keys"
            self._end(entry, Code.OUT_OF_RANGE, text)
        else:
            self.arguments[index] = ... if argument is ... else stored
        return index

    def wait(self, wanted: Entry) -> int | None:
        index = self._next(wanted)
        is_new = index is not None and self._log[index] is wanted
        if is_new:
            if wanted["kind"] == "signal":
                deliver_signal(self._state, wanted, self._now_ms)
            finish_if_due(wanted, self._now_ms)
        return index

    def changed(self, name: str) -> bool:
        marker: Entry = {"kind": "changed", "name": name, "done_ms": self._now_ms}
        if self._closed or (self._position < len(self._log) and not _matches(self._log[self._position], marker)):
            return False
        # Beyond the spare entries, none can follow that would make a later replay take the older code.
        if self._position < _MAX_ENTRIES + _SPARE_ENTRIES:
            self._next(marker)
        return True

    def after(self, duration: Duration, field: str) -> int:
        """A negative duration counts as 0, since it may be the time left until a deadline that has passed."""
        seconds = to_seconds(duration, field)
        if seconds is None or math.isnan(seconds):
            raise BadValueError(f"{field} must be seconds or a timedelta, not {duration!r}")
        return self._now_ms + math.ceil(round(min(max(seconds, 0) * 1000, LATEST_MS - self._now_ms), 3))

    def can_pass(self, index: int) -> bool:
        """Whether the function goes on after awaiting this entry."""
        if self._closed:
            return False
        entry = self._log[index]
        if "done_ms" not in entry and self._cancellation_is_due():
            if entry["kind"] == "call":
                # A step in flight ends first, so that a compensation knows its result.
                self._state["cancel"].setdefault("behind", index)
            else:
                self._cancel(index, at_start=False)
        return "done_ms" in entry

    def outcome(self, index: int, shape: Shape) -> Any:
        entry = self._log[index]
        self._awaited.add(index)
        self.time_ms = max(self.time_ms, entry["done_ms"])
        self._is_past_cancel |= self._state.get("cancel", {}).get("behind") == index
        if "error" in entry:
            if self._is_past_cancel and self._cancellation_is_due():
                # The cancellation would otherwise stop the first call that compensates for this error.
                self._state["cancel"] = {"replaced": True}
            raise error_from(entry["error"], is_cancellation=self._is_cancelled(index))
        if entry.get("timed_out"):
            return None
        value = copy_of(entry.get("result"))
        if entry["kind"] == "signal":
            try:
                return shape.decode_message(value, f"the value of {label_of(entry)}")
            except BadValueError as error:
                # The sender is at fault and not this code, so no deployment would help.
                raise error_from(stored_error(error.code, str(error))) from None
        try:
            return shape.decode_message(value, f"the result of {label_of(entry)}")
        except BadValueError as error:
            self._stop(UnreadableStateError(str(error)))

    @contextlib.contextmanager
    def checking(self) -> Iterator[None]:
        """An invalid argument is a bug in the function, although its error is a TroupeError."""
        try:
            yield
        except BadValueError as error:
            self._stop(error)

    def _advance(self, coroutine: Coroutine[Any, Any, Any]) -> Ending:
        try:
            awaited = coroutine.send(None)
        except StopIteration as stop:
            return Returned(stop.value)
        except Restart as restart:
            return restart
        except _Unwind:
            return None
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt):
                raise
            if isinstance(error, TroupeError) and not isinstance(error, BadValueError | RetryLaterError):
                return error
            self._fault = self._fault or _as_bug(error)
            return None
        if not self._closed and (not isinstance(awaited, Handle) or is_inside_timeout(coroutine)):
            self._fault = RuntimeError(
                "a workflow may await only the handles of flow.call, flow.signal and flow.sleep, one at a time and "
                "without asyncio.timeout; move other work into a step"
            )
        self._unwind(coroutine)
        return None

    def _unwind(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        self._closed = True
        # What a `finally` block returns or raises at this point is no outcome of the run.
        with contextlib.suppress(_Unwind, Restart, Exception):
            for _ in range(_MAX_UNWINDS):
                coroutine.throw(_Unwind())
            self._fault = RuntimeError("a workflow must not catch BaseException in a loop; catch troupe.TroupeError")

    def _stop(self, fault: Exception) -> NoReturn:
        if not self._closed:
            self._closed, self._fault = True, fault
        raise _Unwind

    def _next(self, wanted: Entry) -> int | None:
        """Compares the function's next entry with the log, or appends it."""
        if self._closed:
            return None
        index = self._position
        if index >= self._entry_limit and wanted["kind"] != "changed":
            self._entry_limit = _MAX_ENTRIES + _SPARE_ENTRIES
            text = f"{label_of(wanted)} exceeds the limit of {_MAX_ENTRIES:,} entries in a run's log; use flow.restart"
            # It needs no entry, since each replay gets it at the same place.
            raise OutOfRangeError(text)
        if index < len(self._log):
            if not _matches(self._log[index], wanted):
                self._stop(self._mismatch(f"has {label_of(wanted)}"))
        else:
            self._log.append(wanted)
            if wanted["kind"] != "changed" and self._cancellation_is_due():
                self._cancel(index, at_start=True)
        self._position += 1
        # Raising only at the `await` would let the other calls of a fan-out start.
        if self._is_cancelled(index) and self._state["cancel"].get("at_start"):
            self.time_ms = max(self.time_ms, self._log[index]["done_ms"])
            raise WorkflowCancelledError(self._log[index]["error"]["message"])
        return index

    def _mismatch(self, instead: str) -> UnreadableStateError:
        # A node shows only the start of this text, so the entry comes first.
        return UnreadableStateError(
            f"the log has {label_of(self._log[self._position])} as entry {self._position}, but the function {instead}: "
            "the workflow is nondeterministic, or its code has changed without flow.changed"
        )

    def _cancellation_is_due(self) -> bool:
        cancel = self._state.get("cancel")
        return cancel is not None and "index" not in cancel and "replaced" not in cancel

    def _is_cancelled(self, index: int) -> bool:
        cancel = self._state.get("cancel", {})
        return cancel.get("index") == index and cancel.get("epoch") == self._state["epoch"]

    def _cancel(self, index: int, *, at_start: bool) -> None:
        self._state["cancel"] = {"epoch": self._state["epoch"], "index": index, "at_start": at_start}
        self._end(self._log[index], Code.CANCELLED, "the run was cancelled")

    def _end(self, entry: Entry, code: Code, message: str) -> None:
        entry.pop("unsent", None)
        entry["done_ms"], entry["error"] = self._now_ms, stored_error(code, message)


def _as_bug(error: BaseException) -> Exception:
    """A DoNotRetryError inside a group would make a dead letter of the turn's message, whereas a cause does not."""
    if not isinstance(error, BaseExceptionGroup):
        return as_exception(error)
    bug = RuntimeError("the workflow raised a group of exceptions")
    bug.__cause__ = error
    return bug


def _matches(entry: Entry, wanted: Entry) -> bool:
    return entry["kind"] == wanted["kind"] and entry.get("name", "") == wanted.get("name", "")
