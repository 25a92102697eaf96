import assert from "node:assert/strict";
import { test } from "node:test";

import { create, type MessageInitShape } from "@bufbuild/protobuf";

import { durableActor } from "../src/actor-type.js";
import { newClient } from "../src/client.js";
import { InvocationResultSchema, InvocationSchema } from "../src/gen/troupe/actor/v1/host_pb.js";
import { runInvocation } from "../src/invocation.js";
import { fromJson, toJson } from "../src/values.js";
import { FakeNode } from "./fake-node.js";

const type = durableActor({
  name: "t",
  schemaVersion: 2,
  state: () => ({ n: 0 }),
  migrate: (stored) => ({ n: stored as number }),
  methods: {
    add: (context, n: number) => (context.state.n += n),
    peek: (context) => ++context.state.n,
    fail(context) {
      context.state.n = 99;
      context.send("t:2", "add", 1);
      throw new Error("no");
    },
    clear: (context) => context.deleteState(),
    large: (_context, length: number) => "x".repeat(length),
  },
  readOnly: ["peek"],
});

async function run(invocation: MessageInitShape<typeof InvocationSchema>) {
  const host = { client: newClient([new FakeNode()]), signal: new AbortController().signal };
  const result = await runInvocation(type, {}, create(InvocationSchema, invocation), host);
  return create(InvocationResultSchema, result);
}

const add = { method: "add", json: "1" };

test("a failed turn, and a read-only one that writes, have no effects", async () => {
  const { turns } = await run({ turns: [add, { method: "fail" }, { method: "peek" }, { method: "toString" }, add] });
  assert.deepEqual(
    turns.map(({ code, stateJson, sends }) => [code, stateJson, sends.length]),
    [
      [0, '{"n":1}', 0],
      [13, "", 0],
      [9, "", 0],
      [12, "", 0],
      [0, '{"n":2}', 0],
    ],
  );
});

test("the turn after a deletion sees the initial state", async () => {
  const { turns } = await run({ stateJson: '{"n":5}', schemaVersion: 2, turns: [{ method: "clear" }, add] });
  assert.deepEqual([turns[0]?.deletesState, turns[1]?.replyJson], [true, "1"]);
});

test("an invocation stops after a failed inbox message, and after large results", async () => {
  assert.equal((await run({ turns: [{ method: "fail", messageId: "m" }, add] })).turns.length, 1);
  assert.equal((await run({ turns: [{ method: "large", json: "300000" }, add] })).turns.length, 1);
  assert.equal((await run({ turns: [{ method: "large", json: "2000000" }] })).turns[0]?.code, 11);
});

test("an older state is migrated, and a newer or broken one is not touched", async () => {
  assert.equal((await run({ stateJson: "7", schemaVersion: 1, turns: [add] })).turns[0]?.stateJson, '{"n":8}');
  assert.match((await run({ stateJson: "{}", schemaVersion: 3, turns: [add] })).stateError, /schema version 3/);
  assert.match((await run({ stateJson: "{", schemaVersion: 2, turns: [add] })).stateError, /not valid JSON/);
});

test("JSON keeps 64-bit integers exact", () => {
  const value = [2n ** 64n - 1n, -(2n ** 63n), 2 ** 53 - 1, 0.1234567890123456, 1e20, '" 9007199254740993'];
  assert.match(toJson(value), /^\[18446744073709551615,-9223372036854775808,/);
  assert.deepEqual(fromJson(toJson(value)), value);
  assert.throws(() => toJson({ n: NaN }), { code: "INVALID_ARGUMENT" });
});
