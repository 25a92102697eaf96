import * as troupe from "@troupe/client";

import type { Command } from "./commands.js";
import { type ReceivedValues, summaryOf, VALUES } from "./values.js";

interface State {
  count: number;
  label?: string;
}

type Context = troupe.ActorContext<State>;
type Durable = troupe.DurableContext<State>;

export interface RateLimit {
  name: string;
  per_second: number;
}

interface Steps {
  tag?: string;
  throttle?: RateLimit[];
  ms?: number;
  hold?: string;
  stubborn?: boolean;
  crash?: "exit" | "throw";
  outage?: string;
  later_ms?: number;
  no_retry?: boolean;
  ask?: { actor: string; arg?: unknown };
  n?: number;
}

interface Onward {
  n?: number;
  method?: string;
  arg?: unknown;
}

interface When {
  ms: number;
  repeat?: boolean;
  at?: string;
  cron?: string;
  zone?: string;
}

interface Target {
  to: string;
  method: string;
  arg?: unknown;
}

export interface Surroundings {
  emit(event: object): void;
  exit(): Promise<never>;
  clientOf(context: troupe.HandlerContext): troupe.Client;
}

export function describe(error: unknown): object {
  if (!(error instanceof troupe.TroupeError)) return { code: "INTERNAL", message: String(error) };
  const { code, reason, message } = error;
  return { code, reason, message, unknown: error instanceof troupe.UnknownOutcomeError };
}

/** For the error of a step or a run. */
export function failureOf({ code, message, type = "", mayHaveRun = false }: troupe.TroupeError): object {
  return { code, message, type, may_have_run: mayHaveRun };
}

/** Resolves early if the signal is aborted. */
export function wait(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (ms === 0 || signal?.aborted) resolve();
    else setTimeout(resolve, ms);
    signal?.addEventListener("abort", () => resolve());
  });
}

/** Throws something that is no Error, and cannot even be turned into a string. */
export function abruptly(): never {
  throw Object.create(null);
}

export async function throttleAll(context: troupe.Throttling, limits: RateLimit[] = [], rate?: number): Promise<void> {
  for (const { name, per_second } of limits) await context.throttle(name, { perSecond: rate ?? per_second });
}

export function retryOf({ retry }: Command): troupe.RetryPolicy | undefined {
  if (!retry) return undefined;
  return {
    maxAttempts: retry.max_attempts,
    maxDurationMs: retry.max_duration_ms,
    initialBackoffMs: retry.initial_backoff_ms,
    backoffMultiplier: retry.backoff_multiplier,
    maxBackoffMs: retry.max_backoff_ms,
    jitter: retry.no_jitter ? false : undefined,
  };
}

function refuse(): never {
  throw new troupe.TroupeError("FAILED_PRECONDITION", "refused");
}

function scheduleOf({ ms, repeat, at, cron, zone }: When): troupe.Schedule {
  if (cron !== undefined) return { cron, zone };
  if (at !== undefined) return { atMs: Date.parse(at), zone };
  return repeat ? { everyMs: ms, zone } : { afterMs: ms, zone };
}

function decodeMail(argument: unknown, extended = false): unknown {
  const { to, urgent } = argument as Record<string, unknown>;
  if (typeof to !== "string" || (urgent !== undefined && !extended)) throw new TypeError("it is not a mail");
  return argument;
}

function hooksOf(around: Surroundings) {
  return {
    onActivate({ actor, id }: troupe.HookContext<State>) {
      around.emit({ step: "activated", actor });
      if (id === "broken") refuse();
    },
    onPassivate: ({ actor }: troupe.HookContext<State>) => around.emit({ step: "passivated", actor }),
  };
}

async function run(context: Context, steps: Steps, around: Surroundings, rate?: number): Promise<number> {
  const { tag, hold, ms = 0, stubborn, crash, outage, later_ms, no_retry, ask, n = 0 } = steps;
  await throttleAll(context, steps.throttle, rate);
  const { messageId: id, actor, attempt } = context as Durable;
  around.emit({ tag, step: "started", id, actor, attempt, at_ms: Date.now() });
  const client = around.clientOf(context);
  while (hold !== undefined && (await client.kv.get(hold))) await wait(50);
  const signal = stubborn ? undefined : context.signal;
  await wait(ms, signal);
  around.emit({ tag, step: signal?.aborted ? "cancelled" : "waited" });
  signal?.throwIfAborted();
  if (crash === "exit") await around.exit();
  if (crash === "throw") abruptly();
  if (outage !== undefined && (await client.kv.get(outage))) {
    if (later_ms !== undefined) throw new troupe.RetryLaterError(later_ms, "outage");
    if (no_retry) throw new troupe.DoNotRetryError("outage", "UNAVAILABLE");
    throw new troupe.TroupeError("UNAVAILABLE", "outage");
  }
  try {
    if (ask) await client.actor(ask.actor).ask("run", ask.arg, { timeoutMs: 30_000 });
  } catch (error) {
    around.emit({ tag, step: "ask_failed", failure: describe(error) });
    throw error;
  }
  return (context.state.count += n);
}

/** The actor that the scenarios host. */
export function counterType(command: Command, around: Surroundings): troupe.ActorType {
  const { type: name, turn_timeout_ms: turnTimeoutMs, inbox_capacity: inboxCapacity } = command;
  const state = (): State => ({ count: 0 });
  const common = {
    async add(context: Context, n: number) {
      if (command.stall) await new Promise(() => around.emit({ stalled: true }));
      return (context.state.count += n);
    },
    get: (context: Context) => context.state.count,
    mail: (context: Context, { urgent }: { urgent?: boolean }) => (context.state.count += urgent ? 10 : 1),
    fail(context: Context, n: number) {
      context.state.count += n;
      refuse();
    },
    exchange(_context: Context, values: ReceivedValues) {
      around.emit(summaryOf(values));
      return VALUES;
    },
    spoil(_context: Context, size: number) {
      around.emit({ step: "spoiled" });
      return "x".repeat(size) || NaN;
    },
    notify(context: Context, { to, n, fail }: { to: string; n: number; fail?: boolean }) {
      context.tell(to, "add", n);
      if (fail) refuse();
    },
    async relay(context: Context, { to, method, arg, idempotency_key }: Target & { idempotency_key?: string }) {
      try {
        return await context.ask(to, method, arg, { idempotencyKey: idempotency_key, timeoutMs: 30_000 });
      } catch (error) {
        around.emit({ step: "ask_failed", failure: describe(error) });
        throw error;
      }
    },
    passivate(context: Context) {
      context.passivate();
      return context.state.count;
    },
    destroy(context: Context, { to, n, fail }: { to?: string; n?: number; fail?: boolean }) {
      if (to !== undefined) (context as Durable).send(to, "add", n);
      (context as Durable).deleteActor();
      return fail ? refuse() : context.state.count;
    },
    run: (context: Context, steps?: Steps) => run(context, steps ?? {}, around, command.per_second),
    ...(command.extended && {
      label(context: Context, label: string) {
        const previous = context.state.label ?? "";
        context.state.label = label;
        return previous;
      },
    }),
  } as Record<string, troupe.ActorMethod<Context>>;
  const decoders = { mail: (argument: unknown) => decodeMail(argument, command.extended) };
  const hooks = command.hooks && hooksOf(around);
  const definition = { name, state, turnTimeoutMs, inboxCapacity, decoders, readOnly: ["get"], ...hooks };
  if (!command.durable) return troupe.virtualActor({ ...definition, methods: common });
  return troupe.durableActor<State, string>({
    ...definition,
    schemaVersion: command.schema_version,
    retry: retryOf(command),
    methods: {
      ...common,
      forward(context: Durable, { to, n, method = "add", arg = n }: Onward & { to: string }) {
        context.send(to, method, arg);
      },
      remind(context: Durable, { n, method = "tick", arg = n, ...when }: Onward & When) {
        context.remind("r", scheduleOf(when), method, arg);
      },
      tick(context: Durable, n: number) {
        context.state.count += n;
      },
      launch(context: Durable, { type, run, input }: { type: string; run: string; input?: unknown }) {
        context.startWorkflow(type, run, input);
      },
      clear: (context: Durable) => context.deleteState(),
      request(context: Durable, order: Target & { context?: unknown; times?: number; timeout_ms?: number }) {
        const { to, method, arg, times = 1 } = order;
        const options = { replyTo: "replied", context: order.context, timeoutMs: order.timeout_ms };
        for (let i = 0; i < times; i++) context.request(to, method, arg, options);
      },
      replied({ sender, state }: Durable, { context, reply, error, timedOut }: troupe.Outcome) {
        const result = error ? { failure: describe(error) } : { reply };
        around.emit({ step: "replied", sender, context, timed_out: timedOut, ...result });
        state.count++;
      },
    },
    internal: ["tick"],
    replies: ["replied"],
  });
}
