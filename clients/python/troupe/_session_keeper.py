"""Opens the sessions with one node in the background, and replaces one that has ended, is slow or is out of date."""

import asyncio
import contextlib
import functools
import logging
import math
from collections.abc import Callable

from . import _clock
from ._binding import BoundChannel
from ._channel import StatusError
from ._connection import Connection
from ._proto import kv_pb2
from ._session import Session
from .errors import Code, TroupeError

log = logging.getLogger("troupe")

_OPENING_TIME = 2.0
# That time is counted in ticks, so that a blocked event loop or a paused process does not blame the node.
_OPENING_TICKS = 8
_FIRST_PAUSE = 1.0
_MAX_PAUSE = 10.0
# With so many sessions at one node, the newest keeps taking calls even if it is slow.
_MAX_SESSIONS = 8
_NO_ANSWER = "the node does not answer on the stream"


def _is_expected(expected: kv_pb2.Routes.Identity, actual: kv_pb2.Routes.Identity) -> bool:
    """The node that advertises an address may not know the process ID there."""
    same_node = bool(expected.node_id) and expected.node_id == actual.node_id
    return same_node and expected.process_id in ("", actual.process_id)


class SessionKeeper:
    """`connect` provides the channel for the lifetime of one session. `on_routes` gets the routes that arrive.

    With `ends_if_blocked`, a session ends when a large value holds up its other answers.
    """

    def __init__(
        self,
        connection: Connection,
        address: str,
        connect: Callable[[], contextlib.AbstractAsyncContextManager[BoundChannel]],
        on_routes: Callable[["SessionKeeper", kv_pb2.Routes], None],
        *,
        ends_if_blocked: bool = False,
    ) -> None:
        self.address = address
        # Who must answer at an address that is not an endpoint. It may lead to another cluster, as behind a tunnel.
        self.expected: kv_pb2.Routes.Identity | None = None
        self._connection = connection
        self._connect = connect
        self._on_routes = on_routes
        self._ends_if_blocked = ends_if_blocked
        # The session for new calls, and all open ones. The others only finish their calls.
        self._session: Session | None = None
        self._sessions: set[Session] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        # The version of the credentials, and the ID of the cluster, for which the session was opened.
        self._opened_for = (0, "")
        # Exists while a session is being opened. Its result is None, or the reason for the failure.
        self._opening: asyncio.Future[StatusError | None] | None = None
        # 0 unless the last opening has failed.
        self._pause = 0.0
        self._next_opening = 0.0

    @property
    def is_open(self) -> bool:
        return self._session is not None and self._session.takes_calls

    @property
    def last_response(self) -> float:
        """The time of the node's latest response in any open session, by the monotonic clock."""
        return max((session.last_response for session in self._sessions), default=-math.inf)

    def session(self) -> Session | None:
        """Never waits. If no session is ready, it starts to open one when that is due."""
        credentials = self._connection.credentials
        credentials.refresh()
        if self._opened_for != (credentials.version, self._connection.binding.id):
            self.retire()
        if (session := self._session) and session.takes_calls:
            # A node may run only a few of a session's reads at a time, so new calls could have to wait for slow ones.
            if not session.has_slow_call() or len(self._sessions) >= _MAX_SESSIONS:
                return session
            self.retire()
        if self._opening is None and _clock.now() >= self._next_opening:
            opening = asyncio.get_running_loop().create_future()
            task = self._connection.spawn(self._keep(opening))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
            task.add_done_callback(lambda _: self._end_opening(opening, StatusError(Code.CANCELLED, "it was closed")))
            self._opening = opening
        return None

    async def await_opening(self, timeout: float) -> StatusError | None:
        """Returns why it has failed. After a failure, calls do not wait for the next opening, which may fail too."""
        if self._opening is None or self._pause:
            return None
        opening = self._opening
        await asyncio.wait([opening], timeout=timeout)
        return opening.result() if opening.done() else StatusError(Code.DEADLINE_EXCEEDED, _NO_ANSWER)

    def retire(self) -> None:
        """Lets the calls in the session finish, and leaves later ones to a new session."""
        if self._session:
            self._session.retire()
            self._session = None

    def close(self) -> None:
        """Ends its sessions without waiting for their calls."""
        for task in self._tasks:
            task.cancel()

    def suspend(self) -> None:
        """The node gets no calls for a while, and then only after a new handshake."""
        if self._session:
            self.retire()
            self._next_opening = _clock.now() + _FIRST_PAUSE

    async def _keep(self, opening: asyncio.Future[StatusError | None]) -> None:
        """Lasts as long as one session."""
        try:
            async with self._connect() as channel:
                await self._serve(channel, opening)
        except (StatusError, TroupeError) as error:
            status = error if isinstance(error, StatusError) else StatusError(error.code, str(error))
            self._end_opening(opening, status)

    async def _serve(self, channel: BoundChannel, opening: asyncio.Future[StatusError | None]) -> None:
        credentials, binding = self._connection.credentials, self._connection.binding
        version, cluster = credentials.version, binding.id
        session, reason = Session(channel, credentials.metadata), "the stream was closed"
        try:
            routes = await self._handshake(session)
            self._session, self._opened_for = session, (version, cluster or binding.last_answer(self.address))
            self._sessions.add(session)
            self._end_opening(opening, None)
            self._on_routes(self, routes)
            await session.run(functools.partial(self._on_routes, self), self._ends_if_blocked)
        except StatusError as status:
            reason = f"the stream to {self.address} failed: {status.message}"
            raise StatusError(status.code, reason) from None
        finally:
            self._sessions.discard(session)
            await session.close(reason)

    async def _handshake(self, session: Session) -> kv_pb2.Routes:
        """A stream stays on its connection, so the identity that is checked here holds for all its calls."""
        handshake = asyncio.create_task(session.handshake())
        try:
            for _ in range(_OPENING_TICKS):
                await asyncio.wait([handshake], timeout=_OPENING_TIME / _OPENING_TICKS)
                if handshake.done():
                    break
            else:
                raise StatusError(Code.DEADLINE_EXCEEDED, _NO_ANSWER)
        finally:
            handshake.cancel()
        routes = handshake.result()
        if self.expected is not None and not _is_expected(self.expected, routes.sender):
            raise StatusError(Code.UNAVAILABLE, "not confirmed as a node of this cluster")
        return routes

    def _end_opening(self, opening: asyncio.Future[StatusError | None], failure: StatusError | None) -> None:
        if opening.done():
            return
        opening.set_result(failure)
        self._opening = None
        self._pause = min(max(2 * self._pause, _FIRST_PAUSE), _MAX_PAUSE) if failure else 0.0
        self._next_opening = _clock.now() + self._pause
        if failure:
            log.debug("no stream for key requests to %s: %s", self.address, failure.message)
