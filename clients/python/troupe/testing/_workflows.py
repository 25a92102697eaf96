"""A test's handle for a workflow's run."""

from typing import TYPE_CHECKING, Any, Generic

from .._encoding import Duration
from .._management import S
from .._proto import virtual_pb2 as pb
from .._run_messages import cancel_argument, retry_argument, signal_argument, start_argument
from .._shapes import shape_of
from .._workflow_status import WorkflowStatus, read_result, read_status, why_unfinished
from ..errors import DeadlineExceededError
from ._durations import to_seconds

if TYPE_CHECKING:
    from ._kit import Kit


class KitRun(Generic[S]):
    """Like a client's WorkflowRun. A call returns once the run has finished, or waits for a signal or a time."""

    def __init__(self, kit: "Kit", name: str, result_type: Any) -> None:
        self._kit = kit
        self._name = name
        self._result_shape = shape_of(result_type)

    def start(self, input: Any = None) -> None:
        """As a client's start."""
        self._kit.ask(self._name, "start", start_argument(input))

    def signal(self, name: str, value: Any = True, *, idempotency_key: str = "") -> bool:
        """As a client's signal."""
        return bool(self._kit.ask(self._name, "signal", signal_argument(name, value), idempotency_key=idempotency_key))

    def cancel(self, *, withdraw: bool = False) -> bool:
        """As a client's cancel."""
        return bool(self._kit.ask(self._name, "cancel", cancel_argument(withdraw)))

    def retry(self, from_entry: int | None = None) -> None:
        """As a client's retry. Only a NodeKit supports it."""
        self._kit.ask(self._name, "retry", retry_argument(from_entry))

    def status(self) -> WorkflowStatus[S]:
        """As a client's status."""
        return read_status(self._read(), self._result_shape)

    def result(self, timeout: Duration = 30.0) -> S:
        """Lets up to `timeout` pass on the kit's clock, and returns the run's result or raises its error.

        A LocalKit passes days at once. If the run is still unfinished, this raises DeadlineExceededError.
        """
        seconds = to_seconds(timeout, "timeout")
        end = self._kit._after(seconds)
        while obstacle := why_unfinished(wire := self._read()):
            if self._kit._runtime.now() >= end:
                raise DeadlineExceededError(f"{self._name} has not finished within {seconds:g} s: {obstacle}")
            self._kit._settled(self._kit._runtime.step(end))
        result: S = read_result(wire, self._result_shape)
        return result

    def _read(self) -> pb.GetRunResponse:
        return self._kit._run(self._kit._runtime.get_run(self._name))
