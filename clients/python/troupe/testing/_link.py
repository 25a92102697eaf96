"""Stands in for the Host stream, so that the SDK's own code runs the turns of a LocalKit."""

import asyncio
from collections.abc import AsyncIterator

from .._host import Host
from .._proto import host_pb2 as pb


class Link:
    def __init__(self, host: Host) -> None:
        self._host = host
        self._responses: asyncio.Queue[pb.HostResponse | None] = asyncio.Queue()
        self._results: dict[int, asyncio.Future[pb.InvocationResult]] = {}
        # By message ID: the results of handlers that were late, and are still running.
        self._abandoned: dict[str, asyncio.Future[pb.InvocationResult]] = {}
        self._responses.put_nowait(pb.HostResponse(opened=True))
        self._consumer = asyncio.create_task(host.consume(self))

    def send(self, request: pb.HostRequest) -> None:
        for result in request.results:
            self._results.pop(result.id).set_result(result)

    async def __aiter__(self) -> AsyncIterator[pb.HostResponse]:
        while response := await self._responses.get():
            yield response
            self._responses.task_done()

    async def invoke(self, invocation: pb.Invocation, timeout: float) -> pb.InvocationResult | None:
        """Returns None if it is late."""
        result: asyncio.Future[pb.InvocationResult] = asyncio.get_running_loop().create_future()
        self._results[invocation.id] = result
        self._responses.put_nowait(pb.HostResponse(invocations=[invocation]))
        await asyncio.wait([result], timeout=timeout)
        if result.done():
            return result.result()
        message_id = invocation.turns[0].message_id
        self._abandoned[message_id] = result
        result.add_done_callback(lambda _: self._abandoned.pop(message_id, None))
        return None

    async def still_runs(self, message_id: str, timeout: float) -> bool:
        """Waits for an abandoned run of the message, if there is one."""
        if result := self._abandoned.get(message_id):
            await asyncio.wait([result], timeout=timeout)
        return message_id in self._abandoned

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
