import { TroupeError } from "./errors.js";

const MAX_TIMER_MS = 2 ** 31 - 1;
const MIN_BACKOFF_MS = 20;
const MAX_BACKOFF_MS = 1000;
const MIN_SWEEP_PAUSE_MS = 250;

const timers = new Set<{ due: number; fire(): void }>();
// These share one listener, because Node warns of a leak when a signal has more than ten, as a lease with many locks.
const abortActions = new WeakMap<AbortSignal, Set<() => void>>();
let sweptAt = -Infinity;

/** A time on both clocks, because the monotonic one stands still while the device sleeps. */
export interface Moment {
  monotonic: number;
  wall: number;
}

export const now = (): Moment => ({ monotonic: performance.now(), wall: Date.now() });
export const msSince = ({ monotonic, wall }: Moment) => Math.max(performance.now() - monotonic, Date.now() - wall);

/** The timeout of a further call within a deadline on the monotonic clock. */
export function msUntil(deadline: number): number {
  const timeoutMs = deadline - performance.now();
  if (timeoutMs > 0) return timeoutMs;
  throw new TroupeError("DEADLINE_EXCEEDED", "the call did not finish in time; raise timeoutMs");
}

/** Calls `action` after `ms`, which may be Infinity, and returns a function that prevents it. */
export function after(ms: number, action: () => void): () => void {
  let handle: ReturnType<typeof setTimeout>;
  const cancel = () => {
    clearTimeout(handle);
    timers.delete(timer);
  };
  const fire = () => {
    cancel();
    action();
  };
  // setTimeout would fire at once for a longer delay.
  const wait = (left: number) => {
    handle = left > MAX_TIMER_MS ? setTimeout(wait, MAX_TIMER_MS, left - MAX_TIMER_MS) : setTimeout(fire, left);
  };
  const timer = { due: performance.now() + ms, fire };
  timers.add(timer);
  wait(Math.max(0, ms));
  return cancel;
}

/**
 * A background tab may run its timers only once a minute, but gets network events at once. Calling this for each of
 * them lets a node's heartbeats drive the client's heartbeats, lease renewals and deadlines.
 */
export function runOverdueTimers(): void {
  const now = performance.now();
  if (now - sweptAt < MIN_SWEEP_PAUSE_MS) return;
  sweptAt = now;
  for (const timer of timers) if (timer.due < now) timer.fire();
}

/** Calls `action` when the signal is aborted, or at once if it is. Returns a function that prevents it. */
export function onAbort(signal: AbortSignal | undefined, action: () => void): () => void {
  if (signal?.aborted) action();
  if (!signal || signal.aborted) return () => undefined;
  const actions = abortActions.get(signal) ?? new Set();
  abortActions.set(signal, actions.add(action));
  signal.addEventListener("abort", runAbortActions);
  return () => {
    if (actions.delete(action) && actions.size === 0) signal.removeEventListener("abort", runAbortActions);
  };
}

function runAbortActions(this: AbortSignal): void {
  for (const action of abortActions.get(this) ?? []) action();
}

/** Resolves when the promise has settled, `ms` have passed, or the signal is aborted. */
export async function waitFor(promise: Promise<void> | undefined, ms: number, signal?: AbortSignal): Promise<void> {
  let cleanups: (() => void)[] = [];
  await new Promise<void>((resolve) => {
    promise?.then(resolve, () => resolve());
    cleanups = [after(ms, resolve), onAbort(signal, resolve)];
  });
  for (const cleanup of cleanups) cleanup();
}

/** Resolves early if the signal is aborted. */
export function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return waitFor(undefined, ms, signal);
}

/** The pause after `failures` earlier ones: exponential, with jitter. */
export function backoffMs(failures: number): number {
  return Math.min(MIN_BACKOFF_MS * 2 ** failures, MAX_BACKOFF_MS) * (0.5 + Math.random());
}
