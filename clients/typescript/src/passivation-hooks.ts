import type { ActorType } from "./actor-type.js";
import { withChain } from "./call-chain.js";
import { TroupeError } from "./errors.js";
import type { Instance } from "./instance.js";
import { fromJson } from "./json.js";
import { waitFor } from "./time.js";
import { type Host, idOf } from "./turn.js";

const HOOK_MS = 5000;
const ACTIVATION_WAIT_MS = 1000;

/** Runs the passivation hooks of a host. Every wait for one has a limit. */
export class PassivationHooks {
  private readonly running = new Set<Promise<void>>();
  private readonly latest = new Map<string, Promise<void>>();
  private readonly patience = new AbortController();

  constructor(private readonly host: Pick<Host, "clientFor" | "log">) {}

  /** The instance has ended, and runs no handler. */
  start(type: ActorType, actor: string, instance: Instance): void {
    if (!instance.active || !type.onPassivate) return;
    instance.active = false;
    const controller = new AbortController();
    let returned = false;
    const run = async () => {
      const { stateJson } = instance;
      const state = stateJson ? fromJson(stateJson, "state") : "state" in instance ? instance.state : type.state();
      const client = this.host.clientFor(undefined, { actors: [], asks: 0 });
      await type.onPassivate?.({
        actor,
        id: idOf(actor),
        state,
        signal: controller.signal,
        traceparent: undefined,
        client,
      });
    };
    const hook = withChain(undefined, run)
      .catch((error: unknown) => this.host.log(`onPassivate of ${actor} failed`, error))
      .then(() => void (returned = true));
    const waited = waitFor(hook, HOOK_MS, this.patience.signal).then(() => {
      this.running.delete(waited);
      if (this.latest.get(actor) === waited) this.latest.delete(actor);
      if (returned) return;
      const reason = new TroupeError("DEADLINE_EXCEEDED", "the hook's time is up");
      controller.abort(reason);
      this.host.log(`onPassivate of ${actor} was abandoned`, reason);
    });
    this.running.add(waited);
    this.latest.set(actor, waited);
  }

  async awaitFor(actor: string): Promise<void> {
    const hook = this.latest.get(actor);
    if (hook) await waitFor(hook, ACTIVATION_WAIT_MS);
  }

  /** Resolves when the hooks that are running have returned, or their time is up. */
  async finished(): Promise<void> {
    await Promise.all(this.running);
  }

  stopWaiting(): void {
    this.patience.abort();
  }
}
