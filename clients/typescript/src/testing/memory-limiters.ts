// Rate limiters in virtual time. A handler cannot sleep in that time, so a message waits in its inbox for every delay.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { ThrottleRequest, ThrottleResponseSchema } from "../gen/troupe/actor/v1/virtual_pb.js";

/** A node lets a handler sleep for so long, so an ask passes if its permit is this near. */
const MAX_SLEEP_MS = 100;
/** A booking that was missed by more is replaced, or its holders would all run at once after an outage. */
const MAX_LATENESS_MS = 200;
const MAX_WAIT_MS = 3_600_000;

export class MemoryLimiters {
  /** The time of each limiter's next permit. */
  private readonly freeMs = new Map<string, number>();

  throttle(request: ThrottleRequest, nowMs: number): MessageInitShape<typeof ThrottleResponseSchema> {
    const { limiter, perSecond, booking } = request;
    const [bookedAt, bookedMs] = booking?.length
      ? (JSON.parse(Buffer.from(booking).toString()) as [string, number])
      : [];
    const isBooked = bookedAt === limiter && bookedMs !== undefined && bookedMs >= nowMs - MAX_LATENESS_MS;
    const permitMs = isBooked ? bookedMs : Math.max(this.freeMs.get(limiter) ?? nowMs, nowMs);
    const waitMs = Math.min(Math.round(permitMs - nowMs), MAX_WAIT_MS);
    if (!booking && waitMs > MAX_SLEEP_MS) return { waitMs };
    if (!isBooked) this.freeMs.set(limiter, permitMs + 1000 / perSecond);
    if (!booking || waitMs <= 0) return { granted: true };
    return { waitMs, booking: Buffer.from(JSON.stringify([limiter, permitMs])) };
  }
}
