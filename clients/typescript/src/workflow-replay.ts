// A run's function, which stays suspended between invocations for as long as its instance lives.
//
// The function sees one outcome at a time, and all of its branches run until they stop before it sees the next. So what
// it does depends only on the order of the outcomes, and not on how they were divided among invocations or workers.
//
// Read next: workflow-flow.ts.
import { inWorkflow } from "./call-chain.js";
import { errorTypeOf, handlerFailure, numberOf, RetryLaterError, TroupeError } from "./errors.js";
import { UnknownOutcomeError, WorkflowCancelledError } from "./errors.js";
import { eventLoop } from "./event-loop.js";
import type { RunHistory, RunHistory_Beginning } from "./gen/troupe/actor/v1/host_pb.js";
import { fromJson, toJson } from "./json.js";
import { idOf } from "./turn.js";
import { byteLength } from "./values.js";
import { type Command, CommandQueue, type TurnCommands } from "./workflow-commands.js";
import { type Entry, isRequest } from "./workflow-entry.js";
import { type Ending, RunFlow } from "./workflow-flow.js";
import { History } from "./workflow-history.js";
import type { Flow } from "./workflow.js";

export type WorkflowFunction = (flow: Flow, input: unknown) => Promise<unknown>;

const MAX_RESULT_BYTES = 768 << 10;
const MAX_CAUSES = 100;

/** The others say nothing about the run, but about one attempt to continue it. */
function endsRun(error: unknown): error is TroupeError {
  return error instanceof TroupeError && !(error instanceof RetryLaterError || error instanceof UnknownOutcomeError);
}

function isForgotten(entry: Entry): boolean {
  return isRequest(entry) && entry.awaitedAfter === undefined && !entry.isJoined && !entry.isDetached;
}

/** A retry would not change the outcome of an entry that a cancellation has ended. */
const hasFailed = (entry: Entry) => isRequest(entry) && entry.outcome?.error && entry.outcome.cancellation === 0;

/** Includes the error itself. */
function causesOf(error: Error): Set<unknown> {
  const causes = new Set<unknown>([error]);
  for (const each of causes) if (each instanceof Error && causes.size < MAX_CAUSES) causes.add(each.cause);
  return causes;
}

export class Replay {
  private readonly history: History;
  private readonly commands = new CommandQueue();
  private readonly flow: RunFlow;
  private hasStarted = false;
  /** The command that ends the run is in the queue. */
  private isConcluded = false;

  constructor(
    private readonly workflow: WorkflowFunction,
    private readonly actor: string,
    private readonly beginning: RunHistory_Beginning,
    logged: RunHistory["entries"],
    private readonly log: (message: string, error: unknown) => void,
  ) {
    const { timeMs, replayedOutcomes } = beginning;
    this.history = new History(logged);
    this.flow = new RunFlow(idOf(actor), Number(timeMs), this.history, this.commands, replayedOutcomes);
  }

  /** Continues the function with these further outcomes. If this throws, the turn fails, and the instance ends. */
  async advance(outcomes: RunHistory["outcomes"]): Promise<TurnCommands> {
    this.history.receive(outcomes);
    if (!this.isConcluded) {
      await eventLoop.containRejections(() => this.runFunction());
      this.conclude();
    }
    return this.commands.takeTurn();
  }

  private async runFunction(): Promise<void> {
    const { flow, history } = this;
    flow.onStray = undefined;
    while (this.start() || history.releaseNext()) {
      await eventLoop.afterMicrotasks(() => flow.activity);
      flow.onIdle();
      // No timer or I/O has completed meanwhile, so a function that awaits only those is noticed every time.
      if (flow.waiters === 0) flow.end(() => ({ kind: "refused", error: flow.foreignAwait() }));
    }
    flow.onStray = (error) => this.log(`${this.actor} cannot continue`, error);
  }

  /** False if the function has started before. */
  private start(): boolean {
    if (this.hasStarted) return false;
    this.hasStarted = true;
    const { flow, workflow } = this;
    const run = async () => await workflow(flow, fromJson(this.beginning.inputJson));
    inWorkflow(run).then(
      (result) => flow.end(() => ({ kind: "returned", json: toJson(result ?? null, "result") })),
      (error: unknown) => flow.end(() => ({ kind: "threw", error })),
    );
    return true;
  }

  /** Checks what the function has done, and queues the commands that follow its entries. */
  private conclude(): void {
    const { flow, commands } = this;
    const { ending, progressJson } = flow;
    if (ending?.kind === "refused") throw ending.error;
    if (ending?.kind === "threw" && !endsRun(ending.error)) {
      // As a cause, the error cannot choose how the turn is retried.
      throw new Error("the workflow's function has failed", { cause: ending.error });
    }
    this.history.check(ending ? "ends" : "waits");
    if (progressJson !== undefined)
      commands.push({ case: "progressJson", value: progressJson }, byteLength(progressJson));
    flow.progressJson = undefined;
    if (ending?.kind === "threw") this.fail(ending.error as TroupeError);
    else if (ending) this.finish(ending);
  }

  private finish({ kind, json }: Extract<Ending, { json: string }>): void {
    const { flow } = this;
    const forgotten = this.history.entries.filter(isForgotten);
    if (forgotten.some(({ outcome }) => !outcome)) return;
    // A cancellation that the function has caught must not end the run through the other calls that it has stopped.
    const failed = forgotten.find(
      (each) => hasFailed(each) || (each.outcome?.cancellation ?? 0) > flow.confirmedCancellation,
    );
    const bytes = byteLength(json);
    if (failed) {
      const error = flow.raise(failed);
      flow.confirmCancellation();
      this.fail(error);
    } else if (bytes > MAX_RESULT_BYTES) {
      const subject = kind === "returned" ? `the result of ${this.actor}` : "the input of flow.restart";
      const cause = `${subject} has ${bytes} bytes, and the limit is ${MAX_RESULT_BYTES}`;
      this.fail(new TroupeError("OUT_OF_RANGE", `${cause}; keep large data in keys`));
    } else if (kind === "returned") {
      this.endWith({ case: "returnJson", value: json }, bytes);
    } else {
      const unreadWaits = [...flow.unreadWaits].map(({ index }) => index);
      this.endWith({ case: "restart", value: { inputJson: json, unreadWaits } }, bytes);
    }
  }

  private fail(error: TroupeError): void {
    const { entries } = this.history;
    const causes = causesOf(error);
    const source = entries.find((entry) => isRequest(entry) && entry.error && causes.has(entry.error));
    // A later replay could not pass a `first` or an `all` whose member is sent again, except the one that has failed.
    const isUnnoticed = (entry: Entry) =>
      hasFailed(entry) && !entry.error && !entry.isDetached && (!entry.isJoined || source?.siblings?.includes(entry));
    const { code, mayHaveRun } = error;
    const fail = {
      error: {
        code: numberOf(code) || numberOf("UNKNOWN"),
        message: handlerFailure(error).error,
        type: errorTypeOf(error),
        mayHaveRun,
      },
      cancelled: error instanceof WorkflowCancelledError,
      unhandled: entries.filter((entry) => entry === source || isUnnoticed(entry)).map(({ index }) => index),
      madeLaterEntries: entries.length > (source?.entriesWhenGot ?? Infinity),
    };
    this.endWith({ case: "fail", value: fail });
  }

  private endWith(command: Command, jsonBytes = 0): void {
    this.commands.push(command, jsonBytes);
    this.isConcluded = true;
  }
}
