import type { ActorType } from "./actor-type.js";
import type { Caller, CallOptions } from "./caller.js";
import type { Client } from "./client.js";
import { declare } from "./declaration.js";
import { TroupeError } from "./errors.js";
import {
  type HostRequestSchema,
  type HostResponse,
  type HostResponseSchema,
  HostService,
  type Invocation,
} from "./gen/troupe/actor/v1/host_pb.js";
import { type Instance, type Result, Run } from "./invocation.js";
import type { Link } from "./link.js";
import type { Service } from "./resuming-stream.js";
import { onAbort } from "./time.js";
import type { Host } from "./turn.js";
import { inRange } from "./values.js";
import { serveWorker } from "./worker-service.js";

export interface HostOptions extends CallOptions {
  /** A name for the nodes' logs and errors. The default identifies the process. */
  client?: string;
  /** How many actors run a handler at once. Others wait, and no time limit runs for them. The default is 1,024. */
  concurrency?: number;
}

/** One stream to a node. Instances end with it. */
interface Session {
  link: Link<typeof HostRequestSchema, typeof HostResponseSchema>;
  acceptsPartialResults: boolean;
  instances: Map<bigint, Instance & { run?: Run }>;
  /** Its invocations that run or wait. */
  unfinished: number;
  /** What the node knows of the invocations of other streams. */
  leftover: number;
  draining: boolean;
}

const DEFAULT_CONCURRENCY = 1024;
const MAX_CONCURRENCY = 16_384;

/** Runs invocations. A handler counts against the concurrency until it returns, even if it was abandoned. */
class Dispatcher {
  private running = 0;
  // A node of release 0.3 ignores the concurrency, and sends up to 16,384 invocations.
  private readonly waiting = new Map<Run, () => void>();
  private readonly sessions = new Map<Session["link"], Session>();

  constructor(
    private readonly types: readonly ActorType[],
    private readonly concurrency: number,
    private readonly host: Host,
    private readonly onError: (error: unknown) => void,
  ) {}

  /** The invocations that run or wait, of all streams, including those that have ended. */
  get unfinished(): number {
    return this.running + this.waiting.size;
  }

  receive(link: Session["link"], { opened, acceptsPartialResults, passivated, invocations }: HostResponse): void {
    if (opened) this.open(link, acceptsPartialResults);
    const session = this.sessions.get(link);
    if (!session) return;
    for (const number of passivated) this.passivate(session, number);
    for (const invocation of invocations) this.invoke(session, invocation);
    this.reportLeftover();
  }

  drain(link: Session["link"]): void {
    const session = this.sessions.get(link);
    if (session) session.draining = true;
    link.send({ drain: true });
  }

  private open(link: Session["link"], acceptsPartialResults: boolean): void {
    const instances: Session["instances"] = new Map();
    const { leftover = 0 } = link.firstRequest;
    this.sessions.set(link, { link, acceptsPartialResults, instances, unfinished: 0, leftover, draining: false });
    onAbort(link.signal, () => {
      this.sessions.delete(link);
      const reason = new TroupeError("CANCELLED", "the actor was abandoned, because the host's stream has ended");
      for (const { run, controller } of instances.values()) {
        if (run) this.waiting.delete(run);
        run?.abandon(reason);
        controller.abort(reason);
      }
      instances.clear();
      this.reportLeftover();
    });
  }

  private passivate({ instances }: Session, number: bigint): void {
    const { run, controller } = instances.get(number) ?? {};
    instances.delete(number);
    const cause = run ? "abandoned the turn, such as after its time limit" : "passivated the actor";
    const reason = new TroupeError("CANCELLED", `the node ${cause}`);
    run?.abandon(reason);
    controller?.abort(reason);
    // This sends the result that the node waits for, without running a handler.
    if (run) this.waiting.get(run)?.();
  }

  private invoke(session: Session, invocation: Invocation): void {
    const { link, instances } = session;
    const type = this.types.find(({ name }) => invocation.actor.startsWith(`${name}:`));
    if (!type) throw new TroupeError("INTERNAL", `the node sent a turn of ${invocation.actor}, which is not hosted`);
    // A node that gave up on an invocation may reuse the number, but a handler still has that object.
    if (instances.get(invocation.instance)?.run) this.passivate(session, invocation.instance);
    const instance = instances.get(invocation.instance) ?? { controller: new AbortController() };
    instances.set(invocation.instance, instance);

    const run = (instance.run = new Run(type, instance, invocation, this.host));
    session.unfinished++;
    const send = (result: Result) => link.send({ results: [result] });
    const start = () => {
      this.waiting.delete(run);
      this.running++;
      run
        .run(session.acceptsPartialResults ? send : undefined)
        .finally(() => {
          instance.run = undefined;
          this.finish(session);
        })
        .then(send)
        .catch(this.onError);
    };
    // An actor that waits for this one may hold the very place that it would wait for.
    if (this.running < this.concurrency || invocation.turns.some(({ callers }) => callers.length > 0)) start();
    else this.waiting.set(run, start);
  }

  private finish(session: Session): void {
    this.running--;
    session.unfinished--;
    this.reportLeftover();
    if (this.running < this.concurrency) this.waiting.values().next().value?.();
  }

  private reportLeftover(): void {
    for (const session of this.sessions.values()) {
      const leftover = this.unfinished - session.unfinished;
      if (session.draining || leftover === session.leftover) continue;
      session.leftover = leftover;
      session.link.send({ leftover });
    }
  }
}

export async function host(
  caller: Caller,
  clientOf: (caller: Caller) => Client,
  types: readonly ActorType[],
  options: HostOptions,
): Promise<Service> {
  const concurrency = inRange("concurrency", options.concurrency, 1, MAX_CONCURRENCY) ?? DEFAULT_CONCURRENCY;
  const open = { types: types.map(declare), client: options.client ?? caller.settings.name, concurrency };
  const { log, onError } = caller.settings;
  const clientFor: Host["clientFor"] = (traceparent, chain) => clientOf(caller.withTrace(traceparent, chain));
  const dispatcher = new Dispatcher(types, concurrency, { clientFor, log }, onError);
  const spec = {
    method: HostService.method.host,
    request: () => ({ open, leftover: dispatcher.unfinished }),
    isOpen: (response: HostResponse) => response.opened,
    logAs: `the host of ${types.map(({ name }) => name).join(", ")}`,
  };
  return serveWorker(
    caller,
    spec,
    options,
    ({ response, link }) => dispatcher.receive(link, response),
    (link) => dispatcher.drain(link),
  );
}
