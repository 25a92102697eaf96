# mypy: ignore-errors
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BatchGetRequest(_message.Message):
    __slots__ = ["atomic", "consistency", "keys"]
    ATOMIC_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    atomic: bool
    consistency: Consistency
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., consistency: _Optional[_Union[Consistency, _Mapping]] = ..., atomic: bool = ...) -> None: ...

class BatchGetResponse(_message.Message):
    __slots__ = ["atomic", "results"]
    ATOMIC_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    atomic: bool
    results: _containers.RepeatedCompositeFieldContainer[KeyResult]
    def __init__(self, results: _Optional[_Iterable[_Union[KeyResult, _Mapping]]] = ..., atomic: bool = ...) -> None: ...

class BatchWriteRequest(_message.Message):
    __slots__ = ["not_atomic", "request_id", "writes"]
    class Write(_message.Message):
        __slots__ = ["condition", "key", "ttl_ms", "value"]
        CONDITION_FIELD_NUMBER: _ClassVar[int]
        KEY_FIELD_NUMBER: _ClassVar[int]
        TTL_MS_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        condition: Condition
        key: bytes
        ttl_ms: int
        value: bytes
        def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., condition: _Optional[_Union[Condition, _Mapping]] = ..., ttl_ms: _Optional[int] = ...) -> None: ...
    NOT_ATOMIC_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    WRITES_FIELD_NUMBER: _ClassVar[int]
    not_atomic: bool
    request_id: RequestId
    writes: _containers.RepeatedCompositeFieldContainer[BatchWriteRequest.Write]
    def __init__(self, writes: _Optional[_Iterable[_Union[BatchWriteRequest.Write, _Mapping]]] = ..., not_atomic: bool = ..., request_id: _Optional[_Union[RequestId, _Mapping]] = ...) -> None: ...

class BatchWriteResponse(_message.Message):
    __slots__ = ["outcomes"]
    class Outcome(_message.Message):
        __slots__ = ["code", "message", "revision", "shard", "state", "version"]
        CODE_FIELD_NUMBER: _ClassVar[int]
        MESSAGE_FIELD_NUMBER: _ClassVar[int]
        REVISION_FIELD_NUMBER: _ClassVar[int]
        SHARD_FIELD_NUMBER: _ClassVar[int]
        STATE_FIELD_NUMBER: _ClassVar[int]
        VERSION_FIELD_NUMBER: _ClassVar[int]
        code: int
        message: str
        revision: int
        shard: int
        state: KeyState
        version: int
        def __init__(self, code: _Optional[int] = ..., message: _Optional[str] = ..., version: _Optional[int] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ..., state: _Optional[_Union[KeyState, _Mapping]] = ...) -> None: ...
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    outcomes: _containers.RepeatedCompositeFieldContainer[BatchWriteResponse.Outcome]
    def __init__(self, outcomes: _Optional[_Iterable[_Union[BatchWriteResponse.Outcome, _Mapping]]] = ...) -> None: ...

class Condition(_message.Message):
    __slots__ = ["exists", "value", "version"]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    exists: bool
    value: bytes
    version: int
    def __init__(self, exists: bool = ..., version: _Optional[int] = ..., value: _Optional[bytes] = ...) -> None: ...

class Consistency(_message.Message):
    __slots__ = ["session", "stale"]
    class Session(_message.Message):
        __slots__ = ["seen"]
        class Seen(_message.Message):
            __slots__ = ["revision", "shard"]
            REVISION_FIELD_NUMBER: _ClassVar[int]
            SHARD_FIELD_NUMBER: _ClassVar[int]
            revision: int
            shard: int
            def __init__(self, shard: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...
        SEEN_FIELD_NUMBER: _ClassVar[int]
        seen: _containers.RepeatedCompositeFieldContainer[Consistency.Session.Seen]
        def __init__(self, seen: _Optional[_Iterable[_Union[Consistency.Session.Seen, _Mapping]]] = ...) -> None: ...
    class Stale(_message.Message):
        __slots__ = ["max_age_ms"]
        MAX_AGE_MS_FIELD_NUMBER: _ClassVar[int]
        max_age_ms: int
        def __init__(self, max_age_ms: _Optional[int] = ...) -> None: ...
    SESSION_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    session: Consistency.Session
    stale: Consistency.Stale
    def __init__(self, stale: _Optional[_Union[Consistency.Stale, _Mapping]] = ..., session: _Optional[_Union[Consistency.Session, _Mapping]] = ...) -> None: ...

class DeleteRangeRequest(_message.Message):
    __slots__ = ["all_keys", "dry_run", "prefix", "token"]
    ALL_KEYS_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    all_keys: bool
    dry_run: bool
    prefix: bytes
    token: str
    def __init__(self, prefix: _Optional[bytes] = ..., all_keys: bool = ..., dry_run: bool = ..., token: _Optional[str] = ...) -> None: ...

class DeleteRangeResponse(_message.Message):
    __slots__ = ["deleted", "next_token", "shards", "shards_done"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    NEXT_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SHARDS_DONE_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    deleted: int
    next_token: str
    shards: int
    shards_done: int
    def __init__(self, deleted: _Optional[int] = ..., next_token: _Optional[str] = ..., shards_done: _Optional[int] = ..., shards: _Optional[int] = ...) -> None: ...

class DeleteRequest(_message.Message):
    __slots__ = ["condition", "key", "request_id"]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    condition: Condition
    key: bytes
    request_id: RequestId
    def __init__(self, key: _Optional[bytes] = ..., condition: _Optional[_Union[Condition, _Mapping]] = ..., request_id: _Optional[_Union[RequestId, _Mapping]] = ...) -> None: ...

class DeleteResponse(_message.Message):
    __slots__ = ["deleted", "revision", "shard"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    revision: int
    shard: int
    def __init__(self, deleted: bool = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...

class Entry(_message.Message):
    __slots__ = ["key", "lease", "revision", "shard", "ttl_ms", "value", "version"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    lease: int
    revision: int
    shard: int
    ttl_ms: int
    value: bytes
    version: int
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., version: _Optional[int] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., lease: _Optional[int] = ...) -> None: ...

class GetLimitsRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class GetLimitsResponse(_message.Message):
    __slots__ = ["batch_bytes", "batch_keys", "cluster_version", "key_bytes", "page_bytes", "page_entries", "request_bytes", "session_calls", "session_writes", "timeout_ms", "unacked_writes", "value_bytes"]
    BATCH_BYTES_FIELD_NUMBER: _ClassVar[int]
    BATCH_KEYS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_VERSION_FIELD_NUMBER: _ClassVar[int]
    KEY_BYTES_FIELD_NUMBER: _ClassVar[int]
    PAGE_BYTES_FIELD_NUMBER: _ClassVar[int]
    PAGE_ENTRIES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_BYTES_FIELD_NUMBER: _ClassVar[int]
    SESSION_CALLS_FIELD_NUMBER: _ClassVar[int]
    SESSION_WRITES_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    UNACKED_WRITES_FIELD_NUMBER: _ClassVar[int]
    VALUE_BYTES_FIELD_NUMBER: _ClassVar[int]
    batch_bytes: int
    batch_keys: int
    cluster_version: int
    key_bytes: int
    page_bytes: int
    page_entries: int
    request_bytes: int
    session_calls: int
    session_writes: int
    timeout_ms: int
    unacked_writes: int
    value_bytes: int
    def __init__(self, key_bytes: _Optional[int] = ..., value_bytes: _Optional[int] = ..., request_bytes: _Optional[int] = ..., page_entries: _Optional[int] = ..., page_bytes: _Optional[int] = ..., batch_keys: _Optional[int] = ..., batch_bytes: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., unacked_writes: _Optional[int] = ..., session_calls: _Optional[int] = ..., session_writes: _Optional[int] = ..., cluster_version: _Optional[int] = ...) -> None: ...

class GetRequest(_message.Message):
    __slots__ = ["consistency", "key"]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    consistency: Consistency
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., consistency: _Optional[_Union[Consistency, _Mapping]] = ...) -> None: ...

class GetResponse(_message.Message):
    __slots__ = ["lease", "revision", "shard", "ttl_ms", "value", "version"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    lease: int
    revision: int
    shard: int
    ttl_ms: int
    value: bytes
    version: int
    def __init__(self, value: _Optional[bytes] = ..., version: _Optional[int] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., lease: _Optional[int] = ...) -> None: ...

class IncrementRequest(_message.Message):
    __slots__ = ["by", "key", "request_id", "ttl_ms"]
    BY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    by: int
    key: bytes
    request_id: RequestId
    ttl_ms: int
    def __init__(self, key: _Optional[bytes] = ..., by: _Optional[int] = ..., request_id: _Optional[_Union[RequestId, _Mapping]] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class IncrementResponse(_message.Message):
    __slots__ = ["revision", "shard", "value", "version"]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    revision: int
    shard: int
    value: int
    version: int
    def __init__(self, value: _Optional[int] = ..., version: _Optional[int] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...

class KeyRange(_message.Message):
    __slots__ = ["from_key", "reverse", "to_key"]
    FROM_KEY_FIELD_NUMBER: _ClassVar[int]
    REVERSE_FIELD_NUMBER: _ClassVar[int]
    TO_KEY_FIELD_NUMBER: _ClassVar[int]
    from_key: bytes
    reverse: bool
    to_key: bytes
    def __init__(self, from_key: _Optional[bytes] = ..., to_key: _Optional[bytes] = ..., reverse: bool = ...) -> None: ...

class KeyResult(_message.Message):
    __slots__ = ["exists", "lease", "revision", "shard", "ttl_ms", "value", "value_left_out", "version"]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VALUE_LEFT_OUT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    exists: bool
    lease: int
    revision: int
    shard: int
    ttl_ms: int
    value: bytes
    value_left_out: bool
    version: int
    def __init__(self, exists: bool = ..., value: _Optional[bytes] = ..., version: _Optional[int] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ..., value_left_out: bool = ..., ttl_ms: _Optional[int] = ..., lease: _Optional[int] = ...) -> None: ...

class KeyState(_message.Message):
    __slots__ = ["exists", "revision", "shard", "value", "value_size", "version"]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VALUE_SIZE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    exists: bool
    revision: int
    shard: int
    value: bytes
    value_size: int
    version: int
    def __init__(self, exists: bool = ..., version: _Optional[int] = ..., value: _Optional[bytes] = ..., value_size: _Optional[int] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...

class ListRequest(_message.Message):
    __slots__ = ["consistency", "keys_only", "page_size", "page_token", "prefix", "range"]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    consistency: Consistency
    keys_only: bool
    page_size: int
    page_token: str
    prefix: bytes
    range: KeyRange
    def __init__(self, prefix: _Optional[bytes] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., keys_only: bool = ..., consistency: _Optional[_Union[Consistency, _Mapping]] = ..., range: _Optional[_Union[KeyRange, _Mapping]] = ...) -> None: ...

class ListResponse(_message.Message):
    __slots__ = ["entries", "next_page_token", "range"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[Entry]
    next_page_token: str
    range: KeyRange
    def __init__(self, entries: _Optional[_Iterable[_Union[Entry, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., range: _Optional[_Union[KeyRange, _Mapping]] = ...) -> None: ...

class NoQuorum(_message.Message):
    __slots__ = ["missing_nodes", "shard"]
    MISSING_NODES_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    missing_nodes: _containers.RepeatedScalarFieldContainer[str]
    shard: int
    def __init__(self, shard: _Optional[int] = ..., missing_nodes: _Optional[_Iterable[str]] = ...) -> None: ...

class NotApplied(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class RequestId(_message.Message):
    __slots__ = ["client", "first_unacked", "nonce", "sequence"]
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    FIRST_UNACKED_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    first_unacked: int
    nonce: int
    sequence: int
    def __init__(self, client: _Optional[bytes] = ..., sequence: _Optional[int] = ..., first_unacked: _Optional[int] = ..., nonce: _Optional[int] = ...) -> None: ...

class Routes(_message.Message):
    __slots__ = ["epoch", "identities", "nodes", "sender", "shards"]
    class Identity(_message.Message):
        __slots__ = ["node_id", "process_id"]
        NODE_ID_FIELD_NUMBER: _ClassVar[int]
        PROCESS_ID_FIELD_NUMBER: _ClassVar[int]
        node_id: str
        process_id: str
        def __init__(self, node_id: _Optional[str] = ..., process_id: _Optional[str] = ...) -> None: ...
    class Shard(_message.Message):
        __slots__ = ["last_slot", "leader", "term"]
        LAST_SLOT_FIELD_NUMBER: _ClassVar[int]
        LEADER_FIELD_NUMBER: _ClassVar[int]
        TERM_FIELD_NUMBER: _ClassVar[int]
        last_slot: int
        leader: int
        term: int
        def __init__(self, last_slot: _Optional[int] = ..., leader: _Optional[int] = ..., term: _Optional[int] = ...) -> None: ...
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    IDENTITIES_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    epoch: int
    identities: _containers.RepeatedCompositeFieldContainer[Routes.Identity]
    nodes: _containers.RepeatedScalarFieldContainer[str]
    sender: Routes.Identity
    shards: _containers.RepeatedCompositeFieldContainer[Routes.Shard]
    def __init__(self, epoch: _Optional[int] = ..., nodes: _Optional[_Iterable[str]] = ..., shards: _Optional[_Iterable[_Union[Routes.Shard, _Mapping]]] = ..., identities: _Optional[_Iterable[_Union[Routes.Identity, _Mapping]]] = ..., sender: _Optional[_Union[Routes.Identity, _Mapping]] = ...) -> None: ...

class ScanRequest(_message.Message):
    __slots__ = ["after", "count_only", "keys_only", "message_timeout_ms", "prefix", "range", "snapshot"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    COUNT_ONLY_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    after: bytes
    count_only: bool
    keys_only: bool
    message_timeout_ms: int
    prefix: bytes
    range: KeyRange
    snapshot: bool
    def __init__(self, prefix: _Optional[bytes] = ..., after: _Optional[bytes] = ..., keys_only: bool = ..., message_timeout_ms: _Optional[int] = ..., range: _Optional[_Union[KeyRange, _Mapping]] = ..., snapshot: bool = ..., count_only: bool = ...) -> None: ...

class ScanResponse(_message.Message):
    __slots__ = ["count", "entries", "range", "snapshot"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    count: int
    entries: _containers.RepeatedCompositeFieldContainer[Entry]
    range: KeyRange
    snapshot: bool
    def __init__(self, entries: _Optional[_Iterable[_Union[Entry, _Mapping]]] = ..., range: _Optional[_Union[KeyRange, _Mapping]] = ..., snapshot: bool = ..., count: _Optional[int] = ...) -> None: ...

class SessionRequest(_message.Message):
    __slots__ = ["calls"]
    class Call(_message.Message):
        __slots__ = ["batch_get", "batch_write", "cancel", "delete", "get", "id", "increment", "set", "set_ttl", "timeout_ms", "txn"]
        BATCH_GET_FIELD_NUMBER: _ClassVar[int]
        BATCH_WRITE_FIELD_NUMBER: _ClassVar[int]
        CANCEL_FIELD_NUMBER: _ClassVar[int]
        DELETE_FIELD_NUMBER: _ClassVar[int]
        GET_FIELD_NUMBER: _ClassVar[int]
        ID_FIELD_NUMBER: _ClassVar[int]
        INCREMENT_FIELD_NUMBER: _ClassVar[int]
        SET_FIELD_NUMBER: _ClassVar[int]
        SET_TTL_FIELD_NUMBER: _ClassVar[int]
        TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
        TXN_FIELD_NUMBER: _ClassVar[int]
        batch_get: BatchGetRequest
        batch_write: BatchWriteRequest
        cancel: int
        delete: DeleteRequest
        get: GetRequest
        id: int
        increment: IncrementRequest
        set: SetRequest
        set_ttl: SetTtlRequest
        timeout_ms: int
        txn: TxnRequest
        def __init__(self, id: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., get: _Optional[_Union[GetRequest, _Mapping]] = ..., set: _Optional[_Union[SetRequest, _Mapping]] = ..., delete: _Optional[_Union[DeleteRequest, _Mapping]] = ..., increment: _Optional[_Union[IncrementRequest, _Mapping]] = ..., batch_get: _Optional[_Union[BatchGetRequest, _Mapping]] = ..., batch_write: _Optional[_Union[BatchWriteRequest, _Mapping]] = ..., cancel: _Optional[int] = ..., set_ttl: _Optional[_Union[SetTtlRequest, _Mapping]] = ..., txn: _Optional[_Union[TxnRequest, _Mapping]] = ...) -> None: ...
    CALLS_FIELD_NUMBER: _ClassVar[int]
    calls: _containers.RepeatedCompositeFieldContainer[SessionRequest.Call]
    def __init__(self, calls: _Optional[_Iterable[_Union[SessionRequest.Call, _Mapping]]] = ...) -> None: ...

class SessionResponse(_message.Message):
    __slots__ = ["answers", "routes"]
    class Answer(_message.Message):
        __slots__ = ["batch_get", "batch_write", "delete", "error", "get", "id", "increment", "set", "set_ttl", "txn"]
        BATCH_GET_FIELD_NUMBER: _ClassVar[int]
        BATCH_WRITE_FIELD_NUMBER: _ClassVar[int]
        DELETE_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        GET_FIELD_NUMBER: _ClassVar[int]
        ID_FIELD_NUMBER: _ClassVar[int]
        INCREMENT_FIELD_NUMBER: _ClassVar[int]
        SET_FIELD_NUMBER: _ClassVar[int]
        SET_TTL_FIELD_NUMBER: _ClassVar[int]
        TXN_FIELD_NUMBER: _ClassVar[int]
        batch_get: BatchGetResponse
        batch_write: BatchWriteResponse
        delete: DeleteResponse
        error: bytes
        get: GetResponse
        id: int
        increment: IncrementResponse
        set: SetResponse
        set_ttl: SetTtlResponse
        txn: TxnResponse
        def __init__(self, id: _Optional[int] = ..., get: _Optional[_Union[GetResponse, _Mapping]] = ..., set: _Optional[_Union[SetResponse, _Mapping]] = ..., delete: _Optional[_Union[DeleteResponse, _Mapping]] = ..., increment: _Optional[_Union[IncrementResponse, _Mapping]] = ..., batch_get: _Optional[_Union[BatchGetResponse, _Mapping]] = ..., batch_write: _Optional[_Union[BatchWriteResponse, _Mapping]] = ..., error: _Optional[bytes] = ..., set_ttl: _Optional[_Union[SetTtlResponse, _Mapping]] = ..., txn: _Optional[_Union[TxnResponse, _Mapping]] = ...) -> None: ...
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    ROUTES_FIELD_NUMBER: _ClassVar[int]
    answers: _containers.RepeatedCompositeFieldContainer[SessionResponse.Answer]
    routes: Routes
    def __init__(self, answers: _Optional[_Iterable[_Union[SessionResponse.Answer, _Mapping]]] = ..., routes: _Optional[_Union[Routes, _Mapping]] = ...) -> None: ...

class SetRequest(_message.Message):
    __slots__ = ["condition", "key", "lease", "request_id", "return_previous", "ttl_ms", "value"]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    RETURN_PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    condition: Condition
    key: bytes
    lease: int
    request_id: RequestId
    return_previous: bool
    ttl_ms: int
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., condition: _Optional[_Union[Condition, _Mapping]] = ..., return_previous: bool = ..., request_id: _Optional[_Union[RequestId, _Mapping]] = ..., ttl_ms: _Optional[int] = ..., lease: _Optional[int] = ...) -> None: ...

class SetResponse(_message.Message):
    __slots__ = ["previous", "revision", "shard", "version"]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    previous: KeyState
    revision: int
    shard: int
    version: int
    def __init__(self, version: _Optional[int] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ..., previous: _Optional[_Union[KeyState, _Mapping]] = ...) -> None: ...

class SetTtlRequest(_message.Message):
    __slots__ = ["key", "request_id", "ttl_ms"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    request_id: RequestId
    ttl_ms: int
    def __init__(self, key: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., request_id: _Optional[_Union[RequestId, _Mapping]] = ...) -> None: ...

class SetTtlResponse(_message.Message):
    __slots__ = ["revision", "shard", "version"]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    revision: int
    shard: int
    version: int
    def __init__(self, version: _Optional[int] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...

class TxnRequest(_message.Message):
    __slots__ = ["compare", "failure", "request_id", "success"]
    class Compare(_message.Message):
        __slots__ = ["key", "number", "relation", "value", "version"]
        class Relation(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
            __slots__ = []
        EQUAL: TxnRequest.Compare.Relation
        GREATER: TxnRequest.Compare.Relation
        KEY_FIELD_NUMBER: _ClassVar[int]
        LESS: TxnRequest.Compare.Relation
        NOT_EQUAL: TxnRequest.Compare.Relation
        NUMBER_FIELD_NUMBER: _ClassVar[int]
        RELATION_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        VERSION_FIELD_NUMBER: _ClassVar[int]
        key: bytes
        number: int
        relation: TxnRequest.Compare.Relation
        value: bytes
        version: int
        def __init__(self, key: _Optional[bytes] = ..., relation: _Optional[_Union[TxnRequest.Compare.Relation, str]] = ..., version: _Optional[int] = ..., value: _Optional[bytes] = ..., number: _Optional[int] = ...) -> None: ...
    class Delete(_message.Message):
        __slots__ = ["key", "prefix"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        PREFIX_FIELD_NUMBER: _ClassVar[int]
        key: bytes
        prefix: bool
        def __init__(self, key: _Optional[bytes] = ..., prefix: bool = ...) -> None: ...
    class Get(_message.Message):
        __slots__ = ["key"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        key: bytes
        def __init__(self, key: _Optional[bytes] = ...) -> None: ...
    class Increment(_message.Message):
        __slots__ = ["by", "key"]
        BY_FIELD_NUMBER: _ClassVar[int]
        KEY_FIELD_NUMBER: _ClassVar[int]
        by: int
        key: bytes
        def __init__(self, key: _Optional[bytes] = ..., by: _Optional[int] = ...) -> None: ...
    class Operation(_message.Message):
        __slots__ = ["delete", "get", "increment", "put"]
        DELETE_FIELD_NUMBER: _ClassVar[int]
        GET_FIELD_NUMBER: _ClassVar[int]
        INCREMENT_FIELD_NUMBER: _ClassVar[int]
        PUT_FIELD_NUMBER: _ClassVar[int]
        delete: TxnRequest.Delete
        get: TxnRequest.Get
        increment: TxnRequest.Increment
        put: TxnRequest.Put
        def __init__(self, get: _Optional[_Union[TxnRequest.Get, _Mapping]] = ..., put: _Optional[_Union[TxnRequest.Put, _Mapping]] = ..., delete: _Optional[_Union[TxnRequest.Delete, _Mapping]] = ..., increment: _Optional[_Union[TxnRequest.Increment, _Mapping]] = ...) -> None: ...
    class Put(_message.Message):
        __slots__ = ["key", "lease", "ttl_ms", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        LEASE_FIELD_NUMBER: _ClassVar[int]
        TTL_MS_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: bytes
        lease: int
        ttl_ms: int
        value: bytes
        def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., lease: _Optional[int] = ...) -> None: ...
    COMPARE_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SUCCESS_FIELD_NUMBER: _ClassVar[int]
    compare: _containers.RepeatedCompositeFieldContainer[TxnRequest.Compare]
    failure: _containers.RepeatedCompositeFieldContainer[TxnRequest.Operation]
    request_id: RequestId
    success: _containers.RepeatedCompositeFieldContainer[TxnRequest.Operation]
    def __init__(self, compare: _Optional[_Iterable[_Union[TxnRequest.Compare, _Mapping]]] = ..., success: _Optional[_Iterable[_Union[TxnRequest.Operation, _Mapping]]] = ..., failure: _Optional[_Iterable[_Union[TxnRequest.Operation, _Mapping]]] = ..., request_id: _Optional[_Union[RequestId, _Mapping]] = ...) -> None: ...

class TxnResponse(_message.Message):
    __slots__ = ["results", "revision", "shard", "succeeded"]
    class Result(_message.Message):
        __slots__ = ["deleted", "exists", "revision", "shard", "value", "version"]
        DELETED_FIELD_NUMBER: _ClassVar[int]
        EXISTS_FIELD_NUMBER: _ClassVar[int]
        REVISION_FIELD_NUMBER: _ClassVar[int]
        SHARD_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        VERSION_FIELD_NUMBER: _ClassVar[int]
        deleted: int
        exists: bool
        revision: int
        shard: int
        value: bytes
        version: int
        def __init__(self, exists: bool = ..., value: _Optional[bytes] = ..., version: _Optional[int] = ..., deleted: _Optional[int] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[TxnResponse.Result]
    revision: int
    shard: int
    succeeded: bool
    def __init__(self, succeeded: bool = ..., results: _Optional[_Iterable[_Union[TxnResponse.Result, _Mapping]]] = ..., shard: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...
