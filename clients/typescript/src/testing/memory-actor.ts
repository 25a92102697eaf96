import { setImmediate } from "node:timers/promises";

import type { HostRequest_Type, InvocationResult_Send, InvocationResult_Turn } from "../gen/troupe/actor/v1/host_pb.js";
import { CallFailure, handlerError } from "./call-failure.js";
import { type Deadline, Inbox, isOutcome, type Message, type Queued, type RetryHints } from "./memory-inbox.js";
import { changeReminders, type StoredReminder } from "./memory-reminders.js";
import type { MemoryWorker } from "./memory-worker.js";
import { checkTurn, type Declarations, messageIdOf, methodOf, typeOf } from "./node-rules.js";
import { RunDriver } from "./run-driver.js";
import { runError } from "./run-machine.js";
import type { SendLog } from "./unhandled.js";

/** What an actor needs of its node. */
export interface Surroundings {
  readonly nowMs: number;
  /** Keeps message IDs from recurring, because a service that deduplicates by them may outlive the kit. */
  readonly token: string;
  readonly declarations: Declarations;
  readonly sendLog: SendLog;
  /** A worker that drains still takes what a `nested` ask needs. */
  workerOf(type: string, nested: boolean): MemoryWorker | undefined;
  /** Empties the outbox. Called after each turn, with that turn if it has committed. */
  onTurn(actor: MemoryActor, committed?: InvocationResult_Turn): void;
}

export interface Ask extends Message {
  messageId: string;
  idempotencyKey: string;
  callers: string[];
  readOnly: boolean;
  traceparent?: string;
  /** A handler may have started for it. */
  started?: boolean;
  answer(result: Answer): void;
}

/** A reply as JSON, or an error. */
export type Answer = string | CallFailure;
type Attempt = { answer: Answer; hints?: RetryHints; turn?: InvocationResult_Turn };

const DEFAULT_IDLE_MS = 120_000;
const DEFAULT_TURN_MS = 30_000;
const RECEIPT_MS = 24 * 3_600_000;

function outcomeJson({ contextJson }: Message, answer: Answer): string {
  const context = `"context":${contextJson || "null"}`;
  if (typeof answer === "string") return `{${context},"reply":${answer}}`;
  const error = JSON.stringify({ code: answer.code, message: answer.text });
  return `{${context},"timed_out":${String(answer.why === "TIMEOUT")},"error":${error}}`;
}

/** One actor as its owner sees it. It runs one turn at a time, in the background. See durable/actors/activation/turn_runner.cc. */
export class MemoryActor {
  stateJson = "";
  schemaVersion = 0;
  version = 0n;
  readonly inbox = new Inbox();
  readonly outbox: (Message & { actor: string })[] = [];
  reminders = new Map<string, StoredReminder>();
  /** The first may be running. */
  readonly asks = new Map<Ask, { afterInbox: number }>();
  busy = false;
  /** These are called after each commit, and when the actor stops being busy. */
  readonly observers = new Set<() => void>();
  private readonly receipts = new Map<string, { call: string; answer: Answer; expiresMs: number }>();
  /** Its requests that have a timeout, and no outcome yet. */
  private readonly pending = new Map<Deadline, InvocationResult_Send>();
  /** How often it has been deleted. */
  private generation = 0;
  private instance?: { worker: MemoryWorker; number: bigint; usedMs: number };
  private runDriver?: RunDriver;
  /** The queued message whose turn is running. */
  private running?: Queued;
  private suspended?: { worker: MemoryWorker; failure: CallFailure };

  constructor(
    readonly name: string,
    private readonly node: Surroundings,
  ) {}

  get type(): HostRequest_Type {
    return typeOf(this.name, this.node.declarations);
  }

  /** Only for a workflow's run. */
  get run(): RunDriver | undefined {
    if (this.type.workflowKeepMs > 0n) this.runDriver ??= new RunDriver(this, this.node);
    return this.runDriver;
  }

  /** Why no worker can run it, or empty. */
  get suspension(): string {
    const { suspended } = this;
    return suspended && suspended.worker === this.node.workerOf(this.type.name, false) ? suspended.failure.text : "";
  }

  /** When the clock next makes something happen. */
  get dueMs(): number {
    const times = [...this.reminders.values(), ...this.pending.keys()].map(({ dueMs }) => dueMs);
    times.push(this.inbox.status.retryMs, this.idleAtMs(), this.run?.machine.dueMs ?? Infinity);
    return Math.min(...times.filter((time) => time > this.node.nowMs));
  }

  /** Gives the first result of a call with this key. */
  receiptOf(key: string, call: string): Answer | undefined {
    const receipt = this.receipts.get(key);
    if (!receipt || receipt.expiresMs < this.node.nowMs) return undefined;
    if (receipt.call === call) return receipt.answer;
    const remedy = "a retry must repeat its call byte for byte";
    return new CallFailure("DUPLICATE", `${this.name} has had another message with this idempotency key: ${remedy}`);
  }

  storeReceipt(key: string, call: string, answer: Answer): void {
    if (key !== "") this.receipts.set(key, { call, answer, expiresMs: this.node.nowMs + RECEIPT_MS });
  }

  /** Takes another actor's send, request or reply. */
  receive(message: Message): void {
    if (isOutcome(message) && message.generation !== this.generation) return;
    if (message.deadline && !message.replyMethod && !this.pending.delete(message.deadline)) return;
    if (this.run) this.run.receive(message);
    else if (message.withdrawal) this.withdraw(message);
    else this.inbox.push(message);
    this.wake();
  }

  /** Puts the outcome into the outbox, if the message is a request. */
  reply(request: Message, answer: Answer, errorType = ""): void {
    const { sender: actor, replyMethod: method, contextJson, deadline, generation, mayHaveRun = false } = request;
    if (!actor || !method) return;
    if (!request.isStep) {
      this.outbox.push({ actor, method, json: outcomeJson(request, answer), deadline, generation });
      return;
    }
    const callResult =
      typeof answer === "string"
        ? { json: answer }
        : { error: { ...runError(answer.code, answer.text), type: errorType, mayHaveRun } };
    this.outbox.push({ actor, method, json: "", contextJson, callResult });
  }

  onCommit(): void {
    this.version++;
    for (const notify of this.observers) notify();
  }

  /** Does all that is due. */
  wake(): void {
    // At once, or a message from an actor that has woken earlier could pass a reminder.
    this.fireReminders();
    this.run?.tick();
    if (this.busy) return;
    this.busy = true;
    void this.work();
  }

  private async work(): Promise<void> {
    if (this.idleAtMs() <= this.node.nowMs) this.passivate();
    for (;;) {
      // Actors that send to each other without end must not starve the timers.
      await setImmediate();
      this.expireRequests();
      const nested = [...this.asks.keys()].some(({ callers }) => callers.length > 0);
      const worker = this.node.workerOf(this.type.name, nested);
      const refusal = this.suspended && this.suspended.worker === worker ? this.suspended.failure : undefined;
      const [ask, { afterInbox = Infinity } = {}] = this.asks.entries().next().value ?? [];
      const queued = this.inbox.status.retryMs <= this.node.nowMs ? this.inbox.messages[0] : undefined;
      if (worker && !refusal && queued && queued.sequence <= afterInbox) await this.runQueued(worker, queued);
      else if (!ask) break;
      else if (worker && !refusal) await this.runAsk(worker, ask);
      else ask.answer(refusal ?? new CallFailure("HOST_UNAVAILABLE", `no live node hosts the type of ${this.name}`));
    }
    this.busy = false;
    for (const notify of this.observers) notify();
  }

  private async runAsk(worker: MemoryWorker, ask: Ask): Promise<void> {
    const call = JSON.stringify(["ask", ask.method, ask.json]);
    const receipt = this.receiptOf(ask.idempotencyKey, call);
    if (receipt !== undefined) {
      ask.answer(receipt);
      return;
    }
    const attempt = await this.attempt(worker, ask);
    if (!attempt) return;
    const { answer, hints, turn } = attempt;
    const decided = typeof answer === "string" || (answer.delivery === "DELIVERED" && answer.final);
    const readOnly = this.type.methods.some(({ name, readOnly }) => name === ask.method && readOnly);
    if (decided && !readOnly && !hints?.undecodable) this.storeReceipt(ask.idempotencyKey, call, answer);
    ask.answer(answer);
    this.node.onTurn(this, turn);
  }

  private async runQueued(worker: MemoryWorker, message: Queued): Promise<void> {
    const messageId = messageIdOf(this.name, `${this.node.token}-${message.id}`);
    const { failures, booking } = this.inbox.status;
    // Only a durable inbox keeps a message for later.
    const queued = { ...message, messageId, started: false, ...(this.type.durable && { booking }) };
    this.running = message;
    const attempt = await this.attempt(worker, queued, failures + 1);
    this.running = undefined;
    message.mayHaveRun ||= queued.started && !attempt?.hints?.undecodable && !attempt?.hints?.booking?.length;
    if (!attempt) return;
    const { answer, hints = {}, turn } = attempt;
    const { durable, retry } = this.type;
    const failed = durable && typeof answer !== "string";
    if (failed && !this.inbox.onFailure(message, answer, hints, retry, this.node.nowMs)) {
      if (message.isWithdrawn) this.cancel(message);
      return;
    }
    this.inbox.remove((each) => each === message);
    this.reply(message, answer, hints.errorType);
    this.node.onTurn(this, turn);
    this.run?.commit();
  }

  private withdraw({ sender, contextJson }: Message): void {
    const request = this.inbox.messages.find((each) => each.sender === sender && each.contextJson === contextJson);
    if (!request) return;
    if (request === this.running) request.isWithdrawn = true;
    else this.cancel(request);
  }

  private cancel(request: Queued): void {
    this.inbox.remove((each) => each === request);
    this.reply(request, handlerError("CANCELLED", "the step was withdrawn"));
    this.node.onTurn(this);
  }

  /** Runs a turn, and commits it. Gives undefined if the message must wait for another worker. */
  private async attempt(
    worker: MemoryWorker,
    message: Message & Partial<Ask> & { booking?: Uint8Array },
    attempt = 1,
  ): Promise<Attempt | undefined> {
    const { name, type, node, run } = this;
    const { method, sender, reminder, callers, readOnly } = message;
    let hints: RetryHints | undefined;
    try {
      const isReadOnlyMethod = !run && methodOf(name, type, method, Boolean(sender ?? reminder)).readOnly;
      if (readOnly && type.durable && !isReadOnlyMethod) throw this.nestedChange(callers?.at(-1));
      if (run || this.instance?.worker !== worker) this.passivate();
      const instance = (this.instance ??= { worker, number: worker.newInstance(), usedMs: 0 });
      instance.usedMs = node.nowMs;
      const { stateJson, schemaVersion, version } = this;
      const turns = [{ ...message, attempt }];
      const timeMs = BigInt(node.nowMs);
      const limitMs = type.turnTimeoutMs || DEFAULT_TURN_MS;
      const invocation = { actor: name, instance: instance.number, stateJson, schemaVersion, version, timeMs, turns };
      const history = run?.history;
      const result = await worker.invoke({ ...invocation, history }, limitMs);
      const turn = typeof result === "string" ? undefined : result.turns[0];
      message.started ||= result === "disconnected" || turn !== undefined;
      if (!turn) this.passivate();
      if (result === "timeout") throw handlerError("DEADLINE_EXCEEDED", `the handler took longer than ${limitMs} ms`);
      if (result === "held") throw handlerError("DEADLINE_EXCEEDED", "an earlier run of this message is still going");
      if (result === "disconnected") {
        if (type.durable) return undefined;
        throw new CallFailure("CONNECTION_LOST", `the worker that hosts ${name} has disconnected`, "MAYBE_DELIVERED");
      }
      if (!turn) {
        const text = `${name} is suspended, and keeps its data until a program can read it: ${result.stateError}`;
        this.suspended = { worker, failure: new CallFailure("SUSPENDED", text) };
        return undefined;
      }
      hints = turn.code === 0 ? { invalidResult: true } : turn;
      node.sendLog.add(name, turn);
      const stored = !isReadOnlyMethod || !message.answer;
      checkTurn(name, turn, stored, node.declarations);
      if (run) run.apply(turn, history?.outcomes.length ?? 0);
      else if (type.durable && stored) this.commit(turn, Number(timeMs));
      if (turn.passivate || turn.deletesActor) this.passivate();
      return { answer: turn.replyJson || "null", turn };
    } catch (error) {
      if (!(error instanceof CallFailure)) throw error;
      const answer = error.why === "TOO_LARGE" ? new CallFailure(error.why, error.text, "DELIVERED") : error;
      return { answer, hints };
    }
  }

  nestedChange(caller = "a handler"): CallFailure {
    const remedy = "use send or request, give an idempotency key, or make the method read-only";
    const text = `${caller} asks ${this.name} for a change from a turn that may run again: ${remedy}`;
    return new CallFailure("APPLICATION", text, "NOT_DELIVERED", "FAILED_PRECONDITION");
  }

  private commit(turn: InvocationResult_Turn, timeMs: number): void {
    const before = this.reminders;
    this.reminders = changeReminders(this.name, before, turn.reminders, timeMs);
    const isKept = (name: string) => before.has(name) && before.get(name) === this.reminders.get(name);
    this.inbox.remove(({ tickOf }) => turn.reminders.some(({ name }) => name === tickOf && !isKept(name)));
    for (const send of turn.sends) {
      const { actor, method, json, replyMethod, contextJson, timeoutMs } = send;
      const deadline = timeoutMs > 0n ? { dueMs: timeMs + Number(timeoutMs) } : undefined;
      if (deadline) this.pending.set(deadline, send);
      const generation = replyMethod ? this.generation : undefined;
      this.outbox.push({ actor, method, json, replyMethod, contextJson, deadline, generation });
    }
    if (turn.deletesActor) this.erase();
    if (turn.stateJson !== "" || turn.deletesState) {
      this.stateJson = turn.stateJson;
      this.schemaVersion = turn.deletesState ? 0 : this.type.schemaVersion || 1;
    }
    this.onCommit();
    // A reminder that is due already precedes what the turn sends to its own actor.
    this.fireReminders();
  }

  private erase(): void {
    this.generation++;
    this.reminders.clear();
    this.pending.clear();
    this.inbox.remove((message) => message.tickOf !== undefined || isOutcome(message));
    this.inbox.deadLetters = [];
  }

  private fireReminders(): void {
    const { nowMs } = this.node;
    const due = [...this.reminders].filter(([, { dueMs }]) => dueMs <= nowMs);
    for (const [name, reminder] of due.sort(([, a], [, b]) => a.dueMs - b.dueMs)) {
      for (; reminder.dueMs <= nowMs; reminder.missedTicks++)
        reminder.dueMs = reminder.next?.(reminder.dueMs) ?? Infinity;
      if (!reminder.next) this.reminders.delete(name);
      else if (this.inbox.messages.some((message) => message.tickOf === name)) continue;
      const { method, json } = reminder.set;
      this.inbox.push({ method, json, reminder: name, tickOf: name, missedTicks: BigInt(reminder.missedTicks - 1) });
      reminder.missedTicks = 0;
    }
  }

  private expireRequests(): void {
    for (const [deadline, request] of this.pending) {
      if (deadline.dueMs > this.node.nowMs) continue;
      const json = outcomeJson(request, new CallFailure("TIMEOUT", `${request.actor} has not replied in time`));
      this.receive({ method: request.replyMethod, json, sender: request.actor, deadline, generation: this.generation });
    }
  }

  private idleAtMs(): number {
    return this.instance ? this.instance.usedMs + (this.type.idleTimeoutMs || DEFAULT_IDLE_MS) : Infinity;
  }

  private passivate(): void {
    this.instance?.worker.respond({ passivated: [this.instance.number] });
    this.instance = undefined;
  }
}
