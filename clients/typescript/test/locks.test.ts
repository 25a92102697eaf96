import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { runOverdueTimers } from "../src/time.js";
import { accepting, connectTo, settle, throttleTimers } from "./fake-socket.js";

const TTL_MS = 9000;

/** A node that grants everything, on a clock that the test moves. `answers` overrides its replies by method. */
function start(t: TestContext) {
  const skip = throttleTimers(t);
  // Leases also expire by the wall clock.
  const wall = Date.now();
  t.mock.method(Date, "now", () => wall);
  const calls: string[] = [];
  const requests: unknown[] = [];
  const answers: Record<string, () => object | undefined> = {};
  const entry = { key: "aw==", token: "7", lease: "1" };
  const message = { lease: "1", ttl_ms: TTL_MS, acquired: true, entry, version: "7" };
  const node = accepting(({ id, method, message: request }, socket) => {
    const name = method?.split("/").at(-1);
    if (name === undefined) return;
    calls.push(name);
    requests.push(request);
    socket.reply({ id, ...(answers[name]?.() ?? { message, status: {} }) });
  });
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 500) {
      skip(500);
      runOverdueTimers();
      await settle();
    }
  };
  return { ...connectTo(t, [node]), skip, pass, calls, requests, answers };
}

test("a slow grant is renewed before the lock is taken, or fails", async (t) => {
  const { client, skip, pass, calls, answers } = start(t);
  answers.Acquire = () => {
    skip(TTL_MS + 500);
    return undefined;
  };
  const lock = await client.lock("job", { ttlMs: TTL_MS, timeoutMs: 60_000 });
  assert.deepEqual(calls, ["Acquire", "KeepAlive"]);
  await pass(2 * TTL_MS);
  assert.equal(lock.signal.aborted, false);
  answers.KeepAlive = () => ({ status: { code: 5 } });
  await assert.rejects(client.lock("other", { ttlMs: TTL_MS, timeoutMs: 60_000 }), { code: "ABORTED" });
});

for (const [loss, method, answer] of [
  ["a deleted key", "Get", { status: { code: 5 } }],
  ["a replaced key", "Get", { message: { version: "8" }, status: {} }],
  ["a key that cannot be read", "Get", {}],
  ["a revoked lease", "KeepAlive", { status: { code: 5 } }],
  ["a lease that cannot be renewed", "KeepAlive", {}],
] as const) {
  test(`a holder learns of ${loss} before the TTL is over`, async (t) => {
    const { client, pass, answers } = start(t);
    const { signal } = await client.lock("job", { ttlMs: TTL_MS });
    answers[method] = () => answer;
    await pass(TTL_MS - 500);
    assert.equal(signal.aborted, true);
  });
}

test("a holder that has blocked the event loop, or closed its client, knows of the loss", async (t) => {
  const { client, skip } = start(t);
  const blocked = await client.lock("a", { ttlMs: TTL_MS });
  skip(TTL_MS - 500);
  assert.equal(blocked.signal.aborted, true);
  const { signal } = await client.lock("b", { ttlMs: TTL_MS });
  client.close();
  assert.equal(signal.aborted, true);
});

test("a lock whose new lease has ended joins again, and a refused one sends nothing more", async (t) => {
  const { client, calls, answers } = start(t);
  const codes = [5];
  answers.Acquire = () => (codes.length > 0 ? { status: { code: codes.shift() } } : undefined);
  await client.lock("job");
  codes.push(7);
  await assert.rejects(client.lock("other"), { code: "PERMISSION_DENIED" });
  await assert.rejects(client.lock("other", { signal: AbortSignal.abort() }));
  assert.deepEqual(calls, ["Acquire", "Acquire", "Acquire"]);
});

test("a release under a shared lease is repeated until it succeeds", async (t) => {
  const { client, pass, calls, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  const lock = await client.lock("job", { lease });
  answers.Release = () => ({ status: { code: 13 } });
  await assert.rejects(lock.release());
  await pass(1000);
  assert.deepEqual([lock.signal.aborted, calls], [true, ["Grant", "Acquire", "Release", "Release"]]);
  delete answers.Release;
  await pass(2000);
  assert.deepEqual(calls.slice(4), ["Release"]);
});

test("the refused releases of several users are each made once, before the next attempt", async (t) => {
  const { client, calls, requests, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  let token = 0;
  answers.Acquire = () => ({ message: { acquired: true, entry: { token: String(++token) } }, status: {} });
  const locks = [await client.lock("job", { lease }), await client.lock("{job}", { lease })];
  answers.Release = () => ({ status: { code: 7 } });
  for (const lock of locks) await assert.rejects(lock.release());
  await assert.rejects(client.lock("job", { lease }), { code: "PERMISSION_DENIED" });
  delete answers.Release;
  const before = calls.length;
  await Promise.all([client.lock("job", { lease }), client.lock("job", { lease })]);
  assert.deepEqual(calls.slice(before), ["Release", "Release", "Acquire", "Acquire"]);
  const released = requests.slice(before, before + 2) as { token: string }[];
  assert.deepEqual(released.map((each) => each.token).sort(), ["1", "2"]);
});

test("a waiter gives up the entry that another user of the lease has failed to release", async (t) => {
  const { client, calls, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  const first = await client.lock("job", { lease });
  let refused: Promise<unknown> | undefined;
  answers.Acquire = () => ({ message: foreign, status: {} });
  answers.Release = () => ({ status: { code: 7 } });
  answers.Observe = () => {
    refused ??= assert.rejects(first.release()).then(() => delete answers.Release);
    const released = calls.filter((name) => name === "Release").length === 2;
    if (released) delete answers.Acquire;
    return { message: released ? {} : { holder: foreign.holder }, status: {} };
  };
  assert.equal((await client.lock("job", { lease })).token, 7n);
  await refused;
});

test("many locks share a lease without a warning, and are all lost with it", async (t) => {
  const warn = t.mock.method(process, "emitWarning");
  const { client } = start(t);
  const lease = await client.grantLease(TTL_MS);
  const locks = await Promise.all(Array.from({ length: 20 }, (_, i) => client.lock(`job${i}`, { lease })));
  const signals = locks.map(({ signal }) => signal);
  await lease.revoke();
  assert.deepEqual([signals.every(({ aborted }) => aborted), warn.mock.callCount()], [true, 0]);
});

test("a wait for a lock ends at its timeout, also if the node stops answering", async (t) => {
  const { client, pass, answers } = start(t);
  answers.Acquire = answers.Revoke = () => ({});
  let failed = false;
  client.lock("job", { timeoutMs: 1900 }).catch(() => (failed = true));
  await settle();
  await pass(2500);
  assert.equal(failed, true);
});

test("an unanswered request under a shared lease is completed, and its own token released", async (t) => {
  const { client, calls, requests, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  const controller = new AbortController();
  answers.Acquire = () => ({});
  const failed = assert.rejects(client.lock("job", { lease, signal: controller.signal }), { code: "CANCELLED" });
  await settle();
  delete answers.Acquire;
  controller.abort();
  await failed;
  const [, first, again, release] = requests as { request_id?: object; wait_ms?: number; token?: string }[];
  assert.deepEqual(calls, ["Grant", "Acquire", "Acquire", "Release"]);
  assert.deepEqual([again?.request_id, again?.wait_ms, release?.token], [first?.request_id, undefined, "7"]);
});

const foreign = { acquired: true, entry: { token: "3" }, holder: { token: "3" }, joined_earlier: true };

test("the place of another user of the lease is neither used nor released, but waited for", async (t) => {
  const { client, calls, requests, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  answers.Acquire = () => ({ message: foreign, status: {} });
  assert.equal(await client.tryLock("job", { lease }), undefined);
  answers.Observe = () => {
    delete answers.Acquire;
    return { message: {}, status: {} };
  };
  assert.equal((await client.lock("job", { lease })).token, 7n);
  assert.deepEqual(calls, ["Grant", "Acquire", "Acquire", "Observe", "Acquire"]);
  const [, , first, observe, second] = requests as { request_id?: object; known_token?: string }[];
  assert.equal(observe?.known_token, "3");
  assert.notDeepEqual(first?.request_id, second?.request_id);
});

test("an attempt joins again under a new ID if another user of the lease has just left", async (t) => {
  const { client, calls, requests, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  const codes = [5];
  answers.Acquire = () => (codes.length > 0 ? { status: { code: codes.shift() } } : undefined);
  assert.equal((await client.tryLock("job", { lease }))?.token, 7n);
  assert.deepEqual(calls, ["Grant", "Acquire", "Describe", "Acquire"]);
  const [, first, , next] = requests as { request_id?: { sequence: string; first_unacked: string } }[];
  assert.notEqual(next?.request_id?.sequence, first?.request_id?.sequence);
  assert.equal(next?.request_id?.first_unacked, next?.request_id?.sequence);
});

test("an attempt does not join again if its lease has ended, or its own entry is gone", async (t) => {
  const { client, calls, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  answers.Acquire = answers.Describe = () => ({ status: { code: 5 } });
  await assert.rejects(client.lock("job", { lease }), { code: "NOT_FOUND" });
  assert.deepEqual(calls, ["Grant", "Acquire", "Describe"]);
  const script = [{ message: { entry: { token: "3" } }, status: {} }, { status: { code: 5 } }];
  answers.Acquire = () => script.shift();
  await assert.rejects(client.lock("job", { lease }), { code: "NOT_FOUND" });
  assert.deepEqual(calls.slice(3), ["Acquire", "Acquire", "Release"]);
});

test("a waiter keeps its place when the node has forgotten its request, unless the token has changed", async (t) => {
  const { client, calls, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  answers.Observe = () => ({ status: { code: 7 } });
  for (const token of ["3", "2"]) {
    const script = [{ entry: { token } }, foreign];
    answers.Acquire = () => ({ message: script.shift(), status: {} });
    const locking = client.lock(`job${token}`, { lease });
    if (token === "3") assert.equal((await locking).token, 3n);
    else await assert.rejects(locking, { code: "PERMISSION_DENIED" });
  }
  assert.equal(calls.includes("Release"), false);
});

for (const [name, answer, polls] of [
  ["finds another's place", { message: foreign, status: {} }, 3],
  ["is refused", { status: { code: 7 } }, 4],
] as const) {
  test(`an unanswered request that ${name} releases nothing`, async (t) => {
    const { client, calls, answers } = start(t);
    const lease = await client.grantLease(TTL_MS);
    const controller = new AbortController();
    answers.Acquire = () => ({});
    const failed = assert.rejects(client.lock("job", { lease, signal: controller.signal }), { code: "CANCELLED" });
    await settle();
    answers.Acquire = () => answer;
    controller.abort();
    await failed;
    answers.Acquire = () => ({ message: foreign, status: {} });
    assert.equal(await client.tryLock("job", { lease }), undefined);
    assert.deepEqual(calls, ["Grant", ...Array<string>(polls).fill("Acquire")]);
  });
}

test("a long outage gives no right to a place, and the error names the causes and the remedy", async (t) => {
  const { client, pass, calls, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  answers.Acquire = () => ({ status: { code: 13 } });
  await assert.rejects(client.lock("job", { lease }), { code: "INTERNAL" });
  await pass(61_000);
  answers.Acquire = () => ({ message: foreign, status: {} });
  await pass(1000);
  assert.equal(await client.tryLock("job", { lease }), undefined);
  answers.Observe = () => ({});
  const message = /another user.*answer was lost.*revoke/;
  const failed = assert.rejects(client.lock("job", { lease, timeoutMs: 900 }), { code: "DEADLINE_EXCEEDED", message });
  await settle();
  await pass(2000);
  await failed;
  assert.equal(calls.includes("Release"), false);
});

test("an attempt that could not be settled is settled before the next, which has a new ID", async (t) => {
  const { client, calls, requests, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  const codes = [13, 7];
  answers.Acquire = () => (codes.length > 0 ? { status: { code: codes.shift() } } : undefined);
  await assert.rejects(client.lock("job", { lease }), { code: "INTERNAL" });
  await client.lock("job", { lease });
  assert.deepEqual(calls, ["Grant", "Acquire", "Acquire", "Acquire", "Release", "Acquire"]);
  const [, first, , settling, , next] = requests as { request_id?: { sequence: string; first_unacked: string } }[];
  assert.deepEqual(settling?.request_id, first?.request_id);
  assert.notEqual(next?.request_id?.sequence, first?.request_id?.sequence);
  assert.equal(next?.request_id?.first_unacked, next?.request_id?.sequence);
});

test("the requests that settle an attempt share one deadline", async (t) => {
  const { client, skip, pass, calls, answers } = start(t);
  answers.Grant = () => ({ message: { lease: "1", ttl_ms: 3_600_000 }, status: {} });
  const lease = await client.grantLease(3_600_000);
  const codes = [13, 7];
  answers.Acquire = () => ({ status: { code: codes.shift() } });
  await assert.rejects(client.lock("job", { lease }), { code: "INTERNAL" });
  answers.Acquire = () => {
    skip(50_000);
    return undefined;
  };
  answers.Release = () => ({});
  let failed = false;
  client.lock("job", { lease, timeoutMs: 60_000 }).catch(() => (failed = true));
  await settle();
  await pass(20_000);
  assert.deepEqual([calls.includes("Release"), failed], [true, true]);
});

test("an unsettled attempt beyond the limit is dropped with its request ID", async (t) => {
  const { client, requests, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  answers.Release = () => ({ status: { code: 7 } });
  for (let i = 0; i < 1024; i++) await assert.rejects((await client.lock(`job${i}`, { lease })).release());
  answers.Acquire = () => ({ status: { code: 7 } });
  await assert.rejects(client.lock("dropped", { lease }), { code: "PERMISSION_DENIED" });
  await settle();
  delete answers.Acquire;
  await client.lock("next", { lease });
  const { request_id } = requests.at(-1) as { request_id: { sequence: string; first_unacked: string } };
  assert.equal(request_id.first_unacked, request_id.sequence);
});

test("a waiter for the place of another user learns that the lease is lost", async (t) => {
  const { client, answers } = start(t);
  const lease = await client.grantLease(TTL_MS);
  answers.Acquire = () => ({ message: foreign, status: {} });
  const script = [{ message: { holder: foreign.holder }, status: {} }, { status: { code: 7 } }];
  answers.Observe = () => {
    lease.revoke().catch(() => undefined);
    return script.shift();
  };
  await assert.rejects(client.lock("job", { lease }), { code: "ABORTED" });
});
