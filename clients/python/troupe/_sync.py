"""The blocking client. Each method runs its asyncio counterpart on an event loop in a background thread."""

import asyncio
import functools
import math
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar

from ._actors import AsyncActor
from ._client import AsyncClient
from ._connection import Tls
from ._coordination import AsyncLease, AsyncLock
from ._encoding import Data
from ._state_pools import AsyncStatePool
from ._streams import AsyncFeed, AsyncService
from ._topics import AsyncTopic
from ._worker_pools import AsyncPool

A = TypeVar("A")
P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")

_loop_lock = threading.Lock()


@functools.cache
def _start_loop() -> tuple[asyncio.AbstractEventLoop, threading.Thread]:
    """All clients share one loop, because the loops of a process compete for gRPC's events."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, name="troupe", daemon=True)
    thread.start()
    return loop, thread


def _run(work: Coroutine[Any, Any, R]) -> R:
    with _loop_lock:
        loop, thread = _start_loop()
    if threading.current_thread() is thread:
        work.close()
        raise RuntimeError("an async handler cannot use the blocking Client; use a plain function or `client.aio`")
    future = asyncio.run_coroutine_threadsafe(work, loop)
    try:
        return future.result()
    finally:
        # After a KeyboardInterrupt, the call is still running.
        future.cancel()


class _Facade(Generic[A]):
    def __init__(self, aio: A) -> None:
        # The asyncio object, which `async` handlers may use.
        self.aio = aio


def _blocking(
    method: Callable[Concatenate[A, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[_Facade[Any], P], R]:
    return _wrapping(method, lambda result: result)


def _wrapping(
    method: Callable[Concatenate[A, P], Coroutine[Any, Any, R]], wrap: Callable[[R], T]
) -> Callable[Concatenate[_Facade[Any], P], T]:
    @functools.wraps(method)
    def call(self: _Facade[Any], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return wrap(_run(method(self.aio, *args, **kwargs)))

    return call


def _feeding(
    method: Callable[Concatenate[A, P], Coroutine[Any, Any, AsyncFeed[T]]],
) -> Callable[Concatenate[_Facade[Any], P], "Feed[T]"]:
    return _wrapping(method, Feed)


def _iterating(
    method: Callable[Concatenate[A, P], AsyncIterator[T]],
) -> Callable[Concatenate[_Facade[Any], P], Iterator[T]]:
    async def step(items: AsyncIterator[T]) -> T | None:
        return await anext(items, None)

    @functools.wraps(method)
    def call(self: _Facade[Any], /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        items = method(self.aio, *args, **kwargs)
        while (item := _run(step(items))) is not None:
            yield item

    return call


class _Scoped(_Facade[A]):
    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        scope: Any = self.aio
        _run(scope.__aexit__())


class Service(_Scoped[AsyncService]):
    """See AsyncService."""

    wait = _blocking(AsyncService.wait)
    stop = _blocking(AsyncService.stop)


class Feed(_Scoped[AsyncFeed[T]]):
    """See AsyncFeed."""

    def receive(self, timeout: float | None = None) -> T | None:
        return _run(self.aio.receive(timeout))

    def close(self) -> None:
        _run(self.aio.close())

    def __iter__(self) -> Iterator[T]:
        while (item := self.receive()) is not None:
            yield item


class Lease(_Scoped[AsyncLease]):
    """See AsyncLease."""

    revoke = _blocking(AsyncLease.revoke)
    wait_lost = _blocking(AsyncLease.wait_lost)

    @property
    def id(self) -> int:
        return self.aio.id

    @property
    def alive(self) -> bool:
        return self.aio.alive


class Lock(_Scoped[AsyncLock]):
    """See AsyncLock."""

    release = _blocking(AsyncLock.release)

    def __init__(self, aio: AsyncLock) -> None:
        super().__init__(aio)
        self.key, self.token, self.lease = aio.key, aio.token, Lease(aio.lease)


class Actor(_Facade[AsyncActor]):
    """See AsyncActor."""

    ask = _blocking(AsyncActor.ask)
    tell = _blocking(AsyncActor.tell)


class Topic(_Facade[AsyncTopic]):
    """See AsyncTopic."""

    create = _blocking(AsyncTopic.create)
    delete = _blocking(AsyncTopic.delete)
    describe = _blocking(AsyncTopic.describe)
    append = _blocking(AsyncTopic.append)
    append_all = _blocking(AsyncTopic.append_all)
    fetch = _blocking(AsyncTopic.fetch)
    commit = _blocking(AsyncTopic.commit)
    delete_consumer = _blocking(AsyncTopic.delete_consumer)
    consume = _iterating(AsyncTopic.consume)


class Pool(_Facade[AsyncPool]):
    """See AsyncPool."""

    submit = _blocking(AsyncPool.submit)
    submit_all = _blocking(AsyncPool.submit_all)
    serve = _wrapping(AsyncPool.serve, Service)


class StatePool(_Facade[AsyncStatePool]):
    """See AsyncStatePool."""

    create = _blocking(AsyncStatePool.create)
    delete = _blocking(AsyncStatePool.delete)
    get = _blocking(AsyncStatePool.get)
    update = _blocking(AsyncStatePool.update)
    watch = _feeding(AsyncStatePool.watch)


class Client(_Scoped[AsyncClient]):
    """The blocking form of AsyncClient. Any number of threads may share it."""

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        tls: Tls | None = None,
        token: str | None = None,
        timeout: float = 10.0,
        name: str = "",
    ) -> None:
        super().__init__(AsyncClient(endpoints, tls=tls, token=token, timeout=timeout, name=name))

    close = _blocking(AsyncClient.close)
    get = _blocking(AsyncClient.get)
    set = _blocking(AsyncClient.set)
    delete = _blocking(AsyncClient.delete)
    increment = _blocking(AsyncClient.increment)
    set_ttl = _blocking(AsyncClient.set_ttl)
    list = _iterating(AsyncClient.list)
    txn = _blocking(AsyncClient.txn)
    watch = _feeding(AsyncClient.watch)
    lease = _wrapping(AsyncClient.lease, Lease)
    host = _wrapping(AsyncClient.host, Service)
    publish = _blocking(AsyncClient.publish)
    publish_acked = _blocking(AsyncClient.publish_acked)
    subscribe = _wrapping(AsyncClient.subscribe, Service)
    listen = _feeding(AsyncClient.listen)

    def lock(
        self,
        name: Data,
        *,
        wait: float = math.inf,
        ttl: float = 10.0,
        lease: Lease | None = None,
        value: Data = b"",
        timeout: float | None = None,
    ) -> Lock:
        holder = lease.aio if lease else None
        return Lock(_run(self.aio.lock(name, wait=wait, ttl=ttl, lease=holder, value=value, timeout=timeout)))

    def actor(self, type: str, id: str | None = None) -> Actor:
        return Actor(self.aio.actor(type, id))

    def topic(self, name: str) -> Topic:
        return Topic(self.aio.topic(name))

    def pool(self, name: str) -> Pool:
        return Pool(self.aio.pool(name))

    def state_pool(self, name: str) -> StatePool:
        return StatePool(self.aio.state_pool(name))
