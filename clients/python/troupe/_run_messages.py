"""The names of runs, and the arguments of the messages that clients and actors send them."""

from typing import Any

from ._encoding import BadValueError, to_text
from .errors import InvalidArgumentError

_MAX_ENTRY = 2**32 - 1


def workflow_name(name: str) -> str:
    if ":" in to_text(name, "the workflow's name"):
        raise InvalidArgumentError(f"the name of a workflow cannot contain a colon, as {name!r:.130} does")
    return name


def run_name(workflow: str, id: str) -> str:
    return f"{workflow_name(workflow)}:{to_text(id, 'the ID of a run')}"


def start_argument(input: Any) -> dict[str, Any]:
    return {"input": input}


def signal_argument(name: str, value: Any) -> dict[str, Any]:
    if not to_text(name, "the name of a signal"):
        raise BadValueError("the name of a signal must not be empty")
    if value is None:
        raise BadValueError("the value of a signal cannot be None, which would look like a timeout; leave it out")
    return {"name": name, "value": value}


def cancel_argument(withdraw: bool) -> Any:
    return {"withdraw": True} if withdraw else ...


def retry_argument(from_entry: int | None) -> Any:
    if from_entry is None:
        return ...
    if type(from_entry) is not int or not 0 <= from_entry <= _MAX_ENTRY:
        raise BadValueError(f"from_entry must be a position in the run's history, not {from_entry!r:.40}")
    return {"from_entry": from_entry}
