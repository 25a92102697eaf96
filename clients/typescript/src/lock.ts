import type { Caller, CallOptions } from "./caller.js";
import { hasCode, invalid, TroupeError } from "./errors.js";
import { type LockEntry, LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import { Kv } from "./kv.js";
import { Lease } from "./lease.js";
import { ownPlace, type Place, sharedPlace } from "./lock-place.js";
import { Tenure } from "./tenure.js";
import { now, onAbort, waitFor } from "./time.js";
import { type Bytes, bytes } from "./values.js";

export interface LockOptions extends CallOptions {
  /** How long the lock outlives a holder that has crashed. The default is 10 s. */
  ttlMs?: number;
  /** Holds the lock under this lease, instead of a new one with `ttlMs`. Its users still exclude each other. */
  lease?: Lease;
  /** Stored in the lock's key, such as the holder's address. */
  value?: Bytes;
}

export interface Lock {
  /** To guard a write, compare the version of `key` with `token` in a transaction. */
  readonly key: Uint8Array;
  /** A fencing token: it is above those of all earlier holders. */
  readonly token: bigint;
  /** Aborted as soon as the lock may be lost, and when it is released. Its `reason` says why. */
  readonly signal: AbortSignal;
  release(options?: CallOptions): Promise<void>;
}

const DEFAULT_TTL_MS = 10_000;
// A frozen node is noticed only when a poll is overdue, so this bounds how long it can delay a handover.
const POLL_MS = 3000;
// A failed call waits this long for its place to be given up. After that, it happens in the background.
const LEAVING_MS = 100;

/** Gives undefined if another holds the lock: at once, or with `wait` when the timeout has passed. */
export async function acquireLock(
  caller: Caller,
  lockName: Bytes,
  wait: boolean,
  options: LockOptions,
): Promise<Lock | undefined> {
  const deadline = performance.now() + caller.timeoutOf(options);
  const name = bytes("name", lockName);
  const value = bytes("value", options.value ?? "");
  if (options.lease && options.ttlMs !== undefined) invalid("give a lock either a lease or ttlMs");
  const scope = caller.scope(options.signal);
  let place: Place | undefined;
  let entry: LockEntry | undefined;
  let lock: Lock | undefined;
  const { id: requestId, release: releaseId } = caller.ids.take();
  // The outcome of a failed poll does not matter, because the place is then given up.
  const poll = async (lease: Lease, waitMs: number, options: CallOptions) => {
    const request = { name, value, lease: lease.id, requestId, waitMs };
    const response = await caller.call(LockService.method.acquire, request, options, { kind: "read", holdMs: waitMs });
    entry = response.entry;
    return response.acquired;
  };
  // An unanswered request could join the queue after the release. Completing it makes it a duplicate.
  const tokenUnder = (lease: Lease) => async (options: CallOptions) => {
    try {
      if (!entry) await poll(lease, 0, options);
    } catch (error) {
      if (hasCode(error, "UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED", "UNKNOWN")) throw error;
    }
    return entry?.token ?? 0n;
  };
  try {
    place = options.lease
      ? await sharedPlace(caller, options.lease, name, wait ? deadline : 0, scope.signal)
      : ownPlace(await Lease.grant(caller, options.ttlMs ?? DEFAULT_TTL_MS, options));
    if (!place) {
      if (scope.signal.aborted) throw new TroupeError("CANCELLED", "the call was cancelled");
      return undefined;
    }
    const { lease } = place;
    do {
      const remaining = Math.max(1, deadline - performance.now());
      const waitMs = wait ? Math.ceil(Math.min(remaining, POLL_MS)) : 0;
      const acquired = await poll(lease, waitMs, { ...options, timeoutMs: remaining });
      if (lease.signal.aborted) throw new TroupeError("ABORTED", "the lock's lease was lost; raise ttlMs or retry");
      if (acquired && entry) return (lock = hold(caller, place, entry));
    } while (wait && performance.now() < deadline);
    return undefined;
  } catch (error) {
    // A node has said before that another holds the lock.
    if (entry && hasCode(error, "DEADLINE_EXCEEDED")) return undefined;
    throw error;
  } finally {
    void Promise.resolve(entry ? undefined : place?.freed).then(releaseId);
    if (place && !lock) await waitFor(place.leave(tokenUnder(place.lease), {}), LEAVING_MS);
    scope.abort();
  }
}

function hold(caller: Caller, place: Place, { key, token }: LockEntry): Lock {
  const { lease } = place;
  const kv = new Kv(caller.withTrace(undefined));
  const scope = caller.scope();
  // A watch would notice sooner, but it slows the shard's writes, and a node serves only so many.
  const tenure = new Tenure("the lock", scope, lease.ttlMs, now(), async (options) => {
    if ((await kv.get(key, options))?.version === token) return;
    throw new TroupeError("NOT_FOUND", "the lock's key was deleted or replaced");
  });
  const followLease = () => {
    if (lease.signal.aborted) scope.abort(lease.signal.reason);
  };
  let released = false;
  onAbort(scope.signal, onAbort(lease.signal, followLease));
  onAbort(scope.signal, () => {
    // Otherwise the lease would keep a lock that nobody believes to hold.
    if (!released) place.leave(token, {}).catch(() => undefined);
  });
  return {
    key,
    token,
    get signal() {
      followLease();
      return tenure.signal;
    },
    release(options = {}) {
      released = true;
      scope.abort(new TroupeError("CANCELLED", "the lock was released"));
      return place.leave(token, options);
    },
  };
}
