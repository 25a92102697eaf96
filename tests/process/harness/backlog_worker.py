"""The worker of backlogs.py and formats/make_backlog.py: backlog_worker.py DIRECTORY CONCURRENCY TYPE...

Files in DIRECTORY control its handlers, and show what they do. The fixtures depend on its methods and states.
"""

import asyncio
import os
import pathlib
import sys
import time

import troupe

DIRECTORY = pathlib.Path(sys.argv[1])


class Job:
    STATE = 0

    async def run(self, ctx, name):
        running = DIRECTORY / f"{name}.{id(ctx)}.running"
        running.touch()
        try:
            while not (DIRECTORY / f"{name}.released").exists():
                await asyncio.sleep(0.02)
        finally:
            running.unlink()
        ctx.state += 1


class Shop:
    """Numbers its requests, so that it notices an outcome that is lost, repeated or out of order."""

    STATE = {"ordered": 0, "booked": 0, "wrong": 0}

    async def order(self, ctx, items):
        for _ in range(items):
            ctx.state["ordered"] += 1
            ctx.request("ledger:main", "book", reply_to=self.booked, context=ctx.state["ordered"])

    @troupe.on_reply
    async def booked(self, ctx, outcome):
        ctx.state["booked"] += 1
        if outcome.error or not outcome.context == outcome.reply == ctx.state["booked"]:
            ctx.state["wrong"] += 1


class Ledger:
    STATE = {"booked": 0, "ticks": []}

    async def book(self, ctx):
        ctx.state["booked"] += 1
        return ctx.state["booked"]

    async def remind(self, ctx, name):
        ctx.remind(name, "tick", name, after=15)

    async def cancel(self, ctx, name):
        while (DIRECTORY / "held").exists():
            await asyncio.sleep(0.02)
        ctx.cancel_reminder(name)

    async def tick(self, ctx, name):
        ctx.state["ticks"].append([name, ctx.state["booked"]])


class Alarm:
    STATE = {"set": 0, "rung": 0}

    async def set(self, ctx, count):
        for _ in range(count):
            ctx.state["set"] += 1
            ctx.remind(str(ctx.state["set"]), "ring", after=0.001)
        # They must be due before the next turn needs their space.
        await asyncio.sleep(0.06)

    cancel = Ledger.cancel

    async def ring(self, ctx):
        ctx.state["rung"] += 1


class Waiter:
    STATE = {"deadlines": [], "outcomes": []}

    async def wait(self, ctx, seconds):
        ctx.request("child:awaited", "add", reply_to=self.ended, context=len(ctx.state["deadlines"]), timeout=seconds)
        ctx.state["deadlines"].append(time.time() + seconds)

    @troupe.on_reply
    async def ended(self, ctx, outcome):
        ctx.state["outcomes"].append([outcome.context, "timeout" if outcome.timed_out else outcome.reply])


class Payer:
    STATE = []

    async def pay(self, ctx, invoice):
        if (DIRECTORY / "declined").exists():
            (DIRECTORY / "declined" / invoice).write_bytes(ctx.message_id.encode())
            raise troupe.FailedPreconditionError("declined")
        ctx.state.append([invoice, ctx.message_id])


class Crasher:
    STATE = 0

    async def crash(self, ctx):
        os._exit(1)


class Parent:
    STATE = []

    async def run(self, ctx):
        reply = await ctx.ask(f"child:{ctx.id}", "add", idempotency_key=ctx.message_id)
        ctx.state.append({"reply": reply, "worker": os.getpid()})


class Child:
    STATE = 0

    async def add(self, ctx):
        await asyncio.sleep(0.05)
        ctx.state += 1
        return ctx.state


def main():
    hosted = (Job, Shop, Ledger, Alarm, Waiter, Payer, Crasher, Parent, Child)
    classes = {each.__name__.lower(): each for each in hosted}
    classes["long_job"] = Job
    worker = troupe.Worker()
    # Any failed turn shows as a dead letter.
    retry = troupe.RetryPolicy(max_attempts=1)
    for name in sys.argv[3:]:
        worker.actor(name, state=classes[name].STATE, turn_timeout=3600, retry=retry)(classes[name])
    service = troupe.Client().host(worker, concurrency=int(sys.argv[2]))
    (DIRECTORY / f"{os.getpid()}.hosting").touch()
    service.wait()


if __name__ == "__main__":
    main()
