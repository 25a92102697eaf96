"""Following the holder of a lock."""

import asyncio
import dataclasses

from ._connection import Connection, Rpc
from ._encoding import Duration
from ._proto import coordination_pb2 as pb
from ._retry import pauses
from ._streams import AsyncFeed, Background, log
from .errors import DeadlineExceededError, OverloadedError, UnavailableError

_OBSERVE = Rpc("/troupe.kv.v1.LockService/Observe", pb.ObserveLockResponse)
_POLL = 10.0


@dataclasses.dataclass(frozen=True)
class Holder:
    """Who holds a lock. All fields are empty or 0 while it is free."""

    # As given to `lock`.
    value: bytes
    token: int
    key: bytes
    lease: int

    @property
    def free(self) -> bool:
        """Whether nobody holds the lock."""
        return not self.token


async def observe(connection: Connection, name: bytes, timeout: Duration | None) -> AsyncFeed[Holder]:
    feed: AsyncFeed[Holder] = AsyncFeed()
    request = pb.ObserveLockRequest(name=name)

    async def report(entry: pb.LockEntry) -> None:
        await feed._put(Holder(entry.value, entry.token, entry.key, entry.lease))
        request.known_token, request.wait_ms = entry.token, round(_POLL * 1000)

    async def follow() -> None:
        backoff = pauses(1)
        while True:
            try:
                response = await connection.call(_OBSERVE, request, _POLL + connection.budget(None), hold=_POLL)
            except (UnavailableError, DeadlineExceededError, OverloadedError) as error:
                log.info("the observer of %r tries again: %r", name, error)
                await asyncio.sleep(next(backoff))
                continue
            backoff = pauses(1)
            if response.holder.token != request.known_token:
                await report(response.holder)

    await report((await connection.call(_OBSERVE, request, timeout)).holder)
    return feed._fed_by(Background(connection, follow))
