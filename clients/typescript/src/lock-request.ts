import type { Caller, CallOptions } from "./caller.js";
import { hasCode, TroupeError, UnknownOutcomeError } from "./errors.js";
import type { Outcome } from "./failover.js";
import { type AcquireLockResponse, type LockEntry, LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import type { Lease } from "./lease.js";
import { type RequestId, WriteId } from "./request-ids.js";
import { idInUse, isIdInUse } from "./retry-rules.js";
import { onAbort } from "./time.js";

/** One attempt to join a lock's queue. Its polls have one ID, so a node can tell whether it has created the entry. */
export class LockRequest {
  /** Undefined before the first answer, and if another user of the lease has the place. */
  entry?: LockEntry;
  /** Undefined before the first answer. */
  holder?: LockEntry;
  /** Lets nodes forget the ID. `ownToken` and the end of the lease do that too. */
  readonly end: () => void;
  /** What has become of the polls under the present ID. "untraceable": they may have joined, but no node will tell. */
  private state: "unsent" | "unanswered" | "answered" | "untraceable" = "unsent";
  private readonly id: WriteId;

  constructor(
    private readonly caller: Caller,
    private readonly lease: Lease,
    private readonly name: Uint8Array,
    private readonly value: Uint8Array,
  ) {
    this.id = new WriteId(caller.ids);
    const detach = onAbort(lease.signal, () => this.id.release());
    this.end = () => {
      detach();
      this.id.release();
    };
  }

  /** Returns whether the lock is acquired. */
  async poll(maxWaitMs: number, options: CallOptions): Promise<boolean> {
    const ended = await this.id.send(this.caller.timeoutOf(options), (requestId, timeoutMs) =>
      this.pollUnder(requestId, maxWaitMs, { ...options, timeoutMs }),
    );
    if ("error" in ended) {
      // The outcome of any other failed poll does not matter, because the place is then given up.
      if (this.state !== "untraceable") throw ended.error;
      const risk = "the lease may have a place in the lock's queue until it is revoked";
      throw new UnknownOutcomeError(new TroupeError(ended.error.code, `${ended.error.message}, so ${risk}`));
    }
    const { joinedEarlier, entry, holder, acquired } = ended.value;
    // Under a new or forgotten ID, a shard reports the request's own entry as an earlier one, but the token tells.
    this.entry = !joinedEarlier || entry?.token === this.entry?.token ? entry : undefined;
    this.holder = holder;
    this.state = "answered";
    return acquired && this.entry !== undefined;
  }

  /** Another user of the lease has the place, which this request must neither use nor release. */
  get displaced(): boolean {
    return this.state === "answered" && !this.entry;
  }

  /** Gives the token to release, if there is one. */
  async ownToken(options: CallOptions): Promise<bigint | undefined> {
    try {
      // An unanswered request could join the queue after the release. Completing it makes it a duplicate.
      if (this.state === "unanswered") await this.poll(0, options);
    } catch (error) {
      if (error instanceof UnknownOutcomeError) this.caller.settings.log(error.message);
      else if (!hasCode(error, "NOT_FOUND", "INVALID_ARGUMENT")) throw error;
    }
    this.end();
    return this.entry?.token;
  }

  private async pollUnder(
    requestId: RequestId,
    maxWaitMs: number,
    options: CallOptions,
  ): Promise<Outcome<AcquireLockResponse>> {
    const { caller, lease, name, value, state } = this;
    // The first answer under an ID is not delayed, as it says whose the entry is.
    const waitMs = state === "answered" ? maxWaitMs : 0;
    const request = { name, value, lease: lease.id, requestId, waitMs };
    if (state === "unsent") this.state = "unanswered";
    const policy = { kind: "write", holdMs: waitMs } as const;
    const ended = await caller.tryCall(LockService.method.acquire, () => request, options, policy);
    if (!isIdInUse(ended)) return ended;
    // A waiter that knows its token recognizes its entry under any ID.
    const renewable = this.entry !== undefined || (state === "unsent" && ended.outcome === "refused");
    this.state = renewable ? "unsent" : "untraceable";
    return idInUse(renewable ? "refused" : "unknown");
  }
}
