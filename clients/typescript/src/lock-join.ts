import type { Caller, CallOptions } from "./caller.js";
import { hasCode } from "./errors.js";
import { DEDUPLICATION_MS, resultOf } from "./failover.js";
import { type AcquireLockResponse, LeaseService, LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import { Lease } from "./lease.js";
import { WriteId } from "./request-ids.js";
import { isIdInUse } from "./retry-rules.js";
import { now, waitFor } from "./time.js";
import { uint64 } from "./values.js";

/** A failed call waits this long for its place to be given up. After that, it happens in the background. */
export const LEAVING_MS = 100;

const { acquire } = LockService.method;

interface JoinRequest {
  name: Uint8Array;
  value: Uint8Array;
  leaseTtlMs: bigint;
}

interface Joined {
  lease: Lease;
  joined: AcquireLockResponse;
}

/** Joins a lock's queue and gets a lease for that place, in one write. After an error it gives up the place. */
export async function joinWithNewLease(
  caller: Caller,
  place: { name: Uint8Array; value: Uint8Array },
  ttlMs: number,
  options: CallOptions,
): Promise<Joined> {
  const deadline = performance.now() + caller.timeoutOf(options);
  const request = { ...place, leaseTtlMs: uint64("ttlMs", ttlMs) };
  for (;;) {
    try {
      return await joinOnce(caller, request, { ...options, timeoutMs: Math.max(1, deadline - performance.now()) });
    } catch (error) {
      // A retry has found that the lease of an earlier attempt has ended, as when the queue was full.
      if (!hasCode(error, "NOT_FOUND") || performance.now() >= deadline) throw error;
    }
  }
}

async function joinOnce(caller: Caller, request: JoinRequest, options: CallOptions): Promise<Joined> {
  const id = new WriteId(caller.ids);
  const send = (given: CallOptions) =>
    id.send(Math.min(caller.timeoutOf(given), DEDUPLICATION_MS), (requestId, timeoutMs) =>
      caller.tryCall(acquire, () => ({ ...request, requestId }), { ...given, timeoutMs }, { kind: "write" }),
    );
  const sentAt = now();
  const ended = await send(options);
  // An unanswered request may have joined, or may still do so. Completing it gives the lease's ID, unless a copy of this
  // client has used the request's ID.
  const leave = async () => {
    const unanswered = "error" in ended && ended.outcome === "unknown" && !isIdInUse(ended);
    const { entry } = resultOf(unanswered ? await send({}) : ended);
    await caller.call(LeaseService.method.revoke, { lease: entry?.lease }, {}, { kind: "write" });
  };
  try {
    const joined = resultOf(ended);
    const lease = await Lease.keep(caller, joined.entry?.lease ?? 0n, Number(request.leaseTtlMs), sentAt, options);
    id.release();
    return { lease, joined };
  } catch (error) {
    // If leaving fails, the place ends when its lease expires.
    await waitFor(
      leave().finally(() => id.release()),
      LEAVING_MS,
    );
    throw error;
  }
}
