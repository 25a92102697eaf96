"""The objects that run the turns of hosted actors, and their passivation."""

import asyncio
import inspect
from collections.abc import Callable
from typing import Any

from ._actor_types import ActorType
from ._context import Context
from ._handlers import Handlers, Job, describe
from ._proto import host_pb2 as pb
from ._streams import log
from .errors import FailedPreconditionError

_HOOK_TIME = 5.0
_MAX_RUNNING_HOOKS = 64
_MAX_ACTIVATION_DELAY = 1.0


class Instance:
    """One activation of an actor."""

    def __init__(self, actor_type: ActorType) -> None:
        self.type = actor_type
        # None until it has been activated.
        self.object: Any = actor_type.steps
        # Abandons its invocation, while it has one.
        self.abandon: Callable[[], None] | None = None
        self.dropped = False
        # For the passivation hook: the last invocation without its turns, and with the state after them.
        self.last: pb.Invocation | None = None

    def remember(self, invocation: pb.Invocation, state: str) -> None:
        if self.type.on_passivate:
            self.last = pb.Invocation(
                actor=invocation.actor, version=invocation.version, time_ms=invocation.time_ms, state_json=state
            )


async def run_hook(
    job: Job, hook: Callable[[Context], Any], context: Context, state: str, on_success: Callable[[], None] | None = None
) -> None:
    """A plain hook cannot be stopped, so `on_success` follows it in its thread, even if the job is cancelled."""

    def finish() -> None:
        if context._effects.ByteSize() or context._type.encode_state(context.state, state) != state:
            name = hook.__name__
            raise FailedPreconditionError(f"the hook {name!r} cannot change state, send, set reminders or passivate")
        if on_success:
            on_success()

    def plain() -> Any:
        result = hook(context)
        return awaited(lambda: result) if inspect.isawaitable(result) else finish()

    async def awaited(start: Callable[[], Any]) -> None:
        await start()
        finish()

    await (job.call(awaited, lambda: hook(context)) if inspect.iscoroutinefunction(hook) else job.call(plain))


class Passivations:
    """Runs the passivation hooks of a worker. They have their own threads, and take no place from a turn."""

    def __init__(self) -> None:
        self._handlers = Handlers(_MAX_RUNNING_HOOKS, _MAX_RUNNING_HOOKS)
        # A task for each hook that is waiting or running, and each actor's latest.
        self._tasks: set[asyncio.Task[None]] = set()
        self._latest: dict[str, asyncio.Task[None]] = {}
        self._closed = False

    def drop(self, instance: Instance) -> None:
        """If it has an invocation, this abandons that, and must be called again once that has ended."""
        instance.dropped = True
        if instance.abandon:
            instance.abandon()
        elif instance.object is not None and instance.last is not None and not self._closed:
            task = self._latest[instance.last.actor] = asyncio.create_task(self._run(instance, instance.last))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def before_activation(self, actor: str) -> None:
        """Gives the actor's previous object a moment to release what the next one will acquire."""
        if task := self._latest.get(actor):
            await asyncio.wait([task], timeout=_MAX_ACTIVATION_DELAY)

    async def finished(self) -> None:
        if self._tasks:
            await asyncio.wait(self._tasks)

    def close(self) -> None:
        self._closed = True
        for task in self._tasks:
            task.cancel()
        self._handlers.close()

    async def _run(self, instance: Instance, last: pb.Invocation) -> None:
        async def hook() -> None:
            try:
                context: Context = Context(last, pb.Invocation.Turn(), last.state_json, instance.type, job.cancelled)
                await run_hook(job, getattr(instance.object, instance.type.on_passivate), context, last.state_json)
            except Exception as error:
                describe(error, f"the passivation hook of {last.actor!r}", expected=False)

        job, ended = Job(self._handlers), asyncio.Event()
        job.start(hook, ended.set)
        try:
            async with asyncio.timeout(_HOOK_TIME):
                await ended.wait()
        except TimeoutError:
            log.warning("the passivation hook of %r has not finished within %g s", last.actor, _HOOK_TIME)
        finally:
            job.cancel()
            if self._latest.get(last.actor) is asyncio.current_task():
                del self._latest[last.actor]
