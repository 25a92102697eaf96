import { OtherClusterError } from "./cluster-binding.js";
import { TroupeError, UnknownOutcomeError } from "./errors.js";
import { classify, classifyUnsent, type Failure } from "./retry-rules.js";
import { backoffMs, msSince, now, sleep } from "./time.js";
import { NotSentError, RpcError, type Transport } from "./transport.js";
import { Watchdog } from "./watchdog.js";

export interface Policy {
  /**
   * read: retried freely, and has no outcome that could be unknown.
   * write: retried freely, because nodes deduplicate it or duplicates are allowed.
   * virtual: a write that a node refuses to retry unless the actor is durable.
   * once: retried only while it is known to have had no effect.
   */
  kind: "read" | "write" | "virtual" | "once";
  /** How long a node may rightly hold the request. With Infinity, a slow attempt is never abandoned. */
  holdMs?: number;
  /** It may wait for a locked key or carry large values, so an attempt lasts as long as its node serves. */
  watched?: boolean;
}

export interface Attempt {
  transport: Transport;
  timeoutMs: number;
  signal: AbortSignal;
  /** An earlier attempt may have had an effect. */
  retry: boolean;
}

/** How a call has ended. */
export type Outcome<T> = { value: T } | Failure;

/** Nodes remember a request ID for this long. */
export const DEDUPLICATION_MS = 60_000;

const FIRST_PATIENCE_MS = 2000;
const MAX_PATIENCE_MS = 30_000;
const MAX_ATTEMPT_MS = 600_000;
const MAX_FINAL_STRETCH_MS = 500;

/** An attempt that starts this close to the deadline would only replace a clear error with an unknown outcome. */
export function finalStretchMs(timeoutMs: number): number {
  return Math.min(timeoutMs / 5, MAX_FINAL_STRETCH_MS);
}

/** Returns the call's value, or throws the error that its caller sees. */
export function resultOf<T>(ended: Outcome<T>): T {
  if ("value" in ended) return ended.value;
  throw ended.outcome === "unknown" ? new UnknownOutcomeError(ended.error) : ended.error;
}

/** Runs the attempts of calls, and stays with a node until it fails. */
export class Failover {
  private current = 0;
  private readonly watchdog: Watchdog;

  constructor(private readonly transports: readonly Transport[]) {
    this.watchdog = new Watchdog(transports);
  }

  /** The node at which the next call starts. */
  get currentTransport(): Transport {
    return this.transports[this.current] as Transport;
  }

  /** Makes later calls start at the next node, unless they have left this one already. */
  leave(transport: Transport): void {
    if (this.currentTransport === transport) this.current = (this.current + 1) % this.transports.length;
  }

  /** Like `tryAll`, but throws the failure. */
  async run<T>(policy: Policy, timeoutMs: number, signal: AbortSignal, send: (attempt: Attempt) => Promise<T>) {
    return resultOf(await this.tryAll(policy, timeoutMs, signal, send));
  }

  /** `send` is called only on a connected transport. An error of it that is no RpcError ends the call. */
  async tryAll<T>(
    { kind, holdMs = 0, watched }: Policy,
    timeoutMs: number,
    signal: AbortSignal,
    send: (attempt: Attempt) => Promise<T>,
  ): Promise<Outcome<T>> {
    const nodes = this.transports.length;
    const deadline = performance.now() + timeoutMs;
    const lastStart = deadline - finalStretchMs(timeoutMs);
    const remaining = () => Math.max(1, Math.min(deadline - performance.now(), MAX_ATTEMPT_MS));
    const startedAt = now();
    const cancelled = () => signal.aborted;
    let patience = nodes === 1 ? MAX_PATIENCE_MS : Math.min(timeoutMs / 3, FIRST_PATIENCE_MS);
    let unknown = false;
    let error: TroupeError | undefined;

    for (let attempts = 1, index = this.current; !cancelled(); attempts++, index = (index + 1) % nodes) {
      const transport = this.transports[index] as Transport;
      let sent = false;
      let foreign: boolean;
      let failure: Failure;
      try {
        await transport.ready(Math.min(remaining(), patience), signal);
        // After a long pause, nodes have forgotten the request ID, and would apply a retry again.
        if (cancelled() || (unknown && msSince(startedAt) >= timeoutMs)) break;
        sent = true;
        const limit = kind === "once" || watched ? Infinity : patience + holdMs;
        const attempt = { transport, signal, timeoutMs: Math.min(remaining(), limit), retry: unknown };
        const isBrief = attempt.timeoutMs <= Math.min(patience, FIRST_PATIENCE_MS);
        if (!watched || isBrief) return { value: await send(attempt) };
        const sendUntil = (signal: AbortSignal) => send({ ...attempt, signal });
        return { value: await this.watchdog.guard(transport, holdMs, patience, signal, sendUntil) };
      } catch (thrown) {
        if (!(thrown instanceof RpcError)) throw thrown;
        if (thrown instanceof NotSentError) sent = false;
        foreign = thrown instanceof OtherClusterError;
        failure = sent ? classify(thrown) : classifyUnsent(thrown);
      }

      if (failure.outcome === "answered") return failure;
      const retryRefused = kind === "virtual" && unknown && failure.error.reason === "CONNECTION_LOST";
      unknown ||= kind !== "read" && failure.outcome === "unknown";
      // What a node said is more useful than that another is down.
      if (sent || foreign || !failure.transient || error === undefined) error = failure.error;
      if (!failure.transient || cancelled()) break;
      this.leave(transport);
      if (retryRefused || (unknown && kind === "once")) break;
      if (!sent || failure.error.code === "DEADLINE_EXCEEDED") patience = Math.min(1.5 * patience, MAX_PATIENCE_MS);

      const pause = attempts % nodes === 0 ? backoffMs(attempts / nodes - 1) : 0;
      if (performance.now() + pause >= lastStart) break;
      if (pause > 0) await sleep(pause, signal);
    }
    if (error === undefined || cancelled()) error = new TroupeError("CANCELLED", "the call was cancelled");
    return { error, outcome: unknown ? "unknown" : "refused", transient: false };
  }
}
