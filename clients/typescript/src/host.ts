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
import { Instance } from "./instance.js";
import { Run } from "./invocation.js";
import type { Link } from "./link.js";
import { PassivationHooks } from "./passivation-hooks.js";
import { type Result, ResultBatch } from "./result-batch.js";
import type { Service } from "./resuming-stream.js";
import { after, onAbort } from "./time.js";
import type { Host } from "./turn.js";
import { inRange } from "./values.js";
import { serveWorker } from "./worker-service.js";

export interface HostOptions extends CallOptions {
  /** A name for the nodes' logs and errors. The default identifies the process. */
  client?: string;
  /** How many actors run a handler at once. Others wait, and no time limit runs for them. The default is 1,024. */
  concurrency?: number;
}

class Hosted extends Instance {
  run?: Run;

  constructor(
    readonly type: ActorType,
    readonly actor: string,
  ) {
    super();
  }
}

/** One stream to a node. Instances end with it. */
interface Session {
  link: Link<typeof HostRequestSchema, typeof HostResponseSchema>;
  results: ResultBatch;
  instances: Map<bigint, Hosted>;
  /** Its invocations that run or wait. */
  unfinished: Set<Run>;
  /** What the node knows of the invocations of other streams: their number, and the run of each message. */
  leftover: number;
  leftoverMessages: Map<string, Run | undefined>;
  draining: boolean;
}

const DEFAULT_CONCURRENCY = 1024;
const MAX_CONCURRENCY = 16_384;
const QUEUE_CHECK_INTERVAL_MS = 250;

/** Runs invocations. A handler counts against the concurrency until it returns, even if it was abandoned. */
class Dispatcher {
  private readonly running = new Set<Run>();
  // A node keeps to the concurrency, but two streams may send an invocation for the same place.
  private readonly waiting = new Map<Run, () => void>();
  private checking = false;
  private readonly sessions = new Map<Session["link"], Session>();

  constructor(
    private readonly types: readonly ActorType[],
    private readonly concurrency: number,
    private readonly host: Host,
    private readonly hooks: PassivationHooks,
    private readonly onError: (error: unknown) => void,
  ) {}

  /** The invocations that run or wait, of all streams, including those that have ended. */
  get unfinished(): number {
    return this.running.size + this.waiting.size;
  }

  /** The same invocations, by the IDs of their messages. */
  runsByMessage(): Map<string, Run> {
    const named = [...this.running, ...this.waiting.keys()].filter(({ messageId }) => messageId !== "");
    return new Map(named.slice(0, MAX_CONCURRENCY).map((run) => [run.messageId, run]));
  }

  receive(link: Session["link"], response: HostResponse): void {
    const { opened, passivated, invocations } = response;
    if (opened) this.open(link);
    const session = this.sessions.get(link);
    if (!session) return;
    for (const number of passivated) this.passivate(session, number);
    for (const invocation of invocations) this.invoke(session, invocation);
    this.reportLeftover();
    this.nameLeftover(opened ? undefined : session);
  }

  drain(link: Session["link"]): void {
    const session = this.sessions.get(link);
    if (session) session.draining = true;
    link.send({ drain: true });
  }

  private open(link: Session["link"]): void {
    const instances: Session["instances"] = new Map();
    const { leftover = 0, leftoverMessages = [] } = link.firstRequest;
    // Some may have ended while the stream was being opened.
    const runs = this.runsByMessage();
    const known = { leftover, leftoverMessages: new Map(leftoverMessages.map((id) => [id, runs.get(id)])) };
    const results = new ResultBatch((request) => link.sendEncoded(request));
    this.sessions.set(link, { link, results, instances, unfinished: new Set(), ...known, draining: false });
    onAbort(link.signal, () => {
      this.sessions.delete(link);
      for (const instance of instances.values()) {
        if (instance.run && this.waiting.delete(instance.run)) instance.run = undefined;
        this.end(instance, "the actor was abandoned, because the host's stream has ended");
      }
      instances.clear();
      this.reportLeftover();
      this.nameLeftover();
    });
  }

  private passivate({ instances }: Session, number: bigint): void {
    const instance = instances.get(number);
    if (!instance) return;
    instances.delete(number);
    const { run } = instance;
    const cause = run ? "abandoned the turn, such as after its time limit" : "passivated the actor";
    this.end(instance, `the node ${cause}`);
    // This sends the result that the node waits for, without running a handler.
    if (run) this.waiting.get(run)?.();
  }

  private end(instance: Hosted, cause: string): void {
    instance.run?.abandon(new TroupeError("CANCELLED", cause));
    instance.end(cause);
    if (!instance.run) this.hooks.start(instance.type, instance.actor, instance);
  }

  private invoke(session: Session, invocation: Invocation): void {
    const { results, instances } = session;
    const { actor } = invocation;
    const type = this.types.find(({ name }) => actor.startsWith(`${name}:`));
    if (!type) throw new TroupeError("INTERNAL", `the node sent a turn of ${actor}, which is not hosted`);
    // A node that gave up on an invocation may reuse the number, but a handler still has that object.
    if (instances.get(invocation.instance)?.run) this.passivate(session, invocation.instance);
    const instance = instances.get(invocation.instance) ?? new Hosted(type, actor);
    instances.set(invocation.instance, instance);

    const run = (instance.run = new Run(type, instance, invocation, this.host));
    session.unfinished.add(run);
    const send = (result: Result) => results.add(result);
    const start = () => {
      this.waiting.delete(run);
      this.running.add(run);
      run
        .run(send)
        .finally(() => {
          instance.run = undefined;
          if (instance.hasEnded) this.hooks.start(type, actor, instance);
          this.finish(session, run);
        })
        .then(send)
        .catch(this.onError);
    };
    // An actor that waits for this one may hold the very place that it would wait for.
    if (this.running.size < this.concurrency || invocation.turns.some(({ callers }) => callers.length > 0)) start();
    else this.waiting.set(run, start);
    this.checkLater();
  }

  private finish(session: Session, run: Run): void {
    this.running.delete(run);
    session.unfinished.delete(run);
    this.reportLeftover();
    if (this.running.size < this.concurrency) this.startNext();
  }

  private startNext(): void {
    this.waiting.values().next().value?.();
  }

  /** If all handlers wait in asks, they may wait for a turn that is queued here, where the node cannot lend a place. */
  private checkLater(): void {
    if (this.waiting.size === 0 || this.checking) return;
    this.checking = true;
    after(QUEUE_CHECK_INTERVAL_MS, () => {
      this.checking = false;
      if ([...this.running].every(({ asking }) => asking)) this.startNext();
      this.checkLater();
    });
  }

  private reportLeftover(): void {
    for (const session of this.sessions.values()) {
      const leftover = this.unfinished - session.unfinished.size;
      const endedMessages = this.takeEnded(session.leftoverMessages);
      if (endedMessages.length === 0 && (session.draining || leftover === session.leftover)) continue;
      session.leftover = leftover;
      session.link.send({ leftover, endedMessages });
    }
  }

  /** While streams overlap, one may start messages of which the other's node has not been told. */
  private nameLeftover(besides?: Session): void {
    for (const session of this.sessions.values()) {
      if (session === besides || session.draining) continue;
      const known = session.leftoverMessages;
      const news = [...this.runsByMessage()].filter(([id, run]) => !session.unfinished.has(run) && !known.has(id));
      for (const [id, run] of news) known.set(id, run);
      if (news.length > 0) session.link.send({ leftoverMessages: news.map(([id]) => id) });
    }
  }

  private takeEnded(messages: Session["leftoverMessages"]): string[] {
    const ended = [];
    for (const [id, run] of messages) {
      if (run && (this.running.has(run) || this.waiting.has(run))) continue;
      messages.delete(id);
      ended.push(id);
    }
    return ended;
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
  const hooks = new PassivationHooks({ clientFor, log });
  const awaitPassivation = (actor: string) => hooks.awaitFor(actor);
  const dispatcher = new Dispatcher(types, concurrency, { caller, clientFor, log, awaitPassivation }, hooks, onError);
  const spec = {
    method: HostService.method.host,
    request: () => ({
      open,
      leftover: dispatcher.unfinished,
      leftoverMessages: [...dispatcher.runsByMessage().keys()],
    }),
    isOpen: (response: HostResponse) => response.opened,
    logAs: `the host of ${types.map(({ name }) => name).join(", ")}`,
  };
  const service = await serveWorker(
    caller,
    spec,
    options,
    ({ response, link }) => dispatcher.receive(link, response),
    (link) => dispatcher.drain(link),
  );
  const closed = service.closed.finally(() => hooks.finished());
  // The stream has told `onError`.
  const settled = closed.catch(() => undefined);
  return {
    closed,
    async close(options = {}) {
      const cancelTimer = after(caller.timeoutOf(options), () => hooks.stopWaiting());
      await service.close(options);
      await settled;
      cancelTimer();
    },
  };
}
