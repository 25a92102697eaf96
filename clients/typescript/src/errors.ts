import type { CallError_Reason } from "./gen/troupe/actor/v1/actor_pb.js";
import type { Run_Error } from "./gen/troupe/actor/v1/virtual_pb.js";
import { membersOf, messageOf, textOf } from "./thrown.js";

export { messageOf };

// In the order of their numbers, from 1.
const CODES = [
  "CANCELLED",
  "UNKNOWN",
  "INVALID_ARGUMENT",
  "DEADLINE_EXCEEDED",
  "NOT_FOUND",
  "ALREADY_EXISTS",
  "PERMISSION_DENIED",
  "RESOURCE_EXHAUSTED",
  "FAILED_PRECONDITION",
  "ABORTED",
  "OUT_OF_RANGE",
  "UNIMPLEMENTED",
  "INTERNAL",
  "UNAVAILABLE",
  "DATA_LOSS",
  "UNAUTHENTICATED",
] as const;

const MAX_HANDLER_ERROR_LENGTH = 1024;
// The limit is 128 bytes.
const ERROR_TYPE = /^([!-~]{1,128}|\P{Surrogate}{1,32})$/u;
const MAX_RETRY_DELAY_MS = 3_600_000;

/** The name of a gRPC status code. */
export type Code = (typeof CODES)[number];

/** Why a call to an actor, topic or pool failed. `APPLICATION` is a handler's own error. */
export type Reason = Exclude<keyof typeof CallError_Reason, "REQUEST_ID_IN_USE">;

/** The base of the SDK's errors. A handler throws one to choose the code that its caller sees. */
export class TroupeError extends Error {
  override name = "TroupeError";
  /** For the error of a step or a run: the name of the class that was thrown there, such as "CardDeclined". */
  declare readonly type?: string;
  /** For the error of a step: false only if no attempt of it has begun, so that there is nothing to undo. */
  declare readonly mayHaveRun?: boolean;

  constructor(
    readonly code: Code,
    message: string,
    readonly reason?: Reason,
  ) {
    super(message);
  }
}

/** The call may have taken effect, or may still do so. */
export class UnknownOutcomeError extends TroupeError {
  override name = "UnknownOutcomeError";

  constructor(cause: TroupeError) {
    // A node knows only about the attempt that it has refused.
    const text = cause.message.replace(/; the message was not delivered$/, "");
    super(cause.code, `the outcome is unknown: ${text}`, cause.reason);
  }
}

/** A key's state does not allow the write. Nothing was written. */
export class ConditionFailedError extends TroupeError {
  override name = "ConditionFailedError";

  constructor(
    message: string,
    /** The key's version, or undefined if it does not exist. */
    readonly currentVersion: bigint | undefined,
  ) {
    super("FAILED_PRECONDITION", message);
  }
}

/**
 * An actor's handler throws this to get its message again after a delay, which uses up no attempt. The caller of an ask
 * gets UNAVAILABLE instead. A delay above an hour counts as an hour.
 */
export class RetryLaterError extends TroupeError {
  override name = "RetryLaterError";

  constructor(
    readonly delayMs: number,
    message = "the handler asked to be retried later",
  ) {
    super("UNAVAILABLE", message);
    if (!(delayMs >= 0)) invalid(`delayMs must be a number that is not negative, not ${delayMs}`);
  }
}

/**
 * An actor's handler throws this to make a queued message a dead letter at once, whatever the retry policy says. The
 * sender of a request and the caller of an ask get the code and the message instead.
 */
export class DoNotRetryError extends TroupeError {
  override name = "DoNotRetryError";

  constructor(message: string, code: Code = "FAILED_PRECONDITION") {
    super(code, message);
  }
}

/** Ends a turn whose message has to wait for a rate limit. The node keeps the booking with the message. */
export class ThrottledError extends RetryLaterError {
  constructor(
    delayMs: number,
    message: string,
    readonly booking: Uint8Array,
  ) {
    super(delayMs, message);
  }
}

/** A workflow's function gets this when its run is cancelled. If it lets it pass, the run ends as cancelled. */
export class WorkflowCancelledError extends TroupeError {
  override name = "WorkflowCancelledError";

  constructor(
    message: string,
    override readonly mayHaveRun = false,
  ) {
    super("CANCELLED", message);
  }
}

/** A handler has found that the actor's state does not fit this worker's code. It may fit another's. */
export class IncompatibleStateError extends Error {
  static is(thrown: unknown): thrown is IncompatibleStateError {
    try {
      return thrown instanceof IncompatibleStateError;
    } catch {
      // Even `instanceof` throws for a revoked proxy.
      return false;
    }
  }
}

/** The argument does not fit this worker's method. It may fit another's. */
export class UndecodableError extends TroupeError {
  constructor(method: string, cause: unknown) {
    super("INVALID_ARGUMENT", `cannot decode the argument of ${method}: ${messageOf(cause)}`);
  }
}

/** A turn's reply, state or effects cannot be committed, and another attempt is unlikely to change that. */
class InvalidResultError extends TroupeError {}

/** Runs a step that encodes or checks what a handler has produced. */
export function checkingResult<T>(step: () => T): T {
  try {
    return step();
  } catch (error) {
    throw error instanceof TroupeError ? new InvalidResultError(error.code, error.message) : error;
  }
}

export function invalid(message: string): never {
  throw new TroupeError("INVALID_ARGUMENT", message);
}

export function codeOf(number: number): Code {
  return CODES[number - 1] ?? "UNKNOWN";
}

export function numberOf(code: Code): number {
  return CODES.indexOf(code) + 1;
}

export function codeNamed(name: unknown): Code {
  return CODES.find((code) => code === name) ?? "UNKNOWN";
}

/** Decodes the error of a step or a run. */
export function runErrorOf({ code, message, type, mayHaveRun }: Run_Error): TroupeError {
  return Object.assign(new TroupeError(codeOf(code), message), { type, mayHaveRun });
}

export function hasCode(error: unknown, ...codes: Code[]): boolean {
  return error instanceof TroupeError && !(error instanceof UnknownOutcomeError) && codes.includes(error.code);
}

/** Wraps a user's callback, which may be async, so that its failure stops nothing. */
export function guarded<A extends unknown[]>(
  callback: (...values: A) => unknown,
  onError: (error: unknown) => void,
): (...values: A) => void {
  const call = async (values: A) => await callback(...values);
  return (...values) => void call(values).catch(onError);
}

interface HandlerFailure {
  code: number;
  error: string;
  retryAfterMs?: number;
  booking?: Uint8Array;
  noRetry?: boolean;
  undecodable?: boolean;
  invalidResult?: boolean;
}

/** The error that chooses the code and the retry. A cause never does, because the handler has replaced it. */
function decidingError(thrown: unknown): TroupeError | undefined {
  const members = membersOf(thrown).filter((each) => each instanceof TroupeError);
  return (
    members.find((each) => each instanceof DoNotRetryError) ??
    members.find((each) => each instanceof ThrottledError) ??
    members.find((each) => each instanceof RetryLaterError) ??
    members[0]
  );
}

/** Whether a handler has only asked for a delay, so that there is no failure to log. */
export function onlyRetriesLater(thrown: unknown): boolean {
  try {
    const members = membersOf(thrown);
    return members.length > 0 && members.every((each) => each instanceof RetryLaterError);
  } catch {
    return false;
  }
}

/** The name of the class of what a step or a workflow threw, or empty. An error that it has passed on keeps its type. */
export function errorTypeOf(thrown: unknown): string {
  try {
    const error = decidingError(thrown) ?? thrown;
    if (!(error instanceof Error)) return "";
    const type = (error instanceof TroupeError && error.type) || error.constructor.name;
    return ERROR_TYPE.test(type) ? type : "";
  } catch {
    return "";
  }
}

/** If the text will be cut, it begins with the member that explains the code. */
function failureText(thrown: unknown): string {
  const text = textOf(thrown);
  if (text.length <= MAX_HANDLER_ERROR_LENGTH) return text;
  try {
    const deciding = decidingError(thrown);
    return deciding && deciding !== thrown ? `${textOf(deciding)}, in ${text}` : text;
  } catch {
    return text;
  }
}

const publicTexts = new WeakMap<TroupeError, string>();

/**
 * Marks an error that a node has sent, with the part of its text that a handler has chosen. Without such a text, only
 * another handler's error may be passed on to every caller, since a node's own may name keys or quote values.
 */
export function received<E extends TroupeError>(error: E, publicText?: string): E {
  if (publicText !== undefined) publicTexts.set(error, publicText);
  else if (error.reason !== "APPLICATION" && !publicTexts.has(error)) publicTexts.set(error, "");
  return error;
}

/** What a caller without the inspect permission may see of what a handler threw. Empty if the error is uncaught. */
export function publicErrorOf(thrown: unknown): string {
  try {
    const deciding = decidingError(thrown);
    if (!deciding || deciding instanceof UnknownOutcomeError) return "";
    return sendable(publicTexts.get(deciding) ?? (messageOf(deciding) || deciding.code));
  } catch {
    // Even `instanceof` throws for a revoked proxy.
    return "";
  }
}

function sendable(text: string): string {
  return text.slice(0, MAX_HANDLER_ERROR_LENGTH).replace(/\p{Surrogate}/gu, "\ufffd");
}

/** Encodes what a handler threw. Neither the code nor the text is ever empty, because that means success. */
export function handlerFailure(thrown: unknown): HandlerFailure {
  const error = sendable(failureText(thrown)) || "the handler failed";
  const failure = (code: Code) => ({ code: CODES.indexOf(code) + 1, error });
  try {
    const deciding = decidingError(thrown);
    if (deciding instanceof RetryLaterError) {
      const retryAfterMs = Math.min(Math.max(Math.ceil(deciding.delayMs), 1), MAX_RETRY_DELAY_MS);
      const booking = deciding instanceof ThrottledError && { booking: deciding.booking };
      return { ...failure("UNAVAILABLE"), retryAfterMs, ...booking };
    }
    if (deciding instanceof DoNotRetryError) return { ...failure(codeNamed(deciding.code)), noRetry: true };
    if (deciding instanceof UndecodableError) return { ...failure(deciding.code), undecodable: true };
    if (deciding instanceof InvalidResultError) return { ...failure(deciding.code), invalidResult: true };
    if (deciding instanceof TroupeError && CODES.includes(deciding.code)) return failure(deciding.code);
  } catch {
    // Even `instanceof` throws for a revoked proxy.
  }
  return failure("INTERNAL");
}
