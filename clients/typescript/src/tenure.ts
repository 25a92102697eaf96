import { type Caller, type CallOptions, SPARE_INTERVAL_MS } from "./caller.js";
import { hasCode, messageOf, TroupeError } from "./errors.js";
import { after, type Moment, msSince, now, sleep } from "./time.js";

// The rest of the TTL allows for late timers, and for clocks that run at different rates.
const TRUSTED_SHARE = 0.9;
const MAX_RETRY_PAUSE_MS = 1000;

/**
 * Repeats an overdue confirmation on spare connections. A balancer may lead a reconnect to the same frozen node, and
 * that handshake would outlast the TTL.
 */
export function hedged(caller: Caller, ttlMs: number, confirm: (via: Caller, options: CallOptions) => Promise<unknown>) {
  return (options: CallOptions): Promise<unknown> => {
    let stop: () => void;
    return new Promise((resolve, reject) => {
      const hedge = async () => {
        hedgeAfter(Math.max(ttlMs / 20, SPARE_INTERVAL_MS));
        const spare = caller.spare();
        if (spare) resolve(await confirm(spare, options));
      };
      const hedgeAfter = (ms: number) => (stop = after(ms, () => void hedge().catch(() => undefined)));
      hedgeAfter(ttlMs / 6);
      confirm(caller, options).then(resolve, reject);
    }).finally(() => stop());
  };
}

/**
 * The belief that a lease or a lock is held. It asks the cluster after each third of the TTL, and aborts its scope
 * when the answer is NOT_FOUND, or when none has come in time. That time counts from when a request was sent, so the
 * holder gives up before the cluster does.
 */
export class Tenure {
  private lastError: unknown;

  constructor(
    private readonly what: string,
    private readonly scope: AbortController,
    private readonly ttlMs: number,
    private confirmedAt: Moment,
    private readonly confirm: (options: CallOptions) => Promise<unknown>,
  ) {
    void this.keep();
  }

  /** Looks at the clock first, because no timer runs while the event loop is blocked. */
  get signal(): AbortSignal {
    if (this.remainingMs() <= 0) this.expire();
    return this.scope.signal;
  }

  private remainingMs(): number {
    return TRUSTED_SHARE * this.ttlMs - msSince(this.confirmedAt);
  }

  private expire(): void {
    const cause = this.lastError === undefined ? "" : `: ${messageOf(this.lastError)}`;
    const message = `${this.what} was not confirmed in time for its TTL of ${this.ttlMs} ms${cause}`;
    this.scope.abort(new TroupeError("DEADLINE_EXCEEDED", message));
  }

  private async keep(): Promise<void> {
    const { scope, ttlMs } = this;
    const expireLater = () => after(this.remainingMs(), () => this.expire());
    const untilNext = () => this.confirmedAt.monotonic + ttlMs / 3 - performance.now();
    let cancelExpiry = expireLater();
    for (let pause = untilNext(); ;) {
      await sleep(pause, scope.signal);
      if (scope.signal.aborted) break;
      const sentAt = now();
      try {
        await this.confirm({ signal: scope.signal, timeoutMs: ttlMs / 2 });
        [this.confirmedAt, this.lastError] = [sentAt, undefined];
        cancelExpiry();
        cancelExpiry = expireLater();
        pause = untilNext();
      } catch (error) {
        if (hasCode(error, "NOT_FOUND")) scope.abort(error);
        this.lastError = error;
        pause = Math.min(ttlMs / 20, MAX_RETRY_PAUSE_MS);
      }
    }
    cancelExpiry();
  }
}
