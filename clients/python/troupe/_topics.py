"""Durable topics."""

import asyncio
import contextlib
import dataclasses
import datetime
import math
from collections.abc import AsyncGenerator, Iterable, Iterator

from . import _clock
from ._appender import Appender
from ._connection import Connection, Rpc, time_left
from ._encoding import Data, Duration, to_bytes, to_millis, to_seconds, to_text, to_time
from ._paging import Items, Pages
from ._proto import durable_topics_pb2 as pb
from ._pubsub import Gap
from ._retry import Retry
from ._streams import log
from .errors import (
    ClosedError,
    DeadlineExceededError,
    InvalidArgumentError,
    TroupeError,
    UnavailableError,
    UnknownOutcomeError,
)

_SERVICE = "/troupe.messaging.v1.DurableTopicService/"
_CREATE = Rpc(_SERVICE + "CreateTopic", pb.CreateTopicResponse, Retry.WRITE)
_UPDATE = Rpc(_SERVICE + "UpdateTopic", pb.TopicInfo, Retry.WRITE)
_DELETE = Rpc(_SERVICE + "DeleteTopic", pb.DeleteTopicResponse, Retry.WRITE)
_DESCRIBE = Rpc(_SERVICE + "DescribeTopic", pb.TopicInfo)
_APPEND_ONCE = Rpc(_SERVICE + "AppendOnce", pb.AppendResponse, Retry.WRITE)
_FETCH = Rpc(_SERVICE + "Fetch", pb.FetchResponse)
_COMMIT = Rpc(_SERVICE + "CommitCursor", pb.CommitCursorResponse, Retry.WRITE)
_DELETE_CONSUMER = Rpc(_SERVICE + "DeleteConsumer", pb.DeleteConsumerResponse, Retry.WRITE)
_CREATE_FEED = Rpc(_SERVICE + "CreateFeed", pb.CreateFeedResponse, Retry.WRITE)

_CONSUMER_POLL = 20.0
_OUTAGES = (UnavailableError, DeadlineExceededError, UnknownOutcomeError)


@dataclasses.dataclass(frozen=True)
class Record:
    sequence: int
    time: datetime.datetime
    subject: str
    data: bytes


@dataclasses.dataclass(frozen=True)
class Batch:
    records: list[Record]
    # The `start` of the next fetch, and the cursor to commit once these records are handled.
    next: int
    # The number of records that retention had deleted before they could be fetched.
    skipped: int


@dataclasses.dataclass(frozen=True)
class TopicFeed:
    # The actor type and the method that get the records.
    to: str
    method: str
    # Why it delivers nothing at the moment, although records wait; empty if it does.
    paused: str


@dataclasses.dataclass(frozen=True)
class TopicInfo:
    first: int
    last: int
    max_messages: int
    # The sequence number at which each consumer continues.
    consumers: dict[str, int]
    # In seconds and bytes; 0 means no limit.
    max_age: float = 0
    max_bytes: int = 0
    # The size of the kept data and subjects, if it is known.
    bytes: int | None = None
    # For each consumer that the cluster runs: where its records go.
    feeds: dict[str, TopicFeed] = dataclasses.field(default_factory=dict)


def _info(wire: pb.TopicInfo) -> TopicInfo:
    consumers = {each.name: each.next for each in wire.consumers}
    size = wire.bytes if wire.HasField("bytes") else None
    feeds = {
        each.name: TopicFeed(each.feed.actor_type, each.feed.method, each.feed.paused)
        for each in wire.consumers
        if each.HasField("feed")
    }
    return TopicInfo(
        wire.first, wire.last, wire.max_messages, consumers, wire.max_age_ms / 1000, wire.max_bytes, size, feeds
    )


def _age(age: Duration | None) -> int | None:
    return None if age is None else to_millis(age or None, "max_age")


def _limit(count: int | None, field: str) -> int | None:
    if count is not None and not (isinstance(count, int) and 0 <= count < 1 << 64):
        raise InvalidArgumentError(f"{field} must be a whole number that is not negative, not {count!r}")
    return count


def _record(wire: pb.StoredMessage) -> Record:
    return Record(wire.sequence, to_time(wire.time_ms), wire.subject, wire.data)


async def _flush_loops(connection: Connection, topic: str, consumer: str | None = None) -> None:
    """Python closes an async generator some time after a `break`, so an earlier loop may not have committed yet."""
    loops = connection.consumer_flushes.items()
    await asyncio.gather(*(flush() for flush, (of, by) in loops if of == topic and consumer in (None, by)))


class _Progress:
    """How far one consumer loop has come. Its commits never undo what another client has done to the cursor."""

    def __init__(self, connection: Connection, topic: str, consumer: str) -> None:
        self._connection, self._topic, self._consumer = connection, topic, consumer
        self._committing = asyncio.Lock()
        # All records before this one are handled. 0 if there is nothing to commit.
        self.position = 0
        # As last seen.
        self.cursor: int | None = None
        self.rewinds: int | None = None

    async def begin(self) -> None:
        await _flush_loops(self._connection, self._topic, self._consumer)
        self._connection.consumer_flushes[self._flush] = self._topic, self._consumer

    def hand_out(self, batch: pb.FetchResponse) -> Iterator[Record | Gap]:
        """A record counts as handled once the next one is taken. The blocking client does that in its own thread."""
        if batch.skipped:
            yield Gap(batch.skipped)
        for message in batch.messages:
            self.position = message.sequence
            yield _record(message)

    def end(self) -> asyncio.Task[None] | None:
        """Starts the last commit, unless the client is closed or this is the child of a fork."""
        flushes = self._connection.consumer_flushes
        if self._flush in flushes:
            with contextlib.suppress(ClosedError):
                task = self._connection.spawn(self._flush())
                task.add_done_callback(lambda _: flushes.pop(self._flush))
                return task
        return None

    async def create_cursor(self) -> bool:
        """Gives a new consumer a cursor at the oldest record, so that its lag shows even if it never commits.

        Returns false if the node refuses, as for a full disk. That must not keep the program from reading.
        """
        request = pb.CommitCursorRequest(topic=self._topic, consumer=self._consumer, next=0, if_cursor=0)
        try:
            await self._connection.write(_COMMIT, request, None)
        except (*_OUTAGES, ClosedError):
            raise
        except TroupeError as error:
            log.warning("the consumer %r of %r cannot create its cursor: %r", self._consumer, self._topic, error)
            return False
        return True

    async def commit(self) -> int:
        """Returns where to continue, which is not `position` if another client has moved the cursor."""
        async with self._committing:
            position = self.position
            if position in (0, self.cursor):
                return position
            request = pb.CommitCursorRequest(
                topic=self._topic,
                consumer=self._consumer,
                next=position,
                if_cursor=self.cursor,
                if_rewinds=self.rewinds,
            )
            response = await self._connection.write(_COMMIT, request, None)
            if response.cursor != position:
                return response.cursor
            self.cursor = position
            return position

    async def _flush(self) -> None:
        try:
            async with asyncio.timeout(self._connection.timeout):
                await self.commit()
        except (TroupeError, TimeoutError) as error:
            log.warning("the consumer %r of %r may get records again: %r", self._consumer, self._topic, error)


class AsyncTopic:
    """A replicated log of messages, with a cursor for each consumer."""

    def __init__(self, connection: Connection, appender: Appender, name: str) -> None:
        self._connection = connection
        self._appender = appender
        self._name = name

    async def create(
        self, *, max_messages: int = 0, max_age: Duration = 0, max_bytes: int = 0, timeout: Duration | None = None
    ) -> bool:
        """Returns False, and changes nothing, if the topic exists.

        By default it keeps 1,000,000 messages of any age and size, and refuses an append instead of deleting one that
        a consumer has not read. At a limit that you set, the oldest are deleted, read or not.
        """
        request = pb.CreateTopicRequest(
            topic=self._name,
            max_messages=max_messages,
            max_age_ms=_age(max_age),
            max_bytes=_limit(max_bytes, "max_bytes"),
        )
        return (await self._connection.write(_CREATE, request, timeout)).created

    async def update(
        self,
        *,
        max_messages: int | None = None,
        max_age: Duration | None = None,
        max_bytes: int | None = None,
        timeout: Duration | None = None,
    ) -> TopicInfo:
        """Changes the limits that are given, and deletes the messages beyond them. 0 restores a limit's default."""
        request = pb.UpdateTopicRequest(
            topic=self._name,
            max_messages=_limit(max_messages, "max_messages"),
            max_age_ms=_age(max_age),
            max_bytes=_limit(max_bytes, "max_bytes"),
        )
        return _info(await self._connection.write(_UPDATE, request, timeout))

    async def delete(self, *, timeout: Duration | None = None) -> bool:
        """Deletes the topic with its messages and consumers, and returns whether it existed."""
        timeout = await self._before_deletion(None, timeout)
        return (await self._connection.write(_DELETE, pb.DeleteTopicRequest(topic=self._name), timeout)).deleted

    async def describe(self, *, timeout: Duration | None = None) -> TopicInfo:
        """The topic's size and limits, and its consumers' cursors and feeds."""
        return _info(await self._connection.call(_DESCRIBE, pb.DescribeTopicRequest(topic=self._name), timeout))

    async def append(
        self, data: Data, *, subject: str = "", idempotency_key: str = "", timeout: Duration | None = None
    ) -> int:
        """Returns the message's sequence number, once it is committed.

        For 24 hours, a repeat with the same `idempotency_key` appends nothing, and returns the same number.
        """
        return await self.append_all([(subject, data)], idempotency_key=idempotency_key, timeout=timeout)

    async def append_all(
        self, messages: Iterable[tuple[str, Data]], *, idempotency_key: str = "", timeout: Duration | None = None
    ) -> int:
        """Atomically appends up to 100 pairs of subject and data, and returns the first sequence number."""
        stored = [
            pb.StoredMessage(subject=to_text(subject, "subject"), data=to_bytes(data, "data"))
            for subject, data in messages
        ]
        key = to_text(idempotency_key, "idempotency_key")
        request = pb.AppendRequest(topic=self._name, messages=stored, idempotency_key=key)
        if not key:
            return await self._appender.append(request, timeout)
        return (await self._connection.call(_APPEND_ONCE, request, timeout)).sequence

    async def fetch(
        self,
        *,
        start: int = 0,
        consumer: str = "",
        filter: str = "",
        max_messages: int = 0,
        wait: Duration = 0,
        timeout: Duration | None = None,
    ) -> Batch:
        """Reads from `start`, or else from the consumer's cursor. Waits up to `wait` seconds (20 at most) for any."""
        wait = to_seconds(wait, "wait")
        request = pb.FetchRequest(
            topic=self._name,
            consumer=consumer,
            filter=filter,
            max_messages=max_messages,
            wait_ms=math.ceil(wait * 1000),
        )
        setattr(request, "from", start)
        response = await self._connection.call(_FETCH, request, wait + self._connection.budget(timeout), hold=wait)
        return Batch([_record(each) for each in response.messages], response.next, response.skipped)

    async def commit(self, consumer: str, next: int, *, rewind: bool = False, timeout: Duration | None = None) -> None:
        """Sets the sequence number at which the consumer continues. It moves backwards only with `rewind`."""
        request = pb.CommitCursorRequest(topic=self._name, consumer=consumer, next=next, rewind=rewind)
        await self._connection.write(_COMMIT, request, timeout)

    async def feed(self, consumer: str, *, to: str, method: str = "", timeout: Duration | None = None) -> bool:
        """Makes the cluster send each record once, and in order, to `method` of the durable actor `to:SUBJECT`.

        The record's data is the JSON argument. If `to` is a workflow, give no method: a record then starts the run
        of its subject, with its data as the input. Returns False if the feed exists, and fails with ALREADY_EXISTS if
        the consumer feeds another type or method. `delete_consumer` ends the feed.
        """
        request = pb.CreateFeedRequest(
            topic=self._name,
            consumer=to_text(consumer, "consumer"),
            actor_type=to_text(to, "to"),
            method=to_text(method, "method"),
        )
        return (await self._connection.call(_CREATE_FEED, request, timeout)).created

    async def delete_consumer(self, consumer: str, *, timeout: Duration | None = None) -> bool:
        """Deletes a consumer's cursor, ends its feed if it has one, and returns whether it existed."""
        request = pb.DeleteConsumerRequest(topic=self._name, consumer=consumer)
        timeout = await self._before_deletion(consumer, timeout)
        return (await self._connection.write(_DELETE_CONSUMER, request, timeout)).deleted

    async def _before_deletion(self, consumer: str | None, timeout: Duration | None) -> float:
        """A loop's late commit would create its consumer again. Returns what is left of the timeout."""
        deadline = _clock.now() + self._connection.budget(timeout)
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(_flush_loops(self._connection, self._name, consumer), time_left(deadline))
        return time_left(deadline)

    def consume(self, consumer: str, *, filter: str = "", max_messages: int = 0) -> AsyncGenerator[Record | Gap, None]:
        """Yields each record at least once, through any outage. It commits after each batch, and when it is left.

        A record counts as handled once the loop asks for the next. Python does not tell a `break` from an exception,
        so the record at which the loop is left comes again. If another client moves the cursor, the loop continues
        there after the current batch.
        """
        return Items(lambda: self._consume_batches(consumer, filter, max_messages))

    async def _consume_batches(self, consumer: str, filter: str, max_messages: int) -> Pages[Record | Gap]:
        # The first fetch does not wait, because a rewind can only end one that knows the cursor.
        fetch = pb.FetchRequest(topic=self._name, consumer=consumer, filter=filter, max_messages=max_messages)
        progress = _Progress(self._connection, self._name, consumer)
        await progress.begin()
        try:
            while True:
                batch = await self._next_batch(fetch, progress)
                fetch.wait_ms = round(_CONSUMER_POLL * 1000)
                yield progress.hand_out(batch)
                progress.position = batch.next
        except BaseException as cause:
            # A cancellation does not wait for the commit.
            if (committing := progress.end()) and isinstance(cause, GeneratorExit):
                await asyncio.wait([committing])
            raise

    async def _next_batch(self, fetch: pb.FetchRequest, progress: _Progress) -> pb.FetchResponse:
        while True:
            try:
                if progress.position:
                    progress.position = progress.cursor = await progress.commit()
                setattr(fetch, "from", progress.position)
                if progress.cursor is not None:
                    fetch.if_cursor = progress.cursor
                budget = _CONSUMER_POLL + self._connection.budget(None)
                batch = await self._connection.call(_FETCH, fetch, budget, hold=fetch.wait_ms / 1000)
                if batch.cursor == 0 and await progress.create_cursor():
                    # Another client may have created the cursor first, at another record.
                    batch = await self._connection.call(_FETCH, fetch, budget, hold=fetch.wait_ms / 1000)
            except _OUTAGES as error:
                log.info("the consumer %r of %r tries again: %r", fetch.consumer, self._name, error)
                continue
            progress.position = 0
            progress.cursor = batch.cursor
            progress.rewinds = batch.rewinds if batch.HasField("rewinds") else None
            return batch
