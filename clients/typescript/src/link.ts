import { type DescMessage, fromBinary, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";

import { after, onAbort, sleep } from "./time.js";
import { RpcError, type RpcOptions, type Transport, type TransportStream } from "./transport.js";
import { encode, type Method } from "./wire.js";

const HEARTBEAT_MS = 2000;

/** One stream to one node, with heartbeats if it is bidirectional. */
export class Link<I extends DescMessage, O extends DescMessage> {
  private readonly controller = new AbortController();
  private readonly stream: TransportStream;
  /** Aborted when the stream has ended. */
  readonly signal: AbortSignal = this.controller.signal;
  /** The node has ended the stream with OK. */
  completed = false;

  constructor(
    transport: Transport,
    private readonly method: Method<I, O>,
    readonly firstRequest: MessageInitShape<I>,
    { signal: parent, traceparent }: RpcOptions,
  ) {
    const first = encode<I>(method.input, firstRequest);
    this.stream = transport.stream(method, first, { signal: this.signal, traceparent });
    onAbort(
      this.signal,
      onAbort(parent, () => this.abort()),
    );
    if (method.methodKind === "bidi_streaming") void this.sendHeartbeats();
    else this.stream.end();
  }

  /** It is open, with credentials that have been replaced. */
  get outdated(): boolean {
    return !this.signal.aborted && (this.stream.outdated?.() ?? false);
  }

  send(request: MessageInitShape<I>): void {
    if (!this.signal.aborted) this.stream.send(encode<I>(this.method.input, request));
  }

  sendEncoded(request: Uint8Array): void {
    if (!this.signal.aborted) this.stream.send(request);
  }

  end(): void {
    this.stream.end();
  }

  /** Any end of the stream is an RpcError. So is the timeout, which with `sinceProgress` restarts on progress. */
  async receive(timeoutMs: number, { sinceProgress = false } = {}): Promise<MessageShape<O>> {
    let silence: RpcError | undefined;
    const check = () => {
      const leftMs = (this.stream.progressAt?.() ?? -Infinity) + timeoutMs - performance.now();
      if (sinceProgress && leftMs > 0) {
        cancelTimer = after(leftMs, check);
      } else {
        silence = new RpcError("DEADLINE_EXCEEDED", `the node sent nothing for ${Math.round(timeoutMs)} ms`);
        this.abort();
      }
    };
    let cancelTimer = after(timeoutMs, check);
    try {
      const response = await this.stream.receive();
      this.completed = response === undefined;
      if (response === undefined) throw new RpcError("UNAVAILABLE", "the node ended the stream");
      return fromBinary<O>(this.method.output, response);
    } catch (error) {
      this.abort();
      throw silence ?? error;
    } finally {
      cancelTimer();
    }
  }

  /** Aborts the stream if `signal` is aborted before `work` has settled. */
  async during<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
    return work.finally(onAbort(signal, () => this.abort()));
  }

  abort(): void {
    this.controller.abort();
  }

  private async sendHeartbeats(): Promise<void> {
    for (;;) {
      await sleep(HEARTBEAT_MS, this.signal);
      if (this.signal.aborted) return;
      this.stream.send(new Uint8Array());
    }
  }
}
