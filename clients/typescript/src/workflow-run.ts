// The client's handle of a workflow's run.
import { type ActorCallOptions, ActorRef } from "./actor-ref.js";
import { type ActorStatus, getStatus, pollStatus } from "./actor-status.js";
import type { Caller, CallOptions } from "./caller.js";
import { TroupeError } from "./errors.js";
import type { WithArgument } from "./typed-calls.js";
import { checkName } from "./values.js";
import { errorOf, isFinished, isRunState, type LogEntry, MAX_NAME_BYTES, type RunState } from "./workflow-state.js";

/** A step, signal, sleep or change marker that a run has come to. */
export interface RunEntry {
  kind: "call" | "signal" | "sleep" | "changed";
  /** "GROUP.STEP", or the name of the signal or marker. Empty for a sleep. */
  name: string;
  /** When the sleep ends, or the wait for the signal times out. */
  untilMs?: number;
  /** When it finished. Absent until then. */
  doneMs?: number;
  result?: unknown;
  error?: TroupeError;
  timedOut?: true;
}

export interface RunStatus<Input = unknown, Result = unknown> {
  /** A run is pending if it has messages, such as signals, but has not started. */
  status: "pending" | "running" | "completed" | "failed" | "cancelled";
  /** That of the latest restart, or else of the start. */
  input?: Input;
  startedMs?: number;
  endedMs?: number;
  /** The entries since the latest restart, in the order in which the function made them. */
  log: RunEntry[];
  /** The unfinished entries of a running run. */
  waitingFor: RunEntry[];
  result?: Result;
  /** Why the run has failed, or where it was cancelled. */
  error?: TroupeError;
  /** Why an unfinished run cannot continue, such as a bug in its function; or the error of a dead letter; or empty. */
  lastError: string;
}

function entryOf({ kind, name = "", until_ms, done_ms, result, error, timed_out }: LogEntry): RunEntry {
  return {
    kind,
    name,
    ...(until_ms !== undefined && { untilMs: until_ms }),
    ...(done_ms !== undefined && { doneMs: done_ms }),
    ...(result !== undefined && { result }),
    ...(error && { error: errorOf(error) }),
    ...(timed_out && { timedOut: true }),
  };
}

/** One run of a workflow, which a worker in any language may host. */
export class WorkflowRun<Input = unknown, Result = unknown> {
  private readonly actor: ActorRef;

  constructor(
    private readonly caller: Caller,
    /** The run's actor, such as "order:17". */
    readonly name: string,
  ) {
    this.actor = new ActorRef(caller, name);
  }

  /** Returns once the run is stored. A repeat does nothing, unless its input differs: that throws ALREADY_EXISTS. */
  async start(...[input, options]: WithArgument<Input, [options: CallOptions]>): Promise<void> {
    await this.actor.ask("start", { input: input ?? null }, options);
  }

  /** The run keeps the signal until its function waits for it, also if it has not started. A finished run drops it. */
  async signal(name: string, value: unknown = null, options: ActorCallOptions = {}): Promise<void> {
    checkName("a signal's name", name, MAX_NAME_BYTES);
    await this.actor.tell("signal", { name, value }, options);
  }

  /**
   * Makes the function's current wait or next call throw a WorkflowCancelledError, once. A step that the function
   * awaits ends first. If that fails, its error is thrown instead.
   */
  async cancel(options: CallOptions = {}): Promise<void> {
    await this.actor.tell("cancel", undefined, options);
  }

  /**
   * Waits for the run's result, or throws its error. Throws NOT_FOUND if there is no such run, and DEADLINE_EXCEEDED at
   * the timeout, which may be Infinity.
   */
  async result(options: CallOptions = {}): Promise<Result> {
    const isDone = (status: ActorStatus) => {
      const state = this.stateOf(status);
      return state !== undefined && isFinished(state);
    };
    const status = await pollStatus(this.caller, this.name, options, { goal: "finished", wakes: "commit", isDone });
    const { error, result = null } = status.state as RunState;
    if (error) throw errorOf(error);
    return result as Result;
  }

  /** Needs no worker. Throws NOT_FOUND if there is no such run. */
  async status(options: CallOptions = {}): Promise<RunStatus<Input, Result>> {
    const actor = await getStatus(this.caller, this.name, options);
    const state = this.stateOf(actor);
    if (!state) return { status: "pending", log: [], waitingFor: [], lastError: actor.lastError };
    const log = (state.log as LogEntry[] | undefined)?.map(entryOf) ?? [];
    return {
      status: state.status,
      input: state.input as Input,
      startedMs: state.started_ms,
      endedMs: state.ended_ms,
      log,
      waitingFor: isFinished(state) ? [] : log.filter(({ doneMs }) => doneMs === undefined),
      result: state.result as Result,
      error: state.error && errorOf(state.error),
      lastError: actor.lastError || (state.turn_error ?? ""),
    };
  }

  /** Removes the run, so that it stops without compensation. Steps in flight go on. False if there was no run. */
  delete(options: CallOptions = {}): Promise<boolean> {
    return this.actor.delete(options);
  }

  /** Undefined while the run's first message waits. */
  private stateOf({ state, stateOmitted, idle }: ActorStatus): RunState | undefined {
    if (isRunState(state)) return state;
    if (state !== undefined || stateOmitted) {
      throw new TroupeError("FAILED_PRECONDITION", `${this.name} is not a workflow's run that this SDK can read`);
    }
    if (idle) throw new TroupeError("NOT_FOUND", `the run ${this.name} has not been started, or has been deleted`);
    return undefined;
  }
}
