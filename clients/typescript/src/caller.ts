import type { DescMessage, DescMethod, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { fromBinary } from "@bufbuild/protobuf";

import { type CallChain, currentChain } from "./call-chain.js";
import { TroupeError } from "./errors.js";
import { type Attempt, Failover, type Outcome, type Policy, resultOf } from "./failover.js";
import { VirtualActorService } from "./gen/troupe/actor/v1/virtual_pb.js";
import { KvService } from "./gen/troupe/kv/v1/kv_pb.js";
import { DurableTopicService } from "./gen/troupe/messaging/v1/durable_topics_pb.js";
import { StatePoolService } from "./gen/troupe/messaging/v1/state_pools_pb.js";
import { type RequestId, RequestIds } from "./request-ids.js";
import { wasRefused } from "./retry-rules.js";
import { msUntil, onAbort, sleep } from "./time.js";
import type { Transport } from "./transport.js";
import { encode, type Method } from "./wire.js";

export interface CallOptions {
  /** The deadline of the call with all its retries. For a stream, that of opening it. */
  timeoutMs?: number;
  /** Cancels the call, or ends the stream. */
  signal?: AbortSignal;
  /** A W3C trace context: the parent of the spans that nodes record for the call. A malformed one is ignored. */
  traceparent?: string;
}

export interface Settings {
  timeoutMs: number;
  /** Identifies the process to the nodes. */
  name: string;
  /** Neither of these throws. */
  onError: (error: unknown) => void;
  log: (message: string, error?: unknown) => void;
}

/** A read or write of keys, with all its attempts. */
export interface KeyCall<T> {
  method: DescMethod;
  request: MessageInitShape<DescMessage>;
  policy: Policy;
  timeoutMs: number;
  /** It is also aborted when the call has ended. */
  signal: AbortSignal;
  /** Takes an attempt's response, like a `Check`. */
  decode: (response: Uint8Array, inDoubt: boolean) => T;
}

/**
 * Sees the response of each attempt. An RpcError from it fails the attempt. `inDoubt` says that another attempt has had
 * neither a response nor a refusal, so that it may have taken effect.
 */
export type Check<T> = (response: T, inDoubt: boolean) => void;

/** A faster way for key calls than unary calls to an endpoint. Only Node has one. */
export interface KeyRouter {
  carries(method: DescMethod, traceparent: string | undefined): boolean;
  run<T>(call: KeyCall<T>, failover: Failover): Promise<Outcome<T>>;
  close(): void;
}

export const SPARE_INTERVAL_MS = 250;
const SPARE_LIFETIME_MS = 3000;
const MAX_SCOPES = 16_384;
const WATCHED_SERVICES = new Set(
  [KvService, DurableTopicService, StatePoolService, VirtualActorService].map(({ typeName }) => typeName),
);
const TRACEPARENT = /^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}(-[!-~]{0,200})?$/;

/** Makes the calls of one client, and cancels them when it is closed. */
export class Caller {
  readonly ids: RequestIds;
  readonly failover: Failover;
  private readonly scopes: Set<AbortController>;
  private readonly lifetime: { closed: boolean; spare?: Caller };

  constructor(
    readonly transports: readonly Transport[],
    readonly settings: Settings,
    private readonly router?: KeyRouter,
    private readonly defaultTraceparent?: string,
    private readonly chain?: CallChain,
    parent?: Caller,
  ) {
    this.ids = parent?.ids ?? new RequestIds();
    this.failover = parent?.failover ?? new Failover(transports);
    this.scopes = parent?.scopes ?? new Set();
    this.lifetime = parent?.lifetime ?? { closed: false };
  }

  /** Gives a caller that shares everything with this one but the default trace context, and the turn it serves. */
  withTrace(traceparent: string | undefined, chain = this.chain): Caller {
    return new Caller(this.transports, this.settings, this.router, traceparent, chain, this);
  }

  /**
   * With one endpoint, gives a caller on a short-lived connection, which a balancer may lead to another node. Its users
   * within an interval share it.
   */
  spare(): Caller | undefined {
    const { lifetime, transports } = this;
    if (lifetime.spare || transports.length > 1 || !transports[0]?.spare) return lifetime.spare;
    const scope = this.scope();
    const spare = (lifetime.spare = new Caller([transports[0].spare()], this.settings));
    void sleep(SPARE_INTERVAL_MS, scope.signal).then(() => delete lifetime.spare);
    void sleep(SPARE_LIFETIME_MS, scope.signal).then(() => scope.abort());
    onAbort(scope.signal, () => spare.close());
    return spare;
  }

  /** The chain of an ask which is made now. */
  get currentChain(): CallChain {
    return currentChain(this.chain);
  }

  traceparentOf({ traceparent = this.defaultTraceparent }: CallOptions): string | undefined {
    return traceparent !== undefined && TRACEPARENT.test(traceparent) ? traceparent : undefined;
  }

  timeoutOf({ timeoutMs = this.settings.timeoutMs }: CallOptions): number {
    if (!(timeoutMs > 0)) throw new TroupeError("INVALID_ARGUMENT", `timeoutMs must be positive, not ${timeoutMs}`);
    return timeoutMs;
  }

  /** For several calls with one deadline: gives a function that returns the options for the next one. */
  withinDeadline(options: CallOptions): () => CallOptions {
    const deadline = performance.now() + this.timeoutOf(options);
    return () => ({ ...options, timeoutMs: msUntil(deadline) });
  }

  /** Gives a controller that is aborted with `signal` or the client. Its user must abort it when it is done. */
  scope(signal?: AbortSignal): AbortController {
    if (this.lifetime.closed) throw new TroupeError("CANCELLED", "the client is closed; connect again");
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

  run<T>(
    policy: Policy,
    options: CallOptions,
    send: (attempt: Attempt) => Promise<T>,
    failover = this.failover,
  ): Promise<T> {
    return this.inScope(options, (timeoutMs, signal) => failover.run(policy, timeoutMs, signal, send));
  }

  async call<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: MessageInitShape<I>,
    options: CallOptions,
    policy: Policy = { kind: "read" },
  ): Promise<MessageShape<O>> {
    return resultOf(await this.tryCall(method, () => request, options, policy));
  }

  /** Makes a call that carries a request ID, and so takes effect once. */
  async write<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: (requestId: RequestId, retry: boolean) => MessageInitShape<I>,
    options: CallOptions,
    policy: Policy = { kind: "write" },
  ): Promise<MessageShape<O>> {
    const { signal, traceparent } = options;
    return resultOf(
      await this.ids.use(this.timeoutOf(options), (id, timeoutMs) =>
        this.tryCall(method, (retry) => request(id, retry), { signal, traceparent, timeoutMs }, policy),
      ),
    );
  }

  /** Like `call`, but returns the failure of its attempts. */
  tryCall<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: (retry: boolean) => MessageInitShape<I>,
    options: CallOptions,
    givenPolicy: Policy,
    check?: Check<MessageShape<O>>,
  ): Promise<Outcome<MessageShape<O>>> {
    const { router, failover } = this;
    const policy = policyOf(method, givenPolicy);
    const traceparent = this.traceparentOf(options);
    const checked = (response: MessageShape<O>, inDoubt: boolean) => {
      check?.(response, inDoubt);
      return response;
    };
    if (router?.carries(method, traceparent)) {
      const decode = (response: Uint8Array, inDoubt: boolean) =>
        checked(fromBinary<O>(method.output, response), inDoubt);
      return this.inScope(options, (timeoutMs, signal) =>
        router.run({ method, request: request(false), policy, timeoutMs, signal, decode }, failover),
      );
    }
    let inDoubt = false;
    const send = (attempt: Attempt) =>
      unary(attempt, method, request(attempt.retry), traceparent).then(
        (response) => checked(response, inDoubt),
        (error: unknown) => {
          inDoubt ||= !wasRefused(error);
          throw error;
        },
      );
    return this.inScope(options, (timeoutMs, signal) => failover.tryAll(policy, timeoutMs, signal, send));
  }

  close(): void {
    this.lifetime.closed = true;
    const reason = new TroupeError("CANCELLED", "the client was closed");
    for (const scope of this.scopes) scope.abort(reason);
    this.router?.close();
    for (const transport of this.transports) transport.close();
  }

  private async inScope<T>(
    options: CallOptions,
    attempts: (timeoutMs: number, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const scope = this.scope(options.signal);
    try {
      return await attempts(this.timeoutOf(options), scope.signal);
    } finally {
      // Without a reason, this would build a DOMException for each call.
      scope.abort(null);
    }
  }
}

function policyOf(method: Method<DescMessage, DescMessage>, policy: Policy): Policy {
  return { ...policy, watched: WATCHED_SERVICES.has(method.parent.typeName) };
}

export async function unary<I extends DescMessage, O extends DescMessage>(
  { transport, timeoutMs, signal }: Attempt,
  method: Method<I, O>,
  request: MessageInitShape<I>,
  traceparent?: string,
): Promise<MessageShape<O>> {
  const response = await transport.unary(method, encode<I>(method.input, request), { timeoutMs, signal, traceparent });
  return fromBinary<O>(method.output, response);
}
