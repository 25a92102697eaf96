import { type DescMessage, fromBinary, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";

import { after, onAbort } from "./time.js";
import { RpcError, type Transport, type TransportStream } from "./transport.js";
import { encode, type Method, pathOf } from "./wire.js";

const HEARTBEAT_MS = 2000;

/** One stream to one node, with heartbeats if it is bidirectional. */
export class Link<I extends DescMessage, O extends DescMessage> {
  private readonly controller = new AbortController();
  private readonly stream: TransportStream;
  /** Aborted when the stream has ended. */
  readonly signal: AbortSignal = this.controller.signal;

  constructor(
    transport: Transport,
    private readonly method: Method<I, O>,
    request: MessageInitShape<I>,
    parent: AbortSignal,
  ) {
    const first = encode<I>(method.input, request);
    this.stream = transport.stream(pathOf(method), this.signal);
    onAbort(
      this.signal,
      onAbort(parent, () => this.abort()),
    );
    this.stream.send(first);
    if (method.methodKind === "bidi_streaming") {
      const heartbeat = setInterval(() => this.stream.send(new Uint8Array()), HEARTBEAT_MS);
      onAbort(this.signal, () => clearInterval(heartbeat));
    } else {
      this.stream.end();
    }
  }

  send(request: MessageInitShape<I>): void {
    if (!this.signal.aborted) this.stream.send(encode<I>(this.method.input, request));
  }

  end(): void {
    this.stream.end();
  }

  /** Any end of the stream, and silence for `timeoutMs`, is an RpcError. */
  async receive(timeoutMs: number): Promise<MessageShape<O>> {
    let silence: RpcError | undefined;
    const cancelTimer = after(timeoutMs, () => {
      silence = new RpcError("DEADLINE_EXCEEDED", `the node sent nothing for ${Math.round(timeoutMs)} ms`);
      this.abort();
    });
    try {
      const response = await this.stream.receive();
      if (response === undefined) throw new RpcError("UNAVAILABLE", "the node ended the stream");
      return fromBinary<O>(this.method.output, response);
    } catch (error) {
      this.abort();
      throw silence ?? error;
    } finally {
      cancelTimer();
    }
  }

  abort(): void {
    this.controller.abort();
  }
}
