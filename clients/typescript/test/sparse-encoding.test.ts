import assert from "node:assert/strict";
import { test } from "node:test";

import { create, fromBinary, type MessageInitShape } from "@bufbuild/protobuf";

import { InvocationResult_TurnSchema as schema } from "../src/gen/troupe/actor/v1/host_pb.js";
import { Run_Entry_Kind } from "../src/gen/troupe/actor/v1/virtual_pb.js";
import { encodeSparse } from "../src/sparse-encoding.js";

test("a turn decodes as it was given, including the zeros whose presence counts", () => {
  const make = { entry: 300, kind: Run_Entry_Kind.CHILD, argumentHash: 2n ** 64n - 1n, untilMs: -1n, replaces: 0 };
  const turn: MessageInitShape<typeof schema> = {
    code: 9,
    publicError: "",
    errorType: undefined,
    booking: new Uint8Array([1, 2]),
    passivate: true,
    sends: [{ actor: "é:1", json: "x".repeat(100_000), timeoutMs: 5n }, {}],
    reminders: [{ schedule: { case: "atMs", value: 0n } }],
    commands: [
      { command: { case: "make", value: make } },
      { command: { case: "fail", value: { error: { code: 1 }, unhandled: [0, 200] } } },
    ],
  };
  assert.deepEqual(fromBinary(schema, encodeSparse(schema, turn)), create(schema, turn));
});

test("an invalid value is named, and leaves nothing behind", () => {
  assert.throws(() => encodeSparse(schema, { code: 1, sends: [{ actor: "\ud800" }] }), /sends\[0\].actor has half/);
  assert.deepEqual(encodeSparse(schema, {}), new Uint8Array());
});
