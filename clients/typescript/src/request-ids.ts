import { DEDUPLICATION_MS, type Outcome } from "./failover.js";
import { randomIdBytes, randomUint64 } from "./random.js";
import { isIdInUse } from "./retry-rules.js";
import { msUntil } from "./time.js";

/** The fields of both kv.v1.RequestId and actor.v1.CallId. */
export interface RequestId {
  client: Uint8Array;
  sequence: bigint;
  firstUnacked: bigint;
  nonce: bigint;
}

/** Makes all attempts of a write under one ID. */
export type Attempts<T> = (id: RequestId, timeoutMs: number) => Promise<Outcome<T>>;

// Nodes reject a sequence number that is further than 1,024 from the first unacknowledged one.
const WINDOW = 1000n;

/** The IDs that share a client ID. */
class Series {
  /** A copy of this client uses the same client ID. */
  abandoned = false;
  private readonly client = randomIdBytes();
  private readonly pending = new Set<bigint>();
  private next = 1n;

  /** A full series is replaced, so that a slow write, such as a wait for a lock, does not block later ones. */
  get usable(): boolean {
    return !this.abandoned && this.next - this.firstUnacked < WINDOW;
  }

  take(): RequestId {
    const id = { client: this.client, firstUnacked: this.firstUnacked, sequence: this.next++, nonce: randomUint64() };
    this.pending.add(id.sequence);
    return id;
  }

  acknowledge({ sequence }: RequestId): void {
    this.pending.delete(sequence);
  }

  private get firstUnacked(): bigint {
    return this.pending.values().next().value ?? this.next;
  }
}

/** The ID of one write, which counts as acknowledged after `release`. */
export class WriteId {
  private series: Series;
  private id: RequestId;
  private released = false;

  constructor(private readonly ids: RequestIds) {
    this.series = ids.currentSeries();
    this.id = this.series.take();
  }

  /**
   * Sends the write. If a node says that the ID is in use, a copy of this client shares its client ID, which is then
   * abandoned. The write is sent again under a new ID, unless an attempt under the old one may have taken effect.
   */
  async send<T>(timeoutMs: number, attempts: Attempts<T>): Promise<Outcome<T>> {
    const deadline = performance.now() + timeoutMs;
    for (let leftMs = timeoutMs; ; leftMs = msUntil(deadline)) {
      const ended = await attempts(this.id, leftMs);
      if (!isIdInUse(ended)) return ended;
      this.series.abandoned = true;
      if (ended.outcome === "unknown") return ended;
      this.series = this.ids.currentSeries();
      this.id = this.series.take();
      if (this.released) this.release();
    }
  }

  release(): void {
    this.released = true;
    this.series.acknowledge(this.id);
  }
}

/** Issues the IDs by which nodes deduplicate retried writes. */
export class RequestIds {
  /** Absent until the first write, so that the copies of an unused client share nothing. */
  private series?: Series;

  currentSeries(): Series {
    return this.series?.usable ? this.series : (this.series = new Series());
  }

  /** Sends a write under an ID of its own, for no longer than nodes remember that ID. */
  async use<T>(timeoutMs: number, attempts: Attempts<T>): Promise<Outcome<T>> {
    const id = new WriteId(this);
    try {
      return await id.send(Math.min(timeoutMs, DEDUPLICATION_MS), attempts);
    } finally {
      id.release();
    }
  }
}
