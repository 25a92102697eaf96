import { fromBinary, type MessageInitShape } from "@bufbuild/protobuf";

import { HostRequestSchema, HostResponseSchema } from "../gen/troupe/actor/v1/host_pb.js";
import type { InvocationResult, InvocationSchema } from "../gen/troupe/actor/v1/host_pb.js";
import { after, onAbort } from "../time.js";
import { RpcError, type TransportStream } from "../transport.js";
import { encode } from "../wire.js";

/** Why an invocation has no result. It is "held" if an abandoned run of its message has outlasted its time limit. */
export type Lost = "timeout" | "held" | "disconnected";

/** The node's end of a worker's stream. */
export class MemoryWorker implements TransportStream {
  /** It takes invocations. */
  open = true;
  private readonly responses: Uint8Array[] = [];
  private readonly running = new Map<bigint, (result: InvocationResult | Lost) => void>();
  /** The invocations that were late, until their handlers return. `next` starts the one that is held for it. */
  private readonly abandoned = new Map<bigint, { messageId?: string; next?: () => void }>();
  private lastId = 0n;
  private ended?: { error?: RpcError };
  private wake?: () => void;

  constructor(signal: AbortSignal) {
    onAbort(signal, () => this.finish(new RpcError("CANCELLED", "the stream was cancelled")));
  }

  get busy(): boolean {
    return this.running.size > 0;
  }

  newInstance(): bigint {
    return ++this.lastId;
  }

  /** The time limit counts real time, because that is what a handler waits for. */
  invoke(invocation: MessageInitShape<typeof InvocationSchema>, timeoutMs: number): Promise<InvocationResult | Lost> {
    const id = ++this.lastId;
    const messageId = invocation.turns?.[0]?.messageId;
    const earlier = [...this.abandoned.values()].find((each) => each.messageId === messageId);
    return new Promise((resolve) => {
      const complete = (result: InvocationResult | Lost) => {
        cancelTimer();
        if (earlier) earlier.next = undefined;
        if (result === "timeout") this.abandoned.set(id, { messageId });
        this.running.delete(id);
        resolve(result);
        if (!this.open && this.running.size === 0) this.finish();
      };
      let cancelTimer = after(timeoutMs, () => complete("held"));
      const start = () => {
        cancelTimer();
        cancelTimer = after(timeoutMs, () => complete("timeout"));
        this.respond({ invocations: [{ ...invocation, id }] });
      };
      this.running.set(id, complete);
      if (earlier) earlier.next = start;
      else start();
    });
  }

  respond(response: MessageInitShape<typeof HostResponseSchema>): void {
    if (this.ended) return;
    this.responses.push(encode(HostResponseSchema, response));
    this.wake?.();
  }

  finish(error?: RpcError): void {
    this.open = false;
    this.ended ??= { error };
    for (const complete of this.running.values()) complete("disconnected");
    this.wake?.();
  }

  send(request: Uint8Array): void {
    if (request.length === 0) this.respond({});
    const { results, drain } = fromBinary(HostRequestSchema, request);
    if (drain) this.open = false;
    for (const result of results) {
      this.running.get(result.id)?.(result);
      this.abandoned.get(result.id)?.next?.();
      this.abandoned.delete(result.id);
    }
    if (drain && this.running.size === 0) this.finish();
  }

  end(): void {
    this.finish();
  }

  async receive(): Promise<Uint8Array | undefined> {
    while (this.responses.length === 0 && !this.ended) await new Promise<void>((resolve) => (this.wake = resolve));
    if (this.responses.length === 0 && this.ended?.error) throw this.ended.error;
    return this.responses.shift();
  }
}
