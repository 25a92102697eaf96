import type { Caller, CallOptions } from "./caller.js";
import type { Client } from "./client.js";
import { handlerFailure } from "./errors.js";
import { PubSubService, type SubscribeResponse, type TopicMessage } from "./gen/troupe/messaging/v1/pubsub_pb.js";
import { type HandlerContext, handlerContext } from "./handler-context.js";
import type { Publisher } from "./publisher.js";
import { ResumingStream, type Service } from "./resuming-stream.js";
import { type Bytes, bytes, randomId } from "./values.js";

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
  /** Messages were lost, or may have been. Their number is undefined if it is not known, as after a reconnection. */
  onGap?: (dropped: bigint | undefined) => void;
}

const rpc = PubSubService.method;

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
    const message = { topic, data: bytes(data), to: options.to, traceparent: this.caller.traceparentOf(options) };
    await this.publisher.publish(message, this.caller.timeoutOf(options));
  }

  /** Waits until the subscribers' handlers have returned. The message may be delivered more than once. */
  async publishAcked(
    topic: string,
    data: Bytes,
    options: PublishAckedOptions = {},
  ): Promise<{ acknowledged: number; attempts: number }> {
    const { to, id = randomId(), maxAttempts, backoffMs } = options;
    const request = { message: { topic, data: bytes(data), to, id }, maxAttempts, backoffMs };
    const policy = { kind: "write", holdMs: Infinity } as const;
    const { acknowledged, attempts } = await this.caller.call(rpc.publishAcked, request, options, policy);
    return { acknowledged, attempts };
  }

  /**
   * Resolves once the subscription is established. The handler gets one message at a time. It acknowledges a message
   * by returning, and rejects it by throwing.
   */
  async subscribe(
    pattern: string,
    handler: (message: Message, context: HandlerContext) => unknown,
    options: SubscribeOptions = {},
  ): Promise<Service> {
    const { group, client, onGap } = options;
    const spec = {
      method: rpc.subscribe,
      request: () => ({ open: { pattern, group, client } }),
      isOpen: (response: SubscribeResponse) => response.opened,
    };
    const stream = await ResumingStream.open(this.caller, spec, options);
    let connections = 0;
    let closing = false;
    let handling: Promise<unknown> = Promise.resolve();
    const handle = async (received: TopicMessage) => {
      const { topic, data, id, traceparent, tracestate } = received;
      const message = { topic, data, id, ...(traceparent && { traceparent }), ...(tracestate && { tracestate }) };
      await handler(message, handlerContext(this.client, received));
    };
    return stream.serve(
      async ({ response, link }) => {
        if (response.opened && connections++ > 0) onGap?.(undefined);
        if (response.gap) onGap?.(response.gap.dropped || undefined);
        for (const message of response.messages) {
          if (closing || link.signal.aborted) return;
          const token = message.ackToken;
          handling = handle(message).then(
            () => {
              if (token !== 0n) link.send({ acks: [{ token }] });
            },
            (error: unknown) => {
              if (token === 0n) this.caller.onError(error);
              else link.send({ acks: [{ token, error: handlerFailure(error).error }] });
            },
          );
          await handling;
        }
      },
      (link) => {
        closing = true;
        // The handler itself may be the caller, and then `handling` is not yet its promise.
        void Promise.resolve()
          .then(() => handling)
          .then(() => link.end());
      },
    );
  }
}
