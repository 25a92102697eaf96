import type { DescMethod } from "@bufbuild/protobuf";

import { type Code, TroupeError } from "./errors.js";

export interface RpcOptions {
  signal: AbortSignal;
  traceparent?: string;
}

export interface UnaryOptions extends RpcOptions {
  timeoutMs: number;
}

/** Carries encoded messages to one node. It never retries, and fails only with RpcError. */
export interface Transport {
  /** When the node's silence begins, by performance.now(). It is in the future while a large message is due. */
  readonly heardAt?: number;
  /** When the newest connection was made, if calls can stay on an older one. */
  readonly connectedAt?: number;
  /** Resolves once there is a connection. Fails with UNAVAILABLE, unless the node rejects the caller. */
  ready(timeoutMs: number, signal: AbortSignal): Promise<void>;
  unary(method: DescMethod, request: Uint8Array, options: UnaryOptions): Promise<Uint8Array>;
  stream(method: DescMethod, firstRequest: Uint8Array, options: RpcOptions): TransportStream;
  /** Makes another transport to the same address. */
  spare?(): Transport;
  close(): void;
}

export interface TransportStream {
  /** Does nothing once the stream has ended. */
  send(request: Uint8Array): void;
  /** Says that no more requests follow. */
  end(): void;
  /** Gives undefined when the node has ended the stream with OK. Unread responses exert backpressure. */
  receive(): Promise<Uint8Array | undefined>;
  /** When its connection last showed progress, by performance.now(). Its heartbeats may be queued behind that. */
  progressAt?(): number;
  /** Whether the credentials with which it was opened have been replaced. */
  outdated?(): boolean;
}

/** The status of one attempt. A broken connection is UNAVAILABLE without details. */
export class RpcError extends TroupeError {
  constructor(
    code: Code,
    message: string,
    /** The encoded details, by their type names. */
    readonly details: ReadonlyMap<string, Uint8Array> = new Map(),
  ) {
    super(code, message);
  }
}

/** The request never left this process. */
export class NotSentError extends RpcError {}

/** A node rejected credentials that have since been replaced, so another attempt may succeed. */
export class StaleCredentialsError extends RpcError {}

export function checkToken(token: string): void {
  if (!/^[!-~]+$/.test(token)) {
    throw new TroupeError("INVALID_ARGUMENT", "the token must be printable ASCII; remove spaces and line breaks");
  }
}
