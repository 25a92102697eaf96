"""Streams with heartbeats, and the background tasks that reopen them on another node."""

import asyncio
import collections
import contextlib
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Generic, Self, TypeVar

import grpc  # type: ignore[import-not-found, import-untyped, unused-ignore]

from ._connection import Connection, Rpc
from ._retry import classify, pauses
from .errors import ClosedError, Code, TroupeError, UnavailableError

R = TypeVar("R")
T = TypeVar("T")

log = logging.getLogger("troupe")

_HEARTBEAT_INTERVAL = 2.0
_MAX_SILENCE = 10.0
_MAX_MERGED_BYTES = 1 << 20
_FEED_CAPACITY = 16
_REOPEN_AFTER = (
    Code.UNAVAILABLE,
    Code.UNKNOWN,
    Code.CANCELLED,
    Code.DEADLINE_EXCEEDED,
    Code.RESOURCE_EXHAUSTED,
    Code.INTERNAL,
    Code.ABORTED,
)


class Stream(Generic[R]):
    """One streaming call. It is duplex if its request has an `open` field."""

    def __init__(self, channel: Any, rpc: Rpc[R], request: Any, metadata: Any) -> None:
        # What is sent answers what was received, so the node's credits bound this queue.
        self._outbox = collections.deque([request])
        self._wake = asyncio.Event()
        self._first: R | None = None
        self._writer: asyncio.Task[None] | None = None
        if hasattr(request, "open"):
            self._call = rpc.bind(channel.stream_stream)(metadata=metadata)
            self._writer = asyncio.create_task(self._write(type(request)))
        else:
            self._call = rpc.bind(channel.unary_stream)(request, metadata=metadata)

    def send(self, request: Any) -> None:
        if self._writer and not self._writer.done():
            self._outbox.append(request)
            self._wake.set()

    def close(self) -> None:
        if self._writer:
            self._writer.cancel()
        self._call.cancel()

    async def establish(self, timeout: float) -> None:
        """Waits for the first response that is not a heartbeat."""
        deadline = time.monotonic() + timeout
        while self._first is None:
            response: Any = await self._read(deadline - time.monotonic())
            if response is None:
                raise UnavailableError("the node ended the stream before it was established")
            if response.ByteSize():
                self._first = response

    async def __aiter__(self) -> AsyncIterator[R]:
        response = self._first
        while response is not None:
            yield response
            response = await self._read(_MAX_SILENCE)

    async def _read(self, timeout: float) -> R | None:
        try:
            async with asyncio.timeout(timeout):
                response = await self._call.read()
        except TimeoutError:
            raise UnavailableError("the node does not answer on the stream") from None
        except grpc.aio.AioRpcError as error:
            raise classify(error).error from None
        return None if response is grpc.aio.EOF else response

    async def _write(self, request_type: Any) -> None:
        # The reader reports why the stream has ended.
        with contextlib.suppress(grpc.RpcError, grpc.aio.BaseError, asyncio.InvalidStateError):
            while True:
                if not self._outbox:
                    self._wake.clear()
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(_HEARTBEAT_INTERVAL):
                            await self._wake.wait()
                merged, size = request_type(), 0
                while self._outbox and (not size or size + self._outbox[0].ByteSize() <= _MAX_MERGED_BYTES):
                    size += self._outbox[0].ByteSize()
                    merged.MergeFrom(self._outbox.popleft())
                await self._call.write(merged)


class AsyncService:
    """A subscription, pool worker or actor host. It runs in the background, and reconnects until it is stopped."""

    def __init__(
        self,
        connection: Connection,
        rpc: Rpc[R],
        request: Any,
        consume: Callable[[Stream[R]], Awaitable[None]],
        timeout: float | None,
    ) -> None:
        """`consume` is called with each stream, and may change `request` for the next."""
        self._connection = connection
        self._request = request
        self._stream: Stream[Any] | None = None
        self._established = asyncio.Event()
        self._stopping = False
        self._error: Exception | None = None
        self._task = connection.spawn(self._run(rpc, consume, time.monotonic() + connection.budget(timeout)))
        self._task.add_done_callback(lambda _: self._established.set())

    async def wait(self) -> None:
        """Returns when it has been stopped, or raises the error that ended it."""
        await asyncio.wait([self._task])
        if self._error:
            raise self._error

    async def stop(self, grace: float = 30.0) -> None:
        """A worker or host first finishes the work that it has, for up to `grace` seconds."""
        self._stopping = True
        try:
            if self._stream and hasattr(self._request, "drain"):
                self._stream.send(type(self._request)(drain=True))
                await asyncio.wait([self._task], timeout=grace)
        finally:
            self._task.cancel()
        await asyncio.wait([self._task])

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stop()

    async def _started(self) -> Self:
        try:
            await self._established.wait()
        except asyncio.CancelledError:
            self._task.cancel()
            raise
        if self._task.done():
            raise self._error or ClosedError("the client is closed")
        return self

    async def _run(self, rpc: Rpc[R], consume: Callable[[Stream[R]], Awaitable[None]], deadline: float) -> None:
        connection = self._connection
        backoff = pauses(len(connection.endpoints))
        while not self._stopping:
            node, began = connection.node, time.monotonic()
            remaining = _MAX_SILENCE if self._established.is_set() else deadline - began
            try:
                await self._use(await connection.channel(node, remaining), rpc, consume, remaining)
                failure: Exception = UnavailableError("the node ended the stream")
            except Exception as error:
                failure = error
            if self._stopping:
                return
            if time.monotonic() - began > _MAX_SILENCE:
                backoff = pauses(len(connection.endpoints))
            pause, running = next(backoff), self._established.is_set()
            transient = isinstance(failure, TroupeError) and failure.code in _REOPEN_AFTER
            if not transient or (not running and time.monotonic() + pause >= deadline):
                log.log(logging.WARNING if running else logging.INFO, "%s has failed: %r", rpc.path, failure)
                self._error = failure
                return
            connection.avoid(node)
            log.info("reopening %s: %r", rpc.path, failure)
            await asyncio.sleep(pause)

    async def _use(
        self, channel: Any, rpc: Rpc[R], consume: Callable[[Stream[R]], Awaitable[None]], timeout: float
    ) -> None:
        stream = Stream(channel, rpc, self._request, self._connection.metadata)
        try:
            await stream.establish(min(timeout, _MAX_SILENCE))
            self._stream = stream
            self._established.set()
            await consume(stream)
        finally:
            self._stream = None
            stream.close()


async def start(
    connection: Connection,
    rpc: Rpc[R],
    request: Any,
    consume: Callable[[Stream[R]], Awaitable[None]],
    timeout: float | None,
) -> AsyncService:
    """Returns once the first stream is established."""
    return await AsyncService(connection, rpc, request, consume, timeout)._started()


class AsyncFeed(Generic[T]):
    """The items of a watch or subscription. It reconnects until it is closed."""

    _service: AsyncService

    def __init__(self) -> None:
        self._items: collections.deque[T] = collections.deque()
        self._changed = asyncio.Event()

    async def close(self) -> None:
        await self._service.stop()
        self._items.clear()

    async def receive(self, timeout: float | None = None) -> T | None:
        """Returns the next item, or None once the feed is closed. Raises TimeoutError if none comes in time."""
        async with asyncio.timeout(timeout):
            while not self._items:
                if self._service._task.done():
                    await self._service.wait()
                    return None
                await self._change()
        self._changed.set()
        return self._items.popleft()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        if (item := await self.receive()) is None:
            raise StopAsyncIteration
        return item

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _put(self, item: T) -> None:
        while len(self._items) >= _FEED_CAPACITY:
            await self._change()
        self._items.append(item)
        self._changed.set()

    async def _change(self) -> None:
        self._changed.clear()
        await self._changed.wait()

    def _fed_by(self, service: AsyncService) -> Self:
        self._service = service
        service._task.add_done_callback(lambda _: self._changed.set())
        return self
