// The object that a workflow's function gets. It turns the function's calls into entries and commands, and outcomes
// into values and errors. docs/internals/workflows.md has the rules.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { ActorType } from "./actor-type.js";
import { invalid, runErrorOf, TroupeError, WorkflowCancelledError } from "./errors.js";
import { workflowErrors } from "./event-loop.js";
import type { RunCommand_MakeSchema } from "./gen/troupe/actor/v1/host_pb.js";
import { Run_Entry_Kind as Kind } from "./gen/troupe/actor/v1/virtual_pb.js";
import { fromJson, toJson } from "./json.js";
import { byteLength, checkName } from "./values.js";
import { argumentHash, type CommandQueue } from "./workflow-commands.js";
import { checkStepName, describeEntry, type Entry, EntryHandle } from "./workflow-entry.js";
import { MAX_DURATION_MS, MAX_NAME_BYTES } from "./workflow-entry.js";
import type { History } from "./workflow-history.js";
import type { Flow, Handle } from "./workflow.js";

/** How the function has ended. */
export type Ending =
  | { kind: "returned" | "restarted"; json: string }
  | { kind: "threw"; error: unknown }
  /** The function has broken a rule, and gets no chance to catch that. */
  | { kind: "refused"; error: unknown };

type Make = Omit<MessageInitShape<typeof RunCommand_MakeSchema>, "$typeName"> & { kind: Kind; name: string };

const MAX_ENTRIES = 2000;
/** For a compensation, after the function has been told that the history is full. */
const SPARE_ENTRIES = 100;
// A node's limit of 512 KiB also counts the names in a message.
const MAX_ARGUMENT_BYTES = 511 << 10;
const MAX_PROGRESS_BYTES = 4 << 10;
const MAX_ID_BYTES = 256;
const TYPE_NAME = /^[\w.-]{1,100}$/;

/** The function may catch this, and compensate or restart. */
class HistoryFullError extends TroupeError {}

// Each is a new one, because a shared promise would keep the callbacks of all runs in memory.
const never = () => new Promise<never>(() => undefined);
const deadHandle = (): Handle<never> => Object.assign(never(), { detach: () => undefined });

function typeNameOf(type: ActorType | string | null, usage: string): string {
  const name = typeof type === "object" ? type?.name : type;
  return typeof name === "string" && TYPE_NAME.test(name) ? name : invalid(`${usage}, or its name`);
}

export class RunFlow implements Flow {
  ending?: Ending;
  /** The waits whose outcomes the function has not got, oldest first. */
  readonly unreadWaits = new Set<Entry>();
  /** What `setProgress` has set since the last turn. */
  progressJson?: string;
  /** How many of the function's promises wait for an outcome. */
  waiters = 0;
  /** Grows whenever the function uses this object. */
  activity = 0;
  /** Set between invocations, when only a timer or I/O can continue the function. */
  onStray?: (error: Error) => void;
  /** The number of the latest cancellation that the function has got, or 0. */
  confirmedCancellation = 0;
  private outcomesGot = 0;
  /** The run has taken the older code at these markers, and must do so wherever they recur. */
  private readonly missedChanges = new Set<string>();
  /** It grows by the spare entries once the function has reached it. */
  private entryLimit = MAX_ENTRIES;
  /** A handle has raised an error since the last sleep or wait. */
  private isCompensating = false;
  /** The cancellation that a handle has just raised, until the function reacts to it. */
  private unconfirmedCancellation = 0;

  constructor(
    readonly id: string,
    public timeMs: number,
    private readonly history: History,
    private readonly commands: CommandQueue,
    private readonly replayedOutcomes: number | undefined,
  ) {}

  get replaying(): boolean {
    return this.replayedOutcomes !== undefined && this.history.releasedOutcomes <= this.replayedOutcomes;
  }

  call(
    group: ActorType | string,
    step: string,
    argument?: unknown,
    options?: { compensation?: boolean },
  ): Handle<never> {
    return this.begin(() => {
      const name = `${typeNameOf(group, "flow.call needs a group of steps")}.${step}`;
      checkStepName(step);
      const isDeclared = typeof group === "object" ? group.steps?.compensations.includes(step) : options?.compensation;
      return this.request({ kind: Kind.CALL, name, compensates: isDeclared }, argument);
    });
  }

  start(workflow: ActorType | string, input?: unknown, options?: { id?: string }): Handle<never> {
    return this.begin(() => {
      const name = typeNameOf(workflow, "flow.start needs a workflow");
      if (options?.id !== undefined) checkName("a child's ID", options.id, MAX_ID_BYTES);
      return this.request({ kind: Kind.CHILD, name, childId: options?.id }, input ?? null);
    });
  }

  signal(name: string, options?: { timeoutMs?: number }): Handle<never> {
    return this.begin(() => {
      checkName("a signal's name", name, MAX_NAME_BYTES);
      const timeoutMs = options?.timeoutMs;
      const untilMs = timeoutMs === undefined ? 0n : this.deadline(`timeoutMs of the signal "${name}"`, timeoutMs);
      const loser = this.findWait(name, ({ hasLost }) => hasLost);
      const wait = this.make({ kind: Kind.SIGNAL, name, untilMs, replaces: loser?.index });
      if (loser) {
        loser.isReplaced = true;
        this.unreadWaits.delete(loser);
      }
      this.unreadWaits.add(wait);
      this.isCompensating = false;
      return wait;
    });
  }

  sleep(ms: number): Handle<void> {
    return this.begin(() => {
      const sleep = this.make({ kind: Kind.SLEEP, name: "", untilMs: this.deadline("the duration of a sleep", ms) });
      this.isCompensating = false;
      return sleep;
    });
  }

  changed(name: string): boolean {
    const isMarked = this.guarded(() => {
      checkName("a change marker's name", name, MAX_NAME_BYTES);
      const { expected, entries } = this.history;
      const isLogged = expected?.kind === Kind.CHANGED && expected.name === name;
      if (expected && !isLogged) this.missedChanges.add(name);
      if (!isLogged && this.missedChanges.has(name)) return false;
      // Beyond the spare entries, none can follow that would make a later replay take the older code.
      if (entries.length < MAX_ENTRIES + SPARE_ENTRIES) this.make({ kind: Kind.CHANGED, name });
      return true;
    });
    return isMarked ?? false;
  }

  first(handles: object): Promise<never> {
    const entries = this.guarded(() => {
      const given: unknown[] = Object.values(handles);
      if (given.length === 0 || !given.every((each) => each instanceof EntryHandle)) {
        invalid("flow.first needs an array or an object with handles of its flow; use Promise.race for other promises");
      }
      return given.map(({ entry }) => this.join(entry));
    });
    if (!entries) return never();
    const keys = Array.isArray(handles) ? [...handles.keys()] : Object.keys(handles);
    return this.whenAnyFinished(entries).then(() => keys[entries.indexOf(this.winnerOf(entries))] as never);
  }

  async all(promises: Iterable<unknown>): Promise<never> {
    const given = [...promises];
    const entries = this.guarded(() =>
      given.flatMap((each) => (each instanceof EntryHandle ? this.join(each.entry) : [])),
    );
    if (!entries) return never();
    // The function gets only the first error, so that a retry of the run repeats the other failed calls too.
    await Promise.allSettled(
      given.map((each) => (each instanceof EntryHandle ? this.whenAnyFinished([each.entry]) : each)),
    );
    for (const entry of entries) this.notice(entry);
    const failed = entries.find(({ outcome }) => outcome?.error);
    if (failed) failed.siblings = entries;
    const results = [];
    for (const each of given) results.push(await each);
    return results as never;
  }

  setProgress(value: unknown): void {
    this.guarded(() => {
      const json = toJson(value ?? null, "progress");
      const bytes = byteLength(json);
      if (bytes > MAX_PROGRESS_BYTES)
        invalid(`the progress has ${bytes} bytes, and the limit is ${MAX_PROGRESS_BYTES}`);
      this.progressJson = json;
    });
  }

  restart(input: unknown): Promise<never> {
    this.end(() => ({ kind: "restarted", json: toJson(input ?? null, "input") }));
    return never();
  }

  end(ending: () => Ending): void {
    this.guarded(() => (this.ending = ending()));
  }

  /** The function awaits the entry's handle. */
  resultOf(entry: Entry): Promise<unknown> {
    const isAllowed = this.guarded(() => {
      this.checkNotReplaced(entry);
      if (entry.kind === Kind.SIGNAL) this.checkNoOlderWait(entry);
      entry.awaitedAfter = this.outcomesGot;
      entry.hasLost = false;
      return true;
    });
    if (!isAllowed) return never();
    return this.whenAnyFinished([entry]).then(() => {
      if (this.ending) return never();
      this.get(entry);
      if (entry.outcome?.error) throw this.raise(entry);
      return fromJson(entry.outcome?.json ?? "");
    });
  }

  /** Gives the error of an entry that has failed, for the function or in place of its result. */
  raise(entry: Entry): TroupeError {
    const { error, cancellation = 0 } = entry.outcome ?? {};
    this.isCompensating = true;
    this.unconfirmedCancellation = Math.max(this.unconfirmedCancellation, cancellation);
    entry.error ??=
      error && cancellation === 0
        ? runErrorOf(error)
        : new WorkflowCancelledError(`the run was cancelled at ${describeEntry(entry)}`, error?.mayHaveRun);
    workflowErrors.add(entry.error);
    return entry.error;
  }

  /** Tells the node that the function has got its cancellation. */
  confirmCancellation(): void {
    if (this.unconfirmedCancellation > this.confirmedCancellation) {
      this.confirmedCancellation = this.unconfirmedCancellation;
      this.commands.push({ case: "raised", value: this.confirmedCancellation });
    }
    this.unconfirmedCancellation = 0;
  }

  /**
   * The function has stopped. If it has not reacted to a cancellation, that has only reached the loser of a
   * Promise.race or a branch that nothing awaits, and must stay pending.
   */
  onIdle(): void {
    this.unconfirmedCancellation = 0;
  }

  foreignAwait(): Error {
    const last = this.history.entries.at(-1);
    const place = last ? `after ${describeEntry(last)}` : "before its first step";
    const remedy = "a workflow may await only what its flow returns, so move other work into a step";
    return new Error(`${place}, the function awaits something that is not a handle of its flow; ${remedy}`);
  }

  /** Does nothing once the function has ended, because its other branches may still run for a moment. */
  private guarded<T>(action: () => T): T | undefined {
    if (this.ending) return undefined;
    this.activity++;
    this.confirmCancellation();
    try {
      if (!this.onStray) return action();
      const error = this.foreignAwait();
      this.onStray(error);
      throw error;
    } catch (error) {
      if (error instanceof HistoryFullError) throw error;
      this.ending = { kind: "refused", error };
      return undefined;
    }
  }

  /** Gives the handle of the entry that `make` adds. */
  private begin(make: () => Entry): Handle<never> {
    const { expected } = this.history;
    const entry = this.guarded(make);
    if (!entry) return deadHandle();
    if (expected?.raisedAtCall) {
      this.get(entry);
      throw this.raise(entry);
    }
    return new EntryHandle(entry, this);
  }

  private make(make: Make, jsonBytes = 0): Entry {
    const { expected, entries } = this.history;
    if (entries.length >= this.entryLimit && make.kind !== Kind.CHANGED) {
      this.entryLimit = MAX_ENTRIES + SPARE_ENTRIES;
      const cause = `${describeEntry(make)} would exceed the history's limit of ${MAX_ENTRIES} entries`;
      throw new HistoryFullError("OUT_OF_RANGE", `${cause}; use flow.restart, which empties the history`);
    }
    const entry = this.history.add(
      { kind: make.kind, name: make.name, madeAfter: this.outcomesGot },
      make.argumentHash,
    );
    make.entry = entry.index;
    if (expected?.rewoundMs) this.timeMs = Math.max(this.timeMs, Number(expected.rewoundMs));
    if (!expected || expected.unsent) this.commands.push({ case: "make", value: make }, jsonBytes);
    return entry;
  }

  private request(make: Make, argument: unknown): Entry {
    const json = toJson(argument, `the argument of ${describeEntry(make)}`);
    const bytes = byteLength(json);
    make.argumentHash = argumentHash(make.childId === undefined ? json : `[${json},${JSON.stringify(make.childId)}]`);
    make.compensates ||= this.isCompensating;
    if (bytes > MAX_ARGUMENT_BYTES) return this.make({ ...make, oversizeBytes: BigInt(bytes) });
    make.argumentJson = json;
    return this.make(make, bytes);
  }

  private deadline(name: string, ms: number): bigint {
    if (!Number.isFinite(ms) || ms > MAX_DURATION_MS) {
      invalid(`${name} must be a number of milliseconds, up to 1,000 years, not ${ms}`);
    }
    // 0 stands for no deadline, but the test kit's clock may start there.
    return BigInt(this.timeMs + Math.max(Math.ceil(ms), 0) || -1);
  }

  private whenAnyFinished(entries: readonly Entry[]): Promise<void> {
    if (entries.some(({ outcome }) => outcome)) return Promise.resolve();
    this.waiters++;
    return new Promise((resolve) => {
      let isWaiting = true;
      const wake = () => {
        if (isWaiting) this.waiters--;
        isWaiting = false;
        resolve();
      };
      for (const entry of entries) (entry.waiters ??= []).push(wake);
    });
  }

  private join(entry: Entry): Entry {
    this.checkNotReplaced(entry);
    entry.isJoined = true;
    entry.hasLost = false;
    return entry;
  }

  private winnerOf(entries: readonly Entry[]): Entry {
    const orderOf = ({ outcome }: Entry) => outcome?.order ?? Infinity;
    const winner = entries.reduce((best, each) => (orderOf(each) < orderOf(best) ? each : best));
    if (this.ending) return winner;
    for (const each of entries) each.hasLost = each !== winner && each.awaitedAfter === undefined;
    this.get(winner);
    // The function would otherwise take a cancelled wait for a signal that has come.
    if (winner.outcome?.cancellation) throw this.raise(winner);
    return winner;
  }

  private get(entry: Entry): void {
    this.activity++;
    this.outcomesGot++;
    this.unreadWaits.delete(entry);
    this.notice(entry);
  }

  /** The function goes on because this entry has finished. */
  private notice(entry: Entry): void {
    entry.entriesWhenGot ??= this.history.entries.length;
    if (entry.outcome) this.timeMs = Math.max(this.timeMs, Number(entry.outcome.timeMs));
  }

  private findWait(name: string, matches: (wait: Entry) => boolean | undefined): Entry | undefined {
    for (const wait of this.unreadWaits) if (wait.name === name && matches(wait)) return wait;
    return undefined;
  }

  private checkNotReplaced(entry: Entry): void {
    if (!entry.isReplaced) return;
    invalid(
      `a wait for ${describeEntry(entry)} has lost a flow.first, and a later wait has replaced it; await that one`,
    );
  }

  /** Waits that are made together, as for a Promise.all, cannot have lost a race to each other. */
  private checkNoOlderWait(wait: Entry): void {
    if (this.history.isConverted) return;
    const mayHaveLost = ({ outcome, awaitedAfter = Infinity }: Entry) => !outcome && awaitedAfter < wait.madeAfter;
    if (!this.findWait(wait.name, mayHaveLost)) return;
    invalid(
      `the function awaits ${describeEntry(wait)} while an earlier wait for it is open, and would take the signal; ` +
        "use flow.first in place of Promise.race",
    );
  }
}
