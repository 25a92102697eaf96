"""A web service that counts the words of documents in the background. See docs/guides/background-jobs.md."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated, Any
from uuid import UUID

from fastapi import FastAPI, HTTPException, Query, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

import troupe

client = troupe.AsyncClient()
worker = troupe.Worker()


class Order(BaseModel):
    document: str = Field(pattern=r"^[a-z0-9-]{1,64}$")
    customer: str = Field(pattern=r"^[a-z0-9-]{1,64}$")
    work_seconds: float = Field(default=1, ge=0, le=300)
    keep_seconds: int = Field(default=86400, ge=1, le=30 * 86400)


class Report(BaseModel):
    words: int = 0
    attempts: int = 0
    finished: datetime | None = None


@worker.actor("job", state=Report(), turn_timeout=timedelta(minutes=10), retry=troupe.RetryPolicy(max_attempts=3))
class Job:
    async def run(self, ctx: troupe.Context[Report], order: Order) -> None:
        document = await client.get(f"documents/{order.document}")
        if document is None:
            raise troupe.NotFoundError(f"there is no document {order.document}")
        await asyncio.sleep(order.work_seconds)  # stands for the slow part
        now = datetime.now(UTC)
        ctx.state = Report(words=len(document.value.split()), attempts=ctx.attempt, finished=now)
        ctx.send(f"bill:{order.customer}", "charge", ctx.state.words * Decimal("0.01"))
        ctx.remind("expiry", "expire", at=now + timedelta(seconds=order.keep_seconds))

    @troupe.internal
    async def expire(self, ctx: troupe.Context[Report]) -> None:
        ctx.delete_actor()


class Balance(BaseModel):
    due: Decimal = Decimal(0)


@worker.actor("bill", state=Balance())
class Bill:
    @troupe.internal
    async def charge(self, ctx: troupe.Context[Balance], price: Decimal) -> None:
        ctx.state.due += price


@contextlib.asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    async with client, await client.host(worker, concurrency=64):
        yield


app = FastAPI(lifespan=lifespan)


@app.put("/jobs/{job_id}", status_code=202)
async def submit(job_id: UUID, order: Order) -> None:
    await client.actor(f"job:{job_id}").tell("run", order, idempotency_key="submit")


@app.get("/jobs/{job_id}")
async def show(job_id: UUID, wait: Annotated[float, Query(ge=0, le=60)] = 0) -> dict[str, Any]:
    job = client.actor(f"job:{job_id}")
    if wait:
        with contextlib.suppress(troupe.DeadlineExceededError):
            await job.wait_idle(timeout=wait)
    status = await job.status()
    if not status.exists:
        raise HTTPException(404, "no such job")
    if status.state:
        return {"status": "done", "report": status.state}
    if status.dead_letters:
        return {"status": "failed", "error": status.last_error}
    return {"status": "running" if status.running else "queued", "attempt": status.attempt, "error": status.last_error}


@app.post("/jobs/{job_id}/retry", status_code=202)
async def retry(job_id: UUID) -> None:
    if not await client.actor(f"job:{job_id}").replay_dead_letters():
        raise HTTPException(409, "only a failed job can be retried")


@app.delete("/jobs/{job_id}", status_code=204)
async def cancel(job_id: UUID) -> None:
    await client.actor(f"job:{job_id}").delete()


@app.exception_handler(troupe.TroupeError)
async def report_error(_: Request, error: troupe.TroupeError) -> JSONResponse:
    return JSONResponse({"detail": str(error)}, 409 if error.reason == "DUPLICATE" else 503)
