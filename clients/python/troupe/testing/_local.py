"""The first level: a model of a node's actor runtime, with a clock that only the test moves."""

import asyncio
import datetime
import itertools
import math
import secrets
from collections.abc import Coroutine
from typing import Any, TypeVar

from .._asks import Asker
from .._doubt import with_unknown_outcome
from .._encoding import Duration, to_millis, to_time
from .._host import Host
from .._proto import actor_pb2, virtual_pb2
from .._proto import host_pb2 as pb
from .._run_entries import error_from
from .._streams import log
from .._worker import MAX_INBOX_CAPACITY, Worker
from ..errors import Code, TroupeError, UnknownOutcomeError, error_for
from . import _rules
from ._durations import to_seconds
from ._kit import DeadLetter, Kit, Reminder, Sent, Unhandled, parse, sent_by, type_of
from ._limiters import Limiters
from ._link import Link
from ._rules import refusal
from ._runs import Runs
from ._stored import Message, Receipt, Result, StoredActor

R = TypeVar("R")

_MAX_CALL_DEPTH = 16
_MAX_KEY_BYTES = 256
_DEFAULT_IDLE_MS = 120_000
_DEFAULT_TURN_MS = 30_000
_RECEIPT_RETENTION = 24 * 3600_000
_RECEIPT_REASONS = ("APPLICATION", "TOO_LARGE")


class LocalKit(Kit):
    """Runs actors in this process, through the SDK's own code and under a node's rules. Its clock begins at `start`.

    Queued messages run one at a time, in a fixed order. Only time limits of turns and asks follow the real clock.
    """

    def __init__(
        self,
        *workers: Worker,
        start: datetime.datetime = datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC),
        timeout: Duration = 30.0,
    ) -> None:
        timeout = to_seconds(timeout, "timeout")
        super().__init__(_LocalRuntime(round(start.timestamp() * 1000), timeout), workers, timeout)


class _LocalRuntime:
    def __init__(self, now: int, timeout: float) -> None:
        self._now = now
        self._asker = Asker(
            self.ask, lambda given: to_millis(timeout if given is None else given, "timeout") / 1000, self._throttle
        )
        self._limiters = Limiters(now)
        self._numbers = itertools.count(1)
        # Message IDs must not recur, because a service that deduplicates by them may outlive the kit.
        self._token = secrets.token_hex(8)
        # All types that were ever hosted, and those that are now.
        self._durable: dict[str, bool] = {}
        self._declared: dict[str, pb.HostRequest.Type] = {}
        self._hosted: dict[str, Link] = {}
        self._links: list[Link] = []
        self._actors: dict[str, StoredActor] = {}
        # The actors whose inbox may have a message, in the order in which they are served.
        self._queued: dict[str, StoredActor] = {}
        self._sent: list[Sent] = []
        # A turn goes on when its caller gives up.
        self._turns: set[asyncio.Task[Any]] = set()
        # Who asks whom at the moment.
        self._waits: list[tuple[str, str]] = []
        self._runs = Runs(self.now, self._actor, self._enqueue)

    def now(self) -> int:
        return self._now

    async def host(self, workers: list[Worker]) -> None:
        for worker in workers:
            if not 1 <= len(worker._declarations()) <= 64:
                raise error_for(Code.INVALID_ARGUMENT, "a worker must declare 1 to 64 actor types")
            for each in worker._declarations().values():
                _rules.check_declaration(each, self._durable)
        await self.close()
        for worker in workers:
            self._links.append(Link(Host(worker, self._asker)))
            for name, each in worker._declarations().items():
                self._durable[name], self._declared[name] = each.durable, each
                self._hosted[name] = self._links[-1]
        for actor in self._actors.values():
            actor.instance, actor.idle_at = 0, math.inf
            actor.keep = self._declared[type_of(actor.name)].workflow_keep_ms
            if actor.inbox and actor.inbox[0].waits_for_worker:
                actor.inbox[0].waits_for_worker, actor.inbox[0].retry_at = False, 0

    async def close(self) -> None:
        for task in self._turns:
            task.cancel()
        links = self._links
        self._links = []
        self._hosted = {}
        await asyncio.gather(*(link.close() for link in links))

    async def ask(self, call: actor_pb2.Call, timeout: float) -> str:
        actor = self._admit(call, _rules.MAX_CALL_BYTES)
        caller = call.callers[-1] if call.callers else ""
        if call.actor in call.callers or len(call.callers) > _MAX_CALL_DEPTH or self._waits_for(call.actor, caller):
            problem = "too many nested asks" if len(call.callers) > _MAX_CALL_DEPTH else "call cycle"
            chain = " -> ".join([*call.callers, call.actor])
            raise refusal("CALL_CYCLE", f"{problem}; send a message in place of one ask: {chain}")
        self._waits.append((caller, call.actor))
        try:
            turn = self._start(self._answer(actor, call))
            await asyncio.wait([turn], timeout=timeout)
        finally:
            self._waits.remove((caller, call.actor))
        if not turn.done():
            raise UnknownOutcomeError(f"the call may have taken effect: {call.actor} is late", reason="TIMEOUT")
        if error := turn.result().error:
            if turn.result().invalid_result and actor.durable and error.reason not in _RECEIPT_REASONS:
                text = f"{error}; the handler may have run, but this attempt committed nothing"
                undone = error_for(error.code, text, error.reason)
                raise undone if error.reason == "MALFORMED" else with_unknown_outcome(undone)
            raise error_for(error.code, str(error), error.reason)
        return turn.result().reply

    async def tell(self, call: actor_pb2.Call) -> None:
        actor = self._admit(call, _rules.MAX_QUEUED_BYTES)
        if self._receipt(actor, call, "tell") is None:
            turn = pb.Invocation.Turn(method=call.message, json=call.json)
            if not actor.keep:
                self._accept_tell(actor, turn)
            elif (result := self._runs.receive(actor, Message(turn))) and result.error:
                raise result.error
            self._store_receipt(actor, call, "tell", Result())

    async def settle(self) -> None:
        while True:
            while self._turns:
                await asyncio.wait(self._turns)
            for link in self._links:
                await link.hooks_finished()
            if self._turns:
                continue
            if (actor := self._next_ready()) is None:
                return
            await asyncio.shield(self._start(self._handle_queued(actor)))

    def unhandled(self) -> list[Unhandled]:
        return [found for actor in self._queued.values() if actor.inbox and (found := actor.inbox[0].unhandled)]

    async def step(self, until: int) -> None:
        self._now = max(self._now, int(min([until, *(each.next_timer() for each in self._actors.values())])))
        for actor in list(self._actors.values()):
            if actor.idle_at <= self._now:
                self._passivate(actor)
            self._fire_reminders(actor)
            self._expire_requests(actor)
            if actor.run:
                self._runs.proceed(actor)
        await asyncio.sleep(0)

    async def state(self, actor: str) -> tuple[str, int]:
        return self._actor(actor).state, self._actor(actor).schema_version

    async def get_run(self, actor: str) -> virtual_pb2.GetRunResponse:
        return self._runs.report(self._actor(actor))

    async def sent(self) -> list[Sent]:
        return list(self._sent)

    async def reminders(self, actor: str) -> list[Reminder]:
        return [
            Reminder(name, wire.method, to_time(each.due), wire.every_ms / 1000 or None, wire.cron or None)
            for name, each in self._actor(actor).reminders.items()
            for wire in [each.reminder]
        ]

    async def dead_letters(self, actor: str) -> list[DeadLetter]:
        letters = self._actor(actor).dead_letters
        return [DeadLetter(each.turn.method, parse(each.turn.json), each.turn.sender, error) for each, error in letters]

    async def replay(self, actor: str) -> int:
        stored = self._actor(actor)
        letters, stored.dead_letters = stored.dead_letters, []
        for letter, _ in letters:
            self._enqueue(stored, Message(letter.turn, is_outcome=letter.is_outcome))
        return len(letters)

    async def _throttle(self, request: virtual_pb2.ThrottleRequest, timeout: float) -> virtual_pb2.ThrottleResponse:
        return self._limiters.throttle(request, self._now)

    def _actor(self, name: str) -> StoredActor:
        if name not in self._actors:
            self._actors[name] = StoredActor(name, _rules.is_durable(name, self._durable))
            self._actors[name].keep = self._declared[type_of(name)].workflow_keep_ms
        return self._actors[name]

    def _reachable(self, name: str) -> StoredActor:
        """A node forgets a type that is not durable when its last worker leaves."""
        actor = self._actor(name)
        if not actor.durable and type_of(name) not in self._hosted:
            raise _rules.unknown_type(name)
        return actor

    def _start(self, work: Coroutine[Any, Any, R]) -> asyncio.Task[R]:
        task = asyncio.create_task(work)
        self._turns.add(task)
        task.add_done_callback(self._turns.discard)
        return task

    def _admit(self, call: actor_pb2.Call, max_bytes: int) -> StoredActor:
        if ":" not in call.actor:
            raise refusal("UNKNOWN_ACTOR", f"there is no actor {call.actor!r}; a virtual actor is named TYPE:ID")
        actor = self._reachable(call.actor)
        limit = max_bytes if actor.durable else _rules.MAX_CALL_BYTES
        _rules.check_limit(f"bytes of the message for {call.actor}", _rules.size(call.json), limit)
        if call.idempotency_key and not actor.durable:
            raise refusal("MALFORMED", f"{call.actor} is not durable, so it accepts no idempotency key")
        if _rules.size(call.idempotency_key) > _MAX_KEY_BYTES:
            raise refusal("MALFORMED", f"an idempotency key has at most {_MAX_KEY_BYTES} bytes of UTF-8")
        return actor

    def _waits_for(self, first: str, last: str) -> bool:
        return any(caller == first and (asked == last or self._waits_for(asked, last)) for caller, asked in self._waits)

    def _receipt(self, actor: StoredActor, call: actor_pb2.Call, kind: str) -> Result | None:
        receipt = actor.receipts.get(call.idempotency_key)
        if receipt is None or receipt.expires < self._now:
            return None
        if receipt.fingerprint != (kind, call.message, call.json):
            raise refusal("DUPLICATE", f"{actor.name} has had another message with this idempotency key")
        return receipt.result

    def _store_receipt(self, actor: StoredActor, call: actor_pb2.Call, kind: str, result: Result) -> None:
        if call.idempotency_key:
            expires = self._now + _RECEIPT_RETENTION
            actor.receipts[call.idempotency_key] = Receipt((kind, call.message, call.json), result, expires)

    def _link(self, actor: StoredActor) -> Link:
        if type_of(actor.name) not in self._hosted:
            raise refusal("HOST_UNAVAILABLE", f"no worker hosts {actor.name} at the moment")
        return self._hosted[type_of(actor.name)]

    def _method(self, actor: StoredActor, turn: pb.Invocation.Turn) -> pb.HostRequest.Method:
        self._link(actor)
        return self._declared_method(actor, turn)

    def _declared_method(self, actor: StoredActor, turn: pb.Invocation.Turn) -> pb.HostRequest.Method:
        methods: list[pb.HostRequest.Method] = list(self._declared[type_of(actor.name)].methods)
        for method in methods:
            if method.name == turn.method and (turn.sender or turn.reminder or not method.internal):
                return method
        public = ", ".join(repr(each.name) for each in methods if not each.internal)
        raise refusal("UNKNOWN_MESSAGE", f"{actor.name} has no message {turn.method!r:.130}: it accepts {public}")

    def _message_id(self, actor: StoredActor, idempotency_key: str = "") -> str:
        suffix = _rules.digest(idempotency_key) if idempotency_key else f"{self._token}-{next(self._numbers)}"
        return _rules.message_id(actor.name, suffix)

    async def _handle_waiting_ticks(self, actor: StoredActor) -> None:
        """An ask passes a reminder that was due before it only while the inbox waits after a failure."""
        for tick in [each for each in actor.inbox if each.tick_of]:
            while tick in actor.inbox and actor.inbox[0].retry_at <= self._now:
                await self._handle_queued(actor)

    async def _answer(self, actor: StoredActor, call: actor_pb2.Call) -> Result:
        turn = pb.Invocation.Turn(method=call.message, json=call.json, callers=call.callers, read_only=call.read_only)
        turn.message_id, turn.attempt = self._message_id(actor, call.idempotency_key), 1
        if actor.keep:
            return await self._answer_as_run(actor, call, turn)
        await self._handle_waiting_ticks(actor)
        async with actor.busy:
            try:
                if result := self._receipt(actor, call, "ask"):
                    return result
                reads = self._method(actor, turn).read_only
            except TroupeError as error:
                return Result(error=error)
            if call.read_only and actor.durable and not reads:
                return _refuse_change(actor, call)
            result = await self._run(actor, turn, reply_is_stored=actor.durable and not reads)
            failure = result.error
            final = not failure or (failure.reason in _RECEIPT_REASONS and not _rules.is_transient(failure))
            if final and not reads and not result.undecodable:
                self._store_receipt(actor, call, "ask", result)
            return result

    async def _answer_as_run(self, actor: StoredActor, call: actor_pb2.Call, turn: pb.Invocation.Turn) -> Result:
        if call.read_only:
            return _refuse_change(actor, call)
        result = self._receipt(actor, call, "ask") or self._runs.receive(actor, Message(turn))
        assert result
        # A `start` waits for the first replay, which may reject the input.
        if turn.method == "start" and not result.error and (run := self._runs.machine(actor)).is_new:
            await self._handle_queued(actor)
            if run.input_rejected and run.error:
                return Result(error=error_from(run.error))
        self._store_receipt(actor, call, "ask", result)
        return result

    def _accept_tell(self, actor: StoredActor, turn: pb.Invocation.Turn) -> None:
        # Without a worker, only a client's tell is checked, against the methods of the last one.
        if not actor.keep and (type_of(actor.name) in self._hosted or not turn.sender):
            self._declared_method(actor, turn)
        if len(actor.inbox) >= (self._declared[type_of(actor.name)].inbox_capacity or MAX_INBOX_CAPACITY):
            raise refusal("MAILBOX_FULL", f"the inbox of {actor.name} is full, with {len(actor.inbox)} messages")
        self._enqueue(actor, Message(turn))

    def _enqueue(self, actor: StoredActor, message: Message) -> None:
        turn, request = message.turn, message.request
        turn.message_id = turn.message_id or self._message_id(actor)
        if request and not message.is_step:
            self._actor(turn.sender).requests[message] = self._now + (request.timeout_ms or math.inf), actor.name
        if not actor.keep or message.is_replay:
            actor.inbox.append(message)
            self._queued[actor.name] = actor
        elif result := self._runs.receive(actor, message):
            if result.error and not request:
                actor.give_up(message, result.error, self._now)
            self._conclude(message, result)

    def _conclude(self, message: Message, result: Result) -> None:
        """If it is a request, its sender gets the first outcome."""
        if message.is_step:
            self._runs.conclude(message, result)
        elif message.request and message in (sender := self._actor(message.turn.sender)).requests:
            _, target = sender.requests.pop(message)
            turn = pb.Invocation.Turn(method=message.request.reply_method, json=message.outcome(result), sender=target)
            self._enqueue(sender, Message(turn, is_outcome=True))

    def _expire_requests(self, actor: StoredActor) -> None:
        for message, (deadline, target) in list(actor.requests.items()):
            if deadline <= self._now:
                error = error_for(Code.DEADLINE_EXCEEDED, f"{target} has not replied in time, but may still commit")
                self._conclude(message, Result(error=error, timed_out=True))

    def _fire_reminders(self, actor: StoredActor) -> None:
        for tick in actor.due_ticks(self._now):
            self._enqueue(actor, Message(tick, tick_of=tick.reminder))

    def _next_ready(self) -> StoredActor | None:
        self._queued = {name: actor for name, actor in self._queued.items() if actor.inbox}
        ready = next((actor for actor in self._queued.values() if actor.inbox[0].retry_at <= self._now), None)
        if ready:
            self._queued[ready.name] = self._queued.pop(ready.name)
        return ready

    async def _handle_queued(self, actor: StoredActor) -> None:
        async with actor.busy:
            if not actor.inbox or actor.inbox[0].retry_at > self._now:
                return
            # It is out of the inbox meanwhile, where its own turn could cancel it as a tick.
            message, stays = actor.inbox.popleft(), True
            message.turn.attempt = message.failures + 1
            if actor.durable:
                message.turn.booking = message.booking
            try:
                result = await self._attempt(actor, message)
                stays = self._is_retried(actor, message, result)
            finally:
                if stays:
                    actor.inbox.appendleft(message)
                    self._queued[actor.name] = actor
            if not stays:
                self._conclude(message, result)
            if not stays and message.is_replay:
                actor.replay_queued = False
                self._runs.proceed(actor)

    async def _attempt(self, actor: StoredActor, message: Message) -> Result:
        if message.is_replay:
            return await self._replay(actor, message.turn)
        if message.withdrawn:
            return Result(error=error_for(Code.CANCELLED, "the call was withdrawn", "APPLICATION"))
        result = await self._run(actor, message.turn, reply_is_stored=actor.durable)
        reached_handler = not result.error or (result.error.reason == "APPLICATION" and not result.undecodable)
        message.may_have_run |= reached_handler and not result.booking
        return result

    async def _replay(self, actor: StoredActor, turn: pb.Invocation.Turn) -> Result:
        """Each replay gets a new instance, so a test sees it if the function cannot repeat itself."""
        run = self._runs.machine(actor)
        history = run.history()
        try:
            link = self._link(actor)
            try:
                effects = await self._invoke(actor, turn, self._declared[type_of(actor.name)], link, history)
            finally:
                self._passivate(actor)
        except TroupeError as error:
            return Result(error=error)
        if effects.undecodable:
            run.reject_input(effects.error, self._now)
            return Result()
        if effects.code:
            return Result(error=error_for(effects.code, effects.error, "APPLICATION"))
        sends = self._runs.sends_of(actor, effects.commands)
        if unknown := next((each for each in sends if type_of(each.actor) not in self._durable), None):
            return Result(error=_rules.unknown_type(unknown.actor), sends=sends)
        self._sent += sent_by(actor.name, pb.InvocationResult.Turn(sends=sends))
        run.apply(effects.commands, effects.more_commands, len(history.outcomes), self._now)
        return Result()

    def _is_retried(self, actor: StoredActor, message: Message, result: Result) -> bool:
        if not result.error or not actor.durable:
            return False
        message.unhandled = None
        if result.error.reason == "UNKNOWN_MESSAGE" and (message.is_step or not message.request):
            turn = message.turn
            sender = turn.sender or (f"the reminder {turn.reminder!r}" if turn.reminder else "a client")
            message.unhandled = Unhandled.of(actor.name, sender, actor.name, turn.method)
        elif result.error.reason == "UNKNOWN_ACTOR" and result.sends:
            send = next(each for each in result.sends if type_of(each.actor) not in self._durable)
            message.unhandled = Unhandled.of(actor.name, actor.name, send.actor, send.method)
        if message.on_failure(result, self._declared[type_of(actor.name)].retry, self._now):
            return True
        return not message.request and not actor.give_up(message, result.error, self._now)

    async def _run(self, actor: StoredActor, turn: pb.Invocation.Turn, reply_is_stored: bool) -> Result:
        try:
            self._method(actor, turn)
            declared, link = self._declared[type_of(actor.name)], self._hosted[type_of(actor.name)]
            effects = await self._invoke(actor, turn, declared, link)
        except TroupeError as error:
            return Result(error=error)
        if effects.code:
            failure = error_for(effects.code, effects.error, "APPLICATION")
            failure.type = effects.error_type
            return Result(
                error=failure,
                retry_after=effects.retry_after_ms,
                booking=effects.booking,
                no_retry=effects.no_retry,
                undecodable=effects.undecodable,
                invalid_result=effects.invalid_result,
            )
        try:
            _rules.check_turn(declared, effects, self._durable)
            _rules.check_turn_size(effects, reply_is_stored)
            if actor.durable and reply_is_stored:
                actor.commit(effects, max(declared.schema_version, 1), self._now)
        except TroupeError as error:
            return Result(error=error, invalid_result=True, sends=effects.sends)
        self._deliver(actor, effects)
        if effects.deletes_actor:
            actor.drop_outcomes()
        if effects.passivate or effects.deletes_actor:
            self._passivate(actor)
        return Result(effects.reply_json or "null")

    async def _invoke(
        self,
        actor: StoredActor,
        turn: pb.Invocation.Turn,
        declared: pb.HostRequest.Type,
        link: Link,
        history: pb.RunHistory | None = None,
    ) -> pb.InvocationResult.Turn:
        suspended = f"{actor.name} is suspended, and keeps its data until a program can read it"
        if actor.schema_version > max(declared.schema_version, 1):
            raise refusal("SUSPENDED", f"{suspended}: its schema version is {actor.schema_version}")
        limit = (declared.turn_timeout_ms or _DEFAULT_TURN_MS) / 1000
        if await link.still_runs(turn.message_id, limit):
            raise error_for(Code.DEADLINE_EXCEEDED, "an earlier run of this message is still going", "APPLICATION")
        actor.instance = actor.instance or next(self._numbers)
        actor.idle_at = self._now + (declared.idle_timeout_ms or _DEFAULT_IDLE_MS)
        invocation = pb.Invocation(
            id=next(self._numbers),
            actor=actor.name,
            instance=actor.instance,
            state_json=actor.state,
            schema_version=actor.schema_version,
            version=actor.version,
            time_ms=self._now,
            turns=[turn],
            history=history,
        )
        result = await link.invoke(invocation, limit)
        if result is None:
            self._passivate(actor)
            raise error_for(Code.DEADLINE_EXCEEDED, f"the turn of {actor.name} took over {limit:g} s", "APPLICATION")
        if result.state_error:
            raise refusal("SUSPENDED", f"{suspended}: {result.state_error}")
        effects: pb.InvocationResult.Turn = result.turns[0]
        return effects

    def _deliver(self, sender: StoredActor, effects: pb.InvocationResult.Turn) -> None:
        self._sent += sent_by(sender.name, effects)
        # A reminder that is due already precedes what the turn sends to its own actor.
        self._fire_reminders(sender)
        for send in effects.sends:
            turn = pb.Invocation.Turn(method=send.method, json=send.json, sender=sender.name)
            self._enqueue(self._actor(send.actor), Message(turn, send if send.reply_method else None))
        for tell in effects.tells:
            turn = pb.Invocation.Turn(method=tell.method, json=tell.json, sender=sender.name)
            try:
                self._accept_tell(self._reachable(tell.actor), turn)
            except TroupeError as error:
                log.warning("a tell from %r is dropped: %s", sender.name, error)

    def _passivate(self, actor: StoredActor) -> None:
        self._hosted[type_of(actor.name)].passivate(actor.instance)
        actor.instance, actor.idle_at = 0, math.inf


def _refuse_change(actor: StoredActor, call: actor_pb2.Call) -> Result:
    text = (
        f"{call.callers[-1]} asks {actor.name} for a change from a turn that may run again: "
        "use send or request, give an idempotency key, or make the method read-only"
    )
    return Result(error=error_for(Code.FAILED_PRECONDITION, text, "APPLICATION"))
