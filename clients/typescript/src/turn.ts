import type { MessageInitShape } from "@bufbuild/protobuf";

import type { ActorType, DurableContext, Schedule } from "./actor-type.js";
import { type CallChain, withChain } from "./call-chain.js";
import type { Client } from "./client.js";
import { invalid, TroupeError } from "./errors.js";
import type {
  Invocation,
  Invocation_Turn,
  InvocationResult_ReminderSchema,
  InvocationResult_SendSchema,
} from "./gen/troupe/actor/v1/host_pb.js";
import { fromJson, toJson } from "./json.js";
import { uint64 } from "./values.js";

type Reminder = MessageInitShape<typeof InvocationResult_ReminderSchema>;

export interface Host {
  clientFor: (traceparent: string | undefined, chain: CallChain) => Client;
  log: (message: string, error: unknown) => void;
}

/** The context of one run of a handler, which collects its effects. */
export class Turn implements DurableContext<unknown> {
  readonly actor: string;
  readonly sender: string;
  readonly messageId: string;
  readonly timeMs: number;
  readonly version: bigint;
  readonly missedTicks: bigint;
  readonly traceparent: string | undefined;
  readonly tracestate: string | undefined;
  readonly sends: MessageInitShape<typeof InvocationResult_SendSchema>[] = [];
  readonly reminders: Reminder[] = [];
  /** After `deleteState`: the initial state that it has made, which may differ each time. */
  resetTo?: string;
  private readonly chain: CallChain;

  constructor(
    private readonly type: ActorType,
    invocation: Invocation,
    private readonly message: Invocation_Turn,
    public state: unknown,
    readonly signal: AbortSignal,
    private readonly host: Host,
  ) {
    this.chain = { actors: [...message.callers, invocation.actor] };
    this.traceparent = message.traceparent || undefined;
    this.tracestate = message.tracestate || undefined;
    this.actor = invocation.actor;
    this.timeMs = Number(invocation.timeMs);
    this.version = invocation.version;
    this.sender = message.sender;
    this.messageId = message.messageId;
    this.missedTicks = message.missedTicks;
  }

  get client(): Client {
    return this.host.clientFor(this.traceparent, this.chain);
  }

  abandon(): void {
    this.chain.actors = [];
  }

  /** Runs the handler, and returns its reply as JSON. */
  async run(): Promise<string> {
    const { method, json } = this.message;
    const handler = Object.hasOwn(this.type.methods, method) ? this.type.methods[method] : undefined;
    if (!handler) throw new TroupeError("UNIMPLEMENTED", `this host has no method ${JSON.stringify(method)}`);
    try {
      return toJson(await withChain(this.chain, () => handler(this, fromJson(json) as never)), "reply");
    } finally {
      this.chain.actors = [];
    }
  }

  send(actor: string, method: string, argument?: unknown): void {
    this.sends.push({ actor, method, json: toJson(argument, "argument") });
  }

  remind(name: string, schedule: Schedule, method: string, argument?: unknown): void {
    const zone = "zone" in schedule ? schedule.zone : undefined;
    const json = toJson(argument, "argument");
    this.reminders.push({ name, method, json, schedule: this.encodeSchedule(schedule), zone });
  }

  cancelReminder(name: string): void {
    this.reminders.push({ name });
  }

  deleteState(): void {
    this.state = this.type.state();
    if (!this.type.durable) return;
    this.resetTo = toJson(this.state, "state", "state");
    this.state = fromJson(this.resetTo, "state");
  }

  private encodeSchedule(schedule: Schedule): Reminder["schedule"] {
    if ("cron" in schedule) return { case: "cron", value: schedule.cron };
    if (!Object.values(schedule).some(Number.isFinite))
      invalid("the schedule needs afterMs, atMs or everyMs as a finite number, or cron");
    if ("everyMs" in schedule) return { case: "everyMs", value: uint64("everyMs", schedule.everyMs) };
    if ("atMs" in schedule) return { case: "atMs", value: uint64("atMs", schedule.atMs) };
    return { case: "atMs", value: BigInt(this.timeMs) + uint64("afterMs", schedule.afterMs) };
  }
}
