import type { Caller, CallOptions } from "./caller.js";
import { hasCode, TroupeError, UnknownOutcomeError } from "./errors.js";
import { DEDUPLICATION_MS } from "./failover.js";
import { DurableTopicService } from "./gen/troupe/messaging/v1/durable_topics_pb.js";
import { after, msUntil, onAbort } from "./time.js";

interface Outgoing {
  subject?: string;
  data: Uint8Array;
}

interface Append {
  messages: Outgoing[];
  size: number;
  deadline: number;
  slackMs: number;
  traceparent?: string;
  /** Without a sequence number, nothing was appended, and the caller is to send a request of its own. */
  resolve: (sequence?: bigint) => void;
  reject: (error: unknown) => void;
}

/** Exists while a topic has appends. */
interface TopicAppends {
  name: string;
  inFlight: number;
  open?: Batch;
  cancelTimer?: () => void;
}

// The limits of a shared request. A node accepts no more messages, and twice the bytes.
const MAX_MESSAGES = 100;
const MAX_BYTES = 256 << 10;
// While a topic has a request in flight, further appends collect in a batch, for at most this long.
const MAX_DELAY_MS = 2;
// An append with less time cannot afford that delay.
const MIN_TIMEOUT_MS = 50;
// A batch ends at the earliest of its deadlines, which may cost an append this part of its timeout.
const DEADLINE_SLACK = 0.01;
const SAMPLED_TRACEPARENT = /^.{54}[13579bdf]/;

/** Lets concurrent appends to a topic share one request, and with it one request ID and one turn of the topic. */
export class Appender {
  private readonly topics = new Map<string, TopicAppends>();

  constructor(private readonly caller: Caller) {}

  async append(topic: string, messages: Outgoing[], options: CallOptions): Promise<bigint> {
    const { signal, traceparent } = options;
    const timeoutMs = Math.min(this.caller.timeoutOf(options), DEDUPLICATION_MS);
    const size = messages.reduce((sum, { subject, data }) => sum + (subject?.length ?? 0) + data.length, 0);
    const small = messages.length > 0 && messages.length <= MAX_MESSAGES / 2 && size <= MAX_BYTES / 2;
    if (!small || timeoutMs < MIN_TIMEOUT_MS || SAMPLED_TRACEPARENT.test(traceparent ?? "")) {
      return sendAppend(this.caller, topic, messages, options);
    }

    const deadline = performance.now() + timeoutMs;
    let detach: (() => void) | undefined;
    try {
      const sequence = await new Promise<bigint | undefined>((resolve, reject) => {
        const append = { messages, size, deadline, slackMs: timeoutMs * DEADLINE_SLACK, traceparent, resolve, reject };
        const batch = this.join(topic, append);
        detach = onAbort(signal, () => batch.cancel(append));
      });
      if (sequence !== undefined) return sequence;
    } finally {
      detach?.();
    }
    return sendAppend(this.caller, topic, messages, { signal, traceparent, timeoutMs: msUntil(deadline) });
  }

  private join(name: string, append: Append): Batch {
    const topic = this.topics.get(name) ?? { name, inFlight: 0 };
    this.topics.set(name, topic);
    while (!topic.open?.tryAdd(append)) {
      void this.flush(topic);
      topic.open = new Batch();
      // Callers that one response has woken get the chance to join.
      if (topic.inFlight === 0) void Promise.resolve().then(() => this.flush(topic));
      else topic.cancelTimer = after(MAX_DELAY_MS, () => void this.flush(topic));
    }
    return topic.open;
  }

  private async flush(topic: TopicAppends): Promise<void> {
    const batch = topic.open;
    if (!batch) return;
    topic.open = undefined;
    topic.cancelTimer?.();
    topic.inFlight++;
    await batch.send(this.caller, topic.name);
    this.endRequest(topic);
  }

  private endRequest(topic: TopicAppends): void {
    if (--topic.inFlight > 0) return;
    if (topic.open) void this.flush(topic);
    else this.topics.delete(topic.name);
  }
}

class Batch {
  private readonly waiting = new Set<Append>();
  private messages = 0;
  private size = 0;
  private minDeadline = -Infinity;
  private deadline = Infinity;
  /** Absent until the batch is sent. */
  private request?: AbortController;

  tryAdd(append: Append): boolean {
    const deadline = Math.min(this.deadline, append.deadline);
    const minDeadline = Math.max(this.minDeadline, append.deadline - append.slackMs);
    const full = this.messages + append.messages.length > MAX_MESSAGES || this.size + append.size > MAX_BYTES;
    if (full || deadline < minDeadline) return false;
    this.deadline = deadline;
    this.minDeadline = minDeadline;
    this.messages += append.messages.length;
    this.size += append.size;
    this.waiting.add(append);
    return true;
  }

  cancel(append: Append): void {
    // The last caller ends the request, whose error tells whether anything may have been appended.
    if (this.request && this.waiting.size === 1) {
      this.request.abort();
      return;
    }
    this.waiting.delete(append);
    const error = new TroupeError("CANCELLED", "the call was cancelled");
    append.reject(this.request ? new UnknownOutcomeError(error) : error);
  }

  /** Settles the appends, and never rejects. */
  async send(caller: Caller, topic: string): Promise<void> {
    const appends = [...this.waiting];
    if (appends.length === 0) return;
    const shared = appends.length > 1;
    const messages = appends.flatMap((each) => each.messages);
    const traceparent = shared ? undefined : appends[0]?.traceparent;
    this.request = new AbortController();
    try {
      const options = { signal: this.request.signal, traceparent, timeoutMs: msUntil(this.deadline) };
      let sequence = await sendAppend(caller, topic, messages, options);
      for (const each of appends) {
        each.resolve(sequence);
        sequence += BigInt(each.messages.length);
      }
    } catch (error) {
      // One invalid message makes the node reject them all.
      const separate = shared && hasCode(error, "INVALID_ARGUMENT", "OUT_OF_RANGE");
      for (const each of appends) {
        if (separate) each.resolve();
        else each.reject(error);
      }
    }
  }
}

async function sendAppend(caller: Caller, topic: string, messages: Outgoing[], options: CallOptions): Promise<bigint> {
  const { append } = DurableTopicService.method;
  return (await caller.write(append, (requestId) => ({ topic, messages, requestId }), options)).sequence;
}
