import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { fromBinary } from "@bufbuild/protobuf";

import type { CallOptions } from "../src/caller.js";
import { newClient } from "../src/client.js";
import { AppendRequestSchema, AppendResponseSchema } from "../src/gen/troupe/messaging/v1/durable_topics_pb.js";
import { onAbort } from "../src/time.js";
import { RpcError, type Transport } from "../src/transport.js";
import { type Bytes, text } from "../src/values.js";
import { encode } from "../src/wire.js";
import { FakeNode } from "./fake-node.js";
import { until } from "./fake-socket.js";

const REJECTIONS = ["INVALID_ARGUMENT", "OUT_OF_RANGE"] as const;
const UNSENT = { name: "TroupeError", code: "CANCELLED" };
const UNKNOWN = { name: "UnknownOutcomeError", code: "CANCELLED" };

/** The clock stands still. The node numbers messages from 100, and holds a request with the message "held". */
function start(t: TestContext) {
  t.mock.method(performance, "now", () => 0);
  const requests: (CallOptions & { data: string[]; answer: () => void })[] = [];
  const node: Transport = new FakeNode();
  node.unary = (method, request, options) =>
    new Promise((resolve, reject) => {
      onAbort(options.signal, () => reject(new RpcError("CANCELLED", "cancelled")));
      if (method.name !== "Append") return;
      const data = fromBinary(AppendRequestSchema, request).messages.map((each) => text(each.data));
      const answer = () => resolve(encode(AppendResponseSchema, { sequence: 100n }));
      requests.push({ ...options, data, answer });
      const code = REJECTIONS.find((each) => data.includes(each));
      if (code) reject(new RpcError(code, "scripted"));
      else if (!data.includes("held")) answer();
    });
  const client = newClient([node]);
  t.after(() => client.close());
  const append = (data: Bytes, options?: CallOptions) => client.topic("t").append([{ data }], options);
  return { client, requests, append, sizes: () => requests.map(({ data }) => data.length) };
}

test("a shared append request is limited in messages and bytes", async (t) => {
  const { append, sizes } = start(t);
  const sequences = await Promise.all(Array.from({ length: 103 }, () => append("m")));
  await Promise.all(Array.from({ length: 3 }, () => append(new Uint8Array(100_000))));
  assert.deepEqual(sequences.slice(98), [198n, 199n, 100n, 101n, 102n]);
  assert.deepEqual(sizes(), [100, 3, 2, 1]);
});

test("an invalid append fails alone, whether the node or the SDK rejects it", async (t) => {
  const { client, append } = start(t);
  for (const code of REJECTIONS) await Promise.all([append("m"), assert.rejects(append(code), { code })]);
  const unencodable = () => client.topic("t").append([{ subject: "\ud800", data: "" }]);
  await Promise.all([append("m"), assert.rejects(unencodable(), /messages\[0\].subject/)]);
});

test("cancelling an append affects only its caller", async (t) => {
  const { append, requests } = start(t);
  const [early, late] = [new AbortController(), new AbortController()];
  const [unsent, sent, kept] = [append("unsent", early), append("held", late), append("kept")];
  early.abort();
  await assert.rejects(unsent, UNSENT);
  await until(() => requests.length > 0);
  late.abort();
  await assert.rejects(sent, UNKNOWN);
  requests[0]?.answer();
  assert.deepEqual([await kept, requests[0]?.data], [101n, ["held", "kept"]]);
});

test("a slow append request holds up no other, and ends with its last caller", async (t) => {
  const { append, requests } = start(t);
  const controller = new AbortController();
  const held = [append("held", controller), append("m", controller)];
  await until(() => requests.length > 0);
  assert.deepEqual(await Promise.all([append("a"), append("b")]), [100n, 101n]);
  controller.abort();
  await Promise.all(held.map((each) => assert.rejects(each, UNKNOWN)));
  assert.ok(requests[0]?.signal?.aborted);
});

test("appends share a request only if their deadlines are alike, and none outlasts its own", async (t) => {
  const { append, requests } = start(t);
  await Promise.all([10_000, 9990, 500, Infinity, 70_000].map((timeoutMs) => append("m", { timeoutMs })));
  assert.equal(requests.map(({ timeoutMs }) => timeoutMs).join(), "9990,500,60000");
});

test("a sampled append shares no request", async (t) => {
  const { client, requests } = start(t);
  const parent = (flags: string) => `00-${"1".repeat(32)}-${"2".repeat(16)}-${flags}`;
  const topics = ["01", "00", "00"].map((flags) => client.withTrace(parent(flags)).topic("t"));
  await Promise.all(topics.map((topic) => topic.append([{ data: "m" }])));
  const parents = requests.map(({ traceparent }) => traceparent);
  assert.deepEqual(parents, [parent("01"), undefined]);
});

test("closing tells which appends may have taken effect", async (t) => {
  const { client, append, requests } = start(t);
  const sent = append("held");
  await until(() => requests.length > 0);
  const unsent = append("m");
  client.close();
  await Promise.all([assert.rejects(sent, UNKNOWN), assert.rejects(unsent, UNSENT)]);
});
