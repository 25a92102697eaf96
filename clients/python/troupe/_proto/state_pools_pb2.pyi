# mypy: ignore-errors
from . import actor_pb2 as _actor_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class CreateStatePoolRequest(_message.Message):
    __slots__ = ["initial_json", "pool", "quota_bytes", "request_id"]
    INITIAL_JSON_FIELD_NUMBER: _ClassVar[int]
    POOL_FIELD_NUMBER: _ClassVar[int]
    QUOTA_BYTES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    initial_json: str
    pool: str
    quota_bytes: int
    request_id: _actor_pb2.CallId
    def __init__(self, pool: _Optional[str] = ..., initial_json: _Optional[str] = ..., quota_bytes: _Optional[int] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ...) -> None: ...

class CreateStatePoolResponse(_message.Message):
    __slots__ = ["created"]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    created: bool
    def __init__(self, created: bool = ...) -> None: ...

class DeleteStatePoolRequest(_message.Message):
    __slots__ = ["pool", "request_id"]
    POOL_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    pool: str
    request_id: _actor_pb2.CallId
    def __init__(self, pool: _Optional[str] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ...) -> None: ...

class DeleteStatePoolResponse(_message.Message):
    __slots__ = ["deleted"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    def __init__(self, deleted: bool = ...) -> None: ...

class GetStateRequest(_message.Message):
    __slots__ = ["path", "pool"]
    PATH_FIELD_NUMBER: _ClassVar[int]
    POOL_FIELD_NUMBER: _ClassVar[int]
    path: _containers.RepeatedScalarFieldContainer[str]
    pool: str
    def __init__(self, pool: _Optional[str] = ..., path: _Optional[_Iterable[str]] = ...) -> None: ...

class ListStateKeysRequest(_message.Message):
    __slots__ = ["page_size", "page_token", "path", "pool"]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    POOL_FIELD_NUMBER: _ClassVar[int]
    page_size: int
    page_token: str
    path: _containers.RepeatedScalarFieldContainer[str]
    pool: str
    def __init__(self, pool: _Optional[str] = ..., path: _Optional[_Iterable[str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListStateKeysResponse(_message.Message):
    __slots__ = ["keys", "next_page_token", "version"]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedScalarFieldContainer[str]
    next_page_token: str
    version: int
    def __init__(self, keys: _Optional[_Iterable[str]] = ..., next_page_token: _Optional[str] = ..., version: _Optional[int] = ...) -> None: ...

class ListStatePoolsRequest(_message.Message):
    __slots__ = ["page_token"]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    page_token: str
    def __init__(self, page_token: _Optional[str] = ...) -> None: ...

class ListStatePoolsResponse(_message.Message):
    __slots__ = ["next_page_token", "pools"]
    class Pool(_message.Message):
        __slots__ = ["bytes", "pool", "quota_bytes", "version"]
        BYTES_FIELD_NUMBER: _ClassVar[int]
        POOL_FIELD_NUMBER: _ClassVar[int]
        QUOTA_BYTES_FIELD_NUMBER: _ClassVar[int]
        VERSION_FIELD_NUMBER: _ClassVar[int]
        bytes: int
        pool: str
        quota_bytes: int
        version: int
        def __init__(self, pool: _Optional[str] = ..., version: _Optional[int] = ..., bytes: _Optional[int] = ..., quota_bytes: _Optional[int] = ...) -> None: ...
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    POOLS_FIELD_NUMBER: _ClassVar[int]
    next_page_token: str
    pools: _containers.RepeatedCompositeFieldContainer[ListStatePoolsResponse.Pool]
    def __init__(self, pools: _Optional[_Iterable[_Union[ListStatePoolsResponse.Pool, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class SetStatePoolQuotaRequest(_message.Message):
    __slots__ = ["pool", "quota_bytes", "request_id"]
    POOL_FIELD_NUMBER: _ClassVar[int]
    QUOTA_BYTES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    pool: str
    quota_bytes: int
    request_id: _actor_pb2.CallId
    def __init__(self, pool: _Optional[str] = ..., quota_bytes: _Optional[int] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ...) -> None: ...

class SetStatePoolQuotaResponse(_message.Message):
    __slots__ = ["quota_bytes"]
    QUOTA_BYTES_FIELD_NUMBER: _ClassVar[int]
    quota_bytes: int
    def __init__(self, quota_bytes: _Optional[int] = ...) -> None: ...

class StateValue(_message.Message):
    __slots__ = ["json", "version"]
    JSON_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    json: str
    version: int
    def __init__(self, version: _Optional[int] = ..., json: _Optional[str] = ...) -> None: ...

class UpdateStateRequest(_message.Message):
    __slots__ = ["if_version", "operations", "pool", "request_id"]
    class Operation(_message.Message):
        __slots__ = ["add_json", "path", "remove", "set_json"]
        ADD_JSON_FIELD_NUMBER: _ClassVar[int]
        PATH_FIELD_NUMBER: _ClassVar[int]
        REMOVE_FIELD_NUMBER: _ClassVar[int]
        SET_JSON_FIELD_NUMBER: _ClassVar[int]
        add_json: str
        path: _containers.RepeatedScalarFieldContainer[str]
        remove: bool
        set_json: str
        def __init__(self, path: _Optional[_Iterable[str]] = ..., set_json: _Optional[str] = ..., remove: bool = ..., add_json: _Optional[str] = ...) -> None: ...
    IF_VERSION_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    POOL_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    if_version: int
    operations: _containers.RepeatedCompositeFieldContainer[UpdateStateRequest.Operation]
    pool: str
    request_id: _actor_pb2.CallId
    def __init__(self, pool: _Optional[str] = ..., operations: _Optional[_Iterable[_Union[UpdateStateRequest.Operation, _Mapping]]] = ..., if_version: _Optional[int] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ...) -> None: ...

class UpdateStateResponse(_message.Message):
    __slots__ = ["sums_json", "version"]
    SUMS_JSON_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    sums_json: _containers.RepeatedScalarFieldContainer[str]
    version: int
    def __init__(self, version: _Optional[int] = ..., sums_json: _Optional[_Iterable[str]] = ...) -> None: ...
