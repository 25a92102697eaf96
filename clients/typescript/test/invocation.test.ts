import assert from "node:assert/strict";
import { mock, test } from "node:test";

import { create, fromBinary, type MessageInitShape } from "@bufbuild/protobuf";

import type { DurableContext } from "../src/actor-context.js";
import { durableActor } from "../src/actor-type.js";
import { Caller } from "../src/caller.js";
import { newClient, settingsOf } from "../src/client.js";
import { RetryLaterError, TroupeError } from "../src/errors.js";
import { HostRequestSchema, InvocationSchema } from "../src/gen/troupe/actor/v1/host_pb.js";
import { Instance } from "../src/instance.js";
import { Run } from "../src/invocation.js";
import { fromJson, toJson } from "../src/json.js";
import { encodeResults } from "../src/result-batch.js";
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

const logged: unknown[] = [];

// However slow the machine is, an invocation does not run out of time.
mock.method(performance, "now", () => 0);

async function run(invocation: MessageInitShape<typeof InvocationSchema>, of = type) {
  const host = {
    caller: new Caller([new FakeNode()], settingsOf({})),
    clientFor: () => newClient([new FakeNode()]),
    log: (_: string, error: unknown) => logged.push(error),
    awaitPassivation: () => Promise.resolve(),
  };
  const turns = new Run(of, new Instance(), create(InvocationSchema, invocation), host);
  const result = await turns.run(() => assert.fail("a result was sent early"));
  return fromBinary(HostRequestSchema, encodeResults([result])).results[0] ?? assert.fail();
}

/** Runs one turn of an actor that has only this method. */
async function turnOf<State>(state: () => State, m: (context: DurableContext<State>) => unknown, stateJson = "") {
  const result = await run({ stateJson, turns: [{ method: "m" }] }, durableActor({ name: "t", state, methods: { m } }));
  return result.turns[0] ?? assert.fail(result.stateError);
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

test("numbers keep their types from turn to turn", async () => {
  const state = () => ({ n: 0n, x: 1e16 });
  const grow = (context: DurableContext<ReturnType<typeof state>>) => [
    (context.state.n += 1n),
    (context.state.x *= 1.5),
  ];
  const { stateJson } = await turnOf(state, grow);
  assert.deepEqual(fromJson((await turnOf(state, grow, stateJson)).stateJson, "state"), { n: 2n, x: 2.25e16 });
});

test("a state that would not read back fails the turn, but can be replaced", async () => {
  const tags = new Set(["a"]);
  const state = (): object => ({});
  assert.match((await turnOf(state, (context) => void (context.state = { tags }))).error, /^state.tags .*Set/);
  assert.match(
    (
      await turnOf(
        () => ({ tags }),
        () => 1,
      )
    ).error,
    /^state.tags .*Set/,
  );
  assert.match((await turnOf(state, () => ({ tags }))).error, /^reply.tags .*Set/);
  const deep = "[".repeat(600) + "]".repeat(600);
  const deepen = (context: DurableContext<object>) => void (context.state = JSON.parse(deep) as object);
  assert.match((await turnOf(state, deepen)).error, /deeper than 512/);
  assert.equal((await turnOf(state, (context) => context.deleteState(), deep)).deletesState, true);
});

test("a random initial state is deleted too", async () => {
  const state = () => ({ id: crypto.randomUUID() });
  const { deletesState, stateJson } = await turnOf(state, (context) => context.deleteState(), '{"id":"old"}');
  assert.deepEqual([deletesState, stateJson], [true, ""]);
});

test("whatever a handler throws fails its turn and is logged, except a wish to retry later", async () => {
  const throwing = (thrown: unknown) =>
    turnOf(Object, () => {
      throw thrown;
    });
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const odd = [Object.assign(new Error(), { message: 5 }), new TroupeError("OK" as never, "\ud83d")];
  for (const thrown of [undefined, "", Symbol("s"), Object.create(null) as object, proxy, ...odd]) {
    logged.length = 0;
    const { code, error } = await throwing(thrown);
    assert.deepEqual([code, error === "", logged.length, logged[0] === thrown], [13, false, 1, true]);
  }
  for (const [delayMs, expected] of [
    [0, 1],
    [1500.5, 1501],
    [Infinity, 3_600_000],
  ] as const) {
    const { code, retryAfterMs } = await throwing(new RetryLaterError(delayMs));
    assert.deepEqual([code, retryAfterMs, logged.length], [14, expected, 1]);
  }
});

test("a stored state that is nested too deeply can be read, but not extended", async () => {
  const deep = "[".repeat(600) + "]".repeat(600);
  const state = (): unknown[] => [];
  assert.equal((await turnOf(state, (context) => context.state.length, deep)).replyJson, "1");
  assert.match((await turnOf(state, (context) => context.state.push(1), deep)).error, /deeper than 512/);
});
