// The methods of a run's actor. Each records what has arrived, replays the function, and commits what that has begun.
import type { DurableContext, Outcome } from "./actor-context.js";
import type { ActorType } from "./actor-type.js";
import { DoNotRetryError, handlerFailure, IncompatibleStateError, RetryLaterError, TroupeError } from "./errors.js";
import { UnknownOutcomeError, WorkflowCancelledError } from "./errors.js";
import { fromJson, isSameJson, toJson } from "./json.js";
import { byteLength, hex } from "./values.js";
import { type Ending, nondeterminism, Replay, type StepRequest, type WorkflowFunction } from "./workflow-replay.js";
import { canRecord, describeEntry, FORMAT_VERSION, hasSpaceFor, isFinished, isOpen } from "./workflow-state.js";
import { isOpenWait, isRunState, MAX_STORED_BYTES, noSpaceFor, type RunState, sizeOf } from "./workflow-state.js";
import { type StoredError, storedError } from "./workflow-state.js";

type Context = DurableContext<unknown>;

const MAX_ID_BYTES = 256;
const SHORT_MESSAGE_LENGTH = 60;

const newState = (): RunState => ({ workflow: FORMAT_VERSION, status: "pending", epoch: 0, log: [], signals: [] });

/** The type retries without a limit, so a message that can never succeed must say so. */
function refuse(message: string, code: TroupeError["code"]): never {
  throw new DoNotRetryError(message, code);
}

function fieldsOf(argument: unknown, usage: string): Record<string, unknown> {
  const isObject = typeof argument === "object" && argument !== null && !Array.isArray(argument);
  return isObject ? (argument as Record<string, unknown>) : refuse(usage, "INVALID_ARGUMENT");
}

/** The others say nothing about the run, but about one attempt to continue it. */
function endsRun(error: unknown): error is TroupeError {
  return error instanceof TroupeError && !(error instanceof RetryLaterError || error instanceof UnknownOutcomeError);
}

/** Infinity if the run waits for no time. */
function nextDueMs({ log }: RunState): number {
  return Math.min(...log.filter(isOpenWait).map(({ until_ms = Infinity }) => until_ms));
}

async function digest(text: string): Promise<string> {
  return hex(new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text)))).slice(0, 32);
}

class RunTurn {
  private readonly state: RunState;
  /** The time of the reminder `wake`, unless that is earlier. NaN if it has to be set in any case. */
  private wakeMs: number;

  constructor(
    private readonly context: Context,
    private readonly workflow: WorkflowFunction,
    private readonly keepMs: number,
  ) {
    const state = context.state ?? newState();
    if (!isRunState(state)) throw new IncompatibleStateError("the state is not that of a run which this SDK can read");
    this.state = state;
    this.wakeMs = nextDueMs(state);
  }

  async start(argument: unknown): Promise<void> {
    const { context, state } = this;
    const { input = null } = fieldsOf(argument ?? {}, 'start takes {"input": VALUE}');
    if (state.status !== "pending") {
      if (isSameJson(input, "first_input" in state ? state.first_input : state.input)) return;
      refuse(`${context.actor} was started with another input; use another ID`, "ALREADY_EXISTS");
    }
    if (!canRecord(state, input)) refuse(noSpaceFor(`the input of ${context.actor}`).message, "OUT_OF_RANGE");
    if (context.state !== null) context.cancelReminder("expire");
    context.state = Object.assign(state, { status: "running", input, started_ms: context.timeMs });
    const signals = [...state.signals];
    try {
      await this.advance();
    } catch (error) {
      // An ask is not retried by the node. So the run is stored, and a queued message meets the failure again.
      Object.assign(state, { log: [], signals, turn_error: handlerFailure(error).error });
      this.wakeAt(context.timeMs);
    }
  }

  async signal(argument: unknown): Promise<void> {
    const { context, state } = this;
    const usage = 'signal takes {"name": NAME, "value": VALUE}';
    const { name, value = null } = fieldsOf(argument, usage);
    if (typeof name !== "string" || name === "") refuse(usage, "INVALID_ARGUMENT");
    if (isFinished(state)) return;
    const wait = state.log.find((entry) => isOpen(entry) && entry.kind === "signal" && entry.name === name);
    if (wait ? !canRecord(state, value) : !hasSpaceFor(state, { name, value })) {
      refuse(noSpaceFor(describeEntry({ kind: "signal", name })).message, "OUT_OF_RANGE");
    }
    if (wait) Object.assign(wait, { done_ms: context.timeMs, result: value });
    else state.signals.push({ name, value });
    if (context.state === null) context.remind("expire", { afterMs: this.keepMs }, "expire");
    context.state = state;
    if (state.status === "running") await this.advance();
  }

  async cancel(): Promise<void> {
    if (this.state.status !== "running" || this.state.cancel) return;
    this.state.cancel = {};
    await this.advance();
  }

  async stepDone({ context: key, reply, error }: Outcome): Promise<void> {
    const { state } = this;
    const [startedMs, epoch, index] = Array.isArray(key) ? (key as unknown[]) : [];
    // Otherwise the step is from before a restart, or the function has ended without it.
    const isCurrent = state.status === "running" && startedMs === state.started_ms && epoch === state.epoch;
    const entry = isCurrent && typeof index === "number" ? state.log[index] : undefined;
    if (entry?.kind !== "call" || !isOpen(entry)) return;
    if (error) entry.error = this.fitted(error);
    else if (canRecord(state, reply)) entry.result = reply;
    else entry.error = noSpaceFor(`the result of ${describeEntry(entry)}`);
    entry.done_ms = this.context.timeMs;
    await this.advance();
  }

  // Only this method ends waits, so a signal that was in the inbox before the timeout wins even after an outage.
  async wake(): Promise<void> {
    const { timeMs } = this.context;
    if (this.state.status !== "running") return;
    for (const entry of this.state.log.filter(isOpenWait)) {
      if ((entry.until_ms ?? Infinity) > timeMs) continue;
      entry.done_ms = timeMs;
      if (entry.kind === "signal") entry.timed_out = true;
    }
    this.wakeMs = NaN;
    await this.advance();
  }

  expire(): void {
    if (this.state.status !== "running") this.context.deleteActor();
  }

  /** Replays the function. If this throws, the turn has no requests and no reminders yet. */
  private async advance(): Promise<void> {
    const { context, state } = this;
    delete state.turn_error;
    const replay = new Replay(context.id, state, context.timeMs);
    const ending = this.checked(await replay.run(this.workflow), replay);
    const { epoch } = state;
    // The arguments of unsent steps are not stored, so the function must come to the same ending once more.
    const isEnding = ending.kind !== "waiting" && !replay.hasUnsent;
    if (isEnding) this.record(ending);
    for (const request of replay.requests) await this.send(request, epoch);
    if (isFinished(state)) {
      this.wakeAt(Infinity);
      context.remind("expire", { afterMs: this.keepMs }, "expire");
      context.passivate();
    } else {
      this.wakeAt(isEnding || replay.hasUnsent ? context.timeMs : nextDueMs(state));
    }
  }

  /** Throws unless the ending can be committed. Gives it with its value as a reader of the JSON would get it. */
  private checked(ending: Ending, replay: Replay): Ending {
    const asJson = (value: unknown, name: string) => fromJson(toJson(value ?? null, name));
    if (ending.kind === "refused") throw ending.error;
    if (ending.kind === "threw" && !endsRun(ending.error)) {
      // As a cause, the error cannot ask the node to give up the message.
      throw new Error("the workflow's function has failed", { cause: ending.error });
    }
    if (ending.kind !== "waiting" && replay.unreached) {
      throw nondeterminism(`${replay.unreached}, but the code ends before it`);
    }
    const last = this.state.log.at(-1);
    if (last && sizeOf(this.state) > MAX_STORED_BYTES) {
      const cause = `with ${describeEntry(last)}, the log exceeds what a node can store`;
      throw new TroupeError("OUT_OF_RANGE", `${cause}; use flow.restart, which empties the log`);
    }
    if (ending.kind === "returned") return { ...ending, result: asJson(ending.result, "result") };
    if (ending.kind === "restarted") return { ...ending, input: asJson(ending.input, "input") };
    return ending;
  }

  private record(ending: Ending): void {
    const { state } = this;
    if (ending.kind === "restarted") {
      this.restart(ending.input);
    } else if (ending.kind === "returned") {
      state.signals = [];
      if (canRecord(state, ending.result)) this.finish({ status: "completed", result: ending.result });
      else this.finish({ status: "failed", error: noSpaceFor(`the result of ${this.context.actor}`) });
    } else if (ending.kind === "threw" && endsRun(ending.error)) {
      const status = ending.error instanceof WorkflowCancelledError ? "cancelled" : "failed";
      this.finish({ status, error: this.fitted(ending.error) });
    }
  }

  private restart(input: unknown): void {
    const { state } = this;
    const first_input = "first_input" in state ? state.first_input : state.input;
    const next = { first_input, input: null, epoch: state.epoch + 1, epoch_ms: this.context.timeMs, log: [] };
    if (canRecord({ ...state, ...next }, input)) Object.assign(state, next, { input });
    else this.finish({ status: "failed", error: noSpaceFor("the input of flow.restart") });
  }

  private finish(outcome: Pick<RunState, "status" | "result" | "error">): void {
    Object.assign(this.state, outcome, { ended_ms: this.context.timeMs, signals: [] });
  }

  /** Shortens the message if the state is full. */
  private fitted(error: TroupeError): StoredError {
    const message = handlerFailure(error).error;
    if (canRecord(this.state, message)) return storedError(error.code, message);
    return storedError(error.code, `${Array.from(message).slice(0, SHORT_MESSAGE_LENGTH).join("")}...`);
  }

  private async send({ group, step, argument, index }: StepRequest, epoch: number): Promise<void> {
    const { actor } = this.context;
    const key = [this.state.started_ms, epoch, index];
    const suffix = `/${key.join(".")}`;
    const run = byteLength(actor + suffix) > MAX_ID_BYTES ? await digest(actor) : actor;
    this.context.request(`${group}:${run}${suffix}`, step, argument, { replyTo: "step_done", context: key });
  }

  private wakeAt(atMs: number): void {
    if (atMs === this.wakeMs) return;
    if (atMs === Infinity) this.context.cancelReminder("wake");
    else this.context.remind("wake", { atMs }, "wake");
  }
}

export function runMethods(workflow: WorkflowFunction, keepMs: number): ActorType["methods"] {
  const turn = (context: unknown) => new RunTurn(context as Context, workflow, keepMs);
  return {
    start: (context, argument: unknown) => turn(context).start(argument),
    signal: (context, argument: unknown) => turn(context).signal(argument),
    cancel: (context) => turn(context).cancel(),
    step_done: (context, outcome: Outcome) => turn(context).stepDone(outcome),
    wake: (context) => turn(context).wake(),
    expire: (context) => turn(context).expire(),
  };
}
