import type { DescMethod } from "@bufbuild/protobuf";

import { hasCode } from "../errors.js";
import type { Routes, Routes_Identity } from "../gen/troupe/kv/v1/kv_pb.js";
import type { GrpcTransport } from "../grpc-transport.js";
import { msSince, now } from "../time.js";
import { NotSentError, type UnaryOptions } from "../transport.js";
import { NoSessionError, SessionQueue } from "./session-queue.js";
import { AnswerError } from "./session-wire.js";

const FIRST_PROBE_PAUSE_MS = 1000;
const MAX_PROBE_PAUSE_MS = 10_000;
// It is short because a probe keeps the process alive.
const CONNECT_TIMEOUT_MS = 1000;

/**
 * An endpoint or an advertised address, and whether calls may go straight to it. An advertised address may lead nowhere
 * from here, or to another cluster. So a probe in the background must succeed first, and again after each failure.
 */
export class RoutedNode {
  /** The last probe has succeeded, and no call has gone unanswered since. */
  reachable = false;
  private readonly queue: SessionQueue;
  private readonly lifetime = new AbortController();
  /** Infinity while a probe is running. */
  private nextProbeAt = -Infinity;
  private probePauseMs = FIRST_PROBE_PAUSE_MS;

  constructor(
    readonly transport: GrpcTransport,
    onRoutes: (sender: RoutedNode, routes: Routes) => void,
    /** Who must answer at an advertised address. An endpoint has none. */
    public expected?: Routes_Identity,
  ) {
    const isExpected = expected && ((sender?: Routes_Identity) => this.isExpected(sender));
    this.queue = new SessionQueue(transport, (routes) => onRoutes(this, routes), isExpected);
  }

  /** When the node last sent a response or part of a large one, by performance.now(). */
  get heardAt(): number {
    return Math.max(this.queue.respondedAt, this.transport.progressAt);
  }

  /** Tells whether a call can go here at once. If not, it starts a probe when one is due, and does not wait for it. */
  checkReachable(): boolean {
    if (this.reachable && this.transport.connected) return true;
    this.reachable = false;
    this.probeIfDue();
    return false;
  }

  /** Sends the calls for this node's shards through the endpoints for a while. */
  avoid(): void {
    if (this.reachable) this.nextProbeAt = performance.now() + FIRST_PROBE_PAUSE_MS;
    this.reachable = false;
  }

  /** Makes one attempt on a session, or as a unary call at an endpoint where sessions do not work. */
  async call(method: DescMethod, request: Uint8Array, options: UnaryOptions): Promise<Uint8Array> {
    const { transport } = this;
    // A unary call cannot check who answers, so an advertised address never gets one.
    const allowsUnary = this.expected === undefined;
    if (allowsUnary && this.queue.handshakeFailed) {
      // The next handshake may fail too, so no call waits for it.
      this.probeIfDue();
      return transport.unary(method, request, options);
    }
    const startedAt = now();
    try {
      return await this.queue.call(method, request, options);
    } catch (error) {
      // An error that the node has sent may concern only one of its shards.
      if (!(error instanceof AnswerError) && hasCode(error, "UNAVAILABLE", "DEADLINE_EXCEEDED")) this.avoid();
      // Without a connection, a unary write would turn a refusal into an unknown outcome.
      if (!allowsUnary || !(error instanceof NoSessionError) || !transport.connected) throw error;
      // After a long pause of the process, nodes have forgotten the request ID, and would apply a retry again.
      const timeoutMs = options.timeoutMs - msSince(startedAt);
      if (timeoutMs <= 0) throw new NotSentError("DEADLINE_EXCEEDED", "the call did not finish in time");
      return transport.unary(method, request, { ...options, timeoutMs });
    }
  }

  close(reason: string): void {
    this.lifetime.abort();
    this.queue.close(reason);
    this.transport.close();
  }

  private isExpected(sender: Routes_Identity | undefined): boolean {
    const { nodeId = "", processId = "" } = this.expected ?? {};
    return nodeId !== "" && nodeId === sender?.nodeId && (processId === "" || processId === sender.processId);
  }

  private probeIfDue(): void {
    if (performance.now() >= this.nextProbeAt) void this.probe();
  }

  private async probe(): Promise<void> {
    const { signal } = this.lifetime;
    this.nextProbeAt = Infinity;
    const connected = await this.transport.tryConnect(CONNECT_TIMEOUT_MS, signal);
    this.reachable = connected && !signal.aborted && (await this.queue.greet());
    if (this.reachable) this.probePauseMs = FIRST_PROBE_PAUSE_MS;
    this.nextProbeAt = performance.now() + this.probePauseMs;
    if (this.reachable) return;
    this.probePauseMs = Math.min(2 * this.probePauseMs, MAX_PROBE_PAUSE_MS);
    // gRPC would stay connected to a stranger, or dial again every second.
    if (this.expected) this.transport.disconnect();
  }
}
