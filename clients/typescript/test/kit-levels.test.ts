// What only one level of the test kit has: a clock, or a process.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";

import { connect, durableActor, RetryLaterError, type Schedule } from "../src/index.js";
import { parseCron } from "../src/testing/cron.js";
import { startInProcess, startWithNode } from "../src/testing/index.js";
import { until } from "./fake-socket.js";

const skip = !process.env.TROUPE_NODE && "TROUPE_NODE is not set";
const quiet = { log: () => undefined };

const clock = durableActor({
  name: "clock",
  state: () => [] as [timeMs: number, missedTicks: number][],
  methods: {
    start: (context, schedule: Schedule) => context.remind("r", schedule, "tick"),
    tick: ({ state, timeMs, missedTicks }) => state.push([timeMs, Number(missedTicks)]),
    again: (context) => context.send(context.actor, "again"),
  },
});

function temporaryDirectory(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "troupe-kit-"));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

test("cron schedules tick as they do in a node", () => {
  const json = readFileSync(new URL("../../../conformance/cron_cases.json", import.meta.url), "utf8");
  const cases = JSON.parse(json) as { schedule: string; zone?: string; after_ms: number; next_ms?: number[] }[];
  assert.ok(cases.length > 50);
  for (const { schedule, zone = "UTC", after_ms, next_ms } of cases) {
    if (!next_ms) assert.throws(() => parseCron(schedule, zone), { code: "INVALID_ARGUMENT" }, schedule);
    else assert.deepEqual([after_ms, ...next_ms].slice(0, -1).map(parseCron(schedule, zone)), next_ms, schedule);
  }
});

test("the clock stops at each tick, and ticks are merged while there is no worker", async (t) => {
  const kit = await startInProcess([clock], { startMs: 0 });
  t.after(() => kit.close());
  const day = 86_400_000;
  await kit.client.actor(clock, "1").ask("start", { cron: "@daily" });
  await kit.advance(2 * day + 5);
  assert.equal(kit.nowMs, 2 * day + 5);
  await kit.deploy([]);
  await kit.advance(3 * day - 5);
  await kit.deploy([clock]);
  await kit.advance(day);
  assert.equal(String(await kit.state("clock:1")), String([day, 0, 2 * day, 0, 5 * day, 0, 6 * day, 2]));
  await assert.rejects(kit.advance(-1), { code: "INVALID_ARGUMENT" });
});

test("only an unchanged cron schedule keeps its waiting tick", async (t) => {
  const type = durableActor({
    name: "t",
    state: () => 0,
    methods: {
      start: (context, zone?: string) => context.remind("r", { cron: "@hourly", zone }, "tick"),
      tick: (context) => (context.timeMs > 3_600_000 ? ++context.state : Promise.reject(new RetryLaterError(1000))),
    },
  });
  const kit = await startInProcess([type], { startMs: 0 });
  t.after(() => kit.close());
  for (const actor of ["t:1", "t:2"]) await kit.client.actor(actor).ask("start");
  await kit.advance(3_600_000);
  await kit.client.actor("t:1").ask("start", "UTC");
  await kit.client.actor("t:2").ask("start", "Asia/Tokyo");
  await kit.advance(1000);
  assert.deepEqual([await kit.state("t:1"), await kit.state("t:2")], [1, undefined]);
});

test("by default, a message is tried five times in 8.5 s", async (t) => {
  const times: number[] = [];
  const fail = ({ timeMs }: { timeMs: number }) => assert.fail(String(times.push(timeMs)));
  const type = durableActor({ name: "t", state: () => 0, methods: { fail } });
  const kit = await startInProcess([type], { ...quiet, startMs: 0 });
  t.after(() => kit.close());
  await kit.client.actor(type, "1").tell("fail");
  await kit.advance(60_000);
  assert.deepEqual([times, (await kit.deadLetters("t:1")).length], [[0, 100, 500, 2100, 8500], 1]);
});

test("an argument that its decoder refuses has the default policy", async (t) => {
  const type = durableActor({
    name: "t",
    state: () => 0,
    retry: { maxDurationMs: 3_600_000 },
    methods: { add: (context, n: number) => (context.state += n), get: (context) => context.state },
    decoders: { add: (n) => (typeof n === "number" ? Math.round(n) : assert.fail("no number")) },
  });
  const kit = await startInProcess([type], quiet);
  t.after(() => kit.close());
  for (const n of ["one", 1.9]) await kit.client.actor("t:1").tell("add", n);
  await kit.advance(8500);
  assert.equal((await kit.deadLetters("t:1"))[0]?.error, "cannot decode the argument of add: no number");
  assert.equal(await kit.client.actor(type, "1").ask("get"), 2);
  await assert.rejects(kit.deploy([{ ...type, decoders: { ad: Number } }]), /decoder for ad, but no such method/);
});

test("in this process, a burst of requests beyond all queues completes", async (t) => {
  const type = durableActor({
    name: "t",
    state: () => 0,
    methods: {
      order(context) {
        for (let i = 0; i < 100; i++) context.request("t:ledger", "book", null, { replyTo: "booked" });
      },
      book: (context) => ++context.state,
      booked: (context) => ++context.state,
    },
    replies: ["booked"],
  });
  const kit = await startInProcess([type]);
  t.after(() => kit.close());
  await Promise.all(Array.from({ length: 60 }, () => kit.client.actor("t:shop").tell("order")));
  assert.equal(await kit.state("t:shop"), 6000);
});

test("without a tz database, abbreviations and a wrong case are still refused", (t) => {
  const { TZDIR = "" } = process.env;
  t.after(() => (process.env.TZDIR = TZDIR));
  process.env.TZDIR = join(temporaryDirectory(t), "missing");
  for (const zone of ["PST", "America/New_york"]) assert.throws(() => parseCron("@daily", zone), /no time zone/);
  for (const zone of ["GMT", "Asia/Kolkata"]) parseCron("@daily", zone);
});

test("in this process, other calls and actors that never rest get a clear error", async (t) => {
  const kit = await startInProcess([clock], { settleTimeoutMs: 50 });
  t.after(() => kit.close());
  const unimplemented = { code: "UNIMPLEMENTED", message: /use startWithNode/ };
  await assert.rejects(kit.client.kv.set("k", "v"), unimplemented);
  await assert.rejects(kit.client.kv.watch("k"), unimplemented);
  await kit.client.actor(clock, "1").tell("again");
  await assert.rejects(kit.settle(), { code: "DEADLINE_EXCEEDED", message: /still busy.*clock:1/ });
});

test("in this process, a dropped tell is logged, and the clock stops at an unhandled message", async (t) => {
  const type = durableActor({
    name: "t",
    state: () => 0,
    methods: {
      start(context) {
        context.tell("t:2", "missing");
        context.remind("r", { afterMs: 1000 }, "later");
      },
      later: (context) => context.send("t:2", "missing"),
    },
  });
  const logged: string[] = [];
  const kit = await startInProcess([type], { startMs: 0, log: (message) => logged.push(message) });
  t.after(() => kit.close());
  await kit.client.actor("t:1").ask("start");
  await assert.rejects(kit.advance(86_400_000), /t:1 sends "missing" to t:2/);
  assert.deepEqual([kit.nowMs, logged], [1000, ['a tell of "missing" from t:1 to t:2 is dropped']]);
});

test("a node that is missing or fails to start is reported", async (t) => {
  const program = join(temporaryDirectory(t), "node");
  await assert.rejects(startWithNode([clock], { program }), { code: "NOT_FOUND", message: /set TROUPE_NODE/ });
  writeFileSync(program, "#!/bin/sh\necho 'the disk is full' >&2\nexit 1\n", { mode: 0o755 });
  await assert.rejects(startWithNode([clock], { program }), /ended before it was ready:\nthe disk is full/);
});

test("a node and its data are removed when the test's process is killed", { skip }, async (t) => {
  const directory = temporaryDirectory(t);
  const script = `import { startWithNode } from ${JSON.stringify(new URL("../src/testing/index.js", import.meta.url))};
    console.log((await startWithNode([])).endpoint);`;
  // The node must ignore the variables that would configure it, and the kit's client the CA of a real cluster.
  const env = { ...process.env, TMPDIR: directory, TROUPE_REPLICAS: "none", TROUPE_TLS_CA: "/no/such/file" };
  const child = spawn(process.execPath, ["--input-type=module", "-e", script], { env, stdio: ["ignore", "pipe", 2] });
  t.after(() => child.kill());
  const endpoints = String(await once(child.stdout ?? assert.fail(), "data")).trim();
  const client = connect({ endpoints });
  t.after(() => client.close());
  await client.kv.set("k", "v");
  assert.equal(readdirSync(directory).length, 1);
  child.kill("SIGKILL");
  await until(() => readdirSync(directory).length === 0);
  await assert.rejects(client.kv.get("k", { timeoutMs: 100 }), { code: "UNAVAILABLE" });
});
