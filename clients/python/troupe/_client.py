"""The asyncio client."""

import asyncio
import copy
import math
import os
import uuid
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from typing import Any, Self

from . import _coordination, _elections, _host, _management, _pubsub, _workflow_status
from ._actors import AsyncActor
from ._appender import Appender
from ._connection import Connection
from ._coordination import AsyncLease, AsyncLock
from ._credentials import Credentials, FileName, Tls
from ._elections import Holder
from ._encoding import Data, Duration, to_bytes, to_millis, to_seconds
from ._kv import KeyValue
from ._management import DeadLetter, Replayed, S
from ._proto import pubsub_pb2
from ._pubsub import AsyncListener, AsyncSubscription, Gap, Message, Receipt
from ._run_messages import run_name
from ._state_pools import AsyncStatePool
from ._streams import AsyncFeed, AsyncService
from ._topics import AsyncTopic
from ._worker import Worker
from ._worker_pools import AsyncPool
from ._workflow_runs import AsyncWorkflowRun
from ._workflow_status import RunSummary, Status
from .errors import InvalidArgumentError


class AsyncClient(KeyValue):
    """A client of one cluster, for use in one event loop. It connects when it is first used.

    `endpoints` are HOST:PORT addresses, as a list or joined by commas. It starts at a random one, or with
    `spread=False` at the first. Without endpoints, it uses $TROUPE_ENDPOINT, or else 127.0.0.1:7101, and the CLI's
    variables for TLS and tokens. With endpoints, it reads only $TROUPE_TLS_CA, unless it is given `tls`. `timeout` is
    the default for each call, including its retries. `name` is the address for direct messages, and appears in
    listings. A duration is a number of seconds or a timedelta.

    Key requests go to the leader of their shard, at the address that it advertises. With `endpoints_only`, the client
    connects only to its endpoints. Without endpoints, $TROUPE_ENDPOINTS_ONLY can set that too.

    A pickled or copied client is a new client with the same settings.
    """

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
        if endpoints is None:
            endpoints = os.environ.get("TROUPE_ENDPOINT") or "127.0.0.1:7101"
            endpoints_only = endpoints_only or os.environ.get("TROUPE_ENDPOINTS_ONLY") in ("true", "1")
            credentials = Credentials.from_environment(tls, token, token_file)
        else:
            credentials = Credentials.for_given_endpoints(tls, token, token_file)
        super().__init__(Connection(endpoints, credentials, to_seconds(timeout, "timeout"), spread), endpoints_only)
        self._name = name
        self._publisher = _pubsub.Publisher(self._connection)
        self._appender = Appender(self._connection)

    def __copy__(self) -> Self:
        return copy.deepcopy(self)

    async def close(self) -> None:
        """Ends all calls, feeds and services at once. Leases are no longer renewed, and expire.

        It first commits what consumer loops have handled.
        """
        try:
            await asyncio.gather(*(flush() for flush in self._connection.consumer_flushes))
        finally:
            await self._connection.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def lease(self, ttl: Duration, *, keep_alive: bool = True, timeout: Duration | None = None) -> AsyncLease:
        """Grants a lease, which is renewed in the background unless `keep_alive` is false."""
        return await _coordination.grant(self._connection, to_seconds(ttl, "ttl"), keep_alive, timeout)

    async def lock(
        self,
        name: Data,
        *,
        wait: Duration = math.inf,
        ttl: Duration = 10.0,
        lease: AsyncLease | None = None,
        value: Data = b"",
        timeout: Duration | None = None,
    ) -> AsyncLock:
        """Raises DeadlineExceededError if the lock is still taken after `wait`. Without `lease`, it gets its own.

        It takes at most `wait` plus `timeout`. Users of one lease exclude each other too, so it is not reentrant.
        """
        if lease and not isinstance(lease, AsyncLease):
            raise InvalidArgumentError("lease must be what client.lease() returned, so that its loss can be noticed")
        name, value = to_bytes(name, "name"), to_bytes(value, "value")
        holder = lease or to_seconds(ttl, "ttl")
        return await _coordination.lock(self._connection, name, value, holder, to_seconds(wait, "wait"), timeout)

    async def observe(self, name: Data, *, timeout: Duration | None = None) -> AsyncFeed[Holder]:
        """Gives the lock's holder now and after each change, through any outage. It may skip one that did not last."""
        return await _elections.observe(self._connection, to_bytes(name, "name"), timeout)

    def actor(self, type: str, id: str | None = None, *, state_type: type[S] | None = None) -> AsyncActor[S]:
        """Refers to the virtual actor `type:id`, or without an ID to the actor of that name.

        Its status has the state as a `state_type`, or else as plain JSON.
        """
        return AsyncActor(self._connection, type if id is None else f"{type}:{id}", state_type or Any)

    def workflow(self, name: str, id: str, *, result_type: type[S] | None = None) -> AsyncWorkflowRun[S]:
        """Refers to the run `id` of a workflow. It makes no call. The result is a `result_type`, or else plain JSON."""
        return AsyncWorkflowRun(self._connection, run_name(name, id), result_type or Any)

    def list_runs(
        self, type: str, *, status: Status | None = None, timeout: Duration | None = None
    ) -> AsyncIterator[RunSummary]:
        """Yields the runs of a workflow, or those with this status, in no order. `timeout` applies to each page."""
        return _workflow_status.list_runs(self._connection, type, status, timeout)

    def list_actors(self, type: str, *, timeout: Duration | None = None) -> AsyncIterator[str]:
        """Yields "type:id" for each actor that has stored data, in no order. `timeout` applies to each page."""
        return _management.actors_of_type(self._connection, type, timeout)

    def dead_letters(self, type: str, *, timeout: Duration | None = None) -> AsyncIterator[DeadLetter]:
        """Yields those of all actors of a type. `timeout` applies to each page."""
        return _management.dead_letters_of_type(self._connection, type, timeout)

    async def replay_dead_letters(self, type: str, *, timeout: Duration | None = None) -> Replayed:
        """Queues those of all actors of a type again. It is not atomic."""
        return await _management.replay_type(self._connection, type, timeout)

    async def host(
        self,
        worker: Worker,
        *,
        threads: int | None = None,
        concurrency: int | None = None,
        timeout: Duration | None = None,
    ) -> AsyncService:
        """Runs the worker's actors in the background: `concurrency` at a time, of which `threads` are not `async`.

        Each of the two defaults to the other, or else to 64, and to 1,024 if all methods are `async`.
        """
        host = _host.Host(worker, _host.asker_of(self._connection), self._name, concurrency, threads)
        return await _host.serve(self._connection, host, timeout)

    async def publish(
        self, topic: str, data: Data, *, to: str = "", id: str = "", timeout: Duration | None = None
    ) -> None:
        """Delivers at most once, in the order of the calls. With `to`, only clients of that name get the message."""
        await self._publisher.publish(topic, [to_bytes(data, "data")], to, id, timeout)

    async def publish_all(
        self, topic: str, messages: Iterable[Data], *, to: str = "", timeout: Duration | None = None
    ) -> None:
        """Like `publish` for each message in turn, but with one request for thousands of them."""
        if isinstance(messages, str | bytes | bytearray | memoryview):
            raise InvalidArgumentError("messages must be a list of messages; for one message, use publish")
        await self._publisher.publish(topic, [to_bytes(data, "a message") for data in messages], to, "", timeout)

    async def publish_acked(
        self,
        topic: str,
        data: Data,
        *,
        to: str = "",
        id: str = "",
        max_attempts: int = 5,
        backoff: Duration = 0.1,
        timeout: Duration | None = None,
    ) -> Receipt:
        """Waits for the subscribers. Raises NotFoundError if there is none, and AbortedError if one keeps rejecting."""
        message = pubsub_pb2.TopicMessage(topic=topic, data=to_bytes(data, "data"), to=to, id=id)
        request = pubsub_pb2.PublishAckedRequest(
            message=message, max_attempts=max_attempts, backoff_ms=to_millis(backoff)
        )
        return await _pubsub.publish_acked(self._connection, request, timeout)

    async def subscribe(
        self,
        pattern: str,
        handler: Callable[[Message], object],
        *,
        group: str = "",
        name: str | None = None,
        on_gap: Callable[[Gap], object] | None = None,
        concurrency: int = 1,
        ordered: bool = False,
        timeout: Duration | None = None,
    ) -> AsyncSubscription:
        """Calls `handler` with each message. Returning acknowledges the message, and raising rejects it.

        Up to `concurrency` handlers run at once. With `ordered`, those of one topic run one at a time, in order.
        """
        opening = self._opening(pattern, group, name)
        return await _pubsub.subscribe(self._connection, opening, handler, on_gap, concurrency, ordered, timeout)

    async def listen(
        self, pattern: str, *, group: str = "", name: str | None = None, timeout: Duration | None = None
    ) -> AsyncListener:
        """Like `subscribe`, but as an iterator. The caller acknowledges messages with `Message.ack`."""
        return await _pubsub.listen(self._connection, self._opening(pattern, group, name), timeout)

    def topic(self, name: str) -> AsyncTopic:
        """A handle for the durable topic of this name. It makes no call."""
        return AsyncTopic(self._connection, self._appender, name)

    def pool(self, name: str) -> AsyncPool:
        """A handle for the worker pool of this name. It makes no call."""
        return AsyncPool(self._connection, name, self._name)

    def state_pool(self, name: str) -> AsyncStatePool:
        """A handle for the state pool of this name. It makes no call."""
        return AsyncStatePool(self._connection, name)

    def _opening(self, pattern: str, group: str, name: str | None) -> pubsub_pb2.SubscribeRequest.Open:
        return pubsub_pb2.SubscribeRequest.Open(
            pattern=pattern, group=group, client=self._name if name is None else name, subscriber_id=uuid.uuid4().hex
        )
