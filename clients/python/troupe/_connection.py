"""Channels to the nodes, and unary calls with deadlines, retries and failover."""

import asyncio
import dataclasses
import math
import os
import time
from collections.abc import Coroutine, Sequence
from pathlib import Path
from typing import Any, Generic, TypeVar

import grpc  # type: ignore[import-not-found, import-untyped, unused-ignore]

from ._retry import Failure, RequestIds, Retry, classify, pauses
from ._tracing import trace, traceparent
from .errors import ClosedError, InvalidArgumentError, TroupeError, UnavailableError, UnknownOutcomeError

R = TypeVar("R")

_CHANNEL_OPTIONS = [
    ("grpc.max_receive_message_length", 16 << 20),
    ("grpc.enable_http_proxy", 0),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 1000),
    # Pings break the connection to a frozen node within 4 s, however long its calls are allowed to take.
    ("grpc.keepalive_time_ms", 1000),
    ("grpc.keepalive_timeout_ms", 3000),
    ("grpc.http2.ping_timeout_ms", 3000),
    ("grpc.http2.max_pings_without_data", 0),
]
_CONNECT_TIMEOUT = 2.0
# A node that is cut off from the others answers pings, but not calls. The limit grows with each round of attempts.
_ATTEMPT_TIMEOUT = 3.0
# The cluster remembers a request ID for this long.
_MAX_RETRY_TIME = 60.0


@dataclasses.dataclass(frozen=True)
class Tls:
    """Paths of PEM files. Without `ca`, gRPC's default roots apply; `cert` and `key` identify the client."""

    ca: str | os.PathLike[str] | None = None
    cert: str | os.PathLike[str] | None = None
    key: str | os.PathLike[str] | None = None


@dataclasses.dataclass(frozen=True)
class Rpc(Generic[R]):
    path: str
    response: type[R]
    retry: Retry = Retry.READ

    def bind(self, factory: Any) -> Any:
        """Applies one of a channel's factories, such as `unary_unary`."""
        response: Any = self.response
        return factory(self.path, lambda request: request.SerializeToString(), response.FromString)


def _credentials(tls: Tls | None, token: str | None) -> Any:
    if tls is None:
        if token:
            raise InvalidArgumentError("a token is only sent over TLS; pass tls=Tls(...) too")
        return None
    if (tls.cert is None) != (tls.key is None):
        raise InvalidArgumentError("a client certificate needs both `cert` and `key`")
    files = (None if path is None else Path(path).read_bytes() for path in (tls.ca, tls.key, tls.cert))
    return grpc.ssl_channel_credentials(*files)


class Connection:
    """Sends all calls to one node, and moves on to the next when that one fails."""

    def __init__(self, endpoints: Sequence[str], tls: Tls | None, token: str | None, timeout: float) -> None:
        if not endpoints or not all(endpoints):
            raise InvalidArgumentError("endpoints must be one or more HOST:PORT addresses")
        self.endpoints = list(endpoints)
        self.timeout = timeout
        self.metadata = (("authorization", f"Bearer {token.strip()}"),) if token else ()
        self.node = 0
        self._credentials = _credentials(tls, token)
        self._channels: dict[int, Any] = {}
        self._ids = RequestIds()
        self._tasks: set[asyncio.Task[None]] = set()
        self._closed = False

    def budget(self, timeout: float | None) -> float:
        return self.timeout if timeout is None else timeout

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Runs `work` until it ends or the connection is closed."""
        if self._closed:
            work.close()
        self.check_open()
        # Background work outlives the trace of the call that started it.
        with trace(None):
            task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def check_open(self) -> None:
        if self._closed:
            raise ClosedError("the client is closed")

    async def close(self) -> None:
        self._closed = True
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        while self._channels:
            await self._channels.popitem()[1].close()

    def avoid(self, node: int) -> None:
        if self.node == node:
            self.node = (node + 1) % len(self.endpoints)

    async def channel(self, node: int, remaining: float) -> Any:
        """Returns a connected channel, or raises UnavailableError: then it is certain that nothing was sent."""
        self.check_open()
        endpoint = self.endpoints[node]
        if node not in self._channels:
            self._channels[node] = (
                grpc.aio.insecure_channel(endpoint, _CHANNEL_OPTIONS)
                if self._credentials is None
                else grpc.aio.secure_channel(endpoint, self._credentials, _CHANNEL_OPTIONS)
            )
        channel = self._channels[node]
        if channel.get_state() != grpc.ChannelConnectivity.READY:
            # Unlike the channel's state, a call tells why the connection failed.
            probe = channel.unary_unary("/grpc.health.v1.Health/Check")
            try:
                await probe(b"", timeout=min(_CONNECT_TIMEOUT, remaining / len(self.endpoints)))
            except grpc.aio.AioRpcError as error:
                self.check_open()
                if channel.get_state() != grpc.ChannelConnectivity.READY:
                    cause = f"no node answers at {', '.join(self.endpoints)} ({endpoint}: {error.details()})"
                    raise UnavailableError(cause) from None
        return channel

    async def write(self, rpc: Rpc[R], request: Any, timeout: float | None, *, hold: float = 0) -> R:
        """Calls with a new request ID."""
        with self._ids.assign(request.request_id):
            return await self.call(rpc, request, timeout, hold=hold)

    async def call(self, rpc: Rpc[R], request: Any, timeout: float | None, *, hold: float = 0) -> R:
        """`hold` is the time that a healthy node may take on purpose before it answers."""
        budget = self.budget(timeout)
        if not 0 < budget < math.inf:
            raise InvalidArgumentError(f"the timeout must be a positive number of seconds, not {budget}")
        if hasattr(request, "request_id"):
            budget = min(budget, _MAX_RETRY_TIME)
        deadline = time.monotonic() + budget
        # The monotonic clock stands still while the machine is suspended, but the cluster's does not.
        id_expires = time.time() + _MAX_RETRY_TIME if hasattr(request, "request_id") else math.inf
        # A node that gives up answers shortly before the deadline. A retry would only replace its error by a timeout.
        last_start = deadline - min(budget / 5, 0.5)
        doubt: TroupeError | None = None
        failure: Failure | None = None
        node = self.node
        for attempt, pause in enumerate(pauses(len(self.endpoints))):
            limit = hold + _ATTEMPT_TIMEOUT * (1 + attempt // len(self.endpoints))
            result = await self._attempt(node, rpc, request, deadline, limit, id_expires if doubt else math.inf)
            if not isinstance(result, Failure):
                return result
            # What a node has answered, such as a lost quorum, says more than another node's refused connection.
            if result.connected or failure is None or not failure.connected:
                failure = result
            not_durable = rpc.retry is Retry.ACTOR and request.retry and result.error.reason == "CONNECTION_LOST"
            if result.in_doubt and rpc.retry is not Retry.READ:
                doubt = doubt or result.error
                if rpc.retry is Retry.ACTOR:
                    request.retry = True
            if not result.transient:
                break
            self.avoid(node)
            node = (node + 1) % len(self.endpoints)
            if not_durable or (doubt and rpc.retry is Retry.NEVER) or time.monotonic() >= last_start:
                break
            await asyncio.sleep(min(pause, last_start - time.monotonic()))
        assert failure is not None
        if doubt and (failure.in_doubt or failure.refused):
            last = "" if doubt is failure.error else f"; the last attempt failed too: {failure.error}"
            raise UnknownOutcomeError(f"the call may have taken effect: {doubt}{last}", reason=doubt.reason)
        if failure.in_doubt and type(failure.error) is TroupeError:
            raise UnavailableError(str(failure.error), reason=failure.error.reason)
        raise failure.error

    async def _attempt(
        self, node: int, rpc: Rpc[R], request: Any, deadline: float, limit: float, send_before: float
    ) -> R | Failure:
        """`send_before` is a time of the wall clock, and `deadline` one of the monotonic clock."""
        sent = False
        try:
            channel = await self.channel(node, deadline - time.monotonic())
            self.check_open()
            if time.time() > send_before:
                late = UnavailableError("the cluster may have forgotten the request ID, so a retry is not safe")
                return Failure(late, transient=False)
            timeout = min(limit, deadline - time.monotonic())
            # Not in Call.traceparent, which would put the actor's spans beside the RPC's instead of below it.
            metadata = (*self.metadata, ("traceparent", parent)) if (parent := traceparent()) else self.metadata
            sent = True
            response: R = await rpc.bind(channel.unary_unary)(request, timeout=timeout, metadata=metadata)
            return response
        except UnavailableError as error:
            return Failure(error, transient=True, connected=False)
        except ClosedError as error:
            return Failure(error, transient=False)
        except grpc.aio.AioRpcError as error:
            return classify(error)
        except asyncio.CancelledError:
            # gRPC also raises this, in a task that nobody has cancelled, when the channel is closed.
            task = asyncio.current_task()
            if not self._closed or (task and task.cancelling()):
                raise
            return Failure(ClosedError("the client was closed during the call"), transient=False, in_doubt=sent)
