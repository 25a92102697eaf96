import type { Caller, CallOptions } from "./caller.js";
import { DEDUPLICATION_MS } from "./failover.js";
import { type LockEntry, LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import type { Place } from "./lock-place.js";
import type { RequestId } from "./request-ids.js";
import { msSince, now } from "./time.js";

/** One attempt to join a lock's queue. Its polls have one ID, so a node can tell whether it has created the entry. */
export class LockRequest {
  /** Undefined before the first answer, and if another user of the lease has the place. */
  entry?: LockEntry;
  /** Undefined before the first answer. */
  holder?: LockEntry;
  private answered = false;
  // The entry may be another's, because the node may have forgotten the ID before its first answer.
  private doubtful = false;
  private readonly startedAt = now();
  private readonly requestId: RequestId;
  private readonly releaseId: () => void;

  constructor(
    private readonly caller: Caller,
    private readonly place: Place,
    private readonly name: Uint8Array,
    private readonly value: Uint8Array,
  ) {
    ({ id: this.requestId, release: this.releaseId } = caller.ids.take());
  }

  /** Returns whether the lock is acquired. The first answer is not delayed, as it says whose the entry is. */
  async poll(maxWaitMs: number, options: CallOptions): Promise<boolean> {
    const { caller, place, name, value, requestId } = this;
    const waitMs = this.answered ? maxWaitMs : 0;
    const request = { name, value, lease: place.lease.id, requestId, waitMs };
    // The outcome of a failed poll does not matter, because the place is then given up.
    const response = await caller.call(LockService.method.acquire, request, options, { kind: "read", holdMs: waitMs });
    const known = !response.joinedEarlier || response.entry?.token === (this.entry?.token ?? place.orphan);
    this.doubtful = !known && !this.answered && msSince(this.startedAt) >= DEDUPLICATION_MS;
    this.entry = known || this.doubtful ? response.entry : undefined;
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
    // An unanswered request could join the queue after the release. Completing it makes it a duplicate.
    if (!this.answered) await this.poll(0, options);
    if (!this.doubtful || !this.entry) return this.entry?.token;
    this.place.leaveBehind?.(this.entry.token);
    return undefined;
  }

  /** Lets nodes forget the ID, once `ownToken` no longer needs it. */
  end(): void {
    void Promise.resolve(this.answered ? undefined : this.place.freed).then(this.releaseId);
  }
}
