import type { CallError_Reason } from "./gen/troupe/actor/v1/actor_pb.js";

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

/** The name of a gRPC status code. */
export type Code = (typeof CODES)[number];

/** Why a call to an actor, topic or pool failed. `APPLICATION` is a handler's own error. */
export type Reason = keyof typeof CallError_Reason;

/** The base of the SDK's errors. A handler throws one to choose the code that its caller sees. */
export class TroupeError extends Error {
  override name = "TroupeError";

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
    super(cause.code, `the outcome is unknown: ${cause.message}`, cause.reason);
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

export function codeOf(number: number): Code {
  return CODES[number - 1] ?? "UNKNOWN";
}

export function hasCode(error: unknown, ...codes: Code[]): boolean {
  return error instanceof TroupeError && !(error instanceof UnknownOutcomeError) && codes.includes(error.code);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Encodes what a handler threw. The text is never empty, because an empty one means success in an ack. */
export function handlerFailure(error: unknown): { code: number; error: string } {
  return {
    code: CODES.indexOf(error instanceof TroupeError ? error.code : "INTERNAL") + 1,
    error: messageOf(error).slice(0, MAX_HANDLER_ERROR_LENGTH) || "the handler failed",
  };
}
