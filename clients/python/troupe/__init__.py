"""The Troupe SDK. Client blocks, and AsyncClient has the same methods for asyncio."""

from . import txn
from ._actors import AsyncActor
from ._client import AsyncClient
from ._connection import Tls
from ._coordination import AsyncLease, AsyncLock
from ._kv import Changes, Entry, Event
from ._pubsub import Gap, Message, Receipt
from ._state_pools import Add, AsyncStatePool, Remove, State, Update
from ._streams import AsyncFeed, AsyncService
from ._sync import Actor, Client, Feed, Lease, Lock, Pool, Service, StatePool, Topic
from ._topics import AsyncTopic, Batch, Record, TopicInfo
from ._tracing import trace, traceparent
from ._worker import Context, Worker, internal, read_only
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
    "AsyncLock",
    "AsyncPool",
    "AsyncService",
    "AsyncStatePool",
    "AsyncTopic",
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
    "Lock",
    "Message",
    "NotFoundError",
    "OutOfRangeError",
    "OverloadedError",
    "Pool",
    "Receipt",
    "Record",
    "Remove",
    "Service",
    "State",
    "StatePool",
    "Task",
    "Tls",
    "Topic",
    "TopicInfo",
    "TroupeError",
    "UnavailableError",
    "UnknownOutcomeError",
    "Update",
    "Worker",
    "internal",
    "read_only",
    "trace",
    "traceparent",
    "txn",
]
