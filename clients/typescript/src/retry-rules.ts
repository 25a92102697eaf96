import { fromBinary } from "@bufbuild/protobuf";

import { type Code, ConditionFailedError, type Reason, TroupeError } from "./errors.js";
import { CallError_Delivery, CallError_Reason, CallErrorSchema } from "./gen/troupe/actor/v1/actor_pb.js";
import { KeyStateSchema, NotAppliedSchema } from "./gen/troupe/kv/v1/kv_pb.js";
import { NotSentError, type RpcError, StaleCredentialsError } from "./transport.js";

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

const UNANSWERED: Code[] = ["UNKNOWN", "CANCELLED", "DEADLINE_EXCEEDED", "UNAVAILABLE"];
const REFUSED: Code[] = ["UNAUTHENTICATED", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "UNIMPLEMENTED"];
const TRANSIENT: Reason[] = ["HOST_UNAVAILABLE", "OVERLOADED", "CONNECTION_LOST", "TIMEOUT"];

function classifyCallError({ code, message }: RpcError, encoded: Uint8Array): Failure {
  const { reason: number, delivery } = fromBinary(CallErrorSchema, encoded);
  const reason = number === CallError_Reason.REASON_UNSPECIFIED ? undefined : (CallError_Reason[number] as Reason);
  const error = new TroupeError(code, message, reason);
  if (delivery === CallError_Delivery.DELIVERED) return { error, outcome: "answered", transient: false };
  return {
    error,
    outcome: delivery === CallError_Delivery.NOT_DELIVERED ? "refused" : "unknown",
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
  return failed instanceof StaleCredentialsError ? { ...failure, transient: true } : failure;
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

  const error = new TroupeError(code, message);
  const notApplied = details.has(NotAppliedSchema.typeName) && UNANSWERED.includes(code);
  if (notApplied || details.has("google.rpc.RetryInfo") || (code === "UNAVAILABLE" && details.size > 0)) {
    return { error, outcome: "refused", transient: true };
  }
  if (UNANSWERED.includes(code)) return { error, outcome: "unknown", transient: true };
  return { error, outcome: REFUSED.includes(code) ? "refused" : "answered", transient: false };
}
