"""A client's calls to a workflow's run."""

from typing import Any, Generic

from . import _actors, _management
from ._actors import AsyncActor, new_call
from ._connection import Connection
from ._encoding import Duration
from ._management import S
from ._run_messages import cancel_argument, retry_argument, signal_argument, start_argument
from ._shapes import shape_of
from ._workflow_status import WorkflowStatus, get_run, read_result, read_status, why_unfinished


class AsyncWorkflowRun(Generic[S]):
    """A reference to one run of a workflow, which a worker in any language may host."""

    def __init__(self, connection: Connection, name: str, result_type: Any = Any) -> None:
        self._connection = connection
        self._name = name
        self._actor: AsyncActor = AsyncActor(connection, name)
        self._result_shape = shape_of(result_type)

    async def start(self, input: Any = None, *, timeout: Duration | None = None) -> None:
        """Returns once the run is stored. It needs no running worker.

        A repeat with an equal input does nothing, and one with another input fails with ALREADY_EXISTS.
        """
        await self._actor.ask("start", start_argument(input), timeout=timeout)

    async def signal(
        self, name: str, value: Any = True, *, idempotency_key: str = "", timeout: Duration | None = None
    ) -> bool:
        """The run keeps the signal until its function waits for it, even before `start`.

        Returns False if the run has finished, and so has dropped the signal.
        """
        call = new_call(self._name, "signal", signal_argument(name, value), idempotency_key)
        return not (await _actors.tell(self._connection, call, timeout)).dropped

    async def cancel(self, *, withdraw: bool = False, timeout: Duration | None = None) -> bool:
        """Ends the run's sleeps and waits with WorkflowCancelledError, or else its next call, and cancels its children.

        The steps that it has called finish. With `withdraw`, they begin no further attempt, unless they compensate.
        This call does not wait for the run. It returns False if the run has finished or has not started.
        """
        call = new_call(self._name, "cancel", cancel_argument(withdraw), "")
        return not (await _actors.tell(self._connection, call, timeout)).dropped

    async def retry(self, from_entry: int | None = None, *, timeout: Duration | None = None) -> None:
        """Continues a failed run, by repeating the calls that made it fail under their old message IDs.

        It raises FailedPreconditionError if the run has compensated. Then give `from_entry`, a position in
        `status().log`: the run forgets that entry and all later ones, and makes those calls under new message IDs.
        """
        await self._actor.ask("retry", retry_argument(from_entry), timeout=timeout)

    async def delete(self, *, timeout: Duration | None = None) -> bool:
        """Removes the run without compensation, and withdraws its steps and children. Returns whether it existed."""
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
