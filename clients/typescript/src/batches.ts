// Calls for many keys that are not atomic.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { Caller, CallOptions } from "./caller.js";
import { batchKey, type Condition, encodeCondition, encodeKeys, type Entry, entryOf } from "./entry.js";
import { codeOf, ConditionFailedError, hasCode, invalid, TroupeError, UnknownOutcomeError } from "./errors.js";
import type { BatchWriteRequest_WriteSchema, BatchWriteResponse } from "./gen/troupe/kv/v1/kv_pb.js";
import { type BatchWriteResponse_Outcome, KvService } from "./gen/troupe/kv/v1/kv_pb.js";
import { RpcError } from "./transport.js";
import { type Bytes, bytes, uint64 } from "./values.js";

/** `entry` is undefined if the key does not exist. */
export type BatchGetResult = { ok: true; entry: Entry | undefined } | { ok: false; error: TroupeError };

export type BatchWrite =
  | { op: "put"; key: Bytes; value: Bytes; ttlMs?: number; if?: Condition }
  | { op: "delete"; key: Bytes; if?: Condition };

/** `version` is the key's new one, or 0n after a delete. `error` is what `set` or `delete` would have thrown. */
export type BatchWriteResult = { ok: true; version: bigint } | { ok: false; error: TroupeError };

export interface DeletePrefixOptions extends CallOptions {
  /** Allows the empty prefix, which deletes every key. */
  allKeys?: boolean;
}

const rpc = KvService.method;
const PARALLEL_GETS = 4;
const MAX_VALUE_BYTES = 1 << 20;
// After these codes, a write was not made.
const REFUSED = ["UNAVAILABLE", "RESOURCE_EXHAUSTED"];
const UNANSWERED = ["DEADLINE_EXCEEDED", "UNKNOWN", "CANCELLED"];
// The detail that makes a refusal transient.
const RETRY_INFO = new Map([["google.rpc.RetryInfo", new Uint8Array()]]);

export async function batchGet(
  caller: Caller,
  given: readonly Bytes[],
  options: CallOptions,
): Promise<BatchGetResult[]> {
  const keys = encodeKeys(given);
  if (keys.length === 0) return [];
  const next = caller.withinDeadline(options);
  const found = (await caller.call(rpc.batchGet, { keys }, options)).results;
  const results = keys.map((key, i): BatchGetResult => {
    return { ok: true, entry: found[i]?.exists ? entryOf(key, found[i]) : undefined };
  });
  // A response has at most 2 MiB.
  const leftOut = [...keys.entries()].filter(([i]) => found[i]?.valueLeftOut).values();
  const getRest = async () => {
    for (const [i, key] of leftOut) {
      try {
        results[i] = { ok: true, entry: entryOf(key, { ...(await caller.call(rpc.get, { key }, next())), lease: 0n }) };
      } catch (error) {
        if (!(error instanceof TroupeError) || options.signal?.aborted) throw error;
        results[i] = hasCode(error, "NOT_FOUND") ? { ok: true, entry: undefined } : { ok: false, error };
      }
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_GETS }, getRest));
  return results;
}

function encodeWrite(write: BatchWrite, i: number): MessageInitShape<typeof BatchWriteRequest_WriteSchema> {
  const field = `writes[${i}]`;
  const target = { key: batchKey(`${field}.key`, write.key), condition: encodeCondition(write.if, `${field}.if`) };
  switch (write.op) {
    case "delete":
      return target;
    case "put": {
      const value = bytes(`${field}.value`, write.value);
      if (value.length > MAX_VALUE_BYTES) {
        invalid(`${field}.value has ${value.length} bytes; at most ${MAX_VALUE_BYTES} are allowed`);
      }
      return { ...target, value, ttlMs: uint64(`${field}.ttlMs`, write.ttlMs) };
    }
    default:
      invalid(`${field}.op must be put or delete`);
  }
}

function resultOf({ code, message, version, state }: BatchWriteResponse_Outcome): BatchWriteResult {
  if (code === 0) return { ok: true, version };
  if (!state) return { ok: false, error: new TroupeError(codeOf(code), message) };
  return { ok: false, error: new ConditionFailedError(message, state.exists ? state.version : undefined) };
}

export async function batchWrite(
  caller: Caller,
  given: readonly BatchWrite[],
  options: CallOptions,
): Promise<BatchWriteResult[]> {
  const list: unknown = given;
  if (!Array.isArray(list)) invalid("writes must be an array; use set or delete for one");
  const writes = given.map(encodeWrite);
  if (writes.length === 0) return [];
  const results: (BatchWriteResult | undefined)[] = writes.map(() => undefined);
  // While a shard has not decided, the whole batch is retried. The other shards recognize its request ID.
  const collect = ({ outcomes }: BatchWriteResponse) => {
    let open: RpcError | undefined;
    for (const [i, outcome] of outcomes.entries()) {
      if (results[i]) continue;
      const [code, { message }] = [outcome.code === 0 ? undefined : codeOf(outcome.code), outcome];
      if (code && UNANSWERED.includes(code)) open = new RpcError(code, message);
      else if (code && REFUSED.includes(code)) open ??= new RpcError(code, message, RETRY_INFO);
      else results[i] = resultOf(outcome);
    }
    if (open) throw open;
  };
  let error = new TroupeError("INTERNAL", "the node gave no result for this write");
  try {
    const request = { writes, notAtomic: true };
    await caller.write(rpc.batchWrite, (requestId) => ({ ...request, requestId }), options, undefined, collect);
  } catch (thrown) {
    if (!(thrown instanceof TroupeError) || !results.some(Boolean)) throw thrown;
    error = thrown;
  }
  return results.map((result) => result ?? { ok: false, error });
}

export async function deletePrefix(caller: Caller, given: Bytes, options: DeletePrefixOptions): Promise<number> {
  const prefix = bytes("prefix", given);
  const allKeys = prefix.length === 0;
  if (allKeys && options.allKeys !== true) invalid("the prefix is empty; set allKeys to delete every key");
  const next = caller.withinDeadline(options);
  let deleted = 0;
  let token = "";
  try {
    do {
      // The first call only fixes the starting point.
      const policy = { kind: token === "" ? "read" : "write" } as const;
      const response = await caller.call(rpc.deleteRange, { prefix, allKeys, token }, next(), policy);
      deleted += Number(response.deleted);
      token = response.nextToken;
    } while (token !== "");
  } catch (error) {
    if (deleted === 0 || !(error instanceof TroupeError) || error instanceof UnknownOutcomeError) throw error;
    throw new UnknownOutcomeError(
      new TroupeError(error.code, `${deleted} keys were deleted, and then ${error.message}`),
    );
  }
  return deleted;
}
