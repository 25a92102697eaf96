// What a user's tests build in place of the SDK's objects, with just the members that release 0.3 requires. Never edit
// a mock to make it compile (docs/internals/releasing.md).
import type * as troupe from "@troupe/client";

// The classes have private members, so they cannot be mocked without a type assertion.
declare const client: troupe.Client;
declare const signal: AbortSignal;
declare const bytes: Uint8Array;

export interface State {
  count: number;
}

export const handlerContext: troupe.HandlerContext = { traceparent: undefined, client };
export const task: troupe.Task = { traceparent: undefined, client, data: bytes, id: "1", attempt: 1, signal };
export const lock: troupe.Lock = { key: bytes, token: 1n, signal, async release(_options?: troupe.CallOptions) {} };
export const service: troupe.Service = { closed: Promise.resolve(), async close(_options?: { timeoutMs?: number }) {} };
export const stateWatch: troupe.StateWatch = {
  async *[Symbol.asyncIterator]() {
    yield { version: 1n, value: {} };
  },
  close() {},
};

export const entry: troupe.Entry = { key: bytes, value: bytes, version: 1n, ttlMs: 0, lease: 0n };
export const put: troupe.WatchEvent = { type: "PUT", key: bytes, value: bytes, version: 1n, lease: 0n, initial: true };
export const message: troupe.Message = { topic: "t", data: bytes, id: "" };
export const taskResult: troupe.TaskResult = { ok: true, data: bytes };
export const txnResult: troupe.TxnResult = {
  succeeded: true,
  results: [{ exists: true, value: bytes, version: 1n, deleted: 0 }],
};
export const fetched: troupe.Fetched = {
  messages: [{ sequence: 1n, timeMs: 0, subject: "", data: bytes }],
  next: 2n,
  skipped: 0n,
};

export const actorMembers = {
  traceparent: undefined,
  client,
  actor: "counter:1",
  state: { count: 0 },
  sender: "",
  messageId: "1",
  timeMs: 0,
  signal,
};
export const durableMembers = {
  ...actorMembers,
  version: 1n,
  missedTicks: 0n,
  send(_actor: string, _method: string, _argument?: unknown) {},
  remind(_name: string, _schedule: troupe.Schedule, _method: string, _argument?: unknown) {},
  cancelReminder(_name: string) {},
  deleteState() {},
};
export const topicMembers = { maxMessages: 1n, first: 1n, last: 1n, consumers: [{ name: "c", next: 1n }] };

// Release 0.4 added required members to these types. The assertions are the remedy in CHANGELOG.md.
// The old types cannot return, because programs of 0.4 rely on the new ones.
export const actorContext = actorMembers as troupe.ActorContext<State>;
export const durableContext = durableMembers as troupe.DurableContext<State>;
export const topicInfo = topicMembers as troupe.TopicInfo;
