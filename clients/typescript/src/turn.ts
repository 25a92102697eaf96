import type { MessageInitShape } from "@bufbuild/protobuf";

import type { ActorType, DurableContext, Schedule } from "./actor-type.js";
import type { Client } from "./client.js";
import { TroupeError } from "./errors.js";
import type {
  Invocation,
  Invocation_Turn,
  InvocationResult_ReminderSchema,
  InvocationResult_SendSchema,
} from "./gen/troupe/actor/v1/host_pb.js";
import { fromJson, toJson, uint64 } from "./values.js";

type Reminder = MessageInitShape<typeof InvocationResult_ReminderSchema>;

export interface Host {
  client: Client;
  /** Aborted when the host's stream ends. */
  signal: AbortSignal;
}

/** The context of one run of a handler, which collects its effects. */
export class Turn implements DurableContext<unknown> {
  readonly actor: string;
  readonly sender: string;
  readonly messageId: string;
  readonly timeMs: number;
  readonly version: bigint;
  readonly missedTicks: bigint;
  readonly signal: AbortSignal;
  readonly traceparent: string | undefined;
  readonly tracestate: string | undefined;
  readonly sends: MessageInitShape<typeof InvocationResult_SendSchema>[] = [];
  readonly reminders: Reminder[] = [];
  deleted = false;

  constructor(
    private readonly type: ActorType,
    invocation: Invocation,
    private readonly message: Invocation_Turn,
    public state: unknown,
    private readonly host: Host,
  ) {
    this.signal = host.signal;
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
    return this.host.client.withTrace(this.traceparent);
  }

  /** Runs the handler, and returns its reply as JSON. */
  async run(): Promise<string> {
    const { method, json } = this.message;
    const handler = Object.hasOwn(this.type.methods, method) ? this.type.methods[method] : undefined;
    if (!handler) throw new TroupeError("UNIMPLEMENTED", `this host has no method ${JSON.stringify(method)}`);
    return toJson(await handler(this, fromJson(json) as never));
  }

  send(actor: string, method: string, argument?: unknown): void {
    this.sends.push({ actor, method, json: toJson(argument) });
  }

  remind(name: string, schedule: Schedule, method: string, argument?: unknown): void {
    const zone = "zone" in schedule ? schedule.zone : undefined;
    this.reminders.push({ name, method, json: toJson(argument), schedule: this.encodeSchedule(schedule), zone });
  }

  cancelReminder(name: string): void {
    this.reminders.push({ name });
  }

  deleteState(): void {
    this.deleted = true;
    this.state = this.type.state();
  }

  private encodeSchedule(schedule: Schedule): Reminder["schedule"] {
    if ("cron" in schedule) return { case: "cron", value: schedule.cron };
    if ("everyMs" in schedule) return { case: "everyMs", value: uint64("everyMs", schedule.everyMs) };
    if ("atMs" in schedule) return { case: "atMs", value: uint64("atMs", schedule.atMs) };
    return { case: "atMs", value: BigInt(this.timeMs) + uint64("afterMs", schedule.afterMs) };
  }
}
