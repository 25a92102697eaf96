import type { ActorType } from "./actor-type.js";
import type { Appender } from "./appender.js";
import type { Caller, CallOptions } from "./caller.js";
import { hasCode, messageOf, UnknownOutcomeError } from "./errors.js";
import { DurableTopicService, type TopicInfo as WireInfo } from "./gen/troupe/messaging/v1/durable_topics_pb.js";
import { nameOfType } from "./typed-calls.js";
import { type Bytes, bytes, uint64 } from "./values.js";

export interface StoredMessage {
  sequence: bigint;
  /** Milliseconds since 1970. */
  timeMs: number;
  subject: string;
  data: Uint8Array;
}

export interface AppendOptions extends CallOptions {
  /** For at least 24 hours, a repeat by any client gets the first result, or ALREADY_EXISTS if its messages differ. */
  idempotencyKey?: string;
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
  /** The cursor of `consumer` as you know it. If it is or becomes another, as after a rewind, `from` is ignored. */
  ifCursor?: bigint;
}

export interface CommitOptions extends CallOptions {
  /** Lets the cursor move backwards. */
  rewind?: boolean;
  /** Changes nothing unless the cursor is this one. Pass the `cursor` of the fetch, so as not to undo a rewind. */
  ifCursor?: bigint;
}

export interface ConsumeOptions extends Pick<FetchOptions, "filter" | "maxMessages" | "signal"> {
  /** Retention had deleted so many messages before they could be fetched. By default, the client logs that. */
  onGap?: (skipped: bigint) => void;
}

export interface Fetched {
  messages: StoredMessage[];
  /** Where to fetch next, and the cursor to commit once the messages are handled. */
  next: bigint;
  /** The number of messages that retention had deleted before they could be fetched. */
  skipped: bigint;
  /** The cursor of `consumer`, or 0n if it has none. */
  cursor: bigint;
}

/** The oldest messages are deleted at each limit that you set, whether they were consumed or not. */
export interface Retention {
  /** 0 means the default: keep 1,000,000, and refuse an append instead of deleting an unread message. */
  maxMessages?: number;
  /** At least a second. 0 means no limit, which is the default. */
  maxAgeMs?: number;
  /** For the messages' data and subjects together. 0 means no limit, which is the default. */
  maxBytes?: number;
}

export interface FeedOptions extends CallOptions {
  /**
   * A durable actor type or a workflow, or its name. A message goes to TYPE:SUBJECT, or to TYPE:_ if its subject is no
   * valid ID. A workflow starts one run for each subject, with the message's data as its JSON input.
   */
  to: ActorType | string;
  /** It gets the message's data as its JSON argument. Leave it out for a workflow. */
  method?: string;
}

/** Where the cluster delivers the messages of a consumer. */
export interface Feed {
  to: string;
  /** Empty for a workflow. */
  method: string;
  /** Why it delivers nothing at the moment, although messages wait; empty if it does. */
  paused: string;
}

export interface TopicInfo {
  maxMessages: bigint;
  /** 0 for no limit. */
  maxAgeMs: number;
  maxBytes: bigint;
  /** The size of the kept messages. Absent while it is not known. */
  bytes?: bigint;
  /** The oldest message that is kept, and the newest. */
  first: bigint;
  last: bigint;
  consumers: { name: string; next: bigint; feed?: Feed }[];
}

/** What a fetch has shown of the consumer. A commit with these changes nothing after a rewind. */
interface Conditions {
  ifCursor?: bigint;
  ifRewinds?: bigint;
}

const rpc = DurableTopicService.method;
const CONSUME_WAIT_MS = 20_000;

function encodeRetention(retention: Retention) {
  const limit = (name: keyof Retention) => (retention[name] === undefined ? undefined : uint64(name, retention[name]));
  return { maxMessages: limit("maxMessages"), maxAgeMs: limit("maxAgeMs"), maxBytes: limit("maxBytes") };
}

function infoOf(info: WireInfo): TopicInfo {
  const { maxMessages, maxBytes, first, last } = info;
  const consumers = info.consumers.map(({ name, next, feed }) => ({
    name,
    next,
    ...(feed && { feed: { to: feed.actorType, method: feed.method, paused: feed.paused } }),
  }));
  const size = info.bytes !== undefined && { bytes: info.bytes };
  return { maxMessages, maxAgeMs: Number(info.maxAgeMs), maxBytes, ...size, first, last, consumers };
}

function isOutage(error: unknown): boolean {
  return error instanceof UnknownOutcomeError || hasCode(error, "UNAVAILABLE", "DEADLINE_EXCEEDED");
}

/** A replicated log with consumer cursors. */
export class DurableTopic {
  constructor(
    private readonly caller: Caller,
    private readonly appender: Appender,
    readonly name: string,
  ) {}

  /** Returns false, and changes nothing, if the topic exists. */
  async create(options: CallOptions & Retention = {}): Promise<boolean> {
    const request = { topic: this.name, ...encodeRetention(options) };
    return (await this.caller.write(rpc.createTopic, (requestId) => ({ ...request, requestId }), options)).created;
  }

  /** Changes the limits that are given, and deletes the messages beyond them. */
  async update(options: CallOptions & Retention): Promise<TopicInfo> {
    const request = { topic: this.name, ...encodeRetention(options) };
    return infoOf(await this.caller.write(rpc.updateTopic, (requestId) => ({ ...request, requestId }), options));
  }

  /** Returns whether the topic existed. */
  async delete(options: CallOptions = {}): Promise<boolean> {
    const topic = this.name;
    return (await this.caller.write(rpc.deleteTopic, (requestId) => ({ topic, requestId }), options)).deleted;
  }

  /** The topic's size and limits, and its consumers' cursors. */
  async describe(options: CallOptions = {}): Promise<TopicInfo> {
    return infoOf(await this.caller.call(rpc.describeTopic, { topic: this.name }, options));
  }

  /** Appends all messages or none, and returns the sequence number of the first. */
  async append(messages: readonly { subject?: string; data: Bytes }[], options: AppendOptions = {}): Promise<bigint> {
    const request = {
      topic: this.name,
      messages: messages.map(({ subject, data }, i) => ({ subject, data: bytes(`messages[${i}].data`, data) })),
    };
    const { idempotencyKey, signal, timeoutMs } = options;
    if (!idempotencyKey) {
      const traceparent = this.caller.traceparentOf(options);
      return this.appender.append(this.name, request.messages, { signal, timeoutMs, traceparent });
    }
    const keyed = { ...request, idempotencyKey };
    return (await this.caller.call(rpc.appendOnce, keyed, options, { kind: "write" })).sequence;
  }

  /** Reads a page of messages, and waits up to `waitMs` if there are none. It moves no cursor. */
  async fetch(options: FetchOptions = {}): Promise<Fetched> {
    return (await this.fetchPage(options)).page;
  }

  /** Moves a consumer's cursor; backwards only with `rewind`. */
  async commit(consumer: string, next: bigint, options: CommitOptions = {}): Promise<void> {
    await this.commitCursor(consumer, next, options);
  }

  /**
   * Yields the messages from the consumer's cursor on, at least once, and follows a rewind. A message counts as handled
   * when the next is asked for. It outlasts outages, and ends with `signal`.
   */
  async *consume(consumer: string, options: ConsumeOptions = {}): AsyncGenerator<StoredMessage, void> {
    const { signal } = options;
    const onGap =
      options.onGap ?? ((skipped) => this.log(consumer, `has missed ${skipped} messages, which retention has deleted`));
    let cursor: bigint | undefined;
    // The first fetch does not wait, because it could not tell a rewind without knowing the cursor.
    for (let waitMs = 0; !signal?.aborted; waitMs = CONSUME_WAIT_MS) {
      const request = { ...options, consumer, ifCursor: cursor, waitMs, timeoutMs: Infinity };
      const fetched = await this.fetchAtCursor(request).catch((error: unknown) => {
        if (!signal?.aborted) throw error;
      });
      if (!fetched) return;
      const { page, rewinds } = fetched;
      cursor = page.cursor;
      if (page.skipped > 0n) onGap(page.skipped);
      let next = page.cursor;
      let finished = false;
      try {
        for (const message of page.messages) {
          if (signal?.aborted) return;
          yield message;
          next = message.sequence + 1n;
        }
        [next, finished] = [page.next, true];
      } finally {
        const seen = { ifCursor: page.cursor, ifRewinds: rewinds };
        if (next !== page.cursor) cursor = await this.save(consumer, next, seen, () => finished && !signal?.aborted);
      }
    }
  }

  /**
   * Makes the cluster run this consumer: it sends each message once, and in order, to the actor of its subject, until
   * `deleteConsumer`. Returns false if the feed exists, and throws ALREADY_EXISTS if that has another target.
   */
  async feed(consumer: string, options: FeedOptions): Promise<boolean> {
    const request = { topic: this.name, consumer, actorType: nameOfType(options.to), method: options.method };
    return (await this.caller.call(rpc.createFeed, request, options, { kind: "write" })).created;
  }

  private log(consumer: string, event: string): void {
    this.caller.settings.log(`the consumer ${consumer} of ${this.name} ${event}`);
  }

  /** Gives a new consumer a cursor at the oldest message, so that its lag shows even if it never commits. */
  private async fetchAtCursor(request: FetchOptions & { consumer: string }) {
    const { consumer, signal } = request;
    for (;;) {
      const fetched = await this.fetchPage(request);
      if (fetched.page.cursor !== 0n) return fetched;
      try {
        await this.commitCursor(consumer, 0n, { ifCursor: 0n, signal });
      } catch (error) {
        if (signal?.aborted || hasCode(error, "CANCELLED")) throw error;
        if (isOutage(error)) continue;
        // A refusal, as for a full disk, must not keep the program from reading.
        this.log(consumer, `cannot create its cursor: ${messageOf(error)}`);
        return fetched;
      }
      // Another client may have created the cursor first, at another message.
      return this.fetchPage(request);
    }
  }

  private async fetchPage(options: FetchOptions): Promise<{ page: Fetched; rewinds?: bigint }> {
    const { from, consumer, filter, maxMessages, ifCursor, waitMs = 0 } = options;
    const response = await this.caller.call(
      rpc.fetch,
      { topic: this.name, from, consumer, filter, maxMessages, ifCursor, waitMs },
      { ...options, timeoutMs: this.caller.timeoutOf(options) + waitMs },
      { kind: "read", holdMs: waitMs },
    );
    const { next, skipped, cursor = 0n, rewinds } = response;
    const messages = response.messages.map(({ sequence, timeMs, subject, data }) => ({
      sequence,
      timeMs: Number(timeMs),
      subject,
      data,
    }));
    return { page: { messages, next, skipped, cursor }, rewinds };
  }

  private commitCursor(consumer: string, next: bigint, options: CommitOptions & Conditions) {
    const { rewind, ifCursor, ifRewinds } = options;
    const request = { topic: this.name, consumer, next, rewind, ifCursor, ifRewinds };
    return this.caller.write(rpc.commitCursor, (requestId) => ({ ...request, requestId }), options);
  }

  /** Commits, and repeats that through an outage while `persist` holds. Gives the cursor if it is known. */
  private async save(consumer: string, next: bigint, seen: Conditions, persist: () => boolean) {
    for (;;) {
      try {
        return (await this.commitCursor(consumer, next, seen)).cursor;
      } catch (error) {
        if (!isOutage(error)) throw error;
        // The messages come again.
        if (!persist()) return undefined;
      }
    }
  }

  /** Also ends its feed, if it has one. Returns whether the consumer existed. */
  async deleteConsumer(consumer: string, options: CallOptions = {}): Promise<boolean> {
    const request = { topic: this.name, consumer };
    return (await this.caller.write(rpc.deleteConsumer, (requestId) => ({ ...request, requestId }), options)).deleted;
  }
}
