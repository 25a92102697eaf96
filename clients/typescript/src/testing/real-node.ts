// The second level: a real node, whose traffic with the kit's client and worker shows what the actors do.
import { setTimeout } from "node:timers/promises";

import { type DescMethod, fromBinary } from "@bufbuild/protobuf";

import { Caller } from "../caller.js";
import { settingsOf } from "../client.js";
import { hasCode } from "../errors.js";
import { ActorService, CallSchema } from "../gen/troupe/actor/v1/actor_pb.js";
import { type HostRequest_Type, HostRequestSchema, HostResponseSchema } from "../gen/troupe/actor/v1/host_pb.js";
import { HostService, type Invocation_Turn, type InvocationResult_Turn } from "../gen/troupe/actor/v1/host_pb.js";
import { Run_Status, VirtualActorService } from "../gen/troupe/actor/v1/virtual_pb.js";
import { transportsOf } from "../grpc.js";
import { fromJson } from "../json.js";
import { onAbort } from "../time.js";
import type { RpcOptions, Transport, TransportStream, UnaryOptions } from "../transport.js";
import { type Backend, sentBy, type SentMessage } from "./backend.js";
import { CallFailure } from "./call-failure.js";
import type { NodeProcess } from "./node-process.js";
import { checkTurn, typeNameOf } from "./node-rules.js";
import { SendLog } from "./unhandled.js";

/** A tell that no inbox shows yet, or ever. */
interface Expected {
  actor: string;
  method: string;
  sender: string;
  untilMs: number;
}

// After this time, a tell counts as lost or as waiting in an inbox.
const TELL_MS = 2000;
const POLL_MS = 10;
const MAX_STEP_MS = 60_000;

export class RealNode implements Backend, Transport {
  readonly transport = this;
  readonly endpoint: string;
  sent: SentMessage[] = [];
  private readonly inner: Transport;
  private readonly caller: Caller;
  private readonly declarations = new Map<string, HostRequest_Type>();
  private readonly actors = new Set<string>();
  private readonly steps = new Set<string>();
  private readonly running = new Set<{ actor: string; instance: bigint }>();
  /** The messages of turns that send to a type which only the node may know. */
  private readonly doubtful: SentMessage[][] = [];
  private expected: Expected[] = [];
  /** Those that have finished a turn while the others were looked at. */
  private readonly recent = new Set<string>();
  private readonly sendLog = new SendLog();
  /** The errors of the inboxes that wait without having failed. */
  private readonly waits = new Map<string, string>();

  constructor(private readonly process: NodeProcess) {
    this.endpoint = process.endpoint;
    this.inner = transportsOf({ endpoints: this.endpoint })[0] as Transport;
    this.caller = new Caller([this.inner], settingsOf({}));
  }

  get nowMs(): number {
    return Date.now();
  }

  async busyActors(): Promise<string[]> {
    this.recent.clear();
    await this.dropRefused();
    // The outcome of a request may move from an actor that is not yet described to one that is, so look twice.
    const busy = [...(await this.withMessages()), ...(await this.withMessages())];
    this.expected = this.expected.filter(({ untilMs }) => untilMs > performance.now());
    busy.push(...[...this.running, ...this.expected].map(({ actor }) => actor), ...this.recent);
    if (busy.length > 0) await setTimeout(POLL_MS);
    return [...new Set(busy)];
  }

  unhandled(): string[] {
    return [...this.waits].flatMap(([actor, error]) => this.sendLog.explain(actor, error));
  }

  step(untilMs: number): Promise<void> {
    return setTimeout(Math.min(Math.max(untilMs - this.nowMs, 0), MAX_STEP_MS));
  }

  stop(): Promise<void> {
    return this.process.stop();
  }

  ready(timeoutMs: number, signal: AbortSignal): Promise<void> {
    return this.inner.ready(timeoutMs, signal);
  }

  async unary(method: DescMethod, request: Uint8Array, options: UnaryOptions): Promise<Uint8Array> {
    if (method.input !== CallSchema) return this.inner.unary(method, request, options);
    const { actor, message } = fromBinary(CallSchema, request);
    const isTell = method === ActorService.method.tell;
    const tell = isTell && this.isDurable(actor) === false && this.expect(actor, message, "");
    try {
      const response = await this.inner.unary(method, request, options);
      this.actors.add(actor);
      return response;
    } catch (error) {
      this.expected = this.expected.filter((each) => each !== tell);
      throw error;
    }
  }

  stream(method: DescMethod, first: Uint8Array, options: RpcOptions): TransportStream {
    const stream = this.inner.stream(method, first, options);
    if (method !== HostService.method.host) return stream;
    const invocations = new Map<bigint, { actor: string; instance: bigint }>();
    const forget = (matches: (id: bigint, instance: bigint) => boolean) => {
      for (const [id, invocation] of invocations) {
        if (!matches(id, invocation.instance)) continue;
        invocations.delete(id);
        this.running.delete(invocation);
      }
    };
    onAbort(options.signal, () => forget(() => true));
    return {
      end: () => stream.end(),
      send: (request) => {
        for (const { id, turns, more } of fromBinary(HostRequestSchema, request).results) {
          const actor = invocations.get(id)?.actor;
          if (actor !== undefined) for (const turn of turns) this.onTurn(actor, turn);
          if (!more) forget((each) => each === id);
        }
        stream.send(request);
      },
      receive: async () => {
        const bytes = await stream.receive();
        const response = fromBinary(HostResponseSchema, bytes ?? new Uint8Array());
        const types = response.opened ? fromBinary(HostRequestSchema, first).open?.types : undefined;
        for (const type of types ?? []) this.declarations.set(type.name, type);
        forget((_id, instance) => response.passivated.includes(instance));
        for (const invocation of response.invocations) {
          const { id, actor, turns } = invocation;
          invocations.set(id, invocation);
          this.running.add(invocation);
          this.actors.add(actor);
          for (const turn of turns) this.onArrival(actor, turn);
        }
        return bytes;
      },
    };
  }

  close(): void {
    this.caller.close();
  }

  private isDurable(actor: string): boolean | undefined {
    return this.declarations.get(typeNameOf(actor))?.durable;
  }

  private isRun(actor: string): boolean {
    return Boolean(this.declarations.get(typeNameOf(actor))?.workflowKeepMs);
  }

  private expect(actor: string, method: string, sender: string): Expected {
    const expected = { actor, method, sender, untilMs: performance.now() + TELL_MS };
    this.expected.push(expected);
    return expected;
  }

  private onArrival(actor: string, { method, sender, json }: Invocation_Turn): void {
    // A worker does not name the actor of a step, so the call shows only here.
    if (this.isRun(sender) && !this.steps.has(actor)) {
      this.steps.add(actor);
      this.sent.push({ kind: "request", from: sender, to: actor, method, argument: fromJson(json) });
    }
    const index = this.expected.findIndex(
      (each) => each.actor === actor && each.method === method && each.sender === sender,
    );
    if (index >= 0) this.expected.splice(index, 1);
  }

  private onTurn(actor: string, turn: InvocationResult_Turn): void {
    this.recent.add(actor);
    this.sendLog.add(actor, turn);
    const messages = sentBy(actor, turn);
    try {
      checkTurn(actor, turn, true, this.declarations);
    } catch (error) {
      if (!(error instanceof CallFailure)) throw error;
      if (error.why !== "UNKNOWN_ACTOR") return;
      this.doubtful.push(messages);
    }
    this.sent.push(...messages);
    for (const send of [...turn.sends, ...turn.tells]) this.actors.add(send.actor);
    for (const tell of turn.tells)
      if (this.isDurable(tell.actor) !== undefined) this.expect(tell.actor, tell.method, actor);
  }

  private async dropRefused(): Promise<void> {
    for (const messages of this.doubtful.splice(0)) {
      const targets = messages.filter(({ kind, to }) => kind !== "tell" && this.isDurable(to) === undefined);
      try {
        for (const { to } of targets) await this.caller.call(ActorService.method.lookup, { actor: to }, {});
      } catch (error) {
        if (!hasCode(error, "NOT_FOUND")) throw error;
        this.sent = this.sent.filter((message) => !messages.includes(message));
      }
    }
  }

  /** The actors with a message or reminder that is due, and has not failed. */
  private async withMessages(): Promise<string[]> {
    const busy = [];
    // The loop also visits the steps and children that it finds.
    for (const actor of this.actors) {
      if (!this.isDurable(actor)) continue;
      const described = await this.caller.call(VirtualActorService.method.describeActor, { actor }, {});
      const { inbox, outbox, reminders, host } = described;
      this.waits.set(actor, inbox?.size && inbox.failures === 0 ? inbox.lastError : "");
      const waiting = (queue: typeof inbox) =>
        queue && queue.size > 0 && queue.failures === 0 && queue.lastError === "";
      const due = waiting(inbox) || reminders.some(({ dueMs }) => dueMs <= this.nowMs);
      const isDue = (this.isRun(actor) && (await this.followRun(actor))) || due;
      if (waiting(outbox) || (isDue && host !== "")) busy.push(actor);
    }
    return busy;
  }

  /** Adds the run's open steps and its children to the known actors. Returns whether one of its timers is due. */
  private async followRun(actor: string): Promise<boolean> {
    try {
      const request = { actor, attempts: true };
      const { run, steps, functionError } = await this.caller.call(VirtualActorService.method.getRun, request, {});
      const entries = run?.entries ?? [];
      for (const step of steps) this.actors.add(step.actor);
      for (const { child } of entries) if (child !== "") this.actors.add(child);
      const isOverdue = entries.some(({ untilMs, doneMs }) => doneMs === 0n && untilMs > 0n && untilMs <= this.nowMs);
      return isOverdue && run?.status === Run_Status.RUNNING && functionError === "";
    } catch (error) {
      if (hasCode(error, "NOT_FOUND")) return false;
      throw error;
    }
  }
}
