"""A workflow's run as a client sees it."""

import dataclasses
import datetime
import json
from typing import Any, Generic

from ._encoding import to_time
from ._management import S
from ._proto import virtual_pb2 as pb
from ._shapes import Shape
from ._workflow_state import FINISHED, FORMAT, Entry, Kind, RunState, Status, error_from, label_of, unfinished
from .errors import FailedPreconditionError, NotFoundError, TroupeError


@dataclasses.dataclass(frozen=True)
class LogEntry:
    """A call, wait, sleep or change marker of a run."""

    kind: Kind
    # "GROUP.STEP", or the name of the signal or marker. Empty for a sleep.
    name: str
    # When a sleep ends, or a wait times out.
    until: datetime.datetime | None
    # When it finished; None until then.
    done: datetime.datetime | None
    # Plain JSON.
    result: Any
    error: TroupeError | None
    timed_out: bool


@dataclasses.dataclass(frozen=True)
class WorkflowStatus(Generic[S]):
    # "pending" until the run is started, and then "running", "completed", "failed" or "cancelled".
    status: Status
    # Plain JSON. A restart replaces it.
    input: Any
    started: datetime.datetime | None
    ended: datetime.datetime | None
    # The entries since the last restart, and those of them that a running run still waits for.
    log: list[LogEntry]
    waiting: list[LogEntry]
    # None unless it is completed.
    result: S | None
    # None unless it has failed or is cancelled.
    error: TroupeError | None
    # Why its next turn cannot succeed, such as a bug in the function, or else the error of its newest dead letter.
    last_error: str


def read_status(wire: pb.ActorStatus, shape: Shape) -> WorkflowStatus:
    state = _state_of(wire)
    status = state["status"]
    log = [_entry(each) for each in state.get("log", ())]
    return WorkflowStatus(
        status=status,
        input=state.get("input"),
        started=_time(state.get("started_ms")),
        ended=_time(state.get("ended_ms")),
        log=log,
        waiting=[each for each in log if each.done is None and status == "running"],
        result=shape.decode_message(state.get("result"), f"{wire.actor}: result") if status == "completed" else None,
        error=error_from(state["error"], is_cancellation=status == "cancelled") if "error" in state else None,
        last_error=wire.last_error or state.get("turn_error", ""),
    )


def read_result(wire: pb.ActorStatus, shape: Shape) -> Any:
    """For a finished run."""
    status = read_status(wire, shape)
    if status.error:
        raise status.error
    return status.result


def why_unfinished(wire: pb.ActorStatus) -> str:
    """Empty for a finished run."""
    state = _state_of(wire)
    if state["status"] in FINISHED:
        return ""
    # With an empty inbox, the last error is that of a dead letter, which holds up nothing.
    if failure := (wire.queued and wire.last_error) or state.get("turn_error"):
        return str(failure)
    if waiting := unfinished(state):
        return f"it waits for {label_of(waiting[0])}"
    return "it has not been started" if state["status"] == "pending" else "it is running"


def _state_of(wire: pb.ActorStatus) -> RunState:
    if not wire.state.json and not wire.state.protobuf:
        # A start or a signal may be waiting for a worker.
        if wire.queued or wire.running:
            return {"status": "pending"}
        raise NotFoundError(f"there is no run {wire.actor}: it was never started, or has been deleted")
    state: RunState = json.loads(wire.state.json or "null")
    if not isinstance(state, dict) or state.get("workflow") != FORMAT:
        raise FailedPreconditionError(f"{wire.actor} is not a workflow's run in a format that this SDK reads")
    return state


def _entry(entry: Entry) -> LogEntry:
    return LogEntry(
        kind=entry["kind"],
        name=entry.get("name", ""),
        until=_time(entry.get("until_ms")),
        done=_time(entry.get("done_ms")),
        result=entry.get("result"),
        error=error_from(entry["error"]) if "error" in entry else None,
        timed_out=entry.get("timed_out", False),
    )


def _time(millis: int | None) -> datetime.datetime | None:
    return None if millis is None else to_time(millis)
