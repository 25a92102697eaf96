"""Worker pools."""

import dataclasses
import math
import threading
import uuid
from collections.abc import Awaitable, Callable, Iterable

from ._connection import Connection, Rpc
from ._encoding import Data, Duration, to_bytes, to_seconds
from ._handlers import Handlers, Job, describe, process_name, public_text
from ._proto import worker_pools_pb2 as pb
from ._retry import Retry
from ._streams import AsyncService, Stream, start
from ._tracing import trace
from .errors import Code, OutOfRangeError, TroupeError, error_for

_SUBMIT = Rpc("/troupe.messaging.v1.WorkerPoolService/Submit", pb.SubmitResponse, Retry.WRITE)
_WORK = Rpc("/troupe.messaging.v1.WorkerPoolService/Work", pb.WorkResponse)

_MAX_RESULT_BYTES = 1 << 20


@dataclasses.dataclass(frozen=True)
class Task:
    data: bytes
    # The same in each attempt, so that a handler can detect a repetition.
    id: str
    attempt: int
    # The W3C trace context, or empty. Calls that the handler makes inherit it.
    traceparent: str = ""
    # Its W3C tracestate, for the handler's own spans. Calls do not inherit it.
    tracestate: str = ""
    _cancelled: threading.Event = dataclasses.field(default_factory=threading.Event, repr=False, compare=False)

    @property
    def cancelled(self) -> bool:
        """True once the worker has lost its connection or stopped, so that the task goes to another."""
        return self._cancelled.is_set()

    def wait_cancelled(self, timeout: Duration | None = None) -> bool:
        """Blocks for up to `timeout` seconds, and returns `cancelled`. An async handler gets CancelledError instead."""
        return self._cancelled.wait(to_seconds(timeout, "timeout"))


TaskHandler = Callable[[Task], Data | None | Awaitable[Data | None]]


class AsyncPool:
    """Workers that share a queue. A task whose worker or node fails goes to another, so it may run more than once."""

    def __init__(self, connection: Connection, name: str, client_name: str) -> None:
        self._connection = connection
        self._name = name
        self._client_name = client_name

    async def submit(self, data: Data, *, timeout: Duration | None = None) -> bytes:
        """Returns the task's result, or raises the error of its handler."""
        (result,) = await self.submit_all([data], timeout=timeout)
        if isinstance(result, TroupeError):
            raise result
        return result

    async def submit_all(self, tasks: Iterable[Data], *, timeout: Duration | None = None) -> list[bytes | TroupeError]:
        """Returns the result or error of each task, in order. Takes up to 1,000 tasks and 2 MiB."""
        wire = [pb.PoolTask(data=to_bytes(data, f"tasks[{i}]"), id=uuid.uuid4().hex) for i, data in enumerate(tasks)]
        if not wire:
            return []
        request = pb.SubmitRequest(pool=self._name, tasks=wire)
        response = await self._connection.call(_SUBMIT, request, timeout, hold=math.inf)
        return [
            error_for(r.code, r.error, "APPLICATION", r.public_error) if r.code else r.data for r in response.results
        ]

    async def serve(
        self, handler: TaskHandler, *, size: int = 1, batch_size: int = 0, timeout: Duration | None = None
    ) -> AsyncService:
        """Runs up to `size` tasks at a time in the background. Returns once the worker has joined the pool."""
        handlers = Handlers(max(size, 1), max(size, 1))

        def begin(stream: Stream[pb.WorkResponse], task: pb.PoolTask, jobs: set[Job]) -> None:
            job = Job(handlers)
            result = pb.TaskResult(token=task.token, code=Code.CANCELLED, error="the handler was cancelled")

            async def run() -> None:
                try:
                    given = Task(task.data, task.id, task.attempt, task.traceparent, task.tracestate, job.cancelled)
                    with trace(task.traceparent):
                        data = await job.call(handler, given)
                    data = b"" if data is None else to_bytes(data, "the task's result")
                    if len(data) > _MAX_RESULT_BYTES:
                        raise OutOfRangeError("the task's result exceeds 1 MiB")
                    result.data = data
                    result.code = Code.OK
                    result.error = ""
                except Exception as error:
                    result.code, result.error = describe(error)
                    result.public_error = public_text(error)

            def end() -> None:
                jobs.remove(job)
                stream.send(pb.WorkRequest(results=[result]))

            jobs.add(job)
            job.start(run, end)

        async def consume(stream: Stream[pb.WorkResponse]) -> None:
            jobs: set[Job] = set()
            try:
                async for response in stream:
                    for task in response.tasks:
                        begin(stream, task, jobs)
            finally:
                for job in jobs:
                    job.cancel()

        name = self._client_name or process_name()
        opening = pb.WorkRequest.Open(pool=self._name, size=size, batch_size=batch_size, client=name)
        return await start(self._connection, _WORK, pb.WorkRequest(open=opening), consume, timeout, handlers.close)
