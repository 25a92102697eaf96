import type { InvocationResult_Turn } from "../gen/troupe/actor/v1/host_pb.js";
import { fromJson } from "../json.js";
import type { Transport } from "../transport.js";

export interface SentMessage {
  kind: "send" | "request" | "tell";
  from: string;
  to: string;
  method: string;
  argument: unknown;
}

/** What differs between the kit's two levels. */
export interface Backend {
  readonly transport: Transport;
  readonly endpoint?: string;
  readonly nowMs: number;
  readonly sent: readonly SentMessage[];
  /** The actors that have something to do now. */
  busyActors(): Promise<string[]>;
  /** Describes the inboxes that wait for a method or an actor type, as of the last `busyActors`. */
  unhandled(): string[];
  /** Lets time pass until `untilMs`, or until something is due before that. */
  step(untilMs: number): Promise<void>;
  stop(): Promise<void>;
}

export function sentBy(from: string, { sends, tells }: InvocationResult_Turn): SentMessage[] {
  return [...sends, ...tells].map(({ actor, method, json, replyMethod }, i) => {
    const kind = i >= sends.length ? "tell" : replyMethod ? "request" : "send";
    return { kind, from, to: actor, method, argument: fromJson(json) };
  });
}
