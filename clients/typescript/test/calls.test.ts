import assert from "node:assert/strict";
import { test } from "node:test";

import { fromBinary } from "@bufbuild/protobuf";

import { newClient } from "../src/client.js";
import { resultOf } from "../src/failover.js";
import {
  CallError_Delivery as Delivery,
  CallError_Reason as Reason,
  CallSchema,
} from "../src/gen/troupe/actor/v1/actor_pb.js";
import { SetRequestSchema } from "../src/gen/troupe/kv/v1/kv_pb.js";
import { PublishRequestSchema } from "../src/gen/troupe/messaging/v1/pubsub_pb.js";
import { RequestIds } from "../src/request-ids.js";
import { RpcError } from "../src/transport.js";
import { broken, callError, EMPTY, FakeNode } from "./fake-node.js";

const UNKNOWN = { name: "UnknownOutcomeError" };

test("a write is retried on another node with the same ID, and later calls stay there", async () => {
  const [first, second] = [new FakeNode(broken), new FakeNode()];
  const { kv } = newClient([first, second]);
  await kv.set("k", "v");
  assert.deepEqual(second.requests(SetRequestSchema), first.requests(SetRequestSchema));
  await kv.set("k", "v");
  assert.equal(first.requests(SetRequestSchema).length, 1);
  assert.equal(second.requests(SetRequestSchema)[1]?.requestId?.firstUnacked, 2n);
});

test("a refusal does not settle the outcome of an earlier attempt, but an answer does", async () => {
  const after = (error: RpcError) => newClient([new FakeNode(broken), new FakeNode(() => error)]).kv;
  const denied = new RpcError("PERMISSION_DENIED", "no");
  await assert.rejects(after(denied).set("k", "v"), UNKNOWN);
  await assert.rejects(after(denied).get("k"), { name: "TroupeError", code: "PERMISSION_DENIED" });
  await assert.rejects(after(new RpcError("NOT_FOUND", "no")).set("k", "v"), {
    name: "TroupeError",
    code: "NOT_FOUND",
  });
});

for (const [what, clock] of [
  ["a frozen page", performance],
  ["a sleeping device", Date],
] as const) {
  test(`${what} does not retry a write that the nodes have forgotten`, async (t) => {
    const [first, second] = [new FakeNode(broken), new FakeNode()];
    t.mock.method(second, "ready", () => {
      const later = clock.now() + 300_000;
      t.mock.method(clock, "now", () => later);
      return Promise.resolve();
    });
    await assert.rejects(newClient([first, second]).kv.set("k", "v"), UNKNOWN);
    assert.deepEqual(second.requests(SetRequestSchema), []);
  });
}

test("a write that reached no node has a known outcome", async () => {
  const node = new FakeNode();
  node.reachable = false;
  const { kv } = newClient([node], { timeoutMs: 50 });
  await assert.rejects(kv.set("k", "v"), { name: "TroupeError", code: "UNAVAILABLE" });
});

test("a cancelled call and a closed client send nothing", async () => {
  const node = new FakeNode();
  const client = newClient([node]);
  await assert.rejects(client.kv.set("k", "v", { signal: AbortSignal.abort() }), { code: "CANCELLED" });
  client.close();
  await assert.rejects(client.kv.set("k", "v"), { code: "CANCELLED" });
  assert.deepEqual(node.requests(SetRequestSchema), []);
});

test("a named actor is called again only if the message was not delivered", async () => {
  const spare = new FakeNode();
  await assert.rejects(
    newClient([new FakeNode(broken), spare])
      .actor("a")
      .tell("m"),
    UNKNOWN,
  );
  assert.equal(spare.requests(CallSchema).length, 0);
  const busy = new FakeNode(() => callError("RESOURCE_EXHAUSTED", Reason.OVERLOADED, Delivery.NOT_DELIVERED));
  await newClient([busy, spare]).actor("a").tell("m");
  assert.equal(spare.requests(CallSchema).length, 1);
});

test("the retry of a call to a virtual actor is marked, and its refusal ends the call", async () => {
  const refusing = new FakeNode(() => callError("UNKNOWN", Reason.CONNECTION_LOST, Delivery.MAYBE_DELIVERED));
  await assert.rejects(
    newClient([new FakeNode(broken), refusing])
      .actor("a:1")
      .ask("m"),
    UNKNOWN,
  );
  assert.deepEqual(
    refusing.requests(CallSchema).map(({ retry }) => retry),
    [true],
  );
});

test("a handler's error is not retried, whatever its code", async () => {
  const node = new FakeNode(() => callError("UNAVAILABLE", Reason.APPLICATION, Delivery.DELIVERED));
  await assert.rejects(newClient([node]).actor("a:1").ask("m"), { name: "TroupeError", reason: "APPLICATION" });
  assert.equal(node.requests(CallSchema).length, 1);
});

test("a write that stays pending does not push later IDs out of the window", async () => {
  const ids = new RequestIds();
  const seen = new Set<string>();
  await ids.use(60_000, async () => {
    for (let i = 0; i < 2000; i++) {
      const { client, sequence, firstUnacked } = resultOf(await ids.use(1000, (value) => Promise.resolve({ value })));
      assert.ok(sequence - firstUnacked < 1024n);
      seen.add(`${client.join()}/${sequence.toString()}`);
    }
    return { value: undefined };
  });
  assert.equal(seen.size, 2000);
});

test("publishing batches in order, and an invalid message fails alone", async () => {
  const published: string[][] = [];
  const node = new FakeNode((request) => {
    const topics = fromBinary(PublishRequestSchema, request).messages.map(({ topic }) => topic);
    if (topics.includes("*")) return new RpcError("INVALID_ARGUMENT", "bad topic");
    published.push(topics);
    return EMPTY;
  });
  const { pubsub } = newClient([node]);
  const results = await Promise.allSettled(["a", "b", "c", "*", "d"].map((topic) => pubsub.publish(topic, "")));
  assert.deepEqual(published, [["a", "b"], ["c"], ["d"]]);
  assert.deepEqual(
    results.map(({ status }) => status === "fulfilled"),
    [true, true, true, false, true],
  );
});

test("the queue of the publisher is bounded", async () => {
  const { pubsub } = newClient([new FakeNode()]);
  const data = new Uint8Array(1 << 20);
  const accepted = Array.from({ length: 32 }, () => pubsub.publish("t", data));
  await assert.rejects(pubsub.publish("t", data), { code: "RESOURCE_EXHAUSTED" });
  await Promise.all(accepted);
});

test("only a status detail says that a write was not applied", async () => {
  const text = "this node is stopping; nothing was done";
  const publish = (error: RpcError) => newClient([new FakeNode(() => error), new FakeNode()]).pubsub.publish("t", "");
  await assert.rejects(publish(new RpcError("UNAVAILABLE", text)), UNKNOWN);
  for (const code of ["UNAVAILABLE", "DEADLINE_EXCEEDED"] as const) {
    await publish(new RpcError(code, "no", new Map([["troupe.kv.v1.NotApplied", EMPTY]])));
  }
});

test("an ask waits a minute for a slow handler, and is not retried once nodes have forgotten it", async (t) => {
  const [first, second] = [new FakeNode(), new FakeNode()];
  let limit = 0;
  t.mock.method(first, "unary", (...sent: unknown[]) => {
    limit = (sent[2] as { timeoutMs: number }).timeoutMs;
    const later = performance.now() + 90_000;
    t.mock.method(performance, "now", () => later);
    return Promise.reject(broken());
  });
  await assert.rejects(newClient([first, second]).actor("a:1").ask("m", 1, { timeoutMs: 3_600_000 }), UNKNOWN);
  assert.ok(limit > 30_000 && limit <= 60_000);
  assert.deepEqual(second.requests(CallSchema), []);
});

test("only an ask with an idempotency key is repeated after a minute", async (t) => {
  let now = Date.now();
  t.mock.method(Date, "now", () => now);
  let attempts = 0;
  const node = new FakeNode(() => {
    now += 61_000;
    return ++attempts === 3 ? EMPTY : callError("DEADLINE_EXCEEDED", Reason.TIMEOUT, Delivery.MAYBE_DELIVERED);
  });
  const actor = newClient([node]).actor("a:1");
  await assert.rejects(actor.ask("m", 1, { timeoutMs: 300_000 }), UNKNOWN);
  assert.equal(attempts, 1);
  await actor.ask("m", 1, { timeoutMs: 300_000, idempotencyKey: "k" });
});
