import { ActorRef, type TypedActorRef } from "./actor-ref.js";
import type { ActorType } from "./actor-type.js";
import { Appender } from "./appender.js";
import { Caller, type CallOptions, type KeyRouter, type Settings } from "./caller.js";
import { type DeadLetterInfo, listDeadLetters, replayDeadLetters, type Replayed } from "./dead-letters.js";
import { DurableTopic } from "./durable-topic.js";
import { guarded, messageOf, TroupeError } from "./errors.js";
import { VirtualActorService } from "./gen/troupe/actor/v1/virtual_pb.js";
import { host, type HostOptions } from "./host.js";
import { Kv } from "./kv.js";
import { Lease } from "./lease.js";
import { acquireLock, type Lock, type LockOptions } from "./lock.js";
import { type LockHolder, observe } from "./observe.js";
import { Publisher } from "./publisher.js";
import { PubSub } from "./pubsub.js";
import type { Service } from "./resuming-stream.js";
import { StatePool } from "./state-pool.js";
import type { Transport } from "./transport.js";
import { type ActorApi, type ActorName, type ApiOf, joinName, nameOfType } from "./typed-calls.js";
import type { NameOf, TypedActorType } from "./typed-calls.js";
import { type Bytes, checkText, randomId } from "./values.js";
import { pages } from "./wire.js";
import { WorkerPool } from "./worker-pool.js";
import { listRuns, type ListRunsOptions, type RunSummary, WorkflowRun } from "./workflow-run.js";
import type { Workflow } from "./workflow.js";

export interface ClientOptions {
  /** The deadline of calls that set none. The default is 10 s. */
  timeoutMs?: number;
  /** Gets the errors that have no caller, such as one that ends a subscription. The default is console.error. */
  onError?: (error: unknown) => void;
  /** Gets notices, such as of a failed handler or a worker's lost connection. By default they go to console.error. */
  log?: (message: string, error?: unknown) => void;
}

const DEFAULT_TIMEOUT_MS = 10_000;
const ACTORS_PER_PAGE = 1000;

function logToConsole(message: string, ...error: unknown[]): void {
  console.error("troupe: %s", message, ...error);
}

export function settingsOf(options: ClientOptions, name = `browser ${randomId().slice(0, 8)}`): Settings {
  const { timeoutMs = DEFAULT_TIMEOUT_MS, onError = console.error, log = logToConsole } = options;
  const report = (error: unknown) => logToConsole(`onError or log failed: ${messageOf(error)}`);
  return { timeoutMs, name, onError: guarded(onError, report), log: guarded(log, report) };
}

/** Takes one transport for each node, in the order in which to try them. */
export function newClient(
  transports: readonly Transport[],
  options: ClientOptions = {},
  name?: string,
  router?: KeyRouter,
): Client {
  if (transports.length === 0) throw new TroupeError("INVALID_ARGUMENT", "give at least one endpoint");
  const caller = new Caller(transports, settingsOf(options, name), router);
  return new Client(caller, new Publisher(caller), new Appender(caller));
}

/** A client of one cluster. Make it with `connect`, and share it. */
export class Client {
  readonly kv: Kv;
  readonly pubsub: PubSub;

  constructor(
    private readonly caller: Caller,
    private readonly publisher: Publisher,
    private readonly appender: Appender,
  ) {
    this.kv = new Kv(caller);
    this.pubsub = new PubSub(caller, publisher, this);
  }

  /** Gives a view of this client whose calls have this W3C trace context by default. Closing either closes both. */
  withTrace(traceparent: string | undefined): Client {
    return new Client(this.caller.withTrace(traceparent), this.publisher, this.appender);
  }

  /** Grants a lease of 1 s to 30 days, and keeps it alive. */
  grantLease(ttlMs: number, options: CallOptions = {}): Promise<Lease> {
    return Lease.grant(this.caller, ttlMs, options);
  }

  /** Waits for the lock until the timeout, which may be Infinity. */
  async lock(name: Bytes, options: LockOptions = {}): Promise<Lock> {
    const lock = await acquireLock(this.caller, name, true, options);
    if (lock) return lock;
    throw new TroupeError("DEADLINE_EXCEEDED", "another client still holds the lock; raise timeoutMs to wait longer");
  }

  /** Gives undefined if the lock is held. */
  tryLock(name: Bytes, options: LockOptions = {}): Promise<Lock | undefined> {
    return acquireLock(this.caller, name, false, options);
  }

  /**
   * Yields the holder of a lock, or undefined while it is free, and again whenever that has changed. A slow reader
   * skips to the latest. The timeout applies to the first value. Then it outlasts outages, and ends with `signal`.
   */
  observe(name: Bytes, options: CallOptions = {}): AsyncGenerator<LockHolder | undefined, void> {
    return observe(this.caller, name, options);
  }

  /** Calls are checked against the type: `actor(stock, "tea")`. */
  actor<Api extends ActorApi>(type: TypedActorType<Api>, id: string): TypedActorRef<Api>;
  actor<Api extends ActorApi>(name: ActorName<Api>): TypedActorRef<Api>;
  /** `name` is that of an exposed actor, or the type and ID of a virtual one, such as "counter:42". */
  actor(name: string): ActorRef;
  /** Calls are checked without the definition's code: `actor<typeof stock>("stock:tea")`. */
  actor<Type extends ActorType>(name: NameOf<ApiOf<Type>>): TypedActorRef<ApiOf<Type>>;
  // `ReturnType`, and a function that is passed on, see only the last signature.
  // eslint-disable-next-line @typescript-eslint/unified-signatures
  actor(name: string): ActorRef;
  actor(type: ActorType | string, id?: string): unknown {
    return new ActorRef(this.caller, joinName(type, id));
  }

  /** Another name for the typed forms of `actor`. */
  managedActor<Api extends ActorApi>(type: TypedActorType<Api>, id: string): TypedActorRef<Api>;
  managedActor<Api extends ActorApi>(name: ActorName<Api>): TypedActorRef<Api>;
  managedActor<Type extends ActorType>(name: NameOf<ApiOf<Type>>): TypedActorRef<ApiOf<Type>>;
  managedActor(type: ActorType | string, id?: string): unknown {
    return new ActorRef(this.caller, joinName(type, id));
  }

  /** Yields the names of a durable type's actors that have stored data, unsorted. The timeout applies to each page. */
  listActors<Api extends ActorApi>(
    type: TypedActorType<Api>,
    options?: CallOptions,
  ): AsyncGenerator<ActorName<Api>, void>;
  listActors(type: string, options?: CallOptions): AsyncGenerator<string, void>;
  async *listActors(type: ActorType | string, options: CallOptions = {}): AsyncGenerator<string, void> {
    const request = { type: nameOfType(type), pageSize: ACTORS_PER_PAGE };
    const read = (pageToken: string) =>
      this.caller.call(VirtualActorService.method.listVirtualActors, { ...request, pageToken }, options);
    for await (const { actors } of pages(read)) yield* actors;
  }

  /** Yields the dead letters of all actors of a type. The timeout applies to each page. */
  async *deadLetters(type: ActorType | string, options: CallOptions = {}): AsyncGenerator<DeadLetterInfo, void> {
    yield* listDeadLetters(this.caller, { type: nameOfType(type) }, options);
  }

  /** Replays the dead letters of all actors of a type. If it fails halfway, it can be called again. */
  async replayDeadLetters(type: ActorType | string, options: CallOptions = {}): Promise<Replayed> {
    return replayDeadLetters(this.caller, { type: nameOfType(type) }, options);
  }

  /** Runs these actor types, workflows and steps in this process. Resolves once a node has accepted them. */
  host(types: readonly ActorType[], options: HostOptions = {}): Promise<Service> {
    return host(this.caller, (caller) => new Client(caller, this.publisher, this.appender), types, options);
  }

  /** A handle for the run of a workflow with this ID. It makes no call. */
  workflow<Input, Result>(workflow: Workflow<Input, Result>, id: string): WorkflowRun<Input, Result>;
  /** The workflow is given by its name, so the types are not checked. */
  // eslint-disable-next-line @typescript-eslint/unified-signatures
  workflow<Input = unknown, Result = unknown>(workflow: string, id: string): WorkflowRun<Input, Result>;
  workflow(workflow: ActorType | string, id: string): WorkflowRun {
    checkText("a run's ID", id);
    return new WorkflowRun(this.caller, `${nameOfType(workflow)}:${id}`);
  }

  /** Yields the runs of a workflow, unsorted. The timeout applies to each page. */
  async *listRuns(workflow: ActorType | string, options: ListRunsOptions = {}): AsyncGenerator<RunSummary, void> {
    yield* listRuns(this.caller, nameOfType(workflow), options);
  }

  /** A handle for the durable topic of this name. It makes no call. */
  topic(name: string): DurableTopic {
    return new DurableTopic(this.caller, this.appender, name);
  }

  /** A handle for the worker pool of this name. It makes no call. */
  workerPool(name: string): WorkerPool {
    return new WorkerPool(this.caller, this, name);
  }

  /** A handle for the state pool of this name. It makes no call. */
  statePool(name: string): StatePool {
    return new StatePool(this.caller, name);
  }

  /** Cancels all calls and streams at once. Leases and locks that are still held expire after their TTL. */
  close(): void {
    this.caller.close();
  }
}
