"""The Troupe SDK. Client blocks, and AsyncClient has the same methods for asyncio.

PYTEST_DONT_REWRITE: pytest would otherwise warn if this package, which has a plugin, is imported before it starts.
"""

import pkgutil

from . import txn
from ._actors import AsyncActor
from ._batches import Delete, Put
from ._client import AsyncClient
from ._context import Context, Outcome
from ._coordination import AsyncLease, AsyncLock
from ._credentials import Tls
from ._elections import Holder
from ._encoding import Duration
from ._flow import Flow, Handle
from ._kv import AsyncWatch, Changes, Entry, Event
from ._management import ActorStatus, DeadLetter, Replayed
from ._pubsub import AsyncListener, AsyncSubscription, Gap, Message, Receipt
from ._state_pools import Add, AsyncStatePool, Remove, State, Update
from ._steps import Step, Steps
from ._streams import AsyncFeed, AsyncService
from ._sync import (
    Actor,
    Client,
    Feed,
    Lease,
    Listener,
    Lock,
    Pool,
    Service,
    StatePool,
    Subscription,
    Topic,
    Watch,
    WorkflowRun,
)
from ._topics import AsyncTopic, Batch, Record, TopicFeed, TopicInfo
from ._tracing import trace, traceparent
from ._worker import RetryPolicy, Worker, internal, on_activate, on_passivate, on_reply, read_only
from ._worker_pools import AsyncPool, Task
from ._workflow import Workflow
from ._workflow_runs import AsyncWorkflowRun
from ._workflow_status import LogEntry, RunSummary, WorkflowStatus
from .errors import (
    AbortedError,
    AccessError,
    ClosedError,
    Code,
    DeadlineExceededError,
    DoNotRetryError,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    OutOfRangeError,
    OverloadedError,
    RetryLaterError,
    TroupeError,
    UnavailableError,
    UnknownOutcomeError,
    WorkflowCancelledError,
)

# Stubs that a program generates from the .proto files are in a package `troupe` too, which this one would hide.
__path__ = pkgutil.extend_path(__path__, __name__)

__all__ = [
    "AbortedError",
    "AccessError",
    "Actor",
    "ActorStatus",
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
    "AsyncWorkflowRun",
    "Batch",
    "Changes",
    "Client",
    "ClosedError",
    "Code",
    "Context",
    "DeadLetter",
    "DeadlineExceededError",
    "Delete",
    "DoNotRetryError",
    "Duration",
    "Entry",
    "Event",
    "FailedPreconditionError",
    "Feed",
    "Flow",
    "Gap",
    "Handle",
    "Holder",
    "InvalidArgumentError",
    "Lease",
    "Listener",
    "Lock",
    "LogEntry",
    "Message",
    "NotFoundError",
    "OutOfRangeError",
    "Outcome",
    "OverloadedError",
    "Pool",
    "Put",
    "Receipt",
    "Record",
    "Remove",
    "Replayed",
    "RetryLaterError",
    "RetryPolicy",
    "RunSummary",
    "Service",
    "State",
    "StatePool",
    "Step",
    "Steps",
    "Subscription",
    "Task",
    "Tls",
    "Topic",
    "TopicFeed",
    "TopicInfo",
    "TroupeError",
    "UnavailableError",
    "UnknownOutcomeError",
    "Update",
    "Watch",
    "Worker",
    "Workflow",
    "WorkflowCancelledError",
    "WorkflowRun",
    "WorkflowStatus",
    "internal",
    "on_activate",
    "on_passivate",
    "on_reply",
    "read_only",
    "trace",
    "traceparent",
    "txn",
]
