// A handler's call to a rate limiter, which the cluster runs.
import type { Caller } from "./caller.js";
import { invalid, ThrottledError, TroupeError } from "./errors.js";
import { VirtualActorService } from "./gen/troupe/actor/v1/virtual_pb.js";
import { sleep } from "./time.js";
import { checkName } from "./values.js";

const MIN_PER_SECOND = 0.0001;
const MAX_PER_SECOND = 100_000;
const MAX_NAME_BYTES = 256;

export function checkRateLimit(name: string, perSecond: number | undefined): asserts perSecond is number {
  checkName("the name of a rate limit", name, MAX_NAME_BYTES);
  if (/[\x00-\x1f\x7f]/.test(name)) invalid("the name of a rate limit must have no control characters");
  if (typeof perSecond !== "number" || !(perSecond >= MIN_PER_SECOND && perSecond <= MAX_PER_SECOND)) {
    invalid(`perSecond must be a number from ${MIN_PER_SECOND} to ${MAX_PER_SECOND}, not ${String(perSecond)}`);
  }
}

/** Returns when the handler may go on. Only a queued message has a `booking`, which may be empty. */
export async function throttle(
  caller: Caller,
  request: { limiter: string; perSecond: number; booking: Uint8Array | undefined },
  signal: AbortSignal,
): Promise<void> {
  const { granted, waitMs, booking } = await caller.call(VirtualActorService.method.throttle, request, { signal });
  const limit = `the rate limit "${request.limiter}"`;
  if (!granted && request.booking) throw new ThrottledError(waitMs, `waiting for ${limit}`, booking);
  if (!granted) throw new TroupeError("RESOURCE_EXHAUSTED", `${limit} is reached; retry in ${waitMs} ms`);
  if (waitMs > 0) await sleep(waitMs, signal);
  signal.throwIfAborted();
}
