"""The stored state of a workflow's run, which the node reads too. docs/internals/workflows.md defines it."""

import json
from typing import Any, Literal, NotRequired, TypedDict

from ._encoding import to_json
from ._messages import to_message
from .errors import Code, TroupeError, WorkflowCancelledError, error_for

FORMAT = 1
# A node stores up to 896 KiB. Data is refused beyond 768 KiB, which leaves space for the entries of a compensation.
MAX_DATA_BYTES = 768 << 10
MAX_STATE_BYTES = 896 << 10
# The end of the year 9999, after which a node accepts no reminder, less a day for the rounding of floats.
LATEST_MS = 253_402_214_400_000

Kind = Literal["call", "signal", "sleep", "changed"]
Status = Literal["pending", "running", "completed", "failed", "cancelled"]
FINISHED = ("completed", "failed", "cancelled")


class StoredError(TypedDict):
    code: str
    message: str


class Entry(TypedDict):
    kind: Kind
    name: NotRequired[str]
    until_ms: NotRequired[int]
    unsent: NotRequired[bool]
    done_ms: NotRequired[int]
    result: NotRequired[Any]
    error: NotRequired[StoredError]
    timed_out: NotRequired[bool]


class Signal(TypedDict):
    name: str
    value: Any


class Cancellation(TypedDict, total=False):
    """Once the cancellation has been raised, it has `replaced`, or names the entry by `epoch` and `index`."""

    # Until then: the index of the call that the function was awaiting when `cancel` arrived.
    behind: int
    # A step's error was raised in its place.
    replaced: bool
    epoch: int
    index: int
    # The function got the error when it made the entry, and not when it awaited it.
    at_start: bool


class RunState(TypedDict, total=False):
    """It is empty for a run that is not stored."""

    workflow: int
    status: Status
    input: Any
    first_input: Any
    started_ms: int
    ended_ms: int
    epoch: int
    epoch_ms: int
    log: list[Entry]
    signals: list[Signal]
    cancel: Cancellation
    result: Any
    error: StoredError
    turn_error: str


def to_stored(value: Any, field: str) -> Any:
    """Returns a copy of a typed or JSON value as plain JSON. `...` stands for none."""
    stored = None if value is ... else json.loads(to_message(value, field))
    # The limit on nesting counts from the state, in which a value is up to three levels down.
    if isinstance(stored, dict | list):
        to_json([[[stored]]], field)
    return stored


def copy_of(value: Any) -> Any:
    """The function may change the values that it gets, which must not change what the next replay gets."""
    return json.loads(json.dumps(value)) if isinstance(value, dict | list) else value


def size_of(value: Any) -> int:
    return len(json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode(errors="replace"))


def same_json(first: Any, second: Any) -> bool:
    """Unlike `==`, it tells true from 1."""
    if isinstance(first, dict) and isinstance(second, dict):
        return first.keys() == second.keys() and all(same_json(item, second[key]) for key, item in first.items())
    if isinstance(first, list) and isinstance(second, list):
        return len(first) == len(second) and all(map(same_json, first, second))
    return bool(first == second) and isinstance(first, bool) == isinstance(second, bool)


def stored_error(code: Code, message: str) -> StoredError:
    return {"code": code.name, "message": message}


def error_from(stored: StoredError, *, is_cancellation: bool = False) -> TroupeError:
    if is_cancellation:
        return WorkflowCancelledError(stored["message"], reason="APPLICATION")
    return error_for(Code.__members__.get(stored["code"], Code.UNKNOWN), stored["message"], "APPLICATION")


def label_of(entry: Entry) -> str:
    """Names an entry in errors."""
    if entry["kind"] == "sleep":
        return "a sleep"
    noun = {"call": "step", "changed": "change marker"}.get(entry["kind"], entry["kind"])
    return f'the {noun} "{entry.get("name", "")}"'


def unfinished(state: RunState) -> list[Entry]:
    return [each for each in state.get("log", ()) if "done_ms" not in each]


def deliver_signal(state: RunState, entry: Entry, now_ms: int) -> None:
    """Finishes a wait with the oldest unread signal of its name, if there is one."""
    for index, signal in enumerate(state["signals"]):
        if signal["name"] == entry["name"]:
            entry["done_ms"], entry["result"] = now_ms, state["signals"].pop(index)["value"]
            return


def finish_if_due(entry: Entry, now_ms: int) -> None:
    if "done_ms" not in entry and "until_ms" in entry and entry["until_ms"] <= now_ms:
        entry["done_ms"] = now_ms
        if entry["kind"] == "signal":
            entry["timed_out"] = True
