// The first level: a node's part in hosting actors, without storage or network, behind the interface of a transport.
import { randomBytes } from "node:crypto";
import { setImmediate } from "node:timers/promises";

import { type DescMessage, type DescMethod, fromBinary, type MessageInitShape } from "@bufbuild/protobuf";
import type { MessageShape } from "@bufbuild/protobuf";

import { ActorService, type Call } from "../gen/troupe/actor/v1/actor_pb.js";
import { type HostRequest_Type, HostService, type InvocationResult_Turn } from "../gen/troupe/actor/v1/host_pb.js";
import { VirtualActorService } from "../gen/troupe/actor/v1/virtual_pb.js";
import { fromJson } from "../json.js";
import { after, onAbort } from "../time.js";
import { RpcError, type RpcOptions, type Transport, type TransportStream, type UnaryOptions } from "../transport.js";
import { encode, type Method } from "../wire.js";
import { type Backend, sentBy, type SentMessage } from "./backend.js";
import { CallFailure } from "./call-failure.js";
import { type Answer, type Ask, MemoryActor, type Surroundings } from "./memory-actor.js";
import type { Message } from "./memory-inbox.js";
import { MemoryLimiters } from "./memory-limiters.js";
import { awaitRun } from "./memory-runs.js";
import { awaitStatus, deadLettersOf } from "./memory-status.js";
import { MemoryWorker } from "./memory-worker.js";
import { bytesOf, checkDeclarations, checkLimit, digest, LIMITS, messageIdOf } from "./node-rules.js";
import { methodOf, typeOf, unknownType } from "./node-rules.js";
import { SendLog } from "./unhandled.js";

type Route = (request: Uint8Array, options: UnaryOptions) => Promise<Uint8Array>;

function route<I extends DescMessage, O extends DescMessage>(
  method: Method<I, O>,
  handle: (request: MessageShape<I>, options: UnaryOptions) => MessageInitShape<O> | Promise<MessageInitShape<O>>,
): [DescMethod, Route] {
  const { input, output }: { input: I; output: O } = method;
  return [method, async (request, options) => encode(output, await handle(fromBinary(input, request), options))];
}

function unsupported({ parent, name }: DescMethod, variant = ""): RpcError {
  const cause = `startInProcess runs only actors, and has no ${parent.name}.${name}${variant}`;
  return new RpcError("UNIMPLEMENTED", `${cause}; use startWithNode for a test that needs it`);
}

const jsonOf = ({ payload }: Call) => (payload.case === "json" ? payload.value : "");

/** The end of an ask's message ID, which the SDK's retries keep. */
function askIdOf({ idempotencyKey, requestId }: Call): string {
  if (idempotencyKey !== "") return digest(idempotencyKey);
  const client = Buffer.from(requestId?.client ?? randomBytes(8)).toString("hex");
  return `${digest(client).slice(0, 16)}-${requestId?.sequence ?? 1}`;
}

export class MemoryNode implements Backend, Transport, Surroundings {
  readonly transport = this;
  readonly token = randomBytes(8).toString("hex");
  readonly sent: SentMessage[] = [];
  readonly sendLog = new SendLog();
  readonly declarations = new Map<string, HostRequest_Type>();
  private readonly actors = new Map<string, MemoryActor>();
  private readonly workers = new Map<string, MemoryWorker>();
  private readonly limiters = new MemoryLimiters();

  private readonly routes = new Map([
    route(ActorService.method.ask, async (call, options) => {
      return { payload: { case: "json" as const, value: await this.ask(call, options) } };
    }),
    route(ActorService.method.tell, (call) => this.tell(call)),
    route(VirtualActorService.method.describeActor, ({ actor }) => {
      const { type, stateJson, reminders } = this.actor(actor);
      return {
        durable: type.durable,
        state: stateJson === "" ? undefined : { json: stateJson },
        reminders: [...reminders.values()].map(({ set: { name, method, schedule, zone }, dueMs }) => ({
          name,
          message: method,
          dueMs: BigInt(dueMs),
          ...(schedule.case === "everyMs" && { intervalMs: schedule.value }),
          ...(schedule.case === "cron" && { cron: schedule.value, zone: zone || "UTC" }),
        })),
      };
    }),
    route(VirtualActorService.method.getActorStatus, (request, { signal }) =>
      awaitStatus(this.actor(request.actor), request, signal),
    ),
    route(VirtualActorService.method.getRun, (request, { signal }) =>
      awaitRun(this.actor(request.actor), request, signal),
    ),
    route(VirtualActorService.method.throttle, (request) => this.limiters.throttle(request, this.nowMs)),
    route(VirtualActorService.method.listDeadLetters, ({ actor, type }) => {
      if (type !== "") throw unsupported(VirtualActorService.method.listDeadLetters, " for a type");
      return { deadLetters: deadLettersOf(this.actor(actor)) };
    }),
    route(VirtualActorService.method.replayDeadLetters, ({ actor, type }) => {
      if (type !== "") throw unsupported(VirtualActorService.method.replayDeadLetters, " for a type");
      const target = this.actor(actor);
      const letters = [...target.inbox.deadLetters];
      for (const letter of letters) {
        if (!target.run) this.enqueue(target, letter);
        target.inbox.deadLetters.shift();
        target.run?.receive(letter);
      }
      return { count: letters.length };
    }),
  ]);

  constructor(
    public nowMs: number,
    private readonly log: (message: string, error: unknown) => void,
  ) {}

  async busyActors(): Promise<string[]> {
    await setImmediate();
    return [...this.actors.values()].filter(({ busy }) => busy).map(({ name }) => name);
  }

  unhandled(): string[] {
    return [...this.actors.values()].flatMap(({ name, inbox: { status } }) =>
      status.lacksHandler || status.stalls > 0 ? this.sendLog.explain(name, status.error) : [],
    );
  }

  step(untilMs: number): Promise<void> {
    const due = [...this.actors.values()].map((actor) => ({ actor, dueMs: actor.dueMs }));
    this.nowMs = due.reduce((earliest, { dueMs }) => Math.min(earliest, dueMs), untilMs);
    for (const { actor, dueMs } of due) if (dueMs <= this.nowMs) actor.wake();
    return Promise.resolve();
  }

  stop(): Promise<void> {
    return Promise.resolve();
  }

  ready(): Promise<void> {
    return Promise.resolve();
  }

  unary(method: DescMethod, request: Uint8Array, options: UnaryOptions): Promise<Uint8Array> {
    return this.routes.get(method)?.(request, options) ?? Promise.reject(unsupported(method));
  }

  stream(method: DescMethod, first: Uint8Array, { signal }: RpcOptions): TransportStream {
    if (method !== HostService.method.host) throw unsupported(method);
    const types = fromBinary(HostService.method.host.input, first).open?.types ?? [];
    checkDeclarations(types, this.declarations);
    const worker = new MemoryWorker(signal);
    worker.respond({ opened: true });
    for (const type of types) {
      this.declarations.set(type.name, type);
      this.workers.set(type.name, worker);
    }
    for (const actor of this.actors.values()) {
      actor.inbox.onWorker();
      actor.wake();
    }
    return worker;
  }

  close(): void {
    for (const worker of this.workers.values()) worker.finish();
  }

  workerOf(type: string, nested = false): MemoryWorker | undefined {
    const worker = this.workers.get(type);
    return worker?.open || (nested && worker?.busy) ? worker : undefined;
  }

  onTurn(actor: MemoryActor, committed?: InvocationResult_Turn): void {
    if (committed) this.sent.push(...sentBy(actor.name, committed));
    for (const { actor: target, method, json } of committed?.tells ?? []) {
      try {
        const receiver = this.reachable(target);
        const message = { method, json, sender: actor.name };
        if (receiver.run) receiver.receive(message);
        else this.enqueueTell(receiver, message);
      } catch (error) {
        // A tell is sent at most once.
        if (!(error instanceof CallFailure)) throw error;
        this.log(`a tell of "${method}" from ${actor.name} to ${target} is dropped`, error);
      }
    }
    for (const { actor: to, ...message } of actor.outbox.splice(0)) {
      const target = this.actor(to);
      const { isStep, method, json } = message;
      if (isStep && !target.run)
        this.sent.push({ kind: "request", from: actor.name, to, method, argument: fromJson(json) });
      target.receive({ ...message, sender: actor.name });
    }
  }

  private actor(name: string): MemoryActor {
    typeOf(name, this.declarations);
    const actor = this.actors.get(name) ?? new MemoryActor(name, this);
    this.actors.set(name, actor);
    return actor;
  }

  /** A node forgets a type that is not durable when its last worker leaves. */
  private reachable(name: string, nested = false): MemoryActor {
    const actor = this.actor(name);
    if (!actor.type.durable && !this.workerOf(actor.type.name, nested)) throw unknownType(name);
    return actor;
  }

  private targetOf(call: Call): MemoryActor {
    const { actor: name, idempotencyKey } = call;
    if (!name.includes(":")) throw new CallFailure("UNKNOWN_ACTOR", `no exposed actor is named "${name}"`);
    if (call.message === "") throw new CallFailure("MALFORMED", "the call must name one of the actor's methods");
    checkLimit("the payload", bytesOf(jsonOf(call)), "bytes", LIMITS.payloadBytes);
    const actor = this.reachable(name, call.callers.length > 0);
    if (idempotencyKey !== "" && !actor.type.durable) {
      throw new CallFailure("MALFORMED", `${name} is not durable, so it accepts no idempotency key`);
    }
    if (bytesOf(idempotencyKey) > LIMITS.keyBytes) {
      throw new CallFailure("MALFORMED", `an idempotency key has at most ${LIMITS.keyBytes} bytes of UTF-8`);
    }
    return actor;
  }

  private enqueue(actor: MemoryActor, message: Message, capacity = 0): void {
    if (actor.inbox.isFull(capacity || LIMITS.queueMessages)) {
      throw new CallFailure("MAILBOX_FULL", `the inbox of ${actor.name} is full: retry later`);
    }
    actor.inbox.push(message);
    actor.wake();
  }

  private enqueueTell(actor: MemoryActor, message: Message): void {
    const fromActor = message.sender !== undefined;
    // Without a worker, only a client's tell is checked, against the methods of the last one.
    if (!fromActor || this.workerOf(actor.type.name)) methodOf(actor.name, actor.type, message.method, fromActor);
    this.enqueue(actor, message, fromActor ? 0 : actor.type.inboxCapacity);
  }

  private tell(call: Call): { dropped: boolean } {
    const actor = this.targetOf(call);
    const message = { method: call.message, json: jsonOf(call) };
    const limit = actor.type.durable ? LIMITS.queuedPayloadBytes : Infinity;
    checkLimit(`the message for ${actor.name}`, bytesOf(message.json), "bytes", limit);
    const answer = this.once(actor, call, "tell", () => {
      if (actor.run) return String(actor.run.accept(message));
      this.enqueueTell(actor, message);
      return "";
    });
    return { dropped: answer === "false" };
  }

  /** A repeat of the call with its idempotency key gets the first answer. */
  private once(actor: MemoryActor, call: Call, kind: "ask" | "tell", action: () => string): string {
    const fingerprint = JSON.stringify([kind, call.message, jsonOf(call)]);
    const receipt = actor.receiptOf(call.idempotencyKey, fingerprint);
    if (receipt instanceof CallFailure) throw receipt;
    if (receipt !== undefined) return receipt;
    const answer = action();
    actor.storeReceipt(call.idempotencyKey, fingerprint, answer);
    return answer;
  }

  private async ask(call: Call, { timeoutMs, signal, traceparent }: UnaryOptions): Promise<string> {
    const actor = this.targetOf(call);
    const { message: method, idempotencyKey, callers, readOnly, retry } = call;
    const { run } = actor;
    if (run && readOnly) throw actor.nestedChange(callers.at(-1));
    if (run) return this.once(actor, call, "ask", () => String(run.accept({ method, json: jsonOf(call) })));
    const tooDeep = callers.length > LIMITS.callDepth;
    if (tooDeep || this.waitsFor(actor.name, callers)) {
      const chain = [...callers, actor.name].join(" -> ");
      const cause = tooDeep ? "too many nested asks" : "call cycle";
      throw new CallFailure("CALL_CYCLE", `${cause}; send a message in place of one ask: ${chain}`);
    }
    if (actor.asks.size >= LIMITS.queueMessages) {
      throw new CallFailure("MAILBOX_FULL", `too many calls wait for ${actor.name}: retry later`);
    }
    const cleanups: (() => void)[] = [];
    const result = await new Promise<Answer | RpcError>((resolve) => {
      const answer = (result: Answer | RpcError) => {
        actor.asks.delete(ask);
        resolve(ask.started && result instanceof CallFailure ? result.afterHandler(actor.type.durable, retry) : result);
      };
      const messageId = messageIdOf(actor.name, askIdOf(call));
      const ask: Ask = {
        method,
        json: jsonOf(call),
        messageId,
        idempotencyKey,
        callers,
        readOnly,
        traceparent,
        answer,
      };
      actor.asks.set(ask, { afterInbox: actor.inbox.last });
      const late = () =>
        new CallFailure("TIMEOUT", `${actor.name} did not reply before the deadline`, "MAYBE_DELIVERED");
      cleanups.push(after(timeoutMs, () => answer(late())));
      cleanups.push(onAbort(signal, () => answer(new RpcError("CANCELLED", "the call was cancelled"))));
      actor.wake();
    });
    for (const cleanup of cleanups) cleanup();
    if (typeof result !== "string") throw result;
    return result;
  }

  /** Whether the actor is one of these, or waits for one of them through any asks. */
  private waitsFor(actor: string, others: readonly string[]): boolean {
    const waiting = new Set(others);
    for (const name of waiting) {
      for (const { callers } of this.actors.get(name)?.asks.keys() ?? [])
        for (const caller of callers) waiting.add(caller);
    }
    return waiting.has(actor);
  }
}
