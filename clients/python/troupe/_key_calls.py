"""Sends a key request in a session: once to the leader of its shard, and then to the endpoints like any other call.

No call waits for a leader's session to open, so an advertised address that leads nowhere delays nothing.
"""

import asyncio
import dataclasses
import functools
from collections.abc import Callable
from typing import Any, TypeVar

from . import _clock
from ._binding import BoundChannel
from ._connection import Attempts, Check, Connection, Rpc
from ._encoding import Duration
from ._fork import Owner
from ._request_ids import WriteId
from ._retry import UNANSWERED, Failure
from ._routes import Routes
from ._session import Session, StreamedCall
from ._session_keeper import SessionKeeper
from ._tracing import is_sampled
from .errors import UnavailableError

R = TypeVar("R")

# A larger request is a unary call, because it would hold up the calls behind it in a stream.
_MAX_STREAMED_BYTES = 64 << 10
# A leader that sends nothing for this long may be frozen or cut off, so its calls also go to the endpoints.
_LEADER_PATIENCE = 0.5


@dataclasses.dataclass(frozen=True)
class KeyRpc(Rpc[R]):
    # The name of its field in a session's calls and answers.
    kind: str = dataclasses.field(kw_only=True)


class KeyCalls:
    def __init__(self, connection: Connection, endpoints_only: bool) -> None:
        self._connection = connection
        self._endpoints_only = endpoints_only
        self._start_over()

    def __reduce__(self) -> tuple[Any, ...]:
        return KeyCalls, (self._connection, self._endpoints_only)

    def __del__(self) -> None:
        """The sessions' tasks do not refer to this object. Ending them lets a dropped client's connection go too."""
        if self._owner.here:
            for keeper in self._endpoints:
                self._connection.call_soon(keeper.close)
            self._connection.call_soon(self._routes.close)

    def _start_over(self) -> None:
        connection = self._connection
        self._owner = Owner()
        self._routes = Routes(connection, self._endpoints_only)
        # Calls that are held up at a leader turn to these sessions. Those that are held up here become unary.
        self._endpoints = [
            SessionKeeper(
                connection,
                address,
                functools.partial(connection.borrow, node),
                self._routes.update,
                ends_if_blocked=True,
            )
            for node, address in enumerate(connection.endpoints)
        ]

    async def write(
        self,
        rpc: KeyRpc[R],
        key: bytes,
        request: Any,
        timeout: Duration | None,
        check: Check[R] | None = None,
        on_renewal: Callable[[], None] | None = None,
        value_size: int = 0,
    ) -> R:
        """Calls with a new request ID, which all attempts share unless a node refuses it."""
        with self._connection.request_ids.assign(request.request_id, on_renewal) as write_id:
            return await self.call(rpc, key, request, timeout, check, write_id, value_size)

    async def call(
        self,
        rpc: KeyRpc[R],
        key: bytes,
        request: Any,
        timeout: Duration | None,
        check: Check[R] | None = None,
        write_id: WriteId | None = None,
        value_size: int = 0,
    ) -> R:
        connection = self._connection
        # The calls in a session cannot have trace contexts of their own.
        if is_sampled():
            return await connection.call(rpc, request, timeout, check=check, write_id=write_id)
        attempts = Attempts(rpc, request, connection.budget(timeout), check, write_id)
        connection.check_open()
        if not self._owner.here:
            # The sessions stay with the parent of a fork.
            self._start_over()
        leader = self._routes.leader_of(key)
        # Protobuf measures a request by encoding it, which would copy a large value once more.
        if value_size > _MAX_STREAMED_BYTES or request.ByteSize() > _MAX_STREAMED_BYTES:
            return attempts.conclude(await connection.retry(attempts, first=self._endpoint_of(leader)))
        if leader and leader.address != connection.endpoints[connection.node] and (session := leader.session()):
            return attempts.conclude(await self._try_leader_first(leader, session, rpc.kind, attempts))
        return attempts.conclude(await self._try_endpoints(rpc.kind, attempts))

    def _endpoint_of(self, leader: SessionKeeper | None) -> int | None:
        """Any other node would have to pass a large request on. An open session shows that the leader answers."""
        endpoints = self._connection.endpoints
        return endpoints.index(leader.address) if leader and leader.is_open and leader.address in endpoints else None

    async def _try_leader_first(
        self, leader: SessionKeeper, session: Session, kind: str, attempts: Attempts[R]
    ) -> R | Failure:
        with session.start(kind, attempts.request, attempts.deadline, attempts.id_expires) as call:
            if await self._stalls(leader, session, call, min(_LEADER_PATIENCE, attempts.budget / 3)):
                return await self._hedge(call, attempts)
        outcome: R | Failure = call.outcome
        # An error that the node has answered may concern only one shard, so only a broken stream counts against it.
        if isinstance(outcome, Failure) and session.is_closed:
            leader.suspend()
        result = attempts.record(outcome)
        if isinstance(result, Failure) and result.transient and _clock.now() < attempts.last_start:
            return await self._try_endpoints(kind, attempts)
        return result

    async def _stalls(self, leader: SessionKeeper, session: Session, call: StreamedCall, patience: float) -> bool:
        """Waits for the call to end, or returns True once the endpoints should get it too. Suspends a silent leader."""
        since = _clock.now()
        while not await call.wait(since + patience):
            has_responded = leader.last_response > since
            if not has_responded and not await session.is_transferring():
                leader.suspend()
                return True
            # A large or slow get may hold up the calls behind it. The oldest get stays, because it is probably the
            # cause, and a large value should not be downloaded twice.
            if session.last_response <= since and session.has_get_before(call):
                return True
            # A call that a busy leader has not answered is still left some time at the endpoints.
            if call.deadline - _clock.now() < 2 * patience:
                return True
            # Only the deadline can end the wait while answers keep coming. In a burst, polling would cost much.
            if session.last_response > since:
                await session.wait_while_responding(call, call.deadline - 2 * patience, _LEADER_PATIENCE)
            since = leader.last_response if has_responded else _clock.now()
        return False

    async def _hedge(self, call: StreamedCall, attempts: Attempts[R]) -> R | Failure:
        """The call stays open at the leader: it may be waiting for a locked key, and then keeps its place in line."""

        async def await_leader() -> R | Failure:
            return attempts.record(await call.finish())

        attempts.hedged = True
        rivals = [asyncio.create_task(await_leader()), asyncio.create_task(self._try_endpoints(call.kind, attempts))]
        try:
            for finished in asyncio.as_completed(rivals):
                result = await finished
                # A refusal says nothing about the other attempt, which may still take effect.
                if not isinstance(result, Failure) or not (result.transient or result.refused):
                    break
            return result
        finally:
            for rival in rivals:
                rival.cancel()

    async def _try_endpoints(self, kind: str, attempts: Attempts[R]) -> R | Failure:
        async def send(node: int, channel: BoundChannel) -> R | Failure | None:
            keeper = self._endpoints[node]
            session = keeper.session()
            if session is None:
                # Beside a large message each round trip is slow, and waiting for a handshake would add one.
                if await channel.is_transferring():
                    return None
                failure = await keeper.await_opening(attempts.deadline - _clock.now())
                if failure and failure.code in UNANSWERED:
                    return Failure(UnavailableError(failure.message), transient=True)
                session = keeper.session()
            # Something has turned the stream away. A unary call either works, or gets the error that applies to it.
            if session is None:
                return None
            with session.start(kind, attempts.request, attempts.deadline, attempts.id_expires) as call:
                outcome: R | Failure = await call.finish()
            if session.was_blocked and isinstance(outcome, Failure) and outcome.transient:
                # Another session could be blocked by the same value, whereas HTTP/2 interleaves unary calls.
                attempts.record(outcome)
                return None
            return outcome

        return await self._connection.retry(attempts, stream=send)
