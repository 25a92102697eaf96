import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { DoNotRetryError, type Flow, TroupeError, UnknownOutcomeError, workflow } from "../src/index.js";
import { WorkflowCancelledError } from "../src/index.js";
import { startInProcess } from "../src/testing/index.js";
import { type Body, DAY, effects, host, shop, start, typesOf } from "./workflow-fixture.js";

test("a run with a signal and a sleep of days keeps its history, and is deleted after 30 days", async (t) => {
  const body: Body = async (flow) => {
    await flow.call(shop, "act", "a");
    const value = await flow.signal("go", { timeoutMs: DAY });
    await flow.sleep(3 * DAY);
    return [value, flow.timeMs, flow.id];
  };
  const { kit, run, status } = await start(t, body, { n: 1 });
  assert.deepEqual((await status()).waitingFor, [{ kind: "signal", name: "go", untilMs: DAY }]);
  await assert.rejects(run.result({ timeoutMs: 20 }), { code: "DEADLINE_EXCEEDED" });
  const result = run.result();
  await run.signal("go", 7);
  await kit.advance(3 * DAY);
  assert.deepEqual(await result, [7, 3 * DAY, "1"]);
  assert.deepEqual(await status(), {
    status: "completed",
    input: { n: 1 },
    startedMs: 0,
    endedMs: 3 * DAY,
    log: [
      { kind: "call", name: "shop.act", doneMs: 0, result: "a" },
      { kind: "signal", name: "go", untilMs: DAY, doneMs: 0, result: 7 },
      { kind: "sleep", name: "", untilMs: 3 * DAY, doneMs: 3 * DAY },
    ],
    waitingFor: [],
    result: [7, 3 * DAY, "1"],
    error: undefined,
    progress: undefined,
    lastError: "",
  });
  assert.deepEqual(effects, ["a"]);
  assert.equal(await kit.state("shop:w:1/0.0.0"), undefined);
  await kit.advance(30 * DAY - 1);
  await run.result();
  await kit.advance(1);
  await assert.rejects(run.result(), { code: "NOT_FOUND" });
});

test("steps, inputs and results are typed", async (t) => {
  const typed = workflow({
    name: "typed",
    async run(flow, size: number) {
      // @ts-expect-error The step takes a number.
      if (size < 0) await flow.call(shop, "text", "1");
      // @ts-expect-error There is no such step.
      if (size < 0) await flow.call(shop, "missing");
      return (await flow.call(shop, "text", size)).toUpperCase();
    },
  });
  const kit = await startInProcess([shop, typed], { log: () => undefined });
  t.after(() => kit.close());
  const run = kit.client.workflow(typed, "1");
  await run.start(2);
  // @ts-expect-error The input is a number.
  await assert.rejects(run.start("2"), { code: "ALREADY_EXISTS" });
  assert.equal((await run.result()).concat("!"), "XX!");
});

test("early signals are kept in order, a wait times out, and signals of no run expire", async (t) => {
  const { kit, run, status } = await host(t, async (flow) => {
    const next = () => flow.signal("s", { timeoutMs: 40 * DAY });
    return [await next(), await next(), (await next()) === undefined];
  });
  for (const value of [1, false]) await run.signal("s", value);
  await assert.rejects(run.signal("s", null), { code: "INVALID_ARGUMENT" });
  await kit.client.workflow("w", "never").signal("s");
  assert.equal((await status()).status, "pending");
  await run.start();
  await kit.advance(40 * DAY);
  assert.deepEqual(await run.result(), [1, false, true]);
  await assert.rejects(kit.client.workflow("w", "never").status(), { code: "NOT_FOUND" });
});

test("a signal that came in time wins, although a worker returns only after the timeout", async (t) => {
  const body: Body = (flow) => flow.signal("s", { timeoutMs: 1000 });
  const { kit, run } = await start(t, body);
  await kit.deploy([]);
  await run.signal("s", "in time");
  await kit.advance(DAY);
  await kit.deploy(typesOf(body));
  assert.equal(await run.result(), "in time");
});

test("after an outage of the workers, the signals that came in time count, and a late one does not", async (t) => {
  const auction: Body = async (flow) => {
    const bids = [];
    for (let bid; (bid = await flow.signal("bid", { timeoutMs: 1000 - flow.timeMs }));) bids.push(bid);
    return bids;
  };
  const { kit, run } = await start(t, auction);
  await kit.deploy([]);
  for (const bid of [1, 2, 3, 4]) await kit.advance(300).then(() => run.signal("bid", bid));
  await kit.deploy(typesOf(auction));
  assert.deepEqual(await run.result(), [1, 2, 3]);
});

test("a restart keeps the signal of a wait that nothing has awaited", async (t) => {
  const { kit, run } = await start(t, async (flow, input) => {
    const stop = flow.signal("stop");
    if (input === "again") return stop;
    await flow.sleep(1000);
    return flow.restart("again");
  });
  await run.signal("stop", "now");
  await kit.advance(1000);
  assert.equal(await run.result(), "now");
});

test("a restart empties the log, keeps signals, drops old outcomes, and remembers the first input", async (t) => {
  const body: Body = async (flow, input) => {
    if (input === "again") return [flow.timeMs, await flow.call(shop, "slow", 5000), await flow.signal("s")];
    flow.call(shop, "slow", 2000).detach();
    await flow.sleep(1000);
    return flow.restart("again");
  };
  const { kit, run, status } = await start(t, body, { a: 1, b: [2] });
  await run.signal("s", "kept");
  await kit.advance(5000);
  assert.deepEqual(await run.result(), [1000, 5000, "kept"]);
  assert.equal((await status()).log.length, 2);
  await run.start({ b: [2], a: 1 });
  await assert.rejects(run.start("again"), { code: "ALREADY_EXISTS" });
});

test("concurrent branches replay alike, in whatever order their steps finish", async (t) => {
  const { kit, run } = await start(t, (flow) =>
    Promise.all([3000, 1000, 2000].map(async (ms) => flow.call(shop, "act", `${await flow.call(shop, "slow", ms)}`))),
  );
  await kit.advance(3000);
  assert.deepEqual(await run.result(), ["3000", "1000", "2000"]);
  assert.equal(effects.length, 3);
});

test("the function cannot change the stored input or results", async (t) => {
  const body: Body = async (flow, input) => {
    const lists = [input as number[], await flow.call(shop, "list")];
    for (const list of lists) list.push(2);
    await flow.call(shop, "act", "a");
    return lists;
  };
  const { run } = await start(t, body, [0]);
  assert.equal(JSON.stringify(await run.result()), "[[0,2],[1,2]]");
});

test("a failed step can be compensated, and finally runs only when the function ends", async (t) => {
  const { run, status } = await start(t, async (flow) => {
    try {
      await flow.call(shop, "act", "charge");
      await flow.call(shop, "refuse");
    } finally {
      await flow.call(shop, "act", "refund");
    }
  });
  await assert.rejects(run.result(), { code: "NOT_FOUND", message: "refused" });
  assert.equal((await status()).status, "failed");
  assert.deepEqual(effects, ["charge", "refund"]);
});

const bugs: [string, Body, RegExp][] = [
  ["an exception", () => Promise.reject(new TypeError("bug")), /bug/],
  ["a group of errors", () => Promise.reject(new AggregateError([new DoNotRetryError("bug")])), /bug/],
  ["an unknown outcome", () => Promise.reject(new UnknownOutcomeError(new TroupeError("UNKNOWN", "lost"))), /lost/],
  ["a foreign await", () => setImmediate(), /awaits something that is not a handle/],
  ["an invalid duration", (flow) => flow.sleep(NaN), /duration of a sleep/],
  ["an argument that is no JSON", (flow) => flow.call("shop", "act", NaN), /argument of the step "shop.act"/],
  ["a result that is no JSON", () => Promise.resolve(new Set()), /result has the type Set/],
];

for (const [name, bug, message] of bugs) {
  test(`after ${name}, in the first turn or a later one, a run waits for a fix`, async (t) => {
    const withEnd = (end: Body) => async (flow: Flow, input: unknown) => {
      await flow.signal("early");
      if (input === "later") await flow.call(shop, "act", "a");
      return end(flow, input);
    };
    const { kit } = await host(t, withEnd(bug));
    const runs = ["first", "later"].map((input) => ({ input, run: kit.client.workflow("w", input) }));
    for (const { input, run } of runs) await run.signal("early").then(() => run.start(input));
    await kit.advance(600_000);
    for (const { run } of runs) assert.match((await run.status()).lastError, message);
    await kit.deploy(typesOf(withEnd(() => Promise.resolve("fixed"))));
    await kit.advance(60_000);
    for (const { run } of runs) assert.deepEqual([await run.result(), (await run.status()).lastError], ["fixed", ""]);
    assert.deepEqual(effects, ["a"]);
  });
}

test("changed code suspends a run and loses nothing, unless flow.changed guards the change", async (t) => {
  const { kit, run, status } = await start(t, (flow) => flow.signal("s"));
  await kit.deploy(typesOf((flow) => flow.call(shop, "act", "new").catch(() => "caught")));
  await run.signal("s", "value");
  assert.match((await status()).lastError, /entry 0 is the signal "s", but .* the step "shop.act"/);
  await kit.deploy(typesOf(() => Promise.resolve()));
  assert.match((await status()).lastError, /the signal "s", but the code ends/);
  await kit.deploy(typesOf((flow) => (flow.changed("x") ? flow.call(shop, "act", "new") : flow.signal("s"))));
  assert.equal(await run.result(), "value");
  const fresh = kit.client.workflow("w", "2");
  await fresh.start();
  assert.equal(await fresh.result(), "new");
});

test("a run that has taken the older code at a marker takes it wherever that marker recurs", async (t) => {
  const { kit, run } = await start(t, (flow) => flow.signal("s"));
  await kit.deploy(typesOf(async (flow) => [flow.changed("x"), await flow.signal("s"), flow.changed("x")]));
  await run.signal("s", 1);
  assert.deepEqual(await run.result(), [false, 1, false]);
});

test("a cancellation ends all waits, once, and a function that lets it pass is cancelled", async (t) => {
  const { kit, run, status } = await start(t, async (flow) => {
    try {
      await Promise.all([flow.sleep(DAY), flow.signal("s")]);
    } finally {
      await flow.sleep(1000);
      await flow.call(shop, "act", "refund");
    }
  });
  await run.cancel();
  await run.cancel();
  await kit.advance(1000);
  await assert.rejects(run.result(), { code: "CANCELLED" });
  assert.equal((await status()).status, "cancelled");
  assert.deepEqual(effects, ["refund"]);
});

test("a step in flight ends before the cancellation, which stops the next calls", async (t) => {
  const { kit, run } = await start(t, async (flow) => {
    const first = await flow.call(shop, "slow", 1000);
    try {
      return await Promise.all(["a", "b"].map((tag) => flow.call(shop, "act", tag)));
    } catch (error) {
      return [first, error instanceof WorkflowCancelledError, await flow.call(shop, "act", "refund")];
    }
  });
  await run.cancel();
  await kit.advance(1000);
  assert.deepEqual(await run.result(), [1000, true, "refund"]);
  assert.deepEqual(effects, ["refund"]);
});

test("a result or signal that would overfill the history is refused, and there is space to compensate", async (t) => {
  const { run, status } = await start(t, async (flow) => {
    try {
      for (;;) await flow.call(shop, "text", 200_000);
    } finally {
      await flow.call(shop, "act", await flow.signal<string>("s"));
    }
  });
  assert.equal((await status()).log.length, 5);
  const refusal = { code: "OUT_OF_RANGE", message: /the signal "s" does not fit/ };
  await assert.rejects(run.signal("s", "x".repeat(200_000)), refusal);
  await run.signal("s", "refund");
  await assert.rejects(run.result(), { code: "OUT_OF_RANGE", message: /result of the step "shop.text"/ });
  assert.deepEqual(effects, ["refund"]);
});

test("an overlong argument, input or result gets an error that names it", async (t) => {
  const large = "x".repeat(800_000);
  const { kit, run, status } = await start(t, (flow) => flow.call(shop, "length", large).catch(() => large));
  await assert.rejects(run.result(), { code: "OUT_OF_RANGE", message: /the result of w:1/ });
  assert.match((await status()).log[0]?.error?.message ?? "", /argument of the step "shop.length" has 800002 bytes/);
  assert.deepEqual(await kit.sent(), []);
  await assert.rejects(kit.client.workflow("w", "2").start(large), { code: "OUT_OF_RANGE", message: /the input/ });
});

test("a step's result that no turn can carry gets an error that names the step", async (t) => {
  const { run } = await start(t, (flow) => flow.call(shop, "text", 1_100_000));
  await assert.rejects(run.result(), { code: "OUT_OF_RANGE", message: /result of the step "shop.text" has 1100002/ });
});

test("the entry after the 2,000th fails, and the function may restart", async (t) => {
  const { run } = await start(t, async (flow, input) => {
    if (input !== null) return input;
    for (let i = 0; i < 2000; i++) flow.changed("x");
    try {
      return await flow.call(shop, "act", "a");
    } catch (error) {
      return flow.restart(String(error));
    }
  });
  assert.match(String(await run.result()), /the step "shop.act" would exceed the history's limit of 2000/);
});

test("a full log leaves 100 entries to compensate, and never fails a change", async (t) => {
  const { run, status } = await start(t, async (flow) => {
    const fill = () => {
      for (let count = 0; ; count++) {
        try {
          void flow.sleep(DAY);
        } catch {
          return count;
        }
      }
    };
    return [fill(), flow.changed("a"), await flow.call(shop, "act", "refund"), fill(), flow.changed("b"), fill()];
  });
  assert.deepEqual(await run.result(), [2000, true, "refund", 98, true, 0]);
  assert.equal((await status()).log.length, 2100);
});

test("steps beyond one turn's count or bytes are sent later, even if the function has returned", async (t) => {
  const { kit, run } = await start(t, async (flow) => {
    const large = [0, 1, 2, 3].map(() => flow.call(shop, "length", "x".repeat(300_000)));
    const lengths = await Promise.all(large);
    for (let i = 0; i < 450; i++) flow.call(shop, "act", `${i}`).detach();
    return lengths;
  });
  assert.deepEqual(await run.result(), [300_000, 300_000, 300_000, 300_000]);
  await kit.settle();
  assert.deepEqual([effects.length, new Set(effects).size], [450, 450]);
  assert.deepEqual(await kit.deadLetters("w:1"), []);
});

test("the step of a run with a long ID has a hash in its own", async (t) => {
  const { kit } = await host(t, (flow) => flow.call(shop, "act", "a"));
  const id = "é".repeat(128);
  await kit.client.workflow("w", id).start();
  const hash = createHash("sha256").update(`w:${id}`).digest("hex").slice(0, 32);
  assert.equal((await kit.sent())[0]?.to, `shop:${hash}/0.0.0`);
  assert.equal(await kit.client.workflow("w", id).result(), "a");
});

test("a malformed signal is refused, and does not hold up the run", async (t) => {
  const { kit, run } = await start(t, (flow) => flow.signal("s"));
  await assert.rejects(kit.client.actor("w:1").tell("signal", "s"), { code: "INVALID_ARGUMENT" });
  await run.signal("s", 1);
  assert.equal(await run.result(), 1);
});
