import { create } from "@bufbuild/protobuf";

import { type InvocationResult_Turn, type RetryPolicy, RetryPolicySchema } from "../gen/troupe/actor/v1/host_pb.js";
import type { CallFailure } from "./call-failure.js";
import { bytesOf, LIMITS, retryPauseMs } from "./node-rules.js";
import type { CallResult } from "./run-machine.js";

/** "cancel" lets the steps of a child finish, and "withdraw" lets no further attempt of a step begin. */
export type Withdrawal = "cancel" | "withdraw";

export interface Message {
  method: string;
  json: string;
  sender?: string;
  reminder?: string;
  /** The reminder with which it is removed. A dead letter has none. */
  tickOf?: string;
  missedTicks?: bigint;
  /** Only for a request. */
  replyMethod?: string;
  contextJson?: string;
  /** For a request with a timeout, and for its outcomes, of which the sender takes only the first. */
  deadline?: Deadline;
  /** For a request and its outcomes: how often its sender had been deleted before. */
  generation?: number;
  /** The request is a run's call of a step, or its start of a child. */
  isStep?: boolean;
  /** For a step: an attempt has begun, other than one that a rate limit has put off. */
  mayHaveRun?: boolean;
  /** For a step: the attempt that is running is its last. */
  isWithdrawn?: boolean;
  /** In place of an argument: it withdraws the sender's request that has this `contextJson`. */
  withdrawal?: Withdrawal;
  /** In place of an argument: the outcome of the step or child that `contextJson` names. */
  callResult?: CallResult;
  /** It runs a workflow's function, and is never given up. */
  isReplay?: boolean;
}

export const isOutcome = ({ generation, replyMethod }: Message) => generation !== undefined && !replyMethod;

export interface Deadline {
  dueMs: number;
}

/** `id` is the first `sequence` that it had, which a replay keeps. */
export type Queued = Message & { sequence: number; id: number };

/** What a worker has said about retrying a failed turn. */
export type RetryHints = Partial<
  Pick<InvocationResult_Turn, "retryAfterMs" | "booking" | "noRetry" | "undecodable" | "invalidResult" | "errorType">
>;

const MAX_STALLS = 600;
const STALL_PAUSE_MS = 1000;
const MIN_DEFERRAL_MS = 100;
const WAIT_FOR_HANDLER_MS = 3_600_000;
const DEAD_LETTERS_FULL_PAUSE_MS = 30_000;
const ENDLESS = create(RetryPolicySchema, { maxAttempts: 2 ** 32 - 1 });

const fresh = () => ({
  failures: 0,
  stalls: 0,
  sinceMs: NaN,
  retryMs: -Infinity,
  error: "",
  lacksHandler: false,
  booking: new Uint8Array() as Uint8Array,
});

/** The queued messages of an actor, and what becomes of those that fail. See durable/actors/activation/inbox.cc. */
export class Inbox {
  messages: Queued[] = [];
  deadLetters: (Queued & { error: string; failedMs: number })[] = [];
  last = 0;
  /** About the first message. */
  status = fresh();

  /** It refuses tells. Sends, requests and replies still enter. */
  isFull(capacity: number): boolean {
    const { messages } = this;
    return messages.length >= capacity || bytesOf(...messages.map(({ json }) => json)) > LIMITS.queueBytes;
  }

  push(message: Message): void {
    this.messages.push(this.numbered(message));
  }

  numbered(message: Message): Queued {
    const sequence = ++this.last;
    return { id: sequence, ...message, sequence };
  }

  addDeadLetter(message: Queued, failure: CallFailure, nowMs: number): void {
    if (this.deadLetters.length >= LIMITS.deadLetters) return;
    this.deadLetters.push({ ...message, tickOf: undefined, error: failure.text, failedMs: nowMs });
  }

  remove(matches: (message: Queued) => boolean): void {
    const first = this.messages[0];
    this.messages = this.messages.filter((message) => !matches(message));
    if (this.messages[0] !== first) this.status = fresh();
  }

  /** A new worker may have the method that the first message waits for. */
  onWorker(): void {
    if (this.status.lacksHandler) this.status = fresh();
  }

  /** Pauses the inbox, or returns true if the first message is given up. */
  onFailure(
    message: Queued,
    failure: CallFailure,
    { retryAfterMs = 0, booking, noRetry = false, undecodable = false, invalidResult = false }: RetryHints,
    policy: RetryPolicy | undefined,
    nowMs: number,
  ) {
    const { status } = this;
    status.error = failure.text;
    status.booking = booking ?? new Uint8Array();
    let pauseMs: number | undefined;
    if (retryAfterMs > 0) {
      status.sinceMs = NaN;
      // A short wait for a rate limit stands for the sleep that a handler would take on a node.
      pauseMs = booking?.length ? retryAfterMs : Math.max(retryAfterMs, MIN_DEFERRAL_MS);
    } else if (failure.why === "UNKNOWN_ACTOR") {
      if (++status.stalls < MAX_STALLS || message.isReplay) pauseMs = STALL_PAUSE_MS;
    } else if (message.isReplay) {
      pauseMs = retryPauseMs(ENDLESS, ++status.failures, 0);
    } else if (message.isStep && (failure.why === "UNKNOWN_MESSAGE" || undecodable)) {
      pauseMs = Infinity;
      status.lacksHandler = true;
    } else if (failure.why === "UNKNOWN_MESSAGE" && !message.replyMethod) {
      if (!status.lacksHandler) pauseMs = WAIT_FOR_HANDLER_MS;
      status.lacksHandler = true;
    } else if (!noRetry && !(message.replyMethod && failure.final)) {
      if (Number.isNaN(status.sinceMs)) status.sinceMs = nowMs;
      const applies = failure.why === "UNKNOWN_MESSAGE" || undecodable ? undefined : policy;
      pauseMs = retryPauseMs(applies, ++status.failures, nowMs - status.sinceMs);
      if (invalidResult && status.failures >= LIMITS.attempts) pauseMs = undefined;
    }
    if (pauseMs === undefined && !message.replyMethod) {
      if (this.deadLetters.length >= LIMITS.deadLetters) pauseMs = DEAD_LETTERS_FULL_PAUSE_MS;
      else this.addDeadLetter(message, failure, nowMs);
    }
    if (pauseMs !== undefined) status.retryMs = nowMs + pauseMs;
    return pauseMs === undefined;
  }
}
