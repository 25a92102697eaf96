// Steps and helpers for the tests of workflows.
import type { TestContext } from "node:test";

import { type ActorType, DoNotRetryError, type Flow, RetryLaterError, steps, TroupeError } from "../src/index.js";
import { workflow } from "../src/index.js";
import { startInProcess } from "../src/testing/index.js";

export const DAY = 86_400_000;

export type Body = (flow: Flow, input: unknown) => Promise<unknown>;

export const effects: string[] = [];

class CardDeclined extends DoNotRetryError {}

function act(_context: unknown, tag: string): string {
  effects.push(tag);
  return tag;
}

export const shop = steps({
  name: "shop",
  retry: { maxDurationMs: 3_600_000 },
  compensations: ["undo"],
  methods: {
    act,
    undo: act,
    /** Finishes once the clock has reached this time. */
    slow(context, untilMs: number) {
      if (context.timeMs < untilMs) throw new RetryLaterError(untilMs - context.timeMs);
      return untilMs;
    },
    /** Fails for good once the clock has reached this time. */
    decline(context, atMs: number) {
      if (context.timeMs < atMs) throw new RetryLaterError(atMs - context.timeMs);
      throw new CardDeclined(`declined at ${atMs}`);
    },
    async mail(context, tag: string) {
      await context.throttle("mail", { perSecond: 1 });
      return act(context, tag);
    },
    down() {
      throw new TroupeError("UNAVAILABLE", "down");
    },
    text: (_context, size: number) => "x".repeat(size),
    length: (_context, text: string) => text.length,
    list: () => [1],
    refuse() {
      throw new DoNotRetryError("refused", "NOT_FOUND");
    },
  },
});

export const typesOf = (run: Body): ActorType[] => [shop, workflow({ name: "w", run })];

export async function host(t: TestContext, body: Body) {
  effects.length = 0;
  const kit = await startInProcess(typesOf(body), { startMs: 0, log: () => undefined });
  t.after(() => kit.close());
  const run = kit.client.workflow("w", "1");
  const status = () => kit.settle().then(() => run.status());
  return { kit, run, status };
}

export async function start(t: TestContext, body: Body, input?: unknown) {
  const hosted = await host(t, body);
  await hosted.run.start(input);
  await hosted.kit.settle();
  return hosted;
}
