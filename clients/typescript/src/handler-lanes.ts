interface Delivery {
  bytes: number;
  /** It never rejects. */
  handle(): Promise<void>;
}

const MAX_WAITING = 1024;
const MAX_WAITING_BYTES = 8 << 20;

/**
 * Runs a subscription's handlers. Each key in use has a lane, which handles its deliveries in order. Nothing is added
 * while all lanes are taken, so a busy key cannot starve the others. It has one caller, which awaits each call.
 */
export class HandlerLanes {
  private readonly lanes = new Map<unknown, Delivery[]>();
  private waiting = 0;
  private waitingBytes = 0;
  private onProgress?: () => void;

  constructor(private readonly concurrency: number) {}

  /** Resolves when there is room for another delivery. */
  add(key: unknown, delivery: Delivery): Promise<void> {
    // With one lane, the caller waits for each handler anyway, and the lane would cost more than a short handler.
    return this.concurrency === 1 ? delivery.handle() : this.enqueue(key, delivery);
  }

  async finished(): Promise<void> {
    while (this.lanes.size > 0) await this.progress();
  }

  private get full(): boolean {
    return this.lanes.size >= this.concurrency || this.waiting >= MAX_WAITING || this.waitingBytes >= MAX_WAITING_BYTES;
  }

  private async enqueue(key: unknown, delivery: Delivery): Promise<void> {
    this.waiting++;
    this.waitingBytes += delivery.bytes;
    const lane = this.lanes.get(key);
    if (lane) lane.push(delivery);
    else void this.run(key, [delivery]);
    while (this.full) await this.progress();
  }

  private async run(key: unknown, lane: Delivery[]): Promise<void> {
    this.lanes.set(key, lane);
    for (let next; (next = lane.shift());) {
      this.waiting--;
      this.waitingBytes -= next.bytes;
      this.onProgress?.();
      await next.handle();
    }
    this.lanes.delete(key);
    this.onProgress?.();
  }

  private progress(): Promise<void> {
    return new Promise((resolve) => (this.onProgress = resolve));
  }
}
