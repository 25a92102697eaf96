import { type Code, TroupeError } from "./errors.js";

/** Carries encoded messages to one node. It never retries, and fails only with RpcError. */
export interface Transport {
  /** Resolves once there is a connection. */
  ready(timeoutMs: number, signal: AbortSignal): Promise<void>;
  /** `path` is "/package.Service/Method". */
  unary(path: string, request: Uint8Array, timeoutMs: number, signal: AbortSignal): Promise<Uint8Array>;
  stream(path: string, signal: AbortSignal): TransportStream;
  close(): void;
}

export interface TransportStream {
  /** Does nothing once the stream has ended. */
  send(request: Uint8Array): void;
  /** Says that no more requests follow. */
  end(): void;
  /** Gives undefined when the node has ended the stream with OK. Unread responses exert backpressure. */
  receive(): Promise<Uint8Array | undefined>;
}

/** The status of one attempt. A broken connection is UNAVAILABLE without details. */
export class RpcError extends TroupeError {
  constructor(
    code: Code,
    message: string,
    /** An encoded google.rpc.Status. */
    readonly details: Uint8Array = new Uint8Array(),
  ) {
    super(code, message);
  }
}
