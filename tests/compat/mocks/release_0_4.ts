// Complete mocks of the types that release 0.4 added or extended, without type assertions. Never edit a mock to make it
// compile (docs/internals/releasing.md).
import * as troupe from "@troupe/client";
import type { DeadLetter, ReminderInfo, SentMessage } from "@troupe/client/testing";
import { actorMembers, durableMembers, type State, topicMembers } from "./release_0_3.js";

declare const client: troupe.Client;
declare const signal: AbortSignal;
declare const bytes: Uint8Array;
declare function cannedReply<Reply>(): Promise<Reply>;

export const hookContext: troupe.HookContext<State> = {
  traceparent: undefined,
  client,
  actor: "counter:1",
  id: "1",
  state: { count: 0 },
  signal,
};

const addedMembers = {
  id: "1",
  ask: <Reply>(_actor: string, _method: string, ..._rest: unknown[]) => cannedReply<Reply>(),
  tell(_actor: string, _method: string, _argument?: unknown) {},
  passivate() {},
};
export const actorContext: troupe.ActorContext<State> = { ...actorMembers, ...addedMembers };
export const durableContext: troupe.DurableContext<State> = {
  ...durableMembers,
  ...addedMembers,
  request(_actor: string, _method: string, _argument: unknown, _options: troupe.RequestOptions<unknown>) {},
  remind(_name: string, _schedule: troupe.Schedule, _method: string | { name: string }, _argument?: unknown) {},
};

// Handlers rely on the added members being required.
async function forward(context: troupe.DurableContext<State>, to: string): Promise<number> {
  context.tell(to, "greet", context.id.toUpperCase());
  context.request(to, "get", null, { replyTo: "got" });
  context.passivate();
  return context.ask<number>(to, "get");
}
export type Calls = Pick<troupe.DurableContext<State>, "ask" | "tell" | "request">;

export const counter = troupe.durableActor({
  name: "counter",
  state: (): State => ({ count: 0 }),
  methods: { forward, relay: (context, to: string) => forward(context, to) },
  onActivate: (context) => context.id,
});

// A test passes its mocks to the handlers of a definition.
export function callHandlers(
  virtual: troupe.ActorDefinition<State, troupe.ActorContext<State>, "get">,
  durable: troupe.DurableDefinition<State, "get">,
  argument: never,
): void {
  virtual.methods.get(actorContext, argument);
  durable.methods.get(durableContext, argument);
  durable.onActivate?.(hookContext);
  durable.onPassivate?.(hookContext);
}

export const counterRef: troupe.TypedActorRef<troupe.ApiOf<typeof counter>> = {
  name: "counter:1",
  ask: (_method: string, ..._rest: unknown[]) => cannedReply(),
  async tell(_method: string, ..._rest: unknown[]) {},
};
export const subscription: troupe.Subscription = {
  closed: Promise.resolve(),
  async close(_options?: { timeoutMs?: number }) {},
  async drain(_options?: { timeoutMs?: number }) {},
};
export const pubsub: Pick<troupe.PubSub, "subscribe"> = { subscribe: async () => subscription };

export const topicInfo: troupe.TopicInfo = { ...topicMembers, maxAgeMs: 0, maxBytes: 0n };
export const lockHolder: troupe.LockHolder = { key: bytes, token: 1n, value: bytes };
export const outcome: troupe.Outcome<number, null> = { context: null, reply: 1 };
export const batchGetResult: troupe.BatchGetResult = { ok: true, entry: undefined };
export const batchWriteResult: troupe.BatchWriteResult = { ok: true, version: 1n };
export const sent: SentMessage = { kind: "send", from: "counter:1", to: "counter:2", method: "get", argument: null };
export const reminder: ReminderInfo = { name: "r", method: "get", dueMs: 0 };
export const deadLetter: DeadLetter = { method: "get", argument: null, sender: "", reminder: "", error: "" };
