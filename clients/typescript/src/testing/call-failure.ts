import type { Code, Reason } from "../errors.js";
import { CallError_Delivery, CallError_Reason, CallErrorSchema } from "../gen/troupe/actor/v1/actor_pb.js";
import { RpcError } from "../transport.js";
import { encode } from "../wire.js";

const CODES = {
  UNKNOWN_ACTOR: "NOT_FOUND",
  UNKNOWN_MESSAGE: "UNIMPLEMENTED",
  MALFORMED: "INVALID_ARGUMENT",
  TOO_LARGE: "OUT_OF_RANGE",
  MAILBOX_FULL: "RESOURCE_EXHAUSTED",
  HOST_UNAVAILABLE: "UNAVAILABLE",
  CONNECTION_LOST: "UNKNOWN",
  TIMEOUT: "DEADLINE_EXCEEDED",
  APPLICATION: "UNKNOWN",
  CALL_CYCLE: "FAILED_PRECONDITION",
  SUSPENDED: "FAILED_PRECONDITION",
  DUPLICATE: "ALREADY_EXISTS",
} satisfies Partial<Record<Reason, Code>>;

const DELIVERIES = {
  NOT_DELIVERED: "was not delivered",
  MAYBE_DELIVERED: "may have been delivered",
  DELIVERED: "was delivered",
};

const TRANSIENT: Code[] = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "ABORTED", "RESOURCE_EXHAUSTED", "INTERNAL", "UNKNOWN"];

/** The status with which a node fails a call to an actor. `text` leaves out what it says about the delivery. */
export class CallFailure extends RpcError {
  constructor(
    readonly why: keyof typeof CODES,
    readonly text: string,
    readonly delivery: keyof typeof DELIVERIES = "NOT_DELIVERED",
    code: Code = CODES[why],
  ) {
    const detail = encode(CallErrorSchema, { reason: CallError_Reason[why], delivery: CallError_Delivery[delivery] });
    super(code, `${text}; the message ${DELIVERIES[delivery]}`, new Map([[CallErrorSchema.typeName, detail]]));
  }

  /** The same failure for an ask whose handler has started. Only a durable turn can be undone. */
  afterHandler(durable: boolean, retry: boolean): CallFailure {
    if (this.delivery !== "NOT_DELIVERED") return this;
    if (!durable) return new CallFailure(this.why, this.text, "DELIVERED", this.code);
    const text = `${this.text}; the handler may have run, but this attempt committed nothing`;
    // The handler's own fault is a known outcome, unless an earlier attempt may commit.
    const known = !retry && (this.why === "MALFORMED" || this.why === "APPLICATION");
    return new CallFailure(this.why, text, known ? "DELIVERED" : "MAYBE_DELIVERED", this.code);
  }

  /** Another attempt is pointless. */
  get final(): boolean {
    if (this.why === "APPLICATION") return !TRANSIENT.includes(this.code);
    return this.why === "MALFORMED" || this.why === "TOO_LARGE";
  }
}

export function handlerError(code: Code, text: string): CallFailure {
  return new CallFailure("APPLICATION", text.replace(/; the message was (not )?delivered$/, ""), "DELIVERED", code);
}
