import type { Caller, CallOptions } from "./caller.js";
import { hasCode, messageOf, TroupeError } from "./errors.js";
import { type Entry, type KeyRange, KvService } from "./gen/troupe/kv/v1/kv_pb.js";
import type { ScanRequestSchema, ScanResponseSchema } from "./gen/troupe/kv/v1/kv_pb.js";
import { Link } from "./link.js";
import { classify } from "./retry-rules.js";
import { RpcError } from "./transport.js";

type ScanLink = Link<typeof ScanRequestSchema, typeof ScanResponseSchema>;

const MAX_MESSAGE_TIMEOUT_MS = 30_000;
// A cluster takes one snapshot at a time, and further ones wait.
const SNAPSHOT_WAIT_MS = 3000;

/** Yields the entries of each response. Resumes after the last key when a stream breaks. */
export async function* scanBatches(
  caller: Caller,
  request: { prefix: Uint8Array; range?: KeyRange; keysOnly?: boolean; snapshot?: boolean },
  options: CallOptions,
): AsyncGenerator<Entry[], void> {
  const timeoutMs = caller.timeoutOf(options);
  const messageTimeoutMs = Math.ceil(Math.min(timeoutMs, MAX_MESSAGE_TIMEOUT_MS));
  const policy = { kind: "read", watched: true, holdMs: request.snapshot ? SNAPSHOT_WAIT_MS : 0 } as const;
  const scope = caller.scope(options.signal);
  const { signal } = scope;
  const rpcOptions = { signal, traceparent: caller.traceparentOf(options) };
  let after: Uint8Array | undefined;
  try {
    for (;;) {
      const { link, transport, first } = await caller.failover.run(policy, timeoutMs, signal, async (attempt) => {
        const { transport } = attempt;
        const link = new Link(transport, KvService.method.scan, { ...request, after, messageTimeoutMs }, rpcOptions);
        return { link, transport, first: await link.during(attempt.signal, nextBatch(link, attempt.timeoutMs)) };
      });
      try {
        for (let batch = first; batch; batch = await nextBatch(link, timeoutMs)) {
          // A copy, because the caller may change what it gets.
          after = batch.at(-1)?.key.slice();
          yield batch;
        }
        return;
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (signal.aborted) throw new TroupeError("CANCELLED", "the scan was cancelled");
        const failure = classify(error);
        if (!failure.transient && error.code !== "RESOURCE_EXHAUSTED") throw failure.error;
        caller.failover.leave(transport);
        if (request.snapshot) {
          const remedy = "discard its entries, and scan again";
          const hint = error.code === "CANCELLED" ? "; a busy node ends a scan that is left unread for 30 s" : "";
          throw new TroupeError("ABORTED", `the scan has lost its snapshot (${error.message}); ${remedy}${hint}`);
        }
      }
    }
  } finally {
    scope.abort();
  }
}

/** Gives at least one entry, or undefined at the end. */
async function nextBatch(link: ScanLink, timeoutMs: number): Promise<Entry[] | undefined> {
  const deadline = performance.now() + timeoutMs;
  try {
    for (;;) {
      const response = await link.receive(deadline - performance.now());
      if (response.entries.length > 0) return response.entries;
    }
  } catch (error) {
    if (link.completed) return undefined;
    // The node no longer has its view of a shard, which is as transient as a broken connection.
    throw hasCode(error, "ABORTED") ? new RpcError("UNAVAILABLE", messageOf(error)) : error;
  }
}
