import assert from "node:assert/strict";
import { test } from "node:test";

import { newClient } from "../src/client.js";
import { WatchRequestSchema, WatchResponseSchema } from "../src/gen/troupe/kv/v1/coordination_pb.js";
import { SubscribeRequestSchema, SubscribeResponseSchema } from "../src/gen/troupe/messaging/v1/pubsub_pb.js";
import { RpcError } from "../src/transport.js";
import { broken, FakeNode } from "./fake-node.js";

test("a watch resumes on another node from its last cursor, and throws a final error", async () => {
  const first = new FakeNode().streams(
    WatchResponseSchema,
    { cursor: "a", events: [{ version: 1n }] },
    broken(),
    broken(),
  );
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
  const subscription = await newClient([node], { onError: (error) => errors.push(error) }).pubsub.subscribe(
    "#",
    ({ topic }) => {
      seen.push(topic);
      if (topic === "bad") throw new Error("no");
    },
    { onGap: (dropped) => seen.push(dropped) },
  );
  await assert.rejects(subscription.closed, { code: "UNAUTHENTICATED" });
  assert.deepEqual(seen, [3n, "good", undefined, "bad"]);
  assert.equal(errors.length, 1);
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
