// The client's handle of a workflow's run.
import { type ActorCallOptions, ActorRef, callActor } from "./actor-ref.js";
import { longPoll } from "./actor-status.js";
import type { Caller, CallOptions } from "./caller.js";
import { invalid, runErrorOf, type TroupeError } from "./errors.js";
import { ActorService } from "./gen/troupe/actor/v1/actor_pb.js";
import { type Run, type Run_Entry, Run_Entry_Kind, Run_Status } from "./gen/troupe/actor/v1/virtual_pb.js";
import { type GetRunResponse, VirtualActorService } from "./gen/troupe/actor/v1/virtual_pb.js";
import { fromJson } from "./json.js";
import type { WithArgument } from "./typed-calls.js";
import { checkName, inRange } from "./values.js";
import { pages } from "./wire.js";
import { MAX_NAME_BYTES } from "./workflow-entry.js";

/** A step, child, signal, sleep or change marker that a run has come to. */
export interface RunEntry {
  kind: "call" | "child" | "signal" | "sleep" | "changed";
  /** "GROUP.STEP", or the name of the child's workflow, the signal or the marker. Empty for a sleep. */
  name: string;
  /** When the sleep ends, or the wait for the signal times out. */
  untilMs?: number;
  /** When it finished. Absent until then. */
  doneMs?: number;
  result?: unknown;
  error?: TroupeError;
  timedOut?: true;
  /** The child's run, such as "leg:3". */
  child?: string;
  /** The step or child undoes earlier work, or follows an error. No cancellation stops it. */
  compensates?: true;
}

/** A run is pending if it has signals, but has not started. */
export type RunPhase = "pending" | "running" | "completed" | "failed" | "cancelled";

/** What `listRuns` shows of a run. */
export interface RunSummary {
  id: string;
  status: RunPhase;
  startedMs?: number;
  endedMs?: number;
  /** Why the run has failed, or where it was cancelled. */
  error?: TroupeError;
  /** What the function has last given to `setProgress`. */
  progress?: unknown;
  /** Why a running run's function, or its oldest open step, has failed or cannot run; or empty. */
  lastError: string;
}

export interface ListRunsOptions extends CallOptions {
  /** The default is any status. */
  status?: RunPhase | readonly RunPhase[];
}

export interface RunStatus<Input = unknown, Result = unknown> {
  status: RunPhase;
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
  /** What the function has last given to `setProgress`. */
  progress?: unknown;
  /** The run that has started this one as its child, such as "trip:17". */
  parent?: string;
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
const valueOf = (json = "") => fromJson(json, "state");
/** 0 stands for no time, so the test kit reports the time 0 as -1. */
const timeOf = (ms?: bigint) => (ms ? Math.max(Number(ms), 0) : undefined);
/** A later release may have further values, which have no name here. */
const nameOf = (names: Record<number, string>, value: number) => names[value]?.toLowerCase() ?? String(value);

function getRun(caller: Caller, actor: string, options: CallOptions, waitMs = 0): Promise<GetRunResponse> {
  return caller.call(VirtualActorService.method.getRun, { actor, waitMs }, options, { kind: "read", holdMs: waitMs });
}

function entryOf(entry: Run_Entry): RunEntry {
  const { kind, name, untilMs, doneMs, resultJson, error, timedOut, child, compensates } = entry;
  return {
    kind: nameOf(Run_Entry_Kind, kind) as RunEntry["kind"],
    name,
    ...(untilMs !== 0n && { untilMs: timeOf(untilMs) }),
    ...(doneMs !== 0n && { doneMs: timeOf(doneMs) }),
    ...(resultJson !== "" && { result: valueOf(resultJson) }),
    ...(error && { error: runErrorOf(error) }),
    ...(timedOut && { timedOut }),
    ...(child !== "" && { child }),
    ...(compensates && { compensates }),
  };
}

function summaryOf({ actor, status, startedMs, endedMs, error, progressJson, stuckError }: Run): RunSummary {
  return {
    id: actor.slice(actor.indexOf(":") + 1),
    status: nameOf(Run_Status, status) as RunPhase,
    startedMs: timeOf(startedMs),
    endedMs: timeOf(endedMs),
    error: error && runErrorOf(error),
    progress: valueOf(progressJson),
    lastError: stuckError,
  };
}

function wireStatus(phase: RunPhase): Run_Status {
  const status = [Run_Status.PENDING, Run_Status.RUNNING, ...FINISHED].find(
    (each) => nameOf(Run_Status, each) === phase,
  );
  return status ?? invalid(`status must be pending, running, completed, failed or cancelled, not ${phase}`);
}

export async function* listRuns(
  caller: Caller,
  type: string,
  options: ListRunsOptions,
): AsyncGenerator<RunSummary, void> {
  const statuses = [options.status ?? []].flat().map(wireStatus);
  const read = (pageToken: string) =>
    caller.call(VirtualActorService.method.listRuns, { type, statuses, pageToken }, options);
  for await (const { runs, unreadable } of pages(read)) {
    for (const problem of unreadable) caller.settings.log(`listRuns leaves out a run: ${problem}`);
    yield* runs.map(summaryOf);
  }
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

  /**
   * The run keeps the signal until its function waits for it, also if it has not started. Returns false if the run has
   * finished, and so has dropped the signal. The value must not be null.
   */
  async signal(name: string, value: unknown = true, options: ActorCallOptions = {}): Promise<boolean> {
    checkName("a signal's name", name, MAX_NAME_BYTES);
    return this.tell("signal", { name, value }, options);
  }

  /**
   * Makes the function's waits, or else its next call, throw a WorkflowCancelledError. The steps that it has called
   * finish. With `withdraw`, they begin no further attempt, unless they compensate. Returns false if the run has
   * finished or has not started.
   */
  async cancel(options: CallOptions & { withdraw?: boolean } = {}): Promise<boolean> {
    return this.tell("cancel", options.withdraw ? { withdraw: true } : undefined, options);
  }

  /**
   * Continues a failed run, by repeating the steps that made it fail. If the function has gone on after their error,
   * such as to compensate, give `fromEntry`: that entry of the log and all later ones are then made anew.
   */
  async retry(options: ActorCallOptions & { fromEntry?: number } = {}): Promise<void> {
    const from_entry = inRange("fromEntry", options.fromEntry, 0, 2 ** 32 - 1);
    await this.actor.ask("retry", from_entry === undefined ? undefined : { from_entry }, options);
  }

  /**
   * Waits for the run's result, or throws its error. Throws NOT_FOUND if there is no such run, and DEADLINE_EXCEEDED at
   * the timeout, which may be Infinity.
   */
  async result(options: CallOptions = {}): Promise<Result> {
    const poll = { goal: "finished", read: getRun, isDone: isFinished };
    const { run } = await longPoll(this.caller, this.name, options, poll);
    if (run?.error) throw runErrorOf(run.error);
    return valueOf(run?.resultJson) as Result;
  }

  /** Needs no worker. Throws NOT_FOUND if there is no such run. */
  async status(options: CallOptions = {}): Promise<RunStatus<Input, Result>> {
    const response = await getRun(this.caller, this.name, options);
    const { run, functionError, deadLetterError, valuesWithheld } = response;
    const log = run?.entries.map(entryOf) ?? [];
    return {
      status: nameOf(Run_Status, run?.status ?? Run_Status.PENDING) as RunPhase,
      input: valueOf(run?.inputJson) as Input,
      startedMs: timeOf(run?.startedMs),
      endedMs: timeOf(run?.endedMs),
      log,
      waitingFor: isFinished(response) ? [] : log.filter(({ doneMs }) => doneMs === undefined),
      result: valueOf(run?.resultJson) as Result,
      error: run?.error && runErrorOf(run.error),
      progress: valueOf(run?.progressJson),
      ...(run?.parent && { parent: run.parent }),
      lastError: functionError || deadLetterError,
      ...(valuesWithheld && { valuesWithheld }),
    };
  }

  /** Removes the run, so that it stops without compensation, and withdraws its steps. False if there was no run. */
  delete(options: CallOptions = {}): Promise<boolean> {
    return this.actor.delete(options);
  }

  private async tell(method: string, argument: unknown, options: ActorCallOptions): Promise<boolean> {
    const message = { actor: this.name, method, argument };
    return !(await callActor(this.caller, ActorService.method.tell, message, options)).dropped;
  }
}
