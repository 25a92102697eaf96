"""Calls to actors."""

import dataclasses
import math
from typing import Any

from ._callers import callers
from ._connection import Connection, R, Rpc
from ._encoding import from_json, to_json, to_text
from ._proto import actor_pb2
from ._retry import Retry

_ASK = Rpc("/troupe.actor.v1.ActorService/Ask", actor_pb2.Reply, Retry.ACTOR)
_TELL = Rpc("/troupe.actor.v1.ActorService/Tell", actor_pb2.Accepted, Retry.ACTOR)


class AsyncActor:
    """A reference to an actor. Arguments and replies are JSON values; `...` stands for no argument."""

    def __init__(self, connection: Connection, name: str) -> None:
        self._connection = connection
        self._name = name

    async def ask(
        self, method: str, argument: Any = ..., *, idempotency_key: str = "", timeout: float | None = None
    ) -> Any:
        """Returns the reply. A durable actor applies the call once, however often it is retried."""
        call = self._call(method, argument, idempotency_key)
        call.callers.extend(callers())
        reply = await self._send(_ASK, call, timeout)
        return from_json(reply.json, "the call succeeded, but its reply") if reply.json else None

    async def tell(
        self, method: str, argument: Any = ..., *, idempotency_key: str = "", timeout: float | None = None
    ) -> None:
        """Returns once the message is in the actor's mailbox. That of a durable actor is replicated."""
        await self._send(_TELL, self._call(method, argument, idempotency_key), timeout)

    async def _send(self, rpc: Rpc[R], call: actor_pb2.Call, timeout: float | None) -> R:
        if ":" in call.actor:
            if not call.idempotency_key:
                return await self._connection.write(rpc, call, timeout, hold=math.inf)
            # A key outlasts a request ID, so the call can be repeated after a node has ended it at a minute.
            rpc = dataclasses.replace(rpc, retry=Retry.WRITE)
        return await self._connection.call(rpc, call, timeout, hold=math.inf)

    def _call(self, method: str, argument: Any, idempotency_key: str) -> actor_pb2.Call:
        payload = None if argument is ... else to_json(argument, "argument")
        return actor_pb2.Call(
            actor=to_text(self._name, "the actor's name"), message=method, json=payload, idempotency_key=idempotency_key
        )
