import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";

import { status } from "@grpc/grpc-js";

import type { Routes } from "../src/gen/troupe/kv/v1/kv_pb.js";
import { transportsOf } from "../src/grpc.js";
import { RouteTable } from "../src/routing/route-table.js";
import type { RoutedNode } from "../src/routing/routed-node.js";
import { loadSlotOf } from "../src/routing/slot.js";
import { bytes } from "../src/values.js";
import { until } from "./fake-socket.js";
import { failure, idInUse, ledBy, open, SessionNode } from "./session-node.js";

// The versions with which the nodes answer.
const BY_ENDPOINT = 1n;
const BY_LEADER = 2n;

async function startNodes(t: TestContext) {
  const [endpoint, leader] = [await SessionNode.start(t, BY_ENDPOINT), await SessionNode.start(t, BY_LEADER)];
  endpoint.routes = ledBy(1, 1n, leader.address);
  return { endpoint, leader };
}

async function startRouted(t: TestContext) {
  const nodes = await startNodes(t);
  const client = open(t, { endpoints: nodes.endpoint.address, timeoutMs: 60_000 });
  await until(async () => (await client.kv.set("k", "v")) === BY_LEADER);
  return { ...nodes, client, kv: client.kv };
}

/** A port whose queue of connections is full, so that a further dial gets no reply, as behind a firewall. */
async function startBlackHole(t: TestContext): Promise<string> {
  const neverAccept = `
    const server = require("node:net").createServer().listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
      require("node:worker_threads").parentPort.postMessage(server.address().port);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    });`;
  const worker = new Worker(neverAccept, { eval: true });
  t.after(() => worker.terminate());
  const [port] = (await once(worker, "message")) as [number];
  const fillers = Array.from({ length: 4 }, () => connect(port, "127.0.0.1").on("error", () => undefined));
  t.after(() => fillers.forEach((socket) => socket.destroy()));
  await until(() => fillers.some(({ pending }) => !pending));
  return `127.0.0.1:${port}`;
}

/** Runs a program that never closes its `client`, and gives its output once it has exited by itself. */
async function outputOf(endpoint: string, program: string, ...flags: string[]): Promise<string> {
  const sdk = new URL("../src/index.js", import.meta.url).href;
  const source = `const client = (await import("${sdk}")).connect({ endpoints: "${endpoint}" }); ${program}`;
  const run = promisify(execFile);
  const args = [...flags, "--input-type=module", "--eval", source];
  return (await run(process.execPath, args, { timeout: 30_000 })).stdout;
}

test("slots are those of the nodes", async () => {
  const slotOf = await loadSlotOf();
  const slot = (key: string) => slotOf(bytes("key", key));
  const letters = "abcdefghijklmnopqrstuvwxyz".repeat(200);
  // XXH3 changes its method between most of these lengths.
  const lengths = [0, 1, 3, 4, 8, 9, 16, 17, 128, 129, 240, 241, 1024, 1025, 4096];
  assert.deepEqual(
    lengths.map((length) => slot(letters.slice(0, length))),
    [11526, 59078, 30895, 25751, 28485, 57565, 15676, 51839, 16025, 34092, 59918, 47882, 24170, 49536, 16783],
  );
  assert.deepEqual(["{user:1}:name", "}{a}{b}"].map(slot), ["user:1", "a"].map(slot));
  for (const key of ["{}{a}", "{a", "a}b{"]) assert.ok(![slot("a"), slot("")].includes(slot(key)), key);
});

test("newer routes win", async (t) => {
  // The table dials nothing by itself.
  const [a, b, other] = ["a.invalid:1", "b.invalid:1", "other.invalid:1"];
  const transports = transportsOf({ endpoints: [a, b], inOrder: true });
  const table = new RouteTable(transports, false, (message) => assert.fail(message));
  t.after(() => table.close());
  await loadSlotOf();
  const [fromA, fromB] = transports.map((transport) => table.endpoint(transport)) as [RoutedNode, RoutedNode];
  const expect = (sender: RoutedNode, routes: Routes, address: string) => {
    table.update(sender, routes);
    const leader = table.leaderOf(Uint8Array.of(1));
    assert.equal(leader?.transport.endpoint, address);
    leader.reachable = true;
    return leader;
  };
  expect(fromA, ledBy(1, 5n, a, b), a);
  expect(fromB, ledBy(2, 4n, a, b), a);
  expect(fromB, ledBy(0, 0n, a, b), a);
  expect(fromB, ledBy(9, 9n, a, b), a);
  // A lower term counts if the leader itself reports it, or has failed.
  expect(fromA, ledBy(2, 1n, a, b), b).avoid();
  const closed = t.mock.method(expect(fromA, ledBy(3, 0n, a, b, other), other), "close");
  expect(fromA, ledBy(1, 0n, a, b), a);
  assert.equal(closed.mock.callCount(), 1);
});

test("without WebAssembly, key calls use the endpoints, and the log says why", async (t) => {
  const { endpoint } = await startNodes(t);
  const program = `console.error = console.log;
    for (let i = 0; i < 20; i++) console.log(await client.kv.set("k", "v"));`;
  const output = await outputOf(endpoint.address, program, "--jitless");
  assert.match(output, /^troupe: key calls use the endpoints, because routing needs WebAssembly: .*\n(1n\n){20}$/);
});

test("a leader's refusal is not repeated at the endpoints", async (t) => {
  const { endpoint, leader, kv } = await startRouted(t);
  leader.response = failure(status.PERMISSION_DENIED, "denied");
  await assert.rejects(kv.set("denied", "v"), { name: "TroupeError", code: "PERMISSION_DENIED" });
  assert.ok(!endpoint.keys.includes("denied"));
});

test("a leader that answers UNAVAILABLE for one call still gets the next", async (t) => {
  const { endpoint, leader, kv } = await startRouted(t);
  leader.response = failure(status.UNAVAILABLE, "the shard has no leader");
  assert.equal(await kv.set("refused", "v"), BY_ENDPOINT);
  leader.response = undefined;
  assert.equal(await kv.set("next", "v"), BY_LEADER);
  assert.ok(!endpoint.keys.includes("next"));
});

test("a stalled write that both its leader and the endpoint refuse has a known outcome", async (t) => {
  const { endpoint, leader, kv } = await startRouted(t);
  const write = kv.set("held", "v");
  await until(() => endpoint.held.length > 0);
  for (const node of [endpoint, leader]) node.release(failure(status.RESOURCE_EXHAUSTED, "full"));
  await assert.rejects(write, { name: "TroupeError", code: "RESOURCE_EXHAUSTED" });
});

test("a write whose ID is in use at its leader is sent there again", async (t) => {
  const { leader, kv } = await startRouted(t);
  const write = kv.set("held", "v");
  await until(() => leader.held.length > 0);
  leader.release(idInUse());
  await until(() => leader.held.length > 0);
  leader.release();
  assert.equal(await write, BY_LEADER);
});

test("a stalled write is not sent under a new ID while its leader may apply it", async (t) => {
  const { endpoint, leader, kv } = await startRouted(t);
  const write = kv.set("held", "v");
  await until(() => endpoint.held.length > 0);
  endpoint.release(idInUse());
  // The answer to this read comes behind the refusal.
  await kv.get("k");
  leader.release(failure(status.UNKNOWN, "lost"));
  await assert.rejects(write, { name: "UnknownOutcomeError", message: /a copy of this client/ });
  assert.equal([...endpoint.keys, ...leader.keys].filter((key) => key === "held").length, 2);
});

test("a stalled batch is not sent under a new ID while its leader may apply it", async (t) => {
  const { endpoint, kv } = await startRouted(t);
  const batch = kv.batchWrite([{ op: "delete", key: "held" }]);
  await until(() => endpoint.held.length > 0);
  endpoint.release({ case: "batchWrite", value: { outcomes: [{ code: status.ALREADY_EXISTS }] } });
  const [result] = await batch;
  assert.equal(result?.ok === false && result.error.name, "UnknownOutcomeError");
});

test("a blocked event loop does not blame the leader", async (t) => {
  const { endpoint, leader, kv } = await startRouted(t);
  const write = kv.set("held", "v");
  await until(() => leader.held.length > 0);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1500);
  // The overdue timers run first.
  setTimeout(() => leader.release());
  assert.deepEqual([await write, await kv.set("k", "v")], [BY_LEADER, BY_LEADER]);
  assert.ok(!endpoint.keys.includes("held"));
});

test("closing the client cancels its calls, and ends its sessions", async (t) => {
  const { endpoint, leader, client } = await startRouted(t);
  const write = client.kv.set("held", "v");
  await until(() => leader.held.length > 0);
  client.close();
  await assert.rejects(write, { name: "UnknownOutcomeError", code: "CANCELLED" });
  await until(() => [...endpoint.streams, ...leader.streams].every(({ cancelled }) => cancelled));
});

test("idle sessions let the process exit", async (t) => {
  const { endpoint } = await startNodes(t);
  const program = `while ((await client.kv.set("k", "v")) !== ${BY_LEADER}n); console.log("routed");`;
  assert.equal(await outputOf(endpoint.address, program), "routed\n");
});

test("an advertised address that never replies neither fails calls nor keeps the process alive", async (t) => {
  const endpoint = await SessionNode.start(t, BY_ENDPOINT);
  endpoint.routes = ledBy(1, 1n, await startBlackHole(t));
  const program = `for (let i = 0; i < 3; i++) console.log(await client.kv.set("k", "v"));`;
  assert.equal(await outputOf(endpoint.address, program), "1n\n1n\n1n\n");
});

test("a watch keeps the process alive beside an idle session", async (t) => {
  const endpoint = await SessionNode.start(t, BY_ENDPOINT);
  const program = `
    await client.kv.set("k", "v");
    await client.kv.watch("k");
    await client.kv.set("k", "v");
    setTimeout(() => { console.log("alive"); process.exit(); }, 100).unref();`;
  assert.equal(await outputOf(endpoint.address, program), "alive\n");
});
