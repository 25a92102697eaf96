import type { DescMethod } from "@bufbuild/protobuf";

import { after, onAbort } from "./time.js";
import { NotSentError, RpcError, type RpcOptions, type TransportStream } from "./transport.js";
import type { Connection, Receiver } from "./websocket-connection.js";
import { errorOf, messageFromJson, messageToJson, type NodeFrame } from "./websocket-frames.js";
import { pathOf } from "./wire.js";

const MAX_UNREPORTED = 64;

/** One call or stream on a connection. The node's window bounds its queue of responses. */
export class WebSocketCall implements TransportStream, Receiver {
  readonly hasDeadline: boolean;
  private readonly id: number;
  private readonly responses: Uint8Array[] = [];
  private readonly cleanups: (() => void)[] = [];
  private outcome?: { error?: RpcError };
  private wake?: () => void;
  private writable: boolean;
  private taken = 0;

  /** Starts the call, or throws NotSentError. */
  constructor(
    private readonly connection: Connection,
    private readonly method: DescMethod,
    request: Uint8Array,
    { signal, traceparent, timeoutMs }: RpcOptions & { timeoutMs?: number },
  ) {
    if (signal.aborted) throw new NotSentError("CANCELLED", "the call was cancelled");
    this.writable = method.methodKind === "bidi_streaming";
    this.hasDeadline = timeoutMs !== undefined;
    const timeout_ms = timeoutMs && Math.ceil(timeoutMs);
    const message = messageToJson(method.input, request);
    this.id = connection.start({ method: pathOf(method), timeout_ms, traceparent, message }, this);
    this.cleanups.push(onAbort(signal, () => this.cancel(new RpcError("CANCELLED", "the call was cancelled"))));
    if (timeout_ms !== undefined) {
      const expire = () => this.cancel(new RpcError("DEADLINE_EXCEEDED", `no reply within ${timeout_ms} ms`));
      this.cleanups.push(after(timeout_ms, expire));
    }
  }

  send(request: Uint8Array): void {
    if (!this.writable) return;
    try {
      this.connection.send({ id: this.id, message: messageToJson(this.method.input, request) });
    } catch (error) {
      if (!(error instanceof NotSentError)) throw error;
      this.cancel(new RpcError(error.code, error.message));
    }
  }

  end(): void {
    if (this.writable) this.connection.send({ id: this.id, end: true });
    this.writable = false;
  }

  async receive(): Promise<Uint8Array | undefined> {
    while (this.responses.length === 0 && !this.outcome) await new Promise<void>((resolve) => (this.wake = resolve));
    const response = this.responses.shift();
    if (!this.outcome) {
      const taken = ++this.taken;
      if (this.responses.length === 0 || taken % MAX_UNREPORTED === 0) this.connection.send({ id: this.id, taken });
    } else if (!response && this.outcome.error) {
      throw this.outcome.error;
    }
    return response;
  }

  progressAt(): number {
    return this.connection.heardAt;
  }

  onFrame({ message, status }: NodeFrame): void {
    if (message !== undefined) this.responses.push(messageFromJson(this.method.output, message));
    if (status) this.finish(errorOf(status));
    this.wake?.();
  }

  onBreak(error: RpcError): void {
    this.finish(error);
  }

  private cancel(error: RpcError): void {
    this.connection.send({ id: this.id, cancel: true });
    this.responses.length = 0;
    this.finish(error);
  }

  private finish(error: RpcError | undefined): void {
    this.outcome = { error };
    this.writable = false;
    this.connection.forget(this.id);
    for (const cleanup of this.cleanups) cleanup();
    this.wake?.();
  }
}
