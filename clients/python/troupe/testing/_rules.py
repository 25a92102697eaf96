"""A node's rules for calls and for the effects of a turn, with its errors. See docs/reference/limits.md."""

import hashlib
import re
from collections.abc import Mapping

from .._proto import host_pb2 as pb
from ..errors import Code, TroupeError, error_for
from ._kit import type_of

_MAX_STATE_BYTES = 896 << 10
_MAX_TURN_BYTES = 768 << 10
_MAX_TURN_MESSAGES = 400
_MAX_TURN_TELLS = 100
_MAX_CONTEXT_BYTES = 4 << 10
_MIN_INTERVAL_MS = 100
_LATEST_REMINDER_MS = 253_402_300_799_999
_MAX_METHODS = 256
_MAX_METHOD_BYTES = 128
_MAX_ID_BYTES = 256
_MAX_REMINDER_NAME_BYTES = 100
_DEFAULT_ATTEMPTS = 5
MAX_CALL_BYTES = 1 << 20
MAX_QUEUED_BYTES = 512 << 10

_TYPE = re.compile(r"[A-Za-z0-9_.-]{1,100}")
# Visible ASCII, without the double quote and the backslash.
_FITS_MESSAGE_ID = re.compile(r"[!#-\[\]-~]{1,62}")
_RESERVED_TYPES = ("troupe.topic", "troupe.state")
_CODES = {
    "UNKNOWN_ACTOR": Code.NOT_FOUND,
    "UNKNOWN_MESSAGE": Code.UNIMPLEMENTED,
    "MALFORMED": Code.INVALID_ARGUMENT,
    "TOO_LARGE": Code.OUT_OF_RANGE,
    "MAILBOX_FULL": Code.RESOURCE_EXHAUSTED,
    "HOST_UNAVAILABLE": Code.UNAVAILABLE,
    "CALL_CYCLE": Code.FAILED_PRECONDITION,
    "SUSPENDED": Code.FAILED_PRECONDITION,
    "DUPLICATE": Code.ALREADY_EXISTS,
}


def refusal(reason: str, message: str) -> TroupeError:
    return error_for(_CODES[reason], message, reason)


def is_transient(error: TroupeError) -> bool:
    return error.code.name in (
        "UNAVAILABLE",
        "DEADLINE_EXCEEDED",
        "RESOURCE_EXHAUSTED",
        "ABORTED",
        "INTERNAL",
        "UNKNOWN",
    )


def size(text: str) -> int:
    return len(text.encode())


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def message_id(actor: str, suffix: str) -> str:
    return f"{actor if _FITS_MESSAGE_ID.fullmatch(actor) else digest(actor)}#{suffix}"


def step_id(run: str, position: str) -> str:
    return f"{run if size(f'{run}/{position}') <= _MAX_ID_BYTES else digest(run)}/{position}"


def check_limit(what: str, amount: int, limit: int) -> None:
    if amount > limit:
        raise refusal("TOO_LARGE", f"{what}: {amount}, and the limit is {limit}")


def check_declaration(declared: pb.HostRequest.Type, durable: Mapping[str, bool]) -> None:
    if not _TYPE.fullmatch(declared.name):
        problem = "a name of 1 to 100 characters from A-Z a-z 0-9 _ . -"
    elif not (declared.workflow_keep_ms or 1 <= len(declared.methods) <= _MAX_METHODS) or any(
        size(each.name) > _MAX_METHOD_BYTES for each in declared.methods
    ):
        problem = f"1 to {_MAX_METHODS} methods, with names of up to {_MAX_METHOD_BYTES} bytes"
    elif declared.name in ("counter", *_RESERVED_TYPES):
        text = f"the actor type {declared.name!r} is built into the node: choose another name"
        raise error_for(Code.FAILED_PRECONDITION, text)
    elif durable.get(declared.name, declared.durable) != declared.durable:
        raise error_for(Code.FAILED_PRECONDITION, f"the actor type {declared.name!r} has another durability already")
    else:
        return
    raise error_for(Code.INVALID_ARGUMENT, f"the actor type {declared.name!r} needs {problem}")


def check_name(actor: str) -> None:
    name, _, key = actor.partition(":")
    if not _TYPE.fullmatch(name) or not 1 <= size(key) <= _MAX_ID_BYTES or re.search(r"[\0-\x1f\x7f]", key):
        raise refusal(
            "MALFORMED",
            f"invalid virtual actor {actor!r:.100}: write TYPE:ID, where the ID has 1 to {_MAX_ID_BYTES} bytes of "
            "UTF-8 and no control characters",
        )


def unknown_type(actor: str) -> TroupeError:
    return refusal("UNKNOWN_ACTOR", f"no worker hosts the actor type {type_of(actor)!r}; give the kit one that does")


def is_durable(actor: str, durable: Mapping[str, bool]) -> bool:
    """`durable` has all known types."""
    check_name(actor)
    if type_of(actor) not in durable:
        raise unknown_type(actor)
    return durable[type_of(actor)]


def check_turn(declared: pb.HostRequest.Type, turn: pb.InvocationResult.Turn, durable: Mapping[str, bool]) -> None:
    """For a turn whose handler has succeeded. The SDK has checked which effects the method may have."""
    check_limit("bytes of the reply", size(turn.reply_json), MAX_CALL_BYTES)
    for message in (*turn.sends, *turn.tells):
        if type_of(message.actor) in _RESERVED_TYPES:
            raise error_for(Code.PERMISSION_DENIED, f"{message.actor!r} is a topic or a state pool", "APPLICATION")
        if not 1 <= size(message.method) <= _MAX_METHOD_BYTES:
            raise refusal("MALFORMED", f"a method's name has 1 to {_MAX_METHOD_BYTES} bytes")
        check_name(message.actor)
        check_limit(f"bytes of the message for {message.actor}", size(message.json), MAX_QUEUED_BYTES)
        check_limit("bytes of a request's context", size(message.context_json), _MAX_CONTEXT_BYTES)
    for message in turn.sends:
        if not is_durable(message.actor, durable):
            raise refusal("MALFORMED", f"{message.actor} is not durable, so it has no inbox: use a tell or an ask")
    for reminder in turn.reminders:
        if problem := _reminder_problem(declared, reminder):
            raise refusal("MALFORMED", f"invalid reminder {reminder.name!r:.100}: {problem}")
    check_limit("bytes of state", size(turn.state_json), _MAX_STATE_BYTES)
    check_limit("messages of a turn", len(turn.sends), _MAX_TURN_MESSAGES)
    check_limit("tells of a turn", len(turn.tells), _MAX_TURN_TELLS)
    check_limit("changes to reminders", len(turn.reminders), _MAX_TURN_MESSAGES)


def check_turn_size(turn: pb.InvocationResult.Turn, reply_is_stored: bool) -> None:
    left_out = size(turn.state_json) + (0 if reply_is_stored else size(turn.reply_json))
    check_limit("bytes of a turn's messages and reply", turn.ByteSize() - left_out, _MAX_TURN_BYTES)


def _reminder_problem(declared: pb.HostRequest.Type, reminder: pb.InvocationResult.Reminder) -> str:
    if not 1 <= size(reminder.name) <= _MAX_REMINDER_NAME_BYTES:
        return f"a name has 1 to {_MAX_REMINDER_NAME_BYTES} bytes of UTF-8"
    if reminder.HasField("every_ms") and reminder.every_ms < _MIN_INTERVAL_MS:
        return "its interval must be at least 100ms"
    if max(reminder.at_ms, reminder.every_ms) > _LATEST_REMINDER_MS:
        return "it is due after the year 9999"
    if reminder.method and all(each.name != reminder.method for each in declared.methods):
        return f"{declared.name} has no method {reminder.method!r:.100}"
    return ""


def retry_pause(policy: pb.RetryPolicy, failures: int, elapsed: int, invalid_result: bool) -> int | None:
    """In milliseconds, or None if the message is given up."""
    attempts = policy.max_attempts or (0 if policy.max_duration_ms else _DEFAULT_ATTEMPTS)
    if 0 < attempts <= failures or 0 < policy.max_duration_ms <= elapsed:
        return None
    if invalid_result and failures >= _DEFAULT_ATTEMPTS:
        return None
    first = policy.initial_backoff_ms or 100
    longest = policy.max_backoff_ms or max(first, 60_000)
    try:
        pause = round(min(first * (policy.backoff_multiplier or 4.0) ** (failures - 1), longest))
    except OverflowError:
        pause = longest
    return min(pause, policy.max_duration_ms - elapsed) if policy.max_duration_ms else pause
