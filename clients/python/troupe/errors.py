"""The errors that calls raise, and that handlers may raise to fail with a status code."""

import datetime
import enum
from typing import Any


class Code(enum.IntEnum):
    """The gRPC status codes."""

    OK = 0
    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


class TroupeError(Exception):
    """`reason` names a troupe.actor.v1.CallError.Reason, or is empty. It is "APPLICATION" if a handler failed."""

    code = Code.INTERNAL
    # For the error of a step or of a run: the name of the class that was raised there, such as "CardDeclined".
    type = ""
    # For the error of a step: false only if no attempt of the step has begun.
    may_have_run = False
    # If a handler lets the error escape, callers without the inspect permission get this text in place of the message.
    # It is empty for an error that no handler has chosen, since that may name keys or quote values.
    _public_message: str | None = None

    def __init__(self, message: str, *, code: Code | None = None, reason: str = "") -> None:
        super().__init__(message)
        self.reason = reason
        if code:
            self.code = code

    def __reduce__(self) -> tuple[Any, ...]:
        # By default, pickle passes `args` to __init__. That fails for a subclass with other parameters, and a process
        # pool that cannot unpickle an error is broken for good.
        return _without_init, (type(self),), {**vars(self), "args": self.args}


def _without_init(cls: type[TroupeError]) -> TroupeError:
    return cls.__new__(cls)


class UnknownOutcomeError(TroupeError):
    """The write or message may have taken effect, or may still do so. A handler whose turn was undone counts too.

    If a node has given a lasting cause, the error has that code and its class too, such as InvalidArgumentError.
    """

    code = Code.UNKNOWN
    _public_message = ""


class UnavailableError(TroupeError):
    """No node could serve the call. Nothing was done."""

    code = Code.UNAVAILABLE


class DeadlineExceededError(TroupeError):
    """The time ran out. Nothing was done."""

    code = Code.DEADLINE_EXCEEDED


class OverloadedError(TroupeError):
    """A queue or a disk is full, or the request is far too large."""

    code = Code.RESOURCE_EXHAUSTED


class InvalidArgumentError(TroupeError):
    """The request is malformed or exceeds a limit."""

    code = Code.INVALID_ARGUMENT


class NotFoundError(TroupeError):
    """The key, lease, actor, topic, pool or subscriber does not exist."""

    code = Code.NOT_FOUND


class FailedPreconditionError(TroupeError):
    """A condition does not hold, a value has the wrong type for the operation, or the cluster is too old for it."""

    code = Code.FAILED_PRECONDITION
    # The key's current version if a condition on a key failed; 0 if the key does not exist.
    version: int | None = None


class OutOfRangeError(TroupeError):
    """A size or quota is exceeded, or a watch cursor is too old."""

    code = Code.OUT_OF_RANGE


class AbortedError(TroupeError):
    """Subscribers kept rejecting a message, a task kept losing its worker, or a scan has lost its snapshot."""

    code = Code.ABORTED


class AccessError(TroupeError):
    """The credentials are missing or invalid (UNAUTHENTICATED), or do not allow the call (PERMISSION_DENIED)."""

    code = Code.PERMISSION_DENIED


class ClosedError(TroupeError):
    """The client has been closed or belongs to another event loop, or the object was inherited through a fork."""

    code = Code.CANCELLED


class RetryLaterError(TroupeError):
    """An actor's method raises this to get a queued message again after `delay` seconds, without using up an attempt.

    The delay is at most an hour. The caller of an ask gets the error instead.
    """

    code = Code.UNAVAILABLE

    def __init__(self, delay: float | datetime.timedelta, message: str = "") -> None:
        if isinstance(delay, datetime.timedelta):
            delay = delay.total_seconds()
        # An error here would use up the attempt, and the delay often comes from another service.
        delay = min(delay, 3600) if delay > 0.001 else 0.001
        super().__init__(message or f"try again in {delay:g} s")
        self.delay = delay


class DoNotRetryError(TroupeError):
    """An actor's method raises this to make a queued message a dead letter at once, whatever the retry policy says.

    The sender of a request and the caller of an ask get its `code` and message instead.
    """

    code = Code.FAILED_PRECONDITION


class WorkflowCancelledError(TroupeError):
    """A workflow's function gets this after `cancel`. It is also the error of a run that has let it escape."""

    code = Code.CANCELLED


_CLASSES: dict[int, type[TroupeError]] = {
    Code.UNAVAILABLE: UnavailableError,
    Code.DEADLINE_EXCEEDED: DeadlineExceededError,
    Code.RESOURCE_EXHAUSTED: OverloadedError,
    Code.INVALID_ARGUMENT: InvalidArgumentError,
    Code.NOT_FOUND: NotFoundError,
    Code.FAILED_PRECONDITION: FailedPreconditionError,
    Code.OUT_OF_RANGE: OutOfRangeError,
    Code.ABORTED: AbortedError,
    Code.PERMISSION_DENIED: AccessError,
    Code.UNAUTHENTICATED: AccessError,
}


def error_for(code: int, message: str, reason: str = "", public_message: str = "") -> TroupeError:
    """Returns the error of the class that belongs to a status code."""
    known = Code(code) if 0 < code < len(Code) else Code.UNKNOWN
    # These classes promise that nothing was done, which a handler's own status code does not.
    is_plain = reason == "APPLICATION" and known in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED)
    error = (TroupeError if is_plain else _CLASSES.get(known, TroupeError))(message, code=known, reason=reason)
    if public_message or reason != "APPLICATION":
        error._public_message = public_message
    return error
