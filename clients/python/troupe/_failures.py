"""Finds the meaning and the text of a handler's exception, which may be a group or have causes."""

import re
from collections.abc import Iterator

from ._actor_types import UnreadableStateError
from .errors import DoNotRetryError, RetryLaterError, TroupeError

# Bounds the recursion through causes and groups.
_MAX_DESCRIBED_ERRORS = 100
_MAX_TYPE_BYTES = 128
_CAUSED_BY = ", caused by "


def as_exception(failure: BaseException) -> Exception:
    """SystemExit would end the event loop, and CancelledError would leave the node without a result."""
    if isinstance(failure, Exception):
        return failure
    if isinstance(failure, BaseExceptionGroup):
        return ExceptionGroup(failure.message, [as_exception(each) for each in failure.exceptions])
    error = RuntimeError(f"the handler raised {failure!r}")
    error.__cause__ = failure
    return error


def members_of(error: Exception) -> Iterator[Exception]:
    """The exceptions in a group and its nested groups, or else the exception itself."""
    pending = [error]
    while pending:
        each = pending.pop()
        if isinstance(each, ExceptionGroup) and not isinstance(each, TroupeError):
            pending.extend(reversed(each.exceptions))
        else:
            yield each


def deciding_error(error: Exception) -> Exception:
    """The exception that chooses the code and the retry. A cause never does, because the handler has replaced it."""
    for kind in (DoNotRetryError, RetryLaterError, TroupeError):
        for member in members_of(error):
            if isinstance(member, kind):
                return member
    return error


def error_type_of(error: Exception) -> str:
    """What a workflow's function gets as `TroupeError.type`."""
    return type(deciding_error(error)).__name__.encode()[:_MAX_TYPE_BYTES].decode(errors="ignore")


def chosen_text_of(error: Exception) -> str:
    """The message of the error that chooses the code, without its causes and the rest of its group."""
    deciding = deciding_error(error)
    if not isinstance(deciding, TroupeError):
        return ""
    if deciding._public_message is not None:
        return deciding._public_message
    return _message_of(deciding) or deciding.code.name


def text_of(error: BaseException) -> str:
    """The exception's message, followed by its members and causes."""
    return _text_of(error, set())


def _text_of(error: BaseException, seen: set[int]) -> str:
    if id(error) in seen or len(seen) == _MAX_DESCRIBED_ERRORS:
        return ""
    seen.add(id(error))
    if isinstance(error, BaseExceptionGroup):
        members = dict.fromkeys(_text_of(each, seen) for each in error.exceptions)
        text = f"{error.message}: [{'; '.join(filter(None, members))}]"
    elif isinstance(error, TroupeError):
        text = _message_of(error) or error.code.name
    elif isinstance(error, UnreadableStateError):
        text = _message_of(error)
    else:
        text = f"{type(error).__name__}: {_message_of(error)}"

    cause = error.__cause__
    # Many programs end their message with that of the cause.
    if cause is not None and not isinstance(cause, BaseExceptionGroup) and text.endswith(f": {_message_of(cause)}"):
        cause = cause.__cause__
    if cause is None:
        return text
    if type(cause).__name__ in ("_RemoteTraceback", "RemoteTraceback"):
        return _CAUSED_BY.join([text, *_causes_in(_message_of(cause))])
    return _CAUSED_BY.join(filter(None, [text, _text_of(cause, seen)]))


def _causes_in(traceback: str) -> Iterator[str]:
    """A process pool replaces an exception's causes with a printed traceback, whose frames would fill the limit."""
    chain = traceback.rpartition("\nDuring handling of the above exception")[2]
    for section in reversed(chain.split("\nThe above exception was the direct cause")[:-1]):
        if line := re.search(r"^[\w.<>]+(: .*)?$", section, re.MULTILINE):
            yield line[0]


def _message_of(error: BaseException) -> str:
    try:
        return str(error)
    except Exception:
        return ""
