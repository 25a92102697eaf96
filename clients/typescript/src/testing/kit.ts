import type { ActorType } from "../actor-type.js";
import { Caller } from "../caller.js";
import { type Client, type ClientOptions, settingsOf } from "../client.js";
import { TroupeError } from "../errors.js";
import { VirtualActorService } from "../gen/troupe/actor/v1/virtual_pb.js";
import { clientOver } from "../grpc.js";
import { fromJson } from "../json.js";
import type { Service } from "../resuming-stream.js";
import type { ActorApi, ActorName } from "../typed-calls.js";
import { uint64 } from "../values.js";
import type { Backend, SentMessage } from "./backend.js";

export interface KitOptions extends ClientOptions {
  /** How long `settle` waits in real time. The default is a minute. */
  settleTimeoutMs?: number;
}

export interface ReminderInfo {
  name: string;
  method: string;
  /** Its next tick, in milliseconds since 1970. */
  dueMs: number;
  everyMs?: number;
  cron?: string;
  zone?: string;
}

export interface DeadLetter {
  method: string;
  argument: unknown;
  /** The actor or the reminder that sent it. Both are empty for a client's message. */
  sender: string;
  reminder: string;
  /** The message of the last error. */
  error: string;
}

const rpc = VirtualActorService.method;
const SETTLE_MS = 60_000;
const CLOSE_MS = 5000;

/** A worker's actors under test, in this process or on a node. What looks at an actor calls `settle` first. */
export class TestKit {
  /** Calls the actors. In this process, any other call fails with UNIMPLEMENTED. */
  readonly client: Client;
  private readonly caller: Caller;
  private worker?: Service;
  private reported: string[] = [];

  private constructor(
    private readonly backend: Backend,
    private readonly options: KitOptions,
  ) {
    this.client = clientOver([backend.transport], options);
    this.caller = new Caller([backend.transport], settingsOf(options));
  }

  /** Use `startInProcess` or `startWithNode`. */
  static async start(backend: Backend, types: readonly ActorType[], options: KitOptions): Promise<TestKit> {
    const kit = new TestKit(backend, options);
    try {
      await kit.deploy(types);
      return kit;
    } catch (error) {
      await kit.close();
      throw error;
    }
  }

  /** The node's `host:port`, if there is one. */
  get endpoint(): string | undefined {
    return this.backend.endpoint;
  }

  /** The time that handlers see as `timeMs`. */
  get nowMs(): number {
    return this.backend.nowMs;
  }

  /**
   * Waits until no handler runs, and no message or reminder is due. A failed message may still wait for its retry. One
   * that waits for a method or an actor type that no worker has makes this fail with UNIMPLEMENTED, once.
   */
  async settle(): Promise<void> {
    const { settleTimeoutMs = SETTLE_MS } = this.options;
    const deadline = performance.now() + settleTimeoutMs;
    for (let busy; (busy = await this.backend.busyActors()).length > 0;) {
      if (performance.now() < deadline) continue;
      const names = busy.slice(0, 10).join(", ");
      throw new TroupeError("DEADLINE_EXCEEDED", `actors are still busy after ${settleTimeoutMs} ms: ${names}`);
    }
    const unhandled = this.backend.unhandled();
    const unreported = unhandled.filter((each) => !this.reported.includes(each));
    this.reported = unhandled;
    if (unreported.length > 0) throw new TroupeError("UNIMPLEMENTED", unreported.join("\n"));
  }

  /** Lets time pass, with the reminders, retries and passivations that fall due. With a node, that is real time. */
  async advance(ms: number): Promise<void> {
    const duration = Number(uint64("ms", ms));
    await this.settle();
    const untilMs = this.nowMs + duration;
    while (this.nowMs < untilMs) {
      await this.backend.step(untilMs);
      await this.settle();
    }
  }

  /** The state that a durable actor has stored, or undefined if there is none. */
  state<Api extends ActorApi>(actor: ActorName<Api>): Promise<Api["state"] | undefined>;
  state(actor: string): Promise<unknown>;
  async state(actor: string): Promise<unknown> {
    const { durable, state } = await this.describe(actor);
    if (!durable) throw new TroupeError("FAILED_PRECONDITION", `${actor} is not durable, so ask it for its state`);
    if (state?.json === "")
      throw new TroupeError("OUT_OF_RANGE", `the node does not show the state of ${actor}; ask it`);
    return state && fromJson(state.json, "state");
  }

  /** What the successful turns of this actor, or of all, have sent. */
  async sent(from?: string): Promise<SentMessage[]> {
    await this.settle();
    return this.backend.sent.filter((message) => from === undefined || message.from === from);
  }

  /** In the order in which they are due. */
  async reminders(actor: string): Promise<ReminderInfo[]> {
    const reminders = (await this.describe(actor)).reminders.map(
      ({ name, message, dueMs, intervalMs, cron, zone }) => ({
        name,
        method: message,
        dueMs: Number(dueMs),
        ...(intervalMs > 0n && { everyMs: Number(intervalMs) }),
        ...(cron !== "" && { cron, zone }),
      }),
    );
    return reminders.sort((a, b) => a.dueMs - b.dueMs);
  }

  /** The actor's messages that have failed and are no longer retried. */
  async deadLetters(actor: string): Promise<DeadLetter[]> {
    await this.settle();
    const letters: DeadLetter[] = [];
    for await (const { method, argument, sender, reminder, error } of this.client.actor(actor).deadLetters()) {
      letters.push({ method, argument, sender, reminder, error });
    }
    return letters;
  }

  /** Gives the actor its dead letters again, and returns their number. */
  async replay(actor: string): Promise<number> {
    await this.settle();
    const count = await this.client.actor(actor).replayDeadLetters();
    await this.settle();
    return count;
  }

  /** Drains the worker, and starts one with these types, if there are any. Durable state and messages stay. */
  async deploy(types: readonly ActorType[]): Promise<void> {
    await this.worker?.close({ timeoutMs: CLOSE_MS });
    this.worker = types.length > 0 ? await this.client.host(types) : undefined;
  }

  /** Drains the worker, and discards all data. */
  async close(): Promise<void> {
    await this.deploy([]);
    this.client.close();
    await this.backend.stop();
  }

  private async describe(actor: string) {
    await this.settle();
    return this.caller.call(rpc.describeActor, { actor }, {});
  }
}
