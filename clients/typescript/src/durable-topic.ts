import type { Caller, CallOptions } from "./caller.js";
import { DurableTopicService } from "./gen/troupe/messaging/v1/durable_topics_pb.js";
import { type Bytes, bytes, uint64 } from "./values.js";

export interface StoredMessage {
  sequence: bigint;
  /** Milliseconds since 1970. */
  timeMs: number;
  subject: string;
  data: Uint8Array;
}

export interface FetchOptions extends CallOptions {
  /** The first sequence number. The default is the cursor of `consumer`, or the oldest message. */
  from?: bigint;
  consumer?: string;
  /** A pattern for subjects. */
  filter?: string;
  /** The default is 100; at most 1,000. */
  maxMessages?: number;
  /** How long to wait for a message, up to 20 s. It is added to the timeout. */
  waitMs?: number;
}

export interface Fetched {
  messages: StoredMessage[];
  /** Where to fetch next, and the cursor to commit once the messages are handled. */
  next: bigint;
  /** The number of messages that retention had deleted before they could be fetched. */
  skipped: bigint;
}

export interface TopicInfo {
  maxMessages: bigint;
  /** The oldest message that is kept, and the newest. */
  first: bigint;
  last: bigint;
  consumers: { name: string; next: bigint }[];
}

const rpc = DurableTopicService.method;

/** A replicated log with consumer cursors. */
export class DurableTopic {
  constructor(
    private readonly caller: Caller,
    readonly name: string,
  ) {}

  /** Returns false, and changes nothing, if the topic exists. It keeps 1,000,000 messages by default. */
  async create(options: CallOptions & { maxMessages?: number } = {}): Promise<boolean> {
    const request = { topic: this.name, maxMessages: uint64("maxMessages", options.maxMessages) };
    return (await this.caller.write(rpc.createTopic, (requestId) => ({ ...request, requestId }), options)).created;
  }

  /** Returns whether the topic existed. */
  async delete(options: CallOptions = {}): Promise<boolean> {
    const topic = this.name;
    return (await this.caller.write(rpc.deleteTopic, (requestId) => ({ topic, requestId }), options)).deleted;
  }

  async describe(options: CallOptions = {}): Promise<TopicInfo> {
    const info = await this.caller.call(rpc.describeTopic, { topic: this.name }, options);
    const { maxMessages, first, last } = info;
    return { maxMessages, first, last, consumers: info.consumers.map(({ name, next }) => ({ name, next })) };
  }

  /** Appends all messages or none, and returns the sequence number of the first. */
  async append(messages: readonly { subject?: string; data: Bytes }[], options: CallOptions = {}): Promise<bigint> {
    const request = {
      topic: this.name,
      messages: messages.map(({ subject, data }) => ({ subject, data: bytes(data) })),
    };
    return (await this.caller.write(rpc.append, (requestId) => ({ ...request, requestId }), options)).sequence;
  }

  async fetch(options: FetchOptions = {}): Promise<Fetched> {
    const { from, consumer, filter, maxMessages, waitMs = 0 } = options;
    const { messages, next, skipped } = await this.caller.call(
      rpc.fetch,
      { topic: this.name, from, consumer, filter, maxMessages, waitMs },
      { ...options, timeoutMs: this.caller.timeoutOf(options) + waitMs },
      { kind: "read", holdMs: waitMs },
    );
    return {
      messages: messages.map(({ sequence, timeMs, subject, data }) => ({
        sequence,
        timeMs: Number(timeMs),
        subject,
        data,
      })),
      next,
      skipped,
    };
  }

  /** Moves a consumer's cursor; backwards only with `rewind`. */
  async commit(consumer: string, next: bigint, options: CallOptions & { rewind?: boolean } = {}): Promise<void> {
    const request = { topic: this.name, consumer, next, rewind: options.rewind };
    await this.caller.write(rpc.commitCursor, (requestId) => ({ ...request, requestId }), options);
  }

  /** Returns whether the consumer existed. */
  async deleteConsumer(consumer: string, options: CallOptions = {}): Promise<boolean> {
    const request = { topic: this.name, consumer };
    return (await this.caller.write(rpc.deleteConsumer, (requestId) => ({ ...request, requestId }), options)).deleted;
  }
}
