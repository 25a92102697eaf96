"""An order service: each order reserves its stock, is paid in time or expires, and is shipped. See ../README.md."""

import dataclasses
import enum
import signal
import sys

import troupe

worker = troupe.Worker()


def require_positive(number: int, name: str) -> None:
    if number <= 0:
        raise troupe.InvalidArgumentError(f"{name} must be positive, not {number}")


@dataclasses.dataclass
class Stock:
    available: int = 0


@worker.actor("stock", state=Stock())
class StockActor:
    def restock(self, ctx: troupe.Context[Stock], quantity: int) -> Stock:
        require_positive(quantity, "the quantity")
        ctx.state.available += quantity
        return ctx.state

    @troupe.read_only
    def get(self, ctx: troupe.Context[Stock]) -> Stock:
        return ctx.state

    @troupe.internal
    def reserve(self, ctx: troupe.Context[Stock], quantity: int) -> None:
        if quantity > ctx.state.available:
            raise troupe.FailedPreconditionError(f"only {ctx.state.available} of {ctx.id} are in stock")
        ctx.state.available -= quantity

    @troupe.internal
    def release(self, ctx: troupe.Context[Stock], quantity: int) -> None:
        ctx.state.available += quantity


@dataclasses.dataclass
class Payment:
    charged: int = 0


@dataclasses.dataclass
class Charge:
    card: str
    cents: int


@worker.actor("payment", state=Payment())
class PaymentActor:
    @troupe.read_only
    def get(self, ctx: troupe.Context[Payment]) -> Payment:
        return ctx.state

    @troupe.internal
    def charge(self, ctx: troupe.Context[Payment], charge: Charge) -> None:
        # A real one calls its payment provider here, with ctx.message_id as the idempotency key.
        if charge.card == "declined":
            raise troupe.FailedPreconditionError("the card was declined")
        ctx.state.charged += charge.cents


class Status(enum.StrEnum):
    NEW = "new"
    RESERVING = "reserving"
    RESERVED = "reserved"
    CHARGING = "charging"
    PAID = "paid"
    SHIPPED = "shipped"
    CANCELLED = "cancelled"
    EXPIRED = "expired"


@dataclasses.dataclass
class Order:
    status: Status = Status.NEW
    item: str = ""
    quantity: int = 0
    cents: int = 0
    # Why it was cancelled.
    reason: str | None = None


@dataclasses.dataclass
class Place:
    item: str
    quantity: int
    cents: int
    pay_within_ms: int = 15 * 60 * 1000


@dataclasses.dataclass
class Pay:
    card: str


@worker.actor("order", state=Order(), retry=troupe.RetryPolicy(max_attempts=2))
class OrderActor:
    """A saga. Each step commits together with its request, whose outcome starts the next step or undoes the last."""

    def place(self, ctx: troupe.Context[Order], place: Place) -> Order:
        for name in ("quantity", "cents", "pay_within_ms"):
            require_positive(getattr(place, name), name)
        self._expect(ctx, Status.NEW)
        ctx.state = Order(Status.RESERVING, place.item, place.quantity, place.cents)
        ctx.request(f"stock:{place.item}", "reserve", place.quantity, reply_to=self.reserved)
        ctx.remind("expiry", "expire", after=place.pay_within_ms / 1000)
        return ctx.state

    @troupe.on_reply
    def reserved(self, ctx: troupe.Context[Order], outcome: troupe.Outcome) -> None:
        if ctx.state.status == Status.EXPIRED:
            if not outcome.error:
                self._release(ctx)
        elif outcome.error:
            self._cancel(ctx, outcome.error)
        else:
            ctx.state.status = Status.RESERVED

    def pay(self, ctx: troupe.Context[Order], pay: Pay) -> Order:
        self._expect(ctx, Status.RESERVED)
        ctx.state.status = Status.CHARGING
        ctx.cancel_reminder("expiry")
        ctx.request(f"payment:{ctx.id}", "charge", Charge(pay.card, ctx.state.cents), reply_to=self.charged)
        return ctx.state

    @troupe.on_reply
    def charged(self, ctx: troupe.Context[Order], outcome: troupe.Outcome) -> None:
        if outcome.error:
            self._cancel(ctx, outcome.error)
            self._release(ctx)
        else:
            ctx.state.status = Status.PAID

    @troupe.internal
    def expire(self, ctx: troupe.Context[Order]) -> None:
        # If the reservation is still under way, `reserved` releases it.
        if ctx.state.status == Status.RESERVED:
            self._release(ctx)
        ctx.state.status = Status.EXPIRED

    def ship(self, ctx: troupe.Context[Order]) -> Order:
        self._expect(ctx, Status.PAID)
        ctx.state.status = Status.SHIPPED
        return ctx.state

    @troupe.read_only
    def get(self, ctx: troupe.Context[Order]) -> Order:
        return ctx.state

    def _expect(self, ctx: troupe.Context[Order], status: Status) -> None:
        if ctx.state.status != status:
            raise troupe.FailedPreconditionError(f"{ctx.actor} is {ctx.state.status}, not {status}")

    def _cancel(self, ctx: troupe.Context[Order], error: troupe.TroupeError) -> None:
        ctx.state.status, ctx.state.reason = Status.CANCELLED, str(error)
        ctx.cancel_reminder("expiry")

    def _release(self, ctx: troupe.Context[Order]) -> None:
        ctx.send(f"stock:{ctx.state.item}", "release", ctx.state.quantity)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))  # leaving the block lets running turns finish
    with troupe.Client() as client, client.host(worker) as host:
        print("the order service is ready", flush=True)
        host.wait()
