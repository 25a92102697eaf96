"""A client's calls to a workflow's run."""

from typing import Any, Generic

from . import _management
from ._actors import AsyncActor
from ._connection import Connection
from ._encoding import Duration, to_text
from ._flow import signal_name
from ._management import S
from ._shapes import shape_of
from ._workflow_state import to_stored
from ._workflow_status import WorkflowStatus, get_run, read_result, read_status, why_unfinished
from .errors import InvalidArgumentError


def run_name(workflow: str, id: str) -> str:
    if ":" in to_text(workflow, "the workflow's name"):
        raise InvalidArgumentError(f"the name of a workflow cannot contain a colon, as {workflow!r:.130} does")
    return f"{workflow}:{to_text(id, 'the ID of a run')}"


def start_argument(input: Any) -> dict[str, Any]:
    return {"input": to_stored(input, "input")}


def signal_argument(name: str, value: Any) -> dict[str, Any]:
    return {"name": signal_name(name), "value": to_stored(value, "value")}


class AsyncWorkflowRun(Generic[S]):
    """A reference to one run of a workflow, which a worker in any language may host."""

    def __init__(self, connection: Connection, name: str, result_type: Any = Any) -> None:
        self._connection = connection
        self._name = name
        self._actor: AsyncActor = AsyncActor(connection, name)
        self._result_shape = shape_of(result_type)

    async def start(self, input: Any = None, *, timeout: Duration | None = None) -> None:
        """Returns once the run is stored, which needs a worker.

        A repeat with an equal input does nothing, and one with another input fails with ALREADY_EXISTS.
        """
        await self._actor.ask("start", start_argument(input), timeout=timeout)

    async def signal(
        self, name: str, value: Any = None, *, idempotency_key: str = "", timeout: Duration | None = None
    ) -> None:
        """The run keeps the signal until its function waits for it, even before `start`. A finished run drops it."""
        await self._actor.tell("signal", signal_argument(name, value), idempotency_key=idempotency_key, timeout=timeout)

    async def cancel(self, *, timeout: Duration | None = None) -> None:
        """Raises WorkflowCancelledError once in the function: at its current wait, or after the step that it awaits.

        If that step fails, its error is raised instead. This call does not wait, and does nothing to a run that is
        finished, has not started, or was cancelled before.
        """
        await self._actor.tell("cancel", timeout=timeout)

    async def delete(self, *, timeout: Duration | None = None) -> bool:
        """Removes the run without compensation, and returns whether it existed. Steps in flight still run."""
        return await self._actor.delete(timeout=timeout)

    async def status(self, *, timeout: Duration | None = None) -> WorkflowStatus[S]:
        """The run's committed progress. It needs no worker. Raises NotFoundError if there is no such run."""
        return read_status(await get_run(self._connection, self._name, 0, timeout), self._result_shape)

    async def result(self, timeout: Duration | None = None) -> S:
        """Waits for the run to finish, and returns its result or raises its error, whose `reason` is "APPLICATION".

        It waits through outages, and raises DeadlineExceededError after `timeout`, which may be `math.inf`. It raises
        NotFoundError if there is no such run.
        """
        wire = await _management.wait_for(self._connection, self._name, "finished", get_run, why_unfinished, timeout)
        result: S = read_result(wire, self._result_shape)
        return result
