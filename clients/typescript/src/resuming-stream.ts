import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";

import { withChain } from "./call-chain.js";
import type { Caller, CallOptions } from "./caller.js";
import { hasCode } from "./errors.js";
import { Link } from "./link.js";
import { classify } from "./retry-rules.js";
import { after, backoffMs, sleep } from "./time.js";
import { RpcError, type RpcOptions, type Transport } from "./transport.js";
import type { Method } from "./wire.js";

export interface StreamSpec<I extends DescMessage, O extends DescMessage> {
  method: Method<I, O>;
  /** Gives the first request, again for each reconnection. */
  request(): MessageInitShape<I>;
  /** Whether this response says that the stream is established. Earlier ones are heartbeats. */
  isOpen(response: MessageShape<O>): boolean;
  /** A node that sends nothing for this long counts as failed. */
  silenceMs?: number;
  /** With this name, the log tells of each lost and regained connection. */
  logAs?: string;
}

export interface Received<I extends DescMessage, O extends DescMessage> {
  response: MessageShape<O>;
  /** Replies must go to the stream that the response came from. */
  link: Link<I, O>;
}

type Opened<I extends DescMessage, O extends DescMessage> = Received<I, O> & { transport: Transport };

/** A subscription, worker or host that runs in the background. */
export interface Service {
  /** Resolves after `close`, and rejects if an error ends the service, such as a revoked token. */
  readonly closed: Promise<void>;
  /** Stops taking work, and waits up to `timeoutMs` for running handlers. */
  close(options?: { timeoutMs?: number }): Promise<void>;
}

const SILENCE_MS = 10_000;

/** A stream that moves to another node when its own fails. */
export class ResumingStream<I extends DescMessage, O extends DescMessage> {
  private draining = false;

  private constructor(
    private readonly caller: Caller,
    private readonly spec: StreamSpec<I, O>,
    private readonly scope: AbortController,
    private opened: Opened<I, O>,
  ) {}

  static async open<I extends DescMessage, O extends DescMessage>(
    caller: Caller,
    spec: StreamSpec<I, O>,
    options: CallOptions,
  ): Promise<ResumingStream<I, O>> {
    const timeoutMs = caller.timeoutOf(options);
    const scope = caller.scope(options.signal);
    try {
      const rpcOptions = { signal: scope.signal, traceparent: caller.traceparentOf(options) };
      return new ResumingStream(caller, spec, scope, await establish(caller, spec, timeoutMs, rpcOptions));
    } catch (error) {
      scope.abort();
      throw error;
    }
  }

  /** The response that opened the current connection. */
  get opening(): MessageShape<O> {
    return this.opened.response;
  }

  /** The current connection has credentials that have been replaced. */
  get outdated(): boolean {
    return this.opened.link.outdated;
  }

  /** The node has ended the current connection with OK. */
  get completed(): boolean {
    return this.opened.link.completed;
  }

  /** Yields all responses, including the one that opens each connection. Iterate it once. */
  async *responses(): AsyncGenerator<Received<I, O>, void> {
    const { signal } = this.scope;
    const { logAs } = this.spec;
    const { log } = this.caller.settings;
    try {
      for (let breaks = 0; ; breaks++) {
        const since = performance.now();
        const cause = yield* this.untilBreak();
        if (this.draining && logAs && !signal.aborted && !this.completed) {
          log(`${logAs} lost a stream before it was drained: ${cause}`);
        }
        if (this.draining || signal.aborted) return;
        if (logAs) log(`${logAs} lost its connection, and is reconnecting: ${cause}`);
        if (performance.now() - since > SILENCE_MS) breaks = 0;
        await sleep(backoffMs(breaks), signal);
        this.opened = await establish(this.caller, this.spec, Infinity, { signal });
        if (logAs) log(`${logAs} is connected again`);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.abort();
    }
  }

  /**
   * Handles responses in the background, one at a time. `drain` must make the node end the stream. After the end,
   * `finish` waits for any work that `handle` has left running.
   */
  serve(
    handle: (received: Received<I, O>) => Promise<void> | void,
    drain: (link: Link<I, O>) => void,
    finish?: () => unknown,
  ): Service {
    const loop = async () => {
      for await (const received of this.responses()) await handle(received);
    };
    // A handler that never returns must not keep `closed` from settling.
    let giveUp: () => void;
    const closed = new Promise<void>((resolve, reject) => {
      // A service that a turn starts is no part of that turn.
      withChain(undefined, loop).finally(finish).then(resolve, reject);
      giveUp = resolve;
    });
    const settled = closed.catch(this.caller.settings.onError);
    return {
      closed,
      close: async (options = {}) => {
        const cancelTimer = after(this.caller.timeoutOf(options), () => {
          this.abort();
          giveUp();
        });
        if (this.opened.link.signal.aborted) this.abort();
        else if (!this.draining) drain(this.opened.link);
        this.draining = true;
        await settled;
        cancelTimer();
      },
    };
  }

  abort(): void {
    this.scope.abort();
  }

  /** Returns the cause of the break. */
  private async *untilBreak(): AsyncGenerator<Received<I, O>, string> {
    const { link, transport } = this.opened;
    try {
      for (let { response } = this.opened; !this.scope.signal.aborted;) {
        yield { response, link };
        response = await link.receive(this.spec.silenceMs ?? SILENCE_MS, { sinceProgress: true });
      }
      return "it was closed";
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      const failure = classify(error);
      if (!failure.transient && error.code !== "RESOURCE_EXHAUSTED") throw failure.error;
      // A node that is cut off from the cluster may well accept the stream again.
      const closing = this.draining || this.scope.signal.aborted;
      if (!closing && hasCode(error, "UNAVAILABLE", "DEADLINE_EXCEEDED")) this.caller.failover.leave(transport);
      return error.message;
    }
  }
}

function establish<I extends DescMessage, O extends DescMessage>(
  caller: Caller,
  spec: StreamSpec<I, O>,
  timeoutMs: number,
  options: RpcOptions,
): Promise<Opened<I, O>> {
  // The first response may be large.
  return caller.failover.run({ kind: "read", watched: true }, timeoutMs, options.signal, async (attempt) => {
    const deadline = performance.now() + attempt.timeoutMs;
    const link = new Link(attempt.transport, spec.method, spec.request(), options);
    for (;;) {
      const response = await link.during(attempt.signal, link.receive(deadline - performance.now()));
      if (spec.isOpen(response)) return { response, link, transport: attempt.transport };
    }
  });
}
