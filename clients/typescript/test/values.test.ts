import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";

import { fromBinary } from "@bufbuild/protobuf";

import { newClient } from "../src/client.js";
import { SetRequestSchema } from "../src/gen/troupe/kv/v1/kv_pb.js";
import { fromJson, toJson } from "../src/json.js";
import { FakeNode } from "./fake-node.js";

const untyped = (value: unknown) => value as never;
const naming = (field: string) => (error: { code: string; message: string }) => {
  assert.deepEqual([error.code, error.message.split(" ")[0]], ["INVALID_ARGUMENT", field]);
  return true;
};

class Money {
  readonly #cents = 5;
  get cents() {
    return this.#cents;
  }
}

const cycle: unknown[] = [];
cycle.push(cycle);

const KEYS = ["a", "__proto__", "toJSON", "constructor", "", "7", "a b", "\ufeff"];
const GOOD = [
  ...[null, true, false, "", "1\t", '" 9007199254740993', "\\", "\ufeff€😀\0", "\ud83d", "$1"],
  ...[0, -0, 1.5, 5e-324, 2 ** 53 - 1, 2 ** 53, -(2 ** 63), 1e16, 1e20, 1e21, Number.MAX_VALUE],
  ...[0n, -1n, 2n ** 53n, 2n ** 64n - 1n, 2n ** 64n, 10n ** 20n, -(10n ** 40n)],
];
const BAD = [
  ...[NaN, Infinity, Symbol("s"), () => 1, new Set([1]), new Map(), new Date(NaN), /x/, new Error("e"), new Money()],
  ...[new Uint8Array(1), Promise.resolve(), Object("s") as object, { [Symbol("k")]: 1 }],
  Object.assign([1], { extra: 2 }),
];

function generator(seed: number) {
  const below = (n: number) => Math.floor(((seed = (seed * 48271) % 0x7fffffff) / 0x7fffffff) * n);
  const pick = <T>(items: T[]) => items[below(items.length)] as T;
  const value = (depth: number): unknown => {
    const items = () => Array.from({ length: below(4) }, () => value(depth - 1));
    return pick<() => unknown>([
      () => pick(GOOD),
      () => (below(2e9) - 1e9) * 10 ** (below(40) - 20),
      () => BigInt(below(2e9) - 1e9) ** BigInt(below(4)),
      ...(depth > 0 ? [items, items, () => Object.fromEntries(items().map((item) => [pick(KEYS), item]))] : []),
    ])();
  };
  return { value, pick };
}

test("a random state reads back with its types, or is refused with the field", () => {
  const { value, pick } = generator(48);
  for (let i = 0; i < 3000; i++) {
    const state = value(4);
    const json = toJson(state, "state", "state");
    assert.deepEqual(fromJson(json, "state"), state, json);
    assert.doesNotThrow(() => JSON.parse(json));
    for (const use of ["state", "message", "pool"] as const) {
      assert.throws(() => toJson({ tags: [0, 1, pick(BAD), state] }, "state", use), naming("state.tags[2]"));
    }
  }
});

test("outside a state, an object may convert itself, or have methods beside its fields", () => {
  class Point {
    x = 1;
    norm() {
      return this.x;
    }
  }
  class Secret {
    readonly #x = 1;
    reveal() {
      return this.#x;
    }
  }
  for (const use of ["message", "pool"] as const) {
    for (const value of [new Point(), new Date(0), new URL("https://a.test/"), Buffer.from("b")]) {
      assert.equal(toJson({ value }, "v", use), JSON.stringify({ value }));
      assert.throws(() => toJson({ value }, "state", "state"), naming("state.value"));
    }
    for (const value of [new Secret(), Object.assign(new Money(), { x: 1 })]) {
      assert.throws(() => toJson({ value }, "v", use), naming("v.value"));
    }
  }
});

test("outside a state, integers are plain digits, and a tab means nothing", () => {
  for (const use of ["message", "pool"] as const) assert.equal(toJson([1e16], "v", use), "[10000000000000000]");
  assert.equal(toJson([10n ** 20n]), "[100000000000000000000]");
  assert.deepEqual(fromJson("[1\t]"), [1]);
  assert.deepEqual(fromJson("[1\t,1.5\t]", "state"), [1n, 1.5]);
});

test("a message keeps its values, but the size of an integer decides its type", () => {
  const retyped = new Map<unknown, unknown>([
    [0n, 0],
    [-1n, -1],
    [10n ** 20n, 1e20],
    [2 ** 53, 2n ** 53n],
    [1e16, 10n ** 16n],
  ]);
  for (const value of GOOD) assert.deepEqual(fromJson(toJson([value])), [retyped.get(value) ?? value]);
  assert.equal(toJson({ n: 1n, absent: undefined, own: { toJSON: () => "x" } }), '{"n":1,"own":"x"}');
  assert.equal(toJson(runInNewContext("({ a: [1] })")), '{"a":[1]}');
  assert.deepEqual(fromJson("[100000000000000000000,20000000000000000001]"), [1e20, 20000000000000000001n]);
});

test("holes, cycles, deep states and what a pool would change are refused", () => {
  assert.throws(() => toJson({ a: Array<number>(1) }), naming("value.a[0]"));
  assert.throws(() => toJson({ "a-b": [undefined] }), naming('value["a-b"][0]'));
  assert.throws(() => toJson(cycle), naming("value[0]"));
  assert.throws(() => toJson({ own: { toJSON: () => "x" } }, "state", "state"), naming("state.own.toJSON"));
  for (const wei of [2n ** 64n, "\ud83d", { "\ud83d": 1 }]) {
    assert.throws(() => toJson({ wei }, "initial", "pool"), naming("initial.wei"));
  }
  const nested = (levels: number): unknown => JSON.parse("[".repeat(levels) + "]".repeat(levels));
  toJson(nested(512), "state", "state");
  assert.throws(() => toJson(nested(513), "state", "state"), /deeper than 512/);
  assert.throws(() => toJson(nested(100_000)), { code: "INVALID_ARGUMENT" });
});

test("only bytes and Unicode are accepted as keys, data and names", async () => {
  const node = new FakeNode();
  const client = newClient([node]);
  const { kv, pubsub } = client;
  for (const bad of [{ a: 1 }, 3, null, undefined, [256], Array(1), new Uint16Array([258]), "\ud83d"].map(untyped)) {
    await assert.rejects(kv.set("k", bad), naming("value"));
    await assert.rejects(kv.get(bad), naming("key"));
    await assert.rejects(kv.txn({ success: [{ op: "put", key: "k", value: bad }] }), naming("success[0].value"));
    await assert.rejects(pubsub.publish("t", bad), naming("data"));
    await assert.rejects(client.topic("t").append([{ data: bad }]), naming("messages[0].data"));
    await assert.rejects(client.workerPool("p").submit([bad]), naming("tasks[0]"));
    await assert.rejects(client.statePool("p").get(["a", bad]), naming("path[1]"));
  }
  await assert.rejects(client.actor("a:\ud83d").tell("m"), naming("actor"));
  await assert.rejects(client.actor("a:1").ask("m", { at: new Set() }), naming("argument.at"));
  await assert.rejects(client.statePool("p").get(untyped("players")), /array of keys/);
  await assert.rejects(client.statePool("p").update([untyped({ op: "put", path: [], value: 1 })]), /must be set/);
  await assert.rejects(kv.txn({ compare: [{ key: "k", relation: untyped(">="), version: 1n }] }), /relation/);
  assert.deepEqual(node.requests(SetRequestSchema), []);
});

test("views, buffers and arrays of bytes are sent as they are", async () => {
  const sent: number[][] = [];
  const node = new FakeNode((request) => {
    sent.push([...fromBinary(SetRequestSchema, request).value]);
    return new Uint8Array();
  });
  const whole = new Uint8Array([0, 1, 2, 3]);
  const values: unknown[] = [whole.subarray(1, 3), Buffer.from([1, 2]), whole.buffer.slice(1, 3), [1, 2]];
  for (const value of values) await newClient([node]).kv.set("k", untyped(value));
  assert.deepEqual(sent, Array(values.length).fill([1, 2]));
});
