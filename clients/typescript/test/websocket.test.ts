import assert from "node:assert/strict";
import { test } from "node:test";

import { connect, text } from "../src/browser.js";
import { runOverdueTimers } from "../src/time.js";
import { accepting, answering, connectTo, type Script, settle, throttleTimers } from "./fake-socket.js";

const OK = { status: { code: 0 } };
const UNKNOWN = { name: "UnknownOutcomeError" };
const known = (code: string) => ({ name: "TroupeError", code });

const breaking = accepting((_frame, socket) => socket.close());
const opening = accepting(({ id, method }, socket) => method && socket.reply({ id, message: { opened: true } }));

function rejecting(code: number): Script {
  return (_frame, socket) => socket.reply({ status: { code, message: "rejected" } });
}

function failing(code: number, type: string, fields: object = {}): Script {
  return answering({ status: { code, details: [{ "@type": `type.googleapis.com/${type}`, ...fields }] } });
}

test("calls share a connection, follow the hello, and are JSON", async (t) => {
  throttleTimers(t);
  const reply = { value: "Yg==", version: "9007199254740993", from_the_future: 1 };
  const { client, sockets, socket } = connectTo(t, [answering({ message: reply, ...OK })], { token: "secret" });
  const [entry] = await Promise.all([client.kv.get("a"), client.kv.get("a")]);
  assert.deepEqual([entry && text(entry.value), entry?.version], ["b", 9007199254740993n]);
  assert.deepEqual(
    sockets.map(({ url, protocol }) => [url, protocol]),
    [["wss://node:1/v1/rpc", "troupe.v1"]],
  );
  const get = { method: "/troupe.kv.v1.KvService/Get", message: { key: "YQ==" }, timeout_ms: 10_000 };
  const hello = { token: "secret", identify: true };
  assert.deepEqual(socket().frames, [{ hello }, { id: 1, ...get }, { id: 2, ...get }]);
});

test("endpoints are URLs, and a token needs TLS", async (t) => {
  for (const endpoint of ["127.0.0.1:7301", "node:7301", "ftp://node", "ws://node/#x", ""]) {
    assert.throws(() => connect({ endpoints: [endpoint] }), { code: "INVALID_ARGUMENT", message: /ws:\/\/HOST/ });
  }
  assert.throws(() => connect({ endpoints: ["wss://a", "http://b"], token: "t" }), /in the clear/);
  assert.throws(() => connect({ endpoints: ["wss://a"], token: "t\n" }), /printable/);
  assert.throws(() => connect({ endpoints: ["ws://a"], ...{ tls: {} } }), /remove tls/);
  const { client, socket } = connectTo(t, [answering(OK)], { endpoints: ["https://proxy:1/troupe/rpc"] });
  await client.kv.set("k", "v");
  assert.equal(socket().url, "wss://proxy:1/troupe/rpc");
});

test("a publish moves on from nodes that did not accept the connection", async (t) => {
  const closing: Script = (_hello, socket) => socket.close();
  const closingAfterHello: Script = (_hello, socket) => {
    socket.reply({ hello: {} });
    socket.readyState = 2;
  };
  const { client, sockets } = connectTo(t, [undefined, closing, rejecting(8), closingAfterHello, answering(OK)]);
  await client.pubsub.publish("t", "m");
  assert.deepEqual(
    sockets.filter(({ frames }) => frames.some(({ method }) => method)).map(({ url }) => new URL(url).port),
    ["5"],
  );
});

test("a rejected caller and a missing hello are known outcomes", async (t) => {
  const rejected = connectTo(t, [undefined, rejecting(16), answering(OK)]);
  await assert.rejects(rejected.client.kv.set("k", "v"), { ...known("UNAUTHENTICATED"), message: "rejected" });
  const silent = connectTo(t, [() => undefined]);
  await assert.rejects(silent.client.kv.set("k", "v", { timeoutMs: 50 }), known("UNAVAILABLE"));
});

test("a call that was sent has an unknown outcome if its connection ends, for whatever reason", async (t) => {
  const garbage = accepting((_frame, socket) => socket.reply("not JSON"));
  for (const script of [breaking, accepting(rejecting(16)), garbage, answering({ message: 7, ...OK })]) {
    const { client, sockets, socket } = connectTo(t, [script, answering(OK)]);
    await assert.rejects(client.pubsub.publish("t", "m"), UNKNOWN);
    assert.deepEqual([sockets.length, socket().readyState], [1, 3]);
  }
});

test("a write is retried on a new connection with the same request ID", async (t) => {
  const breakingOnce: Script = (frame, socket) => {
    scripts[0] = answering({ message: { version: "3" }, ...OK });
    breaking(frame, socket);
  };
  const scripts = [breakingOnce];
  const { client, socket } = connectTo(t, scripts);
  assert.equal(await client.kv.set("k", "v"), 3n);
  assert.match(JSON.stringify(socket(0).frames[1]?.message), /request_id/);
  assert.deepEqual(socket(1).frames[1]?.message, socket(0).frames[1]?.message);
});

test("the details of a status decide what an error means", async (t) => {
  const callError = (reason: string, delivery: string) =>
    failing(14, "troupe.actor.v1.CallError", { reason, delivery });
  const { client } = connectTo(t, [
    callError("HOST_UNAVAILABLE", "NOT_DELIVERED"),
    failing(8, "google.rpc.RetryInfo", { retry_delay: "0.1s" }),
    callError("APPLICATION", "DELIVERED"),
  ]);
  await assert.rejects(client.actor("a").ask("m"), { ...known("UNAVAILABLE"), reason: "APPLICATION" });
  const { kv } = connectTo(t, [failing(9, "troupe.kv.v1.KeyState", { exists: true, version: "4" })]).client;
  await assert.rejects(kv.set("k", "v"), { name: "ConditionFailedError", currentVersion: 4n });
});

test("a deadline and an abort cancel only their call, and a late reply is ignored", async (t) => {
  const { client, socket } = connectTo(t, [accepting()]);
  const controller = new AbortController();
  const aborted = client.actor("a").ask("m", 1, { signal: controller.signal });
  await settle();
  await assert.rejects(client.actor("a").ask("m", 1, { timeoutMs: 50 }), { ...UNKNOWN, code: "DEADLINE_EXCEEDED" });
  controller.abort();
  await assert.rejects(aborted, { ...UNKNOWN, code: "CANCELLED" });
  socket().reply({ id: 2, ...OK });
  assert.deepEqual(socket().frames.slice(3), [
    { id: 2, cancel: true },
    { id: 1, cancel: true },
  ]);
  assert.equal(socket().readyState, 1);
});

test("a huge request, and one that finds the socket's buffer full, are not sent", async (t) => {
  const { client, socket } = connectTo(t, [answering(OK)]);
  await assert.rejects(client.kv.set("k", new Uint8Array(5 << 20)), known("INVALID_ARGUMENT"));
  await assert.rejects(client.actor("a").ask("m", "€".repeat(2 << 20)), known("INVALID_ARGUMENT"));
  await assert.rejects(client.statePool("p").get(Array<string>(250_000).fill("a")), known("INVALID_ARGUMENT"));
  socket().bufferedAmount = 65 << 20;
  await assert.rejects(client.kv.set("k", "v"), known("RESOURCE_EXHAUSTED"));
  assert.equal(socket().frames.length, 1);
});

test("a stream reports what was consumed, not what arrived, and gives its messages before its error", async (t) => {
  const event = { events: [{ type: "PUT" }] };
  const script = accepting(({ id, method }, socket) => method && socket.reply({ id, message: {} }));
  const { client, socket } = connectTo(t, [script]);
  const events = (await client.kv.watch("k"))[Symbol.asyncIterator]();
  const reports = () => socket().frames.flatMap(({ taken }) => taken ?? []);
  for (let i = 0; i < 150; i++) socket().reply({ id: 1, message: event });
  await settle();
  assert.deepEqual(reports(), [1]);
  for (let i = 0; i < 150; i++) await events.next();
  assert.deepEqual(reports(), [1, 64, 128, 151]);

  socket().reply({ id: 1, message: event, status: { code: 11 } });
  assert.equal((await events.next()).value?.type, "PUT");
  await assert.rejects(events.next(), known("OUT_OF_RANGE"));
});

test("closing a subscription ends its requests, and closing the client its socket", async (t) => {
  const script: Script = (frame, socket) => (frame.end ? socket.reply({ id: 1, ...OK }) : opening(frame, socket));
  const { client, socket } = connectTo(t, [script]);
  await (await client.pubsub.subscribe("t", () => undefined)).close();
  assert.deepEqual(socket().frames.at(-1), { id: 1, end: true });
  client.close();
  assert.equal(socket().readyState, 3);
});

test("calls that wait for a node that is down share their attempts to connect", async (t) => {
  const { client, sockets } = connectTo(t, [undefined], { timeoutMs: 300 });
  await Promise.all(Array.from({ length: 100 }, () => assert.rejects(client.kv.get("k"), known("UNAVAILABLE"))));
  assert.ok(sockets.length <= 4, `${sockets.length} sockets`);
});

test("without timers, the node's heartbeats keep streams and leases alive", async (t) => {
  const skip = throttleTimers(t);
  const lease = answering({ message: { lease: "1", ttl_ms: "10000" }, ...OK });
  const script: Script = (frame, socket) => (frame.method?.includes("Lease") ? lease : opening)(frame, socket);
  const { client, socket } = connectTo(t, [script]);
  await client.pubsub.subscribe("t", () => undefined);
  const { signal } = await client.grantLease(10_000);
  for (let i = 0; i < 30; i++) {
    skip(2001);
    socket().reply({ id: 1, message: {} });
    await settle();
  }
  const { frames } = socket();
  assert.equal(frames.filter(({ id, message }) => id === 1 && JSON.stringify(message) === "{}").length, 30);
  assert.equal(frames.filter(({ method }) => method?.endsWith("/KeepAlive")).length, 15);
  assert.equal(signal.aborted, false);
});

test("a silent connection is closed, but not one whose frames are large or had to wait for the page", async (t) => {
  const skip = throttleTimers(t);
  const pass = (ms: number) => {
    skip(ms);
    runOverdueTimers();
  };
  const { client, socket } = connectTo(t, [accepting()]);
  const ask = client.actor("a").ask("m", 1, { timeoutMs: 600_000 });
  await settle();
  pass(60_000);
  socket().reply({});
  pass(1000);
  pass(2000);
  socket().reply({ next_bytes: 1_600_000 });
  pass(50_000);
  assert.deepEqual(socket().frames.at(-1), {});
  pass(52_000);
  pass(1000);
  assert.equal(socket().readyState, 1);
  pass(2000);
  pass(1000);
  await assert.rejects(ask, { ...UNKNOWN, message: /sent nothing for 3500 ms/ });
  assert.equal(socket().readyState, 3);
});
