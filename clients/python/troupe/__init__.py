"""The Troupe SDK. Client blocks, and AsyncClient has the same methods for asyncio."""

from . import txn
from ._actors import AsyncActor
from ._client import AsyncClient
from ._coordination import AsyncLease, AsyncLock
from ._credentials import Tls
from ._kv import AsyncWatch, Changes, Entry, Event
from ._pubsub import AsyncListener, AsyncSubscription, Gap, Message, Receipt
from ._state_pools import Add, AsyncStatePool, Remove, State, Update
from ._streams import AsyncFeed, AsyncService
from ._sync import Actor, Client, Feed, Lease, Listener, Lock, Pool, Service, StatePool, Subscription, Topic, Watch
from ._topics import AsyncTopic, Batch, Record, TopicInfo
from ._tracing import trace, traceparent
from ._worker import Context, RetryPolicy, Worker, internal, read_only
from ._worker_pools import AsyncPool, Task
from .errors import (
    AbortedError,
    AccessError,
    ClosedError,
    Code,
    DeadlineExceededError,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    OutOfRangeError,
    OverloadedError,
    RetryLaterError,
    TroupeError,
    UnavailableError,
    UnknownOutcomeError,
)

__all__ = [
    "AbortedError",
    "AccessError",
    "Actor",
    "Add",
    "AsyncActor",
    "AsyncClient",
    "AsyncFeed",
    "AsyncLease",
    "AsyncListener",
    "AsyncLock",
    "AsyncPool",
    "AsyncService",
    "AsyncStatePool",
    "AsyncSubscription",
    "AsyncTopic",
    "AsyncWatch",
    "Batch",
    "Changes",
    "Client",
    "ClosedError",
    "Code",
    "Context",
    "DeadlineExceededError",
    "Entry",
    "Event",
    "FailedPreconditionError",
    "Feed",
    "Gap",
    "InvalidArgumentError",
    "Lease",
    "Listener",
    "Lock",
    "Message",
    "NotFoundError",
    "OutOfRangeError",
    "OverloadedError",
    "Pool",
    "Receipt",
    "Record",
    "Remove",
    "RetryLaterError",
    "RetryPolicy",
    "Service",
    "State",
    "StatePool",
    "Subscription",
    "Task",
    "Tls",
    "Topic",
    "TopicInfo",
    "TroupeError",
    "UnavailableError",
    "UnknownOutcomeError",
    "Update",
    "Watch",
    "Worker",
    "internal",
    "read_only",
    "trace",
    "traceparent",
    "txn",
]
