# mypy: ignore-errors
from . import actor_pb2 as _actor_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ActorStatus(_message.Message):
    __slots__ = ["actor", "attempt", "dead_letter_count", "dead_letters", "exists", "idle", "last_error", "queued", "redacted", "running", "state", "version"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTER_COUNT_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    IDLE_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    REDACTED_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    actor: str
    attempt: int
    dead_letter_count: int
    dead_letters: _containers.RepeatedCompositeFieldContainer[DeadLetterInfo]
    exists: bool
    idle: bool
    last_error: str
    queued: int
    redacted: bool
    running: bool
    state: StoredPayload
    version: int
    def __init__(self, actor: _Optional[str] = ..., exists: bool = ..., version: _Optional[int] = ..., state: _Optional[_Union[StoredPayload, _Mapping]] = ..., idle: bool = ..., running: bool = ..., queued: _Optional[int] = ..., attempt: _Optional[int] = ..., last_error: _Optional[str] = ..., dead_letter_count: _Optional[int] = ..., dead_letters: _Optional[_Iterable[_Union[DeadLetterInfo, _Mapping]]] = ..., redacted: bool = ...) -> None: ...

class DeadLetterInfo(_message.Message):
    __slots__ = ["actor", "error", "failed_ms", "message", "number", "reminder", "sender", "sent_ms"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    FAILED_MS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    REMINDER_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    SENT_MS_FIELD_NUMBER: _ClassVar[int]
    actor: str
    error: str
    failed_ms: int
    message: StoredPayload
    number: int
    reminder: str
    sender: str
    sent_ms: int
    def __init__(self, number: _Optional[int] = ..., message: _Optional[_Union[StoredPayload, _Mapping]] = ..., sender: _Optional[str] = ..., reminder: _Optional[str] = ..., sent_ms: _Optional[int] = ..., error: _Optional[str] = ..., failed_ms: _Optional[int] = ..., actor: _Optional[str] = ...) -> None: ...

class DeleteActorRequest(_message.Message):
    __slots__ = ["actor", "request_id"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    actor: str
    request_id: _actor_pb2.CallId
    def __init__(self, actor: _Optional[str] = ..., request_id: _Optional[_Union[_actor_pb2.CallId, _Mapping]] = ...) -> None: ...

class DeleteActorResponse(_message.Message):
    __slots__ = ["deleted"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    def __init__(self, deleted: bool = ...) -> None: ...

class DescribeActorRequest(_message.Message):
    __slots__ = ["actor"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    actor: str
    def __init__(self, actor: _Optional[str] = ...) -> None: ...

class DescribeActorResponse(_message.Message):
    __slots__ = ["active", "actor", "dead_letters", "durable", "host", "host_error", "inbox", "is_run", "journal", "open_requests", "outbox", "owner", "reminders", "shard", "state", "suspended", "version", "written_ms"]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
    DURABLE_FIELD_NUMBER: _ClassVar[int]
    HOST_ERROR_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    INBOX_FIELD_NUMBER: _ClassVar[int]
    IS_RUN_FIELD_NUMBER: _ClassVar[int]
    JOURNAL_FIELD_NUMBER: _ClassVar[int]
    OPEN_REQUESTS_FIELD_NUMBER: _ClassVar[int]
    OUTBOX_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    REMINDERS_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WRITTEN_MS_FIELD_NUMBER: _ClassVar[int]
    active: bool
    actor: str
    dead_letters: int
    durable: bool
    host: str
    host_error: str
    inbox: QueueInfo
    is_run: bool
    journal: JournalInfo
    open_requests: int
    outbox: QueueInfo
    owner: str
    reminders: _containers.RepeatedCompositeFieldContainer[ReminderInfo]
    shard: int
    state: StoredPayload
    suspended: str
    version: int
    written_ms: int
    def __init__(self, actor: _Optional[str] = ..., durable: bool = ..., shard: _Optional[int] = ..., owner: _Optional[str] = ..., host: _Optional[str] = ..., active: bool = ..., host_error: _Optional[str] = ..., version: _Optional[int] = ..., written_ms: _Optional[int] = ..., state: _Optional[_Union[StoredPayload, _Mapping]] = ..., inbox: _Optional[_Union[QueueInfo, _Mapping]] = ..., outbox: _Optional[_Union[QueueInfo, _Mapping]] = ..., reminders: _Optional[_Iterable[_Union[ReminderInfo, _Mapping]]] = ..., journal: _Optional[_Union[JournalInfo, _Mapping]] = ..., dead_letters: _Optional[int] = ..., suspended: _Optional[str] = ..., open_requests: _Optional[int] = ..., is_run: bool = ...) -> None: ...

class ForgetTypeRequest(_message.Message):
    __slots__ = ["type"]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    type: str
    def __init__(self, type: _Optional[str] = ...) -> None: ...

class ForgetTypeResponse(_message.Message):
    __slots__ = ["forgotten"]
    FORGOTTEN_FIELD_NUMBER: _ClassVar[int]
    forgotten: bool
    def __init__(self, forgotten: bool = ...) -> None: ...

class GetActorStatusRequest(_message.Message):
    __slots__ = ["actor", "after_version", "wait_ms"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    AFTER_VERSION_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    actor: str
    after_version: int
    wait_ms: int
    def __init__(self, actor: _Optional[str] = ..., wait_ms: _Optional[int] = ..., after_version: _Optional[int] = ...) -> None: ...

class GetRunRequest(_message.Message):
    __slots__ = ["actor", "attempts", "wait_ms"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    actor: str
    attempts: bool
    wait_ms: int
    def __init__(self, actor: _Optional[str] = ..., wait_ms: _Optional[int] = ..., attempts: bool = ...) -> None: ...

class GetRunResponse(_message.Message):
    __slots__ = ["dead_letter_error", "dead_letters", "function_attempt", "function_error", "no_worker", "run", "steps", "steps_error", "values_withheld"]
    class Step(_message.Message):
        __slots__ = ["actor", "attempt", "entry", "error", "no_worker"]
        ACTOR_FIELD_NUMBER: _ClassVar[int]
        ATTEMPT_FIELD_NUMBER: _ClassVar[int]
        ENTRY_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        NO_WORKER_FIELD_NUMBER: _ClassVar[int]
        actor: str
        attempt: int
        entry: int
        error: str
        no_worker: bool
        def __init__(self, entry: _Optional[int] = ..., actor: _Optional[str] = ..., no_worker: bool = ..., attempt: _Optional[int] = ..., error: _Optional[str] = ...) -> None: ...
    DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTER_ERROR_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_ERROR_FIELD_NUMBER: _ClassVar[int]
    NO_WORKER_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    STEPS_ERROR_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    VALUES_WITHHELD_FIELD_NUMBER: _ClassVar[int]
    dead_letter_error: str
    dead_letters: int
    function_attempt: int
    function_error: str
    no_worker: bool
    run: Run
    steps: _containers.RepeatedCompositeFieldContainer[GetRunResponse.Step]
    steps_error: str
    values_withheld: bool
    def __init__(self, run: _Optional[_Union[Run, _Mapping]] = ..., values_withheld: bool = ..., function_error: _Optional[str] = ..., function_attempt: _Optional[int] = ..., dead_letters: _Optional[int] = ..., dead_letter_error: _Optional[str] = ..., no_worker: bool = ..., steps: _Optional[_Iterable[_Union[GetRunResponse.Step, _Mapping]]] = ..., steps_error: _Optional[str] = ...) -> None: ...

class JournalInfo(_message.Message):
    __slots__ = ["first", "gaps", "last", "snapshot"]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    GAPS_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    first: int
    gaps: _containers.RepeatedCompositeFieldContainer[_actor_pb2.NumberGap]
    last: int
    snapshot: int
    def __init__(self, first: _Optional[int] = ..., last: _Optional[int] = ..., snapshot: _Optional[int] = ..., gaps: _Optional[_Iterable[_Union[_actor_pb2.NumberGap, _Mapping]]] = ...) -> None: ...

class ListDeadLettersRequest(_message.Message):
    __slots__ = ["actor", "page_size", "page_token", "type"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    actor: str
    page_size: int
    page_token: str
    type: str
    def __init__(self, actor: _Optional[str] = ..., page_size: _Optional[int] = ..., type: _Optional[str] = ..., page_token: _Optional[str] = ..., **kwargs) -> None: ...

class ListDeadLettersResponse(_message.Message):
    __slots__ = ["dead_letters", "next", "next_page_token"]
    DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    dead_letters: _containers.RepeatedCompositeFieldContainer[DeadLetterInfo]
    next: int
    next_page_token: str
    def __init__(self, dead_letters: _Optional[_Iterable[_Union[DeadLetterInfo, _Mapping]]] = ..., next: _Optional[int] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListRunsRequest(_message.Message):
    __slots__ = ["page_size", "page_token", "statuses", "type"]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    page_size: int
    page_token: str
    statuses: _containers.RepeatedScalarFieldContainer[Run.Status]
    type: str
    def __init__(self, type: _Optional[str] = ..., statuses: _Optional[_Iterable[_Union[Run.Status, str]]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListRunsResponse(_message.Message):
    __slots__ = ["next_page_token", "runs", "unreadable"]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    UNREADABLE_FIELD_NUMBER: _ClassVar[int]
    next_page_token: str
    runs: _containers.RepeatedCompositeFieldContainer[Run]
    unreadable: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, runs: _Optional[_Iterable[_Union[Run, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., unreadable: _Optional[_Iterable[str]] = ...) -> None: ...

class ListTypesRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ListTypesResponse(_message.Message):
    __slots__ = ["counted", "types", "unreachable_nodes"]
    COUNTED_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_NODES_FIELD_NUMBER: _ClassVar[int]
    counted: bool
    types: _containers.RepeatedCompositeFieldContainer[VirtualTypeInfo]
    unreachable_nodes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, types: _Optional[_Iterable[_Union[VirtualTypeInfo, _Mapping]]] = ..., unreachable_nodes: _Optional[_Iterable[str]] = ..., counted: bool = ...) -> None: ...

class ListVirtualActorsRequest(_message.Message):
    __slots__ = ["id_prefix", "needing_attention", "page_size", "page_token", "sorted", "type"]
    ID_PREFIX_FIELD_NUMBER: _ClassVar[int]
    NEEDING_ATTENTION_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SORTED_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    id_prefix: str
    needing_attention: bool
    page_size: int
    page_token: str
    sorted: bool
    type: str
    def __init__(self, type: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., sorted: bool = ..., id_prefix: _Optional[str] = ..., needing_attention: bool = ...) -> None: ...

class ListVirtualActorsResponse(_message.Message):
    __slots__ = ["actors", "next_page_token", "summaries"]
    class Summary(_message.Message):
        __slots__ = ["actor", "backlog", "blocked", "dead_letters", "last_error", "reminders", "suspended", "unschedulable_reminders", "written_ms"]
        ACTOR_FIELD_NUMBER: _ClassVar[int]
        BACKLOG_FIELD_NUMBER: _ClassVar[int]
        BLOCKED_FIELD_NUMBER: _ClassVar[int]
        DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
        LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
        REMINDERS_FIELD_NUMBER: _ClassVar[int]
        SUSPENDED_FIELD_NUMBER: _ClassVar[int]
        UNSCHEDULABLE_REMINDERS_FIELD_NUMBER: _ClassVar[int]
        WRITTEN_MS_FIELD_NUMBER: _ClassVar[int]
        actor: str
        backlog: int
        blocked: bool
        dead_letters: int
        last_error: str
        reminders: int
        suspended: bool
        unschedulable_reminders: int
        written_ms: int
        def __init__(self, actor: _Optional[str] = ..., backlog: _Optional[int] = ..., dead_letters: _Optional[int] = ..., reminders: _Optional[int] = ..., written_ms: _Optional[int] = ..., last_error: _Optional[str] = ..., suspended: bool = ..., blocked: bool = ..., unschedulable_reminders: _Optional[int] = ...) -> None: ...
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SUMMARIES_FIELD_NUMBER: _ClassVar[int]
    actors: _containers.RepeatedScalarFieldContainer[str]
    next_page_token: str
    summaries: _containers.RepeatedCompositeFieldContainer[ListVirtualActorsResponse.Summary]
    def __init__(self, actors: _Optional[_Iterable[str]] = ..., next_page_token: _Optional[str] = ..., summaries: _Optional[_Iterable[_Union[ListVirtualActorsResponse.Summary, _Mapping]]] = ...) -> None: ...

class QueueInfo(_message.Message):
    __slots__ = ["blocked", "failures", "first_message", "first_number", "last_error", "oldest_age_ms", "size"]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    FIRST_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    FIRST_NUMBER_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
    OLDEST_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    blocked: bool
    failures: int
    first_message: str
    first_number: int
    last_error: str
    oldest_age_ms: int
    size: int
    def __init__(self, size: _Optional[int] = ..., oldest_age_ms: _Optional[int] = ..., failures: _Optional[int] = ..., last_error: _Optional[str] = ..., first_number: _Optional[int] = ..., first_message: _Optional[str] = ..., blocked: bool = ...) -> None: ...

class ReadEventsRequest(_message.Message):
    __slots__ = ["actor", "page_size"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    actor: str
    page_size: int
    def __init__(self, actor: _Optional[str] = ..., page_size: _Optional[int] = ..., **kwargs) -> None: ...

class ReadEventsResponse(_message.Message):
    __slots__ = ["events", "first", "gaps", "last", "next"]
    class Entry(_message.Message):
        __slots__ = ["event", "sequence", "time_ms"]
        EVENT_FIELD_NUMBER: _ClassVar[int]
        SEQUENCE_FIELD_NUMBER: _ClassVar[int]
        TIME_MS_FIELD_NUMBER: _ClassVar[int]
        event: StoredPayload
        sequence: int
        time_ms: int
        def __init__(self, sequence: _Optional[int] = ..., time_ms: _Optional[int] = ..., event: _Optional[_Union[StoredPayload, _Mapping]] = ...) -> None: ...
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    GAPS_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[ReadEventsResponse.Entry]
    first: int
    gaps: _containers.RepeatedCompositeFieldContainer[_actor_pb2.NumberGap]
    last: int
    next: int
    def __init__(self, events: _Optional[_Iterable[_Union[ReadEventsResponse.Entry, _Mapping]]] = ..., first: _Optional[int] = ..., last: _Optional[int] = ..., gaps: _Optional[_Iterable[_Union[_actor_pb2.NumberGap, _Mapping]]] = ..., next: _Optional[int] = ...) -> None: ...

class ReminderInfo(_message.Message):
    __slots__ = ["cron", "due_ms", "error", "interval_ms", "message", "name", "zone"]
    CRON_FIELD_NUMBER: _ClassVar[int]
    DUE_MS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    cron: str
    due_ms: int
    error: str
    interval_ms: int
    message: str
    name: str
    zone: str
    def __init__(self, name: _Optional[str] = ..., message: _Optional[str] = ..., due_ms: _Optional[int] = ..., interval_ms: _Optional[int] = ..., cron: _Optional[str] = ..., zone: _Optional[str] = ..., error: _Optional[str] = ...) -> None: ...

class ReplayDeadLettersRequest(_message.Message):
    __slots__ = ["actor", "all", "discard", "number", "page_token", "skip", "type"]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    ALL_FIELD_NUMBER: _ClassVar[int]
    DISCARD_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    actor: str
    all: bool
    discard: bool
    number: int
    page_token: str
    skip: int
    type: str
    def __init__(self, actor: _Optional[str] = ..., number: _Optional[int] = ..., all: bool = ..., discard: bool = ..., type: _Optional[str] = ..., page_token: _Optional[str] = ..., skip: _Optional[int] = ...) -> None: ...

class ReplayDeadLettersResponse(_message.Message):
    __slots__ = ["count", "next_page_token", "skipped"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    count: int
    next_page_token: str
    skipped: int
    def __init__(self, count: _Optional[int] = ..., next_page_token: _Optional[str] = ..., skipped: _Optional[int] = ...) -> None: ...

class Run(_message.Message):
    __slots__ = ["actor", "cancel_requested", "ended_ms", "entries", "epoch", "error", "input_json", "parent", "progress_json", "result_json", "started_ms", "status", "stuck_error", "unread_signals"]
    class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    class Entry(_message.Message):
        __slots__ = ["child", "compensates", "done_ms", "error", "kind", "name", "replaced", "result_json", "timed_out", "unsent", "until_ms", "withdrawn"]
        class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
            __slots__ = []
        CALL: Run.Entry.Kind
        CHANGED: Run.Entry.Kind
        CHILD: Run.Entry.Kind
        CHILD_FIELD_NUMBER: _ClassVar[int]
        COMPENSATES_FIELD_NUMBER: _ClassVar[int]
        DONE_MS_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        KIND_FIELD_NUMBER: _ClassVar[int]
        KIND_UNSPECIFIED: Run.Entry.Kind
        NAME_FIELD_NUMBER: _ClassVar[int]
        REPLACED_FIELD_NUMBER: _ClassVar[int]
        RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
        SIGNAL: Run.Entry.Kind
        SLEEP: Run.Entry.Kind
        TIMED_OUT_FIELD_NUMBER: _ClassVar[int]
        UNSENT_FIELD_NUMBER: _ClassVar[int]
        UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
        WITHDRAWN_FIELD_NUMBER: _ClassVar[int]
        child: str
        compensates: bool
        done_ms: int
        error: Run.Error
        kind: Run.Entry.Kind
        name: str
        replaced: bool
        result_json: str
        timed_out: bool
        unsent: bool
        until_ms: int
        withdrawn: bool
        def __init__(self, kind: _Optional[_Union[Run.Entry.Kind, str]] = ..., name: _Optional[str] = ..., until_ms: _Optional[int] = ..., done_ms: _Optional[int] = ..., unsent: bool = ..., timed_out: bool = ..., result_json: _Optional[str] = ..., error: _Optional[_Union[Run.Error, _Mapping]] = ..., child: _Optional[str] = ..., compensates: bool = ..., withdrawn: bool = ..., replaced: bool = ...) -> None: ...
    class Error(_message.Message):
        __slots__ = ["code", "may_have_run", "message", "type"]
        CODE_FIELD_NUMBER: _ClassVar[int]
        MAY_HAVE_RUN_FIELD_NUMBER: _ClassVar[int]
        MESSAGE_FIELD_NUMBER: _ClassVar[int]
        TYPE_FIELD_NUMBER: _ClassVar[int]
        code: int
        may_have_run: bool
        message: str
        type: str
        def __init__(self, code: _Optional[int] = ..., message: _Optional[str] = ..., type: _Optional[str] = ..., may_have_run: bool = ...) -> None: ...
    class Signal(_message.Message):
        __slots__ = ["name", "value_json"]
        NAME_FIELD_NUMBER: _ClassVar[int]
        VALUE_JSON_FIELD_NUMBER: _ClassVar[int]
        name: str
        value_json: str
        def __init__(self, name: _Optional[str] = ..., value_json: _Optional[str] = ...) -> None: ...
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    CANCELLED: Run.Status
    CANCEL_REQUESTED_FIELD_NUMBER: _ClassVar[int]
    COMPLETED: Run.Status
    ENDED_MS_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    FAILED: Run.Status
    INPUT_JSON_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    PENDING: Run.Status
    PROGRESS_JSON_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    RUNNING: Run.Status
    STARTED_MS_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    STATUS_UNSPECIFIED: Run.Status
    STUCK_ERROR_FIELD_NUMBER: _ClassVar[int]
    UNREAD_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    actor: str
    cancel_requested: bool
    ended_ms: int
    entries: _containers.RepeatedCompositeFieldContainer[Run.Entry]
    epoch: int
    error: Run.Error
    input_json: str
    parent: str
    progress_json: str
    result_json: str
    started_ms: int
    status: Run.Status
    stuck_error: str
    unread_signals: _containers.RepeatedCompositeFieldContainer[Run.Signal]
    def __init__(self, actor: _Optional[str] = ..., status: _Optional[_Union[Run.Status, str]] = ..., started_ms: _Optional[int] = ..., ended_ms: _Optional[int] = ..., epoch: _Optional[int] = ..., input_json: _Optional[str] = ..., result_json: _Optional[str] = ..., error: _Optional[_Union[Run.Error, _Mapping]] = ..., entries: _Optional[_Iterable[_Union[Run.Entry, _Mapping]]] = ..., unread_signals: _Optional[_Iterable[_Union[Run.Signal, _Mapping]]] = ..., cancel_requested: bool = ..., progress_json: _Optional[str] = ..., parent: _Optional[str] = ..., stuck_error: _Optional[str] = ...) -> None: ...

class StoredPayload(_message.Message):
    __slots__ = ["json", "protobuf", "schema_version", "size_bytes", "type"]
    JSON_FIELD_NUMBER: _ClassVar[int]
    PROTOBUF_FIELD_NUMBER: _ClassVar[int]
    SCHEMA_VERSION_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    json: str
    protobuf: bytes
    schema_version: int
    size_bytes: int
    type: str
    def __init__(self, type: _Optional[str] = ..., schema_version: _Optional[int] = ..., size_bytes: _Optional[int] = ..., protobuf: _Optional[bytes] = ..., json: _Optional[str] = ...) -> None: ...

class ThrottleRequest(_message.Message):
    __slots__ = ["booking", "limiter", "per_second"]
    BOOKING_FIELD_NUMBER: _ClassVar[int]
    LIMITER_FIELD_NUMBER: _ClassVar[int]
    PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    booking: bytes
    limiter: str
    per_second: float
    def __init__(self, limiter: _Optional[str] = ..., per_second: _Optional[float] = ..., booking: _Optional[bytes] = ...) -> None: ...

class ThrottleResponse(_message.Message):
    __slots__ = ["booking", "granted", "wait_ms"]
    BOOKING_FIELD_NUMBER: _ClassVar[int]
    GRANTED_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    booking: bytes
    granted: bool
    wait_ms: int
    def __init__(self, granted: bool = ..., wait_ms: _Optional[int] = ..., booking: _Optional[bytes] = ...) -> None: ...

class VirtualTypeInfo(_message.Message):
    __slots__ = ["active", "backlog", "blocked", "dead_letters", "durable", "hosts", "incomplete", "messages", "name", "retrying", "suspended", "unschedulable_reminders", "workers"]
    class Host(_message.Message):
        __slots__ = ["active", "active_bytes", "node"]
        ACTIVE_BYTES_FIELD_NUMBER: _ClassVar[int]
        ACTIVE_FIELD_NUMBER: _ClassVar[int]
        NODE_FIELD_NUMBER: _ClassVar[int]
        active: int
        active_bytes: int
        node: str
        def __init__(self, node: _Optional[str] = ..., active: _Optional[int] = ..., active_bytes: _Optional[int] = ...) -> None: ...
    class Worker(_message.Message):
        __slots__ = ["client", "connected_ms", "node", "schema_version"]
        CLIENT_FIELD_NUMBER: _ClassVar[int]
        CONNECTED_MS_FIELD_NUMBER: _ClassVar[int]
        NODE_FIELD_NUMBER: _ClassVar[int]
        SCHEMA_VERSION_FIELD_NUMBER: _ClassVar[int]
        client: str
        connected_ms: int
        node: str
        schema_version: int
        def __init__(self, node: _Optional[str] = ..., client: _Optional[str] = ..., schema_version: _Optional[int] = ..., connected_ms: _Optional[int] = ...) -> None: ...
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    BACKLOG_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
    DURABLE_FIELD_NUMBER: _ClassVar[int]
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RETRYING_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    UNSCHEDULABLE_REMINDERS_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    active: int
    backlog: int
    blocked: int
    dead_letters: int
    durable: bool
    hosts: _containers.RepeatedCompositeFieldContainer[VirtualTypeInfo.Host]
    incomplete: bool
    messages: _containers.RepeatedCompositeFieldContainer[_actor_pb2.MessageType]
    name: str
    retrying: int
    suspended: int
    unschedulable_reminders: int
    workers: _containers.RepeatedCompositeFieldContainer[VirtualTypeInfo.Worker]
    def __init__(self, name: _Optional[str] = ..., durable: bool = ..., hosts: _Optional[_Iterable[_Union[VirtualTypeInfo.Host, _Mapping]]] = ..., messages: _Optional[_Iterable[_Union[_actor_pb2.MessageType, _Mapping]]] = ..., active: _Optional[int] = ..., workers: _Optional[_Iterable[_Union[VirtualTypeInfo.Worker, _Mapping]]] = ..., backlog: _Optional[int] = ..., dead_letters: _Optional[int] = ..., suspended: _Optional[int] = ..., incomplete: bool = ..., blocked: _Optional[int] = ..., unschedulable_reminders: _Optional[int] = ..., retrying: _Optional[int] = ...) -> None: ...
