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

/** Joins a lock's queue and gets a lease for that place, in one write. After an error it gives up the place. */
export async function joinWithNewLease(
  caller: Caller,
  place: { name: Uint8Array; value: Uint8Array },
  ttlMs: number,
  options: CallOptions,
): Promise<{ lease: Lease; joined: AcquireLockResponse }> {
  const leaseTtlMs = uint64("ttlMs", ttlMs);
  const id = new WriteId(caller.ids);
  let joined: AcquireLockResponse | undefined;
  let untraceable = false as boolean;
  const join = async (given: CallOptions) => {
    const ended = await id.send(Math.min(caller.timeoutOf(given), DEDUPLICATION_MS), (requestId, timeoutMs) => {
      const request = { ...place, leaseTtlMs, requestId };
      return caller.tryCall(LockService.method.acquire, () => request, { ...given, timeoutMs }, { kind: "write" });
    });
    // A copy of this client has used the ID, so no node can tell any more what this request has done.
    untraceable = isIdInUse(ended);
    return (joined = resultOf(ended));
  };
  // An unanswered request may have joined, or may still do so. Completing it gives the lease's ID.
  const leave = async () => {
    const { entry } = joined ?? (await join({}));
    await caller.call(LeaseService.method.revoke, { lease: entry?.lease }, {}, { kind: "write" });
  };
  try {
    const sentAt = now();
    const answer = await join(options);
    const lease = await Lease.keep(caller, answer.entry?.lease ?? 0n, Number(leaseTtlMs), sentAt, options);
    id.release();
    return { lease, joined: answer };
  } catch (error) {
    const refused = !joined && hasCode(error, "INVALID_ARGUMENT", "PERMISSION_DENIED", "UNAUTHENTICATED", "NOT_FOUND");
    // If leaving fails, the place ends when its lease expires.
    const leaving = refused || untraceable ? Promise.resolve() : leave().catch(() => undefined);
    await waitFor(
      leaving.then(() => id.release()),
      LEAVING_MS,
    );
    throw error;
  }
}
