// One pass through a workflow's function, against the run's log.
//
// Finished entries settle in microtasks, and the pass ends at the first unfinished entry that is awaited. So each pass
// repeats the previous one exactly, and then goes further. That also holds for concurrent branches of the function.
import { IncompatibleStateError, invalid, TroupeError, WorkflowCancelledError } from "./errors.js";
import { fromJson, toJson } from "./json.js";
import { LazyPromise } from "./lazy-promise.js";
import { byteLength, checkName } from "./values.js";
import { describeEntry, errorOf, isOpen, isOpenWait, type LogEntry, MAX_DURATION_MS } from "./workflow-state.js";
import { checkStepName, MAX_NAME_BYTES, type RunState, storedError } from "./workflow-state.js";
import type { Flow } from "./workflow.js";

export type WorkflowFunction = (flow: Flow, input: unknown) => Promise<unknown>;

/** How a pass has ended. */
export type Ending =
  | { kind: "waiting" }
  | { kind: "returned"; result: unknown }
  | { kind: "restarted"; input: unknown }
  | { kind: "threw"; error: unknown }
  /** The function has broken a rule, and gets no chance to catch that. */
  | { kind: "refused"; error: unknown };

export interface StepRequest {
  group: string;
  step: string;
  argument: unknown;
  index: number;
}

const MAX_ENTRIES = 2000;
/** For a compensation, after the function has been told that the log is full. */
const SPARE_ENTRIES = 100;
const MAX_REQUESTS = 300;
const MAX_REQUEST_BYTES = 512 << 10;
// A node's limit of 512 KiB also counts the names in a message.
const MAX_ARGUMENT_BYTES = 511 << 10;
const MAX_IDLE_MICROTASKS = 10_000;
const GROUP_NAME = /^[\w.-]{1,100}$/;
const CANCELLED = storedError("CANCELLED", "the run was cancelled");

/** The function may catch this, and compensate or restart. */
class LogFullError extends TroupeError {}

// Each is a new one, because a shared promise would keep the callbacks of all passes in memory.
const never = () => new Promise<never>(() => undefined);

/** The function may change what it gets, but the next pass must see the original. */
const copyOf = (value: unknown) => (typeof value === "object" ? structuredClone(value) : value);

/** It adds to the state's log, and takes from its signals. */
export class Replay implements Flow {
  /** The steps to start with this turn's commit. */
  readonly requests: StepRequest[] = [];
  /** Further steps have to wait for the next turn. */
  hasUnsent = false;
  timeMs: number;
  private requestBytes = 0;
  /** The index of the function's next entry. */
  private position = 0;
  /** It grows by the spare entries once the function has reached it. */
  private entryLimit = MAX_ENTRIES;
  /** The function has passed the call that it was awaiting when `cancel` arrived. */
  private isPastCancel = false;
  private idleMicrotasks = 0;
  private ending?: Ending;

  constructor(
    readonly id: string,
    private readonly state: RunState,
    private readonly nowMs: number,
  ) {
    this.timeMs = state.epoch_ms ?? state.started_ms ?? nowMs;
  }

  async run(workflow: WorkflowFunction): Promise<Ending> {
    const start = async () => await workflow(this, copyOf(this.state.input));
    start().then(
      (result) => this.end({ kind: "returned", result }),
      (error: unknown) => this.end({ kind: "threw", error }),
    );
    // No timer or I/O completes while this loop runs, so a function that awaits one is noticed every time.
    while (!this.ending && this.idleMicrotasks++ < MAX_IDLE_MICROTASKS) await Promise.resolve();
    return (this.ending ??= { kind: "refused", error: this.foreignAwait() });
  }

  /** The first entry of the log that the function has not reached. */
  get unreached(): string | undefined {
    const entry = this.state.log[this.position];
    return entry && `entry ${this.position} is ${describeEntry(entry)}`;
  }

  call(steps: string | { name: string }, step: string, argument?: unknown): Promise<never> {
    return this.begin(() => {
      const group = typeof steps === "object" ? steps.name : steps;
      if (typeof group !== "string" || !GROUP_NAME.test(group))
        invalid("flow.call needs a group of steps, or its name");
      checkStepName(step);
      const index = this.position;
      const entry = this.next({ kind: "call", name: `${group}.${step}`, unsent: true });
      if (entry.unsent) this.send(entry, { group, step, argument, index });
      return entry;
    });
  }

  signal(name: string, options: { timeoutMs?: number } = {}): Promise<never> {
    return this.begin(() => {
      checkName("a signal's name", name, MAX_NAME_BYTES);
      const { timeoutMs } = options;
      const until_ms = timeoutMs === undefined ? undefined : this.after(`timeoutMs of the signal "${name}"`, timeoutMs);
      const entry = this.next({ kind: "signal", name, until_ms });
      const { signals } = this.state;
      const unread = isOpen(entry) ? signals.findIndex((signal) => signal.name === name) : -1;
      if (unread >= 0) this.finish(entry, { result: signals.splice(unread, 1)[0]?.value });
      return entry;
    });
  }

  sleep(ms: number): Promise<void> {
    return this.begin(() => this.next({ kind: "sleep", until_ms: this.after("the duration of a sleep", ms) }));
  }

  changed(name: string): boolean {
    const isMarked = this.guarded(() => {
      checkName("a change marker's name", name, MAX_NAME_BYTES);
      const logged = this.state.log[this.position];
      if (logged && (logged.kind !== "changed" || logged.name !== name)) return false;
      // Beyond the spare entries, none can follow that would make a later pass take the older code.
      if (this.position < MAX_ENTRIES + SPARE_ENTRIES) this.next({ kind: "changed", name, done_ms: this.nowMs });
      return true;
    });
    return isMarked ?? false;
  }

  restart(input: unknown): Promise<never> {
    this.end({ kind: "restarted", input });
    return never();
  }

  private end(ending: Ending): void {
    this.ending ??= ending;
  }

  /** Does nothing once the pass has ended, because the function's other branches may still run for a moment. */
  private guarded<T>(action: () => T): T | undefined {
    if (this.ending) return undefined;
    this.idleMicrotasks = 0;
    try {
      return action();
    } catch (error) {
      if (error instanceof LogFullError) throw error;
      this.end({ kind: "refused", error });
      return undefined;
    }
  }

  /** Gives the promise of the entry that `make` finds or adds. */
  private begin(make: () => LogEntry): Promise<never> {
    const index = this.position;
    const entry = this.guarded(make);
    if (!entry) return never();
    const { cancel, epoch } = this.state;
    // A rejected promise would let a loop go on to start its other steps.
    if (cancel?.raised === "call" && cancel.epoch === epoch && cancel.index === index) throw this.cancellation(entry);
    return new LazyPromise(() => this.outcomeOf(entry, index) as never);
  }

  /** Gives the logged entry at the function's position, or else adds this one. */
  private next(entry: LogEntry): LogEntry {
    const { log } = this.state;
    const index = this.position;
    if (index >= this.entryLimit && entry.kind !== "changed") {
      this.entryLimit = MAX_ENTRIES + SPARE_ENTRIES;
      const cause = `${describeEntry(entry)} would exceed the log's limit of ${MAX_ENTRIES} entries`;
      throw new LogFullError("OUT_OF_RANGE", `${cause}; use flow.restart, which empties the log`);
    }
    const logged = log[index];
    if (logged && (logged.kind !== entry.kind || logged.name !== entry.name)) {
      throw nondeterminism(`${this.unreached ?? ""}, but the code has ${describeEntry(entry)}`);
    }
    this.position++;
    if (logged) return logged;
    log.push(entry);
    if (entry.kind !== "changed") this.raiseCancellation(entry, index, "call");
    return entry;
  }

  private outcomeOf(entry: LogEntry, index: number): unknown {
    if (this.ending) return never();
    this.idleMicrotasks = 0;
    // A step in flight ends first, so that the function knows what to compensate.
    if (isOpenWait(entry)) this.raiseCancellation(entry, index, "await");
    const pending = this.state.cancel?.raised ? undefined : this.state.cancel;
    if (entry.done_ms === undefined) {
      if (pending) pending.behind ??= index;
      this.end({ kind: "waiting" });
      return never();
    }
    this.timeMs = Math.max(this.timeMs, entry.done_ms);
    this.isPastCancel ||= pending?.behind === index;
    // The cancellation would otherwise stop the first call that compensates for this error.
    if (entry.error && pending && this.isPastCancel) this.state.cancel = { raised: "replaced" };
    if (entry.error) throw entry.kind === "call" ? errorOf(entry.error) : this.cancellation(entry);
    return copyOf(entry.result);
  }

  /** Does nothing unless a cancellation waits to be raised. */
  private raiseCancellation(entry: LogEntry, index: number, raised: "call" | "await"): void {
    const { state } = this;
    if (!state.cancel || state.cancel.raised) return;
    state.cancel = { epoch: state.epoch, index, raised };
    // Any other wait ends too, or it would hold up a Promise.all that contains it.
    for (const each of [entry, ...state.log.filter(isOpenWait)]) this.finish(each, { error: CANCELLED });
  }

  private cancellation(entry: LogEntry): WorkflowCancelledError {
    return new WorkflowCancelledError(`${CANCELLED.message} at ${describeEntry(entry)}`);
  }

  private send(entry: LogEntry, request: StepRequest): void {
    if (this.hasUnsent) return;
    const subject = `the argument of ${describeEntry(entry)}`;
    const json = toJson(request.argument, subject);
    const bytes = byteLength(json);
    if (bytes > MAX_ARGUMENT_BYTES) {
      const message = `${subject} has ${bytes} bytes, and the limit is ${MAX_ARGUMENT_BYTES}; keep large data in keys`;
      this.finish(entry, { error: storedError("OUT_OF_RANGE", message) });
    } else if (this.requests.length === MAX_REQUESTS || this.requestBytes + bytes > MAX_REQUEST_BYTES) {
      this.hasUnsent = true;
    } else {
      delete entry.unsent;
      this.requestBytes += bytes;
      // The function may change the argument before the turn ends.
      this.requests.push({ ...request, argument: fromJson(json) });
    }
  }

  private finish(entry: LogEntry, outcome: Pick<LogEntry, "result" | "error">): void {
    delete entry.unsent;
    Object.assign(entry, { done_ms: this.nowMs }, outcome);
  }

  private after(name: string, ms: number): number {
    if (!Number.isFinite(ms) || ms > MAX_DURATION_MS) {
      invalid(`${name} must be a number of milliseconds, up to 1,000 years, not ${ms}`);
    }
    return this.nowMs + Math.max(Math.ceil(ms), 0);
  }

  private foreignAwait(): Error {
    const last = this.state.log[this.position - 1];
    const place = last ? `after ${describeEntry(last)}` : "before its first step";
    const remedy = "a workflow may await only flow.call, flow.signal and flow.sleep, so move other work into a step";
    return new Error(`${place}, the function awaits something that is not a handle of its flow; ${remedy}`);
  }
}

/** The entry comes first, because a node shortens the text. */
export function nondeterminism(difference: string): IncompatibleStateError {
  const remedy = "keep a worker with the earlier code, or guard the change with flow.changed";
  return new IncompatibleStateError(`${difference}: it has changed or is nondeterministic; ${remedy}`);
}
