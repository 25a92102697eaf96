"""The second level: the actors run on a real node, in real time."""

import asyncio
import time
from collections.abc import Sequence

from .. import _actors, _management
from .._connection import Connection, Rpc
from .._credentials import PLAINTEXT
from .._encoding import Duration, to_time
from .._host import Host, HostStream, asker_of, serve
from .._proto import actor_pb2
from .._proto import virtual_pb2 as pb
from .._streams import AsyncService
from .._sync import Client
from .._worker import Worker
from .._workflow_status import get_run
from ..errors import InvalidArgumentError, NotFoundError, TroupeError
from ._durations import to_seconds
from ._kit import DeadLetter, Kit, Reminder, Sent, Unhandled, type_of
from ._node import Node
from ._traffic import Tap, Traffic

_SERVICE = "/troupe.actor.v1.VirtualActorService/"
_LIST_TYPES = Rpc(_SERVICE + "ListTypes", pb.ListTypesResponse)
_GET_RUN = Rpc(_SERVICE + "GetRun", pb.GetRunResponse)
_DESCRIBE = Rpc(_SERVICE + "DescribeActor", pb.DescribeActorResponse)

_POLL = 0.005
_STEP = 0.025


class NodeKit(Kit):
    """Runs actors on a Node of its own, which gets `flags`. `client` reaches its keys, locks, topics and pools too."""

    def __init__(self, *workers: Worker, flags: Sequence[str] = (), timeout: Duration = 30.0) -> None:
        timeout = to_seconds(timeout, "timeout")
        self.node = Node(flags, timeout=timeout)
        self.client = Client(self.node.endpoint, tls=PLAINTEXT, timeout=timeout)
        super().__init__(_NodeRuntime(self.client.aio._connection), workers, timeout)

    def advance(self, seconds: Duration) -> None:
        seconds = to_seconds(seconds, "the time to advance")
        if seconds >= self._timeout:
            raise InvalidArgumentError(
                f"a node follows the real clock, and {seconds:g} s exceed the kit's timeout; use a LocalKit, or a "
                "shorter time"
            )
        super().advance(seconds)

    def close(self) -> None:
        """Stops the actors and the node, and removes its data."""
        try:
            super().close()
        finally:
            self.node.close()


class _TappedHost(Host):
    def __init__(self, worker: Worker, connection: Connection, traffic: Traffic) -> None:
        super().__init__(worker, asker_of(connection))
        self._traffic = traffic

    async def consume(self, stream: HostStream) -> None:
        tap = Tap(stream, self._traffic)
        self._traffic.taps.add(tap)
        try:
            await super().consume(tap)
        finally:
            self._traffic.taps.discard(tap)


class _NodeRuntime:
    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._traffic = Traffic()
        self._hosts: list[tuple[Host, AsyncService]] = []
        self._unhandled: list[Unhandled] = []

    def now(self) -> int:
        return int(time.time() * 1000)

    async def host(self, workers: list[Worker]) -> None:
        await self._stop_hosts()
        types = (await self._connection.call(_LIST_TYPES, pb.ListTypesRequest(), None)).types
        self._traffic.durable.update((each.name, each.durable) for each in types)
        self._traffic.hosted = {name: each for worker in workers for name, each in worker._declarations().items()}
        self._traffic.workflows.update(name for worker in workers for name in worker._workflows)
        self._traffic.durable.update((name, each.durable) for name, each in self._traffic.hosted.items())
        try:
            for worker in workers:
                host = _TappedHost(worker, self._connection, self._traffic)
                self._hosts.append((host, await serve(self._connection, host, None)))
        except TroupeError:
            await self._stop_hosts()
            raise

    async def close(self) -> None:
        try:
            await self._stop_hosts()
        finally:
            await self._connection.close()

    async def ask(self, call: actor_pb2.Call, timeout: float) -> str:
        if self._traffic.is_run(call.actor):
            self._traffic.involved.add(call.actor)
        return await _actors.ask(self._connection, call, timeout)

    async def tell(self, call: actor_pb2.Call) -> None:
        if self._traffic.durable.get(type_of(call.actor)):
            await _actors.tell(self._connection, call, None)
            self._traffic.involved.add(call.actor)
            return
        self._traffic.expect_tell(call.actor, call.message, call.json)
        try:
            await _actors.tell(self._connection, call, None)
        except TroupeError:
            self._traffic.forget_tell(call.actor, call.message, call.json)
            self._traffic.involved.discard(call.actor)
            raise

    async def settle(self) -> None:
        # A message may move from an outbox to an inbox behind the back of one pass, but not of two.
        began, quiet_passes = self.now(), 0
        while quiet_passes < 2:
            changes = self._traffic.changes
            described = await asyncio.gather(*map(self._describe, filter(self._is_durable, self._traffic.involved)))
            quiet = [self._is_quiet(each, began) for each in described]
            runs = [each.actor for each in described if self._traffic.is_run(each.actor)]
            statuses = await asyncio.gather(*(self._follow_run(each) for each in runs))
            quiet += [not _has_due_timer(each, began) for each in statuses]
            quiet.append(sum(map(self._is_durable, self._traffic.involved)) == len(described))
            if all(quiet) and not self._traffic.busy() and changes == self._traffic.changes:
                quiet_passes += 1
            else:
                quiet_passes = 0
                await asyncio.sleep(_POLL)
        self._traffic.involved = {each.actor for each in described if each.reminders or each.inbox.size}
        self._traffic.involved.update(each.run.actor for each in statuses if each.run.status == pb.Run.RUNNING)
        waiting = [each for each in described if each.inbox.size and not each.inbox.failures]
        self._unhandled = [
            found for each in waiting if (found := self._traffic.unhandled(each.actor, each.inbox.last_error))
        ]
        for host, _ in self._hosts:
            await host.passivations.finished()

    def unhandled(self) -> list[Unhandled]:
        return self._unhandled

    async def step(self, until: int) -> None:
        await asyncio.sleep(min(_STEP, (until - self.now()) / 1000))

    async def state(self, actor: str) -> tuple[str, int]:
        state = (await self._describe(actor)).state
        return state.json or state.protobuf.decode(), state.schema_version

    async def get_run(self, actor: str) -> pb.GetRunResponse:
        return await get_run(self._connection, actor, 0, None)

    async def sent(self) -> list[Sent]:
        return [message for turn in self._traffic.sent.values() for message in turn]

    async def reminders(self, actor: str) -> list[Reminder]:
        return [
            Reminder(each.name, each.message, to_time(each.due_ms), each.interval_ms / 1000 or None, each.cron or None)
            for each in (await self._describe(actor)).reminders
        ]

    async def dead_letters(self, actor: str) -> list[DeadLetter]:
        letters = _management.dead_letters(self._connection, actor, None)
        return [DeadLetter(each.method, each.argument, each.sender, each.error) async for each in letters]

    async def replay(self, actor: str) -> int:
        count = await _management.replay(self._connection, actor, None)
        self._traffic.involved.add(actor)
        return count

    async def _stop_hosts(self) -> None:
        hosts, self._hosts = self._hosts, []
        await asyncio.gather(*(service.stop(self._connection.timeout) for _, service in hosts))
        self._traffic.hosted = {}

    async def _describe(self, actor: str) -> pb.DescribeActorResponse:
        return await self._connection.call(_DESCRIBE, pb.DescribeActorRequest(actor=actor), None)

    async def _follow_run(self, actor: str) -> pb.GetRunResponse:
        """Adds the run's open steps and children to the involved actors."""
        try:
            found = await self._connection.call(_GET_RUN, pb.GetRunRequest(actor=actor, attempts=True), None)
        except NotFoundError:
            return pb.GetRunResponse()
        self._traffic.involved.update(each.actor for each in found.steps)
        self._traffic.involved.update(each.child for each in found.run.entries if each.child and not each.done_ms)
        return found

    def _is_durable(self, actor: str) -> bool:
        return self._traffic.durable.get(type_of(actor), False)

    def _is_quiet(self, actor: pb.DescribeActorResponse, now: int) -> bool:
        if actor.outbox.size and not actor.outbox.failures:
            return False
        if not actor.host or (actor.inbox.size and actor.inbox.last_error):
            self._traffic.forget_tells_to(actor.actor)
            return True
        return not actor.inbox.size and all(each.due_ms > now for each in actor.reminders)


def _has_due_timer(found: pb.GetRunResponse, now: int) -> bool:
    # A node may hold back a timer until the function can run.
    can_run = found.run.status == pb.Run.RUNNING and not found.no_worker and not found.function_error
    return can_run and any(0 < each.until_ms <= now and not each.done_ms for each in found.run.entries)
