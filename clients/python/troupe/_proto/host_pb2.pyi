# mypy: ignore-errors
from . import virtual_pb2 as _virtual_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class HostRequest(_message.Message):
    __slots__ = ["drain", "ended_messages", "leftover", "leftover_messages", "open", "results"]
    class Method(_message.Message):
        __slots__ = ["internal", "name", "read_only"]
        INTERNAL_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        READ_ONLY_FIELD_NUMBER: _ClassVar[int]
        internal: bool
        name: str
        read_only: bool
        def __init__(self, name: _Optional[str] = ..., read_only: bool = ..., internal: bool = ...) -> None: ...
    class Open(_message.Message):
        __slots__ = ["client", "concurrency", "types"]
        CLIENT_FIELD_NUMBER: _ClassVar[int]
        CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
        TYPES_FIELD_NUMBER: _ClassVar[int]
        client: str
        concurrency: int
        types: _containers.RepeatedCompositeFieldContainer[HostRequest.Type]
        def __init__(self, types: _Optional[_Iterable[_Union[HostRequest.Type, _Mapping]]] = ..., client: _Optional[str] = ..., concurrency: _Optional[int] = ...) -> None: ...
    class Type(_message.Message):
        __slots__ = ["durable", "idle_timeout_ms", "inbox_capacity", "methods", "name", "retry", "schema_version", "turn_timeout_ms", "workflow_keep_ms"]
        DURABLE_FIELD_NUMBER: _ClassVar[int]
        IDLE_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
        INBOX_CAPACITY_FIELD_NUMBER: _ClassVar[int]
        METHODS_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        RETRY_FIELD_NUMBER: _ClassVar[int]
        SCHEMA_VERSION_FIELD_NUMBER: _ClassVar[int]
        TURN_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
        WORKFLOW_KEEP_MS_FIELD_NUMBER: _ClassVar[int]
        durable: bool
        idle_timeout_ms: int
        inbox_capacity: int
        methods: _containers.RepeatedCompositeFieldContainer[HostRequest.Method]
        name: str
        retry: RetryPolicy
        schema_version: int
        turn_timeout_ms: int
        workflow_keep_ms: int
        def __init__(self, name: _Optional[str] = ..., durable: bool = ..., schema_version: _Optional[int] = ..., methods: _Optional[_Iterable[_Union[HostRequest.Method, _Mapping]]] = ..., idle_timeout_ms: _Optional[int] = ..., turn_timeout_ms: _Optional[int] = ..., retry: _Optional[_Union[RetryPolicy, _Mapping]] = ..., inbox_capacity: _Optional[int] = ..., workflow_keep_ms: _Optional[int] = ...) -> None: ...
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    ENDED_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    LEFTOVER_FIELD_NUMBER: _ClassVar[int]
    LEFTOVER_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    drain: bool
    ended_messages: _containers.RepeatedScalarFieldContainer[str]
    leftover: int
    leftover_messages: _containers.RepeatedScalarFieldContainer[str]
    open: HostRequest.Open
    results: _containers.RepeatedCompositeFieldContainer[InvocationResult]
    def __init__(self, open: _Optional[_Union[HostRequest.Open, _Mapping]] = ..., results: _Optional[_Iterable[_Union[InvocationResult, _Mapping]]] = ..., drain: bool = ..., leftover: _Optional[int] = ..., leftover_messages: _Optional[_Iterable[str]] = ..., ended_messages: _Optional[_Iterable[str]] = ...) -> None: ...

class HostResponse(_message.Message):
    __slots__ = ["accepts_job_options", "accepts_partial_results", "accepts_requests", "invocations", "opened", "passivated"]
    ACCEPTS_JOB_OPTIONS_FIELD_NUMBER: _ClassVar[int]
    ACCEPTS_PARTIAL_RESULTS_FIELD_NUMBER: _ClassVar[int]
    ACCEPTS_REQUESTS_FIELD_NUMBER: _ClassVar[int]
    INVOCATIONS_FIELD_NUMBER: _ClassVar[int]
    OPENED_FIELD_NUMBER: _ClassVar[int]
    PASSIVATED_FIELD_NUMBER: _ClassVar[int]
    accepts_job_options: bool
    accepts_partial_results: bool
    accepts_requests: bool
    invocations: _containers.RepeatedCompositeFieldContainer[Invocation]
    opened: bool
    passivated: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, opened: bool = ..., passivated: _Optional[_Iterable[int]] = ..., invocations: _Optional[_Iterable[_Union[Invocation, _Mapping]]] = ..., accepts_partial_results: bool = ..., accepts_requests: bool = ..., accepts_job_options: bool = ...) -> None: ...

class Invocation(_message.Message):
    __slots__ = ["actor", "history", "id", "instance", "schema_version", "state_json", "time_ms", "turns", "version"]
    class Turn(_message.Message):
        __slots__ = ["attempt", "booking", "callers", "json", "message_id", "method", "missed_ticks", "read_only", "reminder", "sender", "traceparent", "tracestate"]
        ATTEMPT_FIELD_NUMBER: _ClassVar[int]
        BOOKING_FIELD_NUMBER: _ClassVar[int]
        CALLERS_FIELD_NUMBER: _ClassVar[int]
        JSON_FIELD_NUMBER: _ClassVar[int]
        MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
        METHOD_FIELD_NUMBER: _ClassVar[int]
        MISSED_TICKS_FIELD_NUMBER: _ClassVar[int]
        READ_ONLY_FIELD_NUMBER: _ClassVar[int]
        REMINDER_FIELD_NUMBER: _ClassVar[int]
        SENDER_FIELD_NUMBER: _ClassVar[int]
        TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
        TRACESTATE_FIELD_NUMBER: _ClassVar[int]
        attempt: int
        booking: bytes
        callers: _containers.RepeatedScalarFieldContainer[str]
        json: str
        message_id: str
        method: str
        missed_ticks: int
        read_only: bool
        reminder: str
        sender: str
        traceparent: str
        tracestate: str
        def __init__(self, method: _Optional[str] = ..., json: _Optional[str] = ..., sender: _Optional[str] = ..., message_id: _Optional[str] = ..., reminder: _Optional[str] = ..., missed_ticks: _Optional[int] = ..., traceparent: _Optional[str] = ..., tracestate: _Optional[str] = ..., callers: _Optional[_Iterable[str]] = ..., read_only: bool = ..., attempt: _Optional[int] = ..., booking: _Optional[bytes] = ...) -> None: ...
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    SCHEMA_VERSION_FIELD_NUMBER: _ClassVar[int]
    STATE_JSON_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    TURNS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    actor: str
    history: RunHistory
    id: int
    instance: int
    schema_version: int
    state_json: str
    time_ms: int
    turns: _containers.RepeatedCompositeFieldContainer[Invocation.Turn]
    version: int
    def __init__(self, id: _Optional[int] = ..., actor: _Optional[str] = ..., instance: _Optional[int] = ..., state_json: _Optional[str] = ..., schema_version: _Optional[int] = ..., version: _Optional[int] = ..., time_ms: _Optional[int] = ..., turns: _Optional[_Iterable[_Union[Invocation.Turn, _Mapping]]] = ..., history: _Optional[_Union[RunHistory, _Mapping]] = ...) -> None: ...

class InvocationResult(_message.Message):
    __slots__ = ["id", "more", "state_error", "turns"]
    class Reminder(_message.Message):
        __slots__ = ["at_ms", "cron", "every_ms", "json", "method", "name", "zone"]
        AT_MS_FIELD_NUMBER: _ClassVar[int]
        CRON_FIELD_NUMBER: _ClassVar[int]
        EVERY_MS_FIELD_NUMBER: _ClassVar[int]
        JSON_FIELD_NUMBER: _ClassVar[int]
        METHOD_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        ZONE_FIELD_NUMBER: _ClassVar[int]
        at_ms: int
        cron: str
        every_ms: int
        json: str
        method: str
        name: str
        zone: str
        def __init__(self, name: _Optional[str] = ..., method: _Optional[str] = ..., json: _Optional[str] = ..., at_ms: _Optional[int] = ..., every_ms: _Optional[int] = ..., cron: _Optional[str] = ..., zone: _Optional[str] = ...) -> None: ...
    class Send(_message.Message):
        __slots__ = ["actor", "context_json", "json", "method", "reply_method", "timeout_ms"]
        ACTOR_FIELD_NUMBER: _ClassVar[int]
        CONTEXT_JSON_FIELD_NUMBER: _ClassVar[int]
        JSON_FIELD_NUMBER: _ClassVar[int]
        METHOD_FIELD_NUMBER: _ClassVar[int]
        REPLY_METHOD_FIELD_NUMBER: _ClassVar[int]
        TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
        actor: str
        context_json: str
        json: str
        method: str
        reply_method: str
        timeout_ms: int
        def __init__(self, actor: _Optional[str] = ..., method: _Optional[str] = ..., json: _Optional[str] = ..., reply_method: _Optional[str] = ..., context_json: _Optional[str] = ..., timeout_ms: _Optional[int] = ...) -> None: ...
    class Turn(_message.Message):
        __slots__ = ["booking", "code", "commands", "deletes_actor", "deletes_state", "error", "error_type", "invalid_result", "more_commands", "no_retry", "passivate", "public_error", "reminders", "reply_json", "retry_after_ms", "sends", "state_json", "tells", "undecodable"]
        BOOKING_FIELD_NUMBER: _ClassVar[int]
        CODE_FIELD_NUMBER: _ClassVar[int]
        COMMANDS_FIELD_NUMBER: _ClassVar[int]
        DELETES_ACTOR_FIELD_NUMBER: _ClassVar[int]
        DELETES_STATE_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        ERROR_TYPE_FIELD_NUMBER: _ClassVar[int]
        INVALID_RESULT_FIELD_NUMBER: _ClassVar[int]
        MORE_COMMANDS_FIELD_NUMBER: _ClassVar[int]
        NO_RETRY_FIELD_NUMBER: _ClassVar[int]
        PASSIVATE_FIELD_NUMBER: _ClassVar[int]
        PUBLIC_ERROR_FIELD_NUMBER: _ClassVar[int]
        REMINDERS_FIELD_NUMBER: _ClassVar[int]
        REPLY_JSON_FIELD_NUMBER: _ClassVar[int]
        RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
        SENDS_FIELD_NUMBER: _ClassVar[int]
        STATE_JSON_FIELD_NUMBER: _ClassVar[int]
        TELLS_FIELD_NUMBER: _ClassVar[int]
        UNDECODABLE_FIELD_NUMBER: _ClassVar[int]
        booking: bytes
        code: int
        commands: _containers.RepeatedCompositeFieldContainer[RunCommand]
        deletes_actor: bool
        deletes_state: bool
        error: str
        error_type: str
        invalid_result: bool
        more_commands: bool
        no_retry: bool
        passivate: bool
        public_error: str
        reminders: _containers.RepeatedCompositeFieldContainer[InvocationResult.Reminder]
        reply_json: str
        retry_after_ms: int
        sends: _containers.RepeatedCompositeFieldContainer[InvocationResult.Send]
        state_json: str
        tells: _containers.RepeatedCompositeFieldContainer[InvocationResult.Send]
        undecodable: bool
        def __init__(self, code: _Optional[int] = ..., error: _Optional[str] = ..., reply_json: _Optional[str] = ..., state_json: _Optional[str] = ..., deletes_state: bool = ..., sends: _Optional[_Iterable[_Union[InvocationResult.Send, _Mapping]]] = ..., reminders: _Optional[_Iterable[_Union[InvocationResult.Reminder, _Mapping]]] = ..., retry_after_ms: _Optional[int] = ..., tells: _Optional[_Iterable[_Union[InvocationResult.Send, _Mapping]]] = ..., passivate: bool = ..., no_retry: bool = ..., undecodable: bool = ..., deletes_actor: bool = ..., invalid_result: bool = ..., booking: _Optional[bytes] = ..., public_error: _Optional[str] = ..., commands: _Optional[_Iterable[_Union[RunCommand, _Mapping]]] = ..., more_commands: bool = ..., error_type: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    STATE_ERROR_FIELD_NUMBER: _ClassVar[int]
    TURNS_FIELD_NUMBER: _ClassVar[int]
    id: int
    more: bool
    state_error: str
    turns: _containers.RepeatedCompositeFieldContainer[InvocationResult.Turn]
    def __init__(self, id: _Optional[int] = ..., turns: _Optional[_Iterable[_Union[InvocationResult.Turn, _Mapping]]] = ..., state_error: _Optional[str] = ..., more: bool = ...) -> None: ...

class RetryPolicy(_message.Message):
    __slots__ = ["backoff_multiplier", "initial_backoff_ms", "max_attempts", "max_backoff_ms", "max_duration_ms", "no_jitter"]
    BACKOFF_MULTIPLIER_FIELD_NUMBER: _ClassVar[int]
    INITIAL_BACKOFF_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    MAX_BACKOFF_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    NO_JITTER_FIELD_NUMBER: _ClassVar[int]
    backoff_multiplier: float
    initial_backoff_ms: int
    max_attempts: int
    max_backoff_ms: int
    max_duration_ms: int
    no_jitter: bool
    def __init__(self, max_attempts: _Optional[int] = ..., max_duration_ms: _Optional[int] = ..., initial_backoff_ms: _Optional[int] = ..., backoff_multiplier: _Optional[float] = ..., max_backoff_ms: _Optional[int] = ..., no_jitter: bool = ...) -> None: ...

class RunCommand(_message.Message):
    __slots__ = ["fail", "make", "progress_json", "raised", "restart", "return_json"]
    class Fail(_message.Message):
        __slots__ = ["cancelled", "error", "made_later_entries", "unhandled"]
        CANCELLED_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        MADE_LATER_ENTRIES_FIELD_NUMBER: _ClassVar[int]
        UNHANDLED_FIELD_NUMBER: _ClassVar[int]
        cancelled: bool
        error: _virtual_pb2.Run.Error
        made_later_entries: bool
        unhandled: _containers.RepeatedScalarFieldContainer[int]
        def __init__(self, error: _Optional[_Union[_virtual_pb2.Run.Error, _Mapping]] = ..., cancelled: bool = ..., unhandled: _Optional[_Iterable[int]] = ..., made_later_entries: bool = ...) -> None: ...
    class Make(_message.Message):
        __slots__ = ["argument_hash", "argument_json", "child_id", "compensates", "entry", "kind", "name", "oversize_bytes", "replaces", "until_ms"]
        ARGUMENT_HASH_FIELD_NUMBER: _ClassVar[int]
        ARGUMENT_JSON_FIELD_NUMBER: _ClassVar[int]
        CHILD_ID_FIELD_NUMBER: _ClassVar[int]
        COMPENSATES_FIELD_NUMBER: _ClassVar[int]
        ENTRY_FIELD_NUMBER: _ClassVar[int]
        KIND_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        OVERSIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
        REPLACES_FIELD_NUMBER: _ClassVar[int]
        UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
        argument_hash: int
        argument_json: str
        child_id: str
        compensates: bool
        entry: int
        kind: _virtual_pb2.Run.Entry.Kind
        name: str
        oversize_bytes: int
        replaces: int
        until_ms: int
        def __init__(self, entry: _Optional[int] = ..., kind: _Optional[_Union[_virtual_pb2.Run.Entry.Kind, str]] = ..., name: _Optional[str] = ..., argument_json: _Optional[str] = ..., argument_hash: _Optional[int] = ..., oversize_bytes: _Optional[int] = ..., compensates: bool = ..., child_id: _Optional[str] = ..., until_ms: _Optional[int] = ..., replaces: _Optional[int] = ...) -> None: ...
    class Restart(_message.Message):
        __slots__ = ["input_json", "unread_waits"]
        INPUT_JSON_FIELD_NUMBER: _ClassVar[int]
        UNREAD_WAITS_FIELD_NUMBER: _ClassVar[int]
        input_json: str
        unread_waits: _containers.RepeatedScalarFieldContainer[int]
        def __init__(self, input_json: _Optional[str] = ..., unread_waits: _Optional[_Iterable[int]] = ...) -> None: ...
    FAIL_FIELD_NUMBER: _ClassVar[int]
    MAKE_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_JSON_FIELD_NUMBER: _ClassVar[int]
    RAISED_FIELD_NUMBER: _ClassVar[int]
    RESTART_FIELD_NUMBER: _ClassVar[int]
    RETURN_JSON_FIELD_NUMBER: _ClassVar[int]
    fail: RunCommand.Fail
    make: RunCommand.Make
    progress_json: str
    raised: int
    restart: RunCommand.Restart
    return_json: str
    def __init__(self, make: _Optional[_Union[RunCommand.Make, _Mapping]] = ..., raised: _Optional[int] = ..., progress_json: _Optional[str] = ..., return_json: _Optional[str] = ..., fail: _Optional[_Union[RunCommand.Fail, _Mapping]] = ..., restart: _Optional[_Union[RunCommand.Restart, _Mapping]] = ...) -> None: ...

class RunHistory(_message.Message):
    __slots__ = ["beginning", "entries", "outcomes"]
    class Beginning(_message.Message):
        __slots__ = ["input_json", "is_new", "replayed_outcomes", "time_ms"]
        INPUT_JSON_FIELD_NUMBER: _ClassVar[int]
        IS_NEW_FIELD_NUMBER: _ClassVar[int]
        REPLAYED_OUTCOMES_FIELD_NUMBER: _ClassVar[int]
        TIME_MS_FIELD_NUMBER: _ClassVar[int]
        input_json: str
        is_new: bool
        replayed_outcomes: int
        time_ms: int
        def __init__(self, time_ms: _Optional[int] = ..., input_json: _Optional[str] = ..., is_new: bool = ..., replayed_outcomes: _Optional[int] = ...) -> None: ...
    class Entry(_message.Message):
        __slots__ = ["argument_hash", "converted", "kind", "name", "raised_at_call", "rewound_ms", "unsent"]
        ARGUMENT_HASH_FIELD_NUMBER: _ClassVar[int]
        CONVERTED_FIELD_NUMBER: _ClassVar[int]
        KIND_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        RAISED_AT_CALL_FIELD_NUMBER: _ClassVar[int]
        REWOUND_MS_FIELD_NUMBER: _ClassVar[int]
        UNSENT_FIELD_NUMBER: _ClassVar[int]
        argument_hash: int
        converted: bool
        kind: _virtual_pb2.Run.Entry.Kind
        name: str
        raised_at_call: bool
        rewound_ms: int
        unsent: bool
        def __init__(self, kind: _Optional[_Union[_virtual_pb2.Run.Entry.Kind, str]] = ..., name: _Optional[str] = ..., argument_hash: _Optional[int] = ..., unsent: bool = ..., converted: bool = ..., raised_at_call: bool = ..., rewound_ms: _Optional[int] = ...) -> None: ...
    class Outcome(_message.Message):
        __slots__ = ["cancellation", "converted", "entry", "error", "json", "time_ms", "timed_out"]
        CANCELLATION_FIELD_NUMBER: _ClassVar[int]
        CONVERTED_FIELD_NUMBER: _ClassVar[int]
        ENTRY_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        JSON_FIELD_NUMBER: _ClassVar[int]
        TIMED_OUT_FIELD_NUMBER: _ClassVar[int]
        TIME_MS_FIELD_NUMBER: _ClassVar[int]
        cancellation: int
        converted: bool
        entry: int
        error: _virtual_pb2.Run.Error
        json: str
        time_ms: int
        timed_out: bool
        def __init__(self, entry: _Optional[int] = ..., time_ms: _Optional[int] = ..., json: _Optional[str] = ..., timed_out: bool = ..., error: _Optional[_Union[_virtual_pb2.Run.Error, _Mapping]] = ..., cancellation: _Optional[int] = ..., converted: bool = ...) -> None: ...
    BEGINNING_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    beginning: RunHistory.Beginning
    entries: _containers.RepeatedCompositeFieldContainer[RunHistory.Entry]
    outcomes: _containers.RepeatedCompositeFieldContainer[RunHistory.Outcome]
    def __init__(self, beginning: _Optional[_Union[RunHistory.Beginning, _Mapping]] = ..., entries: _Optional[_Iterable[_Union[RunHistory.Entry, _Mapping]]] = ..., outcomes: _Optional[_Iterable[_Union[RunHistory.Outcome, _Mapping]]] = ...) -> None: ...
