import type { DescMethod } from "@bufbuild/protobuf";

import type { Code } from "../errors.js";
import { KvService, type Routes } from "../gen/troupe/kv/v1/kv_pb.js";
import type { GrpcTransport } from "../grpc-transport.js";
import { after, msSince, now, onAbort } from "../time.js";
import { NotSentError, RpcError, type UnaryOptions } from "../transport.js";
import { HANDSHAKE_TIMEOUT_MS, type IdentityCheck, Session, type SessionCall } from "./session.js";

// A node refuses more than 4,096 calls in a session, or more than 1,024 writes.
const MAX_READS = 3000;
const MAX_WRITES = 1000;

/** The call was not sent because no session could be opened. A unary call may still work. */
export class NoSessionError extends NotSentError {}

/** Reads and writes have a window each, so that waiting writes do not hold up reads. */
interface Window {
  free: number;
  /** The client's limit on calls in progress bounds this queue. */
  readonly waiting: Set<SessionCall>;
}

/** Sends the key calls for one node in batches, and replaces the session when necessary. It never retries a call. */
export class SessionQueue {
  /** When a session last brought a response, by performance.now(). */
  respondedAt = -Infinity;
  private readonly reads: Window = { free: MAX_READS, waiting: new Set() };
  private readonly writes: Window = { free: MAX_WRITES, waiting: new Set() };
  private readonly sessions = new Set<Session>();
  /** The session for new calls. The others only finish theirs. */
  private current?: Session;
  /** The `connectedAt` of the connection on which the last handshake has failed. Undefined if it has succeeded. */
  private failedConnection?: number;
  private lastId = 0;
  private flushing = false;

  /** With `isExpected`, each session checks the node's identity before it carries a call. */
  constructor(
    private readonly transport: GrpcTransport,
    private readonly onRoutes: (routes: Routes) => void,
    private readonly isExpected?: IdentityCheck,
  ) {}

  /** Whether the last handshake on the present connection has failed. `greet` tries another. */
  get handshakeFailed(): boolean {
    return this.failedConnection === this.transport.connectedAt;
  }

  /** Behaves like a unary call. */
  call(method: DescMethod, request: Uint8Array, { timeoutMs, signal }: UnaryOptions): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) throw new NotSentError("CANCELLED", "the call was cancelled");
      const isRead = method === KvService.method.get;
      const window = isRead ? this.reads : this.writes;
      const settle = (result: Uint8Array | RpcError) => {
        stopTimer();
        stopHandshakeWait?.();
        detach();
        if (call.session) window.free++;
        else window.waiting.delete(call);
        if (window.waiting.size > 0) this.flushSoon();
        if (result instanceof RpcError) reject(result);
        else resolve(result);
      };
      const call: SessionCall = { id: ++this.lastId, method, request, isRead, startedAt: now(), timeoutMs, settle };
      const stopTimer = after(timeoutMs, () => this.expire(call));
      const stopHandshakeWait = this.limitHandshakeWait(call);
      const detach = onAbort(signal, () => withdraw(call, "CANCELLED", "the call was cancelled"));
      window.waiting.add(call);
      this.flushSoon();
    });
  }

  /** Tells whether the node answers on a new session, and is the expected one. */
  greet(): Promise<boolean> {
    return new Promise((resolve) => this.open(resolve));
  }

  close(reason: string): void {
    this.refuseWaiting(new NotSentError("UNAVAILABLE", reason));
    for (const session of this.sessions) session.close(reason);
  }

  /** Leaves a call with a short deadline half of its time for another way. Returns a function that prevents it. */
  private limitHandshakeWait(call: SessionCall): (() => void) | undefined {
    if (this.current?.confirmed || call.timeoutMs >= 2 * HANDSHAKE_TIMEOUT_MS) return undefined;
    return after(call.timeoutMs / 2, () => {
      if (call.session || this.current?.confirmed) return;
      call.settle(new NoSessionError("UNAVAILABLE", `${this.transport.endpoint} has not answered on a stream yet`));
    });
  }

  private expire(call: SessionCall): void {
    const what = call.session ? "no answer from" : "the call could not be sent to";
    withdraw(call, "DEADLINE_EXCEEDED", `${what} ${this.transport.endpoint} within ${Math.round(call.timeoutMs)} ms`);
  }

  /** The callers that were woken by this turn of the event loop all join one batch. */
  private flushSoon(): void {
    if (this.flushing) return;
    this.flushing = true;
    setImmediate(() => {
      this.flushing = false;
      this.flush();
    });
  }

  private flush(): void {
    if (![this.reads, this.writes].some(({ free, waiting }) => free > 0 && waiting.size > 0)) return;
    let session = this.current;
    if (!session?.usable) {
      // Calls on a stream that fails to connect would have an unknown outcome.
      if (!this.transport.connected) {
        this.refuseWaiting(new NotSentError("UNAVAILABLE", `the connection to ${this.transport.endpoint} has ended`));
        return;
      }
      session = this.open();
    }
    if (!session.confirmed) return;
    const calls = [...this.admit(this.reads), ...this.admit(this.writes)];
    if (calls.length > 0) session.send(calls);
  }

  private admit(window: Window): SessionCall[] {
    const admitted: SessionCall[] = [];
    for (const call of window.waiting) {
      if (window.free === 0) break;
      // After a long pause of the process, nodes have forgotten the request ID, and would apply a retry again.
      if (msSince(call.startedAt) >= call.timeoutMs) {
        this.expire(call);
      } else {
        window.waiting.delete(call);
        window.free--;
        admitted.push(call);
      }
    }
    return admitted;
  }

  private open(onGreeted?: (confirmed: boolean) => void): Session {
    const { connectedAt } = this.transport;
    const previous = this.current;
    const events = {
      onRoutes: this.onRoutes,
      onResponse: () => {
        this.respondedAt = performance.now();
        if (this.current === session) this.failedConnection = undefined;
        onGreeted?.(true);
        // Calls may have waited for the handshake.
        this.flushSoon();
      },
      onEnd: (error: RpcError) => {
        onGreeted?.(false);
        this.sessions.delete(session);
        if (this.current !== session) return;
        this.current = undefined;
        if (session.confirmed) return;
        this.failedConnection = connectedAt;
        // UNAVAILABLE means that the node is stopping or gone, so a unary write could only get an unknown outcome.
        const Refusal = error.code === "UNAVAILABLE" ? NotSentError : NoSessionError;
        // Opening one session after another would keep the waiting calls at a node that does not serve them.
        this.refuseWaiting(new Refusal("UNAVAILABLE", error.message));
      },
    };
    const session = (this.current = new Session(this.transport, events, this.isExpected));
    this.sessions.add(session);
    previous?.retire();
    return session;
  }

  private refuseWaiting(error: NotSentError): void {
    for (const call of [...this.reads.waiting, ...this.writes.waiting]) call.settle(error);
  }
}

function withdraw(call: SessionCall, code: Code, message: string): void {
  call.settle(call.session ? new RpcError(code, message) : new NotSentError(code, message));
  call.session?.withdraw(call);
}
