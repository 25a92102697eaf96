"""Lets concurrent appends to a topic share one request, and with it one request ID and one turn of the topic."""

import asyncio
import collections
import copy
import dataclasses
import math
from typing import Any

from . import _clock
from ._connection import Connection, Rpc, time_left
from ._encoding import Duration
from ._fork import Owner, keep_forever
from ._proto import durable_topics_pb2 as pb
from ._retry import Retry
from ._tracing import is_sampled
from .errors import ClosedError, InvalidArgumentError, OutOfRangeError, UnknownOutcomeError

_APPEND = Rpc("/troupe.messaging.v1.DurableTopicService/Append", pb.AppendResponse, Retry.WRITE)

# The limits of a shared request. A node accepts no more messages, and twice the bytes.
_MAX_MESSAGES = 100
_MAX_BYTES = 256 << 10
# While a topic has a request in flight, further appends collect in a batch, for at most this long.
_MAX_DELAY = 0.002
# An append with less time cannot afford that delay.
_MIN_TIMEOUT = 0.05
# A batch ends at the earliest of its deadlines, which may cost an append this part of its timeout.
_DEADLINE_SLACK = 0.01


@dataclasses.dataclass
class _Append:
    request: pb.AppendRequest
    size: int
    deadline: float
    slack: float
    # The first sequence number. It is cancelled with its caller.
    result: asyncio.Future[int]


class _Batch:
    def __init__(self, timer: asyncio.TimerHandle) -> None:
        self.timer = timer
        self.task: asyncio.Task[None] | None = None
        self._appends: list[_Append] = []
        self._messages = self._size = 0
        self._min_deadline, self._deadline = -math.inf, math.inf

    def try_add(self, append: _Append) -> bool:
        messages, size = self._messages + len(append.request.messages), self._size + append.size
        deadline = min(self._deadline, append.deadline)
        min_deadline = max(self._min_deadline, append.deadline - append.slack)
        if messages > _MAX_MESSAGES or size > _MAX_BYTES or deadline < min_deadline:
            return False
        self._messages, self._size, self._min_deadline, self._deadline = messages, size, min_deadline, deadline
        self._appends.append(append)
        return True

    async def send(self, connection: Connection) -> None:
        if not (appends := self._waiting()):
            return
        request = pb.AppendRequest()
        for each in appends:
            request.MergeFrom(each.request)
        try:
            sequence = (await connection.write(_APPEND, request, time_left(self._deadline))).sequence
        except Exception as error:
            self.fail(error)
            return
        for each in appends:
            if not each.result.done():
                each.result.set_result(sequence)
            sequence += len(each.request.messages)

    def fail(self, error: Exception) -> None:
        for each in self._waiting():
            each.result.set_exception(copy.copy(error))

    def cancel_if_abandoned(self) -> None:
        if self.task and not self._waiting():
            self.task.cancel()

    def _waiting(self) -> list[_Append]:
        return [each for each in self._appends if not each.result.done()]


class Appender:
    """Sends a client's appends that have no idempotency key."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._start_over()

    def __reduce__(self) -> tuple[Any, ...]:
        return Appender, (self._connection,)

    def _start_over(self) -> None:
        self._owner = Owner()
        # By topic. Only one with requests in flight has an open batch.
        self._in_flight: collections.Counter[str] = collections.Counter()
        self._open: dict[str, _Batch] = {}

    async def append(self, request: pb.AppendRequest, timeout: Duration | None) -> int:
        budget, size = self._connection.budget(timeout), request.ByteSize()
        self._connection.check_open()
        if not self._owner.here:
            keep_forever(*self._open.values())
            self._start_over()
        small = 0 < len(request.messages) <= _MAX_MESSAGES // 2 and size <= _MAX_BYTES // 2
        if not (request.topic in self._in_flight and small and _MIN_TIMEOUT <= budget < math.inf) or is_sampled():
            return await self._send_alone(request, budget)

        result: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        deadline = _clock.now() + budget
        batch = self._join(request.topic, _Append(request, size, deadline, budget * _DEADLINE_SLACK, result))
        try:
            return await result
        except asyncio.CancelledError:
            batch.cancel_if_abandoned()
            raise
        except (InvalidArgumentError, OutOfRangeError):
            pass  # One invalid message makes the node reject them all.
        return await self._send_alone(request, time_left(deadline))

    async def _send_alone(self, request: pb.AppendRequest, timeout: float) -> int:
        owner = self._owner
        self._in_flight[request.topic] += 1
        try:
            return (await self._connection.write(_APPEND, request, timeout)).sequence
        finally:
            if owner.here:
                self._end_request(request.topic)

    def _join(self, topic: str, append: _Append) -> _Batch:
        while not ((batch := self._open.get(topic)) and batch.try_add(append)):
            self._flush(topic)
            self._open[topic] = _Batch(asyncio.get_running_loop().call_later(_MAX_DELAY, self._flush, topic))
        return batch

    def _flush(self, topic: str) -> None:
        if not (batch := self._open.pop(topic, None)):
            return

        # This runs after the callers that the response has woken, so their next appends share a request again.
        def ended(task: asyncio.Task[None]) -> None:
            if task.cancelled():
                batch.fail(UnknownOutcomeError("the client was closed; the messages may have been appended"))
            self._end_request(topic)

        batch.timer.cancel()
        try:
            batch.task = self._connection.spawn(batch.send(self._connection))
        except ClosedError as error:
            batch.fail(error)
        else:
            self._in_flight[topic] += 1
            batch.task.add_done_callback(ended)

    def _end_request(self, topic: str) -> None:
        self._in_flight[topic] -= 1
        if not self._in_flight[topic]:
            del self._in_flight[topic]
            self._flush(topic)
