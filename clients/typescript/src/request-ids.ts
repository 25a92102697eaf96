/** The fields of both kv.v1.RequestId and actor.v1.CallId. */
export interface RequestId {
  client: Uint8Array;
  sequence: bigint;
  firstUnacked: bigint;
}

// Nodes reject a sequence number that is further than 1,024 from the first unacknowledged one.
const WINDOW = 1000n;

function newSeries() {
  return { client: crypto.getRandomValues(new Uint8Array(16)), next: 1n, pending: new Set<bigint>() };
}

/** Issues the IDs by which nodes deduplicate retried writes. */
export class RequestIds {
  private series = newSeries();

  /** Gives an ID, which counts as acknowledged after `release`. */
  take(): { id: RequestId; release: () => void } {
    // A new client ID keeps a slow write, such as a wait for a lock, from blocking later ones.
    if (this.series.next - this.firstUnacked() >= WINDOW) this.series = newSeries();
    const { client, pending } = this.series;
    const id = { client, firstUnacked: this.firstUnacked(), sequence: this.series.next++ };
    pending.add(id.sequence);
    return { id, release: () => void pending.delete(id.sequence) };
  }

  /** Gives `write` an ID, which counts as acknowledged once it has settled. */
  async use<T>(write: (id: RequestId) => Promise<T>): Promise<T> {
    const { id, release } = this.take();
    try {
      return await write(id);
    } finally {
      release();
    }
  }

  private firstUnacked(): bigint {
    return this.series.pending.values().next().value ?? this.series.next;
  }
}
