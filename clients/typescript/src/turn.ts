import type { MessageInitShape } from "@bufbuild/protobuf";

import type { AskOptions, DurableContext, HookContext, Outcome, RequestOptions, Schedule } from "./actor-context.js";
import { READ_ONLY } from "./actor-ref.js";
import type { ActorType } from "./actor-type.js";
import { type CallChain, withChain } from "./call-chain.js";
import type { Caller } from "./caller.js";
import type { Client } from "./client.js";
import { checkingResult, codeNamed, invalid, ThrottledError, TroupeError, UndecodableError } from "./errors.js";
import type {
  Invocation,
  Invocation_Turn,
  InvocationResult_ReminderSchema,
  InvocationResult_SendSchema,
} from "./gen/troupe/actor/v1/host_pb.js";
import type { Instance } from "./instance.js";
import { fromJson, toJson } from "./json.js";
import { encodeSchedule } from "./schedule.js";
import { checkRateLimit, throttle } from "./throttle.js";
import { nameOfType, type OwnMethod } from "./typed-calls.js";
import { checkText, inRange } from "./values.js";
import { WatchedPromise } from "./watched-promise.js";
import { stepResultJson } from "./workflow.js";

type Reminder = MessageInitShape<typeof InvocationResult_ReminderSchema>;
type Send = MessageInitShape<typeof InvocationResult_SendSchema>;

export interface Host {
  caller: Caller;
  clientFor: (traceparent: string | undefined, chain: CallChain) => Client;
  log: (message: string, error: unknown) => void;
  /** Waits a moment for the passivation hook of the actor's previous instance. */
  awaitPassivation: (actor: string) => Promise<void>;
}

const MAX_REQUEST_TIMEOUT_MS = 365 * 86_400_000;

const nameOf = (method: string | OwnMethod<never>) => (typeof method === "object" ? method.name : method);

const resultJson = (value: unknown, name: string) => checkingResult(() => toJson(value, name));

export const idOf = (actor: string) => actor.slice(actor.indexOf(":") + 1);

function outcomeOf(method: string, argument: unknown): Outcome {
  const { context = null, reply, error, timed_out } = (argument ?? {}) as Record<string, unknown>;
  const { code, message } = (error ?? {}) as Record<string, unknown>;
  if (typeof message === "string") {
    return { context, error: new TroupeError(codeNamed(code), message), ...(timed_out === true && { timedOut: true }) };
  }
  if (reply === undefined) invalid(`${method} is among the type's replies, so it takes only the outcome of a request`);
  return { context, reply };
}

async function argumentOf({ replies, decoders = {} }: ActorType, { method, json }: Invocation_Turn): Promise<unknown> {
  const decode = Object.hasOwn(decoders, method) ? decoders[method] : undefined;
  try {
    const argument = replies?.includes(method) ? outcomeOf(method, fromJson(json)) : fromJson(json);
    return decode ? await decode(argument) : argument;
  } catch (error) {
    throw new UndecodableError(method, error);
  }
}

/** The context of one run of a handler, which collects its effects. */
export class Turn implements DurableContext<unknown> {
  readonly actor: string;
  readonly id: string;
  readonly sender: string;
  readonly messageId: string;
  readonly timeMs: number;
  readonly version: bigint;
  readonly missedTicks: bigint;
  readonly attempt: number;
  readonly traceparent: string | undefined;
  readonly tracestate: string | undefined;
  readonly sends: Send[] = [];
  readonly tells: Send[] = [];
  readonly reminders: Reminder[] = [];
  /** After `deleteState`: the initial state that it has made, which may differ each time. */
  resetTo?: string;
  passivates = false;
  deletesActor = false;
  private readonly chain: CallChain;
  private returned = false;
  private throttled = false;
  private throttleCall?: WatchedPromise<void>;
  private limiterAnswered = false;
  /** The message has to wait for its rate limit. */
  private wait?: ThrottledError;
  private readonly afterReturn: (() => void)[] = [];

  constructor(
    private readonly type: ActorType,
    invocation: Invocation,
    private readonly message: Invocation_Turn,
    public state: unknown,
    private readonly instance: Instance,
    private readonly host: Host,
  ) {
    this.chain = { actors: [...message.callers, invocation.actor], asks: 0 };
    this.traceparent = message.traceparent || undefined;
    this.tracestate = message.tracestate || undefined;
    this.actor = invocation.actor;
    this.id = idOf(invocation.actor);
    this.timeMs = Number(invocation.timeMs);
    this.version = invocation.version;
    this.sender = message.sender;
    this.messageId = message.messageId;
    this.missedTicks = message.missedTicks;
    this.attempt = message.attempt;
  }

  get signal(): AbortSignal {
    return this.instance.signal;
  }

  get client(): Client {
    return this.host.clientFor(this.traceparent, this.chain);
  }

  get asking(): boolean {
    return this.chain.asks > 0;
  }

  abandon(): void {
    this.chain.actors = [];
  }

  /** Runs the activation hook, whose asks count as this turn's. */
  async activate(): Promise<void> {
    const { actor, id, state, signal, traceparent, tracestate, client } = this;
    const context: HookContext<unknown> = { actor, id, state, signal, traceparent, tracestate, client };
    try {
      await withChain(this.chain, () => this.type.onActivate?.(context));
      this.state = context.state;
    } finally {
      this.chain.actors = [];
    }
  }

  /** Runs the handler, and returns its reply as JSON. */
  async run(): Promise<string> {
    const { method } = this.message;
    const handler = Object.hasOwn(this.type.methods, method) ? this.type.methods[method] : undefined;
    if (!handler) throw new TroupeError("UNIMPLEMENTED", `this host has no method ${JSON.stringify(method)}`);
    try {
      const argument = await argumentOf(this.type, this.message);
      this.instance.throwIfEnded();
      const reply = await withChain(this.chain, () => handler(this, argument as never));
      this.checkThrottle();
      if (!this.type.steps) return resultJson(reply, "reply");
      // Each call of a step has an actor of its own, which would otherwise stay in memory until it counts as idle.
      this.passivates = true;
      return stepResultJson(`${this.type.name}.${method}`, reply);
    } finally {
      this.returned = true;
      this.chain.actors = [];
      for (const step of this.afterReturn) step();
    }
  }

  send(actor: string, method: string, argument?: unknown): void {
    if (this.isLate("send")) return;
    this.sends.push({ actor, method, json: resultJson(argument, "argument") });
  }

  request(actor: string, method: string, argument: unknown, options?: RequestOptions<string | OwnMethod<never>>): void {
    if (this.isLate("request")) return;
    const { name, durable, replies = [] } = this.type;
    if (!durable) throw new TroupeError("FAILED_PRECONDITION", `${name} is not durable, so use ask instead of request`);
    if (!options?.replyTo) invalid("a request needs the option replyTo; use send if no reply is needed");
    const replyMethod = nameOf(options.replyTo);
    if (!replies.includes(replyMethod)) invalid(`replyTo is ${replyMethod}; add it to the replies of ${name}`);
    const contextJson = resultJson(options.context, "context");
    const timeoutMs = BigInt(inRange("timeoutMs", options.timeoutMs, 1, MAX_REQUEST_TIMEOUT_MS) ?? 0);
    this.sends.push({ actor, method, json: resultJson(argument, "argument"), replyMethod, contextJson, timeoutMs });
  }

  startWorkflow(workflow: ActorType | string, id: string, input?: unknown): void {
    if (this.isLate("startWorkflow")) return;
    checkText("a run's ID", id);
    this.send(`${nameOfType(workflow)}:${id}`, "start", { input: input ?? null });
  }

  tell(actor: string, method: string, argument?: unknown): void {
    if (this.isLate("tell")) return;
    this.tells.push({ actor, method, json: resultJson(argument, "argument") });
  }

  ask<Reply>(actor: string, method: string, argument?: unknown, options: AskOptions = {}): Promise<Reply> {
    return this.watched("an ask", this.startAsk<Reply>(actor, method, argument, options));
  }

  throttle(name: string, rate?: { perSecond: number }): Promise<void> {
    this.throttleCall = this.watched("a call of throttle", this.startThrottle(name, rate?.perSecond));
    return this.throttleCall;
  }

  /** Fails the turn of a handler that has returned without heeding its rate limit. */
  private checkThrottle(): void {
    if (this.throttleCall && (!this.throttleCall.watched || (this.throttled && !this.limiterAnswered))) {
      const message = "the handler has not waited for its rate limit; write `await context.throttle`";
      throw new TroupeError("FAILED_PRECONDITION", message);
    }
    if (this.wait) throw this.wait;
  }

  // A handler that starts several calls awaits them one by one, or not at all once the first has failed.
  private watched<T>(what: string, call: Promise<T>): WatchedPromise<T> {
    const promise = WatchedPromise.of(call, (error) => {
      const report = () => {
        if (!promise.watched) this.host.log(`${this.site} has not awaited ${what} that failed`, error);
      };
      if (this.returned) report();
      else this.afterReturn.push(report);
    });
    return promise;
  }

  private async startThrottle(limiter: string, perSecond: number | undefined): Promise<void> {
    checkRateLimit(limiter, perSecond);
    if (this.returned) throw new TroupeError("FAILED_PRECONDITION", "the handler has returned, so it cannot throttle");
    // A message has one booking, so each of two limits would make it miss its time at the other.
    if (this.throttled) {
      const cause = `a turn may call throttle only once, and "${limiter}" is its second rate limit`;
      throw new TroupeError("FAILED_PRECONDITION", `${cause}; use two steps or messages`);
    }
    this.throttled = true;
    const caller = this.host.caller.withTrace(this.traceparent);
    try {
      await throttle(caller, { limiter, perSecond, booking: this.message.booking }, this.signal);
    } catch (error) {
      if (error instanceof ThrottledError) this.wait = error;
      throw error;
    } finally {
      this.limiterAnswered = true;
    }
  }

  private async startAsk<Reply>(actor: string, method: string, argument: unknown, given: AskOptions): Promise<Reply> {
    if (this.returned) {
      throw new TroupeError("FAILED_PRECONDITION", "the handler has returned, so its context cannot ask; use a client");
    }
    const { idempotencyKey, timeoutMs } = given;
    const readOnly = (this.type.durable || this.message.readOnly) && !idempotencyKey;
    const options = { idempotencyKey, timeoutMs, signal: this.signal, [READ_ONLY]: readOnly };
    return this.client.actor(actor).ask<Reply>(method, argument, options);
  }

  passivate(): void {
    if (this.isLate("passivate")) return;
    this.passivates = true;
  }

  remind(name: string, schedule: Schedule, method: string | OwnMethod<never>, argument?: unknown): void {
    if (this.isLate("remind")) return;
    if (!nameOf(method)) invalid("a reminder needs a method; use cancelReminder to remove one");
    const json = resultJson(argument, "argument");
    this.reminders.push({ name, method: nameOf(method), json, ...encodeSchedule(schedule, this.timeMs) });
  }

  cancelReminder(name: string): void {
    if (this.isLate("cancelReminder")) return;
    this.reminders.push({ name });
  }

  deleteState(): void {
    if (this.isLate("deleteState")) return;
    this.state = this.type.state();
    if (!this.type.durable) return;
    this.resetTo = toJson(this.state, "state", "state");
    this.state = fromJson(this.resetTo, "state");
  }

  deleteActor(): void {
    if (this.isLate("deleteActor")) return;
    const { name, durable } = this.type;
    if (!durable) throw new TroupeError("FAILED_PRECONDITION", `${name} is not durable, so use passivate instead`);
    this.deletesActor = true;
  }

  private get site(): string {
    return `${this.message.method} of ${this.actor}`;
  }

  /** It only logs, because an exception in a callback that nothing awaits would end the process. */
  private isLate(effect: string): boolean {
    if (!this.returned) return false;
    const error = new TroupeError("FAILED_PRECONDITION", "the handler has returned; make it await its work");
    this.host.log(`${this.site} called ${effect} too late, so that has no effect`, error);
    return true;
  }
}
