"""Stands in for the Host stream, so that the SDK's own code runs the turns of a LocalKit."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from .._host import Host
from .._proto import host_pb2 as pb


class Link:
    def __init__(self, host: Host) -> None:
        self._host = host
        self._responses: asyncio.Queue[pb.HostResponse | None] = asyncio.Queue()
        self._results: dict[int, asyncio.Future[pb.InvocationResult]] = {}
        self._responses.put_nowait(pb.HostResponse(opened=True, accepts_requests=True, accepts_job_options=True))
        self._consumer = asyncio.create_task(host.consume(self))

    def send(self, request: pb.HostRequest) -> None:
        for result in request.results:
            if (waiting := self._results.get(result.id)) and not waiting.done():
                waiting.set_result(result)

    async def __aiter__(self) -> AsyncIterator[pb.HostResponse]:
        while response := await self._responses.get():
            yield response
            self._responses.task_done()

    async def invoke(self, invocation: pb.Invocation, timeout: float) -> pb.InvocationResult | None:
        """Returns None if it is late."""
        self._results[invocation.id] = asyncio.get_running_loop().create_future()
        self._responses.put_nowait(pb.HostResponse(invocations=[invocation]))
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(timeout):
                    return await self._results[invocation.id]
            return None
        finally:
            del self._results[invocation.id]

    def passivate(self, instance: int) -> None:
        self._responses.put_nowait(pb.HostResponse(passivated=[instance]))

    async def hooks_finished(self) -> None:
        await self._responses.join()
        await self._host.passivations.finished()

    async def close(self) -> None:
        self._responses.put_nowait(None)
        try:
            await self._consumer
            await self._host.passivations.finished()
        finally:
            self._host.close()
