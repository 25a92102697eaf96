"""Publishing in batches, and subscriptions."""

import asyncio
import collections
import dataclasses
import functools
import itertools
import math
import operator
import uuid
from collections.abc import Awaitable, Callable, Iterable, Iterator
from typing import Any

from . import _clock
from ._connection import Connection, Rpc
from ._dispatcher import Dispatcher
from ._doubt import with_unknown_outcome
from ._encoding import Duration, to_count, to_seconds
from ._fork import Owner, keep_forever
from ._handlers import Handlers, Job, describe
from ._proto import pubsub_pb2 as pb
from ._retry import Retry
from ._streams import AsyncFeed, AsyncService, Stream, log
from ._tracing import trace, traceparent
from .errors import (
    ClosedError,
    DeadlineExceededError,
    InvalidArgumentError,
    OutOfRangeError,
    TroupeError,
    UnknownOutcomeError,
)

_PUBLISH = Rpc("/troupe.messaging.v1.PubSubService/Publish", pb.PublishResponse, Retry.NEVER)
_PUBLISH_ACKED = Rpc("/troupe.messaging.v1.PubSubService/PublishAcked", pb.PublishAckedResponse, Retry.WRITE)
_SUBSCRIBE = Rpc("/troupe.messaging.v1.PubSubService/Subscribe", pb.SubscribeResponse)

_MAX_BATCH_MESSAGES = 4096
_MAX_BATCH_BYTES = 1 << 20
# Lets the error of a batch arrive first, since it says more than a timeout.
_ERROR_MARGIN = 0.1
# How long a subscription that stops waits for the node to take its last acknowledgements.
_FLUSH_TIME = 1.0
_MAX_OWED_ACKS = 4096
_MAX_CONCURRENCY = 1024


@dataclasses.dataclass(frozen=True)
class Gap:
    """Messages were lost at this point. `dropped` is 0 if their number is not known, as after a reconnection."""

    dropped: int


@dataclasses.dataclass(frozen=True)
class Message:
    topic: str
    data: bytes
    # The same in each delivery of an acknowledged message.
    id: str
    # The W3C trace context, or empty. Calls that a handler of `subscribe` makes inherit it.
    traceparent: str = ""
    _answer: Callable[[str], object] | None = dataclasses.field(default=None, repr=False, compare=False)
    # Its W3C tracestate, for the handler's own spans. Calls do not inherit it.
    tracestate: str = ""

    def ack(self) -> None:
        """Acknowledges a message from `listen`, if its publisher waits for that. Any thread may call it."""
        if self._answer:
            self._answer("")

    def reject(self, cause: str) -> None:
        """Makes an acknowledged publish try again."""
        if self._answer:
            self._answer(cause or "rejected")


@dataclasses.dataclass(frozen=True)
class Receipt:
    acknowledged: int
    attempts: int


@dataclasses.dataclass
class _Pending:
    # One caller's messages, which fit into a batch.
    request: pb.PublishRequest
    deadline: float
    result: asyncio.Future[TroupeError | None]
    sent: bool = False


class Publisher:
    """Keeps one Publish in flight, which preserves the order, and batches the messages that arrive meanwhile."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        # Each entry has a caller who waits for it until its deadline, which bounds the queue.
        self._queue: collections.deque[_Pending] = collections.deque()
        self._sender: asyncio.Task[None] | None = None
        self._owner = Owner()

    def __reduce__(self) -> tuple[Any, ...]:
        return Publisher, (self._connection,)

    async def publish(self, topic: str, payloads: list[bytes], to: str, id: str, timeout: Duration | None) -> None:
        deadline = _clock.now() + self._connection.budget(timeout)
        published = 0
        for part in _parts_of(payloads, len(topic) + len(to)):
            # A batch mixes the messages of several traces.
            request, parent = pb.PublishRequest(), traceparent()
            for data in part:
                request.messages.add(topic=topic, data=data, to=to, id=id, traceparent=parent)
            try:
                await self._enqueue(request, deadline)
            except TroupeError as error:
                if not published:
                    raise
                # Most errors would deny that anything was done.
                error.args = (f"the first {published} messages were published, but then: {error}",)
                raise with_unknown_outcome(error) from None
            published += len(part)

    async def _enqueue(self, request: pb.PublishRequest, deadline: float) -> None:
        if not self._owner.here:
            keep_forever(self._queue)
            self._queue = collections.deque()
            self._sender = None
            self._owner = Owner()
        if self._sender is None or self._sender.done():
            self._sender = self._connection.spawn(self._send_all())
            self._sender.add_done_callback(self._fail_queued)
        pending = _Pending(request, deadline, asyncio.get_running_loop().create_future())
        self._queue.append(pending)
        try:
            async with asyncio.timeout(deadline - _clock.now() + _ERROR_MARGIN):
                error = await pending.result
        except TimeoutError:
            if pending.sent:
                raise UnknownOutcomeError("no answer in time; the message may have been published") from None
            raise DeadlineExceededError("earlier messages took too long; this one was not published") from None
        if error:
            raise error

    def _fail_queued(self, sender: asyncio.Task[None]) -> None:
        if sender.cancelled():
            _finish(list(self._queue), ClosedError("the client was closed; the message was not published"))
            self._queue.clear()

    async def _send_all(self) -> None:
        while self._queue:
            batch: list[_Pending] = []
            count = size = 0
            while self._queue:
                count += len(self._queue[0].request.messages)
                size += self._queue[0].request.ByteSize()
                if batch and (count > _MAX_BATCH_MESSAGES or size > _MAX_BATCH_BYTES):
                    break
                batch.append(self._queue.popleft())
            try:
                await self._send(batch)
            except asyncio.CancelledError:
                _finish(batch, UnknownOutcomeError("the client was closed; the message may have been published"))
                raise

    async def _send(self, batch: list[_Pending]) -> None:
        now = _clock.now()
        batch = [each for each in batch if not each.result.done() and each.deadline > now]
        if not batch:
            return
        request = pb.PublishRequest()
        for each in batch:
            each.sent = True
            request.MergeFrom(each.request)
        try:
            await self._connection.call(_PUBLISH, request, max(each.deadline for each in batch) - now, hold=math.inf)
        except TroupeError as error:
            if len(batch) == 1 or not isinstance(error, InvalidArgumentError | OutOfRangeError):
                _finish(batch, error)
                return
            # One invalid message fails the whole request, so find it by halving.
            await self._send(batch[: len(batch) // 2])
            await self._send(batch[len(batch) // 2 :])
        else:
            _finish(batch, None)


def _parts_of(payloads: list[bytes], header_bytes: int) -> Iterator[list[bytes]]:
    """Each part fits into a batch, unless it is a single message."""
    part: list[bytes] = []
    size = 0
    for data in payloads:
        if part and (len(part) == _MAX_BATCH_MESSAGES or size + header_bytes + len(data) > _MAX_BATCH_BYTES):
            yield part
            part, size = [], 0
        part.append(data)
        size += header_bytes + len(data)
    if part:
        yield part


def _finish(batch: list[_Pending], error: TroupeError | None) -> None:
    for each in batch:
        if not each.result.done():
            each.result.set_result(error)


async def publish_acked(connection: Connection, request: pb.PublishAckedRequest, timeout: Duration | None) -> Receipt:
    # Each node would assign another ID, and subscribers could not recognize a retry.
    request.message.id = request.message.id or uuid.uuid4().hex
    response = await connection.call(_PUBLISH_ACKED, request, timeout, hold=math.inf)
    return Receipt(response.acknowledged, response.attempts)


class _Acks:
    """The acknowledgements that one stream owes. None can follow the end of its requests."""

    def __init__(self, stream: Stream[pb.SubscribeResponse]) -> None:
        self.leaving = False
        self._stream = stream
        self._loop = asyncio.get_running_loop()
        self._owed: set[int] = set()

    def expect(self, token: int) -> None:
        if token and len(self._owed) < _MAX_OWED_ACKS:
            self._owed.add(token)

    def answer(self, token: int, error: str) -> None:
        """Any thread may call it."""
        self._loop.call_soon_threadsafe(self._send, pb.SubscribeRequest.Ack(token=token, error=error))

    def leave(self, patience: float) -> None:
        """Unsubscribes once nothing is owed, or after `patience` seconds."""
        self.leaving = True
        self._loop.call_later(patience if self._owed else 0, self._stream.finish)

    def _send(self, ack: pb.SubscribeRequest.Ack) -> None:
        self._stream.send(pb.SubscribeRequest(acks=[ack]))
        self._owed.discard(ack.token)
        if self.leaving and not self._owed:
            self._stream.finish()


def _runs_of(messages: Iterable[pb.TopicMessage], acks: _Acks) -> Iterator[tuple[int, list[Message]]]:
    """Groups the messages that can be delivered together, and gives their acknowledgement's token or 0.

    A run is either one message to acknowledge, or consecutive other messages with the same trace context.
    """
    for (token, parent), wires in itertools.groupby(messages, operator.attrgetter("ack_token", "traceparent")):
        answer = functools.partial(acks.answer, token) if token else None
        yield token, [Message(each.topic, each.data, each.id, parent, answer, each.tracestate) for each in wires]


class AsyncSubscription(AsyncService):
    """A subscription. `stop` lets the running handlers finish, and drops the messages that wait for one."""

    _acks: _Acks

    def __init__(
        self,
        connection: Connection,
        opening: pb.SubscribeRequest.Open,
        deliver: Callable[[Iterator[Message]], Awaitable[None]],
        deliver_gap: Callable[[Gap], Awaitable[None]],
        dispatcher: Dispatcher,
        timeout: Duration | None,
    ) -> None:
        """`deliver` gets a run of messages, which any thread may read. It ends early if the subscription stops."""
        request = pb.SubscribeRequest(open=opening)
        super().__init__(connection, _SUBSCRIBE, request, self._consume, timeout, self._finish_deliveries)
        self._deliver, self._deliver_gap = deliver, deliver_gap
        self._dropping = False
        # A gap follows each stream, unless it is drained to its end.
        self._owes_gap = False
        self._dispatcher = dispatcher
        self._task.add_done_callback(lambda _: self._abandon_deliveries())

    async def stop(self, grace: Duration = 30.0) -> None:
        grace = to_seconds(grace, "grace")
        self._dropping = True
        await super().stop(grace)

    async def drain(self, grace: Duration = 30.0) -> None:
        """Unsubscribes, and then handles all messages that have arrived, for up to `grace` seconds.

        Messages of `publish_acked` whose handler has not started are left to the publisher's next attempt.
        """

        async def hand_over(_: Stream[Any]) -> None:
            self._acks.leave(seconds)
            await asyncio.wait([self._task])

        seconds = to_seconds(grace, "grace")
        await self._end(hand_over, seconds)

    def _abandon_deliveries(self) -> None:
        # A handler's thread cannot be cancelled, and would go on with the rest of its run.
        self._dropping = True
        self._dispatcher.cancel()

    async def _wind_down(self, stream: Stream[Any]) -> None:
        await self._dispatcher.finished()
        stream.finish()
        await asyncio.wait([self._task], timeout=_FLUSH_TIME)

    async def _finish_deliveries(self) -> None:
        if self._stopping and self._owes_gap and not self._task.done():
            self._owes_gap = False
            await self._report_gap(0)
        await self._dispatcher.finished()

    async def _report_gap(self, dropped: int) -> None:
        async def deliver() -> None:
            if not self._dropping:
                await self._deliver_gap(Gap(dropped))

        await self._dispatcher.submit(deliver)

    async def _consume(self, stream: Stream[pb.SubscribeResponse]) -> None:
        async def deliver(token: int, run: list[Message]) -> None:
            if not self._dropping and not (token and acks.leaving):
                acks.expect(token)
                await self._deliver(itertools.takewhile(lambda _: not self._dropping, run))

        async def submit(token: int, run: list[Message]) -> None:
            if self._dispatcher.is_serial:
                await self._dispatcher.submit(functools.partial(deliver, token, run))
                return
            for each in run:
                if not self._dropping:
                    await self._dispatcher.submit(functools.partial(deliver, token, [each]), each.topic, len(each.data))

        acks = self._acks = _Acks(stream)
        if self._owes_gap:
            await self._report_gap(0)
        self._owes_gap = True
        try:
            async for response in stream:
                if response.HasField("gap"):
                    await self._report_gap(response.gap.dropped)
                for token, run in _runs_of(response.messages, acks):
                    await submit(token, run)
            self._owes_gap = not acks.leaving
        finally:
            # The messages that still wait can no longer be acknowledged.
            acks.leaving = True


class AsyncListener(AsyncFeed[Message | Gap]):
    """A subscription as an iterator."""

    _service: AsyncSubscription

    async def drain(self) -> None:
        """Unsubscribes. The iterator ends after the messages that have arrived, which can still be acknowledged."""
        self._service._owner.check()
        if self._service._stopping or self._service._task.done():
            return
        self._service._stopping = True
        if self._service._stream:
            self._service._acks.leave(self._service._connection.timeout)
        else:
            # It was reconnecting. The caller may be the reader, so this must not wait for room.
            self._items.append(Gap(0))
            await self._service.stop()

    async def close(self) -> None:
        """Unsubscribes, and drops the messages that have not been received. `drain` keeps them."""
        self._service._owner.check()
        # A delivery may be waiting for room.
        self._items.clear()
        self._changed.set()
        await super().close()


async def listen(connection: Connection, opening: pb.SubscribeRequest.Open, timeout: Duration | None) -> AsyncListener:
    async def deliver(run: Iterator[Message]) -> None:
        for message in run:
            await feed._put(message)

    feed = AsyncListener()
    subscription = AsyncSubscription(connection, opening, deliver, feed._put, Dispatcher(connection), timeout)
    return feed._fed_by(await subscription._started(runs_handlers=False))


async def subscribe(
    connection: Connection,
    opening: pb.SubscribeRequest.Open,
    handler: Callable[[Message], object],
    on_gap: Callable[[Gap], object] | None,
    concurrency: int,
    ordered: bool,
    timeout: Duration | None,
) -> AsyncSubscription:
    handlers = Handlers(to_count(concurrency, "concurrency", _MAX_CONCURRENCY), threads=concurrency)

    async def deliver(run: Iterator[Message]) -> None:
        # This repeats only if `call_each` has left a part of the run, as after a failure.
        for first in run:
            try:
                with trace(first.traceparent):
                    await Job(handlers).call_each(handler, itertools.chain([first], run))
                first.ack()
            except Exception as error:
                first.reject(describe(error)[1])

    async def deliver_gap(gap: Gap) -> None:
        try:
            if on_gap:
                await Job(handlers).call(on_gap, gap)
            else:
                log.warning("the subscription to %r has lost messages: %r", opening.pattern, gap)
        except Exception as error:
            describe(error)

    dispatcher = Dispatcher(connection, concurrency, ordered)
    subscription = AsyncSubscription(connection, opening, deliver, deliver_gap, dispatcher, timeout)
    subscription._task.add_done_callback(lambda _: handlers.close())
    return await subscription._started()
