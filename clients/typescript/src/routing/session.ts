import type { DescMethod } from "@bufbuild/protobuf";

import { hasCode, messageOf } from "../errors.js";
import { KvService, type Routes, type Routes_Identity, SessionRequestSchema } from "../gen/troupe/kv/v1/kv_pb.js";
import { type ByteCounts, MIN_TRANSFER_BYTES } from "../grpc-liveness.js";
import type { GrpcTransport, SharedStream } from "../grpc-transport.js";
import { type Moment, msSince } from "../time.js";
import { RpcError } from "../transport.js";
import { encode } from "../wire.js";
import { decodeResponse, encodeCalls, type WireAnswer, type WireCall } from "./session-wire.js";

/** One attempt of a key call. */
export interface SessionCall {
  readonly id: number;
  readonly method: DescMethod;
  readonly request: Uint8Array;
  readonly isRead: boolean;
  readonly startedAt: Moment;
  readonly timeoutMs: number;
  /** The session on which it has been sent. */
  session?: Session;
  settle(result: Uint8Array | RpcError): void;
}

export interface SessionEvents {
  onResponse(): void;
  onRoutes(routes: Routes): void;
  /** The session has ended. Its own calls have failed already. */
  onEnd(error: RpcError): void;
}

export type IdentityCheck = (sender: Routes_Identity | undefined) => boolean;

/** The call's answer would have waited behind a large one. Its retry needs a stream of its own. */
export class BlockedError extends RpcError {}

// A node answers a call without a request at once, with INVALID_ARGUMENT and with its routes, which say who it is.
const HANDSHAKE = encode(SessionRequestSchema, { calls: [{}] });
export const HANDSHAKE_TIMEOUT_MS = 1000;
const MAX_NODE_TIMEOUT_MS = 30_000;
const MAX_BATCH_BYTES = 256 << 10;
// A draining or joining node refuses up to this many calls of a message one by one. More would have unknown outcomes.
const MAX_BATCH_CALLS = 1024;
const SLOW_CALL_MS = 500;
const MAX_IDLE_MS = 10_000;
const TICK_MS = 250;
const MAX_BLOCKED_TICKS = 2;

/** One KvService.Session stream, and the calls that wait for their answers on it. */
export class Session {
  /** The node has answered the handshake and passed the identity check, if there is one. No call is sent before. */
  confirmed = false;
  private readonly stream: SharedStream;
  private readonly controller = new AbortController();
  /** By their IDs, the oldest first. */
  private readonly calls = new Map<number, { call: SessionCall; sentAt: number }>();
  private readonly ticker = setInterval(() => this.tick(), TICK_MS).unref();
  private handshakeTicks = 0;
  private retired = false;
  private lastSentAt = performance.now();
  private blockedTicks = 0;
  private bytesAtLastTick: ByteCounts;

  constructor(
    private readonly transport: GrpcTransport,
    private readonly events: SessionEvents,
    private readonly isExpected?: IdentityCheck,
  ) {
    this.stream = transport.sharedStream(KvService.method.session, this.controller.signal);
    this.bytesAtLastTick = this.stream.byteCounts();
    this.stream.send(HANDSHAKE);
    void this.receiveAll();
  }

  /** Whether new calls belong on this session. */
  get usable(): boolean {
    if (this.retired || this.stream.superseded()) return false;
    // A node starts only a few of a session's reads at a time, so new calls might have to wait for slow ones.
    const oldest = this.calls.values().next().value;
    return oldest === undefined || performance.now() - oldest.sentAt < SLOW_CALL_MS;
  }

  send(calls: readonly SessionCall[]): void {
    const sentAt = (this.lastSentAt = performance.now());
    let batch: WireCall[] = [];
    let batchBytes = 0;
    for (const call of calls) {
      if (batchBytes >= MAX_BATCH_BYTES || batch.length === MAX_BATCH_CALLS) {
        this.stream.send(encodeCalls(batch));
        [batch, batchBytes] = [[], 0];
      }
      const { id, method, request } = call;
      const leftMs = Math.ceil(call.timeoutMs - msSince(call.startedAt));
      batch.push({ id, method, request, timeoutMs: Math.min(Math.max(leftMs, 1), MAX_NODE_TIMEOUT_MS) });
      batchBytes += request.length;
      call.session = this;
      this.calls.set(id, { call, sentAt });
    }
    this.stream.send(encodeCalls(batch));
    this.stream.setIdle(false);
  }

  /** Stops waiting for a call's answer. The call may still occupy the node and the stream, so no others follow it. */
  withdraw({ id }: SessionCall): void {
    this.calls.delete(id);
    this.retire();
  }

  /** Closes the session once its calls have ended. */
  retire(): void {
    this.retired = true;
    if (this.calls.size === 0) this.close("it has been replaced");
  }

  close(reason: string): void {
    this.end(new RpcError("UNAVAILABLE", `the session with ${this.transport.endpoint} has ended: ${reason}`));
  }

  private async receiveAll(): Promise<void> {
    try {
      for (let message; (message = await this.stream.receive()) && !this.controller.signal.aborted;) {
        this.take(message);
      }
      this.close("the node has closed it");
    } catch (error) {
      // A stream's status is never the answer to a call. Whatever it says, the node may have done those that were sent.
      if (error instanceof RpcError && !this.confirmed) this.end(error);
      else this.close(messageOf(error));
    }
  }

  private take(message: Uint8Array): void {
    const { answers, routes } = decodeResponse(message);
    if (!this.confirmed) this.confirm(answers[0], routes);
    this.blockedTicks = 0;
    // A superseded stream may lead to another cluster.
    if (routes && !this.stream.superseded()) this.events.onRoutes(routes);
    for (const { id, result } of answers) {
      this.calls.get(id)?.call.settle(result);
      this.calls.delete(id);
    }
    if (this.calls.size === 0) this.stream.setIdle(true);
    this.events.onResponse();
    if (this.retired) this.retire();
  }

  private confirm(answer: WireAnswer | undefined, routes: Routes | undefined): void {
    if (!hasCode(answer?.result, "INVALID_ARGUMENT")) {
      // A draining node refuses the handshake like any call, and one that denies the caller may send an empty message.
      throw answer?.result instanceof RpcError ? answer.result : new RpcError("UNKNOWN", "the handshake has failed");
    }
    if (this.isExpected && !this.isExpected(routes?.sender)) throw new Error("another node answers at that address");
    this.confirmed = true;
  }

  private tick(): void {
    if (!this.confirmed) {
      // The wait is counted in ticks, so that a blocked event loop does not blame the node.
      if (++this.handshakeTicks * TICK_MS < HANDSHAKE_TIMEOUT_MS) return;
      this.end(new RpcError("DEADLINE_EXCEEDED", `${this.transport.endpoint} does not answer on a stream`));
    } else if (this.calls.size === 0 && performance.now() - this.lastSentAt >= MAX_IDLE_MS) {
      // A program may drop its client without closing it, which must not leave a stream and this timer behind.
      this.close("it was idle");
    } else {
      this.checkBlockage();
    }
  }

  /** On a slow link, one large value delays all answers behind it. Nothing tells which read has asked for it. */
  private checkBlockage(): void {
    const bytes = this.stream.byteCounts();
    const received = bytes.received - this.bytesAtLastTick.received;
    const delivered = bytes.delivered - this.bytesAtLastTick.delivered;
    this.bytesAtLastTick = bytes;
    // Other streams share the connection, and a tick may end in the middle of any message. So a large value shows only
    // in that complete messages explain less than half of the bytes.
    const isPartial = received >= 2 * delivered + MIN_TRANSFER_BYTES;
    if (!isPartial && delivered > 0) this.blockedTicks = 0;
    if (!isPartial || this.calls.size < 2 || ![...this.calls.values()].some(({ call }) => call.isRead)) return;
    if (++this.blockedTicks > MAX_BLOCKED_TICKS) {
      this.end(new BlockedError("UNAVAILABLE", `a large value from ${this.transport.endpoint} has delayed the answer`));
    }
  }

  private end(error: RpcError): void {
    if (this.controller.signal.aborted) return;
    this.controller.abort(null);
    clearInterval(this.ticker);
    for (const { call } of this.calls.values()) call.settle(error);
    this.calls.clear();
    this.events.onEnd(error);
  }
}
