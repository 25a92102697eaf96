// GetRun for an actor in this process, with the fields that the SDK reads.
import type { MessageInitShape } from "@bufbuild/protobuf";

import { numberOf } from "../errors.js";
import type { GetRunRequest, GetRunResponseSchema } from "../gen/troupe/actor/v1/virtual_pb.js";
import { Run_Entry_Kind, Run_Status } from "../gen/troupe/actor/v1/virtual_pb.js";
import { fromJson, toJson } from "../json.js";
import { RpcError } from "../transport.js";
import { errorOf, isFinished, isRunState, type LogEntry, type StoredError } from "../workflow-state.js";
import type { MemoryActor } from "./memory-actor.js";
import { awaitCondition, isIdle } from "./memory-status.js";

type Report = MessageInitShape<typeof GetRunResponseSchema>;

const upperCase = <T extends string>(name: T) => name.toUpperCase() as Uppercase<T>;
const jsonOf = (value: unknown) => (value === undefined ? "" : toJson(value, "value", "state"));
/** The clock may start at 0, which stands for no time in the API. */
const wireTime = (ms?: number) => BigInt(ms === 0 ? -1 : (ms ?? 0));
const wireError = (error?: StoredError) => error && { code: numberOf(errorOf(error).code), message: error.message };

function wireEntry({ kind, name, until_ms, done_ms, timed_out, result, error }: LogEntry) {
  return {
    kind: Run_Entry_Kind[upperCase(kind)],
    name,
    untilMs: wireTime(until_ms),
    doneMs: wireTime(done_ms),
    timedOut: timed_out,
    resultJson: jsonOf(result),
    error: wireError(error),
  };
}

function reportOf(actor: MemoryActor): Report {
  const { name, stateJson, inbox } = actor;
  const obstacle = actor.suspension || inbox.status.error;
  const deadLetterError = inbox.deadLetters.at(-1)?.error;
  const state = fromJson(stateJson, "state");
  if (state === undefined) {
    // A start or a signal may be waiting for a worker.
    if (!isIdle(actor)) return { run: { status: Run_Status.PENDING }, functionError: obstacle, deadLetterError };
    throw new RpcError("NOT_FOUND", `there is no run ${name}: it has not been started, or has been deleted`);
  }
  if (!isRunState(state)) {
    throw new RpcError("FAILED_PRECONDITION", `${name} is an actor, but not the run of a workflow`);
  }
  const run = {
    status: Run_Status[upperCase(state.status)],
    startedMs: wireTime(state.started_ms),
    endedMs: wireTime(state.ended_ms),
    inputJson: jsonOf(state.input),
    resultJson: state.status === "completed" ? jsonOf(state.result ?? null) : "",
    error: wireError(state.error),
    entries: state.log.map(wireEntry),
  };
  return { run, functionError: isFinished(state) ? "" : obstacle || state.turn_error, deadLetterError };
}

export async function awaitRun(actor: MemoryActor, { waitMs }: GetRunRequest, signal: AbortSignal): Promise<Report> {
  const isReady = () => {
    const state = fromJson(actor.stateJson, "state");
    return state === undefined ? isIdle(actor) : !isRunState(state) || isFinished(state);
  };
  await awaitCondition(actor, isReady, waitMs, signal);
  return reportOf(actor);
}
