import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { actorName } from "@troupe/client";
import { startInProcess, startWithNode } from "@troupe/client/testing";

import { order, payment, stock, types } from "./orders.js";

const TWO_TEAS = { item: "tea", quantity: 2, cents: 900 };

/** Starts the service with 10 of tea in stock. */
async function shop(t: TestContext, start = startInProcess) {
  const kit = await start(types, { log: () => undefined });
  t.after(() => kit.close());
  await kit.client.actor(stock, "tea").ask("restock", 10);
  const summary = async () => ({
    status: (await kit.state(actorName(order, "1")))?.status,
    ...(await kit.client.actor(stock, "tea").ask("get")),
    ...(await kit.client.actor(payment, "1").ask("get")),
  });
  return { kit, first: kit.client.actor(order, "1"), summary };
}

for (const start of [startInProcess, startWithNode]) {
  const skip = start === startWithNode && !process.env.TROUPE_NODE && "TROUPE_NODE is not set";
  test(`an order is reserved, paid and shipped (${start.name})`, { skip }, async (t) => {
    const { kit, first, summary } = await shop(t, start);
    assert.equal((await first.ask("place", TWO_TEAS)).status, "reserving");
    assert.deepEqual(await summary(), { status: "reserved", available: 8, charged: 0 });
    await first.ask("pay", { card: "4242" });
    assert.deepEqual(await summary(), { status: "paid", available: 8, charged: 900 });
    assert.deepEqual(await kit.reminders("order:1"), []);
    assert.equal((await first.ask("ship")).status, "shipped");
  });
}

test("too little stock cancels the order", async (t) => {
  const { kit, first, summary } = await shop(t);
  await first.ask("place", { ...TWO_TEAS, quantity: 11 });
  await kit.advance(3_600_000);
  assert.deepEqual(await summary(), { status: "cancelled", available: 10, charged: 0 });
  assert.equal((await first.ask("get")).reason, "only 10 of tea are in stock");
});

test("a declined card releases the stock", async (t) => {
  const { kit, first, summary } = await shop(t);
  await first.ask("place", TWO_TEAS);
  await kit.settle();
  await first.ask("pay", { card: "declined" });
  assert.deepEqual(await summary(), { status: "cancelled", available: 10, charged: 0 });
  const sent = (await kit.sent("order:1")).map(({ kind, method }) => `${kind} ${method}`);
  assert.deepEqual(sent, ["request reserve", "request charge", "send release"]);
});

test("an unpaid order expires after 15 minutes", async (t) => {
  const { kit, first, summary } = await shop(t);
  await first.ask("place", TWO_TEAS);
  await kit.advance(15 * 60_000 - 1);
  assert.equal((await summary()).status, "reserved");
  await kit.advance(1);
  assert.deepEqual(await summary(), { status: "expired", available: 10, charged: 0 });
  await assert.rejects(first.ask("pay", { card: "4242" }), { code: "FAILED_PRECONDITION" });
});

test("an order that expires before its reservation still releases the stock", async (t) => {
  const { kit, first, summary } = await shop(t);
  await kit.deploy([order, payment]);
  await first.ask("place", { ...TWO_TEAS, pay_within_ms: 1000 });
  await kit.advance(1000);
  await kit.deploy(types);
  assert.deepEqual(await summary(), { status: "expired", available: 10, charged: 0 });
});

test("a premature ship becomes a dead letter, which can be replayed after the payment", async (t) => {
  const { kit, first, summary } = await shop(t);
  await first.ask("place", TWO_TEAS);
  await kit.settle();
  await first.tell("ship");
  await kit.advance(1000);
  assert.equal((await kit.deadLetters("order:1"))[0]?.error, "order:1 is reserved, not paid");
  await first.ask("pay", { card: "4242" });
  await kit.replay("order:1");
  assert.equal((await summary()).status, "shipped");
});

test("bad input changes nothing", async (t) => {
  const { kit, first, summary } = await shop(t);
  await assert.rejects(first.ask("place", { ...TWO_TEAS, quantity: -1 }), { code: "INVALID_ARGUMENT" });
  // @ts-expect-error The compiler refuses this too.
  await assert.rejects(kit.client.actor(stock, "tea").ask("restock", "5"), { code: "INVALID_ARGUMENT" });
  assert.deepEqual(await summary(), { status: undefined, available: 10, charged: 0 });
});
