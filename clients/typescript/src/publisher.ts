import { type Caller, unary } from "./caller.js";
import { hasCode, TroupeError, UnknownOutcomeError } from "./errors.js";
import { type Attempt, Failover } from "./failover.js";
import { PubSubService } from "./gen/troupe/messaging/v1/pubsub_pb.js";
import { after } from "./time.js";

interface Outgoing {
  topic: string;
  data: Uint8Array;
  to?: string;
  traceparent?: string;
}

interface Pending {
  message: Outgoing;
  size: number;
  deadline: number;
  state: "waiting" | "sent" | "settled";
  resolve(): void;
  reject(error: unknown): void;
}

const MAX_BATCH_MESSAGES = 4096;
const MAX_BATCH_BYTES = 1 << 20;
const MAX_QUEUED_MESSAGES = 65_536;
const MAX_QUEUED_BYTES = 32 << 20;

/** Keeps one Publish in flight, which preserves the order, and batches what accumulates meanwhile. */
export class Publisher {
  // The order holds only on one node, so the failures of other calls must not move the publisher.
  private readonly failover: Failover;
  private readonly queue: Pending[] = [];
  private queuedBytes = 0;
  private flushing = false;

  constructor(private readonly caller: Caller) {
    this.failover = new Failover(caller.transports);
  }

  async publish(message: Outgoing, timeoutMs: number): Promise<void> {
    const { data, topic, to = "", traceparent = "" } = message;
    const size = data.length + topic.length + to.length + traceparent.length;
    if (this.queue.length >= MAX_QUEUED_MESSAGES || this.queuedBytes >= MAX_QUEUED_BYTES) {
      throw new TroupeError("RESOURCE_EXHAUSTED", "too many messages wait to be published; await earlier ones first");
    }
    let cancelTimer: (() => void) | undefined;
    try {
      await new Promise<void>((resolve, reject) => {
        const deadline = performance.now() + timeoutMs;
        const pending: Pending = { message, size, deadline, state: "waiting", resolve, reject };
        cancelTimer = after(timeoutMs, () => {
          const error = new TroupeError("DEADLINE_EXCEEDED", `no node took the message within ${timeoutMs} ms`);
          reject(pending.state === "sent" ? new UnknownOutcomeError(error) : error);
          pending.state = "settled";
        });
        this.queue.push(pending);
        this.queuedBytes += size;
        if (!this.flushing) void this.flush();
      });
    } finally {
      cancelTimer?.();
    }
  }

  private async flush(): Promise<void> {
    this.flushing = true;
    // Messages that are published together share the first request too.
    await Promise.resolve();
    while (this.queue.length > 0) await this.send(this.takeBatch());
    this.flushing = false;
  }

  private takeBatch(): Pending[] {
    let count = 0;
    let size = 0;
    for (const pending of this.queue) {
      if (count === MAX_BATCH_MESSAGES || (count > 0 && size + pending.size > MAX_BATCH_BYTES)) break;
      count++;
      size += pending.size;
    }
    this.queuedBytes -= size;
    return this.queue.splice(0, count);
  }

  private async send(batch: Pending[]): Promise<void> {
    const timeoutMs = Math.max(1, Math.max(...batch.map(({ deadline }) => deadline)) - performance.now());
    try {
      await this.caller.run({ kind: "once" }, { timeoutMs }, (attempt) => sendOnce(attempt, batch), this.failover);
      for (const pending of batch) pending.resolve();
    } catch (error) {
      if (batch.length > 1 && hasCode(error, "INVALID_ARGUMENT", "OUT_OF_RANGE")) {
        // One invalid message fails the whole request. Halving finds it without failing the others.
        const half = batch.length >> 1;
        await this.send(batch.slice(0, half));
        await this.send(batch.slice(half));
      } else {
        for (const pending of batch) pending.reject(error);
      }
    }
  }
}

async function sendOnce(attempt: Attempt, batch: Pending[]): Promise<void> {
  const live = batch.filter(({ state }) => state === "waiting");
  if (live.length === 0) return;
  for (const pending of live) pending.state = "sent";
  try {
    await unary(attempt, PubSubService.method.publish, { messages: live.map(({ message }) => message) });
  } finally {
    for (const pending of live) if (pending.state === "sent") pending.state = "waiting";
  }
}
