"""The interface that both levels share."""

import asyncio
import dataclasses
import datetime
from collections.abc import Callable, Coroutine
from typing import Any, Literal, Protocol, Self, TypeVar

from .._actor_types import ActorType
from .._actors import new_call, reply_decoder
from .._encoding import Duration, to_time
from .._loop import run
from .._management import S
from .._messages import from_message
from .._proto import actor_pb2, host_pb2, virtual_pb2
from .._run_messages import run_name
from .._worker import Worker
from ..errors import ClosedError, InvalidArgumentError, TroupeError
from ._durations import to_seconds
from ._workflows import KitRun

R = TypeVar("R")


class UnhandledMessageError(AssertionError):
    """An inbox waits for a method or an actor type that no worker has. A kit raises it once for such a wait."""


@dataclasses.dataclass(frozen=True)
class Unhandled:
    # Whose inbox waits.
    actor: str
    # The message and its sender, or else the inbox's error.
    cause: str

    @classmethod
    def of(cls, actor: str, sender: str, target: str, method: str) -> Self:
        lacking = "method" if actor == target else "actor type"
        return cls(actor, f"{sender} sends {method!r} to {target}, but no worker has that {lacking}")


@dataclasses.dataclass(frozen=True)
class Sent:
    """A message of a turn that has succeeded. Its argument is JSON, or None without one."""

    sender: str
    kind: Literal["send", "request", "tell"]
    actor: str
    method: str
    argument: Any


@dataclasses.dataclass(frozen=True)
class Reminder:
    name: str
    method: str
    due: datetime.datetime
    # In seconds. With neither of these, it fires once.
    every: float | None
    cron: str | None


@dataclasses.dataclass(frozen=True)
class DeadLetter:
    method: str
    argument: Any
    # Empty for a client and a reminder.
    sender: str
    error: str


def type_of(actor: str) -> str:
    return actor.partition(":")[0]


def parse(text: str) -> Any:
    return from_message(text, "argument", strict=False) if text else None


def sent_by(actor: str, turn: host_pb2.InvocationResult.Turn) -> list[Sent]:
    return [
        *(Sent(actor, "request" if m.reply_method else "send", m.actor, m.method, parse(m.json)) for m in turn.sends),
        *(Sent(actor, "tell", m.actor, m.method, parse(m.json)) for m in turn.tells),
    ]


class Runtime(Protocol):
    """What runs the actors, on the event loop of the blocking clients. Times are milliseconds since 1970."""

    def now(self) -> int: ...

    async def host(self, workers: list[Worker]) -> None: ...

    async def ask(self, call: actor_pb2.Call, timeout: float) -> str: ...

    async def tell(self, call: actor_pb2.Call) -> None: ...

    async def settle(self) -> None:
        """Returns when no handler runs, and no message can be handled before some time has passed."""

    def unhandled(self) -> list[Unhandled]:
        """As of the last `settle`."""

    async def step(self, until: int) -> None:
        """Lets the time pass until the next thing may happen, or `until`."""

    async def state(self, actor: str) -> tuple[str, int]:
        """The stored JSON, which may be empty, and its schema version."""

    async def get_run(self, actor: str) -> virtual_pb2.GetRunResponse: ...

    async def sent(self) -> list[Sent]: ...

    async def reminders(self, actor: str) -> list[Reminder]: ...

    async def dead_letters(self, actor: str) -> list[DeadLetter]: ...

    async def replay(self, actor: str) -> int: ...

    async def close(self) -> None: ...


class Kit:
    """Runs the actors of some workers for a test. Its methods block, and actors are named "type:id".

    A call returns once all that it has caused is done, except what waits for a time. If that takes more than
    `timeout` seconds of real time, it raises TimeoutError. If a message waits for a method or an actor type that no
    worker has, it raises UnhandledMessageError.
    """

    def __init__(self, runtime: Runtime, workers: tuple[Worker, ...], timeout: float) -> None:
        self._runtime = runtime
        self._timeout = timeout
        self._types: dict[str, ActorType] = {}
        self._closed = False
        self._reported: list[Unhandled] = []
        try:
            self.host(*workers)
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stops the actors. It is safe to call again."""
        if not self._closed:
            self._closed = True
            run(self._runtime.close(), self._timeout)

    def host(self, *workers: Worker) -> None:
        """Replaces all workers, as a deployment does. Stored data stays, and queued messages wait for a worker."""
        names = [name for worker in workers for name in worker._declarations()]
        if twice := [name for name in names if names.count(name) > 1]:
            raise InvalidArgumentError(f"two workers declare the actor type {twice[0]!r}; a kit takes only one")
        self._run(self._runtime.host(list(workers)))
        self._types.update(each for worker in workers for each in worker._types.items())
        self._run(self._settle())

    def ask(
        self, actor: str, method: str, argument: Any = ..., *, idempotency_key: str = "", reply_type: Any = Any
    ) -> Any:
        """As a client's ask."""
        call, decode = new_call(actor, method, argument, idempotency_key), reply_decoder(reply_type)
        return decode(self._settled(self._runtime.ask(call, self._timeout)))

    def tell(self, actor: str, method: str, argument: Any = ..., *, idempotency_key: str = "") -> None:
        """As a client's tell."""
        self._settled(self._runtime.tell(new_call(actor, method, argument, idempotency_key)))

    def workflow(self, name: str, id: str, *, result_type: type[S] | None = None) -> KitRun[S]:
        """As a client's handle for the run `id` of a workflow."""
        return KitRun(self, run_name(name, id), result_type or Any)

    @property
    def now(self) -> datetime.datetime:
        """The time by the kit's clock."""
        return to_time(self._runtime.now())

    def advance(self, seconds: Duration) -> None:
        """Lets this time pass, and with it reminders, retries and idle timeouts, in order. On a node, it waits."""

        async def advance() -> None:
            while self._runtime.now() < end:
                await self._runtime.step(end)
                await self._settle()

        end = self._after(to_seconds(seconds, "the time to advance"))
        self._settled(advance())

    def advance_until(self, condition: Callable[[], R], within: Duration = 30.0) -> R:
        """Lets time pass until `condition()` is true, and returns that. Raises TimeoutError after `within` seconds."""
        within = to_seconds(within, "within")
        end = self._after(within)
        while not (result := condition()):
            if self._runtime.now() >= end:
                raise TimeoutError(f"the condition is still false after {within:g} s")
            self._settled(self._runtime.step(end))
        self._run(self._settle())
        return result

    def state(self, actor: str) -> Any:
        """The stored state, or else the initial one. It is plain JSON if it has another schema version."""
        stored, version = self._run(self._runtime.state(actor))
        declared = self._types.get(type_of(actor))
        if declared is None or (stored and version != max(declared.declaration.schema_version, 1)):
            return parse(stored)
        return declared.decode_state(stored or declared.initial_state)

    def sent(self, sender: str | None = None) -> list[Sent]:
        """All that the workers' actors have sent, or one of them. The messages of one actor are in order."""
        return [each for each in self._run(self._runtime.sent()) if sender in (None, each.sender)]

    def reminders(self, actor: str) -> list[Reminder]:
        """In the order of their names."""
        return sorted(self._run(self._runtime.reminders(actor)), key=lambda each: each.name)

    def dead_letters(self, actor: str) -> list[DeadLetter]:
        """The actor's messages that have failed and are no longer retried."""
        return self._run(self._runtime.dead_letters(actor))

    def replay(self, actor: str) -> int:
        """Queues the actor's dead letters again, and returns their number."""
        return self._settled(self._runtime.replay(actor))

    def _after(self, seconds: float) -> int:
        return self._runtime.now() + round(seconds * 1000)

    async def _settle(self) -> None:
        await self._runtime.settle()
        reported, self._reported = self._reported, self._runtime.unhandled()
        if new := [each for each in self._reported if each not in reported]:
            raise UnhandledMessageError("\n".join(f"the inbox of {each.actor} waits: {each.cause}" for each in new))

    def _settled(self, work: Coroutine[Any, Any, R]) -> R:
        async def settled() -> R:
            try:
                result = await work
            except TroupeError:
                await self._settle()
                raise
            await self._settle()
            return result

        try:
            return self._run(settled())
        except ClosedError:
            work.close()
            raise

    def _run(self, work: Coroutine[Any, Any, R]) -> R:
        async def limited() -> R:
            try:
                async with asyncio.timeout(self._timeout):
                    return await work
            except TimeoutError:
                raise TimeoutError(
                    f"the actors are still busy after {self._timeout:g} s: a handler hangs, messages go in a circle, "
                    "or the kit needs a longer timeout"
                ) from None

        if self._closed:
            work.close()
            raise ClosedError("the kit is closed")
        return run(limited(), self._timeout)
