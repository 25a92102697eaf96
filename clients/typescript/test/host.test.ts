import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { test, type TestContext } from "node:test";

import { type ActorContext, durableActor, type HostOptions, virtualActor } from "../src/api.js";
import { keepChainsIn } from "../src/call-chain.js";
import { accepting, connectTo, settle, throttleTimers, until } from "./fake-socket.js";

interface Sent {
  open?: { concurrency: number; client: string; types: object[] };
  leftover?: number;
  results?: { id: string; more?: boolean; turns?: { reply_json?: string; code?: number }[] }[];
  message?: string;
  callers?: string[];
}

/** Hosts actors whose method `hold` runs until the test lets it return. */
async function start(t: TestContext, options: HostOptions = {}) {
  const node = accepting(({ id, method, message }, socket) => {
    if ((message as Sent | undefined)?.message === "hold") return;
    if (method?.endsWith("/Host")) socket.reply({ id, message: { opened: true } });
    else if (method) socket.reply({ id, message: {}, status: {} });
  });
  const logged: string[] = [];
  const { client, sockets } = connectTo(t, [node, node], { log: (message) => logged.push(message) });
  const held: { context: ActorContext<{ n: number }>; finish: () => void }[] = [];
  const type = virtualActor({
    name: "a",
    state: () => ({ n: 0 }),
    methods: {
      add: (context) => ++context.state.n,
      hold: (context) => new Promise<void>((finish) => held.push({ context, finish })),
      async relay(context) {
        await context.client.actor("a:own").ask("add");
        await client.actor("a:any").ask("add");
        await client.actor("a:any").tell("add");
        void settle().then(() => client.actor("a:late").ask("add"));
      },
    },
  });
  await client.host([type], options);
  const sent = (index = 0) => (sockets[index]?.frames ?? []).flatMap(({ message }) => (message ?? []) as Sent);
  const reply = async (message: object) => {
    sockets.at(-1)?.reply({ id: 1, message });
    await settle();
  };
  const invoke = (id: number, methods: string[], instance = id, callers: string[] = []) => {
    const turns = methods.map((method) => ({ method, callers }));
    return reply({ invocations: [{ id, instance, actor: `a:${instance}`, turns }] });
  };
  const results = (index = 0) =>
    sent(index)
      .flatMap((message) => message.results ?? [])
      .map(({ id, turns = [], more }) => [Number(id), turns.map((turn) => turn.code ?? turn.reply_json ?? ""), !!more]);
  const finish = async (index: number) => {
    held[index]?.finish();
    await settle();
  };
  return { client, sockets, logged, held, sent, reply, invoke, results, finish };
}

test("finished turns do not wait for a slow one, and no turn starts after it", async (t) => {
  const { invoke, results, finish } = await start(t);
  // Even on a slow machine, the second turn starts in time.
  t.mock.method(performance, "now", () => 0);
  await invoke(1, ["add", "hold", "add"]);
  await until(() => results().length > 0);
  await finish(0);
  assert.deepEqual(results(), [
    [1, ["1"], true],
    [1, [""], false],
  ]);
});

test("the node learns that the first of several turns is still running", async (t) => {
  const { invoke, results, finish } = await start(t);
  await invoke(1, ["hold", "add"]);
  await until(() => results().length > 0);
  await finish(0);
  assert.deepEqual(results(), [
    [1, [], true],
    [1, [""], false],
  ]);
});

test("results that are ready together travel in one message", async (t) => {
  const { reply, sent } = await start(t);
  await reply({
    invocations: [1, 2].map((id) => ({ id, instance: id, actor: `a:${id}`, turns: [{ method: "add" }] })),
  });
  assert.deepEqual(
    sent().flatMap(({ results }) => results?.length ?? []),
    [2],
  );
});

test("a queued invocation starts while all handlers wait in asks", async (t) => {
  const { invoke, held, results, finish } = await start(t, { concurrency: 1 });
  await invoke(1, ["hold"]);
  await invoke(2, ["add"]);
  assert.deepEqual(results(), []);
  const queued = held[0]?.context.client.actor("a:2");
  queued?.ask("hold").catch(() => undefined);
  await until(() => results().length > 0);
  assert.deepEqual(results(), [[2, ["1"], false]]);
  await finish(0);
});

test("an abandoned handler is cancelled, loses its object, and counts until it returns", async (t) => {
  // No partial result is sent, however slow the machine is.
  throttleTimers(t);
  const { invoke, reply, held, results, finish } = await start(t, { concurrency: 1 });
  await invoke(1, ["add"], 1);
  await invoke(2, ["hold", "add"], 1);
  await invoke(3, ["hold"]);
  await reply({ passivated: [1, 3] });
  await invoke(4, ["add"], 1);
  assert.deepEqual([held.length, held[0]?.context.signal.aborted], [1, true]);
  await invoke(5, ["add"], 5, ["a:1"]);
  await finish(0);
  assert.deepEqual(results(), [
    [1, ["1"], false],
    [3, [1], false],
    [5, ["1"], false],
    [2, [""], false],
    [4, ["1"], false],
  ]);
});

test("a host moves to the next node, and reports the handlers that are left over", async (t) => {
  const { invoke, sockets, sent, held, logged, results, finish } = await start(t, { concurrency: 1 });
  await invoke(1, ["hold"]);
  const cancelled = once(held[0]?.context.signal as AbortSignal, "abort");
  sockets[0]?.reply({ id: 1, status: { code: 14, message: "cut off" } });
  await cancelled;
  await until(() => logged.length === 2);
  assert.match(logged.join("\n"), /lost its connection.*cut off\n.*connected again/);
  await invoke(1, ["add"]);
  assert.deepEqual([sockets[1]?.url, sent(1)[0]?.leftover, results(1)], ["wss://node:2/v1/rpc", 1, []]);
  await finish(0);
  assert.deepEqual([sent(1)[1], results(1)], [{ leftover: 0 }, [[1, ["1"], false]]]);
});

test("asks name the actors that wait for them, but only during the turn", async (t) => {
  for (const anyClient of [undefined, ["a:0", "a:1"]]) {
    if (anyClient) keepChainsIn(new AsyncLocalStorage());
    const { invoke, sent } = await start(t);
    await invoke(1, ["relay"], 1, ["a:0"]);
    const calls = () => sent().filter((message) => "actor" in message);
    await until(() => calls().length === 4);
    assert.deepEqual(
      calls().map(({ callers }) => callers),
      [["a:0", "a:1"], anyClient, undefined, undefined],
    );
    await settle(); // Closing the client before the reply to the late ask would reject it.
  }
});

test("options are declared, and bad ones refused", async (t) => {
  const { client, sent } = await start(t);
  assert.equal(sent()[0]?.open?.concurrency, 1024);
  assert.match(sent()[0]?.open?.client ?? "", /^browser /);
  const host = (options: object, concurrency?: number) =>
    client.host([durableActor({ name: "d", state: () => 0, methods: {}, ...options })], { concurrency });
  await host({ turnTimeoutMs: 3_600_000, retry: { maxDurationMs: 2 ** 32, backoffMultiplier: 1.5 } });
  assert.deepEqual(sent().findLast(({ open }) => open)?.open?.types, [
    {
      name: "d",
      durable: true,
      turn_timeout_ms: 3_600_000,
      retry: { max_duration_ms: "4294967296", backoff_multiplier: 1.5 },
    },
  ]);
  await assert.rejects(host({}, 0), /concurrency must be/);
  await assert.rejects(host({ turnTimeoutMs: 3_600_001 }), /turnTimeoutMs must be/);
  await assert.rejects(host({ retry: { backoffMultiplier: 0.5 } }), /backoffMultiplier must be/);
  await assert.rejects(host({ retry: { maxAttempts: NaN } }), /maxAttempts must be/);
});

test("the signal of a finished turn fires when its instance ends", async (t) => {
  const { invoke, reply, sockets, held, finish } = await start(t);
  for (const i of [0, 1]) {
    await invoke(i + 1, ["hold"]);
    await finish(i);
  }
  const aborted = () => held.map(({ context }) => context.signal.aborted);
  await reply({ passivated: [1] });
  assert.deepEqual(aborted(), [true, false]);
  sockets[0]?.reply({ id: 1, status: { code: 14 } });
  await settle();
  assert.deepEqual(aborted(), [true, true]);
});
