# mypy: ignore-errors
from . import kv_pb2 as _kv_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AcquireLockRequest(_message.Message):
    __slots__ = ["lease", "lease_ttl_ms", "name", "owner", "request_id", "token", "value", "wait_ms"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    LEASE_TTL_MS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    lease: int
    lease_ttl_ms: int
    name: bytes
    owner: str
    request_id: _kv_pb2.RequestId
    token: int
    value: bytes
    wait_ms: int
    def __init__(self, name: _Optional[bytes] = ..., lease: _Optional[int] = ..., value: _Optional[bytes] = ..., wait_ms: _Optional[int] = ..., request_id: _Optional[_Union[_kv_pb2.RequestId, _Mapping]] = ..., lease_ttl_ms: _Optional[int] = ..., owner: _Optional[str] = ..., token: _Optional[int] = ...) -> None: ...

class AcquireLockResponse(_message.Message):
    __slots__ = ["acquired", "ahead", "entry", "holder", "joined_earlier"]
    ACQUIRED_FIELD_NUMBER: _ClassVar[int]
    AHEAD_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    JOINED_EARLIER_FIELD_NUMBER: _ClassVar[int]
    acquired: bool
    ahead: int
    entry: LockEntry
    holder: LockEntry
    joined_earlier: bool
    def __init__(self, acquired: bool = ..., entry: _Optional[_Union[LockEntry, _Mapping]] = ..., holder: _Optional[_Union[LockEntry, _Mapping]] = ..., ahead: _Optional[int] = ..., joined_earlier: bool = ...) -> None: ...

class DescribeLeaseRequest(_message.Message):
    __slots__ = ["keys", "lease", "owner"]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    keys: bool
    lease: int
    owner: str
    def __init__(self, lease: _Optional[int] = ..., keys: bool = ..., owner: _Optional[str] = ...) -> None: ...

class DescribeLeaseResponse(_message.Message):
    __slots__ = ["info", "keys", "more_keys"]
    INFO_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    MORE_KEYS_FIELD_NUMBER: _ClassVar[int]
    info: LeaseInfo
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    more_keys: bool
    def __init__(self, info: _Optional[_Union[LeaseInfo, _Mapping]] = ..., keys: _Optional[_Iterable[bytes]] = ..., more_keys: bool = ...) -> None: ...

class GrantLeaseRequest(_message.Message):
    __slots__ = ["owner", "request_id", "ttl_ms"]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    owner: str
    request_id: _kv_pb2.RequestId
    ttl_ms: int
    def __init__(self, ttl_ms: _Optional[int] = ..., request_id: _Optional[_Union[_kv_pb2.RequestId, _Mapping]] = ..., owner: _Optional[str] = ...) -> None: ...

class GrantLeaseResponse(_message.Message):
    __slots__ = ["lease", "ttl_ms"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    lease: int
    ttl_ms: int
    def __init__(self, lease: _Optional[int] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class KeepLeaseAliveRequest(_message.Message):
    __slots__ = ["lease", "owner"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    lease: int
    owner: str
    def __init__(self, lease: _Optional[int] = ..., owner: _Optional[str] = ...) -> None: ...

class KeepLeaseAliveResponse(_message.Message):
    __slots__ = ["ttl_ms"]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    ttl_ms: int
    def __init__(self, ttl_ms: _Optional[int] = ...) -> None: ...

class LeaseInfo(_message.Message):
    __slots__ = ["lease", "owner", "remaining_ms", "ttl_ms"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    REMAINING_MS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    lease: int
    owner: str
    remaining_ms: int
    ttl_ms: int
    def __init__(self, lease: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., remaining_ms: _Optional[int] = ..., owner: _Optional[str] = ...) -> None: ...

class ListLeasesRequest(_message.Message):
    __slots__ = ["owner", "page_token"]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    owner: str
    page_token: str
    def __init__(self, page_token: _Optional[str] = ..., owner: _Optional[str] = ...) -> None: ...

class ListLeasesResponse(_message.Message):
    __slots__ = ["leases", "next_page_token"]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedCompositeFieldContainer[LeaseInfo]
    next_page_token: str
    def __init__(self, leases: _Optional[_Iterable[_Union[LeaseInfo, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class LockEntry(_message.Message):
    __slots__ = ["key", "lease", "token", "value"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    lease: int
    token: int
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., token: _Optional[int] = ..., lease: _Optional[int] = ..., value: _Optional[bytes] = ...) -> None: ...

class ObserveLockRequest(_message.Message):
    __slots__ = ["known_token", "name", "wait_ms"]
    KNOWN_TOKEN_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    known_token: int
    name: bytes
    wait_ms: int
    def __init__(self, name: _Optional[bytes] = ..., known_token: _Optional[int] = ..., wait_ms: _Optional[int] = ...) -> None: ...

class ObserveLockResponse(_message.Message):
    __slots__ = ["holder", "waiters"]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    WAITERS_FIELD_NUMBER: _ClassVar[int]
    holder: LockEntry
    waiters: int
    def __init__(self, holder: _Optional[_Union[LockEntry, _Mapping]] = ..., waiters: _Optional[int] = ...) -> None: ...

class ReleaseLockRequest(_message.Message):
    __slots__ = ["lease", "name", "token"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    lease: int
    name: bytes
    token: int
    def __init__(self, name: _Optional[bytes] = ..., lease: _Optional[int] = ..., token: _Optional[int] = ...) -> None: ...

class ReleaseLockResponse(_message.Message):
    __slots__ = ["released"]
    RELEASED_FIELD_NUMBER: _ClassVar[int]
    released: bool
    def __init__(self, released: bool = ...) -> None: ...

class RevokeLeaseRequest(_message.Message):
    __slots__ = ["lease", "owner"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    lease: int
    owner: str
    def __init__(self, lease: _Optional[int] = ..., owner: _Optional[str] = ...) -> None: ...

class RevokeLeaseResponse(_message.Message):
    __slots__ = ["revoked"]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    revoked: bool
    def __init__(self, revoked: bool = ...) -> None: ...

class WatchEvent(_message.Message):
    __slots__ = ["initial", "key", "lease", "shard", "type", "value", "version"]
    class Type(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    DELETE: WatchEvent.Type
    EXPIRE: WatchEvent.Type
    INITIAL_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    PUT: WatchEvent.Type
    SHARD_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    initial: bool
    key: bytes
    lease: int
    shard: int
    type: WatchEvent.Type
    value: bytes
    version: int
    def __init__(self, type: _Optional[_Union[WatchEvent.Type, str]] = ..., key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., version: _Optional[int] = ..., lease: _Optional[int] = ..., shard: _Optional[int] = ..., initial: bool = ...) -> None: ...

class WatchRequest(_message.Message):
    __slots__ = ["cursor", "initial_state", "key", "keys_only", "prefix"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    INITIAL_STATE_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    cursor: str
    initial_state: bool
    key: bytes
    keys_only: bool
    prefix: bool
    def __init__(self, key: _Optional[bytes] = ..., prefix: bool = ..., initial_state: bool = ..., cursor: _Optional[str] = ..., keys_only: bool = ...) -> None: ...

class WatchResponse(_message.Message):
    __slots__ = ["cursor", "events", "synced"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    SYNCED_FIELD_NUMBER: _ClassVar[int]
    cursor: str
    events: _containers.RepeatedCompositeFieldContainer[WatchEvent]
    synced: bool
    def __init__(self, events: _Optional[_Iterable[_Union[WatchEvent, _Mapping]]] = ..., cursor: _Optional[str] = ..., synced: bool = ...) -> None: ...
