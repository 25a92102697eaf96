import type { Caller, CallOptions } from "./caller.js";
import { hasCode } from "./errors.js";
import { type LockEntry, LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import type { Lease } from "./lease.js";
import type { RequestId } from "./request-ids.js";
import { onAbort } from "./time.js";

/** One attempt to join a lock's queue. Its polls have one ID, so a node can tell whether it has created the entry. */
export class LockRequest {
  /** Undefined before the first answer, and if another user of the lease has the place. */
  entry?: LockEntry;
  /** Undefined before the first answer. */
  holder?: LockEntry;
  /** Lets nodes forget the ID. `ownToken` and the end of the lease do that too. */
  readonly end: () => void;
  private answered = false;
  private readonly requestId: RequestId;

  constructor(
    private readonly caller: Caller,
    private readonly lease: Lease,
    private readonly name: Uint8Array,
    private readonly value: Uint8Array,
  ) {
    const { id, release } = caller.ids.take();
    const detach = onAbort(lease.signal, release);
    this.requestId = id;
    this.end = () => {
      detach();
      release();
    };
  }

  /** Returns whether the lock is acquired. The first answer is not delayed, as it says whose the entry is. */
  async poll(maxWaitMs: number, options: CallOptions): Promise<boolean> {
    const { caller, lease, name, value, requestId } = this;
    const waitMs = this.answered ? maxWaitMs : 0;
    const request = { name, value, lease: lease.id, requestId, waitMs };
    // The outcome of a failed poll does not matter, because the place is then given up.
    const response = await caller.call(LockService.method.acquire, request, options, { kind: "read", holdMs: waitMs });
    // A shard that has forgotten the ID reports the request's own entry as an earlier one, but the token tells.
    this.entry = !response.joinedEarlier || response.entry?.token === this.entry?.token ? response.entry : undefined;
    this.holder = response.holder;
    this.answered = true;
    return response.acquired && this.entry !== undefined;
  }

  /** Another user of the lease has the place, which this request must neither use nor release. */
  get displaced(): boolean {
    return this.answered && !this.entry;
  }

  /** Gives the token to release, if there is one. */
  async ownToken(options: CallOptions): Promise<bigint | undefined> {
    try {
      // An unanswered request could join the queue after the release. Completing it makes it a duplicate.
      if (!this.answered) await this.poll(0, options);
    } catch (error) {
      if (!hasCode(error, "NOT_FOUND", "INVALID_ARGUMENT")) throw error;
    }
    this.end();
    return this.entry?.token;
  }
}
