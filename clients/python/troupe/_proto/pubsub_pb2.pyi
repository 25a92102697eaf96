# mypy: ignore-errors
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ListSubscriptionsRequest(_message.Message):
    __slots__ = ["page_token"]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    page_token: str
    def __init__(self, page_token: _Optional[str] = ...) -> None: ...

class ListSubscriptionsResponse(_message.Message):
    __slots__ = ["next_page_token", "subscriptions", "total", "unreachable_nodes"]
    class Subscription(_message.Message):
        __slots__ = ["client", "delivered", "dropped", "group", "node", "pattern", "queued_bytes"]
        CLIENT_FIELD_NUMBER: _ClassVar[int]
        DELIVERED_FIELD_NUMBER: _ClassVar[int]
        DROPPED_FIELD_NUMBER: _ClassVar[int]
        GROUP_FIELD_NUMBER: _ClassVar[int]
        NODE_FIELD_NUMBER: _ClassVar[int]
        PATTERN_FIELD_NUMBER: _ClassVar[int]
        QUEUED_BYTES_FIELD_NUMBER: _ClassVar[int]
        client: str
        delivered: int
        dropped: int
        group: str
        node: str
        pattern: str
        queued_bytes: int
        def __init__(self, node: _Optional[str] = ..., pattern: _Optional[str] = ..., group: _Optional[str] = ..., client: _Optional[str] = ..., delivered: _Optional[int] = ..., dropped: _Optional[int] = ..., queued_bytes: _Optional[int] = ...) -> None: ...
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_NODES_FIELD_NUMBER: _ClassVar[int]
    next_page_token: str
    subscriptions: _containers.RepeatedCompositeFieldContainer[ListSubscriptionsResponse.Subscription]
    total: int
    unreachable_nodes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, subscriptions: _Optional[_Iterable[_Union[ListSubscriptionsResponse.Subscription, _Mapping]]] = ..., total: _Optional[int] = ..., unreachable_nodes: _Optional[_Iterable[str]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class PublishAckedRequest(_message.Message):
    __slots__ = ["backoff_ms", "max_attempts", "message"]
    BACKOFF_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    backoff_ms: int
    max_attempts: int
    message: TopicMessage
    def __init__(self, message: _Optional[_Union[TopicMessage, _Mapping]] = ..., max_attempts: _Optional[int] = ..., backoff_ms: _Optional[int] = ...) -> None: ...

class PublishAckedResponse(_message.Message):
    __slots__ = ["acknowledged", "attempts"]
    ACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    acknowledged: int
    attempts: int
    def __init__(self, acknowledged: _Optional[int] = ..., attempts: _Optional[int] = ...) -> None: ...

class PublishRequest(_message.Message):
    __slots__ = ["messages"]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[TopicMessage]
    def __init__(self, messages: _Optional[_Iterable[_Union[TopicMessage, _Mapping]]] = ...) -> None: ...

class PublishResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class SubscribeRequest(_message.Message):
    __slots__ = ["acks", "open"]
    class Ack(_message.Message):
        __slots__ = ["error", "token"]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        TOKEN_FIELD_NUMBER: _ClassVar[int]
        error: str
        token: int
        def __init__(self, token: _Optional[int] = ..., error: _Optional[str] = ...) -> None: ...
    class Open(_message.Message):
        __slots__ = ["client", "group", "pattern", "subscriber_id"]
        CLIENT_FIELD_NUMBER: _ClassVar[int]
        GROUP_FIELD_NUMBER: _ClassVar[int]
        PATTERN_FIELD_NUMBER: _ClassVar[int]
        SUBSCRIBER_ID_FIELD_NUMBER: _ClassVar[int]
        client: str
        group: str
        pattern: str
        subscriber_id: str
        def __init__(self, pattern: _Optional[str] = ..., group: _Optional[str] = ..., client: _Optional[str] = ..., subscriber_id: _Optional[str] = ...) -> None: ...
    ACKS_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    acks: _containers.RepeatedCompositeFieldContainer[SubscribeRequest.Ack]
    open: SubscribeRequest.Open
    def __init__(self, open: _Optional[_Union[SubscribeRequest.Open, _Mapping]] = ..., acks: _Optional[_Iterable[_Union[SubscribeRequest.Ack, _Mapping]]] = ...) -> None: ...

class SubscribeResponse(_message.Message):
    __slots__ = ["gap", "messages", "opened"]
    class Gap(_message.Message):
        __slots__ = ["dropped"]
        DROPPED_FIELD_NUMBER: _ClassVar[int]
        dropped: int
        def __init__(self, dropped: _Optional[int] = ...) -> None: ...
    GAP_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    OPENED_FIELD_NUMBER: _ClassVar[int]
    gap: SubscribeResponse.Gap
    messages: _containers.RepeatedCompositeFieldContainer[TopicMessage]
    opened: bool
    def __init__(self, opened: bool = ..., gap: _Optional[_Union[SubscribeResponse.Gap, _Mapping]] = ..., messages: _Optional[_Iterable[_Union[TopicMessage, _Mapping]]] = ...) -> None: ...

class TopicMessage(_message.Message):
    __slots__ = ["ack_token", "data", "id", "to", "topic", "traceparent", "tracestate"]
    ACK_TOKEN_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    TRACESTATE_FIELD_NUMBER: _ClassVar[int]
    ack_token: int
    data: bytes
    id: str
    to: str
    topic: str
    traceparent: str
    tracestate: str
    def __init__(self, topic: _Optional[str] = ..., data: _Optional[bytes] = ..., to: _Optional[str] = ..., id: _Optional[str] = ..., ack_token: _Optional[int] = ..., traceparent: _Optional[str] = ..., tracestate: _Optional[str] = ...) -> None: ...
