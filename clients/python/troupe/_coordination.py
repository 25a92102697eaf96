"""Leases and locks."""

import asyncio
import contextlib
import math
import os
import time
from typing import Self

from ._connection import Connection, Rpc
from ._encoding import to_millis
from ._proto import coordination_pb2 as pb
from ._proto import kv_pb2
from ._retry import Retry
from ._streams import log
from .errors import DeadlineExceededError, NotFoundError, TroupeError, UnavailableError, UnknownOutcomeError

_GRANT = Rpc("/troupe.kv.v1.LeaseService/Grant", pb.GrantLeaseResponse, Retry.WRITE)
_KEEP_ALIVE = Rpc("/troupe.kv.v1.LeaseService/KeepAlive", pb.KeepLeaseAliveResponse)
_REVOKE = Rpc("/troupe.kv.v1.LeaseService/Revoke", pb.RevokeLeaseResponse, Retry.WRITE)
_ACQUIRE = Rpc("/troupe.kv.v1.LockService/Acquire", pb.AcquireLockResponse, Retry.WRITE)
_RELEASE = Rpc("/troupe.kv.v1.LockService/Release", pb.ReleaseLockResponse, Retry.WRITE)

_LOCK_POLL = 3.0


def _now() -> float:
    """Includes the time for which the machine was suspended, where the system can tell."""
    clock = getattr(time, "CLOCK_BOOTTIME", None)
    return time.monotonic() if clock is None else time.clock_gettime(clock)


class AsyncLease:
    """Keys that are set with `lease=lease.id` are deleted when the lease ends."""

    def __init__(self, connection: Connection, lease: int, ttl: float, granted: float, keep_alive: bool) -> None:
        self.id = lease
        self._connection = connection
        self._ttl = ttl
        self._deadline = granted + ttl
        self._keeper = connection.spawn(self._keep(keep_alive))

    @property
    def alive(self) -> bool:
        """False once the lease has ended, or may have because it was not renewed in time."""
        return not self._keeper.done() and _now() < self._deadline

    async def wait_lost(self) -> None:
        """Returns when `alive` becomes false."""
        await asyncio.wait([self._keeper])

    async def revoke(self, *, timeout: float | None = None) -> bool:
        """Ends the lease, and returns whether it still existed."""
        self._deadline = -math.inf
        self._keeper.cancel()
        return (await self._connection.call(_REVOKE, pb.RevokeLeaseRequest(lease=self.id), timeout)).revoked

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.revoke()

    async def _keep(self, renew: bool) -> None:
        while True:
            await asyncio.sleep(self._deadline - _now() - (self._ttl * 2 / 3 if renew else 0))
            sent = _now()
            if sent >= self._deadline or not renew:
                return
            try:
                request = pb.KeepLeaseAliveRequest(lease=self.id)
                await self._connection.call(_KEEP_ALIVE, request, min(self._deadline - sent, self._ttl / 3))
            except NotFoundError:
                return
            except TroupeError as error:
                log.info("lease %016x was not renewed: %r", self.id, error)
                await asyncio.sleep(min(self._ttl / 20, 1.0))
            else:
                # A lease that has been reported as lost stays so.
                if self.alive:
                    self._deadline = sent + self._ttl


async def grant(connection: Connection, ttl: float, keep_alive: bool, timeout: float | None) -> AsyncLease:
    sent = _now()
    response = await connection.write(_GRANT, pb.GrantLeaseRequest(ttl_ms=to_millis(ttl)), timeout)
    return AsyncLease(connection, response.lease, response.ttl_ms / 1000, sent, keep_alive)


class AsyncLock:
    """A lock that is held while its lease lasts. To fence a write, compare the version of `key` with `token`."""

    def __init__(self, connection: Connection, name: bytes, lease: AsyncLease, owns_lease: bool) -> None:
        self.lease = lease
        self.key = b""
        self.token = 0
        self._connection = connection
        self._name = name
        self._owns_lease = owns_lease

    async def release(self, *, timeout: float | None = None) -> None:
        if self._owns_lease:
            await self.lease.revoke(timeout=timeout)
        else:
            request = pb.ReleaseLockRequest(name=self._name, lease=self.lease.id, token=self.token)
            await self._connection.call(_RELEASE, request, timeout)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.release()

    async def _acquire(self, value: bytes, wait: float, timeout: float | None) -> Self:
        # All polls have one ID, so that a delayed one cannot join the queue again after a release. It has an identity
        # of its own, because it may stay in use for longer than the client's other IDs.
        request_id = kv_pb2.RequestId(client=os.urandom(16), sequence=1, first_unacked=1)
        request = pb.AcquireLockRequest(name=self._name, lease=self.lease.id, value=value, request_id=request_id)
        try:
            await self._await_turn(request, time.monotonic() + wait, timeout)
        except (Exception, asyncio.CancelledError) as error:
            in_doubt = isinstance(error, UnknownOutcomeError | asyncio.CancelledError)
            if self._owns_lease or self.token or in_doubt:
                await self._leave(request, timeout)
            raise
        return self

    async def _await_turn(self, request: pb.AcquireLockRequest, give_up: float, timeout: float | None) -> None:
        acquired = await self._poll(request, 0, timeout)
        while not acquired:
            if (remaining := give_up - time.monotonic()) <= 0:
                raise DeadlineExceededError(f"the lock {self._name!r} is still held by another lease")
            with contextlib.suppress(UnavailableError, DeadlineExceededError, UnknownOutcomeError):
                acquired = await self._poll(request, min(remaining, _LOCK_POLL), timeout)
            if not self.lease.alive:
                raise NotFoundError(f"lease {self.lease.id:016x} was lost while it waited for {self._name!r}")

    async def _poll(self, request: pb.AcquireLockRequest, hold: float, timeout: float | None) -> bool:
        request.wait_ms = math.ceil(hold * 1000)
        response = await self._connection.call(_ACQUIRE, request, hold + self._connection.budget(timeout), hold=hold)
        self.key, self.token = response.entry.key, response.entry.token
        return response.acquired

    async def _leave(self, request: pb.AcquireLockRequest, timeout: float | None) -> None:
        try:
            if not self._owns_lease and not self.token:
                # An unanswered request could join after the release. Completing it makes it a duplicate.
                await self._poll(request, 0, timeout)
            await self.release(timeout=timeout)
        except NotFoundError:
            pass
        except TroupeError as error:
            log.warning("lease %016x may stay in the queue of %r until it ends: %r", self.lease.id, self._name, error)
