import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { format } from "node:util";

import { durableActor, type DurableContext, type DurableDefinition, type TroupeError } from "../src/api.js";
import { accepting, connectTo, settle, until } from "./fake-socket.js";

type Definition = Omit<DurableDefinition<{ n: number }, string>, "name" | "state">;

/** Hosts a durable type on a node that answers no call, and ends the stream at a drain. */
async function start(t: TestContext, definition: Definition) {
  const node = accepting(({ id, method, message }, socket) => {
    if (method?.endsWith("/Host")) socket.reply({ id, message: { opened: true } });
    if ((message as { drain?: boolean } | undefined)?.drain) socket.reply({ id, status: {} });
  });
  const { client, socket } = connectTo(t, [node]);
  const logged: string[] = [];
  t.mock.method(console, "error", (...values: unknown[]) => logged.push(format(...values)));
  const host = await client.host([durableActor({ name: "a", state: () => ({ n: 0 }), ...definition })]);
  const reply = async (message: object) => {
    socket().reply({ id: 1, message });
    await settle();
  };
  const invoke = (instance: number, ...methods: string[]) => {
    const turns = methods.map((method) => ({ method, message_id: "m" }));
    return reply({ invocations: [{ id: instance, instance, actor: "a:1", turns }] });
  };
  type Sent = { results?: { turns: { code?: number; error?: string }[] }[] } | undefined;
  const turns = () => socket().frames.flatMap(({ message }) => (message as Sent)?.results?.[0]?.turns ?? []);
  return { host, logged, reply, invoke, turns };
}

test("mistakes in a handler or hook name their remedy", async (t) => {
  let hookWrites = true;
  const { invoke, turns } = await start(t, {
    onActivate: ({ state }) => hookWrites && state.n++,
    methods: {
      request: (context) => context.request("a:2", "m", 1, { replyTo: "request" }),
      tell: (context) => context.tell("a:2", "m"),
    },
    readOnly: ["tell"],
  });
  await invoke(1, "request");
  hookWrites = false;
  await invoke(1, "request");
  await invoke(1, "tell");
  const errors = turns().map(({ error }) => error);
  assert.match(errors.join("\n"), /do that in a method\n.*add it to the replies of a\n.*remove it from readOnly/);
});

test("a handler's exception is logged with its stack trace", async (t) => {
  const faultyHandler = () => assert.fail(new TypeError("a bug"));
  const { invoke, logged } = await start(t, { methods: { m: faultyHandler } });
  await invoke(1, "m");
  assert.match(logged.join(), /m of a:1 failed TypeError: a bug\n +at .*faultyHandler/);
});

test("no turn follows one that passivates", async (t) => {
  t.mock.method(performance, "now", () => 0);
  const { invoke, turns } = await start(t, { methods: { m: (context) => context.passivate() } });
  await invoke(1, "m", "m");
  assert.deepEqual(turns(), [{ passivate: true }]);
});

test("a cancelled turn's ask ends, and the passivation hook waits for its handler", async (t) => {
  const steps: string[] = [];
  let finish = (): void => undefined;
  const { invoke, reply } = await start(t, {
    onPassivate: () => steps.push("passivated"),
    methods: {
      async m(context) {
        await context.ask("a:2", "m").catch((error: unknown) => steps.push((error as TroupeError).code));
        await new Promise<void>((resolve) => (finish = resolve));
      },
    },
  });
  await invoke(1, "m");
  await reply({ passivated: [1] });
  assert.deepEqual(steps, ["CANCELLED"]);
  finish();
  await settle();
  assert.deepEqual(steps, ["CANCELLED", "passivated"]);
});

test("a passivation hook that hangs holds up neither the actor nor the drain", async (t) => {
  const signals: AbortSignal[] = [];
  const { host, invoke, reply, turns } = await start(t, {
    onActivate: () => undefined,
    onPassivate: ({ signal }) => new Promise(() => signals.push(signal)),
    methods: { m: () => 0 },
  });
  await invoke(1, "m");
  await reply({ passivated: [1] });
  await invoke(2, "m");
  await until(() => turns().length === 2);
  await host.close({ timeoutMs: 50 });
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [true, true],
  );
});

test("a context cannot ask after its handler has returned or thrown", async (t) => {
  const asks: (() => Promise<unknown>)[] = [];
  const { invoke } = await start(t, {
    methods: { m: (context) => assert.equal(asks.push(() => context.ask("a:2", "m", 1, { timeoutMs: 100 })), 1) },
  });
  await invoke(1, "m");
  await invoke(1, "m");
  assert.equal(asks.length, 2);
  for (const ask of asks) await assert.rejects(ask, { code: "FAILED_PRECONDITION", message: /has returned/ });
});

test("an effect after the handler has returned is logged", async (t) => {
  const contexts: DurableContext<unknown>[] = [];
  const { invoke, logged } = await start(t, { methods: { m: (context) => void contexts.push(context) } });
  await invoke(1, "m");
  for (const context of contexts) {
    context.send("a:2", "m");
    context.request("a:2", "m", 1, { replyTo: "m" });
    context.tell("a:2", "m");
    context.remind("r", { afterMs: 1 }, "m");
    context.cancelReminder("r");
    context.deleteState();
    context.passivate();
  }
  assert.deepEqual(
    logged.map((line) => /m of a:1 called (\w+) too late[^]*context\.test/.exec(line)?.[1]),
    ["send", "request", "tell", "remind", "cancelReminder", "deleteState", "passivate"],
  );
});

test("a failed ask is no unhandled rejection, and is logged unless it is awaited", async (t) => {
  const { invoke, logged, turns } = await start(t, {
    methods: {
      async m(context) {
        const awaitedLater = context.ask("a:2", "m", NaN);
        void context.ask("a:2", "m", Infinity);
        await settle();
        await assert.rejects(awaitedLater, /NaN/);
        void context.ask("a:2", "m", 1, { timeoutMs: 1 });
      },
    },
  });
  await invoke(1, "m");
  await until(() => logged.length >= 2);
  assert.deepEqual(turns(), [{}]);
  assert.deepEqual(
    logged.map((line) => /m of a:1 has not awaited an ask [^]*?(Infinity|DEADLINE_EXCEEDED)/.exec(line)?.[1]),
    ["Infinity", "DEADLINE_EXCEEDED"],
  );
});

test("the passivation hook does not get the state of an abandoned turn", async (t) => {
  const states: number[] = [];
  const { invoke, reply } = await start(t, {
    onPassivate: ({ state }) => states.push(state.n),
    methods: { m: ({ state, signal }) => new Promise((resolve) => (signal.onabort = () => resolve(++state.n))) },
  });
  await invoke(1, "m");
  await reply({ passivated: [1] });
  await until(() => states.length > 0);
  assert.deepEqual(states, [0]);
});

test("a mock with only some members of a context type-checks with an assertion", () => {
  const sent: string[] = [];
  const handler = (context: DurableContext<{ n: number }>) => context.send("a:2", "m", context.state.n);
  const send = (actor: string, method: string, argument?: unknown) => void sent.push(format(actor, method, argument));
  handler({ actor: "a:1", state: { n: 1 }, send } as DurableContext<{ n: number }>);
  assert.deepEqual(sent, ["a:2 m 1"]);
});
