"""Translates the JSON lines of clients/conformance into calls of AsyncClient, or with --sync of Client."""

import asyncio
import base64
import collections
import concurrent.futures
import contextlib
import dataclasses
import datetime
import decimal
import functools
import itertools
import json
import math
import os
import sys
import threading
import time
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from typing import Any

import troupe
from troupe import _sockets, txn

Json = dict[str, Any]

_output = threading.Lock()


class Recording:
    """Keeps the output from `load` to `flush`, so that no JSON is written while the scripts are timed."""

    current: "Recording | None" = None

    def __init__(self, scripts: list[list["Command"]]) -> None:
        self.scripts = scripts
        self.lines: list[Json] = []
        self._events: dict[int, int] = collections.defaultdict(int)
        self._waiters: dict[tuple[int, int], concurrent.futures.Future[None]] = {}

    def add(self, line: Json) -> None:
        self.lines.append(line)
        if stream := line.get("stream"):
            with _output:
                self._events[stream] += 1
                if waiter := self._waiters.get((stream, self._events[stream])):
                    waiter.set_result(None)

    def after_events(self, stream: int, count: int) -> concurrent.futures.Future[None]:
        with _output:
            waiter = self._waiters[stream, count] = concurrent.futures.Future[None]()
            if self._events[stream] >= count:
                waiter.set_result(None)
        return waiter


def emit(line: Json) -> None:
    (Recording.current.add if Recording.current else print_line)(line)


def print_line(line: Json) -> None:
    text = json.dumps(line, default=lambda data: base64.b64encode(data).decode())
    with _output:
        print(text, flush=True)


def describe(error: troupe.TroupeError) -> Json:
    unknown = isinstance(error, troupe.UnknownOutcomeError)
    return {"code": error.code.name, "unknown": unknown, "reason": error.reason, "message": str(error)}


def decode(data: str | bytes) -> bytes:
    """Bytes in a script are decoded already."""
    return data if isinstance(data, bytes) else base64.b64decode(data)


def in_script_thread() -> bool:
    """Each script of the blocking client has a thread, which calls the client itself."""
    return threading.current_thread() is not threading.main_thread()


def run_in_this_thread(work: Coroutine[Any, Any, None]) -> None:
    """For a coroutine that blocks instead of waiting for an event loop."""
    with contextlib.suppress(StopIteration):
        work.send(None)
        raise RuntimeError("a command in a script needs the event loop")


class Command(dict[str, Any]):
    def data(self, name: str) -> bytes:
        return decode(self.get(name, b""))

    def decode_ahead(self) -> None:
        for name in self.keys() & {"key", "keys", "value", "data"}:
            self[name] = list(map(decode, self[name])) if isinstance(self[name], list) else self.data(name)
        for name in self.keys() & {"writes", "messages", "compare", "success", "failure"}:
            for part in self[name]:
                part.decode_ahead()

    def int64(self, name: str) -> int | None:
        return int(self[name]) if name in self else None

    def seconds(self, name: str) -> float | None:
        return self[name] / 1000 if self.get(name) else None

    def event(self, **event: Any) -> None:
        emit({"stream": self["id"], "event": event})


@dataclasses.dataclass
class Mail:
    to: str


@dataclasses.dataclass
class ExtendedMail(Mail):
    urgent: bool = False


@dataclasses.dataclass
class Values:
    text: str
    count: int
    ratio: float
    note: str | None
    tags: list[str]
    totals: dict[str, int]
    at: datetime.datetime
    price: decimal.Decimal
    id: uuid.UUID
    data: bytes

    def summary(self) -> Json:
        plain = {"text": self.text, "ratio": self.ratio, "note": self.note, "data": self.data}
        texts = {"count": str(self.count), "price": str(self.price), "id": str(self.id)}
        return {**plain, **texts, "items": len(self.tags) + len(self.totals), "at_ms": int(self.at.timestamp() * 1000)}


VALUES = Values(
    text="é<😀>",
    count=2**53 + 1,
    ratio=2.0,
    note=None,
    tags=[],
    totals={},
    at=datetime.datetime(2030, 1, 31, 12, 0, 0, 123456, datetime.UTC),
    price=decimal.Decimal("1.50"),
    id=uuid.UUID(int=10),
    data=b"\xff\xfe",
)


def schedule(order: Json) -> Json:
    if "cron" in order:
        return {"cron": order["cron"]}
    if "at" in order:
        return {"at": datetime.datetime.fromisoformat(order["at"])}
    return {"every" if order.get("repeat") else "after": order["ms"] / 1000}


def turn_of(ctx: troupe.Context) -> Json:
    return {"id": ctx.message_id, "attempt": ctx.attempt, "actor": ctx.actor, "at_ms": time.time_ns() // 10**6}


def retry_policy(c: Command) -> troupe.RetryPolicy:
    policy = Command(c.get("retry", {}))
    return troupe.RetryPolicy(
        max_attempts=policy.get("max_attempts") or None,
        max_duration=policy.seconds("max_duration_ms"),
        initial_backoff=policy.seconds("initial_backoff_ms"),
        multiplier=policy.get("backoff_multiplier") or None,
        max_backoff=policy.seconds("max_backoff_ms"),
        jitter=not policy.get("no_jitter"),
    )


def counter_worker(c: Command, client: Any, blocking: bool) -> troupe.Worker:
    """With `blocking`, the methods `run` and `relay` are plain ones, and otherwise they are async."""
    worker = troupe.Worker()

    def started(ctx: troupe.Context, order: Json) -> Callable[..., None]:
        step = functools.partial(c.event, tag=order.get("tag", ""))
        step(step="started", **turn_of(ctx))
        return step

    def crash(order: Json) -> None:
        if order.get("crash") == "exit":
            os._exit(1)
        if order.get("crash") == "throw":
            sys.exit(2)

    def outage(order: Json) -> troupe.TroupeError:
        if order.get("later_ms"):
            return troupe.RetryLaterError(order["later_ms"] / 1000, "outage")
        if order.get("no_retry"):
            return troupe.DoNotRetryError("outage", code=troupe.Code.UNAVAILABLE)
        return troupe.UnavailableError("outage")

    def ask(order: Json) -> Any:
        return client.actor(order["ask"]["actor"]).ask("run", order["ask"].get("arg", {}), timeout=30)

    def relay(ctx: troupe.Context, order: Json) -> Any:
        key = order.get("idempotency_key", "")
        return ctx.ask(order["to"], order["method"], order.get("arg", ...), idempotency_key=key)

    @contextlib.contextmanager
    def reporting(step: Callable[..., None]) -> Iterator[None]:
        try:
            yield
        except troupe.TroupeError as error:
            step(step="ask_failed", failure=describe(error))
            raise

    class Counter:
        def __init__(self) -> None:
            self._memory = {"count": 0}

        def _add(self, ctx: troupe.Context, n: int) -> int:
            state: dict[str, int] = ctx.state or self._memory
            state["count"] += n
            return state["count"]

        async def add(self, ctx: troupe.Context, n: int) -> int:
            if c["stall"]:
                c.event(stalled=True)
                await asyncio.Event().wait()
            return self._add(ctx, n)

        @troupe.read_only
        def get(self, ctx: troupe.Context) -> int:
            return self._add(ctx, 0)

        def fail(self, ctx: troupe.Context, n: int) -> None:
            self._add(ctx, n)
            raise troupe.FailedPreconditionError("refused")

        def forward(self, ctx: troupe.Context, order: Json) -> None:
            ctx.send(order["to"], order.get("method", "add"), order.get("arg", order.get("n")))

        def launch(self, ctx: troupe.Context, order: Json) -> None:
            ctx.start_workflow(order["type"], order["run"], order.get("input"))

        def remind(self, ctx: troupe.Context, order: Json) -> None:
            method, argument = order.get("method", "tick"), order.get("arg", order.get("n"))
            ctx.remind("r", method, argument, zone=order.get("zone", ""), **schedule(order))

        def mail(self, ctx: troupe.Context, mail: Mail) -> int:
            return self._add(ctx, 1)

        @troupe.internal
        def tick(self, ctx: troupe.Context, n: int) -> None:
            self._add(ctx, n)

        def spoil(self, ctx: troupe.Context, size: int) -> str | float:
            c.event(step="spoiled")
            return "x" * size or math.nan

        def clear(self, ctx: troupe.Context) -> None:
            ctx.delete_state()

        def destroy(self, ctx: troupe.Context, order: Json) -> int:
            if order.get("to"):
                self.forward(ctx, order)
            ctx.delete_actor()
            if order.get("fail"):
                self.fail(ctx, 0)
            return self._add(ctx, 0)

        def request(self, ctx: troupe.Context, order: Json) -> None:
            argument, context = order.get("arg", ...), order.get("context", ...)
            timeout = Command(order).seconds("timeout_ms")
            for _ in range(order.get("times", 1)):
                ctx.request(
                    order["to"], order["method"], argument, reply_to=self.replied, context=context, timeout=timeout
                )

        @troupe.on_reply
        def replied(self, ctx: troupe.Context, outcome: troupe.Outcome) -> None:
            result = {"failure": describe(outcome.error)} if outcome.error else {"reply": outcome.reply}
            c.event(step="replied", sender=ctx.sender, context=outcome.context, timed_out=outcome.timed_out, **result)
            self._add(ctx, 1)

        def notify(self, ctx: troupe.Context, order: Json) -> None:
            ctx.tell(order["to"], "add", order["n"])
            if order.get("fail"):
                self.fail(ctx, 0)

        def passivate(self, ctx: troupe.Context) -> int:
            ctx.passivate()
            return self._add(ctx, 0)

        def _relay_in_thread(self, ctx: troupe.Context, order: Json) -> Any:
            with reporting(c.event):
                return relay(ctx, order)

        async def _relay_async(self, ctx: troupe.Context, order: Json) -> Any:
            with reporting(c.event):
                return await relay(ctx, order)

        def _run_in_thread(self, ctx: troupe.Context, order: Json) -> int:
            for limit in order.get("throttle", ()):
                ctx.throttle(limit["name"], per_second=c.get("per_second", limit["per_second"]))
            step, seconds = started(ctx, order), order.get("ms", 0) / 1000
            while order.get("hold") and client.get(order["hold"]):
                time.sleep(0.05)
            if order.get("stubborn"):
                time.sleep(seconds)
            elif ctx.wait_cancelled(seconds):
                step(step="cancelled")
                raise troupe.AbortedError("cancelled")
            step(step="waited")
            crash(order)
            if order.get("outage") and client.get(order["outage"]):
                raise outage(order)
            if order.get("ask"):
                with reporting(step):
                    ask(order)
            return self._add(ctx, order.get("n", 0))

        async def _run_async(self, ctx: troupe.Context, order: Json) -> int:
            for limit in order.get("throttle", ()):
                await ctx.throttle(limit["name"], per_second=c.get("per_second", limit["per_second"]))
            step = started(ctx, order)
            while order.get("hold") and await client.get(order["hold"]):
                await asyncio.sleep(0.05)
            end = time.monotonic() + order.get("ms", 0) / 1000
            while (left := end - time.monotonic()) > 0:
                try:
                    await asyncio.sleep(left)
                except asyncio.CancelledError:
                    if not order.get("stubborn"):
                        step(step="cancelled")
                        raise
            step(step="waited")
            crash(order)
            if order.get("outage") and await client.get(order["outage"]):
                raise outage(order)
            if order.get("ask"):
                with reporting(step):
                    await ask(order)
            return self._add(ctx, order.get("n", 0))

        run = _run_in_thread if blocking else _run_async
        relay = _relay_in_thread if blocking else _relay_async

        if c.get("typed"):

            def exchange(self, ctx: troupe.Context, values: Values) -> Values:
                c.event(**values.summary())
                return VALUES

        if c.get("hooks"):

            @troupe.on_activate
            def activated(self, ctx: troupe.Context) -> None:
                c.event(step="activated", actor=ctx.actor)
                if ctx.id == "broken":
                    self.fail(ctx, 0)

            @troupe.on_passivate
            def passivated(self, ctx: troupe.Context) -> None:
                c.event(step="passivated", actor=ctx.actor)

    class Extended(Counter):
        def mail(self, ctx: troupe.Context, mail: ExtendedMail) -> int:  # type: ignore[override]
            return self._add(ctx, 10 if mail.urgent else 1)

        def label(self, ctx: troupe.Context, label: str) -> Any:
            state: Json = ctx.state or self._memory
            previous, state["label"] = state.get("label", ""), label
            return previous

    worker.actor(
        c["type"],
        state={"count": 0} if c["durable"] else None,
        schema_version=c["schema_version"],
        typed=c.get("typed", False),
        inbox_capacity=c.get("inbox_capacity"),
        turn_timeout=c.seconds("turn_timeout_ms"),
        retry=retry_policy(c),
    )(Extended if c.get("extended") else Counter)
    return worker


class CardDeclined(Exception):
    pass


@dataclasses.dataclass
class NumberedMail:
    to: int


def failure(error: troupe.TroupeError) -> Json:
    return {"code": error.code.name, "message": str(error), "type": error.type, "may_have_run": error.may_have_run}


def declare_steps(worker: troupe.Worker, c: Command, client: Any, blocking: bool) -> dict[str, troupe.Step[Any]]:
    """With `blocking`, `act` is a plain function, and otherwise it is async."""

    def conclude(order: Json, has_outage: bool) -> Any:
        if has_outage:
            raise troupe.UnavailableError("outage")
        if order.get("fail"):
            raise troupe.DoNotRetryError("refused")
        if order.get("decline"):
            raise CardDeclined("declined")
        if order.get("spoil") and c["version"] == 1:
            return object()
        return "x" * order.get("size", 0) or str(order.get("tag", ""))

    def act_in_thread(ctx: troupe.Context, order: Json) -> Any:
        for limit in order.get("throttle", ()):
            ctx.throttle(limit["name"], per_second=limit["per_second"])
        c.event(step="started", tag=order.get("tag", ""), **turn_of(ctx))
        while order.get("hold") and client.get(order["hold"]):
            time.sleep(0.05)
        return conclude(order, bool(order.get("outage") and client.get(order["outage"])))

    async def act_async(ctx: troupe.Context, order: Json) -> Any:
        for limit in order.get("throttle", ()):
            await ctx.throttle(limit["name"], per_second=limit["per_second"])
        c.event(step="started", tag=order.get("tag", ""), **turn_of(ctx))
        while order.get("hold") and await client.get(order["hold"]):
            await asyncio.sleep(0.05)
        return conclude(order, bool(order.get("outage") and await client.get(order["outage"])))

    async def typed_first(ctx: troupe.Context, mail: Mail) -> str:
        c.event(step="started", tag="typed", **turn_of(ctx))
        return "typed"

    async def typed_later(ctx: troupe.Context, mail: NumberedMail) -> str:
        return await typed_first(ctx, Mail(str(mail.to)))

    steps = worker.steps(c["type"] + "-steps", retry=retry_policy(c))
    act = act_in_thread if blocking else act_async
    if c["version"] == 1:
        steps(typed_first, name="typed")
    else:
        steps(typed_later, name="typed")
        steps(act, name="added")
    return {"act": steps(act, name="act"), "undo": steps(act, name="undo", compensation=True)}


class Interpreter:
    """Runs a script in one execution of the workflow's function."""

    def __init__(self, c: Command, flow: troupe.Flow, steps: dict[str, troupe.Step[Any]]) -> None:
        self.c, self.flow, self.steps = c, flow, steps
        # By label: the handle, and whether awaiting it has an output.
        self.handles: dict[str, tuple[troupe.Handle[Any], bool]] = {}

    async def follow(self, script: Json) -> list[Any]:
        outputs: list[Any] = []
        try:
            await self.perform(script.get("do", []), outputs)
        except troupe.TroupeError as error:
            outputs.append(failure(error))
            await self.perform(script.get("undo", []), outputs)
            if not script.get("recover"):
                raise
        finally:
            await self.perform(script.get("finally", []), [])
        return outputs

    def begin(self, each: Json) -> troupe.Handle[Any]:
        match each["op"]:
            case "child":
                return self.flow.start(self.c["type"], each["input"], id=each.get("id"))
            case "signal":
                return self.flow.signal(each["name"], timeout=Command(each).seconds("timeout_ms"))
            case "sleep":
                return self.flow.sleep(each["ms"] / 1000)
        name, padding = each.get("step", "act"), {"padding": "x" * each["pad"]} if each.get("pad") else {}
        return self.flow.call(self.steps.get(name, f"{self.c['type']}-steps.{name}"), each.get("arg", {}) | padding)

    async def collect(self, name: str, within_ms: int) -> list[Any]:
        end, values = self.flow.time + datetime.timedelta(milliseconds=within_ms), []
        while (value := await self.flow.signal(name, timeout=end - self.flow.time)) is not None:
            values.append(value)
        return values

    async def perform(self, instructions: list[Json], outputs: list[Any]) -> None:
        async def output(handle: troupe.Handle[Any], has_output: bool) -> None:
            value = await handle
            if has_output:
                outputs.append(value)

        flow = self.flow
        for each in instructions:
            if each.get("version", self.c["version"]) != self.c["version"]:
                continue
            handles = [self.handles[label][0] for label in each.get("of", ())]
            match each["op"]:
                case "call" | "child" | "signal" | "sleep" if "as" in each:
                    self.handles[each["as"]] = self.begin(each), each["op"] != "sleep"
                case "call" | "child" | "signal" | "sleep":
                    await output(self.begin(each), each["op"] != "sleep")
                case "get":
                    await output(*self.handles[each["handle"]])
                case "first":
                    outputs.append(each["of"][handles.index(await flow.first(*handles))])
                case "all":
                    outputs.append(await flow.all(handles))
                case "detach":
                    self.handles[each["handle"]][0].detach()
                case "fan":
                    handles = [self.begin(each) for _ in range(each["times"])]
                    outputs.append([await handle for handle in handles])
                case "spawn":
                    self.begin(each)
                case "collect":
                    outputs.append(await self.collect(each["name"], each["within_ms"]))
                case "try":
                    try:
                        await self.perform(each["do"], outputs)
                    except troupe.TroupeError as error:
                        outputs.append(failure(error))
                case "time":
                    outputs.append(round(flow.time.timestamp() * 1000))
                case "changed":
                    outputs.append(flow.changed(each["name"]))
                    if outputs[-1]:
                        await self.perform(each.get("then", []), outputs)
                case "progress":
                    flow.set_progress(each["value"])
                case "log":
                    self.c.event(step="logged", tag=each["tag"], replaying=flow.replaying)
                case "restart":
                    flow.restart(each["input"])
                case "text":
                    outputs.append("x" * each["size"])
                case "fail":
                    raise troupe.FailedPreconditionError("refused")
                case "throw":
                    raise RuntimeError("bug")
                case "await":
                    await asyncio.sleep(0.01)


def workflow_worker(c: Command, client: Any, blocking: bool) -> troupe.Worker:
    worker = troupe.Worker()
    steps = declare_steps(worker, c, client, blocking)
    keep: Json = {"keep": c.seconds("keep_ms")} if c.get("keep_ms") else {}

    @worker.workflow(c["type"], **keep)
    async def follow_script(flow: troupe.Flow, script: Json) -> list[Any]:
        return await Interpreter(c, flow, steps).follow(script)

    return worker


def failure_of(run: troupe.WorkflowStatus | troupe.RunSummary) -> Json:
    return {"failure": failure(run.error)} if run.error else {}


def workflow_status(status: troupe.WorkflowStatus) -> Json:
    def entries(log: list[troupe.LogEntry]) -> list[Json]:
        return [{"kind": each.kind, "name": each.name} for each in log]

    fields = {name: getattr(status, name) for name in ("status", "input", "result", "progress", "values_withheld")}
    return fields | failure_of(status) | {"log": entries(status.log), "waiting": entries(status.waiting)}


def txn_operation(c: Command) -> txn.Operation:
    if c["op"] == "put":
        return txn.put(c.data("key"), c.data("value"))
    if c["op"] == "increment":
        return txn.increment(c.data("key"), int(c["by"]))
    return txn.get(c.data("key")) if c["op"] == "get" else txn.delete(c.data("key"))


def batch_write(c: Command) -> troupe.Put | troupe.Delete:
    if "value" in c:
        return troupe.Put(c.data("key"), c.data("value"), if_version=c.int64("if_version"))
    return troupe.Delete(c.data("key"), if_version=c.int64("if_version"))


def batch_result(result: troupe.Entry | int | troupe.TroupeError | None) -> Json:
    if isinstance(result, troupe.TroupeError):
        return {"error": describe(result)}
    if isinstance(result, int):
        return {"version": str(result)} if result else {"deleted": True}
    return {"found": True, "value": result.value, "version": str(result.version)} if result else {}


def retention(c: Command) -> Json:
    age = {"max_age": c["max_age_ms"] / 1000} if "max_age_ms" in c else {}
    return age | {name: c[name] for name in ("max_messages", "max_bytes") if name in c}


def key_range(c: Command) -> Json:
    return {"from_key": c.data("from_key"), "to_key": c.data("to_key"), "reverse": c.get("reverse", False)}


def state_change(c: Command) -> Any:
    if c["op"] == "set":
        return c["value"]
    return troupe.Add(c["value"]) if c["op"] == "add" else troupe.Remove()


def dead_letter(letter: troupe.DeadLetter) -> Json:
    message = {"method": letter.method, "arg": letter.argument}
    return {"actor": letter.actor, "number": str(letter.number), "error": letter.error, **message}


def actor_status(status: troupe.ActorStatus) -> Json:
    names = ("exists", "state", "idle", "running", "queued", "attempt", "last_error", "dead_letter_count")
    letters = [dead_letter(each) for each in status.dead_letters]
    return {name: getattr(status, name) for name in names} | {"dead_letters": letters}


class Driver:
    """The method `do_OP` runs the command OP."""

    def __init__(self, blocking: bool) -> None:
        self.blocking = blocking
        self.threads = concurrent.futures.ThreadPoolExecutor(512)
        self.tasks = asyncio.TaskGroup()
        self.cleanup = contextlib.AsyncExitStack()
        self.client: Any = None
        self.closers: dict[int, Callable[[float], Awaitable[object]]] = {}
        self.streams: dict[int, Any] = {}
        self.leases: dict[int, Any] = {}
        self.locks: dict[str, Any] = {}

    async def run(self) -> None:
        self.loop = asyncio.get_running_loop()
        async with self.tasks, self.cleanup:
            while line := await asyncio.to_thread(sys.stdin.buffer.readline):
                c = json.loads(line, object_hook=Command)
                self.tasks.create_task(self.run_scripts(c) if c["op"] in ("load", "play", "flush") else self.execute(c))

    async def execute(self, c: Command) -> Json:
        """Emits the command's reply, and returns it unless it is an error."""
        reply: Json = {}
        try:
            reply = await getattr(self, "do_" + c["op"])(c) or {}
            emit({"id": c["id"], "ok": reply})
        except troupe.TroupeError as error:
            emit({"id": c["id"], "error": describe(error)})
        return reply

    async def run_scripts(self, c: Command) -> None:
        if c["op"] == "load":
            Recording.current = Recording(c["scripts"])
            for each in itertools.chain(*c["scripts"]):
                each.decode_ahead()
        elif recording := Recording.current:
            if c["op"] == "play":
                await asyncio.gather(*(self.start(self.play(script)) for script in recording.scripts))
            else:
                Recording.current = None
                for line in recording.lines:
                    print_line(line)
        print_line({"id": c["id"], "ok": {}})

    def start(self, work: Coroutine[Any, Any, None]) -> Awaitable[None]:
        return asyncio.wrap_future(self.threads.submit(run_in_this_thread, work)) if self.blocking else work

    async def play(self, script: list[Command]) -> None:
        granted = None
        for c in script:
            if c.get("granted"):
                c["lease"] = granted
            granted = (await self.execute(c)).get("lease", granted)

    async def invoke(self, method: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        if not self.blocking:
            return await method(*args, **kwargs)
        if in_script_thread():
            return method(*args, **kwargs)
        return await asyncio.wrap_future(self.threads.submit(functools.partial(method, *args, **kwargs)))

    async def call(self, c: Command, method: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        return await self.invoke(method, *args, **kwargs, timeout=c.seconds("timeout_ms"))

    async def iterate(self, items: Any) -> AsyncIterator[Any]:
        iterator, step = (iter(items), next) if self.blocking else (aiter(items), anext)
        while (item := await self.invoke(step, iterator, None)) is not None:
            yield item

    async def collect(self, c: Command, method: Callable[..., Any], *args: Any) -> list[Any]:
        return [each async for each in self.iterate(method(*args, timeout=c.seconds("timeout_ms")))]

    def follow(self, c: Command, stream: Any, on_item: Callable[[Any], None] | None = None) -> None:
        """Reports the items of a feed, and the error that ends a feed or a service."""

        async def report() -> None:
            try:
                if on_item is None:
                    await self.invoke(stream.wait)
                else:
                    async for item in self.iterate(stream):
                        on_item(item)
            except troupe.TroupeError as error:
                c.event(error=describe(error))

        self.streams[c["id"]] = stream
        self.closers[c["id"]] = lambda grace: self.invoke(stream.close) if on_item else self.invoke(stream.stop, grace)
        if in_script_thread():
            self.threads.submit(run_in_this_thread, report())
        else:
            self.tasks.create_task(report())

    async def do_await_events(self, c: Command) -> None:
        assert Recording.current
        arrived = Recording.current.after_events(c["stream"], c["count"])
        if self.blocking:
            arrived.result()
        else:
            await asyncio.wrap_future(arrived)

    async def do_connect(self, c: Command) -> None:
        tls = troupe.Tls(c["ca"], c.get("cert"), c.get("key")) if c.get("ca") else None
        self.client = (troupe.Client if self.blocking else troupe.AsyncClient)(
            c.get("endpoints"),
            tls=tls,
            token=c.get("token"),
            token_file=c.get("token_file"),
            spread=bool(c.get("spread") or "endpoints" not in c),
            endpoints_only=bool(c.get("endpoints_only")),
        )
        self.cleanup.push_async_callback(self.invoke, self.client.close)

    async def do_close(self, c: Command) -> None:
        await self.closers[c["stream"]](c.seconds("timeout_ms") or 30)

    async def do_drain(self, c: Command) -> None:
        await self.invoke(self.streams[c["stream"]].drain, c.seconds("timeout_ms") or 30)

    async def do_cursor(self, c: Command) -> Json:
        return {"cursor": self.streams[c["stream"]].cursor}

    async def do_get(self, c: Command) -> Json:
        entry = await self.call(c, self.client.get, c.data("key"))
        return {"found": True, "value": entry.value, "version": str(entry.version)} if entry else {}

    async def do_get_many(self, c: Command) -> Json:
        entries = await self.call(c, self.client.get_many, [decode(key) for key in c["keys"]])
        return {
            "entries": [
                {"found": True, "key": each.key, "value": each.value, "version": str(each.version)} if each else {}
                for each in entries
            ]
        }

    async def do_batch_get(self, c: Command) -> Json:
        entries = await self.call(c, self.client.batch_get, [decode(key) for key in c["keys"]])
        return {"entries": [batch_result(each) for each in entries]}

    async def do_batch_write(self, c: Command) -> Json:
        results = await self.call(c, self.client.batch_write, map(batch_write, c["writes"]))
        return {"results": [batch_result(each) for each in results]}

    async def do_delete_range(self, c: Command) -> Json:
        return {"deleted": str(await self.call(c, self.client.delete_prefix, c.data("prefix")))}

    async def do_set(self, c: Command) -> Json:
        options = {
            "ttl": c.seconds("ttl_ms"),
            "lease": c.int64("lease") or 0,
            "if_version": c.int64("if_version"),
            "if_exists": False if c.get("if_absent") else None,
        }
        return {"version": str(await self.call(c, self.client.set, c.data("key"), c.data("value"), **options))}

    async def do_delete(self, c: Command) -> Json:
        return {"deleted": await self.call(c, self.client.delete, c.data("key"), if_version=c.int64("if_version"))}

    async def do_increment(self, c: Command) -> Json:
        return {"value": str(await self.call(c, self.client.increment, c.data("key"), int(c["by"])))}

    async def do_list(self, c: Command) -> Json:
        entries = self.client.list(c.data("prefix"), **key_range(c), timeout=c.seconds("timeout_ms"))
        return {"entries": [{"key": each.key, "value": each.value} async for each in self.iterate(entries)]}

    async def do_tally(self, c: Command) -> Json:
        entries = (self.client.scan if c.get("scan") else self.client.list)(c.data("prefix"))
        count, size, last = 0, 0, None
        if self.blocking:
            for last in entries:
                count, size = count + 1, size + len(last.value)
        else:
            async for last in entries:
                count, size = count + 1, size + len(last.value)
        return {"count": count, "bytes": size, "key": last.key, "value": last.value} if last else {}

    async def do_scan(self, c: Command) -> None:
        async def leave(_: float) -> None:
            del self.streams[c["id"]]  # as a `break` does

        options = {**key_range(c), "snapshot": c.get("snapshot", False), "timeout": c.seconds("timeout_ms")}
        self.streams[c["id"]] = self.iterate(self.client.scan(c.data("prefix"), **options))
        self.closers[c["id"]] = leave

    async def do_next(self, c: Command) -> Json:
        entries = []
        async for each in self.streams[c["stream"]]:
            entries.append({"key": each.key, "value": each.value})
            if len(entries) == c.get("count"):
                break
        return {"entries": entries}

    async def do_txn(self, c: Command) -> Json:
        compare = [
            txn.number(each.data("key"), ">", int(each["above"]))
            if "above" in each
            else txn.version(each.data("key"), "==", int(each["version"]))
            for each in c["compare"]
        ]
        success, failure = ([txn_operation(each) for each in c[branch]] for branch in ("success", "failure"))
        done = await self.call(c, self.client.txn, compare, success, failure)
        return {"succeeded": done.succeeded, "results": [{"value": each.value} for each in done.results]}

    async def do_watch(self, c: Command) -> None:
        def report(changes: troupe.Changes) -> None:
            for each in changes.events:
                c.event(type=each.type.upper(), key=each.key, value=each.value, version=str(each.version))

        options = {"prefix": c["prefix"], "initial_state": c["initial"], "cursor": c.get("cursor", "")}
        self.follow(c, await self.call(c, self.client.watch, c.data("key"), **options), report)

    async def do_grant(self, c: Command) -> Json:
        lease = await self.call(c, self.client.lease, c.seconds("ttl_ms"))
        self.leases[lease.id] = lease
        return {"lease": str(lease.id)}

    async def do_revoke(self, c: Command) -> None:
        await self.call(c, self.leases[int(c["lease"])].revoke)

    async def do_lock(self, c: Command) -> Json:
        holder = {"lease": self.leases[int(c["lease"])]} if "lease" in c else {"ttl": c.seconds("ttl_ms")}
        lock = await self.call(
            c, self.client.lock, c["name"], wait=c.seconds("timeout_ms"), value=c.data("value"), **holder
        )
        self.locks[c["name"]] = lock
        return {"token": str(lock.token), "key": lock.key}

    async def do_observe(self, c: Command) -> None:
        def report(holder: troupe.Holder) -> None:
            c.event(free=holder.free, token=str(holder.token), value=holder.value)

        self.follow(c, await self.call(c, self.client.observe, c["name"]), report)

    async def do_held(self, c: Command) -> Json:
        lock = self.locks[c["name"]]
        return {"held": not await self.call(c, lock.wait_lost) if c.get("wait") else lock.alive}

    async def do_unlock(self, c: Command) -> None:
        await self.call(c, self.locks.pop(c["name"]).release)

    async def do_ask(self, c: Command) -> Json:
        ask, key = self.client.actor(c["actor"]).ask, c.get("idempotency_key", "")
        return {"reply": await self.call(c, ask, c["method"], c.get("arg", ...), idempotency_key=key)}

    async def do_exchange(self, c: Command) -> Json:
        reply: Values = await self.call(c, self.client.actor(c["actor"]).ask, "exchange", VALUES, reply_type=Values)
        return reply.summary()

    async def do_tell(self, c: Command) -> None:
        await self.call(c, self.client.actor(c["actor"]).tell, c["method"], c.get("arg", ...))

    async def do_status(self, c: Command) -> Json:
        return actor_status(await self.call(c, self.client.actor(c["actor"]).status))

    async def do_wait_idle(self, c: Command) -> Json:
        return actor_status(await self.call(c, self.client.actor(c["actor"]).wait_idle))

    async def do_actor_delete(self, c: Command) -> Json:
        return {"deleted": await self.call(c, self.client.actor(c["actor"]).delete)}

    async def do_actor_list(self, c: Command) -> Json:
        return {"actors": await self.collect(c, self.client.list_actors, c["type"])}

    async def do_dead_letters(self, c: Command) -> Json:
        if "actor" in c:
            letters = await self.collect(c, self.client.actor(c["actor"]).dead_letters)
        else:
            letters = await self.collect(c, self.client.dead_letters, c["type"])
        return {"dead_letters": [dead_letter(each) for each in letters]}

    async def do_replay(self, c: Command) -> Json:
        if "actor" in c:
            return {"count": await self.call(c, self.client.actor(c["actor"]).replay_dead_letters)}
        return {"count": (await self.call(c, self.client.replay_dead_letters, c["type"])).count}

    async def do_host(self, c: Command) -> None:
        worker = counter_worker(c, self.client, self.blocking)
        self.follow(c, await self.call(c, self.client.host, worker, concurrency=c.get("concurrency")))

    async def do_flow_host(self, c: Command) -> None:
        worker = workflow_worker(c, self.client, self.blocking)
        self.follow(c, await self.call(c, self.client.host, worker, concurrency=c.get("concurrency")))

    async def do_flow_start(self, c: Command) -> None:
        await self.call(c, self.client.workflow(c["type"], c["run"]).start, c.get("input"))

    async def do_flow_signal(self, c: Command) -> Json:
        signal, value = self.client.workflow(c["type"], c["run"]).signal, [c["value"]] if "value" in c else []
        return {"accepted": await self.call(c, signal, c["name"], *value)}

    async def do_flow_cancel(self, c: Command) -> Json:
        cancel = self.client.workflow(c["type"], c["run"]).cancel
        return {"accepted": await self.call(c, cancel, withdraw=c.get("withdraw", False))}

    async def do_flow_retry(self, c: Command) -> None:
        await self.call(c, self.client.workflow(c["type"], c["run"]).retry, c.get("from_entry"))

    async def do_flow_list(self, c: Command) -> Json:
        runs = await self.collect(c, functools.partial(self.client.list_runs, status=c.get("status")), c["type"])
        return {"runs": [{"run": each.id, "status": each.status, **failure_of(each)} for each in runs]}

    async def do_flow_result(self, c: Command) -> Json:
        return {"result": await self.call(c, self.client.workflow(c["type"], c["run"]).result)}

    async def do_flow_status(self, c: Command) -> Json:
        return workflow_status(await self.call(c, self.client.workflow(c["type"], c["run"]).status))

    async def do_publish(self, c: Command) -> None:
        messages = [decode(data) for data in c["data"]]
        await self.call(c, self.client.publish_all, c["topic"], messages, to=c.get("to", ""))

    async def do_publish_acked(self, c: Command) -> Json:
        publish = self.client.publish_acked
        receipt = await self.call(c, publish, c["topic"], c.data("data"), max_attempts=c["max_attempts"])
        return {"acknowledged": receipt.acknowledged, "attempts": receipt.attempts}

    async def do_subscribe(self, c: Command) -> None:
        def exists(key: bytes) -> bool:
            return bool(asyncio.run_coroutine_threadsafe(self.invoke(self.client.get, key), self.loop).result())

        def handle(message: troupe.Message) -> None:
            c.event(topic=message.topic, data=message.data, id=message.id)
            while "hold" in c and exists(c["hold"].encode() + message.data):
                time.sleep(0.05)
            if pause := c.seconds("ms"):
                time.sleep(pause)
            if "hold" in c:
                c.event(done=True, topic=message.topic, data=message.data)
            c["reject"] -= 1
            if c["reject"] >= 0:
                raise troupe.FailedPreconditionError("refused")

        async def record(message: troupe.Message) -> None:
            c.event(topic=message.topic, data=message.data)

        # A plain function would cost a script of the asyncio client a change of threads for each message.
        handler = record if Recording.current and not self.blocking else handle
        options = {"group": c.get("group", ""), "name": c.get("client"), "on_gap": lambda _: c.event(gap=True)}
        options |= {name: c[name] for name in ("concurrency", "ordered") if name in c}
        self.follow(c, await self.call(c, self.client.subscribe, c["pattern"], handler, **options))

    async def do_topic_create(self, c: Command) -> Json:
        return {"created": await self.call(c, self.client.topic(c["topic"]).create, **retention(c))}

    async def do_topic_update(self, c: Command) -> Json:
        info = await self.call(c, self.client.topic(c["topic"]).update, **retention(c))
        return {"max_messages": info.max_messages, "max_age_ms": info.max_age * 1000, "max_bytes": info.max_bytes}

    async def do_topic_delete(self, c: Command) -> Json:
        return {"deleted": await self.call(c, self.client.topic(c["topic"]).delete)}

    async def do_append(self, c: Command) -> Json:
        messages = [(each["subject"], each.data("data")) for each in c["messages"]]
        append, key = self.client.topic(c["topic"]).append_all, c.get("idempotency_key", "")
        return {"sequence": str(await self.call(c, append, messages, idempotency_key=key))}

    async def do_fetch(self, c: Command) -> Json:
        fetch = self.client.topic(c["topic"]).fetch
        batch = await self.call(c, fetch, consumer=c["consumer"], filter=c["filter"], wait=c["wait_ms"] / 1000)
        messages = [{"sequence": str(r.sequence), "subject": r.subject, "data": r.data} for r in batch.records]
        return {"messages": messages, "next": str(batch.next), "skipped": str(batch.skipped)}

    async def do_commit(self, c: Command) -> None:
        commit = self.client.topic(c["topic"]).commit
        await self.call(c, commit, c["consumer"], int(c["next"]), rewind=c.get("rewind", False))

    async def do_feed(self, c: Command) -> Json:
        feed = functools.partial(self.client.topic(c["topic"]).feed, to=c["to"], method=c.get("method", ""))
        return {"created": await self.call(c, feed, c["consumer"])}

    async def do_feeds(self, c: Command) -> Json:
        info = await self.call(c, self.client.topic(c["topic"]).describe)
        return {"feeds": [{"consumer": name, **dataclasses.asdict(feed)} for name, feed in info.feeds.items()]}

    async def do_consume(self, c: Command) -> None:
        async def report() -> None:
            try:
                async for item in self.iterate(self.client.topic(c["topic"]).consume(c["consumer"])):
                    if isinstance(item, troupe.Record):
                        c.event(sequence=str(item.sequence), data=item.data)
            except troupe.TroupeError as error:
                c.event(error=describe(error))

        async def close(_: float) -> None:
            task.cancel()

        task = self.tasks.create_task(report())
        self.closers[c["id"]] = close

    async def do_take(self, c: Command) -> Json:
        topic = self.client.topic(c["topic"])
        sequences: list[str] = []

        def handle(item: troupe.Record | troupe.Gap) -> bool:
            if len(sequences) == c["count"]:
                if c.get("fail"):
                    raise InterruptedError
                return False
            if isinstance(item, troupe.Record):
                sequences.append(str(item.sequence))
            return True

        def take_in_thread() -> None:
            for item in topic.consume(c["consumer"]):
                if not handle(item):
                    break

        async def take_async() -> None:
            async for item in topic.consume(c["consumer"]):
                if not handle(item):
                    break

        with contextlib.suppress(InterruptedError):
            await self.invoke(take_in_thread if self.blocking else take_async)
        return {"sequences": sequences}

    async def do_work(self, c: Command) -> None:
        async def handle(task: troupe.Task) -> bytes:
            c.event(data=task.data, attempt=task.attempt)
            if c["stall"]:
                await asyncio.Event().wait()
            if task.data == b"fail":
                raise troupe.FailedPreconditionError("refused")
            if task.data == b"throw":
                sys.exit(2)
            if task.data == b"exit":
                await asyncio.sleep(0.2)
                os._exit(1)
            await asyncio.sleep(c.seconds("ms") or 0)
            return task.data[::-1]

        self.follow(c, await self.call(c, self.client.pool(c["pool"]).serve, handle, size=c["size"]))

    async def do_submit(self, c: Command) -> Json:
        results = await self.call(c, self.client.pool(c["pool"]).submit_all, map(base64.b64decode, c["tasks"]))
        return {"results": [{"data": r} if isinstance(r, bytes) else {"error": describe(r)} for r in results]}

    async def do_state_create(self, c: Command) -> Json:
        create = self.client.state_pool(c["pool"]).create
        return {"created": await self.call(c, create, c["initial"], quota_bytes=c["quota_bytes"])}

    async def do_state_quota(self, c: Command) -> Json:
        return {"quota_bytes": await self.call(c, self.client.state_pool(c["pool"]).set_quota, c["quota_bytes"])}

    async def do_state_delete(self, c: Command) -> Json:
        return {"deleted": await self.call(c, self.client.state_pool(c["pool"]).delete)}

    async def do_state_get(self, c: Command) -> Json:
        state = await self.call(c, self.client.state_pool(c["pool"]).get, tuple(c["path"]))
        return {"version": str(state.version), "value": state.value}

    async def do_state_keys(self, c: Command) -> Json:
        return {"keys": await self.collect(c, self.client.state_pool(c["pool"]).keys, tuple(c["path"]))}

    async def do_state_update(self, c: Command) -> Json:
        changes = [(tuple(each["path"]), state_change(each)) for each in c["operations"]]
        update = self.client.state_pool(c["pool"]).update
        return {"version": str((await self.call(c, update, changes, if_version=c.int64("if_version") or 0)).version)}

    async def do_state_watch(self, c: Command) -> None:
        feed = await self.call(c, self.client.state_pool(c["pool"]).watch, tuple(c["path"]))
        self.follow(c, feed, lambda state: c.event(version=str(state.version), value=state.value))


if __name__ == "__main__":
    if "--portable" in sys.argv:
        _sockets.SUPPORTED = False
    asyncio.run(Driver(blocking="--sync" in sys.argv).run())
