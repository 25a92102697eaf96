import type { Caller, CallOptions } from "./caller.js";
import { hasCode, invalid, TroupeError } from "./errors.js";
import { LeaseService, type LockEntry, LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import { Kv } from "./kv.js";
import type { Lease } from "./lease.js";
import { joinWithNewLease, LEAVING_MS } from "./lock-join.js";
import { ownPlace, type Place, sharedPlace } from "./lock-place.js";
import { LockRequest } from "./lock-request.js";
import { hedged, Tenure } from "./tenure.js";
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
  /** Hands the lock to the next waiter. */
  release(options?: CallOptions): Promise<void>;
}

const { acquire, observe } = LockService.method;
const { describe } = LeaseService.method;
const DEFAULT_TTL_MS = 10_000;
// A frozen node is noticed only when a poll is overdue, so this bounds how long it can delay a handover.
const POLL_MS = 3000;
const LEASE_LOST = "the lock's lease was lost; raise ttlMs or retry";
const PLACE_IN_USE =
  "the lease has a place in the lock's queue already, from another user of the lease or from an attempt whose answer " +
  "was lost; revoke the lease if nobody else uses it";

/** Gives undefined if another holds the lock: at once, or with `wait` when the timeout has passed. */
export async function acquireLock(
  caller: Caller,
  lockName: Bytes,
  wait: boolean,
  options: LockOptions,
): Promise<Lock | undefined> {
  const name = bytes("name", lockName);
  const value = bytes("value", options.value ?? "");
  if (!options.lease) return acquireWithNewLease(caller, name, value, wait, options);
  if (options.ttlMs !== undefined) invalid("give a lock either a lease or ttlMs");
  return acquireInPlace(caller, sharedPlace(caller, options.lease, name), name, value, wait, options);
}

async function acquireWithNewLease(
  caller: Caller,
  name: Uint8Array,
  value: Uint8Array,
  wait: boolean,
  options: LockOptions,
): Promise<Lock | undefined> {
  const deadline = performance.now() + caller.timeoutOf(options);
  const { lease, joined } = await joinWithNewLease(caller, { name, value }, options.ttlMs ?? DEFAULT_TTL_MS, options);
  const place = ownPlace(lease);
  let { acquired } = joined;
  let lock: Lock | undefined;
  try {
    while (!acquired && wait && !lease.signal.aborted && performance.now() < deadline) {
      const timeoutMs = Math.max(1, deadline - performance.now());
      const waitMs = Math.ceil(Math.min(timeoutMs, POLL_MS));
      const request = { name, lease: lease.id, token: joined.entry?.token, waitMs };
      ({ acquired } = await caller.call(acquire, request, { ...options, timeoutMs }, { kind: "read", holdMs: waitMs }));
    }
    if (lease.signal.aborted) throw new TroupeError("ABORTED", LEASE_LOST);
    if (acquired && joined.entry) lock = hold(caller, place, joined.entry);
  } catch (error) {
    if (!hasCode(error, "DEADLINE_EXCEEDED")) throw error;
  } finally {
    if (!lock) await waitFor(place.leave(undefined, {}), LEAVING_MS);
  }
  return lock;
}

/** The lease may have other users, who share its one place in the queue. */
async function acquireInPlace(
  caller: Caller,
  place: Place,
  name: Uint8Array,
  value: Uint8Array,
  wait: boolean,
  options: LockOptions,
): Promise<Lock | undefined> {
  const deadline = performance.now() + caller.timeoutOf(options);
  const { lease } = place;
  const timeLeft = () => Math.max(1, deadline - performance.now());
  let request: LockRequest | undefined;
  let lock: Lock | undefined;
  let contended = false;
  const poll = async (waitMs: number): Promise<boolean> => {
    for (;;) {
      request ??= new LockRequest(caller, lease, name, value);
      try {
        return await request.poll(waitMs, { ...options, timeoutMs: timeLeft() });
      } catch (error) {
        if (request.entry || !hasCode(error, "NOT_FOUND")) throw error;
      }
      request.end();
      request = undefined;
      // Either the lease has ended, and this throws, or another of its users has left the place during the poll.
      await caller.call(describe, { lease: lease.id }, { ...options, timeoutMs: timeLeft() }, { kind: "read" });
      if (performance.now() >= deadline) return false;
    }
  };
  try {
    do {
      if (!request?.entry) await place.settleOrphans?.({ ...options, timeoutMs: timeLeft() });
      const timeoutMs = timeLeft();
      const waitMs = Math.ceil(Math.min(timeoutMs, POLL_MS));
      let acquired = false;
      if (request?.displaced) {
        // The other user of the lease has the place, and nobody gets the lock before its holder changes.
        const knownToken = request.holder?.token;
        const policy = { kind: "read", holdMs: waitMs } as const;
        const { holder } = await caller.call(observe, { name, knownToken, waitMs }, { ...options, timeoutMs }, policy);
        if (holder?.token !== knownToken) {
          request.end();
          request = undefined;
        }
      } else {
        acquired = await poll(waitMs);
      }
      if (lease.signal.aborted) throw new TroupeError("ABORTED", LEASE_LOST);
      if (acquired && request?.entry) return (lock = hold(caller, place, request.entry));
      contended = true;
    } while (wait && performance.now() < deadline);
  } catch (error) {
    if (!contended || !hasCode(error, "DEADLINE_EXCEEDED")) throw error;
  } finally {
    if (lock) request?.end();
    else await waitFor(place.leave(request, {}), LEAVING_MS);
  }
  if (wait && request?.displaced) throw new TroupeError("DEADLINE_EXCEEDED", PLACE_IN_USE);
  return undefined;
}

function hold(caller: Caller, place: Place, { key, token }: LockEntry): Lock {
  const { lease } = place;
  const scope = caller.scope();
  // A watch would notice sooner, but it slows the shard's writes, and a node serves only so many.
  const confirm = hedged(caller.withTrace(undefined), lease.ttlMs, async (via, options) => {
    if ((await new Kv(via).get(key, options))?.version === token) return;
    throw new TroupeError("NOT_FOUND", "the lock's key was deleted or replaced");
  });
  const tenure = new Tenure("the lock", scope, lease.ttlMs, now(), confirm);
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
