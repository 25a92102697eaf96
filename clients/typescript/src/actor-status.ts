import type { Caller, CallOptions } from "./caller.js";
import { type DeadLetterInfo, deadLetterOf } from "./dead-letters.js";
import { hasCode, TroupeError } from "./errors.js";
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
  /** The caller lacks the inspect permission, so it gets neither `state` nor `deadLetters`, nor the error's text. */
  redacted: boolean;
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
  const request = { actor, waitMs };
  const status = await caller.call(VirtualActorService.method.getActorStatus, request, options, policy);
  const { exists, version, state, idle, running, queued, attempt, lastError, deadLetterCount } = status;
  return {
    exists,
    version,
    state: state && fromJson(state.json, "state"),
    schemaVersion: state?.schemaVersion ?? 0,
    stateOmitted: state?.json === "",
    redacted: status.redacted,
    idle,
    running,
    queued,
    attempt,
    lastError,
    deadLetterCount,
    deadLetters: status.deadLetters.map(deadLetterOf),
  };
}

export function waitIdle(caller: Caller, actor: string, options: CallOptions): Promise<ActorStatus> {
  return longPoll(caller, actor, options, { goal: "idle", read: getStatus, isDone: ({ idle }) => idle });
}

interface Poll<Answer> {
  /** For the error at the timeout. */
  goal: string;
  /** The node answers when the goal is reached, or else after `waitMs`. */
  read: (caller: Caller, actor: string, options: CallOptions, waitMs: number) => Promise<Answer>;
  isDone: (answer: Answer) => boolean;
}

/** Gives the first answer that `isDone` accepts. */
export async function longPoll<Answer>(
  caller: Caller,
  actor: string,
  options: CallOptions,
  poll: Poll<Answer>,
): Promise<Answer> {
  const timeoutMs = caller.timeoutOf(options);
  const deadline = performance.now() + timeoutMs;
  const scope = caller.scope(options.signal);
  const { signal } = scope;
  let late: TroupeError | undefined;
  // The timeout cancels the long poll. As its deadline, it would make the client leave a healthy node.
  const cancelTimer = after(timeoutMs, () => {
    late = new TroupeError("DEADLINE_EXCEEDED", `no node reported ${actor} as ${poll.goal} within ${timeoutMs} ms`);
    scope.abort(late);
  });
  try {
    for (;;) {
      const startedAt = performance.now();
      const waitMs = Math.min(Math.max(Math.ceil(deadline - startedAt), 1), MAX_WAIT_MS);
      const read = (ms: number) => poll.read(caller, actor, { ...options, signal, timeoutMs: Infinity }, ms);
      const answer = await read(waitMs).catch((error: unknown) => {
        // Too many calls wait at this node, so this one polls instead.
        if (hasCode(error, "RESOURCE_EXHAUSTED")) return read(0);
        throw error;
      });
      if (poll.isDone(answer)) return answer;
      await sleep(startedAt + MIN_INTERVAL_MS - performance.now(), signal);
    }
  } catch (error) {
    throw late && signal.reason === late ? late : error;
  } finally {
    cancelTimer();
    scope.abort(null);
  }
}
