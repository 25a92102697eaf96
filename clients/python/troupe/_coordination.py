"""Leases and locks."""

import asyncio
import contextlib
import math
import threading
import time
from collections.abc import Awaitable, Callable
from typing import Self

from . import _clock
from ._connection import SPARE_INTERVAL, SPARE_LIFETIME, Connection, Rpc
from ._encoding import Duration, to_millis, to_seconds
from ._fork import Owner
from ._proto import coordination_pb2 as pb
from ._proto import kv_pb2
from ._request_ids import RequestIds, WriteId
from ._retry import Retry, pauses
from ._streams import log
from .errors import (
    AccessError,
    ClosedError,
    Code,
    DeadlineExceededError,
    InvalidArgumentError,
    NotFoundError,
    OverloadedError,
    TroupeError,
    UnavailableError,
    UnknownOutcomeError,
)

_GRANT = Rpc("/troupe.kv.v1.LeaseService/Grant", pb.GrantLeaseResponse, Retry.WRITE)
_KEEP_ALIVE = Rpc("/troupe.kv.v1.LeaseService/KeepAlive", pb.KeepLeaseAliveResponse)
_REVOKE = Rpc("/troupe.kv.v1.LeaseService/Revoke", pb.RevokeLeaseResponse, Retry.WRITE)
_DESCRIBE = Rpc("/troupe.kv.v1.LeaseService/Describe", pb.DescribeLeaseResponse)
_ACQUIRE = Rpc("/troupe.kv.v1.LockService/Acquire", pb.AcquireLockResponse, Retry.WRITE)
_RELEASE = Rpc("/troupe.kv.v1.LockService/Release", pb.ReleaseLockResponse, Retry.WRITE)
_GET = Rpc("/troupe.kv.v1.KvService/Get", kv_pb2.GetResponse)

_LOCK_POLL = 3.0
_MAX_CHECK_INTERVAL = 2.0
_MAX_SHARED_PLACE_PAUSE = 0.5
_MAX_ORPHANS = 1024
# A failed call waits this long for its place to be given up, in case the program ends next.
_LEAVING_WAIT = 0.1
# The rest of a TTL allows for clocks that run at different rates, and gives a holder time to stop.
_TRUSTED_SHARE = 0.9
_UNANSWERED = (UnavailableError, DeadlineExceededError, UnknownOutcomeError)
# A node may also be overloaded after the lease has joined a queue.
_TRANSIENT = (*_UNANSWERED, OverloadedError)
_PLACE_IN_USE = (
    "the same lease has a place in the queue of the lock {!r} already, from another user of the lease or from an "
    "attempt whose answer was lost; revoke the lease if nobody else uses it"
)


def _now() -> float:
    """Includes the time for which the machine was suspended, where the system can tell."""
    clock = getattr(time, "CLOCK_BOOTTIME", None)
    return _clock.now() if clock is None else time.clock_gettime(clock)


class Claim:
    """Something that counts as held for most of a TTL after the cluster has confirmed it. Once lost, it stays so."""

    def __init__(self, connection: Connection, ttl: float, confirmed: float) -> None:
        self._connection = connection
        self._ttl = ttl
        self._confirmed = confirmed
        self._owner = Owner()
        self._lost = asyncio.Event()
        self._lost_for_threads = threading.Event()
        self._keeper: asyncio.Task[None] | None = None
        self._dependents: set[Claim] = set()

    @property
    def alive(self) -> bool:
        """False once it has ended, or may soon because the cluster has not confirmed it in time."""
        return self._time_left() > 0

    async def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Returns True when `alive` becomes false, or False after `timeout`."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(to_seconds(timeout, "timeout")):
                if self.alive:
                    await self._lost.wait()
        return not self.alive

    def _block_until_lost(self, timeout: Duration | None) -> bool:
        """It does not depend on the event loop, which may be the reason for the loss."""
        give_up = math.inf if timeout is None else _now() + to_seconds(timeout, "timeout")
        while (left := min(self._time_left(), give_up - _now())) > 0:
            self._lost_for_threads.wait(left)
        return not self.alive

    def _time_left(self) -> float:
        if self._lost.is_set() or not self._owner.here:
            return 0
        return self._confirmed + self._ttl * _TRUSTED_SHARE - _now()

    def _keep(self, interval: float) -> None:
        self._keeper = self._connection.spawn_lasting(self._confirm_every(interval))
        self._keeper.add_done_callback(lambda _: self._lose())

    def _lose(self) -> None:
        self._lost.set()
        self._lost_for_threads.set()
        if self._keeper:
            self._keeper.cancel()
        while self._dependents:
            self._dependents.pop()._lose()

    async def _confirm(self, connection: Connection, timeout: float) -> None:
        """Raises NotFoundError if it has ended."""
        raise NotImplementedError

    async def _confirm_every(self, interval: float) -> None:
        # Most locks are released before their first confirmation, so the hedging starts only then.
        await asyncio.sleep(min(self._confirmed + interval - _now(), self._time_left()))
        if self._keeper and interval < math.inf and len(self._connection.endpoints) == 1:
            hedger = self._connection.spawn(self._hedge_while_overdue())
            self._keeper.add_done_callback(lambda _: hedger.cancel())
        while True:
            await asyncio.sleep(min(self._confirmed + interval - _now(), self._time_left()))
            sent, left = _now(), self._time_left()
            if left <= 0 or interval == math.inf:
                return
            try:
                await self._confirm(self._connection, min(left, self._ttl / 3))
            except NotFoundError:
                return
            except TroupeError as error:
                log.info("%r was not confirmed: %r", self, error)
                await asyncio.sleep(min(self._ttl / 20, 1.0, self._time_left()))
            else:
                self._extend(sent)

    def _extend(self, sent: float) -> None:
        if self.alive:
            self._confirmed = max(self._confirmed, sent)

    async def _hedge_while_overdue(self) -> None:
        """A balancer may lead a reconnect to the same frozen node, and that handshake would outlast the TTL."""

        async def hedge(sent: float) -> None:
            with contextlib.suppress(TroupeError):
                await self._confirm(self._connection.spare(), SPARE_LIFETIME)
                self._extend(sent)

        while self.alive:
            if (pause := self._confirmed + self._ttl / 2 - _now()) <= 0:
                self._connection.spawn(hedge(_now()))
                pause = max(self._ttl / 20, SPARE_INTERVAL)
            await asyncio.sleep(pause)


class AsyncLease(Claim):
    """Keys that are set with `lease=lease.id` are deleted when the lease ends."""

    def __init__(self, connection: Connection, lease: int, ttl: float, granted: float, keep_alive: bool) -> None:
        super().__init__(connection, ttl, granted)
        self.id = lease
        # The attempts that have ended, but may still be in a lock's queue. The oldest is first.
        self._orphans: dict[AsyncLock, None] = {}
        self._keep(ttl / 3 if keep_alive else math.inf)

    async def revoke(self, *, timeout: Duration | None = None) -> bool:
        """Ends the lease, and returns whether it still existed."""
        self._owner.check()
        self._lose()
        return (await self._connection.call(_REVOKE, pb.RevokeLeaseRequest(lease=self.id), timeout)).revoked

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        if self._owner.here:
            await self.revoke()

    def __repr__(self) -> str:
        return f"<lease {self.id:016x}>"

    async def _confirm(self, connection: Connection, timeout: float) -> None:
        await connection.call(_KEEP_ALIVE, pb.KeepLeaseAliveRequest(lease=self.id), timeout)


async def grant(connection: Connection, ttl: float, keep_alive: bool, timeout: Duration | None) -> AsyncLease:
    request = pb.GrantLeaseRequest(ttl_ms=to_millis(ttl, "ttl"))

    async def send(left: float) -> tuple[int, float]:
        response = await connection.write(_GRANT, request, left)
        return response.lease, response.ttl_ms / 1000

    return await _new_lease(connection, send, ttl, keep_alive, timeout)


async def _new_lease(
    connection: Connection,
    send: Callable[[float], Awaitable[tuple[int, float]]],
    ttl: float,
    keep_alive: bool,
    timeout: Duration | None,
) -> AsyncLease:
    """`send` takes a timeout, asks for a lease, and returns its ID and its TTL."""
    left = connection.budget(timeout)
    give_up, lease = _now() + left, 0
    while left > 0:
        sent = _now()
        try:
            if lease:
                await connection.call(_KEEP_ALIVE, pb.KeepLeaseAliveRequest(lease=lease), left)
            else:
                lease, ttl = await send(left)
        except NotFoundError:
            lease = 0
        # The TTL counts from when the request was sent, so after a slow answer the lease is renewed at once.
        if lease and _now() - sent < ttl / 2:
            return AsyncLease(connection, lease, ttl, sent, keep_alive)
        left = give_up - _now()
    raise DeadlineExceededError(f"the cluster answers too slowly for a lease of {ttl:g} s; use a longer ttl")


class _JoinWithNewLease:
    """Joins a lock's queue and gets a lease for that place, in one write."""

    def __init__(self, connection: Connection, name: bytes, value: bytes, ttl: float) -> None:
        self._connection = connection
        self._request = pb.AcquireLockRequest(name=name, value=value, lease_ttl_ms=to_millis(ttl, "ttl"))
        self._response: pb.AcquireLockResponse | None = None
        self._id: WriteId | None = None
        self._ids_in_use = contextlib.ExitStack()

    async def run(self, timeout: float) -> tuple[AsyncLease, pb.AcquireLockResponse]:
        ttl = self._request.lease_ttl_ms / 1000
        try:
            lease = await _new_lease(self._connection, self._send, ttl, True, timeout)
        except (Exception, asyncio.CancelledError) as error:
            if self._response or isinstance(error, UnknownOutcomeError | asyncio.CancelledError):
                with contextlib.suppress(ClosedError):
                    leaving = self._connection.spawn(self._leave(self._ids_in_use.pop_all()))
                    await asyncio.wait([leaving], timeout=_LEAVING_WAIT)
            raise
        finally:
            self._ids_in_use.close()
        assert self._response
        return lease, self._response

    async def _send(self, timeout: float) -> tuple[int, float]:
        self._response = None
        self._id = self._ids_in_use.enter_context(self._connection.request_ids.assign(self._request.request_id))
        self._response = await self._connection.call(_ACQUIRE, self._request, timeout, write_id=self._id)
        return self._response.entry.lease, self._request.lease_ttl_ms / 1000

    async def _leave(self, ids_in_use: contextlib.ExitStack) -> None:
        """If this fails, the place ends when its lease expires."""
        with ids_in_use, contextlib.suppress(TroupeError):
            # An unanswered request may have joined, or may still do so. Completing it gives the lease's ID.
            joined = self._response or await self._connection.call(_ACQUIRE, self._request, None, write_id=self._id)
            await self._connection.call(_REVOKE, pb.RevokeLeaseRequest(lease=joined.entry.lease), None)


async def lock(
    connection: Connection, name: bytes, value: bytes, lease: AsyncLease | float, wait: float, timeout: Duration | None
) -> "AsyncLock":
    """`lease` is the caller's lease, or the TTL of a new one."""
    if wait is None or math.isnan(wait):
        raise InvalidArgumentError(f"wait must be a number of seconds, not {wait}; leave it out to wait without limit")
    give_up = _clock.now() + max(wait, 0)
    budget = connection.budget(timeout)
    joined = None
    if not isinstance(lease, AsyncLease):
        lease, joined = await _JoinWithNewLease(connection, name, value, lease).run(budget)
    return await AsyncLock(connection, name, lease, joined)._acquire(value, give_up, budget)


class AsyncLock(Claim):
    """A lock, held while `alive` is true. To fence a write, compare the version of `key` with `token`."""

    def __init__(
        self, connection: Connection, name: bytes, lease: AsyncLease, joined: pb.AcquireLockResponse | None
    ) -> None:
        """`joined` is the answer that has granted the lease, if that is the lock's own."""
        super().__init__(connection, lease._ttl, _now())
        self.lease = lease
        self.key = joined.entry.key if joined else b""
        self.token = joined.entry.token if joined else 0
        self._name = name
        self._queue = name if b"{" in name else b"{%b}" % name
        self._joined = joined
        self._owns_lease = joined is not None
        # The token of the lease's place, while another user of the lease has that.
        self._foreign_token = 0
        self._request = pb.AcquireLockRequest(name=name, lease=lease.id, token=self.token)
        # All polls for one place have one ID, so that a delayed one cannot join the queue again after a release. It has
        # a client ID of its own, because it may stay in use for longer than the client's other IDs.
        self._id = RequestIds().assign(self._request.request_id, self._forget_answer)
        # Whether a poll has been answered under the present ID, so that the shard knows it.
        self._answered = False

    async def release(self, *, timeout: Duration | None = None) -> None:
        """Hands the lock to the next waiter. If this fails, the release continues in the background."""
        self._owner.check()
        super()._lose()
        self.lease._dependents.discard(self)
        try:
            await self._leave(timeout)
        except BaseException:
            self._leave_in_background()
            raise

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        if self._owner.here:
            await self.release()

    def __repr__(self) -> str:
        return f"<lock {self._name!r}>"

    def _time_left(self) -> float:
        return min(super()._time_left(), self.lease._time_left())

    def _lose(self) -> None:
        if self._lost.is_set():
            return
        super()._lose()
        self.lease._dependents.discard(self)
        if self._owns_lease:
            self.lease._lose()
        self._leave_in_background()

    async def _confirm(self, connection: Connection, timeout: float) -> None:
        # A watch would report a deletion sooner, but would slow the shard's writes for an hour.
        if await self._stored_token(connection, timeout) != self.token:
            raise NotFoundError("the lock's key was replaced")

    async def _stored_token(self, connection: Connection, timeout: float) -> int:
        return (await connection.call(_GET, kv_pb2.GetRequest(key=self.key), timeout)).version

    async def _acquire(self, value: bytes, give_up: float, budget: float) -> Self:
        """Waits until `give_up`, on the monotonic clock. Its last requests may take `budget` longer."""
        self.lease._owner.check()
        self._request.value = value

        def limit(hold: float = 0) -> float:
            return max(0.001, min(hold, give_up - _clock.now()) + budget)

        await self._settle_orphans(limit)
        backoff = pauses(1)
        answered = False
        try:
            acquired = self._joined.acquired if self._joined else await self._join(limit)
            answered = True
            while not acquired and self.lease.alive:
                if (hold := min(give_up - _clock.now(), _LOCK_POLL)) <= 0:
                    if self._foreign_token:
                        raise DeadlineExceededError(_PLACE_IN_USE.format(self._name))
                    raise DeadlineExceededError(f"the lock {self._name!r} is still held by another lease")
                with contextlib.suppress(*_UNANSWERED):
                    if self._foreign_token:
                        await asyncio.sleep(min(hold, next(backoff), _MAX_SHARED_PLACE_PAUSE))
                        await self._settle_orphans(limit)
                        await self._check_foreign_place(limit())
                    elif self.token:
                        acquired = await self._poll(hold, limit(hold))
                    else:
                        acquired = await self._join(limit)
            if not self.lease.alive:
                raise NotFoundError(f"lease {self.lease.id:016x} was lost while it waited for {self._name!r}")
            self._confirmed = _now()
            self._keep(min(self._ttl / 3, _MAX_CHECK_INTERVAL))
        except (Exception, asyncio.CancelledError) as error:
            if (
                self._owns_lease
                or answered
                or not isinstance(error, AccessError | InvalidArgumentError | NotFoundError)
            ):
                leaving = self._leave_in_background(revoke=self._owns_lease)
                # If the first request has timed out, no time is left, and an overload may last.
                if leaving and (answered or not isinstance(error, _TRANSIENT)):
                    await asyncio.wait([leaving], timeout=limit())
            raise
        self.lease._dependents.add(self)
        return self

    async def _settle_orphans(self, timeout: Callable[[], float]) -> None:
        """What an earlier attempt has left in the queue would look like the place of another user of the lease."""
        for orphan in [each for each in self.lease._orphans if each._queue == self._queue]:
            await orphan._leave(timeout())

    async def _join(self, timeout: Callable[[], float]) -> bool:
        """It does not wait at the node, because the entry that it would wait with may not be its own."""
        while True:
            with contextlib.suppress(NotFoundError):
                return await self._poll(0, timeout())
            # Either the lease has ended, and this raises, or another of its users has left the place during the poll.
            await self._connection.call(_DESCRIBE, pb.DescribeLeaseRequest(lease=self.lease.id), timeout())
            self._id.renew()

    async def _poll(self, hold: float, timeout: Duration | None) -> bool:
        self._request.wait_ms = math.ceil(hold * 1000)
        # A waiter that knows its token recognizes its place under any ID.
        self._id.is_repeatable = bool(self.token)
        response = await self._connection.call(_ACQUIRE, self._request, timeout, hold=hold, write_id=self._id)
        self._answered = True
        self.key, token = response.entry.key, response.entry.token
        if response.joined_earlier and token != self.token:
            self.token, self._foreign_token = 0, token
            return False
        self.token = token
        return response.acquired

    def _forget_answer(self) -> None:
        self._answered = False

    async def _check_foreign_place(self, timeout: float) -> None:
        with contextlib.suppress(NotFoundError):
            if await self._stored_token(self._connection, timeout) == self._foreign_token:
                return
        self._foreign_token = 0
        # Under the old ID, the cluster would only repeat that it has not joined.
        self._id.renew()

    async def _settle(self, timeout: Duration | None) -> None:
        """Releases the lease's place if a node has shown it to be this attempt's."""
        budget = self._connection.budget(timeout)
        deadline = _clock.now() + budget
        if not self._answered:
            # An unanswered request could join after the release. Completing it makes it a duplicate.
            with contextlib.suppress(NotFoundError, InvalidArgumentError):
                await self._poll(0, budget)
        if self.token:
            request = pb.ReleaseLockRequest(name=self._name, lease=self.lease.id, token=self.token)
            await self._connection.call(_RELEASE, request, max(0.001, deadline - _clock.now()))

    async def _leave(self, timeout: Duration | None) -> None:
        await (self.lease.revoke(timeout=timeout) if self._owns_lease else self._settle(timeout))
        self.lease._orphans.pop(self, None)

    def _leave_in_background(self, *, revoke: bool = False) -> asyncio.Task[None] | None:
        """Until that has succeeded, this is an orphan, which the lease's next attempt at the lock settles too."""

        async def leave() -> None:
            must_try, has_warned = revoke, False
            backoff = pauses(1)
            while must_try or self.lease.alive:
                must_try = False
                try:
                    return await self._leave(None)
                except _TRANSIENT:
                    pass
                except TroupeError as error:
                    if not has_warned:
                        log.warning("%r may stay in the queue of %r until it ends: %r", self.lease, self._name, error)
                    has_warned = True
                    # Credentials may be renewed, whereas other refusals last.
                    if error.code != Code.UNAUTHENTICATED:
                        return
                await asyncio.sleep(next(backoff))

        orphans = self.lease._orphans
        orphans[self] = None
        if len(orphans) > _MAX_ORPHANS:
            del orphans[next(iter(orphans))]
        try:
            return self._connection.spawn(leave())
        except ClosedError:
            return None
