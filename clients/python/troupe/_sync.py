"""The blocking client. Each method runs its asyncio counterpart on an event loop in a background thread."""

import contextlib
import copy
import functools
import inspect
import math
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator, Sequence
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar, cast

from ._actors import AsyncActor
from ._client import AsyncClient
from ._coordination import AsyncLease, AsyncLock, Claim
from ._credentials import FileName, Tls
from ._encoding import Data, Duration, to_seconds
from ._kv import AsyncWatch, Changes
from ._loop import check_thread, run
from ._management import ActorStatus, S
from ._paging import Items, Pages
from ._pubsub import AsyncListener, AsyncSubscription, Gap, Message
from ._state_pools import AsyncStatePool
from ._streams import AsyncFeed, AsyncService
from ._topics import AsyncTopic
from ._worker_pools import AsyncPool
from ._workflow_runs import AsyncWorkflowRun
from ._workflow_status import WorkflowStatus
from .errors import DeadlineExceededError, TroupeError, UnknownOutcomeError

A = TypeVar("A")
C = TypeVar("C", bound=Claim)
P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")

_DEFAULT_GRACE = 30.0


def _time_limit(aio: Any, arguments: dict[str, Any]) -> float:
    """The time that a call with these keyword arguments may take."""
    limit: float = aio._connection.budget(arguments.get("timeout")) + to_seconds(arguments.get("wait", 0), "wait")
    return limit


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
        limit = _time_limit(self.aio, kwargs)
        return wrap(run(method(self.aio, *args, **kwargs), limit))

    return call


def _feeding(
    method: Callable[Concatenate[A, P], Coroutine[Any, Any, AsyncFeed[T]]],
) -> Callable[Concatenate[_Facade[Any], P], "Feed[T]"]:
    return _wrapping(method, Feed)


def _iterating(
    method: Callable[Concatenate[A, P], AsyncIterator[T]], *, closing: bool = False
) -> Callable[Concatenate[_Facade[Any], P], Iterator[T]]:
    """`method` returns Items. With `closing`, leaving the loop waits for their cleanup, which otherwise runs later."""

    async def close(pages: Pages[T]) -> None:
        await pages.aclose()

    async def next_page(pages: Pages[T]) -> Iterable[T] | None:
        return await anext(pages, None)

    timed = "timeout" in inspect.signature(method).parameters

    @functools.wraps(method)
    def call(self: _Facade[Any], /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        pages = cast(Items[T], method(self.aio, *args, **kwargs)).pages
        limit = _time_limit(self.aio, kwargs) if timed else math.inf
        try:
            while (page := run(next_page(pages), limit)) is not None:
                yield from page
        except GeneratorExit:
            if closing:
                # The garbage collector may get here on the event loop's thread, or while the interpreter exits.
                with contextlib.suppress(RuntimeError, TroupeError):
                    run(close(pages), _time_limit(self.aio, {}))
            raise

    return call


class _Scoped(_Facade[A]):
    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        scope: Any = self.aio
        run(scope.__aexit__(), self._exit_time())

    def _exit_time(self) -> float:
        return _time_limit(self.aio, {})


class Service(_Scoped[AsyncService]):
    """See AsyncService."""

    def wait(self) -> None:
        """Returns when it has been stopped, or raises the error that ended it."""
        run(self.aio.wait())

    def stop(self, grace: Duration = _DEFAULT_GRACE) -> None:
        """First lets the running handlers finish, for up to `grace` seconds."""
        run(self.aio.stop(grace), to_seconds(grace, "grace"))

    def _exit_time(self) -> float:
        return _DEFAULT_GRACE


class Subscription(Service):
    """See AsyncSubscription."""

    aio: AsyncSubscription

    def drain(self, grace: Duration = _DEFAULT_GRACE) -> None:
        """Unsubscribes, and then handles all messages that have arrived, for up to `grace` seconds."""
        run(self.aio.drain(grace), to_seconds(grace, "grace"))


class Feed(_Scoped[AsyncFeed[T]]):
    """See AsyncFeed."""

    def receive(self, timeout: Duration | None = None) -> T | None:
        """Returns the next item, or None once the feed is closed. Raises TimeoutError if none comes in time."""
        timeout = to_seconds(timeout, "timeout")
        try:
            return run(self.aio.receive(timeout), math.inf if timeout is None else timeout, self.aio._put_back)
        except (DeadlineExceededError, UnknownOutcomeError) as error:
            if error is self.aio._service._error:
                raise
            raise TimeoutError(str(error)) from None

    def close(self) -> None:
        """Ends the feed, and drops the items that have not been received."""
        run(self.aio.close(), self._exit_time())

    def __iter__(self) -> Iterator[T]:
        while (item := self.receive()) is not None:
            yield item

    def _exit_time(self) -> float:
        return _time_limit(self.aio._service, {})


class Watch(Feed[Changes]):
    """See AsyncWatch."""

    aio: AsyncWatch

    @property
    def cursor(self) -> str:
        """Resumes a watch after all that `receive` has returned."""
        return self.aio.cursor


class Listener(Feed[Message | Gap]):
    """See AsyncListener."""

    aio: AsyncListener

    def drain(self) -> None:
        """Unsubscribes. The iterator ends after the messages that have arrived, which can still be acknowledged."""
        run(self.aio.drain(), self._exit_time())


class _Claim(_Scoped[C]):
    @property
    def alive(self) -> bool:
        """False once it has ended, or may soon because the cluster has not confirmed it in time."""
        return self.aio.alive

    def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Returns True when `alive` becomes false, or False after `timeout`."""
        check_thread()
        return self.aio._block_until_lost(timeout)


class Lease(_Claim[AsyncLease]):
    """See AsyncLease."""

    revoke = _blocking(AsyncLease.revoke)

    @property
    def id(self) -> int:
        """Pass this as the `lease` of a write to attach its key."""
        return self.aio.id


class Lock(_Claim[AsyncLock]):
    """See AsyncLock."""

    release = _blocking(AsyncLock.release)

    def __init__(self, aio: AsyncLock) -> None:
        super().__init__(aio)
        self.key, self.token, self.lease = aio.key, aio.token, Lease(aio.lease)


class Actor(_Facade[AsyncActor[S]]):
    """See AsyncActor."""

    ask = _blocking(AsyncActor.ask)
    tell = _blocking(AsyncActor.tell)
    delete = _blocking(AsyncActor.delete)
    dead_letters = _iterating(AsyncActor.dead_letters)
    replay_dead_letters = _blocking(AsyncActor.replay_dead_letters)

    def status(self, *, timeout: Duration | None = None) -> ActorStatus[S]:
        """A durable actor's committed state and unfinished work. It needs no turn and no worker."""
        limit = self.aio._connection.budget(timeout)
        return run(self.aio.status(timeout=limit), limit)

    def wait_idle(self, timeout: Duration | None = None) -> ActorStatus[S]:
        """Returns the status once the actor has no work left. See `AsyncActor.wait_idle`."""
        limit = self.aio._connection.budget(timeout)
        return run(self.aio.wait_idle(limit), limit)


class WorkflowRun(_Facade[AsyncWorkflowRun[S]]):
    """See AsyncWorkflowRun."""

    start = _blocking(AsyncWorkflowRun.start)
    signal = _blocking(AsyncWorkflowRun.signal)
    cancel = _blocking(AsyncWorkflowRun.cancel)
    retry = _blocking(AsyncWorkflowRun.retry)
    delete = _blocking(AsyncWorkflowRun.delete)

    def status(self, *, timeout: Duration | None = None) -> WorkflowStatus[S]:
        """The run's committed progress. It needs no worker. See `AsyncWorkflowRun.status`."""
        limit = self.aio._connection.budget(timeout)
        return run(self.aio.status(timeout=limit), limit)

    def result(self, timeout: Duration | None = None) -> S:
        """Waits for the run to finish, and returns its result or raises its error. See `AsyncWorkflowRun.result`."""
        limit = self.aio._connection.budget(timeout)
        return run(self.aio.result(limit), limit)


class Topic(_Facade[AsyncTopic]):
    """See AsyncTopic."""

    create = _blocking(AsyncTopic.create)
    update = _blocking(AsyncTopic.update)
    delete = _blocking(AsyncTopic.delete)
    describe = _blocking(AsyncTopic.describe)
    append = _blocking(AsyncTopic.append)
    append_all = _blocking(AsyncTopic.append_all)
    fetch = _blocking(AsyncTopic.fetch)
    commit = _blocking(AsyncTopic.commit)
    feed = _blocking(AsyncTopic.feed)
    delete_consumer = _blocking(AsyncTopic.delete_consumer)
    consume = _iterating(AsyncTopic.consume, closing=True)


class Pool(_Facade[AsyncPool]):
    """See AsyncPool."""

    submit = _blocking(AsyncPool.submit)
    submit_all = _blocking(AsyncPool.submit_all)
    serve = _wrapping(AsyncPool.serve, Service)


class StatePool(_Facade[AsyncStatePool]):
    """See AsyncStatePool."""

    create = _blocking(AsyncStatePool.create)
    set_quota = _blocking(AsyncStatePool.set_quota)
    delete = _blocking(AsyncStatePool.delete)
    get = _blocking(AsyncStatePool.get)
    keys = _iterating(AsyncStatePool.keys)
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
        timeout: Duration = 10.0,
        name: str = "",
        token_file: FileName | None = None,
        spread: bool = True,
        endpoints_only: bool = False,
    ) -> None:
        super().__init__(
            AsyncClient(
                endpoints,
                tls=tls,
                token=token,
                timeout=timeout,
                name=name,
                token_file=token_file,
                spread=spread,
                endpoints_only=endpoints_only,
            )
        )

    def __copy__(self) -> Self:
        return copy.deepcopy(self)

    def __exit__(self, *exception: object) -> None:
        try:
            # A signal may come after a service has started, but before its own `with` block is entered.
            if any(isinstance(each, SystemExit | KeyboardInterrupt) for each in exception):
                run(self.aio._connection.stop_services(), _DEFAULT_GRACE)
        finally:
            super().__exit__()

    close = _blocking(AsyncClient.close)
    get = _blocking(AsyncClient.get)
    get_many = _blocking(AsyncClient.get_many)
    batch_get = _blocking(AsyncClient.batch_get)
    batch_write = _blocking(AsyncClient.batch_write)
    set = _blocking(AsyncClient.set)
    delete = _blocking(AsyncClient.delete)
    delete_prefix = _blocking(AsyncClient.delete_prefix)
    increment = _blocking(AsyncClient.increment)
    set_ttl = _blocking(AsyncClient.set_ttl)
    list = _iterating(AsyncClient.list)
    scan = _iterating(AsyncClient.scan)
    txn = _blocking(AsyncClient.txn)
    watch = _wrapping(AsyncClient.watch, Watch)
    lease = _wrapping(AsyncClient.lease, Lease)
    observe = _feeding(AsyncClient.observe)
    list_runs = _iterating(AsyncClient.list_runs)
    list_actors = _iterating(AsyncClient.list_actors)
    dead_letters = _iterating(AsyncClient.dead_letters)
    replay_dead_letters = _blocking(AsyncClient.replay_dead_letters)
    host = _wrapping(AsyncClient.host, Service)
    publish = _blocking(AsyncClient.publish)
    publish_all = _blocking(AsyncClient.publish_all)
    publish_acked = _blocking(AsyncClient.publish_acked)
    subscribe = _wrapping(AsyncClient.subscribe, Subscription)
    listen = _wrapping(AsyncClient.listen, Listener)

    def lock(
        self,
        name: Data,
        *,
        wait: Duration = math.inf,
        ttl: Duration = 10.0,
        lease: Lease | None = None,
        value: Data = b"",
        timeout: Duration | None = None,
    ) -> Lock:
        """Waits for a lock, and returns it held. See `AsyncClient.lock`."""
        holder = lease.aio if isinstance(lease, Lease) else lease
        limit = _time_limit(self.aio, {"timeout": timeout, "wait": wait})
        return Lock(run(self.aio.lock(name, wait=wait, ttl=ttl, lease=holder, value=value, timeout=timeout), limit))

    def actor(self, type: str, id: str | None = None, *, state_type: type[S] | None = None) -> Actor[S]:
        """A handle for calls to an actor. See `AsyncClient.actor`."""
        return Actor(self.aio.actor(type, id, state_type=state_type))

    def workflow(self, name: str, id: str, *, result_type: type[S] | None = None) -> WorkflowRun[S]:
        """A handle for the run `id` of a workflow. See `AsyncClient.workflow`."""
        return WorkflowRun(self.aio.workflow(name, id, result_type=result_type))

    def topic(self, name: str) -> Topic:
        """A handle for the durable topic of this name. It makes no call."""
        return Topic(self.aio.topic(name))

    def pool(self, name: str) -> Pool:
        """A handle for the worker pool of this name. It makes no call."""
        return Pool(self.aio.pool(name))

    def state_pool(self, name: str) -> StatePool:
        """A handle for the state pool of this name. It makes no call."""
        return StatePool(self.aio.state_pool(name))
