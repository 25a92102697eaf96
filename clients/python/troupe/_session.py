"""One KvService.Session stream, which carries many key requests at once and gets their answers in any order.

Requests that arrive during a write share the next message. A session makes single attempts; _key_calls.py retries.
"""

import asyncio
import contextlib
import dataclasses
import itertools
import math
from collections.abc import Callable
from typing import Any, Self

from . import _clock
from ._binding import BoundChannel
from ._channel import Metadata, StatusError
from ._connection import reaches_majority
from ._proto import kv_pb2, status_details_pb2
from ._retry import Failure, classify
from .errors import Code, DeadlineExceededError, OverloadedError, UnavailableError

_PATH = "/troupe.kv.v1.KvService/Session"
# A node admits 4,096 calls on one stream, of which 1,024 may be writes. Further calls wait in their window's queue.
_MAX_READS = 3000
_MAX_WRITES = 1024
_MAX_QUEUED = 65_536
# A node refuses the calls of a message one by one only up to this number. Beyond it, their outcomes would be unknown.
_MAX_CALLS_IN_MESSAGE = 1024
_MESSAGE_BYTES = 256 << 10
_MAX_TIMEOUT = 30.0
_SLOW_CALL_TIME = 0.5
_BLOCKAGE_CHECK_INTERVAL = 0.25
_CLOSING_TIME = 0.25
# A call without a request, which a node answers at once with INVALID_ARGUMENT and its routes. No other has the ID 0.
_PING = kv_pb2.SessionRequest(calls=[kv_pb2.SessionRequest.Call()])
# Silence is counted in ticks, so that a blocked event loop or a paused process does not blame the node.
_TICK = 1.0
_TICKS_UNTIL_PING = 2
_MAX_SILENT_TICKS = 5
_MAX_IDLE_TIME = 10.0
# The limit of the health check that precedes a ping.
_CHECK_TIME = 1.0
# A timer that is later than _MAX_LAG shows that the event loop was blocked. It then gets some time to read answers.
_MAX_LAG = 0.1
_CATCH_UP_TIME = 0.25


def _status_of(answer: kv_pb2.SessionResponse.Answer) -> StatusError:
    status = status_details_pb2.StatusDetails.FromString(answer.error)
    return StatusError(status.code, status.message, answer.error)


def _outcome_of(answer: kv_pb2.SessionResponse.Answer, kind: str) -> Any:
    if answer.WhichOneof("response") == kind:
        return getattr(answer, kind)
    status = _status_of(answer)
    failure = classify(status)
    if status.code == Code.UNAVAILABLE:
        # This comes from the node and not from a broken connection, so it is a refusal even without details.
        return dataclasses.replace(failure, in_doubt=False, refused=True)
    return failure


class StreamedCall:
    """One attempt in a session. Leaving its `with` block withdraws it, if it has no outcome yet."""

    def __init__(
        self,
        session: "Session",
        window: "_Window",
        id: int,
        kind: str,
        request: Any,
        deadline: float,
        send_before: float,
    ) -> None:
        self.window, self.id, self.kind, self.request = window, id, kind, request
        # `deadline` is a time of the monotonic clock, and `send_before` one of the wall clock.
        self.deadline, self.send_before = deadline, send_before
        # By the monotonic clock, once the call is in flight.
        self.sent_at = math.inf
        # The response or a Failure, once the attempt has ended.
        self.outcome: Any = None
        self._session = session
        self._waiter: asyncio.Future[None] | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self.outcome is None:
            self._session.withdraw(self)

    def end(self, outcome: Any) -> None:
        self.outcome = outcome
        self.wake()

    async def finish(self) -> Any:
        """Returns the outcome, at the latest at the deadline."""
        if self.outcome is None and not await self.wait(self.deadline):
            self._session.withdraw(self)
        return self.outcome

    async def wait(self, until: float) -> bool:
        """Returns whether the attempt has ended by this time of the monotonic clock."""
        if self.outcome is None:
            await self._sleep(until - _clock.now())
        if self.outcome is None and _clock.now() > until + _MAX_LAG:
            await self._sleep(_CATCH_UP_TIME)
        return self.outcome is not None

    async def _sleep(self, seconds: float) -> None:
        loop = asyncio.get_running_loop()
        self._waiter = loop.create_future()
        timer = loop.call_later(seconds, self.wake)
        try:
            await self._waiter
        finally:
            timer.cancel()

    def wake(self) -> None:
        """Ends a `wait` early."""
        if self._waiter and not self._waiter.done():
            self._waiter.set_result(None)


@dataclasses.dataclass
class _Window:
    """Reads and writes have one each, so that writes which wait for a locked key do not hold up reads."""

    # How many more calls may be in flight.
    free: int
    queued: dict[int, StreamedCall] = dataclasses.field(default_factory=dict)


class Session:
    """Call `handshake` and then `run`, and `close` in any case."""

    def __init__(self, channel: BoundChannel, metadata: Metadata) -> None:
        self._channel = channel
        self.is_transferring = channel.is_transferring
        self._stream = channel.stream(_PATH, None, metadata)
        self._receiver: asyncio.Task[None] | None = None
        self._ids = itertools.count(1)
        self._reads, self._writes = self._windows = _Window(_MAX_READS), _Window(_MAX_WRITES)
        # By ID, the oldest first. A call without an outcome is either here or in its window's queue.
        self._in_flight: dict[int, StreamedCall] = {}
        # The IDs of calls that were withdrawn in flight and are not yet cancelled. No call is sent before them.
        self._cancelled: list[int] = []
        self._ping_is_due = False
        self._has_work = asyncio.Event()
        self._last_request = _clock.now()
        # The handshake does not count, because a node that is cut off from its cluster answers that too.
        self.last_response = -math.inf
        self._expects_response = False
        # The calls in `wait_while_responding`, and the one timer that watches for silence on their behalf.
        self._resting: set[StreamedCall] = set()
        self._silence_timer: asyncio.Handle | None = None
        # False once it is retired or closed. `start` must not be called then.
        self.takes_calls = True
        self.is_closed = False
        # Whether it has ended because a large value held up its other answers.
        self.was_blocked = False

    async def handshake(self) -> kv_pb2.Routes:
        """Returns the node's routes, which may be empty. Raises StatusError unless the node admits the stream."""
        await self._stream.write(_PING.SerializeToString())
        response = await self._read()
        for status in map(_status_of, response.answers):
            if status.code != Code.INVALID_ARGUMENT:
                raise status
        return response.routes

    async def run(self, on_routes: Callable[[kv_pb2.Routes], None], ends_if_blocked: bool) -> None:
        """Returns when the session is no longer needed. Raises StatusError if the stream breaks."""
        self._receiver = asyncio.create_task(self._receive(on_routes))
        sender, supervisors = asyncio.create_task(self._send()), [asyncio.create_task(self._supervise())]
        if ends_if_blocked:
            supervisors.append(asyncio.create_task(self._fail_when_blocked()))
        try:
            # The sender also ends with the stream, but only the receiver learns why.
            await asyncio.wait([self._receiver, *supervisors], return_when=asyncio.FIRST_COMPLETED)
            next((each for each in supervisors if each.done()), self._receiver).result()
        finally:
            for task in (sender, *supervisors):
                task.cancel()

    def has_slow_call(self) -> bool:
        oldest = next(iter(self._in_flight.values()), None)
        return oldest is not None and _clock.now() - oldest.sent_at >= _SLOW_CALL_TIME

    def has_get_before(self, call: StreamedCall) -> bool:
        oldest_get = next((each for each in self._in_flight.values() if each.window is self._reads), call)
        return oldest_get.id < call.id

    async def wait_while_responding(self, call: StreamedCall, until: float, silence: float) -> None:
        """Like `call.wait`, but it also ends once the session has had no response for `silence` seconds."""
        self._resting.add(call)
        if self._silence_timer is None:
            self._silence_timer = asyncio.get_running_loop().call_soon(self._wake_if_silent, silence)
        try:
            await call.wait(until)
        finally:
            self._resting.remove(call)

    def _wake_if_silent(self, silence: float) -> None:
        self._silence_timer = None
        if (left := self.last_response + silence - _clock.now()) <= 0:
            for call in self._resting:
                call.wake()
        elif self._resting:
            self._silence_timer = asyncio.get_running_loop().call_later(left, self._wake_if_silent, silence)

    def retire(self) -> None:
        """The session ends soon after its last call."""
        self.takes_calls = False

    async def close(self, reason: str) -> None:
        """The status of a stream is never the answer to a call, so those in flight are left in doubt."""
        self.takes_calls = False
        self.is_closed = True
        was_busy = bool(self._in_flight)
        for window in self._windows:
            for call in window.queued.values():
                call.end(Failure(UnavailableError(reason), transient=True))
            window.queued.clear()
        for call in self._in_flight.values():
            call.end(classify(StatusError(Code.UNAVAILABLE, reason)))
        self._in_flight.clear()
        try:
            if self._receiver and not was_busy:
                # The status of a cancelled stream may arrive after its event loop has ended, and gRPC logs that.
                async with asyncio.timeout(_CLOSING_TIME):
                    await self._stream.write(None)
                    await self._receiver
        except (StatusError, TimeoutError):
            pass
        finally:
            self._stream.cancel()
            if self._receiver:
                self._receiver.cancel()
                # The traceback of the task's exception refers to gRPC's call, which would keep the connection open.
                self._receiver = None

    def start(self, kind: str, request: Any, deadline: float, send_before: float) -> StreamedCall:
        """`kind` names the request's field in SessionRequest.Call."""
        window = self._reads if kind == "get" else self._writes
        call = StreamedCall(self, window, next(self._ids), kind, request, deadline, send_before)
        if len(window.queued) >= _MAX_QUEUED:
            call.end(Failure(OverloadedError("too many calls are waiting in this client"), transient=True))
        else:
            window.queued[call.id] = call
            self._has_work.set()
        return call

    def withdraw(self, call: StreamedCall) -> None:
        """Ends a call that has no outcome yet, as if its time had run out."""
        if self._in_flight.pop(call.id, None):
            call.window.free += 1
            self._cancelled.append(call.id)
            self._has_work.set()
            call.end(classify(StatusError(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")))
        else:
            del call.window.queued[call.id]
            call.end(Failure(DeadlineExceededError("the time ran out before the request was sent"), transient=True))

    async def _read(self) -> kv_pb2.SessionResponse:
        message = await self._channel.read(self._stream)
        if message is None:
            raise StatusError(Code.UNAVAILABLE, "the node has ended the stream")
        response: kv_pb2.SessionResponse = kv_pb2.SessionResponse.FromString(message)
        return response

    async def _receive(self, on_routes: Callable[[kv_pb2.Routes], None]) -> None:
        while True:
            response = await self._read()
            if response.HasField("routes"):
                on_routes(response.routes)
            for answer in response.answers:
                if call := self._in_flight.get(answer.id):
                    call.end(_outcome_of(answer, call.kind))
                    del self._in_flight[call.id]
                    call.window.free += 1
            self.last_response, self._expects_response = _clock.now(), bool(self._in_flight)
            if self._can_send():
                self._has_work.set()

    async def _send(self) -> None:
        while True:
            await self._has_work.wait()
            self._has_work.clear()
            if (message := self._next_message()).calls:
                self._expects_response = True
                if not await self._stream.write(message.SerializeToString()):
                    return
            if self._cancelled or self._can_send():
                self._has_work.set()

    def _can_send(self) -> bool:
        return bool((self._reads.queued and self._reads.free) or (self._writes.queued and self._writes.free))

    def _next_message(self) -> kv_pb2.SessionRequest:
        """It has no calls if there is nothing to send."""
        if self._ping_is_due:
            self._ping_is_due = False
            return _PING
        message = kv_pb2.SessionRequest()
        while self._cancelled and len(message.calls) < _MAX_CALLS_IN_MESSAGE:
            message.calls.add(cancel=self._cancelled.pop())
        # Each window gets half of the message, so that a flood in one cannot starve the other.
        room = (_MAX_CALLS_IN_MESSAGE - len(message.calls)) // 2
        for window in self._windows:
            if window.queued:
                self._add_calls(message, window, min(room, window.free))
        return message

    def _add_calls(self, message: kv_pb2.SessionRequest, window: _Window, count: int) -> None:
        now, wall_time = _clock.now(), _clock.wall()
        size = 0
        for call in list(itertools.islice(window.queued.values(), count)):
            if now >= call.deadline or wall_time > call.send_before:
                self.withdraw(call)
                continue
            timeout_ms = math.ceil(1000 * min(call.deadline - now, _MAX_TIMEOUT))
            message.calls.add(id=call.id, timeout_ms=timeout_ms, **{call.kind: call.request})
            self._in_flight[call.id] = window.queued.pop(call.id)
            window.free -= 1
            self._last_request = call.sent_at = now
            size += call.request.ByteSize()
            if size >= _MESSAGE_BYTES:
                break

    async def _supervise(self) -> None:
        """Ends an idle or silent session. The channel cannot see that a node is frozen if a proxy answers its pings."""
        silent = 0
        while not self._is_unused():
            before = self.last_response
            if silent == _TICKS_UNTIL_PING:
                # The check runs during the tick, so that it does not delay leaving a frozen node.
                pinged, _ = await asyncio.gather(self._ping_unless_cut_off(), asyncio.sleep(_TICK))
                silent = silent if pinged else 0
            else:
                await asyncio.sleep(_TICK)
            silent = silent + 1 if self._expects_response and self.last_response == before else 0
            if silent >= _MAX_SILENT_TICKS and not await self._channel.is_congested() and self.last_response == before:
                raise StatusError(Code.UNAVAILABLE, "the node does not answer on the stream")

    async def _fail_when_blocked(self) -> None:
        """On a slow link, one large value delays all answers behind it.

        Nothing tells which get has asked for it, and only the end of the stream stops its download.
        """
        while not (self._may_be_blocked() and await self.is_transferring()):
            await asyncio.sleep(_BLOCKAGE_CHECK_INTERVAL)
        self.was_blocked = True
        raise StatusError(Code.UNAVAILABLE, "a large value has held up the other answers")

    def _may_be_blocked(self) -> bool:
        is_stalled = self.has_slow_call() and _clock.now() - self.last_response >= _SLOW_CALL_TIME
        calls = self._in_flight.values()
        return is_stalled and len(calls) > 1 and any(call.window is self._reads for call in calls)

    async def _ping_unless_cut_off(self) -> bool:
        """Returns False if the node says that it is cut off, which also shows that it is not frozen.

        At the next message, such a node would abandon the calls in flight with an unknown outcome. Left alone, it
        answers each of them before its deadline, and can then say that nothing was done.
        """
        with contextlib.suppress(StatusError):
            if not await reaches_majority(self._channel, _CHECK_TIME):
                return False
        self._ping_is_due = True
        self._has_work.set()
        return True

    def _is_unused(self) -> bool:
        if self._reads.queued or self._writes.queued or self._in_flight:
            return False
        return not self.takes_calls or _clock.now() > self._last_request + _MAX_IDLE_TIME
