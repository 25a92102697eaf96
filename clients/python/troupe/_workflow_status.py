"""A workflow's run as a client sees it."""

import dataclasses
import datetime
import json
from collections.abc import Iterator
from typing import Any, Generic, Literal, cast, get_args

from ._connection import Connection, Rpc
from ._encoding import Duration, to_millis, to_time
from ._management import S
from ._paging import Pages, fetch_pages, itemized
from ._proto import virtual_pb2 as pb
from ._run_entries import error_from, label_of
from ._run_messages import workflow_name
from ._shapes import Shape
from .errors import InvalidArgumentError, TroupeError

Kind = Literal["call", "child", "signal", "sleep", "changed"]
Status = Literal["pending", "running", "completed", "failed", "cancelled"]

_GET_RUN = Rpc("/troupe.actor.v1.VirtualActorService/GetRun", pb.GetRunResponse)
_LIST_RUNS = Rpc("/troupe.actor.v1.VirtualActorService/ListRuns", pb.ListRunsResponse)
_FINISHED = (pb.Run.COMPLETED, pb.Run.FAILED, pb.Run.CANCELLED)


@dataclasses.dataclass(frozen=True)
class LogEntry:
    """A call, child, wait, sleep or change marker of a run."""

    kind: Kind
    # "GROUP.STEP", or the name of the child's workflow, the signal or the marker. Empty for a sleep.
    name: str
    # When a sleep ends, or a wait times out.
    until: datetime.datetime | None
    # When it finished; None until then.
    done: datetime.datetime | None
    # Plain JSON.
    result: Any
    error: TroupeError | None
    timed_out: bool
    # The ID of a child run, or else empty.
    child_id: str = ""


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
    # The client lacks the permission `inspect`. So `input` and the entries' results are None, and the entries' errors
    # and `last_error` lack their details.
    values_withheld: bool = False
    # What the function has last given to `flow.set_progress`, as plain JSON.
    progress: Any = None


@dataclasses.dataclass(frozen=True)
class RunSummary:
    """A run in a listing. The fields are as in WorkflowStatus."""

    id: str
    status: Status
    started: datetime.datetime | None
    ended: datetime.datetime | None
    error: TroupeError | None
    # For a running run: why its function, or else its oldest open step, has failed or cannot run.
    last_error: str
    progress: Any


def _summaries(page: pb.ListRunsResponse) -> Iterator[RunSummary]:
    for run in page.runs:
        yield RunSummary(
            id=run.actor.partition(":")[2],
            status=_status_of(run),
            started=_time(run.started_ms),
            ended=_time(run.ended_ms),
            error=_error_of(run),
            last_error=run.stuck_error,
            progress=_value(run.progress_json),
        )


@itemized
def list_runs(
    connection: Connection, workflow: str, status: Status | None, timeout: Duration | None
) -> Pages[RunSummary]:
    if status is not None and status not in get_args(Status):
        raise InvalidArgumentError(f"status must be one of {', '.join(get_args(Status))}, not {status!r:.40}")
    request = pb.ListRunsRequest(type=workflow_name(workflow), statuses=[status.upper()] if status else [])
    return fetch_pages(connection, _LIST_RUNS, request, timeout, _summaries)


async def get_run(connection: Connection, actor: str, wait: float, timeout: Duration | None) -> pb.GetRunResponse:
    """The node answers when the run has finished, or else after `wait` seconds."""
    request = pb.GetRunRequest(actor=actor, wait_ms=to_millis(wait or None))
    return await connection.call(_GET_RUN, request, timeout, hold=wait)


def read_status(wire: pb.GetRunResponse, shape: Shape) -> WorkflowStatus:
    run = wire.run
    log = [_entry(each) for each in run.entries]
    return WorkflowStatus(
        status=_status_of(run),
        input=_value(run.input_json),
        started=_time(run.started_ms),
        ended=_time(run.ended_ms),
        log=log,
        waiting=[each for each in log if each.done is None and run.status == pb.Run.RUNNING],
        result=read_result(wire, shape) if run.status == pb.Run.COMPLETED else None,
        error=_error_of(run),
        last_error=wire.function_error or wire.dead_letter_error,
        values_withheld=wire.values_withheld,
        progress=_value(run.progress_json),
    )


def read_result(wire: pb.GetRunResponse, shape: Shape) -> Any:
    """For a finished run."""
    if error := _error_of(wire.run):
        raise error
    return shape.decode_message(_value(wire.run.result_json), f"{wire.run.actor}: result")


def why_unfinished(wire: pb.GetRunResponse) -> str:
    """Empty for a finished run."""
    if wire.run.status in _FINISHED:
        return ""
    if wire.function_error:
        return str(wire.function_error)
    if awaited := next((each for each in wire.run.entries if not each.done_ms), None):
        return f"it waits for {label_of(awaited.kind, awaited.name)}"
    return "it has not been started" if wire.run.status == pb.Run.PENDING else "it is running"


def _status_of(run: pb.Run) -> Status:
    return cast(Status, pb.Run.Status.Name(run.status).lower())


def _error_of(wire: pb.Run | pb.Run.Entry) -> TroupeError | None:
    cancelled = isinstance(wire, pb.Run) and wire.status == pb.Run.CANCELLED
    return error_from(wire.error, is_cancellation=cancelled) if cancelled or wire.HasField("error") else None


def _entry(entry: pb.Run.Entry) -> LogEntry:
    # A later release may have further kinds.
    kind = entry.kind if entry.kind in pb.Run.Entry.Kind.values() else pb.Run.Entry.KIND_UNSPECIFIED
    return LogEntry(
        kind=cast(Kind, pb.Run.Entry.Kind.Name(kind).lower()),
        name=entry.name,
        until=_time(entry.until_ms),
        done=_time(entry.done_ms),
        result=_value(entry.result_json),
        error=_error_of(entry),
        timed_out=entry.timed_out,
        child_id=entry.child.partition(":")[2],
    )


def _value(text: str) -> Any:
    return json.loads(text) if text else None


def _time(millis: int) -> datetime.datetime | None:
    # 0 stands for no time, so the test kit reports the time 0 as -1.
    return to_time(max(millis, 0)) if millis else None
