"""Streams with heartbeats, and the background tasks that reopen them on another node."""

import asyncio
import collections
import contextlib
import contextvars
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from typing import Any, Generic, Self, TypeVar

from . import _clock
from ._binding import BoundChannel
from ._channel import Metadata, StatusError
from ._connection import Connection, Rpc
from ._encoding import Duration, to_seconds
from ._fork import Owner
from ._retry import classify, pauses
from .errors import ClosedError, Code, TroupeError, UnavailableError

R = TypeVar("R")
T = TypeVar("T")

log = logging.getLogger("troupe")

_HEARTBEAT_INTERVAL = 2.0
# A proxy may answer pings for a frozen node, so a stream also ends after so many intervals without a message.
_MAX_SILENT_INTERVALS = 5
# The first message may be large.
_MAX_REOPENING_TIME = 300.0
_OPENING_TIME = 10.0
_STABLE_AFTER = 10.0
_MAX_MERGED_BYTES = 1 << 20
_FEED_CAPACITY = 16
# A worker looks for new credentials this often. While they are refused, the pause grows.
_RENEWAL_CHECK = 1.0
_MAX_RENEWAL_PAUSE = 4.0
_MAX_DRAINING_STREAMS = 4
REOPEN_AFTER = (
    Code.UNAVAILABLE,
    Code.UNKNOWN,
    Code.CANCELLED,
    Code.DEADLINE_EXCEEDED,
    Code.RESOURCE_EXHAUSTED,
    Code.INTERNAL,
    Code.ABORTED,
)

# The service whose handler is running.
_serving: contextvars.ContextVar[object] = contextvars.ContextVar("troupe.serving", default=None)


class Stream(Generic[R]):
    """One streaming call. It is duplex if its request has an `open` field."""

    def __init__(self, channel: BoundChannel, rpc: Rpc[R], request: Any, metadata: Metadata) -> None:
        # What is sent answers what was received, so the node's credits bound this queue.
        self._outbox = collections.deque([request])
        self._wake = asyncio.Event()
        self._channel = channel
        self._rpc = rpc
        self._first: R | None = None
        self._finishing = False
        duplex = hasattr(request, "open")
        self._call = channel.stream(rpc.path, None if duplex else request.SerializeToString(), metadata)
        self._writer = asyncio.create_task(self._write(type(request))) if duplex else None

    def send(self, request: Any) -> None:
        if self._writer and not self._writer.done():
            self._outbox.append(request)
            self._wake.set()

    def finish(self) -> None:
        """Ends the requests after those that are queued. The node then ends the responses."""
        self._finishing = True
        self._wake.set()

    def close(self) -> None:
        if self._writer:
            self._writer.cancel()
        self._call.cancel()

    async def establish(self, timeout: float) -> None:
        """Waits for the first response that is not a heartbeat."""
        deadline = _clock.now() + timeout
        while self._first is None:
            response: Any = await self._read_unless_silent(deadline - _clock.now())
            if response is None:
                raise UnavailableError("the node ended the stream before it was established")
            if response.ByteSize():
                self._first = response

    async def __aiter__(self) -> AsyncIterator[R]:
        response = self._first
        while response is not None:
            yield response
            response = await self._read_unless_silent(None)

    async def read(self, timeout: float | None) -> R | None:
        """Returns None at the end."""
        try:
            async with asyncio.timeout(timeout):
                response = await self._channel.read(self._call)
        except TimeoutError:
            raise UnavailableError("the node does not answer on the stream") from None
        except StatusError as status:
            raise classify(status).error from None
        return None if response is None else self._rpc.parse(response)

    async def _read_unless_silent(self, timeout: float | None) -> R | None:
        # Most reads end within the first interval, so a timer stands in for the task until then.
        watcher: asyncio.TimerHandle | asyncio.Task[None]

        def start_watching() -> None:
            nonlocal watcher
            watcher = asyncio.create_task(self._expire_when_silent(limit))

        limit = asyncio.timeout(None)
        watcher = asyncio.get_running_loop().call_later(_HEARTBEAT_INTERVAL, start_watching)
        try:
            async with limit:
                return await self.read(timeout)
        except TimeoutError:
            raise UnavailableError("the node sends no heartbeats on the stream") from None
        finally:
            watcher.cancel()

    async def _expire_when_silent(self, limit: asyncio.Timeout) -> None:
        """It starts after the first silent interval."""
        silent = 1
        while silent < _MAX_SILENT_INTERVALS or await self._channel.is_congested():
            await asyncio.sleep(_HEARTBEAT_INTERVAL)
            silent += 1
        limit.reschedule(asyncio.get_running_loop().time())

    async def _write(self, request_type: Any) -> None:
        while self._outbox or not self._finishing:
            if not self._outbox:
                self._wake.clear()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(_HEARTBEAT_INTERVAL):
                        await self._wake.wait()
            merged, size = request_type(), 0
            while self._outbox and (not size or size + self._outbox[0].ByteSize() <= _MAX_MERGED_BYTES):
                size += self._outbox[0].ByteSize()
                merged.MergeFrom(self._outbox.popleft())
            if not await self._call.write(merged.SerializeToString()):
                return
        await self._call.write(None)


class Background:
    """Work that goes on until it is stopped, it fails, or its client is closed."""

    def __init__(self, connection: Connection, work: Callable[[], Awaitable[None]]) -> None:
        self._connection = connection
        self._owner = Owner()
        self._error: Exception | None = None

        async def run() -> None:
            try:
                await work()
            except TroupeError as error:
                self._error = error

        self._task = connection.spawn_lasting(run())

    async def wait(self) -> None:
        """Returns when it has been stopped, or raises the error that ended it."""
        self._owner.check()
        await asyncio.wait([self._task])
        if self._error:
            raise self._error

    async def stop(self) -> None:
        self._owner.check()
        self._task.cancel()
        await asyncio.wait([self._task])


class AsyncService(Background):
    """A subscription, pool worker or actor host. It runs in the background, and reconnects until it is stopped."""

    def __init__(
        self,
        connection: Connection,
        rpc: Rpc[R],
        request: Any,
        consume: Callable[[Stream[R]], Awaitable[None]],
        timeout: Duration | None,
        finish: Callable[[], Awaitable[None]] | None = None,
        prepare: Callable[[], None] = lambda: None,
    ) -> None:
        """`prepare` is called before each stream, and `consume` with it. Both may change `request`.

        `finish` follows the last stream. A worker, whose request has a `drain` field, consumes its old streams too
        while they drain.
        """
        self._prepare = prepare
        self._finish = finish
        self._rpc: Rpc[Any] = rpc
        self._request = request
        self._consumer: Callable[[Stream[Any]], Awaitable[None]] = consume
        self._is_worker = hasattr(request, "drain")
        self._name = f"the {rpc.path.rpartition('/')[2]} stream"
        # The newest stream, and the certificate and token with which it was opened.
        self._stream: Stream[Any] | None = None
        self._identity: object = None
        self._stream_tasks: set[asyncio.Task[None]] = set()
        self._draining: set[Stream[Any]] = set()
        self._established = asyncio.Event()
        self._stopping = False
        deadline = _clock.now() + connection.budget(timeout)
        super().__init__(connection, lambda: self._run(deadline))
        self._task.add_done_callback(lambda _: self._established.set())

    async def stop(self, grace: Duration = 30.0) -> None:
        """First lets the running handlers finish, for up to `grace` seconds. In one of them, it does not wait."""
        await self._end(self._wind_down, to_seconds(grace, "grace"))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        if self._owner.here:
            await self.stop()

    async def _wind_down(self, stream: Stream[Any]) -> None:
        if self._is_worker:
            self._send_drain(stream)
            await asyncio.wait([self._task])

    def _send_drain(self, stream: Stream[Any]) -> None:
        stream.send(type(self._request)(drain=True))

    async def _end(self, wind_down: Callable[[Stream[Any]], Awaitable[None]], grace: float) -> None:
        async def end() -> None:
            try:
                async with asyncio.timeout(grace):
                    if self._stream:
                        await wind_down(self._stream)
                    elif self._draining:
                        await asyncio.wait([self._task])
                    elif self._finish:
                        await self._finish()
            except TimeoutError:
                log.warning("%s has stopped with unfinished work after %g s", self._name, grace)
            finally:
                self._task.cancel()
            await asyncio.wait([self._task])

        self._owner.check()
        self._stopping = True
        if _serving.get() is self and not self._task.done():
            self._connection.spawn(end())
        else:
            await end()

    async def _started(self, runs_handlers: bool = True) -> Self:
        """A handler may start before the caller has the service, so an interruption must still drain it."""
        if runs_handlers:
            stops = self._connection.service_stops
            stops.add(self.stop)
            self._task.add_done_callback(lambda _: stops.discard(self.stop))
        try:
            await self._established.wait()
        except asyncio.CancelledError:
            if runs_handlers:
                await self.stop()
            self._task.cancel()
            raise
        if self._task.done():
            raise self._error or ClosedError("the client is closed")
        return self

    async def _run(self, deadline: float) -> None:
        _serving.set(self)
        try:
            await self._reconnect_until_stopped(deadline)
            if self._stream_tasks:
                await asyncio.wait(self._stream_tasks)
            if self._finish:
                await self._finish()
        finally:
            for task in self._stream_tasks:
                task.cancel()
            await asyncio.gather(*self._stream_tasks, return_exceptions=True)

    async def _reconnect_until_stopped(self, deadline: float) -> None:
        connection = self._connection
        backoff = pauses(len(connection.endpoints))
        # A worker or subscriber that has no connection misses work. A watch only catches up later.
        level = logging.WARNING if hasattr(self._request, "open") else logging.INFO
        while not self._stopping:
            node = connection.node
            began = _clock.now()
            version = connection.credentials.version
            endpoint, connected = connection.endpoints[node], False
            limit = began + _MAX_REOPENING_TIME if self._established.is_set() else deadline
            failure: Exception | None = None
            try:
                serving = await self._open(node, limit)
                if self._established.is_set():
                    log.log(level, "%s has reconnected, to %s", self._name, endpoint)
                connected = True
                self._established.set()
                if self._is_worker and connection.credentials.pem:
                    serving = await self._follow_credentials(node, serving)
                await serving
            except Exception as error:
                failure = error
            if self._stopping:
                return
            if _clock.now() - began > _STABLE_AFTER:
                backoff = pauses(len(connection.endpoints))
            pause, running = next(backoff), self._established.is_set()
            transient = failure is None or (isinstance(failure, TroupeError) and failure.code in REOPEN_AFTER)
            renewed = failure is not None and connection.has_new_credentials(failure, version)
            if not (transient or renewed) or (not running and _clock.now() + pause >= deadline):
                log.log(logging.WARNING if running else logging.INFO, "%s has failed: %r", self._name, failure)
                self._error = failure
                return
            if transient:
                connection.avoid(node)
            cause = repr(failure) if failure else "the node has ended it"
            log.log(level if connected else logging.INFO, "%s has lost %s: %s", self._name, endpoint, cause)
            await asyncio.sleep(pause)

    async def _follow_credentials(self, node: int, serving: asyncio.Task[None]) -> asyncio.Task[None]:
        """Replaces the stream whenever the credentials change. Returns the task of the newest, once that has ended."""
        credentials, pause = self._connection.credentials, _RENEWAL_CHECK
        while True:
            await asyncio.wait([serving], timeout=pause)
            if serving.done():
                return serving
            credentials.refresh()
            if self._stopping or self._identity == credentials.identity or len(self._draining) >= _MAX_DRAINING_STREAMS:
                pause = _RENEWAL_CHECK
                continue
            try:
                serving, pause = await self._open(node, _clock.now() + _OPENING_TIME), _RENEWAL_CHECK
                log.info("%s has moved to the new credentials", self._name)
            except TroupeError as error:
                level = logging.WARNING if pause == _RENEWAL_CHECK else logging.INFO
                log.log(level, "%s keeps its old credentials, and will try the new ones again: %r", self._name, error)
                pause = min(2 * pause, _MAX_RENEWAL_PAUSE)

    async def _open(self, node: int, deadline: float) -> asyncio.Task[None]:
        """Returns the task that consumes a new stream, once that is established."""

        def ended(task: asyncio.Task[None]) -> None:
            self._stream_tasks.discard(task)
            if not task.cancelled():
                task.exception()  # Nobody awaits a stream that was replaced, and asyncio would complain.

        opened: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        task = self._connection.spawn(self._serve(node, deadline, opened))
        self._stream_tasks.add(task)
        task.add_done_callback(ended)
        await asyncio.wait([task, opened], return_when=asyncio.FIRST_COMPLETED)
        if not opened.done():
            await task
        return task

    async def _serve(self, node: int, deadline: float, opened: asyncio.Future[None]) -> None:
        credentials = self._connection.credentials
        link = await self._connection.channel(node, deadline - _clock.now())
        # The files may have changed while it was connecting.
        identity = credentials.identity if link.pem == credentials.pem else None
        try:
            self._prepare()
            with contextlib.closing(Stream(link.channel, self._rpc, self._request, credentials.metadata)) as stream:
                opening = stream.establish(deadline - _clock.now())
                await self._connection.while_serving(node, _OPENING_TIME / 3, opening)
                with self._as_newest(stream):
                    self._identity = identity
                    opened.set_result(None)
                    await self._consumer(stream)
        finally:
            self._connection.release(link)

    @contextlib.contextmanager
    def _as_newest(self, stream: Stream[Any]) -> Iterator[None]:
        if self._stream:
            self._draining.add(self._stream)
            self._send_drain(self._stream)
        if self._stopping and self._is_worker:
            self._send_drain(stream)
        self._stream = stream
        try:
            yield
        except TroupeError as error:
            if stream in self._draining:
                log.warning("%s with the old credentials has ended before its handlers: %r", self._name, error)
            raise
        finally:
            self._draining.discard(stream)
            if self._stream is stream:
                self._stream = None


async def start(
    connection: Connection,
    rpc: Rpc[R],
    request: Any,
    consume: Callable[[Stream[R]], Awaitable[None]],
    timeout: Duration | None,
    on_end: Callable[[], None] = lambda: None,
    finish: Callable[[], Awaitable[None]] | None = None,
    prepare: Callable[[], None] = lambda: None,
) -> AsyncService:
    """Returns once the first stream is established."""
    service = AsyncService(connection, rpc, request, consume, timeout, finish, prepare)
    service._task.add_done_callback(lambda _: on_end())
    return await service._started()


class AsyncFeed(Generic[T]):
    """The items of a watch or subscription. It reconnects until it is closed."""

    _service: Background

    def __init__(self) -> None:
        self._items: collections.deque[T] = collections.deque()
        self._changed = asyncio.Event()

    async def close(self) -> None:
        """Ends the feed, and drops the items that have not been received."""
        await self._service.stop()
        self._items.clear()

    async def receive(self, timeout: Duration | None = None) -> T | None:
        """Returns the next item, or None once the feed is closed. Raises TimeoutError if none comes in time."""
        self._service._owner.check()
        async with asyncio.timeout(to_seconds(timeout, "timeout")):
            while not self._items:
                if self._service._task.done():
                    await self._service.wait()
                    return None
                await self._change()
        return self._take()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        if (item := await self.receive()) is None:
            raise StopAsyncIteration
        return item

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        if self._service._owner.here:
            await self.close()

    def _take(self) -> T:
        self._changed.set()
        return self._items.popleft()

    def _put_back(self, item: T | None) -> None:
        if item is not None:
            self._items.appendleft(item)
            self._changed.set()

    async def _put(self, item: T) -> None:
        while len(self._items) >= _FEED_CAPACITY:
            await self._change()
        self._items.append(item)
        self._changed.set()

    async def _change(self) -> None:
        self._changed.clear()
        await self._changed.wait()

    def _fed_by(self, service: Background) -> Self:
        self._service = service
        service._task.add_done_callback(lambda _: self._changed.set())
        return self
