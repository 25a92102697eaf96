// Functions that wait for several things at once.
import assert from "node:assert/strict";
import { test } from "node:test";

import { TroupeError, WorkflowCancelledError } from "../src/index.js";
import { type Body, DAY, effects, shop, start, typesOf } from "./workflow-fixture.js";

test("Promise.race gives the winner, and does not wait for the loser", async (t) => {
  const { run } = await start(t, (flow) =>
    Promise.race([flow.sleep(20_000).then(() => "expired"), flow.signal("verdict")]),
  );
  await run.signal("verdict", "guilty");
  assert.equal(await run.result(), "guilty");
});

test("a replay gives a race the same winner, although both members have finished by then", async (t) => {
  const { kit, run } = await start(t, async (flow) => {
    const winner = await Promise.race([flow.call(shop, "slow", 2000), flow.call(shop, "slow", 1000)]);
    await flow.sleep(5000);
    return winner;
  });
  await kit.advance(6000);
  assert.equal(await run.result(), 1000);
});

test("a branch continues while another one waits", async (t) => {
  const { run } = await start(t, async (flow) => {
    const mail = async () => [await flow.call(shop, "act", "draft"), await flow.call(shop, "act", "invite")];
    void flow.signal("stop").then(() => flow.call(shop, "act", "stopped"));
    return Promise.all([flow.signal("reply"), mail()]);
  });
  assert.deepEqual(effects, ["draft", "invite"]);
  await run.signal("reply", "yes");
  assert.deepEqual(await run.result(), ["yes", ["draft", "invite"]]);
});

test("the error of a branch that is awaited only later is no unhandled rejection", async (t) => {
  const { kit, run } = await start(t, async (flow) => {
    const reserve = async () => await flow.call(shop, "refuse");
    const reserved = reserve();
    void flow.sleep(1).then(() => assert.fail("nothing awaits this branch"));
    await flow.call(shop, "slow", 1000);
    return reserved.catch((error: unknown) => (error as TroupeError).code);
  });
  await kit.advance(1000);
  assert.equal(await run.result(), "NOT_FOUND");
});

test("a loop that races a wait stops with an error, and flow.first mends it without losing a signal", async (t) => {
  const reminding =
    (race: "race" | "first"): Body =>
    async (flow) => {
      for (let reminders = 0; ; reminders++) {
        const [paid, due] = [flow.signal("paid"), flow.sleep(DAY)];
        const isPaid = race === "race" ? await Promise.race([paid, due]) : (await flow.first([paid, due])) === 0;
        if (isPaid) return [reminders, await paid];
      }
    };
  const { kit, run, status } = await start(t, reminding("race"));
  await kit.advance(DAY);
  assert.match((await status()).lastError, /the signal "paid" while an earlier wait .* use flow.first/);
  await run.signal("paid", 5);
  await kit.deploy(typesOf(reminding("first")));
  await kit.advance(60_000);
  assert.deepEqual(await run.result(), [1, 5]);
});

test("several waits for one name may be awaited together, or through flow.all", async (t) => {
  const { kit, run } = await start(t, async (flow) => {
    const votes = await Promise.all([flow.signal("s"), flow.signal("s")]);
    const branch = (ms: number) => flow.sleep(ms).then(() => flow.all([flow.signal("s")]));
    return [votes, await Promise.all([branch(1), branch(2)])].flat(2);
  });
  for (const value of [1, 2]) await run.signal("s", value);
  await kit.advance(2);
  for (const value of [3, 4]) await run.signal("s", value);
  assert.deepEqual(await run.result(), [1, 2, 3, 4]);
});

test("a cancellation that only reaches the loser of a race stays pending", async (t) => {
  const { kit, run, status } = await start(t, async (flow) => {
    await Promise.race([flow.sleep(DAY), flow.call(shop, "act", "a")]);
    await flow.call(shop, "slow", 1000);
    await flow.sleep(DAY);
  });
  await run.cancel();
  await kit.advance(1000);
  assert.equal((await status()).status, "cancelled");
});

test("flow.first gives the key of the earliest outcome, and its time", async (t) => {
  const { kit, run } = await start(t, async (flow) => {
    const [late, early] = [flow.call(shop, "slow", 2000), flow.call(shop, "slow", 1000)];
    const winner: "late" | "early" = await flow.first({ late, early });
    const { timeMs } = flow;
    await flow.sleep(5000);
    return [winner, timeMs, await flow.first([late, early])];
  });
  await kit.advance(6000);
  assert.deepEqual(await run.result(), ["early", 1000, 1]);
});

test("flow.first throws a cancellation, instead of naming a winner", async (t) => {
  const { run } = await start(t, (flow) =>
    flow
      .first([flow.signal("paid"), flow.sleep(DAY)])
      .catch((error: unknown) => error instanceof WorkflowCancelledError),
  );
  await run.cancel();
  assert.equal(await run.result(), true);
});

test("awaiting a wait that has been replaced is a bug", async (t) => {
  const { status } = await start(t, async (flow) => {
    const loser = flow.signal("s");
    await flow.first([loser, flow.sleep(0)]);
    void flow.signal("s");
    return loser;
  });
  assert.match((await status()).lastError, /a later wait has replaced it/);
});

test("flow.all waits for everything, and then throws the first error in its list", async (t) => {
  const { kit, run } = await start(t, async (flow) => {
    const [text, list] = await flow.all([flow.call(shop, "text", 1), flow.call(shop, "list")]);
    const branch = flow.call(shop, "slow", 3000).then(() => flow.call(shop, "act", "booked"));
    try {
      return await flow.all([flow.call(shop, "decline", 2000), flow.call(shop, "decline", 1000), branch]);
    } catch (error) {
      await flow.call(shop, "act", "released");
      return [text.length + list.length, (error as TroupeError).message, flow.timeMs];
    }
  });
  await kit.advance(3000);
  assert.deepEqual(await run.result(), [2, "declined at 2000", 3000]);
  assert.deepEqual(effects, ["booked", "released"]);
});
