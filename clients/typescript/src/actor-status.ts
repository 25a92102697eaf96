import type { Caller, CallOptions } from "./caller.js";
import { JOBS_VERSION, sinceVersion } from "./cluster-version.js";
import { type DeadLetterInfo, deadLetterOf } from "./dead-letters.js";
import { TroupeError } from "./errors.js";
import { VirtualActorService } from "./gen/troupe/actor/v1/virtual_pb.js";
import { fromJson } from "./json.js";
import { after, sleep } from "./time.js";

/** A durable actor's committed state and unfinished work. */
export interface ActorStatus<State = unknown> {
  /** Whether it has a state, work, reminders or dead letters. False for a deleted actor, and for one never used. */
  exists: boolean;
  /** Grows with each commit. */
  version: bigint;
  /** As it was stored with `schemaVersion`, without `migrate`. Undefined until a turn has changed the initial one. */
  state: State | undefined;
  schemaVersion: number;
  /** It has a state that the node cannot show as JSON, such as protobuf without a live host. */
  stateOmitted: boolean;
  /** No work is left. Dead letters are not work, nor are later reminders or its own unanswered requests. */
  idle: boolean;
  running: boolean;
  /** The messages in its inbox, including one that is running, and its reminders that are due. */
  queued: number;
  /** The first of them is in this attempt, or waits for it. It counts from 1, and is 0 if there is none. */
  attempt: number;
  /** Why that message has failed or cannot run; or else the error of the newest dead letter; or empty. */
  lastError: string;
  deadLetterCount: number;
  /** The oldest ones: at most 10. */
  deadLetters: DeadLetterInfo[];
}

const MAX_WAIT_MS = 20_000;
// A node that answers a wait early must not cause a busy loop.
const MIN_INTERVAL_MS = 100;

export async function getStatus(caller: Caller, actor: string, options: CallOptions, waitMs = 0): Promise<ActorStatus> {
  const policy = { kind: "read", holdMs: waitMs } as const;
  const status = await sinceVersion(caller, JOBS_VERSION, "an actor's status", options, () =>
    caller.call(VirtualActorService.method.getActorStatus, { actor, waitMs }, options, policy),
  );
  const { exists, version, state, idle, running, queued, attempt, lastError, deadLetterCount } = status;
  return {
    exists,
    version,
    state: state && fromJson(state.json, "state"),
    schemaVersion: state?.schemaVersion ?? 0,
    stateOmitted: state?.json === "",
    idle,
    running,
    queued,
    attempt,
    lastError,
    deadLetterCount,
    deadLetters: status.deadLetters.map(deadLetterOf),
  };
}

export async function waitIdle(caller: Caller, actor: string, options: CallOptions): Promise<ActorStatus> {
  const timeoutMs = caller.timeoutOf(options);
  const deadline = performance.now() + timeoutMs;
  const late = new TroupeError("DEADLINE_EXCEEDED", `no node reported ${actor} as idle within ${timeoutMs} ms`);
  const scope = caller.scope(options.signal);
  const { signal } = scope;
  // The timeout cancels the long poll. As its deadline, it would make the client leave a healthy node.
  const cancelTimer = after(timeoutMs, () => scope.abort(late));
  try {
    for (;;) {
      const startedAt = performance.now();
      const waitMs = Math.min(Math.max(Math.ceil(deadline - startedAt), 1), MAX_WAIT_MS);
      const status = await getStatus(caller, actor, { ...options, signal, timeoutMs: Infinity }, waitMs);
      if (status.idle) return status;
      await sleep(startedAt + MIN_INTERVAL_MS - performance.now(), signal);
    }
  } catch (error) {
    throw signal.reason === late ? late : error;
  } finally {
    cancelTimer();
    scope.abort();
  }
}
