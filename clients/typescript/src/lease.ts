import type { Caller, CallOptions } from "./caller.js";
import { hasCode, TroupeError } from "./errors.js";
import { LeaseService } from "./gen/troupe/kv/v1/coordination_pb.js";
import { after, sleep } from "./time.js";
import { uint64 } from "./values.js";

const rpc = LeaseService.method;
const MAX_RENEWAL_PAUSE_MS = 1000;

/** A lease that is renewed in the background until it is revoked or lost, or the client is closed. */
export class Lease {
  /** Aborted as soon as the lease can no longer be relied on. */
  readonly signal: AbortSignal;

  private constructor(
    private readonly caller: Caller,
    readonly id: bigint,
    readonly ttlMs: number,
    private readonly scope: AbortController,
  ) {
    this.signal = scope.signal;
  }

  static async grant(caller: Caller, ttlMs: number, options: CallOptions): Promise<Lease> {
    const sentAt = performance.now();
    const ttl = uint64("ttlMs", ttlMs);
    const granted = await caller.write(rpc.grant, (requestId) => ({ ttlMs: ttl, requestId }), options);
    const lease = new Lease(caller, granted.lease, Number(granted.ttlMs), caller.scope());
    void lease.keepAlive(sentAt);
    return lease;
  }

  /** Ends the lease, and deletes its keys. */
  async revoke(options: CallOptions = {}): Promise<void> {
    this.scope.abort(new TroupeError("CANCELLED", "the lease was revoked"));
    await this.caller.call(rpc.revoke, { lease: this.id }, options, { kind: "write" });
  }

  // The TTL counts from when a request was sent, so that the holder gives up before the cluster does.
  private async keepAlive(grantedAt: number): Promise<void> {
    const { signal, ttlMs } = this;
    // Renewals would extend the trace of the grant without end.
    const caller = this.caller.withTrace(undefined);
    const expireFrom = (sentAt: number) =>
      after(sentAt + ttlMs - performance.now(), () => {
        this.scope.abort(new TroupeError("DEADLINE_EXCEEDED", `the lease was not renewed within ${ttlMs} ms`));
      });
    let cancelExpiry = expireFrom(grantedAt);
    for (let next = grantedAt + ttlMs / 3; !signal.aborted;) {
      await sleep(next - performance.now(), signal);
      const sentAt = performance.now();
      try {
        await caller.call(rpc.keepAlive, { lease: this.id }, { signal, timeoutMs: ttlMs / 2 });
        cancelExpiry();
        cancelExpiry = expireFrom(sentAt);
        next = sentAt + ttlMs / 3;
      } catch (error) {
        if (hasCode(error, "NOT_FOUND")) this.scope.abort(error);
        next = performance.now() + Math.min(ttlMs / 20, MAX_RENEWAL_PAUSE_MS);
      }
    }
    cancelExpiry();
  }
}
