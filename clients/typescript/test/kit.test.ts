// The scenarios run on both levels of the test kit, so that the first cannot drift from a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";

import { type ActorContext, actorName, type AskOptions, durableActor, type DurableContext } from "../src/api.js";
import { type HookContext, type Outcome, RetryLaterError, type Schedule, TroupeError } from "../src/api.js";
import { type Code, DoNotRetryError, steps, virtualActor, workflow } from "../src/api.js";
import { startInProcess, startWithNode, type TestKit } from "../src/testing/index.js";

interface State {
  n: number;
  data?: unknown;
}
type Onward = { to: string; method: string; argument?: unknown; times?: number } & AskOptions;

/** Makes the durable type `d` and the virtual type `v`, and records what their handlers see. */
function fixture() {
  const seen: unknown[] = [];
  const hooks: string[] = [];
  const faults: Error[] = [];
  const common = {
    state: (): State => ({ n: 0 }),
    idleTimeoutMs: 60_000,
    onActivate({ actor, state }: HookContext<State>) {
      hooks.push(`+${actor} ${state.n}`);
      if (actor.endsWith(":fragile") && faults.length > 0) throw faults.shift() as Error;
    },
    onPassivate: ({ actor, state }: HookContext<State>) => hooks.push(`-${actor} ${state.n}`),
  };
  const methods = {
    add: ({ state }: ActorContext<State>, n: number) => (state.n += n),
    hidden: ({ state, sender }: ActorContext<State>) => void (state.data = sender),
    get: ({ state }: ActorContext<State>) => state.n,
    fail(_context: unknown, code: Code) {
      seen.push(code);
      throw new TroupeError(code, "refused");
    },
    flaky({ state, messageId }: ActorContext<State>) {
      seen.push(messageId);
      if (faults.length > 0) throw faults.shift() as Error;
      return ++state.n;
    },
    text: (_context: unknown, length: number) => "x".repeat(length),
    tell(context: ActorContext<State>, { to, method, argument, times = 1, fail }: Onward & { fail?: boolean }) {
      for (let i = 0; i < times; i++) context.tell(to, method, argument);
      if (fail) throw new Error("after the tell");
    },
    async ask(context: ActorContext<State>, { to, method, argument, ms = 0, ...options }: Onward & { ms?: number }) {
      await setTimeout(ms);
      return context.ask(to, method, argument, options).catch((error: unknown) => {
        const { code, reason } = error as TroupeError;
        return reason === "CALL_CYCLE" ? reason : code;
      });
    },
    passivate: (context: ActorContext<State>) => context.passivate(),
  };
  const definition = {
    ...common,
    name: "d",
    retry: { maxAttempts: 3, initialBackoffMs: 20, backoffMultiplier: 1 },
    methods: {
      ...methods,
      store(context: DurableContext<State>, kind: "large" | "map" | "bigint") {
        context.state.data = { large: "x".repeat(1 << 20), map: new Map(), bigint: 1n }[kind];
      },
      clear: (context: DurableContext<State>) => context.deleteState(),
      destroy(context: DurableContext<State>, heir: string) {
        context.deleteActor();
        context.send(heir, "add", 1);
        context.remind("later", { afterMs: 3_600_000 }, "add", 1);
        return ++context.state.n;
      },
      send(context: DurableContext<State>, { to, method, argument, times = 1 }: Onward) {
        context.state.n++;
        for (let i = 0; i < times; i++) context.send(to, method, argument);
      },
      request(context: DurableContext<State>, { to, method, argument, tag, timeoutMs }: Onward & { tag?: string }) {
        context.request(to, method, argument, { replyTo: "replied", context: tag, timeoutMs });
      },
      replied({ sender }: DurableContext<State>, { context, reply, error, timedOut }: Outcome) {
        seen.push([sender, context, timedOut ? "timed out" : error instanceof TroupeError ? error.code : reply]);
      },
      remind(context: DurableContext<State>, given: { when?: Schedule; names?: string[]; method?: string }) {
        const { when, names = ["r"], method = "add" } = given;
        for (const name of names) {
          if (when) context.remind(name, when, method, 1);
          else context.cancelReminder(name);
        }
      },
    },
    readOnly: ["get"] as const,
    internal: ["hidden"] as const,
    replies: ["replied"] as const,
  };
  const d = durableActor(definition);
  const v = virtualActor({ ...common, name: "v", methods, readOnly: ["get"], internal: ["hidden"] });
  return { seen, hooks, faults, definition, d, v };
}

type Fixture = ReturnType<typeof fixture> & {
  kit: TestKit;
  ask: (actor: string, method: string, argument?: unknown, options?: AskOptions) => Promise<unknown>;
  /** Advances the clock until the condition holds. */
  until: (condition: () => unknown) => Promise<void>;
};

function scenario(name: string, body: (given: Fixture) => Promise<void>): void {
  for (const start of [startInProcess, startWithNode]) {
    const skip = start === startWithNode && !process.env.TROUPE_NODE && "TROUPE_NODE is not set";
    test(`${name} (${start.name})`, { skip }, async (t) => {
      const made = fixture();
      const kit = await start([made.d, made.v], { log: () => undefined, timeoutMs: 30_000 });
      t.after(() => kit.close());
      const until = async (condition: () => unknown) => {
        for (const deadline = kit.nowMs + 30_000; !(await condition());) {
          assert.ok(kit.nowMs < deadline, `this never held: ${condition.toString()}`);
          await kit.advance(20);
        }
      };
      await body({ ...made, kit, until, ask: (actor, ...rest) => kit.client.actor(actor).ask(...rest) });
    });
  }
}

scenario("state is stored by the real encoding rules", async ({ kit, ask, d }) => {
  assert.equal(await kit.state("d:1"), undefined);
  assert.equal(await ask("d:1", "add", 2), 2);
  assert.equal(await ask("d:1", "store", "bigint"), null);
  await assert.rejects(ask("d:1", "store", "map"), {
    code: "INVALID_ARGUMENT",
    message: /state.data has the type Map/,
  });
  assert.deepEqual(await kit.state(actorName(d, "1")), { n: 2, data: 1n });
  await ask("d:1", "clear");
  assert.equal(await kit.state("d:1"), undefined);
  await assert.rejects(kit.state("v:1"), { code: "FAILED_PRECONDITION" });
});

scenario("bad calls are refused", async ({ kit, ask }) => {
  for (const [actor, method, code, reason] of [
    ["nobody:1", "add", "NOT_FOUND", "UNKNOWN_ACTOR"],
    ["d:", "add", "INVALID_ARGUMENT", "MALFORMED"],
    ["d:1", "missing", "UNIMPLEMENTED", "UNKNOWN_MESSAGE"],
    ["d:1", "hidden", "UNIMPLEMENTED", "UNKNOWN_MESSAGE"],
    ["d:1", "replied", "UNIMPLEMENTED", "UNKNOWN_MESSAGE"],
  ] as const) {
    await assert.rejects(ask(actor, method, 1), { code, reason });
    await assert.rejects(kit.client.actor(actor).tell(method, 1), { code, reason });
  }
  const failure = { code: "NOT_FOUND", reason: "APPLICATION", message: "refused; the message was delivered" };
  await assert.rejects(ask("d:1", "fail", "NOT_FOUND"), failure);
  await assert.rejects(ask("v:1", "add", 1, { idempotencyKey: "k" }), { code: "INVALID_ARGUMENT" });
  await assert.rejects(kit.client.actor("d:1").tell("add", "x".repeat(600_000)), { code: "OUT_OF_RANGE" });
  const named = (name: string) => kit.client.host([virtualActor({ name, state: () => 0, methods: { m: () => 0 } })]);
  await assert.rejects(named("a b"), { code: "INVALID_ARGUMENT" });
  for (const name of ["d", "counter"]) await assert.rejects(named(name), { code: "FAILED_PRECONDITION" });
});

scenario("a turn beyond a limit commits nothing", async ({ kit, ask }) => {
  const add = { to: "d:2", method: "add", argument: 1 };
  const when = { afterMs: 60_000 };
  for (const [code, method, argument] of [
    ["OUT_OF_RANGE", "store", "large"],
    ["OUT_OF_RANGE", "text", 800_000],
    ["OUT_OF_RANGE", "send", { ...add, times: 401 }],
    ["OUT_OF_RANGE", "send", { ...add, argument: "x".repeat(530_000) }],
    ["OUT_OF_RANGE", "send", { ...add, argument: "x".repeat(300_000), times: 3 }],
    ["OUT_OF_RANGE", "tell", { ...add, times: 101 }],
    ["OUT_OF_RANGE", "request", { ...add, tag: "x".repeat(4095) }],
    ["OUT_OF_RANGE", "remind", { when, names: Array.from({ length: 65 }, (_, i) => String(i)) }],
    ["NOT_FOUND", "send", { ...add, to: "nobody:1" }],
    ["INVALID_ARGUMENT", "send", { ...add, to: "v:1" }],
    ["INVALID_ARGUMENT", "tell", { ...add, to: "v:" }],
    ["PERMISSION_DENIED", "send", { ...add, to: "troupe.topic:t" }],
    ["INVALID_ARGUMENT", "remind", { when, method: "missing" }],
    ["INVALID_ARGUMENT", "remind", { when, names: [""] }],
    ["INVALID_ARGUMENT", "remind", { when: { everyMs: 99 } }],
    ["INVALID_ARGUMENT", "remind", { when: { cron: "* * 30 2 *" } }],
    ["INVALID_ARGUMENT", "remind", { when: { cron: "@daily", zone: "europe/berlin" } }],
  ] as const) {
    await assert.rejects(ask("d:1", method, argument), { code }, `${method} ${JSON.stringify(argument).slice(0, 99)}`);
  }
  const left = [await kit.state("d:1"), await kit.state("d:2"), await kit.reminders("d:1"), await kit.sent()];
  assert.deepEqual(left, [undefined, undefined, [], []]);
  await ask("d:1", "send", { ...add, times: 400 });
  assert.deepEqual(await kit.state("d:2"), { n: 400 });
});

scenario("sends and tells arrive after a successful turn", async ({ kit, ask }) => {
  await ask("d:1", "send", { to: "d:2", method: "hidden" });
  await ask("d:1", "tell", { to: "v:1", method: "add", argument: 2 });
  await ask("v:2", "tell", { to: "d:3", method: "hidden" });
  await ask("v:2", "tell", { to: "nobody:1", method: "add" });
  await assert.rejects(ask("d:1", "tell", { to: "v:1", method: "add", argument: 5, fail: true }), { code: "INTERNAL" });
  await kit.client.actor("v:1").tell("add", 10);
  assert.deepEqual(await kit.state("d:2"), { n: 0, data: "d:1" });
  assert.deepEqual(await kit.state("d:3"), { n: 0, data: "v:2" });
  assert.equal(await ask("v:1", "get"), 12);
  assert.deepEqual(await kit.sent("d:1"), [
    { kind: "send", from: "d:1", to: "d:2", method: "hidden", argument: undefined },
    { kind: "tell", from: "d:1", to: "v:1", method: "add", argument: 2 },
  ]);
});

scenario("a request brings back its reply or error once", async ({ kit, ask, seen, until }) => {
  const request = async (method: string, argument: unknown, tag?: string) => {
    await ask("d:1", "request", { to: "d:2", method, argument, tag });
    await until(() => seen.some(Array.isArray));
    await kit.settle();
    return seen.splice(0);
  };
  assert.deepEqual(await request("add", 3, "a"), [["d:2", "a", 3]]);
  assert.deepEqual(await request("hidden", undefined), [["d:2", null, null]]);
  assert.deepEqual(await request("fail", "NOT_FOUND", "b"), ["NOT_FOUND", ["d:2", "b", "NOT_FOUND"]]);
  assert.deepEqual(await request("fail", "ABORTED"), ["ABORTED", "ABORTED", "ABORTED", ["d:2", null, "ABORTED"]]);
  assert.deepEqual(await request("text", 800_000), [["d:2", null, "OUT_OF_RANGE"]]);
  assert.deepEqual([await kit.deadLetters("d:2"), (await kit.sent())[0]?.kind], [[], "request"]);
});

scenario("an ask changes a durable actor only under a key, and never waits in a cycle", async ({ kit, ask }) => {
  const add = { to: "d:2", method: "add", argument: 1 };
  assert.equal(await ask("d:1", "ask", { to: "d:2", method: "get" }), 0);
  assert.equal(await ask("d:1", "ask", add), "FAILED_PRECONDITION");
  assert.equal(await ask("d:1", "ask", { to: "v:1", method: "ask", argument: add }), "FAILED_PRECONDITION");
  assert.equal(await ask("v:1", "ask", add), 1);
  for (let i = 0; i < 2; i++) assert.equal(await ask("d:1", "ask", { ...add, idempotencyKey: "k" }), 2);
  assert.equal(await ask("d:1", "ask", { to: "d:2", method: "hidden", idempotencyKey: "h" }), "UNIMPLEMENTED");
  assert.deepEqual(await kit.state("d:2"), { n: 2 });

  assert.equal(await ask("d:1", "ask", { to: "d:1", method: "get" }), "CALL_CYCLE");
  assert.equal(await ask("v:1", "ask", { to: "v:2", method: "ask", argument: { ...add, to: "v:1" } }), "CALL_CYCLE");
  const crossing = (from: string, to: string) => ask(from, "ask", { to, method: "get", ms: 100 });
  let replies: unknown[] = [];
  // On a slow machine, one may finish before the other starts.
  for (let i = 0; i < 20 && !replies.includes("CALL_CYCLE"); i++) {
    replies = await Promise.all([crossing("v:1", "v:2"), crossing("v:2", "v:1")]);
  }
  assert.deepEqual(replies.sort(), [0, "CALL_CYCLE"]);
});

scenario("an idempotency key keeps the first result, unless that is transient", async ({ kit, ask, seen, faults }) => {
  const key = (idempotencyKey: string) => ({ idempotencyKey });
  faults.push(new Error("transient"));
  await assert.rejects(ask("d:1", "flaky", undefined, key("a")), { code: "INTERNAL" });
  for (let i = 0; i < 2; i++) assert.equal(await ask("d:1", "flaky", undefined, key("a")), 1);
  assert.deepEqual([seen.length, new Set(seen.splice(0)).size], [2, 1]);
  await assert.rejects(ask("d:1", "add", 1, key("a")), { code: "ALREADY_EXISTS", reason: "DUPLICATE" });
  for (let i = 0; i < 2; i++) await assert.rejects(ask("d:1", "fail", "NOT_FOUND", key("b")), { code: "NOT_FOUND" });
  for (let i = 0; i < 2; i++) await kit.client.actor("d:1").tell("add", 10, key("c"));
  assert.deepEqual([await kit.state("d:1"), seen], [{ n: 11 }, ["NOT_FOUND"]]);
});

scenario("a failing message holds up the inbox, becomes a dead letter, and is replayed", async (given) => {
  const { kit, seen, faults, until } = given;
  faults.push(new RetryLaterError(100), ...["one", "two", "three"].map((text) => new TroupeError("NOT_FOUND", text)));
  await kit.client.actor("d:1").tell("flaky", "x");
  await kit.client.actor("d:1").tell("add", 10);
  await until(() => kit.state("d:1"));
  assert.deepEqual([seen.length, new Set(seen).size], [4, 1]);
  const letter = { method: "flaky", argument: "x", sender: "", reminder: "", error: "three" };
  assert.deepEqual(await kit.deadLetters("d:1"), [letter]);
  assert.equal(await kit.replay("d:1"), 1);
  assert.deepEqual([await kit.state("d:1"), await kit.deadLetters("d:1")], [{ n: 11 }, []]);
});

scenario("a handler can refuse further attempts, and a replay keeps the ID", async ({ kit, ask, seen, faults }) => {
  for (const actor of ["d:1", "d:東京", `d:${"x".repeat(256)}`]) {
    faults.push(new DoNotRetryError("no such card"));
    await kit.client.actor(actor).tell("flaky");
    assert.equal((await kit.deadLetters(actor))[0]?.error, "no such card");
    await kit.replay(actor);
    assert.deepEqual(seen, [seen[0], seen[0]]);
    await ask(actor, "flaky", null, { idempotencyKey: "é".repeat(128) });
    for (const id of seen.splice(0)) assert.match(String(id), /^[!-~]{1,100}$/);
  }
});

scenario("a member of a group can refuse further attempts", async ({ kit, faults }) => {
  faults.push(new AggregateError([new Error("fetch failed", { cause: "reset" }), new DoNotRetryError("no such card")]));
  await kit.client.actor("d:1").tell("flaky");
  assert.equal((await kit.deadLetters("d:1"))[0]?.error, "[fetch failed, caused by reset; no such card]");
});

scenario("a handler can ask while its worker drains", async ({ kit, ask, hooks }) => {
  const argument = { to: "d:2", method: "get" };
  const reply = ask("d:1", "ask", { to: "v:1", method: "ask", argument, ms: 200 });
  while (hooks.length === 0) await Promise.race([reply, setTimeout(1)]);
  await kit.deploy([]);
  assert.equal(await reply, 0);
});

scenario("each option of a schedule takes effect or is refused", async ({ ask }) => {
  const zones = ["PST", "America/New_york", "Asia/KolKata", "Utc", "SystemV/EST5", "+01:00", "right/UTC", "Europe"];
  for (const when of [
    ...zones.map((zone) => ({ cron: "@daily", zone })),
    { cron: "@daily", timeZone: "Asia/Tokyo" },
    { cron: "@daily", afterMs: 1000 },
    { everyMs: 1000, atMs: 1000 },
    { everyMs: 1000, zone: "Asia/Tokyo" },
  ]) {
    await assert.rejects(ask("d:1", "remind", { when }), { code: "INVALID_ARGUMENT" }, JSON.stringify(when));
  }
  await assert.rejects(ask("d:1", "remind", { when: { afterMs: 1000 }, method: "" }), { code: "INVALID_ARGUMENT" });
  for (const zone of ["Asia/Kolkata", "Etc/GMT+5", "America/Argentina/Salta"]) {
    await ask("d:1", "remind", { when: { cron: "@yearly", zone } });
  }
});

scenario("reminders fire, repeat, and are replaced and cancelled", async ({ kit, ask, until }) => {
  const atMs = Date.UTC(2999, 0);
  await ask("d:1", "remind", { when: { afterMs: 200 } });
  await until(() => kit.state("d:1"));
  assert.deepEqual([await kit.state("d:1"), await kit.reminders("d:1")], [{ n: 1 }, []]);
  await ask("d:2", "remind", { when: { everyMs: 200 } });
  await until(async () => Number(await ask("d:2", "get")) >= 2);
  assert.equal((await kit.reminders("d:2"))[0]?.everyMs, 200);
  await ask("d:2", "remind", { when: { atMs } });
  await ask("d:2", "remind", { when: { cron: "@yearly", zone: "Asia/Tokyo" }, names: ["c"] });
  const tokyoMs = 9 * 3_600_000;
  const dueMs = Date.UTC(new Date(kit.nowMs + tokyoMs).getUTCFullYear() + 1, 0) - tokyoMs;
  assert.deepEqual(await kit.reminders("d:2"), [
    { name: "c", method: "add", dueMs, cron: "@yearly", zone: "Asia/Tokyo" },
    { name: "r", method: "add", dueMs: atMs },
  ]);
  await ask("d:2", "remind", { names: ["c", "r"] });
  assert.deepEqual(await kit.reminders("d:2"), []);
});

scenario("hooks run around each instance", async ({ kit, ask, hooks, faults, until, definition }) => {
  for (const actor of ["d:1", "v:1"]) {
    await ask(actor, "add", 1);
    await ask(actor, "passivate");
    await until(() => hooks.length === 2);
    const kept = actor === "d:1" ? 1 : 0;
    assert.equal(await ask(actor, "get"), kept);
    assert.deepEqual(hooks.splice(0), [`+${actor} 0`, `-${actor} 1`, `+${actor} ${kept}`]);
  }
  faults.push(new TroupeError("NOT_FOUND", "no"));
  await assert.rejects(ask("d:fragile", "add", 1), { code: "NOT_FOUND" });
  assert.equal(await ask("d:fragile", "add", 2), 2);
  assert.deepEqual(hooks.splice(0), ["+d:fragile 0", "+d:fragile 0"]);
  await kit.deploy([durableActor({ ...definition, idleTimeoutMs: 100 })]);
  assert.deepEqual(hooks.splice(0).sort(), ["-d:1 1", "-d:fragile 2", "-v:1 0"]);
  await ask("d:1", "get");
  await until(() => hooks.includes("-d:1 1"));
});

scenario("a handler is cancelled at its time limit", async ({ kit, ask, seen, until }) => {
  const hang = ({ signal }: ActorContext<number>) =>
    setTimeout(60_000, 0, { signal }).catch(() => seen.push("cancelled"));
  await kit.deploy([durableActor({ name: "d", state: () => 0, turnTimeoutMs: 100, methods: { hang } })]);
  await assert.rejects(ask("d:1", "hang"), { code: "DEADLINE_EXCEEDED", reason: "APPLICATION" });
  await until(() => seen.length === 1);
});

scenario("messages wait for a worker, and a new version migrates the state", async ({ kit, ask, d, definition }) => {
  await ask("d:1", "add", 1);
  await kit.deploy([]);
  await kit.client.actor("d:1").tell("add", 1);
  assert.deepEqual(await kit.state("d:1"), { n: 1 });
  const migrate = (stored: unknown) => ({ n: 100 * (stored as State).n });
  await kit.deploy([durableActor({ ...definition, schemaVersion: 2, migrate })]);
  assert.deepEqual(await kit.state("d:1"), { n: 101 });
  await kit.deploy([d]);
  await assert.rejects(ask("d:1", "get"), { reason: "SUSPENDED" });
});

scenario("without a worker, a client can tell only what the last one accepted", async ({ kit, ask, d, until }) => {
  await kit.deploy([]);
  // A node withdraws the types just after the drain.
  const failureOfTell = () =>
    kit.client
      .actor("v:1")
      .tell("add", 1)
      .catch((error: unknown) => (error as TroupeError).code);
  await until(async () => (await failureOfTell()) === "NOT_FOUND");
  for (const method of ["missing", "hidden"]) {
    await assert.rejects(kit.client.actor("d:1").tell(method), { code: "UNIMPLEMENTED", reason: "UNKNOWN_MESSAGE" });
  }
  await kit.client.actor("d:1").tell("add", 1);
  await assert.rejects(ask("v:1", "get"), { code: "NOT_FOUND", reason: "UNKNOWN_ACTOR" });
  await kit.deploy([d]);
  assert.deepEqual(await kit.state("d:1"), { n: 1 });
});

scenario("an actor's tell waits for a worker that has its method", async ({ kit, ask, d, definition }) => {
  await kit.deploy([durableActor({ ...definition, name: "e" })]);
  await ask("e:1", "tell", { to: "d:1", method: "added" });
  await kit.settle();
  const added = (context: DurableContext<State>) => ++context.state.n;
  await kit.deploy([durableActor({ name: d.name, state: definition.state, methods: { added } })]);
  assert.deepEqual(await kit.state("d:1"), { n: 1 });
});

scenario("an idempotency key keeps the error of an oversize turn", async ({ kit, ask, seen }) => {
  const large = () => seen.push("run") && "x".repeat(1 << 20);
  await kit.deploy([durableActor({ name: "d", state: () => 0, methods: { large } })]);
  for (let i = 0; i < 2; i++) {
    await assert.rejects(ask("d:1", "large", null, { idempotencyKey: "k" }), { reason: "TOO_LARGE" });
  }
  assert.deepEqual(seen, ["run"]);
});

scenario("a message that no worker can handle is reported once", async ({ kit, ask }) => {
  await ask("d:1", "send", { to: "d:2", method: "missing" });
  await assert.rejects(kit.settle(), { code: "UNIMPLEMENTED", message: /d:1 sends "missing" to d:2, .* method$/ });
  await kit.client.actor("d:3").tell("send", { to: "nobody:1", method: "add" });
  await assert.rejects(kit.advance(1), { message: /^[^\n]*d:3 sends "add" to nobody:1, .* actor type$/ });
  assert.equal(await kit.state("d:2"), undefined);
});

scenario("a handler knows its attempt, which a deferral keeps and a replay resets", async ({ kit, seen, until }) => {
  const job = durableActor({
    name: "d",
    state: () => 0,
    retry: { maxAttempts: 2, initialBackoffMs: 20 },
    methods: {
      run({ attempt }) {
        if (seen.push(attempt) === 2) throw new RetryLaterError(1);
        if (seen.length < 4) throw new Error("not yet");
      },
    },
  });
  await kit.deploy([job]);
  await kit.client.actor(job, "1").tell("run");
  await until(async () => (await kit.deadLetters("d:1")).length > 0);
  await kit.replay("d:1");
  await kit.client.actor(job, "1").ask("run");
  assert.deepEqual(seen, [1, 2, 2, 1, 1]);
});

scenario("an actor deletes itself with its reminders and dead letters", async ({ kit, ask, faults, hooks, until }) => {
  const stored = async () => [await kit.state("d:1"), await kit.reminders("d:1"), await kit.deadLetters("d:1")];
  faults.push(new DoNotRetryError("no"));
  await kit.client.actor("d:1").tell("flaky");
  await until(async () => (await kit.deadLetters("d:1")).length > 0);
  await ask("d:1", "add", 5);
  await ask("d:1", "remind", { when: { everyMs: 3_600_000 } });
  const before = await stored();
  await assert.rejects(ask("d:1", "destroy", "no name"), { code: "INVALID_ARGUMENT" });
  assert.deepEqual(await stored(), before);
  assert.equal(await ask("d:1", "destroy", "d:2"), 6);
  assert.deepEqual(await stored(), [undefined, [], []]);
  assert.deepEqual(await kit.state("d:2"), { n: 1 });
  await until(() => hooks.includes("-d:1 0"));
  assert.equal(await ask("d:1", "add", 1), 1);
});

scenario("a request with a timeout has one outcome", async ({ kit, ask, seen, until, d, definition }) => {
  const target = durableActor({ ...definition, name: "t" });
  await kit.deploy([d, target]);
  const request = { to: "t:1", method: "add", argument: 1 };
  await assert.rejects(ask("d:1", "request", { ...request, timeoutMs: -1 }), { code: "INVALID_ARGUMENT" });
  await ask("d:1", "request", { ...request, tag: "prompt", timeoutMs: 3_600_000 });
  await until(() => seen.length === 1);
  await kit.deploy([d]);
  await ask("d:1", "request", { ...request, tag: "late", timeoutMs: 100 });
  await until(() => seen.length === 2);
  await kit.deploy([d, target]);
  await until(async () => (await ask("t:1", "get")) === 2);
  await kit.advance(kit.endpoint ? 0 : 3_600_000);
  assert.deepEqual(seen, [
    ["t:1", "prompt", 1],
    ["t:1", "late", "timed out"],
  ]);
});

scenario("an inbox has its type's capacity", async ({ kit, definition }) => {
  const hold = () => Promise.reject(new RetryLaterError(3_600_000));
  const type = durableActor({ name: "small", state: definition.state, inboxCapacity: 2, methods: { hold } });
  await assert.rejects(kit.deploy([{ ...type, inboxCapacity: 1025 }]), { code: "INVALID_ARGUMENT" });
  await kit.deploy([type]);
  for (let i = 0; i < 2; i++) await kit.client.actor(type, "1").tell("hold");
  await assert.rejects(kit.client.actor(type, "1").tell("hold"), { reason: "MAILBOX_FULL" });
});

scenario("a deletion drops the outcomes of earlier requests", async ({ kit, ask, seen, until, definition }) => {
  const request = { to: "d:2", method: "add", argument: 1 };
  let answered = false;
  const close = (context: DurableContext<State>) => {
    if (!answered) throw new RetryLaterError(1);
    definition.methods.request(context, { ...request, tag: "open" });
    context.deleteActor();
  };
  await kit.deploy([durableActor({ ...definition, methods: { ...definition.methods, close } })]);
  await kit.client.actor("d:1").tell("close");
  await ask("d:1", "request", { ...request, tag: "queued" });
  await until(async () => (await ask("d:2", "get")) === 1);
  answered = true;
  await until(async () => (await ask("d:2", "get")) === 2);
  await ask("d:1", "request", { ...request, tag: "new" });
  await until(() => seen.length > 0);
  assert.deepEqual(seen, [["d:2", "new", 3]]);
});

scenario("replayed ticks run whatever happens to their reminder", async ({ kit, ask, until, definition }) => {
  let runs = 0;
  const bill = (context: DurableContext<State>) => {
    if (++runs <= 3) throw new DoNotRetryError("broken");
    if (runs === 4) context.remind("r", { afterMs: 3_600_000 }, "bill");
    else context.deleteActor();
  };
  await kit.deploy([durableActor({ ...definition, methods: { ...definition.methods, bill } })]);
  for (const count of [1, 2, 3]) {
    await ask("d:1", "remind", { when: { afterMs: 1 }, method: "bill" });
    await until(async () => (await kit.deadLetters("d:1")).length === count);
  }
  assert.equal(await kit.client.actor("d:1").replayDeadLetters(), 3);
  await until(() => runs === 6);
});

scenario("a result that cannot be committed has five attempts", async ({ kit, seen, until, definition }) => {
  const results: Record<string, (context: DurableContext<State>) => unknown> = {
    reply: () => NaN,
    state: ({ state }) => void (state.data = new Map()),
    large: ({ state }) => void (state.data = "x".repeat(1 << 20)),
    send: (context) => context.send("t:1", "run", NaN),
    reminder: (context) => context.remind("r", { afterMs: 1 }, "missing"),
  };
  const run = (context: DurableContext<State>) => seen.push(context.id) && results[context.id]?.(context);
  const retry = { ...definition.retry, maxAttempts: 9 };
  await kit.deploy([durableActor({ name: "t", state: definition.state, retry, methods: { run } })]);
  for (const id of Object.keys(results)) {
    await kit.client.actor(`t:${id}`).tell("run");
    await until(async () => (await kit.deadLetters(`t:${id}`)).length > 0);
    assert.equal(seen.splice(0).length, 5, id);
  }
});

scenario("a hung message runs once, and becomes a dead letter", async ({ kit, until, definition }) => {
  const runs: (() => void)[] = [];
  const hang = () => new Promise<void>((resolve) => runs.push(resolve) > 1 && resolve());
  const { state, retry } = definition;
  await kit.deploy([durableActor({ name: "t", state, retry, turnTimeoutMs: 500, methods: { hang } })]);
  await kit.client.actor("t:1").tell("hang");
  await until(async () => (await kit.deadLetters("t:1")).length > 0);
  assert.equal(runs.length, 1);
  await kit.client.actor("t:1").replayDeadLetters();
  runs[0]?.();
  await until(() => runs.length === 2);
});

scenario("an idempotency key does not keep the refusal of an argument", async ({ kit, ask, d }) => {
  await kit.deploy([{ ...d, decoders: { add: () => assert.fail("too new") } }]);
  await assert.rejects(ask("d:1", "add", 1, { idempotencyKey: "k" }), { code: "INVALID_ARGUMENT" });
  await kit.deploy([d]);
  assert.equal(await ask("d:1", "add", 1, { idempotencyKey: "k" }), 1);
});

scenario("an invalid effect does not deny that the handler has run", async ({ ask }) => {
  const undone = { name: "UnknownOutcomeError", code: "NOT_FOUND", message: /the handler may have run/ };
  await assert.rejects(ask("d:1", "send", { to: "none:1", method: "add" }, { idempotencyKey: "k" }), undone);
  const failed = { name: "TroupeError", code: "INVALID_ARGUMENT", message: /the handler may have run.*was delivered/ };
  await assert.rejects(ask("d:1", "send", { to: "v:1", method: "add" }, { idempotencyKey: "k" }), failed);
  assert.equal(await ask("d:1", "add", 1, { idempotencyKey: "k" }), 1);
  await assert.rejects(ask("v:1", "tell", { to: "d:", method: "add" }), { message: /the message was delivered/ });
});

scenario("due reminders run earliest first, and before a later message", async ({ kit, ask, seen, until }) => {
  const offer = durableActor({
    name: "offer",
    state: () => 0,
    methods: {
      begin(context) {
        context.send(context.actor, "note", 3);
        for (const n of [2, 1]) context.remind(`r${n}`, { atMs: Date.UTC(2020, 1, n) }, "note", n);
      },
      note: (_context, n: number) => seen.push(n),
    },
  });
  await kit.deploy([offer]);
  await ask("offer:1", "begin");
  await until(() => seen.length === 3);
  assert.deepEqual(seen, [1, 2, 3]);
});

scenario("settle and advance wait for a run's steps, children and timers", async ({ kit }) => {
  const math = steps({ name: "math", methods: { double: (_context, n: number) => setTimeout(50, 2 * n) } });
  const inner = workflow({ name: "inner", run: (flow, n: number) => flow.call(math, "double", n) });
  const outer = workflow({
    name: "outer",
    async run(flow) {
      const n = await flow.start(inner, await flow.call(math, "double", 1));
      flow.setProgress(n);
      await flow.signal("go");
      await flow.sleep(200);
      return flow.call(math, "double", n);
    },
  });
  await kit.deploy([math, inner, outer]);
  const run = kit.client.workflow(outer, "1");
  await run.start();
  await kit.settle();
  assert.equal((await run.status()).progress, 4);
  await run.signal("go");
  await kit.advance(200);
  assert.equal((await run.status()).result, 8);
  const calls = (await kit.sent("outer:1")).map(({ kind, method, argument }) => [kind, method, argument]);
  assert.deepEqual(
    calls,
    [1, 4].map((n) => ["request", "double", n]),
  );
  assert.equal(await run.signal("go"), false);
});

test("message IDs do not recur in another kit", async (t) => {
  const { d, seen } = fixture();
  for (const kit of [await startInProcess([d]), await startInProcess([d])]) {
    t.after(() => kit.close());
    await kit.client.actor("d:1").tell("flaky");
    await kit.client.actor("d:1").ask("flaky");
  }
  assert.equal(new Set(seen).size, 4);
});
