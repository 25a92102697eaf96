import assert from "node:assert/strict";
import { test } from "node:test";

import { newClient } from "../src/client.js";
import { WatchRequestSchema, WatchResponseSchema } from "../src/gen/troupe/kv/v1/coordination_pb.js";
import { SubscribeRequestSchema, SubscribeResponseSchema } from "../src/gen/troupe/messaging/v1/pubsub_pb.js";
import { RpcError } from "../src/transport.js";
import { broken, FakeNode } from "./fake-node.js";
import { accepting, connectTo, settle, until } from "./fake-socket.js";

test("a watch resumes on another node from its last cursor, and throws a final error", async () => {
  const first = new FakeNode().streams(WatchResponseSchema, { cursor: "a", events: [{ version: 1n }] }, broken());
  const compacted = new RpcError("OUT_OF_RANGE", "too old");
  const second = new FakeNode().streams(WatchResponseSchema, { cursor: "b", events: [{ version: 2n }] }, compacted);
  const watch = await newClient([first, second]).kv.watch("k");
  const versions: bigint[] = [];
  await assert.rejects(
    async () => {
      for await (const { version } of watch) versions.push(version);
    },
    { code: "OUT_OF_RANGE" },
  );
  assert.deepEqual(versions, [1n, 2n]);
  assert.equal(second.requests(WatchRequestSchema)[0]?.cursor, "a");
});

test("a subscription acknowledges, rejects, and reports gaps and its end", async () => {
  const node = new FakeNode().streams(
    SubscribeResponseSchema,
    { opened: true },
    { gap: { dropped: 3n }, messages: [{ topic: "good", ackToken: 1n }] },
    broken(),
    {},
    { opened: true },
    { messages: [{ topic: "bad", ackToken: 2n }] },
    new RpcError("UNAUTHENTICATED", "revoked"),
  );
  const seen: unknown[] = [];
  const errors: unknown[] = [];
  const logged: string[] = [];
  const options = { onError: (error: unknown) => errors.push(error), log: (message: string) => logged.push(message) };
  const subscription = await newClient([node], options).pubsub.subscribe(
    "#",
    ({ topic }) => {
      seen.push(topic);
      if (topic === "bad") throw new Error("no");
    },
    { onGap: (dropped) => seen.push(dropped) },
  );
  await assert.rejects(subscription.closed, { code: "UNAUTHENTICATED" });
  assert.deepEqual(seen, [3n, "good", undefined, "bad"]);
  assert.deepEqual([errors.length, logged.length], [1, 1]);
  assert.deepEqual(
    node.requests(SubscribeRequestSchema).map(({ open, acks }) => open?.pattern ?? [acks[0]?.token, acks[0]?.error]),
    ["#", [1n, ""], "#", [2n, "no"]],
  );
});

test("closing gives up on a handler that never returns", async () => {
  const node = new FakeNode().streams(SubscribeResponseSchema, { opened: true, messages: [{ topic: "t" }] });
  const subscription = await newClient([node]).pubsub.subscribe("#", () => new Promise(() => undefined));
  await subscription.close({ timeoutMs: 20 });
  await assert.doesNotReject(subscription.closed);
});

test("a quiet watch has a current cursor", async (t) => {
  const node = accepting(({ id, method }, socket) => method && socket.reply({ id, message: { cursor: "a" } }));
  const { client, socket } = connectTo(t, [node]);
  const watch = await client.kv.watch("k");
  assert.equal(watch.cursor, "a");
  void watch[Symbol.asyncIterator]().next();
  socket().reply({ id: 1, message: { cursor: "b" } });
  await until(() => watch.cursor === "b");
});

test("draining unsubscribes at once, and hands over all that was received", async (t) => {
  const messages = (...topics: string[]) => ({ messages: topics.map((topic) => ({ topic })) });
  const node = accepting(({ id, method, end }, socket) => {
    if (method) socket.reply({ id, message: { opened: true, ...messages("a", "b") } });
    if (end) socket.reply({ id, message: messages("c"), status: {} });
  });
  const { client, socket } = connectTo(t, [node]);
  const seen: string[] = [];
  const subscription = await client.pubsub.subscribe("#", async ({ topic }) => {
    await until(() => socket().frames.some(({ end }) => end));
    seen.push(topic);
  });
  await settle();
  await subscription.drain();
  assert.deepEqual(seen, ["a", "b", "c"]);
});

test("a consumer follows a rewind, and commits only what it has handled", async (t) => {
  let cursor = "2";
  const node = accepting(({ id, method, message }, socket) => {
    const { next, if_cursor } = (message ?? {}) as { next?: string; if_cursor?: string };
    if (next && (if_cursor ?? cursor) === cursor) cursor = next;
    const messages = ["1", "2", "3"].filter((sequence) => sequence >= cursor).map((sequence) => ({ sequence }));
    if (method) socket.reply({ id, message: { cursor, messages, next: "4" }, status: {} });
  });
  const seen: bigint[] = [];
  for await (const { sequence } of connectTo(t, [node]).client.topic("t").consume("c")) {
    if (seen.push(sequence) === 1) cursor = "1";
    if (seen.length === 4) break;
  }
  assert.deepEqual([seen, cursor], [[2n, 3n, 1n, 2n], "2"]);
});

test("draining handles no message that it cannot acknowledge", async (t) => {
  const messages = [{ topic: "a", ack_token: "1" }, { topic: "b", ack_token: "2" }, { topic: "c" }];
  const node = accepting(({ id, method, end }, socket) => {
    if (method) socket.reply({ id, message: { opened: true, messages } });
    if (end) socket.reply({ id, status: {} });
  });
  const { client, socket } = connectTo(t, [node]);
  const seen: string[] = [];
  let draining = false;
  const subscription = await client.pubsub.subscribe("#", async ({ topic }) => {
    seen.push(topic);
    await until(() => draining);
  });
  await until(() => seen.length > 0);
  draining = true;
  await subscription.drain();
  const acks = socket().frames.flatMap(({ message }) => (message as { acks?: object[] } | undefined)?.acks ?? []);
  assert.deepEqual([seen, acks], [["a", "c"], [{ token: "1" }]]);
});

test("an abandoned task counts against the worker's size until it returns", async (t) => {
  const node = accepting(({ id, method }, socket) => {
    if (method) socket.reply({ id, message: { opened: true, tasks: [{ token: "1" }] } });
  });
  const logged: string[] = [];
  const { client, socket } = connectTo(t, [node], { log: (message) => logged.push(message) });
  const running: ((result: string) => void)[] = [];
  await client.workerPool("p").work(() => new Promise<string>((finish) => running.push(finish)));
  socket().reply({ id: 1, status: { code: 14 } });
  await until(() => logged.length === 2);
  await settle();
  assert.equal(running.length, 1);
  running[0]?.("");
  await until(() => running.length === 2);
});

test("a rewind to the start of the batch in hand replays it", async (t) => {
  let [cursor, rewinds] = ["1", "0"];
  const node = accepting(({ id, method, message }, socket) => {
    const { next, if_rewinds } = (message ?? {}) as { next?: string; if_rewinds?: string };
    if (next && (if_rewinds ?? rewinds) === rewinds) cursor = next;
    const page = { messages: [{ sequence: cursor }], next: String(Number(cursor) + 1), rewinds };
    if (method) socket.reply({ id, message: { cursor, ...page }, status: {} });
  });
  const seen: bigint[] = [];
  for await (const { sequence } of connectTo(t, [node]).client.topic("t").consume("c")) {
    if (seen.push(sequence) === 1) rewinds = "1";
    if (seen.length === 3) break;
  }
  assert.deepEqual(seen, [1n, 1n, 2n]);
});

test("a consumer logs a gap unless it has onGap", async (t) => {
  const page = { cursor: "1", skipped: "4", messages: [{ sequence: "5" }], next: "6" };
  const node = accepting(({ id, method }, socket) => {
    if (method) socket.reply({ id, message: page, status: {} });
  });
  const reports: unknown[] = [];
  const topic = connectTo(t, [node], { log: (line) => reports.push(line) }).client.topic("t");
  await topic.consume("c").next();
  await topic.consume("c", { onGap: (skipped) => reports.push(skipped) }).next();
  assert.deepEqual(reports, ["the consumer c of t has missed 4 messages, which retention has deleted", 4n]);
});

for (const { claim, rival, refused, expected } of [
  { claim: "has a cursor before its first message", expected: [5n, "5", 0] },
  { claim: "leaves the cursor of a rival", rival: "2", expected: [2n, "2", 0] },
  { claim: "reads even if its cursor is refused", refused: true, expected: [5n, undefined, 1] },
]) {
  test(`a new consumer ${claim}`, async (t) => {
    let cursor: string | undefined;
    const node = accepting(({ id, method, message }, socket) => {
      if (method?.endsWith("CommitCursor")) {
        if (refused) {
          socket.reply({ id, status: { code: 11 } });
          return;
        }
        const { next = "5", if_cursor } = message as { next?: string; if_cursor?: string };
        if (if_cursor === undefined || if_cursor === (cursor ?? "0")) cursor = next;
      }
      if (!method) return;
      socket.reply({ id, message: { cursor: cursor ?? "0", messages: [{ sequence: cursor ?? "5" }] }, status: {} });
      cursor ??= rival;
    });
    const logged: string[] = [];
    const { client } = connectTo(t, [node], { log: (line) => logged.push(line) });
    const { value } = await client.topic("t").consume("c").next();
    assert.deepEqual([value?.sequence, cursor, logged.length], expected);
  });
}
