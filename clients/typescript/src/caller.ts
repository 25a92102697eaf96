import { type DescMessage, fromBinary, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";

import { TroupeError } from "./errors.js";
import { type Attempt, Failover, type Policy } from "./failover.js";
import { type RequestId, RequestIds } from "./request-ids.js";
import { onAbort } from "./time.js";
import type { Transport } from "./transport.js";
import { encode, type Method, pathOf } from "./wire.js";

export interface CallOptions {
  /** The deadline of the call with all its retries. For a stream, that of opening it. */
  timeoutMs?: number;
  /** Cancels the call, or ends the stream. */
  signal?: AbortSignal;
}

const MAX_SCOPES = 16_384;
// Nodes remember a request ID for this long.
const MAX_DEDUPLICATION_MS = 60_000;

/** Makes the calls of one client, and cancels them when it is closed. */
export class Caller {
  readonly ids = new RequestIds();
  readonly failover: Failover;
  private readonly scopes = new Set<AbortController>();
  private closed = false;

  constructor(
    readonly transports: readonly Transport[],
    private readonly defaultTimeoutMs: number,
    readonly onError: (error: unknown) => void,
  ) {
    this.failover = new Failover(transports);
  }

  timeoutOf({ timeoutMs = this.defaultTimeoutMs }: CallOptions): number {
    if (!(timeoutMs > 0)) throw new TroupeError("INVALID_ARGUMENT", `timeoutMs must be positive, not ${timeoutMs}`);
    return timeoutMs;
  }

  /** Gives a controller that is aborted with `signal` or the client. Its user must abort it when it is done. */
  scope(signal?: AbortSignal): AbortController {
    if (this.closed) throw new TroupeError("CANCELLED", "the client is closed; connect again");
    if (this.scopes.size >= MAX_SCOPES) {
      throw new TroupeError("RESOURCE_EXHAUSTED", `${MAX_SCOPES} calls are in progress; await some of them first`);
    }
    const scope = new AbortController();
    this.scopes.add(scope);
    const detach = onAbort(signal, () => scope.abort());
    onAbort(scope.signal, () => {
      detach();
      this.scopes.delete(scope);
    });
    return scope;
  }

  async run<T>(
    policy: Policy,
    options: CallOptions,
    send: (attempt: Attempt) => Promise<T>,
    failover = this.failover,
  ): Promise<T> {
    const scope = this.scope(options.signal);
    try {
      return await failover.run(policy, this.timeoutOf(options), scope.signal, send);
    } finally {
      // Without a reason, this would build a DOMException for each call.
      scope.abort(null);
    }
  }

  async call<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: MessageInitShape<I>,
    options: CallOptions,
    policy: Policy = { kind: "read" },
  ): Promise<MessageShape<O>> {
    return this.run(policy, options, (attempt) => unary(attempt, method, request));
  }

  /** Makes a call that carries a request ID, and so takes effect once. */
  async write<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: (requestId: RequestId, retry: boolean) => MessageInitShape<I>,
    options: CallOptions,
    policy: Policy = { kind: "write" },
  ): Promise<MessageShape<O>> {
    const capped = { signal: options.signal, timeoutMs: Math.min(this.timeoutOf(options), MAX_DEDUPLICATION_MS) };
    return this.ids.use((id) =>
      this.run(policy, capped, (attempt) => unary(attempt, method, request(id, attempt.retry))),
    );
  }

  close(): void {
    this.closed = true;
    for (const scope of this.scopes) scope.abort();
    for (const transport of this.transports) transport.close();
  }
}

export async function unary<I extends DescMessage, O extends DescMessage>(
  { transport, timeoutMs, signal }: Attempt,
  method: Method<I, O>,
  request: MessageInitShape<I>,
): Promise<MessageShape<O>> {
  const response = await transport.unary(pathOf(method), encode<I>(method.input, request), timeoutMs, signal);
  return fromBinary<O>(method.output, response);
}
