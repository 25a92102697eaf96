"""The stream of a scan, and when it may be resumed."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator

from . import _clock
from ._connection import Connection, Rpc
from ._encoding import Duration, to_millis
from ._fork import Owner
from ._proto import kv_pb2
from ._retry import pauses
from ._streams import REOPEN_AFTER, Stream
from ._tracing import with_traceparent
from .errors import AbortedError, Code, TroupeError

_SCAN = Rpc("/troupe.kv.v1.KvService/Scan", kv_pb2.ScanResponse)
_MAX_MESSAGE_TIMEOUT = 30.0
_SLOW_READER = "; a busy node ends a scan that is left unread for 30 s"


async def scan_responses(
    connection: Connection, request: kv_pb2.ScanRequest, timeout: Duration | None
) -> AsyncGenerator[kv_pb2.ScanResponse, None]:
    """Resumes after the last key when a stream breaks. `timeout` applies to each wait for entries, with its retries."""
    budget, owner = connection.budget(timeout), Owner()
    # A node that is cut off from the others must leave time for another.
    request.message_timeout_ms = to_millis(min(budget / 2, _MAX_MESSAGE_TIMEOUT))
    deadline, backoff = _clock.now() + budget, pauses(len(connection.endpoints))
    while True:
        node, version = connection.node, connection.credentials.version
        try:
            async with _open(connection, node, request, deadline, owner) as stream:
                while (response := await stream.read(deadline - _clock.now())) is not None:
                    yield response
                    owner.check()
                    if response.entries:
                        request.after = response.entries[-1].key
                        deadline, backoff = _clock.now() + budget, pauses(len(connection.endpoints))
            return
        except TroupeError as error:
            owner.check()
            connection.check_open()
            if error.code in REOPEN_AFTER:
                connection.avoid(node)
            elif not connection.has_new_credentials(error, version):
                raise
            if request.snapshot and request.after:
                hint = _SLOW_READER if error.code == Code.CANCELLED else ""
                raise AbortedError(
                    f"the scan has lost its snapshot ({error}); discard its entries, and scan again{hint}"
                ) from None
            pause = next(backoff)
            # A later attempt would only replace this error by a timeout.
            if _clock.now() + pause >= deadline - min(budget / 5, 0.5):
                raise
        await asyncio.sleep(pause)


@contextlib.asynccontextmanager
async def _open(
    connection: Connection, node: int, request: kv_pb2.ScanRequest, deadline: float, owner: Owner
) -> AsyncIterator[Stream[kv_pb2.ScanResponse]]:
    link = await connection.channel(node, deadline - _clock.now())
    stream = None
    try:
        stream = Stream(link.channel, _SCAN, request, with_traceparent(connection.credentials.metadata))
        yield stream
    finally:
        if owner.here:
            if stream:
                stream.close()
            connection.release(link)
