import { fromBinary } from "@bufbuild/protobuf";

import { type Code, ConditionFailedError, type Reason, received, TroupeError } from "./errors.js";
import { CallError_Delivery, CallError_Reason, CallErrorSchema } from "./gen/troupe/actor/v1/actor_pb.js";
import { KeyStateSchema, NotAppliedSchema } from "./gen/troupe/kv/v1/kv_pb.js";
import { NotSentError, RpcError, StaleCredentialsError } from "./transport.js";

/** What a failed attempt means for its call. */
export interface Failure {
  error: TroupeError;
  /**
   * answered: the error is the call's result, whatever became of earlier attempts.
   * refused: this attempt had no effect, which says nothing about earlier ones.
   * unknown: this attempt may have had an effect.
   */
  outcome: "answered" | "refused" | "unknown";
  /** Another attempt may succeed. */
  transient: boolean;
}

/** A user sees this only as the cause of an unknown outcome. */
class IdInUseError extends TroupeError {
  constructor() {
    super("UNKNOWN", "a copy of this client, such as a restored snapshot of the process, has used the same request ID");
  }
}

/** The request ID belongs to another write, or has been acknowledged. `WriteId` decides what follows. */
export function idInUse(outcome: "refused" | "unknown"): Failure {
  return { error: new IdInUseError(), outcome, transient: false };
}

export function isIdInUse(ended: Failure | { value: unknown }): ended is Failure {
  return "error" in ended && ended.error instanceof IdInUseError;
}

const UNANSWERED: Code[] = ["UNKNOWN", "CANCELLED", "DEADLINE_EXCEEDED", "UNAVAILABLE"];
const REFUSED: Code[] = ["UNAUTHENTICATED", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "UNIMPLEMENTED"];
const TRANSIENT: Reason[] = ["HOST_UNAVAILABLE", "OVERLOADED", "CONNECTION_LOST", "TIMEOUT"];

function classifyCallError({ code, message }: RpcError, encoded: Uint8Array): Failure {
  const { reason: number, delivery, publicMessage } = fromBinary(CallErrorSchema, encoded);
  const outcome = delivery === CallError_Delivery.NOT_DELIVERED ? "refused" : "unknown";
  if (number === CallError_Reason.REQUEST_ID_IN_USE) return idInUse(outcome);
  const reason = number === CallError_Reason.REASON_UNSPECIFIED ? undefined : (CallError_Reason[number] as Reason);
  const error = received(new TroupeError(code, message, reason), publicMessage);
  if (delivery === CallError_Delivery.DELIVERED) return { error, outcome: "answered", transient: false };
  return {
    error,
    outcome,
    transient: reason === undefined ? UNANSWERED.includes(code) : TRANSIENT.includes(reason),
  };
}

/** Classifies the error of a request that never left this process. */
export function classifyUnsent({ code, message }: RpcError): Failure {
  return { error: new TroupeError(code, message), outcome: "refused", transient: code === "UNAVAILABLE" };
}

/** Classifies the error of a request that was given to a transport. */
export function classify(failed: RpcError): Failure {
  if (failed instanceof NotSentError) return classifyUnsent(failed);
  const failure = classifyStatus(failed);
  received(failure.error);
  return failed instanceof StaleCredentialsError ? { ...failure, transient: true } : failure;
}

/** Whether an attempt that has thrown this is known to have had no effect. */
export function wasRefused(thrown: unknown): boolean {
  return thrown instanceof RpcError && classify(thrown).outcome === "refused";
}

function classifyStatus(failed: RpcError): Failure {
  const { code, message, details } = failed;
  const callError = details.get(CallErrorSchema.typeName);
  if (callError) return classifyCallError(failed, callError);

  const keyState = details.get(KeyStateSchema.typeName);
  if (keyState && code === "FAILED_PRECONDITION") {
    const { exists, version } = fromBinary(KeyStateSchema, keyState);
    const error = new ConditionFailedError(message, exists ? version : undefined);
    return { error, outcome: "answered", transient: false };
  }

  if (code === "ALREADY_EXISTS" && details.has(NotAppliedSchema.typeName)) return idInUse("refused");

  const error = new TroupeError(code, message);
  const notApplied = details.has(NotAppliedSchema.typeName) && UNANSWERED.includes(code);
  if (notApplied || details.has("google.rpc.RetryInfo") || (code === "UNAVAILABLE" && details.size > 0)) {
    return { error, outcome: "refused", transient: true };
  }
  if (UNANSWERED.includes(code)) return { error, outcome: "unknown", transient: true };
  return { error, outcome: REFUSED.includes(code) ? "refused" : "answered", transient: false };
}
