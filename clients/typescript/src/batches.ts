// Calls for many keys that are not atomic.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { Caller, CallOptions } from "./caller.js";
import { batchKey, type Condition, encodeCondition, encodeKeys, type Entry, entryOf } from "./entry.js";
import { codeOf, ConditionFailedError, hasCode, invalid, TroupeError, UnknownOutcomeError } from "./errors.js";
import { type Outcome, resultOf } from "./failover.js";
import type { BatchWriteRequest_WriteSchema, BatchWriteResponse } from "./gen/troupe/kv/v1/kv_pb.js";
import { type BatchWriteResponse_Outcome, KvService } from "./gen/troupe/kv/v1/kv_pb.js";
import type { RequestId } from "./request-ids.js";
import { idInUse } from "./retry-rules.js";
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

type EncodedWrite = MessageInitShape<typeof BatchWriteRequest_WriteSchema>;

/** One write of a batch, and what the attempts under the batch's present request ID have shown about it. */
interface BatchMember {
  readonly write: EncodedWrite;
  result?: BatchWriteResult;
  /** An attempt may have applied it. */
  inDoubt?: boolean;
  /** Its shard has said that the request ID is in use. */
  idRefused?: boolean;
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

function encodeWrite(write: BatchWrite, i: number): EncodedWrite {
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

function decodeOutcome({ code, message, version, state }: BatchWriteResponse_Outcome): BatchWriteResult {
  if (code === 0) return { ok: true, version };
  if (!state) return { ok: false, error: new TroupeError(codeOf(code), message) };
  return { ok: false, error: new ConditionFailedError(message, state.exists ? state.version : undefined) };
}

/** Takes an attempt's outcomes. Throws an RpcError if the batch is to be retried under its ID, which shards recognize. */
function collect(members: readonly BatchMember[], { outcomes }: BatchWriteResponse, inDoubt: boolean): void {
  let open: RpcError | undefined;
  for (const [i, outcome] of outcomes.entries()) {
    const member = members[i];
    if (!member || member.result) continue;
    const [code, { message }] = [outcome.code === 0 ? undefined : codeOf(outcome.code), outcome];
    const unanswered = code !== undefined && UNANSWERED.includes(code);
    member.inDoubt ||= inDoubt || unanswered;
    if (code === "ALREADY_EXISTS") member.idRefused = true;
    else if (unanswered) open = new RpcError(code, message);
    else if (code && REFUSED.includes(code)) open ??= new RpcError(code, message, RETRY_INFO);
    else member.result = decodeOutcome(outcome);
  }
  // Once a shard has refused the ID, only a write that may have been applied under it needs that ID again.
  const needsId = ({ result, inDoubt, idRefused }: BatchMember) => !result && inDoubt && !idRefused;
  if (open && (!members.some(({ idRefused }) => idRefused) || members.some(needsId))) throw open;
}

/** Sends the writes that have no result yet. Those that get none may be sent under a new ID, if the outcome says so. */
async function sendUndecided(
  caller: Caller,
  all: readonly BatchMember[],
  requestId: RequestId,
  options: CallOptions,
): Promise<Outcome<unknown>> {
  const members = all.filter(({ result }) => !result);
  for (const member of members) member.idRefused = false;
  const request = { writes: members.map(({ write }) => write), notAtomic: true, requestId };
  const ended = await caller.tryCall(
    rpc.batchWrite,
    () => request,
    options,
    { kind: "write" },
    (response, inDoubt) => collect(members, response, inDoubt),
  );
  if (!members.some(({ idRefused }) => idRefused)) return ended;
  const unknown = idInUse("unknown");
  if ("error" in ended) return unknown;
  for (const member of members) {
    if (member.inDoubt) member.result ??= { ok: false, error: new UnknownOutcomeError(unknown.error) };
  }
  return members.every(({ result }) => result) ? unknown : idInUse("refused");
}

export async function batchWrite(
  caller: Caller,
  given: readonly BatchWrite[],
  options: CallOptions,
): Promise<BatchWriteResult[]> {
  const list: unknown = given;
  if (!Array.isArray(list)) invalid("writes must be an array; use set or delete for one");
  const members = given.map((write, i): BatchMember => ({ write: encodeWrite(write, i) }));
  if (members.length === 0) return [];
  let error = new TroupeError("INTERNAL", "the node gave no result for this write");
  try {
    resultOf(
      await caller.ids.use(caller.timeoutOf(options), (requestId, timeoutMs) =>
        sendUndecided(caller, members, requestId, { ...options, timeoutMs }),
      ),
    );
  } catch (thrown) {
    if (!(thrown instanceof TroupeError) || !members.some(({ result }) => result)) throw thrown;
    error = thrown;
  }
  return members.map(({ result }) => result ?? { ok: false, error });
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
