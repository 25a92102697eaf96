# mypy: ignore-errors
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ListWorkerPoolsRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ListWorkerPoolsResponse(_message.Message):
    __slots__ = ["pools", "unreachable_nodes"]
    class Pool(_message.Message):
        __slots__ = ["completed", "pool", "queued", "redelivered", "running", "size", "workers"]
        COMPLETED_FIELD_NUMBER: _ClassVar[int]
        POOL_FIELD_NUMBER: _ClassVar[int]
        QUEUED_FIELD_NUMBER: _ClassVar[int]
        REDELIVERED_FIELD_NUMBER: _ClassVar[int]
        RUNNING_FIELD_NUMBER: _ClassVar[int]
        SIZE_FIELD_NUMBER: _ClassVar[int]
        WORKERS_FIELD_NUMBER: _ClassVar[int]
        completed: int
        pool: str
        queued: int
        redelivered: int
        running: int
        size: int
        workers: int
        def __init__(self, pool: _Optional[str] = ..., workers: _Optional[int] = ..., size: _Optional[int] = ..., running: _Optional[int] = ..., queued: _Optional[int] = ..., completed: _Optional[int] = ..., redelivered: _Optional[int] = ...) -> None: ...
    POOLS_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_NODES_FIELD_NUMBER: _ClassVar[int]
    pools: _containers.RepeatedCompositeFieldContainer[ListWorkerPoolsResponse.Pool]
    unreachable_nodes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, pools: _Optional[_Iterable[_Union[ListWorkerPoolsResponse.Pool, _Mapping]]] = ..., unreachable_nodes: _Optional[_Iterable[str]] = ...) -> None: ...

class PoolTask(_message.Message):
    __slots__ = ["attempt", "data", "id", "token", "traceparent", "tracestate"]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    TRACESTATE_FIELD_NUMBER: _ClassVar[int]
    attempt: int
    data: bytes
    id: str
    token: int
    traceparent: str
    tracestate: str
    def __init__(self, data: _Optional[bytes] = ..., id: _Optional[str] = ..., token: _Optional[int] = ..., attempt: _Optional[int] = ..., traceparent: _Optional[str] = ..., tracestate: _Optional[str] = ...) -> None: ...

class SubmitRequest(_message.Message):
    __slots__ = ["pool", "tasks"]
    POOL_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tasks: _containers.RepeatedCompositeFieldContainer[PoolTask]
    def __init__(self, pool: _Optional[str] = ..., tasks: _Optional[_Iterable[_Union[PoolTask, _Mapping]]] = ...) -> None: ...

class SubmitResponse(_message.Message):
    __slots__ = ["results"]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[TaskResult]
    def __init__(self, results: _Optional[_Iterable[_Union[TaskResult, _Mapping]]] = ...) -> None: ...

class TaskResult(_message.Message):
    __slots__ = ["code", "data", "error", "public_error", "token"]
    CODE_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_ERROR_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    code: int
    data: bytes
    error: str
    public_error: str
    token: int
    def __init__(self, token: _Optional[int] = ..., data: _Optional[bytes] = ..., code: _Optional[int] = ..., error: _Optional[str] = ..., public_error: _Optional[str] = ...) -> None: ...

class WorkRequest(_message.Message):
    __slots__ = ["drain", "open", "results"]
    class Open(_message.Message):
        __slots__ = ["batch_size", "client", "pool", "size"]
        BATCH_SIZE_FIELD_NUMBER: _ClassVar[int]
        CLIENT_FIELD_NUMBER: _ClassVar[int]
        POOL_FIELD_NUMBER: _ClassVar[int]
        SIZE_FIELD_NUMBER: _ClassVar[int]
        batch_size: int
        client: str
        pool: str
        size: int
        def __init__(self, pool: _Optional[str] = ..., size: _Optional[int] = ..., batch_size: _Optional[int] = ..., client: _Optional[str] = ...) -> None: ...
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    drain: bool
    open: WorkRequest.Open
    results: _containers.RepeatedCompositeFieldContainer[TaskResult]
    def __init__(self, open: _Optional[_Union[WorkRequest.Open, _Mapping]] = ..., results: _Optional[_Iterable[_Union[TaskResult, _Mapping]]] = ..., drain: bool = ...) -> None: ...

class WorkResponse(_message.Message):
    __slots__ = ["opened", "tasks"]
    OPENED_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    opened: bool
    tasks: _containers.RepeatedCompositeFieldContainer[PoolTask]
    def __init__(self, opened: bool = ..., tasks: _Optional[_Iterable[_Union[PoolTask, _Mapping]]] = ...) -> None: ...
