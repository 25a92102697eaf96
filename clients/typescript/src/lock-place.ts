import type { Caller, CallOptions } from "./caller.js";
import { hasCode } from "./errors.js";
import { LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import type { Lease } from "./lease.js";
import type { LockRequest } from "./lock-request.js";
import { sleep } from "./time.js";

/** An entry's token, the request that can learn it, or undefined if there is nothing to release. */
type Token = bigint | LockRequest | undefined;

/** How one user of a lease gives up its place in the queue of a lock. */
export interface Place {
  readonly lease: Lease;
  /** Gives up the entries that earlier users in this process may have left behind. */
  settleOrphans?(options: CallOptions): Promise<void>;
  /** Gives up the entry with this token. */
  leave(token: Token, options: CallOptions): Promise<void>;
}

/** An entry that may still be in the queue of `lock`, because a node has refused its release. */
interface Orphan {
  readonly lock: string;
  readonly token: Token;
}

const RETRY_PAUSE_MS = 500;
const MAX_ORPHANS = 1024;
const orphansByLease = new WeakMap<Lease, Set<Orphan>>();

/** A lease that serves one lock. If its revocation fails, it expires, and the place with it. */
export function ownPlace(lease: Lease): Place {
  return { lease, leave: (_token, options) => lease.revoke(options) };
}

/** Gives the same text for "job" and "{job}", which are one lock. */
function lockIdOf(name: Uint8Array): string {
  const letters = Array.from(name, (byte) => String.fromCharCode(byte)).join("");
  return letters.includes("{") ? letters : `{${letters}}`;
}

/** The caller's own lease outlives the lock, so an entry that stayed in the queue would block the lock for good. */
export function sharedPlace(caller: Caller, lease: Lease, name: Uint8Array): Place {
  const lock = lockIdOf(name);
  const orphans = orphansByLease.get(lease) ?? new Set<Orphan>();
  orphansByLease.set(lease, orphans);

  const release = async (known: Token, options: CallOptions) => {
    const releaseBy = performance.now() + caller.timeoutOf(options);
    const token = typeof known === "object" ? await known.ownToken(options) : known;
    const timeoutMs = Math.max(1, releaseBy - performance.now());
    const request = { name, lease: lease.id, token };
    // Without a token, this would release the entry of any user of the lease.
    if (token) await caller.call(LockService.method.release, request, { ...options, timeoutMs }, { kind: "write" });
  };
  const retryLater = async (token: Token) => {
    await sleep(RETRY_PAUSE_MS, lease.signal);
    if (!lease.signal.aborted) leave(token, { signal: lease.signal }).catch(() => undefined);
  };
  const leave = async (token: Token, options: CallOptions) => {
    try {
      await release(token, options);
    } catch (error) {
      if (!hasCode(error, "INVALID_ARGUMENT", "PERMISSION_DENIED", "NOT_FOUND")) void retryLater(token);
      else if (orphans.size < MAX_ORPHANS) orphans.add({ lock, token });
      else if (typeof token === "object") token.end();
      throw error;
    }
  };
  const settleOrphans = async (options: CallOptions) => {
    const next = caller.withinDeadline(options);
    for (const orphan of [...orphans].filter((each) => each.lock === lock)) {
      // Another user of the lease may be releasing it already.
      if (!orphans.delete(orphan)) continue;
      try {
        await release(orphan.token, next());
      } catch (error) {
        orphans.add(orphan);
        throw error;
      }
    }
  };
  return { lease, settleOrphans, leave };
}
