import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { ConditionFailedError, text, UnknownOutcomeError } from "../src/api.js";
import { accepting, connectTo } from "./fake-socket.js";

/** A node that gives these answers in order, and then repeats the last. A number is an error code. */
function scripted(t: TestContext, ...answers: (object | number)[]) {
  const calls: { method: string; message: Record<string, unknown> }[] = [];
  const node = accepting(({ id, method, message }, socket) => {
    if (method === undefined) return;
    const answer = answers[calls.length] ?? answers.at(-1);
    calls.push({ method: method.replace(/.*\//, ""), message: message as Record<string, unknown> });
    socket.reply(typeof answer === "number" ? { id, status: { code: answer } } : { id, message: answer, status: {} });
  });
  return { client: connectTo(t, [node]).client, calls };
}

test("a batch gets the values that the node left out, each by itself", async (t) => {
  const leftOut = { exists: true, value_left_out: true };
  const results = [{ exists: true, value: btoa("a") }, {}, leftOut, leftOut, leftOut];
  const { client } = scripted(t, { results }, { value: btoa("c") }, 5, 15);
  const got = await client.kv.batchGet(["a", "b", "c", "d", "e"]);
  assert.deepEqual(
    got.map((each) => (each.ok ? each.entry && text(each.entry.value) : each.error.code)),
    ["a", undefined, "c", undefined, "DATA_LOSS"],
  );
});

test("a batch is retried under one ID until each write is decided", async (t) => {
  const failed = { code: 9, state: { exists: true, version: "4" } };
  const { client, calls } = scripted(
    t,
    { outcomes: [{ version: "1" }, { code: 14 }, failed] },
    { outcomes: [{ code: 14 }, {}, { code: 14 }] },
  );
  const put = { op: "put", key: "a", value: "" } as const;
  const [first, second, third] = await client.kv.batchWrite([put, { op: "delete", key: "b" }, put]);
  assert.deepEqual(
    [first, second],
    [1n, 0n].map((version) => ({ ok: true, version })),
  );
  assert.deepEqual(third, { ok: false, error: new ConditionFailedError("", 4n) });
  assert.deepEqual(calls, [calls[0], calls[0]]);
  assert.deepEqual(calls[0]?.message.writes, [
    { key: btoa("a"), value: "" },
    { key: btoa("b") },
    { key: btoa("a"), value: "" },
  ]);
  await assert.rejects(client.kv.batchWrite([{ op: "put", key: "a" } as never]), /writes\[0\].value must be/);
});

test("a write that stays undecided says whether it may have been made", async (t) => {
  for (const code of [14, 4]) {
    const { client } = scripted(t, { outcomes: [{ version: "1" }, { code }] }, 7);
    const [first, second] = await client.kv.batchWrite(["a", "b"].map((key) => ({ op: "delete", key })));
    assert.ok(first?.ok && second && !second.ok);
    assert.equal(second.error instanceof UnknownOutcomeError, code === 4);
  }
});

test("deleting a prefix follows the tokens, and guards the empty prefix", async (t) => {
  const { client, calls } = scripted(t, { next_token: "a" }, { deleted: "2", next_token: "b" }, { deleted: "3" });
  await assert.rejects(client.kv.deletePrefix(""), /set allKeys/);
  assert.equal(await client.kv.deletePrefix("", { allKeys: true }), 5);
  assert.deepEqual(
    calls.map(({ message }) => message.token),
    [undefined, "a", "b"],
  );
  const halfway = scripted(t, { next_token: "a" }, { deleted: "2", next_token: "b" }, 7).client.kv.deletePrefix("p");
  await assert.rejects(halfway, { name: "UnknownOutcomeError", message: /2 keys were deleted/ });
});

test("an observer sees each change once, through failures", async (t) => {
  const holder = (token: string) => ({ holder: { token, value: btoa(`v${token}`) } });
  const { client, calls } = scripted(t, {}, {}, holder("1"), 14, 8, holder("1"), holder("2"), {}, 7);
  const seen: unknown[] = [];
  const loop = async () => {
    for await (const each of client.observe("leader")) seen.push(each && text(each.value));
  };
  await assert.rejects(loop(), { code: "PERMISSION_DENIED" });
  assert.deepEqual([seen, calls[5]?.message.known_token], [[undefined, "v1", "v2", undefined], "1"]);
  for await (const each of client.observe("leader", { signal: AbortSignal.abort() })) assert.fail(String(each?.token));
});

test("an update of a topic sends only the limits that are given", async (t) => {
  const { client, calls } = scripted(t, { max_age_ms: "5000" });
  assert.equal((await client.topic("t").update({ maxBytes: 0 })).maxAgeMs, 5000);
  const { max_messages, max_age_ms, max_bytes } = calls[0]?.message ?? {};
  assert.deepEqual([max_messages, max_age_ms, max_bytes], [undefined, undefined, "0"]);
});

test("an empty batch makes no call, and neither does one with an invalid part, which is named", async (t) => {
  const { client, calls } = scripted(t, 3);
  const { kv } = client;
  assert.deepEqual([await kv.batchGet([]), await kv.batchWrite([]), await kv.getMany([])], [[], [], []]);
  for (const key of ["", "k".repeat(4097)]) {
    await assert.rejects(kv.batchGet(["k".repeat(4096), key]), { code: "INVALID_ARGUMENT", message: /keys\[1\]/ });
    await assert.rejects(kv.getMany(["k", key]), /keys\[1\]/);
    await assert.rejects(kv.batchWrite(["k", key].map((key) => ({ op: "delete", key }))), /writes\[1\].key/);
  }
  const puts = [0, 1].map((more) => ({ op: "put", key: "k", value: new Uint8Array((1 << 20) + more) }) as const);
  await assert.rejects(kv.batchWrite(puts), /writes\[1\].value/);
  assert.deepEqual(calls, []);
});

test("a cancelled scan yields no further entry", async (t) => {
  const { client } = scripted(t, { entries: [{ key: btoa("a") }, { key: btoa("b") }] });
  const controller = new AbortController();
  const scan = client.kv.scan("", { signal: controller.signal });
  assert.equal((await scan.next()).done, false);
  controller.abort();
  await assert.rejects(scan.next(), { code: "CANCELLED" });
});
