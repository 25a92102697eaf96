import type { Caller, CallOptions } from "./caller.js";
import { hasCode } from "./errors.js";
import { LockService } from "./gen/troupe/kv/v1/coordination_pb.js";
import { backoffMs, sleep } from "./time.js";
import { type Bytes, bytes } from "./values.js";

export interface LockHolder {
  /** As in Lock. */
  key: Uint8Array;
  token: bigint;
  /** What the holder gave as `value`, such as its address. */
  value: Uint8Array;
}

// A frozen node is noticed only when a poll is overdue.
const POLL_MS = 3000;

export async function* observe(
  caller: Caller,
  lockName: Bytes,
  options: CallOptions,
): AsyncGenerator<LockHolder | undefined, void> {
  const name = bytes("name", lockName);
  const scope = caller.scope(options.signal);
  const { signal } = scope;
  const poll = async (knownToken: bigint | undefined) => {
    // Later polls would extend the caller's trace without end.
    const [waitMs, limits] =
      knownToken === undefined ? [0, options] : [POLL_MS, { timeoutMs: Infinity, traceparent: "" }];
    const policy = { kind: "read", holdMs: waitMs } as const;
    for (let refusals = 0; ; refusals++) {
      try {
        return await caller.call(
          LockService.method.observe,
          { name, knownToken, waitMs },
          { ...limits, signal },
          policy,
        );
      } catch (error) {
        if (knownToken === undefined || !hasCode(error, "RESOURCE_EXHAUSTED")) throw error;
        await sleep(backoffMs(refusals), signal);
      }
    }
  };
  try {
    for (let known: bigint | undefined; ;) {
      const { holder } = await poll(known);
      if ((holder?.token ?? 0n) === known) continue;
      known = holder?.token ?? 0n;
      yield holder && { key: holder.key, token: holder.token, value: holder.value };
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    scope.abort();
  }
}
