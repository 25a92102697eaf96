import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { durableActor, type SubscribeOptions, UnknownOutcomeError } from "../src/api.js";
import { HandlerLanes } from "../src/handler-lanes.js";
import { startInProcess } from "../src/testing/index.js";
import { accepting, connectTo, settle, until } from "./fake-socket.js";

const job = durableActor({ name: "job", state: () => ({ n: 0n }), methods: { end: (turn) => turn.deleteActor() } });

/** A node that gives these responses or error codes to its calls, and then stays silent. */
function answering(...answers: (object | number)[]) {
  return accepting(({ id, method }, socket) => {
    const answer = method && answers.shift();
    if (typeof answer === "number") socket.reply({ id, status: { code: answer } });
    else if (answer) socket.reply({ id, message: answer, status: {} });
  });
}

test("a wait outlasts long polls and a failover, and keeps the state's types", async (t) => {
  const idle = { idle: true, state: { json: '{"n":1\t}' } };
  const { client, socket } = connectTo(t, [answering({ queued: 1 }, 14), answering(idle)]);
  const { state } = await client.actor(job, "1").waitIdle({ timeoutMs: Infinity });
  assert.equal(state?.n, 1n);
  assert.deepEqual(socket(1).frames.at(-1)?.message, { actor: "job:1", wait_ms: 20_000 });
});

test("a wait ends at its timeout or signal, and keeps its node", async (t) => {
  const { client, sockets } = connectTo(t, [answering(), answering()]);
  await assert.rejects(client.actor("job:1").waitIdle({ timeoutMs: 20 }), { code: "DEADLINE_EXCEEDED" });
  await assert.rejects(client.actor("job:1").waitIdle({ signal: AbortSignal.timeout(20) }), { code: "CANCELLED" });
  assert.equal(sockets.length, 1);
});

test("a run's result waits for its end, and polls a node that answers early or has too many waits", async (t) => {
  const running = { run: { status: "RUNNING" } };
  const answers = [running, 8, running, { run: { status: "COMPLETED", result_json: "7" } }];
  const { client, socket } = connectTo(t, [answering(...answers)]);
  const startedAt = performance.now();
  assert.equal(await client.workflow("order", "1").result({ timeoutMs: Infinity }), 7);
  assert.ok(performance.now() - startedAt > 150);
  assert.deepEqual(socket(0).frames.at(-1)?.message, { actor: "order:1", wait_ms: 20_000 });
});

test("a feed names its target, and shows in the topic's description", async (t) => {
  const consumers = [{ name: "a", feed: { actor_type: "job", method: "end" } }, { name: "b" }];
  const { client, socket } = connectTo(t, [answering({ created: true }, { consumers })]);
  const topic = client.topic("t");
  assert.equal(await topic.feed("a", { to: job, method: "end" }), true);
  assert.deepEqual(socket(0).frames.at(-1)?.message, { topic: "t", consumer: "a", actor_type: "job", method: "end" });
  const feeds = (await topic.describe()).consumers.map(({ feed }) => feed);
  assert.deepEqual(feeds, [{ to: "job", method: "end", paused: "" }, undefined]);
});

test("a value that the node cannot show differs from none", async (t) => {
  const hidden = { size_bytes: 2 };
  const dead_letters = [{ message: hidden }, { message: { json: "{" } }, { message: {} }];
  const { client } = connectTo(t, [answering({ state: hidden, dead_letters })]);
  const { stateOmitted, deadLetters } = await client.actor("job:1").status();
  assert.deepEqual([stateOmitted, ...deadLetters.map((each) => each.argumentOmitted)], [true, true, true, false]);
});

test("listings and replays continue after an empty page", async (t) => {
  const more = { next_page_token: "t" };
  const last = { actors: ["job:1"], keys: ["k"], dead_letters: [{}], count: 2, skipped: 1 };
  const replayed = { ...more, count: 1 };
  const node = answering(more, last, more, last, more, last, { next: "7" }, last, replayed, last, replayed, 7);
  const { client } = connectTo(t, [node]);
  const letters = [client.deadLetters(job), client.actor("job:1").deadLetters()];
  for (const listing of [client.listActors(job), client.statePool("p").keys(), ...letters]) {
    assert.deepEqual([(await listing.next()).done, (await listing.next()).done], [false, true]);
  }
  assert.deepEqual(await client.replayDeadLetters(job), { count: 3, skipped: 1 });
  await assert.rejects(client.replayDeadLetters(job), UnknownOutcomeError);
  await assert.rejects(client.listActors("").next(), { code: "INVALID_ARGUMENT" });
});

test("the in-process kit names the remedy for a call that it lacks", async (t) => {
  const kit = await startInProcess([job]);
  t.after(() => kit.close());
  await assert.rejects(kit.client.actor(job, "1").delete(), { code: "UNIMPLEMENTED", message: /startWithNode/ });
  await assert.rejects(kit.client.replayDeadLetters(job), { code: "UNIMPLEMENTED", message: /startWithNode/ });
});

/** Delivers messages whose topic is the first letter of their ID. Each handler runs until `finish`. */
async function subscribe(t: TestContext, ids: string[], options: SubscribeOptions, ack_token = "0") {
  const messages = ids.map((id) => ({ id, topic: id[0], ack_token }));
  const node = accepting(({ id, method, end }, socket) => {
    if (method) socket.reply({ id, message: { opened: true, messages } });
    if (end) socket.reply({ id, status: {} });
  });
  const { client, socket } = connectTo(t, [node]);
  const running = new Map<string, () => void>();
  const handler = ({ id }: { id: string }) => new Promise<void>((resolve) => running.set(id, resolve));
  const subscription = await client.pubsub.subscribe("#", handler, options);
  await until(() => running.size > 0);
  /** Gives the IDs that run afterwards. */
  const finish = async (id = "") => {
    running.get(id)?.();
    running.delete(id);
    await settle();
    return [...running.keys()].join();
  };
  return { client, socket, subscription, finish, ended: () => socket().frames.some(({ end }) => end) };
}

test("a subscription runs up to its concurrency, and acknowledges all that run before it ends", async (t) => {
  const { subscription, finish, ended } = await subscribe(t, ["a1", "a2", "a3", "a4"], { concurrency: 2 }, "1");
  assert.deepEqual([await finish(), await finish("a2")], ["a1,a2", "a1,a3"]);
  const closed = subscription.close();
  assert.deepEqual([await finish("a3"), ended(), await finish("a1"), ended()], ["a1", false, "", true]);
  await closed;
});

test("a busy topic keeps its order, holds up no other, and is drained after the stream's end", async (t) => {
  const { subscription, finish } = await subscribe(t, ["a1", "a2", "b1"], { concurrency: 3, ordered: true });
  let drained = false;
  void subscription.drain().then(() => (drained = true));
  assert.deepEqual([await finish(), await finish("b1"), await finish("a1"), drained], ["a1,b1", "a1", "a2", false]);
  await finish("a2");
  await until(() => drained);
});

test("an ordered subscription reports a gap after the messages before it", async (t) => {
  let gaps = 0;
  const { socket, finish } = await subscribe(t, ["a1", "a2"], { concurrency: 2, ordered: true, onGap: () => gaps++ });
  socket().reply({ id: 1, message: { gap: {} } });
  assert.deepEqual([await finish("a1"), gaps, await finish("a2"), gaps], ["a2", 0, "", 1]);
});

test("no waiting message is handled after a drain's timeout, or once the client is closed", async (t) => {
  for (const drains of [true, false]) {
    const { client, subscription, finish } = await subscribe(t, ["a1", "a2"], { concurrency: 2, ordered: true });
    if (drains) await subscription.drain({ timeoutMs: 1 });
    else client.close();
    assert.equal(await finish("a1"), "");
  }
});

test("the messages that wait for a topic have a limit in number and size", async () => {
  const accepted = async (bytes: number) => {
    const lanes = new HandlerLanes(2);
    let count = 0;
    const fill = async () => {
      for (; count < 5000; count++) await lanes.add("a", { bytes, handle: () => new Promise(() => undefined) });
    };
    await Promise.race([fill(), settle()]);
    return count;
  };
  assert.deepEqual([await accepted(0), await accepted(1 << 20)], [1024, 8]);
});
