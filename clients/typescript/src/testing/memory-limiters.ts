// Rate limiters in virtual time. A handler cannot sleep in that time, so a message waits in its inbox for every delay.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { ThrottleRequest, ThrottleResponseSchema } from "../gen/troupe/actor/v1/virtual_pb.js";

/** A node lets a handler sleep for so long, so an ask passes if its permit is this near. */
const MAX_SLEEP_MS = 100;
/** A booking that was missed by more is replaced, or its holders would all run at once after an outage. */
const MAX_LATENESS_MS = 200;
/** After a booking has gone unused for so long, its holder may be gone, like a step that has been withdrawn. */
const MAX_UNUSED_MS = 5000;
const MAX_WAIT_MS = 3_600_000;

interface Limiter {
  /** The time of its next permit. */
  freeMs: number;
  /** The booked times that their holders have yet to use, in ascending order. */
  bookings: Set<number>;
}

export class MemoryLimiters {
  private readonly limiters = new Map<string, Limiter>();

  throttle(request: ThrottleRequest, nowMs: number): MessageInitShape<typeof ThrottleResponseSchema> {
    const { limiter: name, perSecond, booking } = request;
    const limiter = this.limiterOf(name, nowMs);
    const [bookedAt, bookedMs = NaN] = booking?.length
      ? (JSON.parse(Buffer.from(booking).toString()) as [string, number])
      : [];
    if (bookedAt === name && bookedMs < nowMs - MAX_LATENESS_MS) limiter.bookings.delete(bookedMs);
    const isBooked = bookedAt === name && limiter.bookings.has(bookedMs);
    const permitMs = isBooked ? bookedMs : Math.max(limiter.freeMs, nowMs);
    const waitMs = Math.min(Math.round(permitMs - nowMs), MAX_WAIT_MS);
    if (!booking && waitMs > MAX_SLEEP_MS) return { waitMs };
    if (!isBooked) limiter.freeMs = permitMs + 1000 / perSecond;
    if (!booking || waitMs <= 0) {
      limiter.bookings.delete(permitMs);
      return { granted: true };
    }
    limiter.bookings.add(permitMs);
    return { waitMs, booking: Buffer.from(JSON.stringify([name, permitMs])) };
  }

  /** If the limiter begins anew, the holders of its bookings queue again when they return. */
  private limiterOf(name: string, nowMs: number): Limiter {
    let limiter = this.limiters.get(name);
    const [oldestMs = nowMs] = limiter?.bookings ?? [];
    if (!limiter || nowMs - oldestMs > MAX_UNUSED_MS) limiter = { freeMs: nowMs, bookings: new Set() };
    this.limiters.set(name, limiter);
    return limiter;
  }
}
