# mypy: ignore-errors
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

ACTOR_STATE_RESTARTING: ActorState
ACTOR_STATE_RUNNING: ActorState
ACTOR_STATE_STARTING: ActorState
ACTOR_STATE_STOPPING: ActorState
ACTOR_STATE_UNSPECIFIED: ActorState
DESCRIPTOR: _descriptor.FileDescriptor

class Accepted(_message.Message):
    __slots__ = ["dropped", "node"]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    dropped: bool
    node: str
    def __init__(self, node: _Optional[str] = ..., dropped: bool = ...) -> None: ...

class ActorInfo(_message.Message):
    __slots__ = ["handled", "id", "last_failure", "mailbox_capacity", "mailbox_depth", "messages", "name", "node", "parent_id", "restarts", "state", "type"]
    HANDLED_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LAST_FAILURE_FIELD_NUMBER: _ClassVar[int]
    MAILBOX_CAPACITY_FIELD_NUMBER: _ClassVar[int]
    MAILBOX_DEPTH_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    RESTARTS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    handled: int
    id: int
    last_failure: str
    mailbox_capacity: int
    mailbox_depth: int
    messages: _containers.RepeatedCompositeFieldContainer[MessageType]
    name: str
    node: str
    parent_id: int
    restarts: int
    state: ActorState
    type: str
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., type: _Optional[str] = ..., node: _Optional[str] = ..., state: _Optional[_Union[ActorState, str]] = ..., parent_id: _Optional[int] = ..., mailbox_depth: _Optional[int] = ..., mailbox_capacity: _Optional[int] = ..., handled: _Optional[int] = ..., restarts: _Optional[int] = ..., last_failure: _Optional[str] = ..., messages: _Optional[_Iterable[_Union[MessageType, _Mapping]]] = ...) -> None: ...

class Call(_message.Message):
    __slots__ = ["actor", "callers", "idempotency_key", "json", "message", "node", "protobuf", "read_only", "request_id", "retry", "traceparent", "tracestate"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    CALLERS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    PROTOBUF_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    TRACESTATE_FIELD_NUMBER: _ClassVar[int]
    actor: str
    callers: _containers.RepeatedScalarFieldContainer[str]
    idempotency_key: str
    json: str
    message: str
    node: str
    protobuf: bytes
    read_only: bool
    request_id: CallId
    retry: bool
    traceparent: str
    tracestate: str
    def __init__(self, actor: _Optional[str] = ..., node: _Optional[str] = ..., message: _Optional[str] = ..., protobuf: _Optional[bytes] = ..., json: _Optional[str] = ..., request_id: _Optional[_Union[CallId, _Mapping]] = ..., idempotency_key: _Optional[str] = ..., retry: bool = ..., traceparent: _Optional[str] = ..., tracestate: _Optional[str] = ..., callers: _Optional[_Iterable[str]] = ..., read_only: bool = ...) -> None: ...

class CallError(_message.Message):
    __slots__ = ["delivery", "public_message", "reason"]
    class Delivery(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    APPLICATION: CallError.Reason
    CALL_CYCLE: CallError.Reason
    CONNECTION_LOST: CallError.Reason
    DELIVERED: CallError.Delivery
    DELIVERY_FIELD_NUMBER: _ClassVar[int]
    DELIVERY_UNSPECIFIED: CallError.Delivery
    DENIED: CallError.Reason
    DUPLICATE: CallError.Reason
    HOST_UNAVAILABLE: CallError.Reason
    MAILBOX_FULL: CallError.Reason
    MALFORMED: CallError.Reason
    MAYBE_DELIVERED: CallError.Delivery
    NOT_DELIVERED: CallError.Delivery
    OVERLOADED: CallError.Reason
    PUBLIC_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REASON_UNSPECIFIED: CallError.Reason
    REQUEST_ID_IN_USE: CallError.Reason
    SUSPENDED: CallError.Reason
    TIMEOUT: CallError.Reason
    TOO_LARGE: CallError.Reason
    UNKNOWN_ACTOR: CallError.Reason
    UNKNOWN_MESSAGE: CallError.Reason
    UPGRADE_NEEDED: CallError.Reason
    delivery: CallError.Delivery
    public_message: str
    reason: CallError.Reason
    def __init__(self, reason: _Optional[_Union[CallError.Reason, str]] = ..., delivery: _Optional[_Union[CallError.Delivery, str]] = ..., public_message: _Optional[str] = ...) -> None: ...

class CallId(_message.Message):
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

class ClientFrame(_message.Message):
    __slots__ = ["ask", "id", "tell", "timeout_ms"]
    ASK_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    TELL_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    ask: Call
    id: int
    tell: Call
    timeout_ms: int
    def __init__(self, id: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., ask: _Optional[_Union[Call, _Mapping]] = ..., tell: _Optional[_Union[Call, _Mapping]] = ...) -> None: ...

class ClientFrames(_message.Message):
    __slots__ = ["frames"]
    FRAMES_FIELD_NUMBER: _ClassVar[int]
    frames: _containers.RepeatedCompositeFieldContainer[ClientFrame]
    def __init__(self, frames: _Optional[_Iterable[_Union[ClientFrame, _Mapping]]] = ...) -> None: ...

class Event(_message.Message):
    __slots__ = ["protobuf", "sequence", "skipped", "time_ms", "type", "version"]
    PROTOBUF_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    protobuf: bytes
    sequence: int
    skipped: int
    time_ms: int
    type: str
    version: int
    def __init__(self, sequence: _Optional[int] = ..., type: _Optional[str] = ..., version: _Optional[int] = ..., protobuf: _Optional[bytes] = ..., time_ms: _Optional[int] = ..., skipped: _Optional[int] = ...) -> None: ...

class ListActorsRequest(_message.Message):
    __slots__ = ["name_prefix", "node", "page_size", "page_token"]
    NAME_PREFIX_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    name_prefix: str
    node: str
    page_size: int
    page_token: str
    def __init__(self, name_prefix: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., node: _Optional[str] = ...) -> None: ...

class ListActorsResponse(_message.Message):
    __slots__ = ["actors", "next_page_token", "unreachable_nodes"]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_NODES_FIELD_NUMBER: _ClassVar[int]
    actors: _containers.RepeatedCompositeFieldContainer[ActorInfo]
    next_page_token: str
    unreachable_nodes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, actors: _Optional[_Iterable[_Union[ActorInfo, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., unreachable_nodes: _Optional[_Iterable[str]] = ...) -> None: ...

class LookupRequest(_message.Message):
    __slots__ = ["actor", "node"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    actor: str
    node: str
    def __init__(self, actor: _Optional[str] = ..., node: _Optional[str] = ...) -> None: ...

class LookupResponse(_message.Message):
    __slots__ = ["durable", "messages", "node"]
    DURABLE_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    durable: bool
    messages: _containers.RepeatedCompositeFieldContainer[MessageType]
    node: str
    def __init__(self, node: _Optional[str] = ..., messages: _Optional[_Iterable[_Union[MessageType, _Mapping]]] = ..., durable: bool = ...) -> None: ...

class MessageType(_message.Message):
    __slots__ = ["json_template", "name", "read_only", "reply"]
    JSON_TEMPLATE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    REPLY_FIELD_NUMBER: _ClassVar[int]
    json_template: str
    name: str
    read_only: bool
    reply: str
    def __init__(self, name: _Optional[str] = ..., reply: _Optional[str] = ..., json_template: _Optional[str] = ..., read_only: bool = ...) -> None: ...

class NumberGap(_message.Message):
    __slots__ = ["first", "last"]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    first: int
    last: int
    def __init__(self, first: _Optional[int] = ..., last: _Optional[int] = ...) -> None: ...

class Reply(_message.Message):
    __slots__ = ["json", "message", "node", "protobuf"]
    JSON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    PROTOBUF_FIELD_NUMBER: _ClassVar[int]
    json: str
    message: str
    node: str
    protobuf: bytes
    def __init__(self, node: _Optional[str] = ..., message: _Optional[str] = ..., protobuf: _Optional[bytes] = ..., json: _Optional[str] = ...) -> None: ...

class Response(_message.Message):
    __slots__ = ["code", "error", "reply", "tag", "timed_out"]
    CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    REPLY_FIELD_NUMBER: _ClassVar[int]
    TAG_FIELD_NUMBER: _ClassVar[int]
    TIMED_OUT_FIELD_NUMBER: _ClassVar[int]
    code: int
    error: str
    reply: Reply
    tag: int
    timed_out: bool
    def __init__(self, tag: _Optional[int] = ..., code: _Optional[int] = ..., error: _Optional[str] = ..., reply: _Optional[_Union[Reply, _Mapping]] = ..., timed_out: bool = ...) -> None: ...

class ServerFrame(_message.Message):
    __slots__ = ["accepted", "failure", "id", "reply"]
    class Failure(_message.Message):
        __slots__ = ["code", "error", "message"]
        CODE_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        MESSAGE_FIELD_NUMBER: _ClassVar[int]
        code: int
        error: CallError
        message: str
        def __init__(self, code: _Optional[int] = ..., message: _Optional[str] = ..., error: _Optional[_Union[CallError, _Mapping]] = ...) -> None: ...
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    REPLY_FIELD_NUMBER: _ClassVar[int]
    accepted: Accepted
    failure: ServerFrame.Failure
    id: int
    reply: Reply
    def __init__(self, id: _Optional[int] = ..., reply: _Optional[_Union[Reply, _Mapping]] = ..., accepted: _Optional[_Union[Accepted, _Mapping]] = ..., failure: _Optional[_Union[ServerFrame.Failure, _Mapping]] = ...) -> None: ...

class ServerFrames(_message.Message):
    __slots__ = ["frames"]
    FRAMES_FIELD_NUMBER: _ClassVar[int]
    frames: _containers.RepeatedCompositeFieldContainer[ServerFrame]
    def __init__(self, frames: _Optional[_Iterable[_Union[ServerFrame, _Mapping]]] = ...) -> None: ...

class StoredState(_message.Message):
    __slots__ = ["protobuf", "type", "version"]
    PROTOBUF_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    protobuf: bytes
    type: str
    version: int
    def __init__(self, type: _Optional[str] = ..., version: _Optional[int] = ..., protobuf: _Optional[bytes] = ...) -> None: ...

class ActorState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
