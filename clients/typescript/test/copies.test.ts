// Copies of a client, as in restored snapshots of a process, share their request IDs.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import type { BatchWriteResult } from "../src/batches.js";
import type { ClientFrame } from "../src/websocket-frames.js";
import { accepting, connectTo, until } from "./fake-socket.js";

interface Request {
  request_id: { client: string; sequence: string; nonce: string };
  writes?: { key: string }[];
  token?: string;
  retry?: boolean;
}

const detail = (type: string, fields = {}) => ({ "@type": `type.googleapis.com/troupe.${type}`, ...fields });
const ok = (message: object = {}) => ({ message, status: {} });
const callError = (reason: string, delivery: string) => ({
  status: { code: 6, details: [detail("actor.v1.CallError", { reason, delivery })] },
});
const IN_USE = { status: { code: 6, details: [detail("kv.v1.NotApplied")] } };
const LOST = { status: { code: 2 } };
const UNKNOWN = { name: "UnknownOutcomeError", code: "UNKNOWN", reason: undefined, message: /a copy of this client/ };

/** A node that gives each method's answers in order, and then repeats the last. */
function scripted(t: TestContext, script: Record<string, object[]>) {
  const frames: ClientFrame[] = [];
  const logged: string[] = [];
  const requests = (name: string) =>
    frames.filter(({ method }) => method?.endsWith(`/${name}`)).map(({ message }) => message as unknown as Request);
  const node = accepting((frame, socket) => {
    const name = frame.method?.split("/").at(-1);
    if (name === undefined) return;
    const answers = script[name] ?? [ok({ lease: "1", ttl_ms: 600_000 })];
    socket.reply({ id: frame.id, ...(answers[requests(name).length] ?? answers.at(-1)) });
    frames.push(frame);
  });
  /** For each request, the position of the first one that had the same client ID. */
  const clients = (name: string) =>
    requests(name)
      .map(({ request_id }) => request_id.client)
      .map((client, _i, all) => all.indexOf(client));
  return { client: connectTo(t, [node], { log: (line) => logged.push(line) }).client, requests, clients, logged };
}

test("copies whose generators have the same state draw different numbers", async (t) => {
  t.mock.method(crypto, "getRandomValues", (array: Uint32Array) => array.fill(7));
  t.mock.method(Date, "now", () => 1);
  const drawn = [];
  for (const [copy, firstDrawAt] of [1000, 1000, 1000.000001].entries()) {
    const module = (await import(`../src/random.js?copy=${copy}`)) as typeof import("../src/random.js");
    let time = firstDrawAt;
    const clock = t.mock.method(performance, "now", () => time);
    const first = module.randomUint64();
    time = 2000;
    drawn.push([first, module.randomUint64(), module.randomIdBytes().join()]);
    clock.mock.restore();
  }
  assert.deepEqual(drawn[0], drawn[1]);
  assert.equal(new Set(drawn.slice(1).flat()).size, 6);
});

test("each write has its own nonce of 64 bits, which its retries keep", async (t) => {
  const { client, requests } = scripted(t, { Increment: [LOST, ok()] });
  for (let i = 0; i < 100; i++) await client.kv.increment("k");
  const nonces = requests("Increment").map(({ request_id }) => BigInt(request_id.nonce));
  assert.deepEqual(requests("Increment")[0], requests("Increment")[1]);
  assert.deepEqual([new Set(nonces).size, nonces.reduce((a, b) => a | b)], [100, 2n ** 64n - 1n]);
});

test("writes whose IDs are in use are sent again under one new client ID", async (t) => {
  const { client, requests, clients } = scripted(t, { Set: [IN_USE, IN_USE, IN_USE, ok({ version: "4" })] });
  assert.deepEqual(await Promise.all(["a", "b", "c"].map((key) => client.kv.set(key, "v"))), [4n, 4n, 4n]);
  assert.deepEqual(clients("Set"), [0, 0, 0, 3, 3, 3]);
  assert.equal(new Set(requests("Set").map(({ request_id }) => request_id.nonce)).size, 6);
});

test("every kind of write is sent again when its ID is in use", async (t) => {
  const refused = [callError("REQUEST_ID_IN_USE", "NOT_DELIVERED"), ok()];
  const Grant = [IN_USE, ok({ lease: "1", ttl_ms: 600_000 })];
  const script = { Txn: [IN_USE, ok()], Grant, Ask: refused, Append: refused, DeleteStatePool: refused };
  const { client, requests, clients } = scripted(t, script);
  await client.kv.txn({ success: [{ op: "delete", key: "k" }] });
  await client.grantLease(600_000);
  await client.actor("counter:1").ask("add");
  await client.topic("t").append([{ data: "m" }]);
  await client.statePool("p").delete();
  for (const name of Object.keys(script)) assert.deepEqual(clients(name), [0, 1], name);
  assert.equal(requests("Ask")[1]?.retry, undefined);
});

test("a write that may have been applied is not sent again when its ID is in use", async (t) => {
  const Ask = [callError("REQUEST_ID_IN_USE", "MAYBE_DELIVERED"), callError("DUPLICATE", "NOT_DELIVERED")];
  const { client, clients } = scripted(t, { Increment: [LOST, IN_USE, ok()], Ask });
  await assert.rejects(client.kv.increment("k"), UNKNOWN);
  await client.kv.increment("k");
  await assert.rejects(client.actor("counter:1").ask("add"), UNKNOWN);
  await assert.rejects(client.actor("counter:1").ask("add"), { name: "TroupeError", reason: "DUPLICATE" });
  assert.deepEqual(clients("Increment"), [0, 0, 2]);
  assert.deepEqual(clients("Ask"), [0, 1]);
});

test("a write under new IDs keeps its deadline", async (t) => {
  const { client } = scripted(t, { Set: [IN_USE] });
  await assert.rejects(client.kv.set("k", "v", { timeoutMs: 200 }), { code: "DEADLINE_EXCEEDED" });
});

const outcomes = (...codes: number[]) => ok({ outcomes: codes.map((code) => ({ code })) });
const show = (result: BatchWriteResult) => (result.ok ? "ok" : result.error.name);

for (const [what, answers, results, keys, ids] of [
  ["only the refused writes are sent again", [outcomes(0, 6), outcomes(0)], "ok ok", "ab b", [0, 1]],
  ["a write that a shard has put off moves too", [outcomes(14, 6), outcomes(0, 0)], "ok ok", "ab ab", [0, 1]],
  ["a write in doubt keeps it", [outcomes(4, 6), outcomes(0, 6), outcomes(0)], "ok ok", "ab ab b", [0, 0, 2]],
  ["a write in doubt is given up", [outcomes(4, 6), outcomes(6, 6), outcomes(0)], "? ok", "ab ab b", [0, 0, 2]],
  ["a lost attempt leaves the outcome unknown", [LOST, outcomes(0, 6)], "ok ?", "ab ab", [0, 0]],
  ["a refusal of the whole call is repeated", [IN_USE, outcomes(0, 0)], "ok ok", "ab ab", [0, 1]],
] as const) {
  test(`when the ID of a batch is in use, ${what}`, async (t) => {
    const { client, requests, clients } = scripted(t, { BatchWrite: [...answers] });
    const got = await client.kv.batchWrite(["a", "b"].map((key) => ({ op: "delete", key })));
    assert.equal(got.map(show).join(" "), results.replace("?", "UnknownOutcomeError"));
    const sent = requests("BatchWrite");
    assert.equal(sent.map(({ writes = [] }) => writes.map(({ key }) => atob(key)).join("")).join(" "), keys);
    assert.deepEqual(clients("BatchWrite"), ids);
    await client.kv.delete("k");
    assert.notEqual(requests("Delete")[0]?.request_id.client, sent[0]?.request_id.client);
  });
}

const place = (token: number, fields = {}) => ok({ entry: { key: "aw==", token }, holder: { token: 1 }, ...fields });

test("a lock is requested under a new ID, and a waiter keeps its place under one", async (t) => {
  const kept = [place(7, { joined_earlier: true }), place(7, { joined_earlier: true, acquired: true })];
  const { client, requests, clients } = scripted(t, { Acquire: [IN_USE, place(7), LOST, IN_USE, ...kept] });
  const lock = await client.lock("job", { lease: await client.grantLease(600_000) });
  assert.deepEqual([lock.token, clients("Acquire"), requests("Release")], [7n, [0, 1, 1, 1, 4, 4], []]);
});

test("a waiter that fails under a new ID releases the place which that ID has taken", async (t) => {
  const { client, requests } = scripted(t, { Acquire: [place(7), IN_USE, { status: { code: 13 } }, place(9)] });
  await assert.rejects(client.lock("job", { lease: await client.grantLease(600_000) }), { code: "INTERNAL" });
  await until(() => requests("Release").length > 0);
  assert.equal(requests("Release")[0]?.token, "9");
});

test("a request that may have joined a lock's queue under an ID in use says so, and releases nothing", async (t) => {
  const Acquire = [LOST, IN_USE, { status: { code: 13 } }, IN_USE];
  const { client, requests, clients, logged } = scripted(t, { Acquire });
  const lease = await client.grantLease(600_000);
  await assert.rejects(client.lock("a", { lease }), { ...UNKNOWN, message: /until it is revoked/ });
  await assert.rejects(client.lock("b", { lease }), { code: "INTERNAL" });
  await until(() => logged.some((line) => line.includes("until it is revoked")));
  assert.deepEqual([clients("Acquire"), requests("Release")], [[0, 0, 2, 2], []]);
});

test("a lock that may have joined under an ID in use has an unknown outcome", async (t) => {
  const { client, requests } = scripted(t, { Acquire: [LOST, IN_USE] });
  await assert.rejects(client.lock("job"), UNKNOWN);
  assert.equal(requests("Acquire").length, 2);
});
