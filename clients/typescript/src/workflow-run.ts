// The client's handle of a workflow's run.
import { type ActorCallOptions, ActorRef } from "./actor-ref.js";
import { longPoll } from "./actor-status.js";
import type { Caller, CallOptions } from "./caller.js";
import { codeOf, TroupeError } from "./errors.js";
import { type Run_Entry, Run_Entry_Kind, type Run_Error, Run_Status } from "./gen/troupe/actor/v1/virtual_pb.js";
import { type GetRunResponse, VirtualActorService } from "./gen/troupe/actor/v1/virtual_pb.js";
import { fromJson } from "./json.js";
import type { WithArgument } from "./typed-calls.js";
import { checkName } from "./values.js";
import { MAX_NAME_BYTES } from "./workflow-state.js";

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
  /**
   * The client lacks the permission `inspect`. So `input` and the entries' results are absent, and the entries' errors
   * and `lastError` lack their details.
   */
  valuesWithheld?: true;
}

const FINISHED = [Run_Status.COMPLETED, Run_Status.FAILED, Run_Status.CANCELLED];

const isFinished = ({ run }: GetRunResponse) => run !== undefined && FINISHED.includes(run.status);
const errorOf = ({ code, message }: Run_Error) => new TroupeError(codeOf(code), message);
const valueOf = (json = "") => fromJson(json, "state");
/** 0 stands for no time, so the test kit reports the time 0 as -1. */
const timeOf = (ms?: bigint) => (ms ? Math.max(Number(ms), 0) : undefined);
/** A later release may have further values, which have no name here. */
const nameOf = (names: Record<number, string>, value: number) => names[value]?.toLowerCase() ?? String(value);

function getRun(caller: Caller, actor: string, options: CallOptions, waitMs = 0): Promise<GetRunResponse> {
  return caller.call(VirtualActorService.method.getRun, { actor, waitMs }, options, { kind: "read", holdMs: waitMs });
}

function entryOf({ kind, name, untilMs, doneMs, resultJson, error, timedOut }: Run_Entry): RunEntry {
  return {
    kind: nameOf(Run_Entry_Kind, kind) as RunEntry["kind"],
    name,
    ...(untilMs !== 0n && { untilMs: timeOf(untilMs) }),
    ...(doneMs !== 0n && { doneMs: timeOf(doneMs) }),
    ...(resultJson !== "" && { result: valueOf(resultJson) }),
    ...(error && { error: errorOf(error) }),
    ...(timedOut && { timedOut }),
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
    const poll = { goal: "finished", read: getRun, isDone: isFinished };
    const { run } = await longPoll(this.caller, this.name, options, poll);
    if (run?.error) throw errorOf(run.error);
    return valueOf(run?.resultJson) as Result;
  }

  /** Needs no worker. Throws NOT_FOUND if there is no such run. */
  async status(options: CallOptions = {}): Promise<RunStatus<Input, Result>> {
    const response = await getRun(this.caller, this.name, options);
    const { run, functionError, deadLetterError, valuesWithheld } = response;
    const log = run?.entries.map(entryOf) ?? [];
    return {
      status: nameOf(Run_Status, run?.status ?? Run_Status.PENDING) as RunStatus["status"],
      input: valueOf(run?.inputJson) as Input,
      startedMs: timeOf(run?.startedMs),
      endedMs: timeOf(run?.endedMs),
      log,
      waitingFor: isFinished(response) ? [] : log.filter(({ doneMs }) => doneMs === undefined),
      result: valueOf(run?.resultJson) as Result,
      error: run?.error && errorOf(run.error),
      lastError: functionError || deadLetterError,
      ...(valuesWithheld && { valuesWithheld }),
    };
  }

  /** Removes the run, so that it stops without compensation. Steps in flight go on. False if there was no run. */
  delete(options: CallOptions = {}): Promise<boolean> {
    return this.actor.delete(options);
  }
}
