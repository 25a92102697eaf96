"""A gRPC channel to one node, which carries bytes. This is the only module that uses gRPC."""

import asyncio
import contextlib
import functools
import logging
import os
import sys
import weakref
from collections.abc import Iterator
from typing import Any, NamedTuple

import grpc  # type: ignore[import-not-found, import-untyped, unused-ignore]

from . import _clock, _sockets
from ._fork import before_fork, keep_forever, on_fork
from ._hosts import static_target
from ._liveness import Liveness
from ._tunnel import Tunnel, host_and_port
from .errors import Code, FailedPreconditionError

Metadata = tuple[tuple[str, str], ...]
CLUSTER_HEADER = "troupe-cluster"
_REPLACES_HEADER = "troupe-replaces"

_OPTIONS: list[tuple[str, int | str]] = [
    ("grpc.max_receive_message_length", 16 << 20),
    ("grpc.enable_http_proxy", 0),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 1000),
    ("grpc.dns_min_time_between_resolutions_ms", 1000),
    # Despite its name, this limits a handshake. Behind a balancer, the next one may reach a node that is not frozen.
    ("grpc.min_reconnect_backoff_ms", 5000),
    # While bytes arrive, gRPC sends no keepalive ping.
    ("grpc.keepalive_time_ms", 1000),
    ("grpc.http2.max_pings_without_data", 0),
]
if tuple(map(int, grpc.__version__.split(".")[:2])) >= (1, 59):
    # These releases have one timeout for all pings. Those that measure the bandwidth wait behind large values, and
    # would exceed _FALLBACK_PING_TIMEOUT_MS on a slow link, so the window has a fixed size instead.
    _OPTIONS += [("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 4 << 20)]
# Detects a frozen node with neither the kernel's counts nor a tunnel, as in a sandbox that forbids listening.
_FALLBACK_PING_TIMEOUT_MS = 3000
_PROBE_TIMEOUT = 2.0
_HEALTH_CHECK = "/grpc.health.v1.Health/Check"


# gRPC shuts down with the last of these, even if it is closed. In the child of a fork, that would never end.
_objects: "weakref.WeakSet[object]" = weakref.WeakSet()
on_fork(lambda: keep_forever(*_objects))

# Debian 13's build of grpcio never returns from a fork in a process that uses it (grpc/grpc#31885).
FORK_HANGS: bool = grpc.__version__ == "1.51.1" and sys.version_info >= (3, 13)


def _explain_hang() -> None:
    if FORK_HANGS and _objects:
        logging.getLogger("troupe").error(
            "this build of grpcio hangs in a fork after a call; install grpcio from PyPI, or fork before the first call"
        )


before_fork(_explain_hang)


def _refuse_green_threads() -> None:
    """With its first channel, gRPC starts a thread that blocks. As a greenlet, that would stop the whole process."""
    if not _objects and (monkey := sys.modules.get("gevent.monkey")) and monkey.is_module_patched("threading"):
        raise FailedPreconditionError(
            "the client needs real threads, which gevent has replaced; "
            "do without its monkey patching, as with `gunicorn -k gthread`"
        )


class Pem(NamedTuple):
    ca: bytes | None
    key: bytes | None
    cert: bytes | None


class Cluster(NamedTuple):
    id: str
    # The ID of the cluster from which a finished restore or a recovery has made this one, or empty.
    replaces: str


class Reply(NamedTuple):
    message: bytes
    # That of the node. None after the first message of a stream.
    cluster: Cluster | None


def _cluster_in(metadata: Any) -> Cluster | None:
    # In some releases, gRPC's Metadata is a mapping whose `keys` gives pairs.
    values = dict(iter(metadata or ()))
    return Cluster(values[CLUSTER_HEADER], values.get(_REPLACES_HEADER, "")) if CLUSTER_HEADER in values else None


class StatusError(Exception):
    """The status of a failed call. `details` is a serialized google.rpc.Status, or empty."""

    def __init__(self, code: int, message: str, details: bytes = b"", cluster: Cluster | None = None) -> None:
        super().__init__(code, message, details, cluster)
        self.code, self.message, self.details, self.cluster = code, message, details, cluster


def _is_cancelling() -> bool:
    """In a frame that raises, a reference to the task would form a cycle with its error, and keep the connection."""
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


@contextlib.contextmanager
def _statuses() -> Iterator[None]:
    try:
        yield
    except grpc.aio.AioRpcError as error:
        trailers: Any = error.trailing_metadata() or ()
        details = next((value for name, value in trailers if name == "grpc-status-details-bin"), b"")
        raise StatusError(error.code().value[0], error.details() or "", details, _cluster_in(trailers)) from None
    except asyncio.CancelledError:
        # gRPC also raises this, in a task that nobody has cancelled, when the channel is closed.
        if _is_cancelling():
            raise
        raise StatusError(Code.CANCELLED, "the channel was closed") from None


@contextlib.contextmanager
def _without_fork_handlers() -> Iterator[None]:
    """gRPC reads this when it starts. Recent releases otherwise restart its threads in a child, which may abort it."""
    name = "GRPC_ENABLE_FORK_SUPPORT"
    if _objects or name in os.environ:
        yield
        return
    os.environ[name] = "0"
    try:
        yield
    finally:
        os.environ.pop(name, None)


class Call:
    """A streaming call."""

    def __init__(self, call: Any, liveness: Liveness) -> None:
        # None once it is cancelled.
        self._call = call
        self._liveness = liveness
        self._has_read = False
        _objects.add(self)

    async def read(self) -> Reply | None:
        """Returns None at the end."""
        if (call := self._call) is None:
            raise StatusError(Code.CANCELLED, "the channel was closed")
        with _statuses():
            response = await self._liveness.wait_for(call.read())
            if response is grpc.aio.EOF:
                return None
            headers = () if self._has_read else await call.initial_metadata()
        self._has_read = True
        return Reply(response, _cluster_in(headers))

    async def write(self, request: bytes | None) -> bool:
        """None ends the requests. Returns False if the call has ended; `read` then reports why."""
        if self._call is None:
            return False
        try:
            await (self._call.done_writing() if request is None else self._call.write(request))
        except (grpc.RpcError, grpc.aio.BaseError, asyncio.InvalidStateError):
            return False
        return True

    def cancel(self) -> None:
        # gRPC keeps the connection open for as long as a call's object exists, even after the channel is closed.
        call, self._call = self._call, None
        if call is not None:
            call.cancel()


class Channel:
    def __init__(self, endpoint: str, pem: Pem | None) -> None:
        _refuse_green_threads()
        self._tunnel: Tunnel | None = None
        host = endpoint.rpartition(":")[0]
        if not _sockets.SUPPORTED and (address := host_and_port(endpoint)):
            with contextlib.suppress(OSError, RuntimeError):
                self._tunnel, host = Tunnel(*address), address[0]
                # A program may drop a client without closing it, or use one while it exits.
                weakref.finalize(self, self._tunnel.close).atexit = False
        # Ends with the latest attempt to connect.
        self._connecting: asyncio.Future[None] | None = None
        # gRPC disconnects when its channel is dropped, so no cycle may keep that until the next garbage collection.
        this = weakref.ref(self)
        self._liveness = Liveness(lambda: (channel := this()) and channel._probe(), self._tunnel)
        ping_timeout = self._liveness.mark if self._liveness.sees_bytes else _FALLBACK_PING_TIMEOUT_MS
        target = endpoint
        options = [*_OPTIONS, ("grpc.keepalive_timeout_ms", ping_timeout), ("grpc.http2.ping_timeout_ms", ping_timeout)]
        if static := self._tunnel.target if self._tunnel else static_target(endpoint):
            name_option = "grpc.default_authority" if pem is None else "grpc.ssl_target_name_override"
            target, options = static, [*options, (name_option, host)]
        with _without_fork_handlers():
            self._channel: Any = (
                grpc.aio.insecure_channel(target, options)
                if pem is None
                else grpc.aio.secure_channel(target, grpc.ssl_channel_credentials(*pem), options)
            )
        # gRPC registers a method anew each time that it is asked for it.
        self._unary_method = functools.cache(self._channel.unary_unary)
        _objects.add(self)

    async def connect(self, timeout: float) -> bool:
        """Returns whether it had no connection."""
        if self._channel.get_state() == grpc.ChannelConnectivity.READY:
            return False
        deadline = _clock.now() + timeout
        if self._connecting and not self._connecting.done():
            # Otherwise each caller of a burst would make a call to connect, and the requests would wait behind those.
            await asyncio.wait([self._connecting], timeout=timeout)
            state = self._channel.get_state()
            if state == grpc.ChannelConnectivity.READY:
                return True
            if state == grpc.ChannelConnectivity.SHUTDOWN:
                raise StatusError(Code.CANCELLED, "the channel was closed")
        self._connecting = connecting = asyncio.get_running_loop().create_future()
        try:
            await self._await_connection(deadline - _clock.now())
        finally:
            connecting.set_result(None)
        return True

    async def _await_connection(self, timeout: float) -> None:
        try:
            # Unlike the channel's state, a call tells why the connection failed.
            await self.call(_HEALTH_CHECK, b"", timeout, ())
        except StatusError as error:
            if error.code == Code.UNAVAILABLE and self._tunnel and self._tunnel.failure:
                error = StatusError(error.code, self._tunnel.failure)
            if error.code == Code.CANCELLED or self._channel.get_state() != grpc.ChannelConnectivity.READY:
                raise error from None
        finally:
            self._liveness.note_reconnect()

    async def is_congested(self) -> bool:
        """Whether a stream's next message may be on its way, or queued behind others."""
        if self._liveness.is_quiet():
            return False
        if self._liveness.has_partial_message():
            return True
        probe = self._probe()
        return probe is not None and bool(await probe.code() == grpc.StatusCode.DEADLINE_EXCEEDED)

    async def is_transferring(self) -> bool:
        """Whether a large message is under way. Unlike `is_congested`, this does not wait for the node."""
        return self._liveness.has_partial_message()

    async def silence(self) -> float:
        """The time for which calls have waited while no byte has moved. It is 0 if the bytes cannot be counted."""
        return self._liveness.silence()

    def _probe(self) -> Any:
        """Starts a small call, which need not be awaited. Returns None without a connection."""
        if self._channel.get_state() != grpc.ChannelConnectivity.READY:
            return None
        return self._unary_method(_HEALTH_CHECK)(b"", timeout=_clock.grpc_timeout(_PROBE_TIMEOUT))

    async def call(self, path: str, request: bytes, timeout: float, metadata: Metadata) -> Reply:
        with _statuses():
            call = self._unary_method(path)(request, timeout=_clock.grpc_timeout(timeout), metadata=metadata)
            response: bytes = await self._liveness.wait_for(call)
            return Reply(response, _cluster_in(await call.initial_metadata()))

    def stream(self, path: str, request: bytes | None, metadata: Metadata) -> Call:
        """Without `request`, the call is duplex."""
        if request is None:
            return Call(self._channel.stream_stream(path)(metadata=metadata), self._liveness)
        return Call(self._channel.unary_stream(path)(request, metadata=metadata), self._liveness)

    async def close(self) -> None:
        await self._channel.close()
        if self._tunnel:
            self._tunnel.close()
