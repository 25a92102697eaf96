import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { durableActor, steps, workflow } from "../src/index.js";
import { startInProcess } from "../src/testing/index.js";

const runs: { timeMs: number; attempt: number }[] = [];

const job = durableActor({
  name: "job",
  state: () => null,
  methods: {
    async run(context, limits: [name: string, perSecond: number][]) {
      // The error that ends the turn has to pass through a group.
      await Promise.any(limits.slice(0, 1).map(([name, perSecond]) => context.throttle(name, { perSecond })));
      for (const [name, perSecond] of limits.slice(1)) await context.throttle(name, { perSecond });
      runs.push({ timeMs: context.timeMs, attempt: context.attempt });
    },
    swallow: (context) =>
      context.throttle("api", { perSecond: 1 }).then(
        () => runs.push({ timeMs: context.timeMs, attempt: context.attempt }),
        () => 0,
      ),
    forget(context) {
      void context.throttle("api", { perSecond: 1 });
    },
  },
});

async function start(t: TestContext) {
  runs.length = 0;
  const logged: string[] = [];
  const kit = await startInProcess([job], { startMs: 0, log: (message) => logged.push(message) });
  t.after(() => kit.close());
  return { kit, logged };
}

test("queued messages keep the rate without using attempts, also after an outage", async (t) => {
  const { kit, logged } = await start(t);
  for (let i = 0; i < 6; i++) await kit.client.actor(job, `${i}`).tell("run", [["api", 20]]);
  await kit.advance(100);
  assert.match((await kit.client.actor("job:5").status()).lastError, /waiting for the rate limit "api"/);
  await kit.deploy([]);
  await kit.advance(9900);
  await kit.deploy([job]);
  await kit.advance(1000);
  const expected = [0, 50, 100, 10_000, 10_050, 10_100].map((timeMs) => ({ timeMs, attempt: 1 }));
  assert.deepEqual(runs, expected);
  assert.deepEqual(logged, []);
});

test("a handler that swallows the error still waits, and one that does not await the call fails", async (t) => {
  const { kit } = await start(t);
  for (let i = 0; i < 3; i++) await kit.client.actor(job, `${i}`).tell("swallow");
  await kit.advance(2000);
  const expected = [0, 1000, 2000].map((timeMs) => ({ timeMs, attempt: 1 }));
  assert.deepEqual(runs, expected);
  await assert.rejects(kit.client.actor(job, "1").ask("forget"), { message: /await context.throttle/ });
});

test("an ask cannot wait, and uses up no permit", async (t) => {
  const { kit } = await start(t);
  const ask = () => kit.client.actor(job, "1").ask("run", [["api", 1]]);
  await ask();
  await assert.rejects(ask(), { code: "RESOURCE_EXHAUSTED", message: /"api"/ });
  await kit.advance(1000);
  await ask();
  assert.equal(runs.length, 2);
});

test("an invalid name or rate, and a second limit, are refused", async (t) => {
  const { kit } = await start(t);
  const ask = (...limits: [string, number][]) => kit.client.actor(job, "1").ask("run", limits);
  for (const rate of [0, -1, 100_001]) await assert.rejects(ask(["a", rate]), { message: /perSecond must be/ });
  for (const name of ["", "\n", "x".repeat(257)]) await assert.rejects(ask([name, 1]), { message: /the name of/ });
  await assert.rejects(ask(["a", 1], ["b", 1]), { code: "FAILED_PRECONDITION", message: /throttle only once/ });
});

test("the steps of a workflow keep the rate", async (t) => {
  const api = steps({
    name: "api",
    methods: { call: (context) => context.throttle("api", { perSecond: 0.5 }).then(() => context.timeMs) },
  });
  const fan = workflow({ name: "fan", run: (flow) => Promise.all([0, 1, 2].map(() => flow.call(api, "call"))) });
  const kit = await startInProcess([api, fan], { startMs: 0 });
  t.after(() => kit.close());
  await kit.client.workflow(fan, "1").start();
  await kit.advance(4000);
  assert.deepEqual(await kit.client.workflow(fan, "1").result(), [0, 2000, 4000]);
});
