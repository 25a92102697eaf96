"""The rules for retries: what a failure means, and how long to pause."""

import dataclasses
import enum
import random
from collections.abc import Iterator

from ._channel import StatusError
from ._doubt import with_unknown_outcome
from ._proto import actor_pb2, kv_pb2, status_details_pb2
from .errors import (
    AccessError,
    Code,
    FailedPreconditionError,
    OverloadedError,
    TroupeError,
    UnavailableError,
    UnknownOutcomeError,
    error_for,
)

_CallError = actor_pb2.CallError
UNANSWERED = (Code.UNAVAILABLE, Code.UNKNOWN, Code.CANCELLED, Code.DEADLINE_EXCEEDED)


class Retry(enum.Enum):
    """What may follow an attempt whose outcome is unknown."""

    READ = enum.auto()  # Another attempt; the call has no effect that could be in doubt.
    WRITE = enum.auto()  # Another attempt; a request ID or the request's meaning makes that harmless.
    ACTOR = enum.auto()  # Another attempt with `retry` set, which a node refuses unless the actor is durable.
    NEVER = enum.auto()


@dataclasses.dataclass(frozen=True)
class Failure:
    error: TroupeError
    # Another attempt may succeed.
    transient: bool
    # This attempt may have taken effect.
    in_doubt: bool = False
    # The request was turned away, which says nothing about earlier attempts.
    refused: bool = True
    # False if no connection could be made.
    connected: bool = True
    # The request ID belongs to another write, or has been acknowledged, as by a copy of this client.
    id_in_use: bool = False


def refused_id(in_doubt: bool = False) -> Failure:
    error = UnavailableError("a copy of this client, as from a snapshot of its process, has used the same request ID")
    return Failure(error, transient=False, in_doubt=in_doubt, id_in_use=True)


def classify(status: StatusError) -> Failure:
    """Interprets the status of a request that may have been sent."""
    code, message = status.code, status.message
    details = {
        detail.type_url.rpartition("/")[2]: detail.value
        for detail in status_details_pb2.StatusDetails.FromString(status.details).details
    }
    call = _CallError.FromString(details.get("troupe.actor.v1.CallError", b""))
    if call.reason == _CallError.REQUEST_ID_IN_USE:
        return refused_id(in_doubt=call.delivery != _CallError.NOT_DELIVERED)
    if code == Code.ALREADY_EXISTS and not call.reason and "troupe.kv.v1.NotApplied" in details:
        return refused_id()
    known_reason = call.reason and call.reason in _CallError.Reason.values()
    error = error_for(code, message, _CallError.Reason.Name(call.reason) if known_reason else "", call.public_message)
    if isinstance(error, FailedPreconditionError) and "troupe.kv.v1.KeyState" in details:
        error.version = kv_pb2.KeyState.FromString(details["troupe.kv.v1.KeyState"]).version

    if call.delivery == _CallError.DELIVERED or call.reason == _CallError.APPLICATION:
        in_doubt = call.delivery == _CallError.MAYBE_DELIVERED
        return Failure(error, transient=False, in_doubt=in_doubt, refused=call.delivery == _CallError.NOT_DELIVERED)
    busy = isinstance(error, OverloadedError) and ("google.rpc.RetryInfo" in details or error.reason == "OVERLOADED")
    # This is how gRPC reports a stream that broke while it was writing.
    broken = code == Code.INTERNAL and ("RST_STREAM" in message or "Internal error from Core" in message)
    transient = code in UNANSWERED or busy or broken
    if call.delivery:
        undelivered = call.delivery == _CallError.NOT_DELIVERED
        return Failure(error, transient, in_doubt=not undelivered, refused=undelivered)
    # A broken connection is UNAVAILABLE too, so only details prove a refusal.
    not_applied = (code == Code.UNAVAILABLE and bool(details)) or (transient and "troupe.kv.v1.NotApplied" in details)
    refused = not_applied or isinstance(error, AccessError | OverloadedError)
    return Failure(error, transient, in_doubt=transient and not refused, refused=refused)


def final_error(path: str, last: Failure, doubt: TroupeError | None) -> TroupeError:
    """The error of a call that is given up. `doubt` is that of its first attempt which may have taken effect."""
    error = last.error
    # An acknowledged publish that has used up its attempts has a definite result: subscribers have rejected it.
    if error.reason == "APPLICATION" and path.endswith("/PublishAcked"):
        return error
    if doubt and last.in_doubt and not (last.transient or last.refused):
        return with_unknown_outcome(error)
    if doubt and (last.in_doubt or last.refused):
        also = "" if doubt is error else f"; the last attempt failed too: {error}"
        # A node knows only about the attempt that it has refused.
        also = also.removesuffix("; the message was not delivered")
        return UnknownOutcomeError(f"the call may have taken effect: {doubt}{also}", reason=doubt.reason)
    if last.in_doubt and last.transient and type(error) is TroupeError:
        return UnavailableError(str(error), reason=error.reason)
    return error


def pauses(nodes: int) -> Iterator[float]:
    """The pause after each failed attempt: none until all nodes have been tried, then a growing one."""
    pause = 0.02
    while True:
        yield from [0.0] * (nodes - 1)
        yield pause * random.uniform(0.5, 1.5)
        pause = min(2 * pause, 1.0)
