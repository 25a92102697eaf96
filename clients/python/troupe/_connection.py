"""Channels to the nodes, and unary calls with deadlines, retries and failover."""

import asyncio
import contextlib
import dataclasses
import math
import random
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Sequence
from typing import Any, Generic, TypeVar

from . import _clock
from ._binding import BoundChannel, ClusterBinding
from ._callers import calling_as
from ._channel import Channel, Pem, StatusError
from ._credentials import Credentials
from ._encoding import Duration, to_seconds
from ._fork import keep_forever, notice_fork, on_fork
from ._relay import RelayedChannel
from ._request_ids import RequestIds, WriteId
from ._retry import Failure, Retry, classify, final_error, pauses
from ._tracing import trace, with_traceparent
from ._watchdog import Watchdog
from ._workflow_guard import check_outside_workflow
from .errors import (
    ClosedError,
    Code,
    DeadlineExceededError,
    InvalidArgumentError,
    TroupeError,
    UnavailableError,
)

R = TypeVar("R")
# Finds a failure inside a response, which then counts as that of the attempt.
Check = Callable[[R], Failure | None]
# Makes an attempt in the session with an endpoint. None means that a unary call should follow: either nothing was
# done, or the failure is already recorded in the call's Attempts.
Streamer = Callable[[int, BoundChannel], Awaitable[R | Failure | None]]

# A channel that cannot connect is replaced after this time, since gRPC waits ever longer to look up an unknown name.
_MIN_CHANNEL_AGE = 1.0
_CONNECT_TIMEOUT = 2.0
# A channel that gives way to a new one may still connect for this long. gRPC tries a name's next address after 5 s.
_LATE_CONNECT_TIMEOUT = 6.0
# A node that is cut off from the others answers pings, but not calls. The limit grows with each round of attempts.
_ATTEMPT_TIMEOUT = 3.0
# Their calls are small and urgent, so only their attempts have that limit. Others may wait for a locked key or carry
# large values, and last as long as their node serves.
_URGENT_SERVICES = ("/troupe.kv.v1.LeaseService/", "/troupe.kv.v1.LockService/")
# Encoded messages of grpc.health.v1. A generated module would clash with a program's own.
_CHECK_MAJORITY, _SERVING = b"\x0a\x0ftroupe.majority", b"\x08\x01"
# The cluster remembers a request ID for this long.
_MAX_RETRY_TIME = 60.0
SPARE_INTERVAL = 0.25
SPARE_LIFETIME = 3.0


@dataclasses.dataclass(frozen=True)
class Rpc(Generic[R]):
    path: str
    response: type[R]
    retry: Retry = Retry.READ

    def parse(self, data: bytes) -> R:
        response_type: Any = self.response
        response: R = response_type.FromString(data)
        return response


class Attempts(Generic[R]):
    """The time limits of one call, and what its failed attempts have shown. `write_id` is the ID in the request."""

    def __init__(
        self, rpc: Rpc[R], request: Any, budget: float, check: Check[R] | None, write_id: WriteId | None = None
    ) -> None:
        if budget == math.inf:
            raise InvalidArgumentError("the timeout must be a finite number of seconds")
        self.rpc, self.request, self._check, self._write_id = rpc, request, check, write_id
        has_id = write_id is not None
        self.budget = min(budget, _MAX_RETRY_TIME) if has_id else budget
        self.deadline = _clock.now() + self.budget
        # The monotonic clock stands still while the machine is suspended, but the cluster's does not.
        self.id_expires = _clock.wall() + _MAX_RETRY_TIME if has_id else math.inf
        # A node that gives up answers shortly before the deadline. A retry would only replace its error by a timeout.
        self.last_start = self.deadline - min(self.budget / 5, 0.5)
        # The error of the first attempt that may have taken effect.
        self.doubt: TroupeError | None = None
        # Whether an attempt was left open beside the later ones. It may take effect too.
        self.hedged = False
        # The latest failure that says something about the cluster.
        self.failure: Failure | None = None

    def patience(self, hold: float) -> float:
        """How long an attempt waits on a silent connection, so that the call still has time for another endpoint."""
        # Leaving would only make the outcome unknown, unless the call can be repeated.
        can_be_repeated = self.rpc.retry in (Retry.READ, Retry.WRITE)
        return (self.budget - hold) / 3 if can_be_repeated and hold < self.budget else math.inf

    def may_send(self) -> bool:
        """False if an earlier attempt may have taken effect, and the cluster may have forgotten its request ID."""
        return not (self.doubt or self.hedged) or _clock.wall() <= self.id_expires

    def record(self, result: R | Failure) -> R | Failure:
        """Returns the result of the attempt, which is a failure too if the check finds one in the response."""
        if self._check and not isinstance(result, Failure):
            result = self._check(result) or result
        if isinstance(result, Failure):
            if result.id_in_use and self._write_id:
                result = self._replace_id(self._write_id, result)
            # What a node has answered, such as a lost quorum, says more than another node's refused connection.
            if result.connected or self.failure is None or not self.failure.connected:
                self.failure = result
            if result.in_doubt and self.rpc.retry is not Retry.READ:
                self.doubt = self.doubt or result.error
        return result

    def _replace_id(self, write_id: WriteId, refusal: Failure) -> Failure:
        """Under a new ID, the cluster cannot recognize an earlier attempt, so none of those may have taken effect."""
        write_id.abandon()
        if self.hedged or (not write_id.is_repeatable and (self.doubt or refusal.in_doubt)):
            return dataclasses.replace(refusal, in_doubt=True)
        write_id.renew()
        return dataclasses.replace(refusal, transient=True)

    def conclude(self, result: R | Failure) -> R:
        if isinstance(result, Failure):
            raise final_error(self.rpc.path, result, self.doubt)
        return result


@dataclasses.dataclass(eq=False)
class Link:
    """A channel. Once another has replaced it, it is closed when its last call or stream ends."""

    channel: BoundChannel
    pem: Pem | None
    created: float = dataclasses.field(default_factory=_clock.now)
    users: int = 0
    has_connected: bool = False


def time_left(deadline: float) -> float:
    """The timeout of a further call within a deadline on the monotonic clock."""
    if (left := deadline - _clock.now()) <= 0:
        raise DeadlineExceededError("the time ran out")
    return left


async def reaches_majority(channel: BoundChannel, timeout: float) -> bool:
    """Asks the node. Raises StatusError if it does not answer."""
    return await channel.call("/grpc.health.v1.Health/Check", _CHECK_MAJORITY, timeout, ()) == _SERVING


def _parse_endpoints(endpoints: str | Sequence[str]) -> list[str]:
    lists = [endpoints] if isinstance(endpoints, str) else endpoints
    parsed = [each.strip().removeprefix("http://").removesuffix("/") for text in lists for each in text.split(",")]
    if not parsed or not all(parsed) or any(each.startswith("https://") for each in parsed):
        raise InvalidArgumentError(f"endpoints must be one or more HOST:PORT addresses, not {endpoints!r}")
    return parsed


class Connection:
    """Sends all calls to one node, and moves on to the next when that one fails."""

    _all: "weakref.WeakSet[Connection]" = weakref.WeakSet()
    # The tasks of all services, feeds, leases and locks, which must run between calls too.
    lasting_tasks: "weakref.WeakSet[asyncio.Task[None]]" = weakref.WeakSet()
    _grpc_was_used = False
    _channel_type = Channel

    def __init__(self, endpoints: str | Sequence[str], credentials: Credentials, timeout: float, spread: bool) -> None:
        self.endpoints = _parse_endpoints(endpoints)
        self.credentials = credentials
        self.timeout = timeout
        self._spread = spread
        self.binding = ClusterBinding(self.endpoints)
        self._closed = False
        self._start_over()
        Connection._all.add(self)

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy is a new connection with the same settings, and stays with the same cluster."""
        return Connection, (self.endpoints, self.credentials, self.timeout, self._spread), {"binding": self.binding}

    def _start_over(self) -> None:
        # The program may have given `random` the same seed in all its processes.
        self.node = random.SystemRandom().randrange(len(self.endpoints)) if self._spread else 0
        # That of the first call. Channels and tasks cannot move to another.
        self._loop: asyncio.AbstractEventLoop | None = None
        self._current: dict[int, Link] = {}
        self._links: set[Link] = set()
        self._spare: Connection | None = None
        self.request_ids = RequestIds()
        self._tasks: set[asyncio.Task[None]] = set()
        # The `stop` methods of the services that run handlers.
        self.service_stops: set[Callable[[], Awaitable[None]]] = set()
        self._consumer_flushes: dict[Callable[[], Awaitable[None]], tuple[str, str]] = {}
        # A cycle would keep the channels of a dropped client open until the next garbage collection.
        this: Connection = weakref.proxy(self)
        self._watchdog = Watchdog(
            len(self.endpoints),
            serves=lambda node: this._serves(node),
            silence=lambda node: this._silence(node),
            spawn=lambda work: this.spawn(work),
        )

    @classmethod
    def _after_fork(cls) -> None:
        """The child shares no channel, task or request ID with its parent."""
        if cls._grpc_was_used:
            cls._channel_type = RelayedChannel
        for connection in cls._all:
            keep_forever(*connection._tasks)
            connection._start_over()
        cls.lasting_tasks.clear()

    @property
    def consumer_flushes(self) -> dict[Callable[[], Awaitable[None]], tuple[str, str]]:
        """For each consumer loop: what commits its progress, and its topic and consumer."""
        notice_fork()
        return self._consumer_flushes

    def budget(self, timeout: Duration | None) -> float:
        budget = self.timeout if timeout is None else to_seconds(timeout, "timeout")
        if not budget > 0:
            raise InvalidArgumentError(f"the timeout must be a positive number of seconds, not {budget}")
        return budget

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Runs `work` until it ends or the connection is closed."""
        try:
            self.check_open()
        except ClosedError:
            work.close()
            raise
        # Background work outlives the trace and the turn that started it.
        with trace(None), calling_as([]):
            task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def spawn_lasting(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Like `spawn`, for work that the program has asked for."""
        task = self.spawn(work)
        self.lasting_tasks.add(task)
        task.add_done_callback(self.lasting_tasks.discard)
        return task

    def call_soon(self, callback: Callable[[], None]) -> None:
        """Runs `callback` on the connection's event loop, if it has an open one. Any thread may call this."""
        if self._loop:
            with contextlib.suppress(RuntimeError):
                self._loop.call_soon_threadsafe(callback)

    def check_open(self) -> None:
        notice_fork()
        check_outside_workflow()
        if self._closed:
            raise ClosedError("the client is closed")
        loop = asyncio.get_running_loop()
        self._loop = self._loop or loop
        if loop is not self._loop:
            raise ClosedError(
                "an AsyncClient belongs to the event loop of its first call; create one in each loop, or use Client"
            )

    async def stop_services(self) -> None:
        await asyncio.gather(*(stop() for stop in self.service_stops))

    async def close(self) -> None:
        notice_fork()
        self._closed = True
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        self._current.clear()
        while self._links:
            await self._links.pop().channel.close()

    def spare(self) -> "Connection":
        """A short-lived connection, which a balancer may lead to another node. Callers within an interval share it."""

        async def expire(spare: Connection) -> None:
            try:
                await asyncio.sleep(SPARE_INTERVAL)
                self._spare = None
                await asyncio.sleep(SPARE_LIFETIME)
            finally:
                await spare.close()

        self.check_open()
        if self._spare is None:
            self._spare = Connection(self.endpoints, self.credentials, self.timeout, spread=False)
            self._spare.binding = self.binding
            self.spawn(expire(self._spare))
        return self._spare

    def avoid(self, node: int) -> None:
        if self.node == node:
            self.node = (node + 1) % len(self.endpoints)

    def has_new_credentials(self, error: Exception, version: int) -> bool:
        """Whether the node has rejected credentials of this version, and the files have others by now."""
        if not isinstance(error, TroupeError) or error.code != Code.UNAUTHENTICATED or error.reason == "APPLICATION":
            return False
        self.credentials.refresh(now=True)
        return self.credentials.version != version

    async def channel(self, node: int, remaining: float) -> Link:
        """Returns a connected link to `release` later, or raises UnavailableError: then nothing was sent."""
        self.check_open()
        self.credentials.refresh()
        link = self._current.get(node)
        if link is None or link.pem != self.credentials.pem:
            link = self._replace(node)
        link.users += 1
        began = _clock.now()
        # The only endpoint may be a balancer, which can lead the next connection to a machine that answers.
        balanced = len(self.endpoints) == 1
        patience = _MIN_CHANNEL_AGE if balanced else _CONNECT_TIMEOUT
        try:
            if await link.channel.connect(min(patience, remaining / len(self.endpoints))):
                self._watchdog.note_reconnect(node, began)
            link.has_connected = True
            self.check_open()
        except StatusError as error:
            self.release(link)
            self.check_open()
            self.credentials.refresh(now=True)
            old = _clock.now() > link.created + _MIN_CHANNEL_AGE
            if old and link is self._current.get(node):
                if error.code == Code.UNAVAILABLE:
                    self._replace(node)
                elif error.code == Code.DEADLINE_EXCEEDED and balanced:
                    self._race(node, link)
            cause = f"no node answers at {', '.join(self.endpoints)} ({self.endpoints[node]}: {error.message})"
            raise UnavailableError(cause + self.credentials.hint) from None
        except BaseException:
            self.release(link)
            raise
        return link

    def release(self, link: Link) -> None:
        link.users -= 1
        self._close_if_unused(link)

    @contextlib.asynccontextmanager
    async def borrow(self, node: int) -> AsyncIterator[BoundChannel]:
        """The connected channel to an endpoint, which stays open during the block."""
        link = await self.channel(node, math.inf)
        try:
            yield link.channel
        finally:
            self.release(link)

    @contextlib.asynccontextmanager
    async def dial(self, address: str) -> AsyncIterator[BoundChannel]:
        """A channel to any node, which is closed after the block. It connects with its first call."""
        channel = self._new_channel(address)
        try:
            yield channel
        finally:
            await channel.close()

    def _new_channel(self, address: str) -> BoundChannel:
        Connection._grpc_was_used = True
        return BoundChannel(self._channel_type(address, self.credentials.pem), address, self.binding)

    def _replace(self, node: int) -> Link:
        old = self._current.get(node)
        link = self._current[node] = Link(self._new_channel(self.endpoints[node]), self.credentials.pem)
        self._links.add(link)
        if old:
            self._close_if_unused(old)
        return link

    def _race(self, node: int, silent: Link) -> None:
        """Replaces a link that has not connected. It may only be slow, so it returns if it connects first."""

        async def await_late_connection(began: float) -> None:
            try:
                with contextlib.suppress(StatusError):
                    await silent.channel.connect(_LATE_CONNECT_TIMEOUT)
                    if (rival := self._current.get(node)) and not rival.has_connected:
                        self._current[node], silent.has_connected = silent, True
                        self._watchdog.note_reconnect(node, began)
                        self._close_if_unused(rival)
            finally:
                self.release(silent)

        silent.users += 1
        self._replace(node)
        self.spawn(await_late_connection(_clock.now()))

    def _close_if_unused(self, link: Link) -> None:
        if not link.users and link not in self._current.values() and link in self._links and not self._closed:
            self.spawn(self._close_link(link))

    async def _close_link(self, link: Link) -> None:
        await link.channel.close()
        self._links.discard(link)

    async def _serves(self, node: int) -> bool:
        async with self.borrow(node) as channel:
            return await reaches_majority(channel, _ATTEMPT_TIMEOUT)

    async def _silence(self, node: int) -> float:
        link = self._current.get(node)
        return await link.channel.silence() if link else 0

    async def while_serving(self, node: int, grace: float, work: Awaitable[None]) -> None:
        """After `grace` seconds, gives `work` up if the node is cut off."""
        try:
            await self._watchdog.guard(node, grace, work)
        except StatusError as status:
            raise UnavailableError(status.message) from None

    async def write(self, rpc: Rpc[R], request: Any, timeout: Duration | None, *, hold: float = 0) -> R:
        """Calls with a new request ID."""
        with self.request_ids.assign(request.request_id) as write_id:
            return await self.call(rpc, request, timeout, hold=hold, write_id=write_id)

    async def call(
        self,
        rpc: Rpc[R],
        request: Any,
        timeout: Duration | None,
        *,
        hold: float = 0,
        check: Check[R] | None = None,
        write_id: WriteId | None = None,
    ) -> R:
        """`hold` is the time that a healthy node may take on purpose before it answers."""
        attempts = Attempts(rpc, request, self.budget(timeout), check, write_id)
        return attempts.conclude(await self.retry(attempts, hold=hold))

    async def retry(
        self, attempts: Attempts[R], *, hold: float = 0, stream: Streamer[R] | None = None, first: int | None = None
    ) -> R | Failure:
        """Tries the endpoints in turn, from `first` or the current one. Returns the response, or the failure."""
        rpc, request = attempts.rpc, attempts.request
        node = self.node if first is None else first
        for attempt, pause in enumerate(pauses(len(self.endpoints))):
            limit = _ATTEMPT_TIMEOUT * (1 + attempt // len(self.endpoints))
            result = attempts.record(await self._attempt(node, attempts, hold, limit, stream))
            if not isinstance(result, Failure) or not result.transient:
                return result
            if result.id_in_use and _clock.now() < attempts.last_start:
                # The node is healthy, and the request has a new ID.
                continue
            not_durable = rpc.retry is Retry.ACTOR and request.retry and result.error.reason == "CONNECTION_LOST"
            if result.in_doubt and rpc.retry is Retry.ACTOR:
                request.retry = True
            self.avoid(node)
            node = (node + 1) % len(self.endpoints)
            if not_durable or (attempts.doubt and rpc.retry is Retry.NEVER) or _clock.now() >= attempts.last_start:
                break
            if pause and _clock.loop_is_frozen():
                frozen = UnavailableError(f"{result.error}; {_clock.FROZEN_LOOP}")
                return dataclasses.replace(result, error=frozen)
            await asyncio.sleep(min(pause, attempts.last_start - _clock.now()))
        assert attempts.failure is not None
        return attempts.failure

    async def _attempt(
        self, node: int, attempts: Attempts[R], hold: float, limit: float, stream: Streamer[R] | None
    ) -> R | Failure:
        rpc, request, deadline = attempts.rpc, attempts.request, attempts.deadline
        try:
            link = await self.channel(node, deadline - _clock.now())
        except UnavailableError as error:
            return Failure(error, transient=True, connected=False)
        except ClosedError as error:
            return Failure(error, transient=False)
        # The files may have changed while it was connecting.
        version = self.credentials.version if link.pem == self.credentials.pem else -1
        patience = attempts.patience(hold)
        grace = hold + min(limit / 3, patience / 2)
        try:
            if stream and attempts.may_send():
                result = await self._watchdog.guard(node, grace, stream(node, link.channel), patience)
                if result is not None:
                    return result
            # The request ID may also have expired while the call was waiting for a stream.
            if not attempts.may_send():
                late = UnavailableError("the cluster may have forgotten the request ID, so a retry is not safe")
                return Failure(late, transient=False)
            is_urgent = rpc.path.startswith(_URGENT_SERVICES)
            timeout = min(hold + limit if is_urgent else math.inf, deadline - _clock.now())
            # Not in Call.traceparent, which would put the actor's spans beside the RPC's instead of below it.
            metadata = with_traceparent(self.credentials.metadata)
            call = link.channel.call(rpc.path, request.SerializeToString(), timeout, metadata)
            return rpc.parse(await (self._watchdog.guard(node, grace, call, patience) if hold < math.inf else call))
        except StatusError as status:
            if self._closed:
                return Failure(ClosedError("the client was closed during the call"), transient=False, in_doubt=True)
            failure = classify(status)
            if failure.refused and self.has_new_credentials(failure.error, version):
                return dataclasses.replace(failure, transient=True)
            return failure
        finally:
            self.release(link)


on_fork(Connection._after_fork)
