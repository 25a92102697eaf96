"""Durable topics."""

import dataclasses
import datetime
import math
from collections.abc import AsyncIterator, Iterable

from ._connection import Connection, Rpc
from ._encoding import Data, to_bytes, to_millis, to_text
from ._proto import durable_topics_pb2 as pb
from ._pubsub import Gap
from ._retry import Retry
from ._streams import log
from .errors import DeadlineExceededError, InvalidArgumentError, UnavailableError, UnknownOutcomeError

_SERVICE = "/troupe.messaging.v1.DurableTopicService/"
_CREATE = Rpc(_SERVICE + "CreateTopic", pb.CreateTopicResponse, Retry.WRITE)
_UPDATE = Rpc(_SERVICE + "UpdateTopic", pb.TopicInfo, Retry.WRITE)
_DELETE = Rpc(_SERVICE + "DeleteTopic", pb.DeleteTopicResponse, Retry.WRITE)
_DESCRIBE = Rpc(_SERVICE + "DescribeTopic", pb.TopicInfo)
_APPEND = Rpc(_SERVICE + "Append", pb.AppendResponse, Retry.WRITE)
_FETCH = Rpc(_SERVICE + "Fetch", pb.FetchResponse)
_COMMIT = Rpc(_SERVICE + "CommitCursor", pb.CommitCursorResponse, Retry.WRITE)
_DELETE_CONSUMER = Rpc(_SERVICE + "DeleteConsumer", pb.DeleteConsumerResponse, Retry.WRITE)

_CONSUMER_POLL = 20.0
_RETENTION_VERSION = 11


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


def _info(wire: pb.TopicInfo) -> TopicInfo:
    consumers = {each.name: each.next for each in wire.consumers}
    size = wire.bytes if wire.HasField("bytes") else None
    return TopicInfo(wire.first, wire.last, wire.max_messages, consumers, wire.max_age_ms / 1000, wire.max_bytes, size)


def _age(seconds: float | None) -> int | None:
    return None if seconds is None else to_millis(seconds or None, "max_age")


def _limit(count: int | None, field: str) -> int | None:
    if count is not None and not (isinstance(count, int) and 0 <= count < 1 << 64):
        raise InvalidArgumentError(f"{field} must be a whole number that is not negative, not {count!r}")
    return count


def _record(wire: pb.StoredMessage) -> Record:
    appended = datetime.datetime.fromtimestamp(wire.time_ms / 1000, datetime.UTC)
    return Record(wire.sequence, appended, wire.subject, wire.data)


class AsyncTopic:
    """A replicated log of messages, with a cursor for each consumer."""

    def __init__(self, connection: Connection, name: str) -> None:
        self._connection = connection
        self._name = name

    async def create(
        self, *, max_messages: int = 0, max_age: float = 0, max_bytes: int = 0, timeout: float | None = None
    ) -> bool:
        """Returns False, and changes nothing, if the topic exists.

        By default it keeps 1,000,000 messages of any age and size. The oldest are deleted at any of the limits.
        """
        request = pb.CreateTopicRequest(
            topic=self._name,
            max_messages=max_messages,
            max_age_ms=_age(max_age),
            max_bytes=_limit(max_bytes, "max_bytes"),
        )
        if max_age or max_bytes:
            timeout = await self._connection.require_version(_RETENTION_VERSION, "retention by age or size", timeout)
        return (await self._connection.write(_CREATE, request, timeout)).created

    async def update(
        self,
        *,
        max_messages: int | None = None,
        max_age: float | None = None,
        max_bytes: int | None = None,
        timeout: float | None = None,
    ) -> TopicInfo:
        """Changes the limits that are given, and deletes the messages beyond them. 0 restores a limit's default."""
        request = pb.UpdateTopicRequest(
            topic=self._name,
            max_messages=_limit(max_messages, "max_messages"),
            max_age_ms=_age(max_age),
            max_bytes=_limit(max_bytes, "max_bytes"),
        )
        timeout = await self._connection.require_version(_RETENTION_VERSION, "changing a topic's retention", timeout)
        return _info(await self._connection.write(_UPDATE, request, timeout))

    async def delete(self, *, timeout: float | None = None) -> bool:
        return (await self._connection.write(_DELETE, pb.DeleteTopicRequest(topic=self._name), timeout)).deleted

    async def describe(self, *, timeout: float | None = None) -> TopicInfo:
        return _info(await self._connection.call(_DESCRIBE, pb.DescribeTopicRequest(topic=self._name), timeout))

    async def append(self, data: Data, *, subject: str = "", timeout: float | None = None) -> int:
        """Returns the message's sequence number, once it is committed."""
        return await self.append_all([(subject, data)], timeout=timeout)

    async def append_all(self, messages: Iterable[tuple[str, Data]], *, timeout: float | None = None) -> int:
        """Atomically appends up to 100 pairs of subject and data, and returns the first sequence number."""
        stored = [
            pb.StoredMessage(subject=to_text(subject, "subject"), data=to_bytes(data, "data"))
            for subject, data in messages
        ]
        request = pb.AppendRequest(topic=self._name, messages=stored)
        return (await self._connection.write(_APPEND, request, timeout)).sequence

    async def fetch(
        self,
        *,
        start: int = 0,
        consumer: str = "",
        filter: str = "",
        max_messages: int = 0,
        wait: float = 0,
        timeout: float | None = None,
    ) -> Batch:
        """Reads from `start`, or else from the consumer's cursor. Waits up to `wait` seconds (20 at most) for any."""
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

    async def commit(self, consumer: str, next: int, *, rewind: bool = False, timeout: float | None = None) -> None:
        """Sets the sequence number at which the consumer continues. It moves backwards only with `rewind`."""
        request = pb.CommitCursorRequest(topic=self._name, consumer=consumer, next=next, rewind=rewind)
        await self._connection.write(_COMMIT, request, timeout)

    async def delete_consumer(self, consumer: str, *, timeout: float | None = None) -> bool:
        request = pb.DeleteConsumerRequest(topic=self._name, consumer=consumer)
        return (await self._connection.write(_DELETE_CONSUMER, request, timeout)).deleted

    async def consume(self, consumer: str, *, filter: str = "", max_messages: int = 0) -> AsyncIterator[Record | Gap]:
        """Yields each record at least once, through any outage. The cursor is committed after each whole batch.

        If another client moves the cursor, it continues there after the current batch.
        """
        fetch = pb.FetchRequest(topic=self._name, consumer=consumer, filter=filter, max_messages=max_messages)
        position = 0
        # As last seen. The first fetch does not wait, because a rewind can only end one that knows the cursor.
        cursor: int | None = None
        rewinds: int | None = None
        while True:
            try:
                if position and position != cursor:
                    commit = pb.CommitCursorRequest(
                        topic=self._name, consumer=consumer, next=position, if_cursor=cursor, if_rewinds=rewinds
                    )
                    committed = await self._connection.write(_COMMIT, commit, None)
                    position = cursor = committed.cursor if committed.HasField("cursor") else position
                setattr(fetch, "from", position)
                if cursor is not None:
                    fetch.if_cursor = cursor
                budget = _CONSUMER_POLL + self._connection.budget(None)
                batch = await self._connection.call(_FETCH, fetch, budget, hold=fetch.wait_ms / 1000)
            except (UnavailableError, DeadlineExceededError, UnknownOutcomeError) as error:
                log.info("the consumer %r of %r tries again: %r", consumer, self._name, error)
                continue
            fetch.wait_ms = round(_CONSUMER_POLL * 1000)
            if batch.HasField("cursor"):
                cursor = batch.cursor
            rewinds = batch.rewinds if batch.HasField("rewinds") else None
            if batch.skipped:
                yield Gap(batch.skipped)
            for message in batch.messages:
                yield _record(message)
            position = batch.next
