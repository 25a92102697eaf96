import type { Caller, CallOptions } from "./caller.js";
import type { Client } from "./client.js";
import { guarded, handlerFailure } from "./errors.js";
import { PubSubService, type SubscribeResponse, type TopicMessage } from "./gen/troupe/messaging/v1/pubsub_pb.js";
import { type HandlerContext, handlerContext } from "./handler-context.js";
import { HandlerLanes } from "./handler-lanes.js";
import type { Link } from "./link.js";
import type { Publisher } from "./publisher.js";
import { ResumingStream, type Service } from "./resuming-stream.js";
import { type Bytes, bytes, inRange, randomId } from "./values.js";

export interface Message {
  topic: string;
  data: Uint8Array;
  /** The same in each delivery of an acknowledged message. */
  id: string;
  /** The W3C trace context, if the message has one. */
  traceparent?: string;
  tracestate?: string;
}

export interface PublishOptions extends Omit<CallOptions, "signal"> {
  /** Only subscriptions with this `client` name get the message. */
  to?: string;
}

export interface PublishAckedOptions extends PublishOptions, CallOptions {
  /** The default is random. */
  id?: string;
  /** The default is 5. */
  maxAttempts?: number;
  /** The pause after the first attempt, which doubles. The default is 100. */
  backoffMs?: number;
}

export interface SubscribeOptions extends CallOptions {
  /** One subscription of a queue group gets each message. */
  group?: string;
  /** The name to which direct messages are addressed. */
  client?: string;
  /** How many messages are handled at once. The default is 1; at most 1,024. */
  concurrency?: number;
  /** With `concurrency`: the messages of each topic are handled one at a time, in their order. */
  ordered?: boolean;
  /** Messages were lost, or may have been. Their number is undefined if it is not known, as after a reconnection. */
  onGap?: (dropped: bigint | undefined) => void;
}

export interface Subscription extends Service {
  /**
   * Unsubscribes, and waits up to `timeoutMs` for the handler to work through all that was received. Messages of
   * `publishAcked` whose handler has not started are left to the publisher's next attempt.
   */
  drain(options?: { timeoutMs?: number }): Promise<void>;
}

type SubscribeLink = Link<typeof rpc.subscribe.input, typeof rpc.subscribe.output>;

const rpc = PubSubService.method;
const MAX_CONCURRENCY = 1024;

/** Messages that are not stored, and reach the subscriptions that exist when they are published. */
export class PubSub {
  constructor(
    private readonly caller: Caller,
    private readonly publisher: Publisher,
    private readonly client: Client,
  ) {}

  /** Delivers at most once, in the order of the calls, which need not be awaited one by one. */
  async publish(topic: string, data: Bytes, options: PublishOptions = {}): Promise<void> {
    // A batch may mix traces, so each message carries its own.
    const traceparent = this.caller.traceparentOf(options);
    const message = { topic, data: bytes("data", data), to: options.to, traceparent };
    await this.publisher.publish(message, this.caller.timeoutOf(options));
  }

  /** Waits until the subscribers' handlers have returned. The message may be delivered more than once. */
  async publishAcked(
    topic: string,
    data: Bytes,
    options: PublishAckedOptions = {},
  ): Promise<{ acknowledged: number; attempts: number }> {
    const { to, id = randomId(), maxAttempts, backoffMs } = options;
    const request = { message: { topic, data: bytes("data", data), to, id }, maxAttempts, backoffMs };
    const policy = { kind: "write", holdMs: Infinity } as const;
    const { acknowledged, attempts } = await this.caller.call(rpc.publishAcked, request, options, policy);
    return { acknowledged, attempts };
  }

  /**
   * Resolves once the subscription is established. The handler acknowledges a message by returning, and rejects it by
   * throwing.
   */
  async subscribe(
    pattern: string,
    handler: (message: Message, context: HandlerContext) => unknown,
    options: SubscribeOptions = {},
  ): Promise<Subscription> {
    const { group, client, ordered, onGap } = options;
    const lanes = new HandlerLanes(inRange("concurrency", options.concurrency, 1, MAX_CONCURRENCY) ?? 1);
    const subscriberId = randomId();
    const spec = {
      method: rpc.subscribe,
      request: () => ({ open: { pattern, group, client, subscriberId } }),
      isOpen: (response: SubscribeResponse) => response.opened,
    };
    // Handlers start while this lasts. After `drain`, it outlasts the stream.
    const scope = this.caller.scope(options.signal);
    const stop = () => scope.abort();
    const stream = await ResumingStream.open(this.caller, spec, options).catch((error: unknown) => {
      stop();
      throw error;
    });
    const { log, onError } = this.caller.settings;
    let connections = 0;
    let draining = false;
    // Stays false if the subscription is ended while it has no connection.
    let leaving = false;
    // Each settles when the ack of a running handler has been sent.
    const acking = new Set<Promise<void>>();
    const reportGap = guarded((dropped: bigint | undefined) => onGap?.(dropped), onError);
    const handle = async (received: TopicMessage) => {
      const { topic, data, id, traceparent, tracestate } = received;
      const message = { topic, data, id, ...(traceparent && { traceparent }), ...(tracestate && { tracestate }) };
      await handler(message, handlerContext(this.client, received));
    };
    const deliver = async (message: TopicMessage, link: SubscribeLink) => {
      const token = message.ackToken;
      if (scope.signal.aborted) return;
      if (token === 0n) return handle(message).catch(onError);
      // No ack can follow the end of the requests, so the node will deliver this one again.
      if (leaving || link.signal.aborted) return;
      const acked = handle(message).then(
        () => link.send({ acks: [{ token }] }),
        (error: unknown) => {
          log(`the handler of ${pattern} rejected a message`, error);
          link.send({ acks: [{ token, error: handlerFailure(error).error }] });
        },
      );
      acking.add(acked);
      await acked;
      acking.delete(acked);
    };
    const service = stream.serve(
      async ({ response, link }) => {
        // What `onGap` reloads must not be overwritten by older messages.
        if (ordered && (response.opened || response.gap)) await lanes.finished();
        if (response.opened && connections++ > 0) reportGap(undefined);
        if (response.gap) reportGap(response.gap.dropped || undefined);
        for (const message of response.messages) {
          const delivery = { bytes: message.data.length, handle: () => deliver(message, link) };
          await lanes.add(ordered ? message.topic : message, delivery);
        }
      },
      (link) => {
        leaving = true;
        // The handler itself may be the caller, and then `acking` does not have its promise yet.
        void Promise.resolve()
          .then(() => Promise.all(acking))
          .then(() => link.end());
      },
      async () => {
        await lanes.finished();
        // No reconnection will report what a broken stream has lost.
        if (draining && !scope.signal.aborted && !(leaving && stream.completed)) reportGap(undefined);
      },
    );
    service.closed.then(stop, stop);
    return {
      closed: service.closed,
      drain(options) {
        draining = true;
        return service.close(options);
      },
      close(options) {
        stop();
        return service.close(options);
      },
    };
  }
}
