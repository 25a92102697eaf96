"""What a workflow's function gets: its Flow, and the handles of what it has begun. _replay.py does the work."""

import datetime
import math
import re
from collections.abc import Callable, Generator, Iterable
from typing import Any, Generic, NoReturn, TypeVar, overload

from ._encoding import BadValueError, Duration, to_seconds, to_text, to_time
from ._messages import to_argument, to_message
from ._proto.virtual_pb2 import Run
from ._replay import Replay, Restart
from ._run_entries import Entry, label_of
from ._shapes import ANY, shape_of
from ._steps import Step
from ._workflow import Workflow

R = TypeVar("R")
H = TypeVar("H", bound="Handle[Any]")

_MAX_NAME_BYTES = 128
_MAX_ID_BYTES = 256
_MAX_PROGRESS_BYTES = 4 << 10
# The end of the year 9999, after which a node accepts no time, less a day for the rounding of floats.
_LATEST_MS = 253_402_214_400_000
_CONTROL_CHARACTER = re.compile(r"[\0-\x1f\x7f]")


class Handle(Generic[R]):
    """A step, child run, wait or sleep that has begun. Awaiting it gives its result, or raises its error."""

    def __init__(self, replay: Replay, entry: Entry) -> None:
        self._replay, self._entry = replay, entry

    def __await__(self) -> Generator[Any, None, R]:
        return self._replay.result(self._entry).__await__()

    def detach(self) -> None:
        """Lets the run end without the outcome of this step or child. Otherwise it waits, and fails with its error."""
        self._entry.optional = True


class Flow:
    """What a workflow's function gets. The function may await only what these methods return."""

    def __init__(self, replay: Replay, id: str) -> None:
        # The run's ID, without the workflow's name.
        self.id = id
        self._replay = replay

    @property
    def time(self) -> datetime.datetime:
        """When the latest of the awaited handles finished, or else when the run began. Each replay sees the same."""
        return to_time(self._replay.time_ms)

    @property
    def replaying(self) -> bool:
        """True while the function repeats what it has done before. Use it only to avoid repeated log lines."""
        return self._replay.replaying

    @overload
    def call(self, step: Step[R], argument: Any = ...) -> Handle[R]: ...
    @overload
    def call(self, step: Step[Any] | str, argument: Any = ..., *, result_type: Any = ...) -> Handle[Any]: ...
    def call(self, step: Step[Any] | str, argument: Any = ..., *, result_type: Any = ...) -> Handle[Any]:
        """Starts a step at once. To run steps in parallel, make all calls first, and then await `flow.all`.

        `step` may be "GROUP.STEP" for a step of another program. Its result is a `result_type`, or else plain JSON.
        """
        if isinstance(step, Step):
            name, declared, undoes = step.name, step._result, step._compensation
        elif isinstance(step, str) and all(step.rpartition(".")):
            name, declared, undoes = step, ANY, False
        else:
            raise TypeError(f'flow.call takes a function of worker.steps, or "GROUP.STEP", not {step!r:.130}')
        shape = declared if result_type is ... else shape_of(result_type)
        text = self._checked(to_argument, argument, f"the argument of {label_of(Run.Entry.CALL, name)}")
        return Handle(self._replay, self._replay.request(Run.Entry.CALL, name, text, shape, "", undoes))

    @overload
    def start(self, workflow: Workflow[R], input: Any = None, *, id: str | None = None) -> Handle[R]: ...
    @overload
    def start(
        self, workflow: Workflow[Any] | str, input: Any = None, *, id: str | None = None, result_type: Any = ...
    ) -> Handle[Any]: ...
    def start(
        self, workflow: Workflow[Any] | str, input: Any = None, *, id: str | None = None, result_type: Any = ...
    ) -> Handle[Any]:
        """Starts a child run at once. Without `id`, it gets an ID of its own. Cancelling this run cancels the child.

        `workflow` may be the name of another program's workflow. Its result is a `result_type`, or else plain JSON.
        """
        name = workflow.name if isinstance(workflow, Workflow) else workflow
        if not isinstance(name, str) or not name or ":" in name:
            raise TypeError(f"flow.start takes a function of worker.workflow, or its name, not {workflow!r:.130}")
        if result_type is not ...:
            shape = shape_of(result_type)
        else:
            shape = workflow._result if isinstance(workflow, Workflow) else ANY
        text = self._checked(to_message, input, f"the input of {label_of(Run.Entry.CHILD, name)}")
        child_id = "" if id is None else self._checked(_run_id, id, "the ID of a child run")
        return Handle(self._replay, self._replay.request(Run.Entry.CHILD, name, text, shape, child_id, False))

    def signal(self, name: str, *, timeout: Duration | None = None, value_type: Any = Any) -> Handle[Any]:
        """Waits for the oldest unread signal of this name. Gives its value, or None after `timeout`.

        A value that is no `value_type` is used up, and raises InvalidArgumentError.
        """
        self._checked(_name, name, "the name of a signal")
        endless = timeout is None or timeout == math.inf
        until_ms = 0 if endless else self._checked(self._deadline, timeout, "timeout")
        return Handle(self._replay, self._replay.wait(Run.Entry.SIGNAL, name, until_ms, shape_of(value_type)))

    def sleep(self, duration: Duration) -> Handle[None]:
        """Waits until `flow.time` plus the duration, also through restarts of workers and nodes."""
        until_ms = self._checked(self._deadline, duration, "the duration of a sleep")
        return Handle(self._replay, self._replay.wait(Run.Entry.SLEEP, "", until_ms, ANY))

    async def first(self, *handles: H) -> H:
        """Returns the handle that has finished first, which you can await for its result. The others go on.

        If a wait for a signal loses, the next wait for that name takes its place, so no signal is lost.
        """
        if not handles:
            raise TypeError("flow.first needs at least one handle")
        entries = self._entries_of(handles, "flow.first")
        return handles[entries.index(await self._replay.first(entries))]

    async def all(self, handles: Iterable[Handle[R]]) -> list[R]:
        """Waits until every handle has finished. It then returns their results, or raises the first of their errors."""
        entries = self._entries_of(handles, "flow.all")
        await self._replay.join(entries)
        return [await self._replay.result(entry) for entry in entries]

    def changed(self, name: str) -> bool:
        """Guards new code. It is false in a run that had passed a guard of this name before that was deployed."""
        return self._replay.changed(self._checked(_name, name, "the name of a change"))

    def set_progress(self, value: Any) -> None:
        """Sets a JSON or typed value of up to 4 KiB, which the run's status shows."""
        self._replay.set_progress(self._checked(_progress_json, value, "the progress"))

    def restart(self, input: Any = None) -> NoReturn:
        """Ends the function, and runs it again with this input and an empty history. Unread signals are kept."""
        raise Restart(self._checked(to_message, input, "the input of flow.restart"))

    def _checked(self, convert: Callable[[Any, str], R], value: Any, field: str) -> R:
        """An invalid argument is a bug in the function, although its error is a TroupeError."""
        try:
            return convert(value, field)
        except BadValueError as error:
            self._replay.stop(error)

    def _deadline(self, duration: Duration, field: str) -> int:
        """A negative duration counts as 0, since it may be the time left until a deadline that has passed."""
        seconds = to_seconds(duration, field)
        if seconds is None or math.isnan(seconds):
            raise BadValueError(f"{field} must be seconds or a timedelta, not {duration!r}")
        now_ms = self._replay.time_ms
        # A test's clock may start at 0, which would stand for no deadline.
        return now_ms + math.ceil(round(min(max(seconds, 0) * 1000, _LATEST_MS - now_ms), 3)) or 1

    def _entries_of(self, handles: Iterable[Handle[Any]], method: str) -> list[Entry]:
        entries = []
        for handle in handles:
            if not isinstance(handle, Handle) or handle._replay is not self._replay:
                raise TypeError(f"{method} takes handles of this flow, not {handle!r:.100}")
            entries.append(handle._entry)
        return entries


def _name(name: str, field: str, most_bytes: int = _MAX_NAME_BYTES) -> str:
    if not 1 <= len(to_text(name, field).encode()) <= most_bytes:
        raise BadValueError(f"{field} must have 1 to {most_bytes} bytes")
    return name


def _run_id(id: str, field: str) -> str:
    if _CONTROL_CHARACTER.search(_name(id, field, _MAX_ID_BYTES)):
        raise BadValueError(f"{field} cannot contain a control character")
    return id


def _progress_json(value: Any, field: str) -> str:
    text = to_message(value, field)
    if (size := len(text.encode())) > _MAX_PROGRESS_BYTES:
        raise BadValueError(f"{field} has {size:,} bytes, and the limit is {_MAX_PROGRESS_BYTES:,}")
    return text
