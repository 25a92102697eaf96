// Cancellations, forgotten and failing steps, children, and starts from actors.
import assert from "node:assert/strict";
import { test } from "node:test";

import { durableActor, steps, TroupeError, workflow, WorkflowCancelledError } from "../src/index.js";
import { type Body, DAY, effects, host, shop, start, typesOf } from "./workflow-fixture.js";

test("a run that carries on after a step's error still gets its cancellation", async (t) => {
  const { kit, run, status } = await start(t, async (flow) => {
    await flow.call(shop, "decline", 1000).catch(() => undefined);
    await flow.sleep(30 * DAY);
    return flow.restart(null);
  });
  await run.cancel();
  await kit.advance(1000);
  assert.equal((await status()).status, "cancelled");
});

test("a cancellation stops no step that follows an error, and no declared compensation", async (t) => {
  const { kit, run } = await start(t, async (flow, input) => {
    if (input === "error") await flow.call(shop, "refuse").catch(() => undefined);
    await flow.call(shop, "slow", 1000);
    await flow.call(shop, "undo", "declared");
    await flow.call("shop", "act", "by name", { compensation: true });
    return flow.call(shop, "act", `after ${String(input)}`);
  });
  const failed = kit.client.workflow("w", "2");
  await failed.start("error");
  await kit.settle();
  for (const each of [run, failed]) await each.cancel();
  await kit.advance(1000);
  await assert.rejects(run.result(), { code: "CANCELLED" });
  assert.equal(await failed.result(), "after error");
  assert.deepEqual(effects.sort(), ["after error", "by name", "by name", "declared", "declared"]);
});

test("withdraw stops steps that wait or are retried, and tells which may have run", async (t) => {
  const { kit, run } = await start(t, async (flow) => {
    const calls = [flow.call(shop, "mail", "a"), flow.call(shop, "mail", "b"), flow.call(shop, "down")];
    const results = await Promise.allSettled(calls);
    return results.map((each) => {
      if (each.status === "fulfilled") return each.value;
      return [each.reason instanceof WorkflowCancelledError, (each.reason as TroupeError).mayHaveRun];
    });
  });
  await run.cancel({ withdraw: true });
  assert.deepEqual(await run.result(), ["a", [true, false], [true, true]]);
  await kit.advance(DAY);
  assert.deepEqual(effects, ["a"]);
});

test("withdrawn steps do not hold up their rate limit", async (t) => {
  const { kit, run } = await start(
    t,
    (flow, count) => flow.all(Array.from({ length: count as number }, (_, i) => flow.call(shop, "mail", `${i}`))),
    100,
  );
  await run.cancel({ withdraw: true });
  await kit.advance(7000);
  await kit.client.workflow("w", "2").start(1);
  await kit.settle();
  assert.deepEqual(effects, ["0", "0"]);
});

test("a signal or a cancellation says whether it was dropped", async (t) => {
  const { run } = await host(t, (flow) => flow.signal("s"));
  assert.deepEqual([await run.cancel(), await run.signal("s")], [false, true]);
  await run.start();
  assert.equal(await run.result(), true);
  assert.deepEqual([await run.cancel(), await run.signal("s")], [false, false]);
});

test("a run waits for a step that it has forgotten, and fails with its error, unless it is detached", async (t) => {
  const { kit, run, status } = await start(t, (flow, input) => {
    const charge = flow.call(shop, "decline", 1000);
    if (input === "detach") charge.detach();
    return Promise.resolve("done");
  });
  const detached = kit.client.workflow("w", "2");
  await detached.start("detach");
  assert.deepEqual([await detached.result(), (await status()).status], ["done", "running"]);
  await kit.advance(1000);
  await assert.rejects(run.result(), { message: "declined at 1000", type: "CardDeclined", mayHaveRun: true });
});

test("calls that a cancellation has stopped end a run that forgot them, unless it has caught that", async (t) => {
  const { kit, run } = await start(t, async (flow, input) => {
    await flow.call(shop, "slow", 1000);
    const [first] = ["a", "b"].map((tag) => flow.call(shop, "act", tag));
    return input === "forget" ? "done" : first?.catch(() => "caught");
  });
  const forgetful = kit.client.workflow("w", "2");
  await forgetful.start("forget");
  await kit.settle();
  for (const each of [run, forgetful]) await each.cancel();
  await kit.advance(1000);
  assert.deepEqual([await run.result(), (await forgetful.status()).status], ["caught", "cancelled"]);
});

test("a step that is missing, undecodable or returns no JSON waits for a corrected worker", async (t) => {
  const body: Body = (flow) => flow.call("post", "ship", 1).catch(() => flow.call(shop, "act", "refund"));
  const retry = { maxDurationMs: 3_600_000 };
  const refuse = () => assert.fail("it is no string");
  const versions = [
    steps({ name: "post", methods: { other: () => 0 } }),
    steps({ name: "post", methods: { ship: () => 0 }, decoders: { ship: refuse } }),
    steps({ name: "post", retry, methods: { ship: () => new Map() } }),
  ];
  const { kit, run } = await host(t, body);
  await run.start();
  await assert.rejects(kit.settle(), /w:1 sends "ship" to post:w:1\/0.0.0, but no worker has that actor type/);
  for (const version of versions) {
    await kit.deploy([...typesOf(body), version]);
    if (version === versions[0]) await assert.rejects(kit.advance(1000), /no worker has that method/);
    await kit.advance(600_000);
    assert.equal((await run.status()).status, "running");
  }
  await kit.deploy([...typesOf(body), steps({ name: "post", retry, methods: { ship: () => "shipped" } })]);
  await kit.advance(60_000);
  assert.deepEqual([await run.result(), effects], ["shipped", []]);
});

test("calls that swap places are a mismatch, but an argument may change", async (t) => {
  const paying =
    (...people: string[]): Body =>
    async (flow) => {
      for (const person of people) {
        await flow.call(shop, "act", person);
        await flow.signal("next");
      }
    };
  const { kit, run, status } = await start(t, paying("ann", "bob"));
  await kit.deploy(typesOf(paying("bob", "ann")));
  await run.signal("next");
  assert.match(
    (await status()).lastError,
    /entry 0 is the step "shop.act", but the code gives its argument to entry 2/,
  );
  await kit.deploy(typesOf(paying("Ann", "Bob")));
  await kit.settle();
  assert.deepEqual(effects, ["ann", "Bob"]);
});

test("children give their results and errors, and a cancellation waits for their compensation", async (t) => {
  const leg = workflow({
    name: "leg",
    async run(flow, town: string) {
      if (town === "Atlantis") await flow.call(shop, "decline", 0);
      if (town === "Utopia") await flow.signal("never").finally(() => flow.call(shop, "slow", 1000));
      return town.length;
    },
  });
  const body: Body = async (flow) => {
    const length: number = await flow.start(leg, "Rome");
    const type = await flow.start(leg, "Atlantis").catch((error: unknown) => (error as TroupeError).type);
    flow.setProgress([length, type]);
    await flow.sleep(0);
    await flow.start(leg, "Utopia", { id: "u" });
  };
  const { kit, run, status } = await host(t, body);
  await kit.deploy([...typesOf(body), leg]);
  await run.start();
  const { progress, waitingFor } = await status();
  assert.deepEqual([progress, waitingFor], [[4, "CardDeclined"], [{ kind: "child", name: "leg", child: "leg:u" }]]);
  assert.equal((await kit.client.workflow(leg, "u").status()).parent, "w:1");
  await run.cancel();
  assert.equal((await status()).status, "running");
  await kit.advance(1000);
  assert.equal((await status()).status, "cancelled");
});

test("flow.replaying lets each line be logged once", async (t) => {
  const lines: number[] = [];
  const { run } = await start(t, async (flow) => {
    for (const line of [1, 2, 3]) {
      if (!flow.replaying) lines.push(line);
      await flow.call(shop, "list");
    }
  });
  await run.result();
  assert.deepEqual(lines, [1, 2, 3]);
});

test("an actor starts a run, and a start with another input becomes a dead letter", async (t) => {
  const echo = workflow({ name: "echo", run: (_flow, input: number) => Promise.resolve(input) });
  const desk = durableActor({
    name: "desk",
    state: () => null,
    methods: { open: (context, input: number) => context.startWorkflow(echo, "1", input) },
  });
  const { kit } = await host(t, () => Promise.resolve());
  await kit.deploy([echo, desk]);
  for (const input of [7, 7, 8]) await kit.client.actor(desk, "a").ask("open", input);
  assert.equal(await kit.client.workflow(echo, "1").result(), 7);
  assert.deepEqual(
    (await kit.deadLetters("echo:1")).map(({ argument }) => argument),
    [{ input: 8 }],
  );
});
