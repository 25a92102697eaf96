import type { Caller, CallOptions } from "./caller.js";
import { hasCode, TroupeError } from "./errors.js";
import { LeaseService } from "./gen/troupe/kv/v1/coordination_pb.js";
import { hedged, Tenure } from "./tenure.js";
import { type Moment, msSince, now } from "./time.js";
import { uint64 } from "./values.js";

const rpc = LeaseService.method;

/** A lease that is renewed in the background until it is revoked or lost, or the client is closed. */
export class Lease {
  private readonly scope: AbortController;
  private readonly tenure: Tenure;

  private constructor(
    private readonly caller: Caller,
    readonly id: bigint,
    readonly ttlMs: number,
    confirmedAt: Moment,
  ) {
    // Renewals would extend the trace of the grant without end.
    const untraced = caller.withTrace(undefined);
    const renew = hedged(untraced, ttlMs, (via, options) => via.call(rpc.keepAlive, { lease: id }, options));
    this.scope = caller.scope();
    this.tenure = new Tenure("the lease", this.scope, ttlMs, confirmedAt, renew);
  }

  static async grant(caller: Caller, ttlMs: number, options: CallOptions): Promise<Lease> {
    const ttl = uint64("ttlMs", ttlMs);
    const sentAt = now();
    const granted = await caller.write(rpc.grant, (requestId) => ({ ttlMs: ttl, requestId }), options);
    return Lease.keep(caller, granted.lease, Number(granted.ttlMs), sentAt, options);
  }

  /** @internal Starts to renew a new lease. The timeout of `options` counts from `askedAt`, as its TTL does. */
  static async keep(caller: Caller, id: bigint, ttlMs: number, askedAt: Moment, options: CallOptions): Promise<Lease> {
    let sentAt = askedAt;
    // After a slow reply, nobody knows how much of the TTL is left.
    while (msSince(sentAt) > ttlMs / 2) {
      const timeoutMs = caller.timeoutOf(options) - msSince(askedAt);
      const slow = (code: "ABORTED" | "DEADLINE_EXCEEDED") =>
        new TroupeError(code, `the cluster answered too slowly for a TTL of ${ttlMs} ms; raise it, or retry`);
      if (timeoutMs <= 0) throw slow("DEADLINE_EXCEEDED");
      sentAt = now();
      await caller.call(rpc.keepAlive, { lease: id }, { ...options, timeoutMs }).catch((error: unknown) => {
        throw hasCode(error, "NOT_FOUND") ? slow("ABORTED") : error;
      });
    }
    return new Lease(caller, id, ttlMs, sentAt);
  }

  /** Aborted as soon as the lease can no longer be relied on. */
  get signal(): AbortSignal {
    return this.tenure.signal;
  }

  /** Ends the lease, and deletes its keys. */
  async revoke(options: CallOptions = {}): Promise<void> {
    this.scope.abort(new TroupeError("CANCELLED", "the lease was revoked"));
    await this.caller.call(rpc.revoke, { lease: this.id }, options, { kind: "write" });
  }
}
