import type { Caller, CallOptions } from "./caller.js";
import { TroupeError } from "./errors.js";
import { type LockEntry, LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import { Lease } from "./lease.js";
import { type Bytes, bytes } from "./values.js";

export interface LockOptions extends CallOptions {
  /** How long the lock outlives a holder that has crashed. The default is 10 s. */
  ttlMs?: number;
  /** Stored in the lock's key, such as the holder's address. */
  value?: Bytes;
}

export interface Lock {
  /** To guard a write, compare the version of `key` with `token` in a transaction. */
  readonly key: Uint8Array;
  /** A fencing token: it is above those of all earlier holders. */
  readonly token: bigint;
  /** Aborted as soon as the lock may be lost. */
  readonly signal: AbortSignal;
  release(options?: CallOptions): Promise<void>;
}

const DEFAULT_TTL_MS = 10_000;
// A frozen node is noticed only when a poll is overdue, so this bounds how long it can delay a handover.
const POLL_MS = 3000;
// The time that the last poll, and leaving the queue, may each take beyond the wait.
const GRACE_MS = 1000;

/** Gives undefined if another holds the lock: at once, or with `wait` when the timeout has passed. */
export async function acquireLock(
  caller: Caller,
  name: Bytes,
  wait: boolean,
  options: LockOptions,
): Promise<Lock | undefined> {
  const deadline = performance.now() + caller.timeoutOf(options);
  const lease = await Lease.grant(caller, options.ttlMs ?? DEFAULT_TTL_MS, options);
  const request = { name: bytes(name), lease: lease.id, value: bytes(options.value ?? "") };
  let entry: LockEntry | undefined;
  try {
    entry = await caller.ids.use(async (requestId) => {
      for (;;) {
        const remaining = Math.max(0, deadline - performance.now());
        const waitMs = wait ? Math.ceil(Math.min(remaining, POLL_MS)) : 0;
        // The outcome of a failed poll does not matter, because the lease is then revoked.
        const response = await caller.call(
          LockService.method.acquire,
          { ...request, requestId, waitMs },
          { ...options, timeoutMs: remaining + GRACE_MS },
          { kind: "read", holdMs: waitMs },
        );
        if (lease.signal.aborted) throw new TroupeError("ABORTED", "the lock's lease was lost; raise ttlMs or retry");
        if (response.acquired) return response.entry;
        if (!wait || performance.now() >= deadline) return undefined;
      }
    });
  } finally {
    // If this fails, the lease expires, and the place in the queue with it.
    if (!entry) await lease.revoke({ timeoutMs: GRACE_MS }).catch(() => undefined);
  }
  return entry && { key: entry.key, token: entry.token, signal: lease.signal, release: (call) => lease.revoke(call) };
}
