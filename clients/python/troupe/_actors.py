"""Calls to actors."""

import dataclasses
import math
from collections.abc import AsyncIterator, Callable
from typing import Any, Generic

from . import _management
from ._callers import callers
from ._connection import Connection, R, Rpc
from ._encoding import Duration, to_text
from ._management import ActorStatus, DeadLetter, S
from ._messages import from_message, to_argument
from ._places import asking
from ._proto import actor_pb2
from ._retry import Retry
from ._shapes import shape_of

_ASK = Rpc("/troupe.actor.v1.ActorService/Ask", actor_pb2.Reply, Retry.ACTOR)
_TELL = Rpc("/troupe.actor.v1.ActorService/Tell", actor_pb2.Accepted, Retry.ACTOR)
_REPLY = "the call succeeded, but its reply"


def new_call(actor: str, method: str, argument: Any, idempotency_key: str) -> actor_pb2.Call:
    payload = to_argument(argument) or None
    return actor_pb2.Call(
        actor=to_text(actor, "the actor's name"), message=method, json=payload, idempotency_key=idempotency_key
    )


def reply_decoder(reply_type: Any) -> Callable[[str], Any]:
    """Refuses an unsupported type before the call is made."""
    shape = shape_of(reply_type)
    return lambda text: shape.decode_message(from_message(text, _REPLY) if text else None, _REPLY)


async def ask(connection: Connection, call: actor_pb2.Call, timeout: Duration | None) -> str:
    """Returns the reply as JSON."""
    with asking():
        return (await _send(connection, _ASK, call, timeout)).json


async def tell(connection: Connection, call: actor_pb2.Call, timeout: Duration | None) -> actor_pb2.Accepted:
    return await _send(connection, _TELL, call, timeout)


async def _send(connection: Connection, rpc: Rpc[R], call: actor_pb2.Call, timeout: Duration | None) -> R:
    if ":" in call.actor:
        if not call.idempotency_key:
            return await connection.write(rpc, call, timeout, hold=math.inf)
        # A key outlasts a request ID, so the call can be repeated after a node has ended it at a minute.
        rpc = dataclasses.replace(rpc, retry=Retry.WRITE)
    return await connection.call(rpc, call, timeout, hold=math.inf)


class AsyncActor(Generic[S]):
    """A reference to an actor. Arguments and replies are JSON or typed values; `...` stands for no argument."""

    def __init__(self, connection: Connection, name: str, state_type: Any = Any) -> None:
        self._connection = connection
        self._name = name
        self._state_shape = shape_of(state_type)

    async def ask(
        self,
        method: str,
        argument: Any = ...,
        *,
        idempotency_key: str = "",
        timeout: Duration | None = None,
        reply_type: Any = Any,
    ) -> Any:
        """Returns the reply, as a `reply_type`. A durable actor applies the call once, however often it is retried."""
        call, decode = new_call(self._name, method, argument, idempotency_key), reply_decoder(reply_type)
        call.callers.extend(callers())
        return decode(await ask(self._connection, call, timeout))

    async def tell(
        self, method: str, argument: Any = ..., *, idempotency_key: str = "", timeout: Duration | None = None
    ) -> None:
        """Returns once the message is in the actor's mailbox. That of a durable actor is replicated."""
        await tell(self._connection, new_call(self._name, method, argument, idempotency_key), timeout)

    async def status(self, *, timeout: Duration | None = None) -> ActorStatus[S]:
        """A durable actor's committed state and unfinished work. It needs no turn and no worker."""
        return await _management.status(self._connection, self._name, self._state_shape, timeout)

    async def wait_idle(self, timeout: Duration | None = None) -> ActorStatus[S]:
        """Returns the status once the actor has no work left, which includes having failed or been deleted.

        It waits through outages, and raises DeadlineExceededError after `timeout`, which may be `math.inf`.
        """
        return await _management.wait_idle(self._connection, self._name, self._state_shape, timeout)

    async def delete(self, *, timeout: Duration | None = None) -> bool:
        """Removes its state, inbox, reminders and dead letters, and cancels its running handler.

        Returns False if it had nothing stored. A later message meets a fresh actor.
        """
        return await _management.delete(self._connection, self._name, timeout)

    def dead_letters(self, *, timeout: Duration | None = None) -> AsyncIterator[DeadLetter]:
        """Yields the oldest first. `timeout` applies to each page."""
        return _management.dead_letters(self._connection, self._name, timeout)

    async def replay_dead_letters(self, *, timeout: Duration | None = None) -> int:
        """Queues its dead letters again, in order, and returns their number."""
        return await _management.replay(self._connection, self._name, timeout)
