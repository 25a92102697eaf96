import assert from "node:assert/strict";
import { test } from "node:test";
import { promisify } from "node:util";

import * as grpc from "@grpc/grpc-js";

import { connect, type HandlerContext, virtualActor } from "../src/index.js";
import { accepting, connectTo, settle, throttleTimers } from "./fake-socket.js";

const trace = (digit: number) => `00-${String(digit).repeat(32)}-${"a".repeat(16)}-01`;

const STREAMS = /\/(Subscribe|Work|Host)$/;
const node = accepting(({ id, method }, socket) => {
  if (method === undefined) return;
  const message = { lease: "1", ttl_ms: "3000", acquired: true, entry: {} };
  socket.reply(STREAMS.test(method) ? { id, message: { opened: true } } : { id, message, status: {} });
});

test("gRPC calls and streams carry a well-formed traceparent as metadata", async (t) => {
  const seen: unknown[] = [];
  const server = new grpc.Server();
  const same = (bytes: Buffer) => bytes;
  const record = (call: grpc.ServerDuplexStream<Buffer, Buffer>) => {
    seen.push(call.metadata.get("traceparent")[0]);
    call.write(Buffer.alloc(0));
    call.end();
  };
  for (const path of ["/troupe.kv.v1.KvService/Set", "/troupe.kv.v1.WatchService/Watch"]) {
    server.register(path, record, same, same, "bidi");
  }
  const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  const client = connect({ endpoints: [`127.0.0.1:${port}`] });
  t.after(() => {
    client.close();
    server.forceShutdown();
  });
  for (const traceparent of [trace(1), undefined, `${trace(2)}\n`]) await client.kv.set("k", "v", { traceparent });
  await client.withTrace(trace(3)).kv.watch("k");
  assert.deepEqual(seen, [trace(1), undefined, undefined, trace(3)]);
});

test("a view's trace is the default of its calls, but not of lease renewals", async (t) => {
  const skip = throttleTimers(t);
  const { client, socket } = connectTo(t, [node]);
  const view = client.withTrace(trace(1));
  await view.kv.set("k", "v");
  await view.topic("t").fetch({ traceparent: trace(2) });
  await client.kv.get("k");
  await view.grantLease(3000);
  skip(1500);
  socket().reply({});
  await settle();
  assert.deepEqual(
    socket()
      .frames.slice(1)
      .map(({ traceparent }) => traceparent),
    [trace(1), trace(2), undefined, trace(1), undefined],
  );
  view.close();
  await assert.rejects(client.kv.get("k"), { code: "CANCELLED" });
});

test("each message of a batch keeps its own trace, and its place", async (t) => {
  const { client, socket } = connectTo(t, [node]);
  await Promise.all([
    client.withTrace(trace(1)).pubsub.publish("a", ""),
    client.pubsub.publish("b", ""),
    client.pubsub.publish("c", "", { traceparent: trace(2) }),
  ]);
  const batch = socket().frames[1];
  assert.equal(batch?.traceparent, undefined);
  assert.deepEqual(batch?.message, {
    messages: [{ topic: "a", traceparent: trace(1) }, { topic: "b" }, { topic: "c", traceparent: trace(2) }],
  });
});

test("handlers see the trace of their message, task or turn, and their calls inherit it", async (t) => {
  const { client, socket } = connectTo(t, [node]);
  const seen: unknown[] = [];
  const states: unknown[] = [];
  const handle = async (context: HandlerContext) => {
    seen.push(context.traceparent);
    states.push(context.tracestate);
    await context.client.kv.get("k");
    return undefined;
  };
  const view = client.withTrace(trace(9));
  await view.pubsub.subscribe("t", (message, context) => handle({ ...context, traceparent: message.traceparent }));
  await view.workerPool("p").work(handle);
  await view.host([virtualActor({ name: "a", state: () => 0, methods: { handle } })]);
  const turns = [{ method: "handle", traceparent: trace(3), tracestate: "a=3" }, { method: "handle" }];
  for (const [id, message] of [
    [1, { messages: [{ traceparent: trace(1), tracestate: "a=1" }] }],
    [1, { messages: [{}] }],
    [2, { tasks: [{ traceparent: trace(2), tracestate: "a=2" }] }],
    [3, { invocations: [{ actor: "a:1", turns }] }],
  ] as const) {
    socket().reply({ id, message });
    await settle();
  }
  const expected = [trace(1), undefined, trace(2), trace(3), undefined];
  assert.deepEqual(seen, expected);
  assert.deepEqual(states, ["a=1", undefined, "a=2", "a=3", undefined]);
  const gets = socket().frames.filter(({ method }) => method?.endsWith("/Get"));
  assert.deepEqual(
    gets.map(({ traceparent }) => traceparent),
    expected,
  );
});
