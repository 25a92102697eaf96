"""Translates the JSON lines of clients/conformance into calls of AsyncClient, or with --sync of Client."""

import asyncio
import base64
import concurrent.futures
import contextlib
import functools
import json
import sys
import threading
from collections.abc import AsyncIterator, Callable
from typing import Any

import troupe
from troupe import txn

Json = dict[str, Any]

_output = threading.Lock()


def emit(line: Json) -> None:
    text = json.dumps(line, default=lambda data: base64.b64encode(data).decode())
    with _output:
        print(text, flush=True)


def describe(error: troupe.TroupeError) -> Json:
    unknown = isinstance(error, troupe.UnknownOutcomeError)
    return {"code": error.code.name, "unknown": unknown, "reason": error.reason, "message": str(error)}


class Command(dict[str, Any]):
    def data(self, name: str) -> bytes:
        return base64.b64decode(self.get(name, ""))

    def int64(self, name: str) -> int | None:
        return int(self[name]) if name in self else None

    def seconds(self, name: str) -> float | None:
        return self[name] / 1000 if self.get(name) else None

    def event(self, **event: Any) -> None:
        emit({"stream": self["id"], "event": event})


def counter_worker(c: Command) -> troupe.Worker:
    worker = troupe.Worker()

    @worker.actor(c["type"], state={"count": 0} if c["durable"] else None, schema_version=c["schema_version"])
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
            ctx.send(order["to"], "add", order["n"])

        def remind(self, ctx: troupe.Context, order: Json) -> None:
            ctx.remind("r", "tick", order["n"], after=order["ms"] / 1000)

        @troupe.internal
        def tick(self, ctx: troupe.Context, n: int) -> None:
            self._add(ctx, n)

        def clear(self, ctx: troupe.Context) -> None:
            ctx.delete_state()

    return worker


def txn_operation(c: Command) -> txn.Operation:
    if c["op"] == "put":
        return txn.put(c.data("key"), c.data("value"))
    if c["op"] == "increment":
        return txn.increment(c.data("key"), int(c["by"]))
    return txn.get(c.data("key")) if c["op"] == "get" else txn.delete(c.data("key"))


def state_change(c: Command) -> Any:
    if c["op"] == "set":
        return c["value"]
    return troupe.Add(c["value"]) if c["op"] == "add" else troupe.Remove()


class Driver:
    """The method `do_OP` runs the command OP."""

    def __init__(self, blocking: bool) -> None:
        self.blocking = blocking
        self.threads = concurrent.futures.ThreadPoolExecutor(512)
        self.tasks = asyncio.TaskGroup()
        self.cleanup = contextlib.AsyncExitStack()
        self.client: Any = None
        self.closers: dict[int, Callable[[], Any]] = {}
        self.leases: dict[int, Any] = {}
        self.locks: dict[str, Any] = {}

    async def run(self) -> None:
        async with self.tasks, self.cleanup:
            while line := await asyncio.to_thread(sys.stdin.buffer.readline):
                self.tasks.create_task(self.execute(json.loads(line, object_hook=Command)))

    async def execute(self, c: Command) -> None:
        try:
            emit({"id": c["id"], "ok": await getattr(self, "do_" + c["op"])(c) or {}})
        except troupe.TroupeError as error:
            emit({"id": c["id"], "error": describe(error)})

    async def invoke(self, method: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        if not self.blocking:
            return await method(*args, **kwargs)
        return await asyncio.wrap_future(self.threads.submit(functools.partial(method, *args, **kwargs)))

    async def call(self, c: Command, method: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        return await self.invoke(method, *args, **kwargs, timeout=c.seconds("timeout_ms"))

    async def iterate(self, items: Any) -> AsyncIterator[Any]:
        iterator, step = (iter(items), next) if self.blocking else (aiter(items), anext)
        while (item := await self.invoke(step, iterator, None)) is not None:
            yield item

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

        self.closers[c["id"]] = stream.stop if on_item is None else stream.close
        self.tasks.create_task(report())

    async def do_connect(self, c: Command) -> None:
        tls = troupe.Tls(c["ca"], c.get("cert"), c.get("key")) if c.get("ca") else None
        self.client = (troupe.Client if self.blocking else troupe.AsyncClient)(
            c["endpoints"], tls=tls, token=c.get("token")
        )
        self.cleanup.push_async_callback(self.invoke, self.client.close)

    async def do_close(self, c: Command) -> None:
        await self.invoke(self.closers[c["stream"]])

    async def do_get(self, c: Command) -> Json:
        entry = await self.call(c, self.client.get, c.data("key"))
        return {"found": True, "value": entry.value, "version": str(entry.version)} if entry else {}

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
        entries = self.client.list(c.data("prefix"), timeout=c.seconds("timeout_ms"))
        return {"entries": [{"key": each.key, "value": each.value} async for each in self.iterate(entries)]}

    async def do_txn(self, c: Command) -> Json:
        compare = [txn.version(each.data("key"), "==", int(each["version"])) for each in c["compare"]]
        success, failure = ([txn_operation(each) for each in c[branch]] for branch in ("success", "failure"))
        done = await self.call(c, self.client.txn, compare, success, failure)
        return {"succeeded": done.succeeded, "results": [{"value": each.value} for each in done.results]}

    async def do_watch(self, c: Command) -> None:
        def report(changes: troupe.Changes) -> None:
            for each in changes.events:
                c.event(type=each.type.upper(), key=each.key, value=each.value, version=str(each.version))

        feed = await self.call(c, self.client.watch, c.data("key"), prefix=c["prefix"], initial_state=c["initial"])
        self.follow(c, feed, report)

    async def do_grant(self, c: Command) -> Json:
        lease = await self.call(c, self.client.lease, c.seconds("ttl_ms"))
        self.leases[lease.id] = lease
        return {"lease": str(lease.id)}

    async def do_revoke(self, c: Command) -> None:
        await self.call(c, self.leases[int(c["lease"])].revoke)

    async def do_lock(self, c: Command) -> Json:
        lock = await self.invoke(self.client.lock, c["name"], ttl=c.seconds("ttl_ms"), wait=c.seconds("timeout_ms"))
        self.locks[c["name"]] = lock
        return {"token": str(lock.token)}

    async def do_unlock(self, c: Command) -> None:
        await self.call(c, self.locks.pop(c["name"]).release)

    async def do_ask(self, c: Command) -> Json:
        ask, key = self.client.actor(c["actor"]).ask, c.get("idempotency_key", "")
        return {"reply": await self.call(c, ask, c["method"], c.get("arg", ...), idempotency_key=key)}

    async def do_tell(self, c: Command) -> None:
        await self.call(c, self.client.actor(c["actor"]).tell, c["method"], c.get("arg", ...))

    async def do_host(self, c: Command) -> None:
        self.follow(c, await self.call(c, self.client.host, counter_worker(c)))

    async def do_publish(self, c: Command) -> None:
        publish = functools.partial(self.call, c, self.client.publish, c["topic"], to=c.get("to", ""))
        messages = [base64.b64decode(data) for data in c["data"]]
        if self.blocking:
            for message in messages:
                await publish(message)
        else:
            await asyncio.gather(*map(publish, messages))

    async def do_publish_acked(self, c: Command) -> Json:
        publish = self.client.publish_acked
        receipt = await self.call(c, publish, c["topic"], c.data("data"), max_attempts=c["max_attempts"])
        return {"acknowledged": receipt.acknowledged, "attempts": receipt.attempts}

    async def do_subscribe(self, c: Command) -> None:
        def handle(message: troupe.Message) -> None:
            c.event(topic=message.topic, data=message.data, id=message.id)
            c["reject"] -= 1
            if c["reject"] >= 0:
                raise troupe.FailedPreconditionError("refused")

        options = {"group": c.get("group", ""), "name": c.get("client"), "on_gap": lambda _: c.event(gap=True)}
        self.follow(c, await self.call(c, self.client.subscribe, c["pattern"], handle, **options))

    async def do_topic_create(self, c: Command) -> Json:
        return {"created": await self.call(c, self.client.topic(c["topic"]).create, max_messages=c["max_messages"])}

    async def do_topic_delete(self, c: Command) -> Json:
        return {"deleted": await self.call(c, self.client.topic(c["topic"]).delete)}

    async def do_append(self, c: Command) -> Json:
        messages = [(each["subject"], each.data("data")) for each in c["messages"]]
        return {"sequence": str(await self.call(c, self.client.topic(c["topic"]).append_all, messages))}

    async def do_fetch(self, c: Command) -> Json:
        fetch = self.client.topic(c["topic"]).fetch
        batch = await self.call(c, fetch, consumer=c["consumer"], filter=c["filter"], wait=c["wait_ms"] / 1000)
        messages = [{"sequence": str(r.sequence), "subject": r.subject, "data": r.data} for r in batch.records]
        return {"messages": messages, "next": str(batch.next), "skipped": str(batch.skipped)}

    async def do_commit(self, c: Command) -> None:
        await self.call(c, self.client.topic(c["topic"]).commit, c["consumer"], int(c["next"]))

    async def do_work(self, c: Command) -> None:
        async def handle(task: troupe.Task) -> bytes:
            c.event(data=task.data, attempt=task.attempt)
            if c["stall"]:
                await asyncio.Event().wait()
            if task.data == b"fail":
                raise troupe.FailedPreconditionError("refused")
            return task.data[::-1]

        self.follow(c, await self.call(c, self.client.pool(c["pool"]).serve, handle, size=c["size"]))

    async def do_submit(self, c: Command) -> Json:
        results = await self.call(c, self.client.pool(c["pool"]).submit_all, map(base64.b64decode, c["tasks"]))
        return {"results": [{"data": r} if isinstance(r, bytes) else {"error": describe(r)} for r in results]}

    async def do_state_create(self, c: Command) -> Json:
        create = self.client.state_pool(c["pool"]).create
        return {"created": await self.call(c, create, c["initial"], quota_bytes=c["quota_bytes"])}

    async def do_state_delete(self, c: Command) -> Json:
        return {"deleted": await self.call(c, self.client.state_pool(c["pool"]).delete)}

    async def do_state_get(self, c: Command) -> Json:
        state = await self.call(c, self.client.state_pool(c["pool"]).get, tuple(c["path"]))
        return {"version": str(state.version), "value": state.value}

    async def do_state_update(self, c: Command) -> Json:
        changes = [(tuple(each["path"]), state_change(each)) for each in c["operations"]]
        update = self.client.state_pool(c["pool"]).update
        return {"version": str((await self.call(c, update, changes, if_version=c.int64("if_version") or 0)).version)}

    async def do_state_watch(self, c: Command) -> None:
        feed = await self.call(c, self.client.state_pool(c["pool"]).watch, tuple(c["path"]))
        self.follow(c, feed, lambda state: c.event(version=str(state.version), value=state.value))


if __name__ == "__main__":
    asyncio.run(Driver(blocking="--sync" in sys.argv).run())
