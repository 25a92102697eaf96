"""A model of the node's GetRun, with the fields that the SDK reads."""

import json

from .._proto import virtual_pb2 as pb
from .._workflow_state import FINISHED, FORMAT, Entry, RunState, StoredError, error_from
from ..errors import FailedPreconditionError, NotFoundError
from ._stored import StoredActor


def report_run(actor: StoredActor) -> pb.GetRunResponse:
    state = _state_of(actor)
    status = state["status"]
    run = pb.Run(
        actor=actor.name,
        status=status.upper(),
        started_ms=_time(state.get("started_ms")),
        ended_ms=_time(state.get("ended_ms")),
        input_json=json.dumps(state.get("input")),
        result_json=json.dumps(state.get("result")) if status == "completed" else "",
        error=_error(state.get("error")),
        entries=map(_entry, state.get("log", ())),
    )
    obstacle = (actor.inbox[0].last_error if actor.inbox else "") or state.get("turn_error", "")
    response = pb.GetRunResponse(run=run, function_error="" if status in FINISHED else obstacle)
    if actor.dead_letters and not response.function_error:
        _, response.dead_letter_error = actor.dead_letters[-1]
    return response


def _state_of(actor: StoredActor) -> RunState:
    if not actor.state:
        # A start or a signal may be waiting for a worker.
        if actor.inbox:
            return {"status": "pending"}
        raise NotFoundError(f"there is no run {actor.name}: it has not been started, or has been deleted")
    state: RunState = json.loads(actor.state)
    if not isinstance(state, dict) or state.get("workflow") != FORMAT:
        raise FailedPreconditionError(f"{actor.name} is an actor, but not the run of a workflow")
    return state


def _entry(entry: Entry) -> pb.Run.Entry:
    return pb.Run.Entry(
        kind=entry["kind"].upper(),
        name=entry.get("name"),
        until_ms=_time(entry.get("until_ms")),
        done_ms=_time(entry.get("done_ms")),
        timed_out=entry.get("timed_out", False),
        result_json=json.dumps(entry["result"]) if "result" in entry else "",
        error=_error(entry.get("error")),
    )


def _error(error: StoredError | None) -> pb.Run.Error | None:
    return pb.Run.Error(code=error_from(error).code, message=error["message"]) if error else None


def _time(millis: int | None) -> int | None:
    """The clock may start at 0, which stands for no time in the API."""
    return -1 if millis == 0 else millis
