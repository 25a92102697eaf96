// A model of the node's state machine for one run, without storage, conversion, `retry` and listing.
// docs/internals/workflows.md has the rules, and clients/conformance/workflow_cases.json tests both.
import { create, type MessageInitShape } from "@bufbuild/protobuf";

import { type Code, numberOf } from "../errors.js";
import type { RunCommand, RunCommand_Make, RunHistory_Outcome } from "../gen/troupe/actor/v1/host_pb.js";
import { RunHistory_OutcomeSchema } from "../gen/troupe/actor/v1/host_pb.js";
import {
  Run_Entry_Kind as Kind,
  type Run_Error,
  Run_ErrorSchema,
  Run_Status,
} from "../gen/troupe/actor/v1/virtual_pb.js";
import { fromJson, toJson } from "../json.js";
import { argumentHash } from "../workflow-commands.js";
import { describeEntry, isRequest, MAX_NAME_BYTES } from "../workflow-entry.js";
import { CallFailure } from "./call-failure.js";
import type { Withdrawal } from "./memory-inbox.js";
import { bytesOf } from "./node-rules.js";

interface Signal {
  name: string;
  json: string;
  acceptedMs: number;
  /** A wait has taken it. */
  isRead: boolean;
}

export interface MadeEntry {
  make: RunCommand_Make;
  madeMs: number;
  outcome?: RunHistory_Outcome;
  signal?: Signal;
  /** What has been passed on to its step or child, and for which cancellation. */
  withdrawn?: { withdrawal: Withdrawal; cancellation: number };
}

/** What the machine asks its owner to send. Without `withdrawal`, it is the entry's request. */
export interface Dispatch {
  make: RunCommand_Make;
  epoch: number;
  withdrawal?: Withdrawal;
}

export type CallResult = { json: string } | { error: Run_Error };

/** An open wait or sleep that can finish, by its signal or else by its deadline. */
interface Ready {
  entry: MadeEntry;
  timeMs: number;
  signal?: Signal;
}

const MAX_HISTORY_BYTES = 768 << 10;
/** A result up to this size always fits, so that a full run can compensate. */
const SMALL_RESULT_BYTES = 128;

export const runError = (code: Code, message: string) => create(Run_ErrorSchema, { code: numberOf(code), message });

const isOpenWait = ({ make, outcome }: MadeEntry) =>
  !outcome && (make.kind === Kind.SIGNAL || make.kind === Kind.SLEEP);
const noSpaceFor = (what: string) => `${what} does not fit into the run's 768 KiB; keep large data in keys`;

function deadlineOf({ make: { kind, untilMs } }: MadeEntry): number {
  return kind === Kind.SIGNAL && untilMs === 0n ? Infinity : Math.max(Number(untilMs), 0);
}

function refuse(code: Code, text: string): never {
  throw new CallFailure("APPLICATION", text, "DELIVERED", code);
}

function fieldsOf(json: string, usage: string): Record<string, unknown> {
  try {
    const fields = fromJson(json) ?? {};
    if (typeof fields === "object" && !Array.isArray(fields)) return fields as Record<string, unknown>;
  } catch {
    // The usage says more than the parser's error.
  }
  refuse("INVALID_ARGUMENT", usage);
}

export class RunMachine {
  /** Undefined until it has a start or a signal. */
  status?: Run_Status;
  startedMs?: number;
  endedMs?: number;
  epoch = 0;
  begunMs = 0;
  inputJson = "";
  resultJson = "";
  progressJson = "";
  error?: Run_Error;
  entries: MadeEntry[] = [];
  outcomes: RunHistory_Outcome[] = [];
  signals: Signal[] = [];
  /** The outcomes that the last replay has seen. Undefined until the function has run in this epoch. */
  seen?: number;
  /** The owner takes these. */
  readonly dispatches: Dispatch[] = [];
  private inputHash = 0n;
  private hasMoreCommands = false;
  private cancels = 0;
  private cancelsRaised = 0;
  /** A due timer waits for the function, which may be about to read an earlier signal. */
  private holdsTimer = false;
  private expiresMs = Infinity;

  constructor(
    private readonly name: string,
    private readonly keepMs: () => number,
  ) {}

  get isRunning(): boolean {
    return this.status === Run_Status.RUNNING;
  }

  get hasEnded(): boolean {
    return this.endedMs !== undefined;
  }

  get needsReplay(): boolean {
    return this.isRunning && (this.hasMoreCommands || this.seen !== this.outcomes.length);
  }

  /** When `tick` next has something to do, or the run expires. */
  get dueMs(): number {
    if (!this.isRunning) return this.expiresMs;
    return this.holdsTimer ? Infinity : Math.min(...this.entries.filter(isOpenWait).map(deadlineOf));
  }

  /** The owner then replaces it with a new machine. */
  hasExpired(nowMs: number): boolean {
    return !this.isRunning && this.expiresMs <= nowMs;
  }

  tick(nowMs: number): void {
    this.finishWaits(nowMs);
  }

  /** Returns false if the message is dropped, and throws a CallFailure if it is refused. */
  receive(method: string, json: string, nowMs: number): boolean {
    if (method === "start") return this.start(json, nowMs);
    if (method === "signal") return this.signal(json, nowMs);
    if (method === "cancel") return this.cancel(json, nowMs);
    if (method === "retry") refuse("UNIMPLEMENTED", "startInProcess cannot retry a run; use startWithNode");
    const accepted = '"start", "signal", "cancel", "retry"';
    throw new CallFailure("UNKNOWN_MESSAGE", `${this.name} has no message "${method}": it accepts ${accepted}`);
  }

  /** Takes the answer of a step or a child. */
  finishCall(index: number, result: CallResult, nowMs: number): void {
    const entry = this.entries[index];
    if (!entry || entry.outcome) return;
    this.finishWaits(nowMs, { releasesTimer: true });
    if ("error" in result) {
      const cancellation = result.error.code === numberOf("CANCELLED") ? entry.withdrawn?.cancellation : 0;
      this.finish(entry, nowMs, { error: result.error, cancellation });
    } else if (bytesOf(result.json) <= SMALL_RESULT_BYTES || this.fits(result.json)) {
      this.finish(entry, nowMs, result);
    } else {
      const error = runError("OUT_OF_RANGE", noSpaceFor(`the result of ${describeEntry(entry.make)}`));
      this.finish(entry, nowMs, { error: { ...error, mayHaveRun: true } });
    }
  }

  /** Takes the result of a replay that has seen so many outcomes. */
  apply(turn: { commands: RunCommand[]; moreCommands: boolean }, seen: number, nowMs: number): void {
    this.seen = seen;
    this.hasMoreCommands = turn.moreCommands;
    for (const { command } of turn.commands) {
      if (command.case === "make") this.make(command.value, nowMs);
      else if (command.case === "raised") this.cancelsRaised = Math.max(this.cancelsRaised, command.value);
      else if (command.case === "progressJson") this.progressJson = command.value;
      else if (command.case === "restart") this.restart(command.value.inputJson, command.value.unreadWaits, nowMs);
      else if (command.case === "returnJson") {
        this.resultJson = command.value;
        this.end(Run_Status.COMPLETED, nowMs);
      } else if (command.case === "fail") {
        this.error = command.value.error;
        this.end(command.value.cancelled ? Run_Status.CANCELLED : Run_Status.FAILED, nowMs);
      }
    }
    this.finishWaits(nowMs);
  }

  private get isCancelling(): boolean {
    return this.cancels > this.cancelsRaised;
  }

  private start(json: string, nowMs: number): boolean {
    const inputJson = toJson(fieldsOf(json, 'start takes {"input": VALUE}').input ?? null);
    const inputHash = argumentHash(inputJson);
    if (this.startedMs !== undefined) {
      if (inputHash === this.inputHash) return true;
      refuse("ALREADY_EXISTS", `${this.name} was started with another input; use another ID`);
    }
    if (!this.fits(inputJson)) refuse("OUT_OF_RANGE", noSpaceFor(`the input of ${this.name}`));
    this.status = Run_Status.RUNNING;
    this.startedMs = this.begunMs = nowMs;
    this.inputJson = inputJson;
    this.inputHash = inputHash;
    return true;
  }

  private signal(argument: string, nowMs: number): boolean {
    const usage = 'signal takes {"name": NAME, "value": VALUE}';
    const { name, value = true } = fieldsOf(argument, usage);
    if (typeof name !== "string" || name === "" || bytesOf(name) > MAX_NAME_BYTES) refuse("INVALID_ARGUMENT", usage);
    if (value === null) refuse("INVALID_ARGUMENT", "a signal's value must not be null, which looks like a timeout");
    if (this.hasEnded) return false;
    const json = toJson(value);
    const isAwaited = this.entries.some((entry) => isOpenWait(entry) && entry.make.name === name);
    if (!(isAwaited && bytesOf(json) <= SMALL_RESULT_BYTES) && !this.fits(name + json)) {
      refuse("OUT_OF_RANGE", noSpaceFor(describeEntry({ kind: Kind.SIGNAL, name })));
    }
    if (this.status === undefined) this.expiresMs = nowMs + this.keepMs();
    this.status ??= Run_Status.PENDING;
    this.signals.push({ name, json, acceptedMs: nowMs, isRead: false });
    this.finishWaits(nowMs);
    return true;
  }

  private cancel(json: string, nowMs: number): boolean {
    const withdraws = fieldsOf(json, 'cancel takes nothing, or {"withdraw": true}').withdraw === true;
    if (!this.isRunning) return false;
    this.finishWaits(nowMs, { releasesTimer: true });
    if (!this.isCancelling) this.cancels++;
    const withdrawal = withdraws ? "withdraw" : "cancel";
    for (const entry of this.entries) {
      const { make, outcome, withdrawn } = entry;
      if (isOpenWait(entry)) this.finishAsCancelled(entry, nowMs);
      if (outcome || make.compensates || !(withdraws ? isRequest(make) : make.kind === Kind.CHILD)) continue;
      if (withdrawn?.withdrawal === "withdraw" || withdrawn?.withdrawal === withdrawal) continue;
      entry.withdrawn = { withdrawal, cancellation: this.cancels };
      this.dispatches.push({ make, epoch: this.epoch, withdrawal });
    }
    return true;
  }

  private make(make: RunCommand_Make, nowMs: number): void {
    const entry: MadeEntry = { make, madeMs: nowMs };
    this.entries.push(entry);
    if (make.kind === Kind.CHANGED) return;
    const replaced = make.replaces === undefined ? undefined : this.entries[make.replaces];
    if (replaced?.signal) replaced.signal.isRead = false;
    if (replaced && !replaced.outcome) this.finish(replaced, nowMs, { timedOut: true });
    if (this.isCancelling && !make.compensates) {
      this.finishAsCancelled(entry, nowMs);
    } else if (make.oversizeBytes > 0n) {
      const cause = `the argument of ${describeEntry(make)} has ${make.oversizeBytes} bytes, and the limit is 511 KiB`;
      this.finish(entry, nowMs, { error: runError("OUT_OF_RANGE", `${cause}; keep large data in keys`) });
    } else if (isRequest(make)) {
      this.dispatches.push({ make, epoch: this.epoch });
    }
  }

  private restart(inputJson: string, unreadWaits: number[], nowMs: number): void {
    for (const { signal } of this.entries.filter((_, index) => unreadWaits.includes(index))) {
      if (signal) signal.isRead = false;
    }
    this.signals = this.signals.filter(({ isRead }) => !isRead);
    this.entries = [];
    this.outcomes = [];
    this.seen = undefined;
    this.epoch++;
    this.begunMs = nowMs;
    this.inputJson = inputJson;
  }

  private end(status: Run_Status, nowMs: number): void {
    this.status = status;
    this.endedMs = nowMs;
    this.expiresMs = nowMs + this.keepMs();
  }

  private fits(json: string): boolean {
    const results = this.entries.map(({ outcome, signal }) => (signal ? "" : (outcome?.json ?? "")));
    const signals = this.signals.map(({ name, json }) => name + json);
    return (
      [this.inputJson, json, ...results, ...signals].reduce((sum, each) => sum + bytesOf(each), 0) <= MAX_HISTORY_BYTES
    );
  }

  /** Finishes waits and sleeps in the order of their times. */
  private finishWaits(nowMs: number, { releasesTimer = false } = {}): void {
    this.holdsTimer = false;
    for (let ready; this.isRunning && (ready = this.earliestReady(nowMs));) {
      const { entry, timeMs, signal } = ready;
      if (signal) {
        signal.isRead = true;
        entry.signal = signal;
        this.finish(entry, timeMs, { json: signal.json });
        continue;
      }
      const hasEarlierSignal = this.signals.some(({ isRead, acceptedMs }) => !isRead && acceptedMs <= timeMs);
      this.holdsTimer = hasEarlierSignal && this.needsReplay && !releasesTimer;
      if (this.holdsTimer) return;
      this.finish(entry, timeMs, { timedOut: entry.make.kind === Kind.SIGNAL });
    }
  }

  private earliestReady(nowMs: number): Ready | undefined {
    let earliest: Ready | undefined;
    for (const entry of this.entries.filter(isOpenWait)) {
      const deadline = deadlineOf(entry);
      const signal = this.signals.find(
        (each) => !each.isRead && each.name === entry.make.name && each.acceptedMs <= deadline,
      );
      const timeMs = signal?.acceptedMs ?? deadline;
      if (timeMs <= nowMs && timeMs < (earliest?.timeMs ?? Infinity)) earliest = { entry, timeMs, signal };
    }
    return earliest;
  }

  private finishAsCancelled(entry: MadeEntry, nowMs: number): void {
    this.finish(entry, nowMs, { error: runError("CANCELLED", "the run was cancelled"), cancellation: this.cancels });
  }

  private finish(entry: MadeEntry, timeMs: number, fields: MessageInitShape<typeof RunHistory_OutcomeSchema>): void {
    entry.outcome = create(RunHistory_OutcomeSchema, fields);
    entry.outcome.entry = entry.make.entry;
    entry.outcome.timeMs = BigInt(timeMs);
    this.outcomes.push(entry.outcome);
  }
}
