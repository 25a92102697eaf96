// GetRun for an actor in this process, with the fields that the SDK reads.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { GetRunRequest, GetRunResponseSchema } from "../gen/troupe/actor/v1/virtual_pb.js";
import { Run_Entry_Kind as Kind } from "../gen/troupe/actor/v1/virtual_pb.js";
import { RpcError } from "../transport.js";
import type { MemoryActor } from "./memory-actor.js";
import { awaitCondition } from "./memory-status.js";
import type { RunDriver } from "./run-driver.js";
import type { MadeEntry } from "./run-machine.js";

type Report = MessageInitShape<typeof GetRunResponseSchema>;

/** The clock may start at 0, which stands for no time in the API. */
const wireTime = (ms?: number | bigint) => (ms === undefined ? 0n : BigInt(ms) || -1n);

function wireEntry(run: RunDriver, { make, madeMs, outcome }: MadeEntry) {
  const { kind, name, untilMs, compensates } = make;
  return {
    kind,
    name,
    untilMs,
    compensates,
    child: kind === Kind.CHILD ? run.targetOf(make, run.machine.epoch).actor : "",
    doneMs: wireTime(kind === Kind.CHANGED ? madeMs : outcome?.timeMs),
    timedOut: outcome?.timedOut,
    resultJson: outcome?.json,
    error: outcome?.error,
  };
}

function reportOf({ name, inbox, suspension }: MemoryActor, run: RunDriver): Report {
  const { status, startedMs, endedMs, inputJson, resultJson, progressJson, error, entries } = run.machine;
  if (status === undefined) {
    throw new RpcError("NOT_FOUND", `there is no run ${name}: it has not been started, or has been deleted`);
  }
  return {
    run: {
      status,
      startedMs: wireTime(startedMs),
      endedMs: wireTime(endedMs),
      inputJson,
      resultJson,
      progressJson,
      error,
      entries: entries.map((entry) => wireEntry(run, entry)),
      parent: run.parentName,
    },
    functionError: suspension || inbox.status.error,
    deadLetterError: inbox.deadLetters.at(-1)?.error,
  };
}

export async function awaitRun(actor: MemoryActor, { waitMs }: GetRunRequest, signal: AbortSignal): Promise<Report> {
  const { run } = actor;
  if (!run) throw new RpcError("FAILED_PRECONDITION", `${actor.name} is an actor, but not the run of a workflow`);
  await awaitCondition(actor, () => run.machine.status === undefined || run.machine.hasEnded, waitMs, signal);
  return reportOf(actor, run);
}
