import type { Caller, CallOptions } from "./caller.js";
import { hasCode } from "./errors.js";
import { LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import type { Lease } from "./lease.js";
import type { LockRequest } from "./lock-request.js";
import { onAbort, sleep, waitFor } from "./time.js";

/** An entry's token, the request that can learn it, or undefined if there is nothing to release. */
type Token = bigint | LockRequest | undefined;

/** The right to use a lease's place in the queue of a lock. */
export interface Place {
  readonly lease: Lease;
  /** Gives up the entry that an earlier user in this process may have left behind. */
  settleOrphan?(options: CallOptions): Promise<void>;
  /** Gives up the entry with this token. */
  leave(token: Token, options: CallOptions): Promise<void>;
}

const RETRY_PAUSE_MS = 500;
const MAX_ORPHANS = 1024;
// For each lease and lock, a promise that resolves when the place is free again.
const taken = new WeakMap<Lease, Map<string, Promise<void>>>();
const orphaned = new WeakMap<Lease, Map<string, Token>>();

/** A lease that serves one lock. If its revocation fails, it expires, and the place with it. */
export function ownPlace(lease: Lease): Place {
  return { lease, leave: (_token, options) => lease.revoke(options) };
}

/**
 * A lease has one place in a lock's queue, and a node of release 0.3 cannot tell its users apart. So those in this
 * process take turns here. Gives undefined if the place is not free by the deadline.
 */
export async function sharedPlace(
  caller: Caller,
  lease: Lease,
  name: Uint8Array,
  deadline: number,
  signal: AbortSignal,
): Promise<Place | undefined> {
  const places = taken.get(lease) ?? new Map<string, Promise<void>>();
  taken.set(lease, places);
  // "job" and "{job}" are one lock.
  const letters = Array.from(name, (byte) => String.fromCharCode(byte)).join("");
  const id = letters.includes("{") ? letters : `{${letters}}`;
  for (let other; (other = places.get(id));) {
    if (signal.aborted || performance.now() >= deadline) return undefined;
    await waitFor(other, deadline - performance.now(), signal);
  }

  let free: () => void;
  const freed = new Promise<void>((resolve) => (free = resolve)).then(() => void places.delete(id));
  places.set(id, freed);
  const detach = onAbort(lease.signal, () => free());
  void freed.then(detach);

  const orphans = orphaned.get(lease) ?? new Map<string, Token>();
  orphaned.set(lease, orphans);

  const settle = async (known: Token, options: CallOptions) => {
    const settleBy = performance.now() + caller.timeoutOf(options);
    const token = typeof known === "object" ? await known.ownToken(options) : known;
    const timeoutMs = Math.max(1, settleBy - performance.now());
    const request = { name, lease: lease.id, token };
    // Without a token, this would release the entry of any user of the lease.
    if (token) await caller.call(LockService.method.release, request, { ...options, timeoutMs }, { kind: "write" });
  };
  const release = async (token: Token, options: CallOptions) => {
    try {
      await settle(token, options);
      free();
    } catch (error) {
      if (hasCode(error, "INVALID_ARGUMENT", "PERMISSION_DENIED", "NOT_FOUND")) {
        if (orphans.size < MAX_ORPHANS) orphans.set(id, token);
        else if (typeof token === "object") token.end();
        free();
      }
      throw error;
    }
  };
  // The lease lives on, so an entry that stayed would block the lock for good.
  const keepReleasing = async (token: Token) => {
    while (places.get(id) === freed) {
      await sleep(RETRY_PAUSE_MS, lease.signal);
      if (places.get(id) === freed) await release(token, { signal: lease.signal }).catch(() => undefined);
    }
  };
  return {
    lease,
    settleOrphan: (options) => settle(orphans.get(id), options).then(() => void orphans.delete(id)),
    leave: (token, options) =>
      release(token, options).catch((error: unknown) => {
        void keepReleasing(token);
        throw error;
      }),
  };
}
