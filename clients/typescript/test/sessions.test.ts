import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";

import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { status } from "@grpc/grpc-js";

import { text } from "../src/index.js";
import { until } from "./fake-socket.js";
import { failure, open, SessionNode, type Stream } from "./session-node.js";

const LONG = { timeoutMs: 60_000 };
const REVOKED = { code: status.PERMISSION_DENIED, details: "revoked" };
const known = (code: string) => ({ name: "TroupeError", code });
const unknown = (code: string) => ({ name: "UnknownOutcomeError", code });

async function start(t: TestContext) {
  const node = await SessionNode.start(t);
  return { node, kv: open(t, { endpoints: node.address }).kv };
}

/** Relays connections to the node, and lets 4 kB of its replies pass every 50 ms. */
async function slowLinkTo(t: TestContext, node: SessionNode) {
  const clients: Socket[] = [];
  const server = createServer((client) => {
    clients.push(client);
    const upstream = connect(Number(node.address.split(":")[1]), "127.0.0.1").on("error", () => client.destroy());
    const timer = setInterval(() => {
      const bytes = upstream.read(Math.min(4096, upstream.readableLength)) as Buffer | null;
      if (bytes) client.write(bytes);
    }, 50);
    client.on("error", () => upstream.destroy()).pipe(upstream);
    t.after(() => {
      clearInterval(timer);
      client.destroy();
      upstream.destroy();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const cut = () => {
    server.close();
    for (const client of clients) client.resetAndDestroy();
  };
  return { endpoints: `127.0.0.1:${(server.address() as AddressInfo).port}`, cut };
}

test("concurrent calls share a message, and each gets its own answer", async (t) => {
  const { node, kv } = await start(t);
  await kv.get("first");
  const keys = Array.from({ length: 50 }, (_, i) => `k${i}`);
  const entries = await Promise.all(keys.map((key) => kv.get(key)));
  assert.deepEqual(
    entries.map((entry) => entry && text(entry.value)),
    keys,
  );
  // The handshake comes first.
  assert.deepEqual(node.batches, [1, 1, 50]);
});

test("a message has no more calls than a draining node refuses one by one", async (t) => {
  const { node, kv } = await start(t);
  await kv.get("first");
  const before = node.batches.length;
  await Promise.all(Array.from({ length: 2500 }, () => kv.get("k", LONG)));
  assert.deepEqual(node.batches.slice(before), [1024, 1024, 452]);
});

test("sampled and large calls are unary", async (t) => {
  const { node, kv } = await start(t);
  const trace = (flags: string) => ({ traceparent: `00-${"1".repeat(32)}-${"a".repeat(16)}-${flags}` });
  await kv.get("sampled", trace("03"));
  await kv.get("not sampled", trace("02"));
  await kv.set("large", new Uint8Array(100_000));
  assert.deepEqual([node.unary, node.keys], [["Get", "Set"], ["not sampled"]]);
});

test("a read of several keys is unary", async (t) => {
  const { node, kv } = await start(t);
  await kv.getMany(["a", "b"]);
  assert.deepEqual([node.unary, node.batches], [["BatchGet"], []]);
});

test("writes beyond the window wait, can be given up with a known outcome, and let reads pass", async (t) => {
  const { node, kv } = await start(t);
  const writes = Array.from({ length: 1000 }, () => kv.set("held", "v", LONG));
  await until(() => node.held.length === writes.length);
  const controller = new AbortController();
  const cancelled = kv.set("cancelled", "v", { ...LONG, signal: controller.signal });
  const waiting = kv.set("waiting", "v", LONG);
  await assert.rejects(kv.set("expired", "v", { timeoutMs: 50 }), known("DEADLINE_EXCEEDED"));
  await kv.get("read");
  controller.abort();
  await assert.rejects(cancelled, known("CANCELLED"));
  node.release();
  await Promise.all([...writes, waiting]);
  assert.deepEqual(node.keys.slice(writes.length), ["read", "waiting"]);
});

test("a write that is given up after it was sent has an unknown outcome, and others go on", async (t) => {
  const { node, kv } = await start(t);
  const controller = new AbortController();
  const cancelled = kv.set("held", "v", { ...LONG, signal: controller.signal });
  const patient = kv.set("held", "v", LONG);
  await until(() => node.held.length === 2);
  controller.abort();
  await assert.rejects(cancelled, unknown("CANCELLED"));
  await assert.rejects(kv.set("held", "v", { timeoutMs: 100 }), unknown("DEADLINE_EXCEEDED"));
  node.release();
  assert.equal(await patient, 1n);
  await until(() => node.streams.every(({ cancelled }) => cancelled));
});

test("a write at a node that turns the stream away has a known outcome", async (t) => {
  const { node, kv } = await start(t);
  node.denial = REVOKED;
  await assert.rejects(kv.set("k", "v"), { ...known("PERMISSION_DENIED"), message: "revoked" });
});

const ENDINGS: Record<string, (stream: Stream) => void> = {
  "a denial": (stream) => stream.emit("error", REVOKED),
  // A node does this when it revokes a token. grpc-js may drop the message.
  "an empty message and a denial": (stream) => {
    stream.write(new Uint8Array());
    stream.emit("error", REVOKED);
  },
  // grpc-js makes this status itself, for example when it is short of memory.
  "a bare RESOURCE_EXHAUSTED": (stream) => stream.emit("error", { code: status.RESOURCE_EXHAUSTED }),
};
for (const [ending, end] of Object.entries(ENDINGS)) {
  for (const isFirst of [true, false]) {
    test(`${ending} leaves the outcome of a session's ${isFirst ? "first" : "later"} write unknown`, async (t) => {
      const { node, kv } = await start(t);
      if (!isFirst) await kv.get("k");
      const write = kv.set("held", "v");
      await until(() => node.held.length > 0);
      node.denial = REVOKED;
      node.streams.forEach(end);
      await assert.rejects(write, unknown("PERMISSION_DENIED"));
    });
  }
}

test("calls are unary behind a proxy that buffers streams, until a handshake is answered", async (t) => {
  const { node, kv } = await start(t);
  node.buffersStreams = true;
  // The first deadline ends before the handshake times out.
  await Promise.all([kv.set("hurried", "v", { timeoutMs: 1000 }), kv.set("patient", "v", LONG)]);
  await kv.get("later");
  assert.deepEqual(node.unary, ["Set", "Set", "Get"]);
  node.buffersStreams = false;
  await until(async () => (await kv.get("streamed"), node.keys.length > 0));
  assert.deepEqual(node.keys, ["streamed"]);
});

test("a blocked event loop does not fail a handshake", async (t) => {
  const { node, kv } = await start(t);
  node.onSession = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1500);
  await kv.get("k", LONG);
  assert.deepEqual([node.keys, node.unary], [["k"], []]);
});

test("a node that refuses the handshake gets no call on the stream", async (t) => {
  const [draining, other] = [await SessionNode.start(t, 1n), await SessionNode.start(t, 2n)];
  draining.handshakeResponse = failure(status.UNAVAILABLE, "this node is stopping");
  const { kv } = open(t, { endpoints: [draining.address, other.address], inOrder: true });
  assert.equal(await kv.set("k", "v"), 2n);
  assert.deepEqual([draining.keys, draining.unary], [[], []]);
});

test("new calls leave a session that has a slow call, which stays open there", async (t) => {
  const { node, kv } = await start(t);
  const slow = kv.get("held", LONG);
  await until(async () => (await kv.get("k"), node.streams.length > 1));
  node.release();
  assert.ok(await slow);
  assert.deepEqual(
    node.keys.filter((key) => key === "held"),
    ["held"],
  );
  await until(() => node.streams[0]?.cancelled === true);
});

for (const traffic of ["newer sessions", "a watch"]) {
  test(`slow calls stay on their session while answers arrive on ${traffic}`, async (t) => {
    const { node, kv } = await start(t);
    const watch = await kv.watch("k");
    watch[Symbol.asyncIterator]()
      .next()
      .catch(() => undefined);
    const paddedHeartbeat = new BinaryWriter().tag(999, WireType.LengthDelimited).string("x".repeat(10_000)).finish();
    const slow: Promise<unknown>[] = [];
    // Each round lasts until its calls count as slow, so those of the first see 2 s of traffic.
    for (let round = 1; round <= 4; round++) {
      slow.push(kv.get("held", LONG), kv.set("held", "v", LONG));
      await until(async () => {
        if (traffic === "a watch") node.watches[0]?.write(paddedHeartbeat);
        await kv.get(traffic === "a watch" ? "k" : "k".repeat(4000));
        return node.streams.length > round;
      });
    }
    assert.deepEqual([node.unary, node.held.length], [[], slow.length]);
    assert.ok(node.held.every(({ stream }) => !stream.cancelled));
    node.release();
    await Promise.all(slow);
  });
}

test("an idle session closes after 10 s, unlike one with a call, and the next call opens another", async (t) => {
  const [busy, idle] = [await start(t), await start(t)];
  const slow = busy.kv.get("held", LONG);
  await until(() => busy.node.held.length > 0);
  const startedAt = performance.now();
  await idle.kv.get("k");
  await until(() => idle.node.streams[0]?.cancelled === true);
  assert.ok(performance.now() - startedAt >= 10_000);
  await idle.kv.get("k");
  assert.deepEqual([idle.node.streams.length, idle.node.unary], [2, []]);
  assert.equal(busy.node.streams[0]?.cancelled, false);
  busy.node.release();
  await slow;
});

test("a connection that breaks with many streams causes no warning", async (t) => {
  const warn = t.mock.method(process, "emitWarning");
  const node = await SessionNode.start(t);
  const { endpoints, cut } = await slowLinkTo(t, node);
  const { kv } = open(t, { endpoints });
  await Promise.all(Array.from({ length: 20 }, () => kv.watch("k")));
  const write = kv.set("held", "v", { timeoutMs: 3000 });
  await until(() => node.held.length > 0);
  cut();
  await assert.rejects(write, unknown("UNAVAILABLE"));
  assert.equal(warn.mock.callCount(), 0);
});

test("on a slow link, calls do not wait behind a large answer", async (t) => {
  const node = await SessionNode.start(t);
  const { endpoints } = await slowLinkTo(t, node);
  const { kv } = open(t, { endpoints, ...LONG });
  const calls = [kv.get("held large"), kv.set("held small", "v")];
  await until(() => node.held.length === calls.length);
  node.held.shift()?.answer({ case: "get", value: { value: new Uint8Array(1 << 20) } });
  node.release();
  await Promise.all(calls);
  assert.deepEqual(node.unary.toSorted(), ["Get", "Set"]);
});
