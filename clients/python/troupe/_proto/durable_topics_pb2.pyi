# mypy: ignore-errors
from . import actor_pb2 as _actor_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AppendRequest(_message.Message):
    __slots__ = ["idempotency_key", "messages", "request_id", "topic"]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    idempotency_key: str
    messages: _containers.RepeatedCompositeFieldContainer[StoredMessage]
    request_id: _actor_pb2.CallId
    topic: str
    def __init__(self, topic: _Optional[str] = ..., messages: _Optional[_Iterable[_Union[StoredMessage, _Mapping]]] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ..., idempotency_key: _Optional[str] = ...) -> None: ...

class AppendResponse(_message.Message):
    __slots__ = ["sequence"]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    def __init__(self, sequence: _Optional[int] = ...) -> None: ...

class CommitCursorRequest(_message.Message):
    __slots__ = ["consumer", "if_cursor", "if_rewinds", "next", "request_id", "rewind", "topic"]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    IF_CURSOR_FIELD_NUMBER: _ClassVar[int]
    IF_REWINDS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REWIND_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    consumer: str
    if_cursor: int
    if_rewinds: int
    next: int
    request_id: _actor_pb2.CallId
    rewind: bool
    topic: str
    def __init__(self, topic: _Optional[str] = ..., consumer: _Optional[str] = ..., next: _Optional[int] = ..., rewind: bool = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ..., if_cursor: _Optional[int] = ..., if_rewinds: _Optional[int] = ...) -> None: ...

class CommitCursorResponse(_message.Message):
    __slots__ = ["cursor"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    cursor: int
    def __init__(self, cursor: _Optional[int] = ...) -> None: ...

class CreateFeedRequest(_message.Message):
    __slots__ = ["actor_type", "consumer", "method", "topic"]
    ACTOR_TYPE_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    actor_type: str
    consumer: str
    method: str
    topic: str
    def __init__(self, topic: _Optional[str] = ..., consumer: _Optional[str] = ..., actor_type: _Optional[str] = ..., method: _Optional[str] = ...) -> None: ...

class CreateFeedResponse(_message.Message):
    __slots__ = ["created"]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    created: bool
    def __init__(self, created: bool = ...) -> None: ...

class CreateTopicRequest(_message.Message):
    __slots__ = ["max_age_ms", "max_bytes", "max_messages", "request_id", "topic"]
    MAX_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    max_age_ms: int
    max_bytes: int
    max_messages: int
    request_id: _actor_pb2.CallId
    topic: str
    def __init__(self, topic: _Optional[str] = ..., max_messages: _Optional[int] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ..., max_age_ms: _Optional[int] = ..., max_bytes: _Optional[int] = ...) -> None: ...

class CreateTopicResponse(_message.Message):
    __slots__ = ["created"]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    created: bool
    def __init__(self, created: bool = ...) -> None: ...

class DeleteConsumerRequest(_message.Message):
    __slots__ = ["consumer", "request_id", "topic"]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    consumer: str
    request_id: _actor_pb2.CallId
    topic: str
    def __init__(self, topic: _Optional[str] = ..., consumer: _Optional[str] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ...) -> None: ...

class DeleteConsumerResponse(_message.Message):
    __slots__ = ["deleted"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    def __init__(self, deleted: bool = ...) -> None: ...

class DeleteTopicRequest(_message.Message):
    __slots__ = ["request_id", "topic"]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    request_id: _actor_pb2.CallId
    topic: str
    def __init__(self, topic: _Optional[str] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ...) -> None: ...

class DeleteTopicResponse(_message.Message):
    __slots__ = ["deleted"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    def __init__(self, deleted: bool = ...) -> None: ...

class DescribeTopicRequest(_message.Message):
    __slots__ = ["topic"]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    topic: str
    def __init__(self, topic: _Optional[str] = ...) -> None: ...

class FetchRequest(_message.Message):
    __slots__ = ["consumer", "filter", "if_cursor", "max_messages", "topic", "wait_ms"]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    IF_CURSOR_FIELD_NUMBER: _ClassVar[int]
    MAX_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    consumer: str
    filter: str
    if_cursor: int
    max_messages: int
    topic: str
    wait_ms: int
    def __init__(self, topic: _Optional[str] = ..., consumer: _Optional[str] = ..., filter: _Optional[str] = ..., max_messages: _Optional[int] = ..., wait_ms: _Optional[int] = ..., if_cursor: _Optional[int] = ..., **kwargs) -> None: ...

class FetchResponse(_message.Message):
    __slots__ = ["cursor", "messages", "next", "rewinds", "skipped"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    REWINDS_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    cursor: int
    messages: _containers.RepeatedCompositeFieldContainer[StoredMessage]
    next: int
    rewinds: int
    skipped: int
    def __init__(self, messages: _Optional[_Iterable[_Union[StoredMessage, _Mapping]]] = ..., next: _Optional[int] = ..., skipped: _Optional[int] = ..., cursor: _Optional[int] = ..., rewinds: _Optional[int] = ...) -> None: ...

class ListTopicsRequest(_message.Message):
    __slots__ = ["page_token"]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    page_token: str
    def __init__(self, page_token: _Optional[str] = ...) -> None: ...

class ListTopicsResponse(_message.Message):
    __slots__ = ["next_page_token", "topics"]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    next_page_token: str
    topics: _containers.RepeatedCompositeFieldContainer[TopicInfo]
    def __init__(self, topics: _Optional[_Iterable[_Union[TopicInfo, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class StoredMessage(_message.Message):
    __slots__ = ["data", "sequence", "subject", "time_ms"]
    DATA_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    sequence: int
    subject: str
    time_ms: int
    def __init__(self, sequence: _Optional[int] = ..., time_ms: _Optional[int] = ..., subject: _Optional[str] = ..., data: _Optional[bytes] = ...) -> None: ...

class TopicInfo(_message.Message):
    __slots__ = ["bytes", "chose_default_number", "consumers", "first", "gaps", "incarnation", "index", "keeps_unread", "last", "last_feed_epoch", "max_age_ms", "max_bytes", "max_messages", "topic"]
    class Consumer(_message.Message):
        __slots__ = ["feed", "name", "next", "rewinds"]
        FEED_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        NEXT_FIELD_NUMBER: _ClassVar[int]
        REWINDS_FIELD_NUMBER: _ClassVar[int]
        feed: TopicInfo.Feed
        name: str
        next: int
        rewinds: int
        def __init__(self, name: _Optional[str] = ..., next: _Optional[int] = ..., rewinds: _Optional[int] = ..., feed: _Optional[_Union[TopicInfo.Feed, _Mapping]] = ...) -> None: ...
    class Feed(_message.Message):
        __slots__ = ["actor_type", "busy", "epoch", "method", "paused"]
        ACTOR_TYPE_FIELD_NUMBER: _ClassVar[int]
        BUSY_FIELD_NUMBER: _ClassVar[int]
        EPOCH_FIELD_NUMBER: _ClassVar[int]
        METHOD_FIELD_NUMBER: _ClassVar[int]
        PAUSED_FIELD_NUMBER: _ClassVar[int]
        actor_type: str
        busy: bool
        epoch: int
        method: str
        paused: str
        def __init__(self, actor_type: _Optional[str] = ..., method: _Optional[str] = ..., paused: _Optional[str] = ..., epoch: _Optional[int] = ..., busy: bool = ...) -> None: ...
    class Index(_message.Message):
        __slots__ = ["begin", "begin_row", "bytes", "due_ms", "end", "end_row", "newest", "newest_ms", "oldest", "popped_ms", "spent_row"]
        BEGIN_FIELD_NUMBER: _ClassVar[int]
        BEGIN_ROW_FIELD_NUMBER: _ClassVar[int]
        BYTES_FIELD_NUMBER: _ClassVar[int]
        DUE_MS_FIELD_NUMBER: _ClassVar[int]
        END_FIELD_NUMBER: _ClassVar[int]
        END_ROW_FIELD_NUMBER: _ClassVar[int]
        NEWEST_FIELD_NUMBER: _ClassVar[int]
        NEWEST_MS_FIELD_NUMBER: _ClassVar[int]
        OLDEST_FIELD_NUMBER: _ClassVar[int]
        POPPED_MS_FIELD_NUMBER: _ClassVar[int]
        SPENT_ROW_FIELD_NUMBER: _ClassVar[int]
        begin: int
        begin_row: int
        bytes: int
        due_ms: int
        end: int
        end_row: int
        newest: bytes
        newest_ms: int
        oldest: bytes
        popped_ms: int
        spent_row: int
        def __init__(self, begin: _Optional[int] = ..., end: _Optional[int] = ..., bytes: _Optional[int] = ..., oldest: _Optional[bytes] = ..., begin_row: _Optional[int] = ..., end_row: _Optional[int] = ..., newest: _Optional[bytes] = ..., popped_ms: _Optional[int] = ..., newest_ms: _Optional[int] = ..., spent_row: _Optional[int] = ..., due_ms: _Optional[int] = ...) -> None: ...
    BYTES_FIELD_NUMBER: _ClassVar[int]
    CHOSE_DEFAULT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    CONSUMERS_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    GAPS_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    KEEPS_UNREAD_FIELD_NUMBER: _ClassVar[int]
    LAST_FEED_EPOCH_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    chose_default_number: bool
    consumers: _containers.RepeatedCompositeFieldContainer[TopicInfo.Consumer]
    first: int
    gaps: _containers.RepeatedCompositeFieldContainer[_actor_pb2.NumberGap]
    incarnation: int
    index: TopicInfo.Index
    keeps_unread: bool
    last: int
    last_feed_epoch: int
    max_age_ms: int
    max_bytes: int
    max_messages: int
    topic: str
    def __init__(self, topic: _Optional[str] = ..., max_messages: _Optional[int] = ..., first: _Optional[int] = ..., last: _Optional[int] = ..., consumers: _Optional[_Iterable[_Union[TopicInfo.Consumer, _Mapping]]] = ..., max_age_ms: _Optional[int] = ..., max_bytes: _Optional[int] = ..., bytes: _Optional[int] = ..., gaps: _Optional[_Iterable[_Union[_actor_pb2.NumberGap, _Mapping]]] = ..., keeps_unread: bool = ..., chose_default_number: bool = ..., incarnation: _Optional[int] = ..., last_feed_epoch: _Optional[int] = ..., index: _Optional[_Union[TopicInfo.Index, _Mapping]] = ...) -> None: ...

class UpdateTopicRequest(_message.Message):
    __slots__ = ["max_age_ms", "max_bytes", "max_messages", "request_id", "topic"]
    MAX_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    max_age_ms: int
    max_bytes: int
    max_messages: int
    request_id: _actor_pb2.CallId
    topic: str
    def __init__(self, topic: _Optional[str] = ..., max_messages: _Optional[int] = ..., max_age_ms: _Optional[int] = ..., max_bytes: _Optional[int] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ...) -> None: ...
