import type { ClusterBinding } from "./cluster-binding.js";
import { hasCode, messageOf } from "./errors.js";
import { after, onAbort, runOverdueTimers } from "./time.js";
import { NotSentError, RpcError } from "./transport.js";
import { bytes } from "./values.js";
import { type ClientFrame, errorOf, type NodeFrame } from "./websocket-frames.js";

export interface Receiver {
  readonly hasDeadline: boolean;
  /** If this throws, the frame counts as invalid. */
  onFrame(frame: NodeFrame): void;
  onBreak(error: RpcError): void;
}

const SUBPROTOCOL = "troupe.v1";
const SILENCE_MS = 10_000;
// A call must have time left for a new connection, which a balancer may lead to another node.
const SILENCE_IN_CALL_MS = 3500;
// A page sees nothing of a frame until it is complete, so the node announces a large one.
const SLOWEST_BYTES_PER_MS = 16;
const SILENCE_CHECK_MS = 1000;
// After the page was blocked or frozen, a timer may run before the frames that arrived meanwhile.
const SILENCE_GRACE_MS = 500;
// A larger frame would end all calls on the connection.
const MAX_FRAME_BYTES = 6 << 20;
const MAX_FRAME_VALUES = 250_000;
const MAX_BUFFERED_BYTES = 64 << 20;

function countValues(json: unknown): number {
  if (typeof json !== "object" || json === null) return json === undefined ? 0 : 1;
  return Object.values(json).reduce<number>((sum, item) => sum + countValues(item), 1);
}

/**
 * Nodes ask for an optional client certificate. Chromium cancels a WebSocket that is asked for one, unless an HTTPS
 * request to that address has already settled which to send, if any. The response does not matter.
 */
async function settleClientCertificate(url: string, signal: AbortSignal): Promise<void> {
  const options = { mode: "no-cors", credentials: "include", cache: "no-store", signal } as const;
  await fetch(url.replace(/^wss/, "https"), options).catch(() => undefined);
}

/** One WebSocket, from its handshake until it breaks. It passes each frame to its call. */
export class Connection {
  accepted = false;
  failure?: { error: RpcError; at: number };
  heardAt = performance.now();
  readonly createdAt = performance.now();
  handshakeMs?: number;
  private socket?: WebSocket;
  private readonly failed = new AbortController();
  private readonly receivers = new Map<number, Receiver>();
  private readonly waiters = new Set<() => void>();
  private nextId = 1;
  private calledAt = -Infinity;
  private cancelTimer: () => void;

  constructor(
    private readonly url: string,
    private readonly token: string | undefined,
    private readonly cluster: ClusterBinding,
  ) {
    this.cancelTimer = after(SILENCE_IN_CALL_MS, () => this.checkSilence());
    // For example, a page from https:// may not open ws://.
    this.connect().catch((error: unknown) => this.close(messageOf(error)));
  }

  get open(): boolean {
    return this.accepted && !this.failure && this.socket?.readyState === WebSocket.OPEN;
  }

  /** Waits until the node has accepted the caller, or the connection has failed. */
  async awaitHello(timeoutMs: number, signal: AbortSignal): Promise<void> {
    if (this.accepted || this.failure) return;
    let cleanups: (() => void)[] = [];
    await new Promise<void>((resolve) => {
      this.waiters.add(resolve);
      cleanups = [after(timeoutMs, resolve), onAbort(signal, resolve), () => this.waiters.delete(resolve)];
    });
    for (const cleanup of cleanups) cleanup();
  }

  /** Sends the first frame of a call, and returns its ID. Throws NotSentError. */
  start(frame: ClientFrame, receiver: Receiver): number {
    if (!this.open) throw new NotSentError("UNAVAILABLE", `the connection to ${this.url} is closed`);
    const id = this.nextId++;
    this.send({ id, ...frame });
    this.receivers.set(id, receiver);
    if (receiver.hasDeadline) this.calledAt = performance.now();
    return id;
  }

  /** Throws NotSentError for a message that is too large, or would overfill the buffer. */
  send(frame: ClientFrame): void {
    if (!this.open || !this.socket) return;
    if (frame.message !== undefined && this.socket.bufferedAmount > MAX_BUFFERED_BYTES) {
      throw new NotSentError("RESOURCE_EXHAUSTED", `too much waits to be sent to ${this.url}; await earlier calls`);
    }
    const json = JSON.stringify(frame);
    // UTF-8 has at most three bytes for each UTF-16 unit.
    if (3 * json.length > MAX_FRAME_BYTES && bytes("the request", json).length > MAX_FRAME_BYTES) {
      throw new NotSentError("INVALID_ARGUMENT", `the request has over ${MAX_FRAME_BYTES} bytes as JSON; send less`);
    }
    if (json.length > MAX_FRAME_VALUES && countValues(frame) > MAX_FRAME_VALUES) {
      throw new NotSentError("INVALID_ARGUMENT", `the request has over ${MAX_FRAME_VALUES} values as JSON; send less`);
    }
    this.socket.send(json);
  }

  forget(id: number): void {
    this.receivers.delete(id);
  }

  close(reason: string): void {
    const what = this.accepted ? `the connection to ${this.url} broke` : `cannot connect to ${this.url}`;
    this.fail(new RpcError("UNAVAILABLE", `${what}: ${reason}`));
  }

  private async connect(): Promise<void> {
    if (this.url.startsWith("wss:")) await settleClientCertificate(this.url, this.failed.signal);
    if (this.failure) return;
    const socket = (this.socket = new WebSocket(this.url, SUBPROTOCOL));
    const hello = { token: this.token, identify: true };
    socket.addEventListener("open", () => socket.send(JSON.stringify({ hello })));
    socket.addEventListener("message", ({ data }) => this.onMessage(data as string));
    socket.addEventListener("close", ({ code, reason }) => {
      // Browsers tell scripts nothing about a failed handshake.
      const hint = "check the node's --http address, its certificate, and that it allows this page's origin";
      this.close(`WebSocket code ${code}; ${reason || (this.accepted ? "no reason was given" : hint)}`);
    });
  }

  private fail(error: RpcError): void {
    if (this.failure) return;
    this.failure = { error, at: performance.now() };
    this.cancelTimer();
    this.failed.abort();
    this.socket?.close();
    for (const wake of this.waiters) wake();
    for (const receiver of this.receivers.values()) receiver.onBreak(error);
    this.receivers.clear();
  }

  private onMessage(data: string): void {
    if (this.failure) return;
    this.heardAt = performance.now();
    try {
      this.dispatch(JSON.parse(data) as NodeFrame);
    } catch (error) {
      this.close(`the node sent an invalid frame: ${messageOf(error)}`);
    }
    runOverdueTimers();
  }

  private dispatch(frame: NodeFrame): void {
    if (frame.id !== undefined) {
      this.receivers.get(frame.id)?.onFrame(frame);
    } else if (frame.status) {
      const error = errorOf(frame.status);
      // Calls that were sent have an unknown outcome, whatever the reason for closing.
      if (!this.accepted && error && hasCode(error, "UNAUTHENTICATED", "PERMISSION_DENIED")) this.fail(error);
      else this.close(error?.message ?? "the node closed it");
    } else if (frame.next_bytes) {
      this.heardAt += Math.min(frame.next_bytes, MAX_FRAME_BYTES) / SLOWEST_BYTES_PER_MS;
    } else if (frame.cluster) {
      const mismatch = this.cluster.observe(this.url, { cluster: frame.cluster, replaces: frame.replaces });
      if (mismatch) this.fail(mismatch);
    } else if (frame.hello) {
      this.accepted = true;
      this.handshakeMs = performance.now() - this.createdAt;
      for (const wake of this.waiters) wake();
    }
  }

  private checkSilence(confirmed = false): void {
    // The node's pings are queued behind an announced frame, so the browser cannot answer them.
    if (this.heardAt > performance.now()) this.send({});
    const inCall = this.calledAt > this.heardAt || [...this.receivers.values()].some(({ hasDeadline }) => hasDeadline);
    const limit = inCall ? SILENCE_IN_CALL_MS : SILENCE_MS;
    const left = this.heardAt + limit - performance.now();
    if (left > 0) this.cancelTimer = after(Math.min(left, SILENCE_CHECK_MS), () => this.checkSilence());
    else if (!confirmed) this.cancelTimer = after(SILENCE_GRACE_MS, () => this.checkSilence(true));
    else this.close(`the node sent nothing for ${limit} ms`);
  }
}
