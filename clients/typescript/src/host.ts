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
import { ResumingStream, type Service } from "./resuming-stream.js";
import { onAbort } from "./time.js";
import type { Host } from "./turn.js";
import { inRange } from "./values.js";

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
}

const DEFAULT_CONCURRENCY = 1024;
const MAX_CONCURRENCY = 16_384;

/** Runs a node's invocations. A handler counts against the concurrency until it returns, even if it was abandoned. */
class Dispatcher {
  /** The running handlers of streams that have ended. */
  leftover = 0;
  private running = 0;
  // A node of release 0.3 ignores the concurrency, and sends up to 16,384 invocations.
  private readonly waiting = new Map<Run, () => void>();
  private session?: Session;

  constructor(
    private readonly types: readonly ActorType[],
    private readonly concurrency: number,
    private readonly host: Host,
    private readonly onError: (error: unknown) => void,
  ) {}

  open(link: Session["link"], acceptsPartialResults: boolean): void {
    const session: Session = (this.session = { link, acceptsPartialResults, instances: new Map() });
    onAbort(link.signal, () => {
      this.leftover = this.running;
      this.waiting.clear();
      const reason = new TroupeError("CANCELLED", "the actor was abandoned, because the host's stream has ended");
      for (const { run, controller } of session.instances.values()) {
        run?.abandon(reason);
        controller.abort(reason);
      }
      session.instances.clear();
    });
  }

  receive({ passivated, invocations }: HostResponse): void {
    const { session } = this;
    if (!session || session.link.signal.aborted) return;
    for (const number of passivated) this.passivate(session, number);
    for (const invocation of invocations) this.invoke(session, invocation);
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

  private finish({ link }: Session): void {
    this.running--;
    if (link.signal.aborted) {
      this.leftover--;
      this.session?.link.send({ leftover: this.leftover });
    }
    if (this.running < this.concurrency) this.waiting.values().next().value?.();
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
  let declaredLeftover = 0;
  const spec = {
    method: HostService.method.host,
    request: () => ({ open, leftover: (declaredLeftover = dispatcher.leftover) }),
    isOpen: (response: HostResponse) => response.opened,
    logAs: `the host of ${types.map(({ name }) => name).join(", ")}`,
  };
  const stream = await ResumingStream.open(caller, spec, options);
  return stream.serve(
    ({ response, link }) => {
      if (response.opened) {
        dispatcher.open(link, response.acceptsPartialResults);
        if (dispatcher.leftover !== declaredLeftover) link.send({ leftover: dispatcher.leftover });
      }
      dispatcher.receive(response);
    },
    (link) => link.send({ drain: true }),
  );
}
