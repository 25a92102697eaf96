const MAX_TIMER_MS = 2 ** 31 - 1;
const MIN_BACKOFF_MS = 20;
const MAX_BACKOFF_MS = 1000;

/** Calls `action` after `ms`, which may be Infinity, and returns a function that prevents it. */
export function after(ms: number, action: () => void): () => void {
  // setTimeout would fire at once for a longer delay.
  let cancelRest: (() => void) | undefined;
  const rest = () => {
    cancelRest = after(ms - MAX_TIMER_MS, action);
  };
  const timer = setTimeout(ms > MAX_TIMER_MS ? rest : action, Math.max(0, Math.min(ms, MAX_TIMER_MS)));
  return () => {
    clearTimeout(timer);
    cancelRest?.();
  };
}

/** Calls `action` when the signal is aborted, or at once if it is. Returns a function that prevents it. */
export function onAbort(signal: AbortSignal | undefined, action: () => void): () => void {
  if (signal?.aborted) action();
  else signal?.addEventListener("abort", action, { once: true });
  return () => signal?.removeEventListener("abort", action);
}

/** Resolves early if the signal is aborted. */
export async function sleep(ms: number, signal: AbortSignal): Promise<void> {
  let cleanups: (() => void)[] = [];
  await new Promise<void>((resolve) => {
    cleanups = [after(ms, resolve), onAbort(signal, resolve)];
  });
  for (const cleanup of cleanups) cleanup();
}

/** The pause after `failures` earlier ones: exponential, with jitter. */
export function backoffMs(failures: number): number {
  return Math.min(MIN_BACKOFF_MS * 2 ** failures, MAX_BACKOFF_MS) * (0.5 + Math.random());
}
