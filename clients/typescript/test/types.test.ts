// The compiler runs these tests: it fails if a line that is marked as an error has none.
import assert from "node:assert/strict";
import { test } from "node:test";

import type * as troupe from "../src/api.js";
import { actorName, durableActor, ownMethod, virtualActor } from "../src/api.js";

type Same<A, B> = [A, 0 extends 1 & A ? 1 : 0] extends [B, 0] ? ([B] extends [A] ? true : false) : false;
/** `typeOf(value).is<T>(true)` compiles only if the value has exactly that type. */
const typeOf = <Actual>(value: Actual) => ({ is: <Expected>(same: Same<Actual, Expected>) => [value, same] });

const stock = durableActor({
  name: "stock",
  state: () => ({ available: 0 }),
  methods: {
    restock: (context, n: number) => (context.state.available += n),
    get: (context) => Promise.resolve(context.state),
    touch(context, note?: string) {
      context.state.available += note?.length ?? 0;
    },
    since: (context) => ({ at: new Date(context.timeMs), version: context.version }),
    reserve: (context, { n }: { n: number }) => context.state.available >= n,
  },
  readOnly: ["get"],
  internal: ["reserve"],
  onActivate: (context) => typeOf(context.state).is<{ available: number }>(true),
  // @ts-expect-error A hook has no effects.
  onPassivate: (context) => context.send === 0,
});

const room = virtualActor({
  name: "room",
  state: () => new Set<string>(),
  methods: {
    join: (context, who: string) => context.state.add(who).size,
    // @ts-expect-error Only a durable actor has an outbox.
    order: (context) => context.request === 0,
  },
});

const order = durableActor({
  name: "order",
  state: () => ({ reserved: false }),
  methods: {
    async others(context) {
      const tea = actorName(stock, "tea");
      typeOf(await context.ask(tea, "get")).is<{ available: number }>(true);
      await context.ask(tea, "restock", 1, { idempotencyKey: context.messageId });
      context.send(tea, "reserve", { n: 1 });
      context.tell(actorName<typeof room>("room:1"), "join", "ann");
      // @ts-expect-error The name is wrong.
      await context.ask(tea, "gte");
      // @ts-expect-error An ask is a client's call.
      await context.ask(tea, "reserve", { n: 1 });
      // @ts-expect-error The name is wrong.
      context.send(tea, "resrve", { n: 1 });
      // @ts-expect-error The argument is wrong.
      context.send(tea, "reserve", 1);
      // @ts-expect-error The argument is missing.
      context.send(tea, "restock");
      // @ts-expect-error The argument is wrong.
      context.tell(actorName(room, "1"), "join", 1);
      // @ts-expect-error Only a durable actor has an inbox.
      context.send(actorName(room, "1"), "join", "ann");
      // @ts-expect-error Only a durable actor has an inbox.
      context.request(actorName(room, "1"), "join", "ann", { replyTo: "reserved" });
    },
    requests(context) {
      const tea = actorName(stock, "tea");
      const replyTo = ownMethod(order, "reserved");
      context.request(tea, "reserve", { n: 1 }, { replyTo: "reserved" });
      context.request(tea, "reserve", { n: 1 }, { replyTo, context: { step: 1 } });
      context.request("any:1", "anything", 1, { replyTo, context: { step: 1 } });
      // @ts-expect-error The argument is wrong.
      context.request(tea, "reserve", { n: "1" }, { replyTo: "reserved" });
      // @ts-expect-error There is no such method.
      context.request(tea, "reserve", { n: 1 }, { replyTo: "resreved" });
      // @ts-expect-error The reply is a number.
      context.request(tea, "restock", 1, { replyTo, context: { step: 1 } });
      // @ts-expect-error The context is wrong.
      context.request(tea, "reserve", { n: 1 }, { replyTo, context: "one" });
      // @ts-expect-error The context is missing.
      context.request(tea, "reserve", { n: 1 }, { replyTo });
    },
    reminders(context) {
      context.remind("r", { afterMs: 1 }, "expire", "late");
      context.remind("r", { afterMs: 1 }, ownMethod(order, "expire"), "late");
      context.send(actorName(order, "2"), "expire", "late");
      // @ts-expect-error There is no such method.
      context.remind("r", { afterMs: 1 }, "exprie", "late");
      // @ts-expect-error The argument is wrong.
      context.remind("r", { afterMs: 1 }, ownMethod(order, "expire"), 1);
      // @ts-expect-error The argument is missing.
      context.remind("r", { afterMs: 1 }, ownMethod(order, "expire"));
    },
    reserved(context, outcome: troupe.Outcome<boolean, { step: number }>) {
      if (outcome.error) typeOf(outcome.error).is<troupe.TroupeError>(true);
      else context.state.reserved = outcome.reply;
    },
    expire: (_context, why: string) => why,
  },
  internal: ["expire"],
  replies: ["reserved"],
});

export async function typedClient(client: troupe.Client): Promise<void> {
  for (const tea of [
    client.actor(stock, "tea"),
    client.actor(actorName(stock, "tea")),
    client.actor<typeof stock>("stock:tea"),
  ]) {
    typeOf(await tea.ask("restock", 1, { timeoutMs: 1 })).is<number>(true);
    typeOf(await tea.ask("get")).is<{ available: number }>(true);
    typeOf(await tea.ask("touch")).is<null>(true);
    typeOf(await tea.ask("since")).is<{ at: string; version: number | bigint }>(true);
    await tea.tell("touch", "note");
    typeOf((await tea.status()).state).is<{ available: number } | undefined>(true);
    // @ts-expect-error The name is wrong.
    await tea.ask("restok", 1);
    // @ts-expect-error The argument is wrong.
    await tea.ask("restock", "1");
    // @ts-expect-error The argument is missing.
    await tea.tell("restock");
    // @ts-expect-error The method takes no argument.
    await tea.ask("get", 1);
    // @ts-expect-error The method is internal.
    await tea.tell("reserve", { n: 1 });
  }
  typeOf(await client.actor(room, "1").ask("join", "ann")).is<number>(true);
  // @ts-expect-error The method gets outcomes.
  await client.actor(order, "1").ask("reserved", { context: { step: 1 }, reply: true });
  // @ts-expect-error The actor is of another type.
  client.actor<typeof stock>("order:1");
  // @ts-expect-error There is no such method.
  durableActor({ name: "t", state: () => 0, methods: { m: () => 0 }, internal: ["n"] });
}

export function aliases(client: troupe.Client, context: troupe.DurableContext<number, "m">): void {
  typeOf(context).is<troupe.JobContext<number, "m"> & troupe.Throttling>(true);
  typeOf(client.actor(stock, "tea")).is<troupe.ManagedActorRef<troupe.ApiOf<typeof stock>>>(true);
  typeOf(client.managedActor(stock, "tea")).is<troupe.TypedActorRef<troupe.ApiOf<typeof stock>>>(true);
}

interface Tree {
  name?: string;
  children: Tree[];
}

export async function argumentsAfterJson(client: troupe.Client): Promise<void> {
  const methods = {
    exact: (_context: unknown, amount: bigint) => amount + 1n,
    dated: (_context: unknown, { at }: { at: Date }) => at.getTime(),
    either: (_context: unknown, amount: number | bigint) => BigInt(amount) + 1n,
    tree: (_context: unknown, tree: Tree) => tree.name,
    open: (_context: unknown, fields: Record<string, unknown>) => fields,
  };
  const actor = client.actor(virtualActor({ name: "t", state: () => 0, methods }), "1");
  // @ts-expect-error The handler would get a number.
  await actor.ask("exact", 5n);
  // @ts-expect-error The handler would get a string.
  await actor.ask("dated", { at: new Date() });
  await actor.ask("either", 5n);
  await actor.ask("tree", { children: [{ name: "a", children: [] }] });
  await actor.ask("open", { a: 1 });
}

export async function withoutTypes(client: troupe.Client, method: string): Promise<void> {
  const ref: ReturnType<troupe.Client["actor"]> = client.actor("stock:tea");
  typeOf(await ref.ask<string>("anything", 1)).is<string>(true);
  typeOf(["a:1"].map(client.actor.bind(client))).is<troupe.ActorRef[]>(true);

  const helper = <Name extends string>(context: troupe.DurableContext<number>, name: Name): Name => {
    context.send(name, name, 1);
    context.remind(name, { afterMs: 1 }, name);
    return name;
  };
  const definition: troupe.DurableDefinition<number, "m"> = { name: "t", state: () => 0, methods: { m: helper } };
  const types = [stock];
  types.push(order, room, durableActor(definition));
  types.push(durableActor<number, "m">({ name: "t", state: () => 0, methods: { m: helper }, internal: ["m"] }));
  types.push(
    durableActor({
      name: "t",
      state: () => 0,
      methods: {
        annotated: helper,
        passesOn: (context) => helper(context, "annotated"),
        dynamic: (context) => context.remind("r", { everyMs: 100 }, method, 1),
        pattern: (context) => context.remind("r", { everyMs: 100 }, `on${method}`),
      },
    }),
  );
  await client.host(types);
}

test("typed names are plain strings", () => {
  assert.deepEqual([actorName(stock, "a:b"), actorName<typeof stock>("stock:tea")], ["stock:a:b", "stock:tea"]);
  assert.throws(() => actorName(stock, undefined as never), /needs a string as its ID/);
});
