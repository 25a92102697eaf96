import type { MessageInitShape } from "@bufbuild/protobuf";

import type { Caller, CallOptions } from "./caller.js";
import { hasCode } from "./errors.js";
import { type ConditionSchema, KvService } from "./gen/troupe/kv/v1/kv_pb.js";
import { encodeTxn, type Txn, type TxnResult } from "./txn.js";
import { type Bytes, bytes, uint64 } from "./values.js";
import { Watch, type WatchOptions } from "./watch.js";
import { pages } from "./wire.js";

export interface Entry {
  key: Uint8Array;
  value: Uint8Array;
  /** Grows with each write of the key, and is never reused. */
  version: bigint;
  /** The time that the key has left; 0 if it has no TTL. */
  ttlMs: number;
  /** The lease that the key is attached to; 0n for none. */
  lease: bigint;
}

export type Condition = { exists: boolean } | { version: bigint } | { value: Bytes };

export interface DeleteOptions extends CallOptions {
  /** If it does not hold, the call fails with ConditionFailedError. */
  if?: Condition;
}

export interface SetOptions extends DeleteOptions {
  ttlMs?: number;
  /** The ID of a lease, instead of a TTL. */
  lease?: bigint;
}

const rpc = KvService.method;
const PAGE_SIZE = 1000;

function encodeCondition(condition?: Condition): MessageInitShape<typeof ConditionSchema> | undefined {
  if (condition === undefined) return undefined;
  if ("exists" in condition) return { kind: { case: "exists", value: condition.exists } };
  if ("version" in condition) return { kind: { case: "version", value: condition.version } };
  return { kind: { case: "value", value: bytes("if.value", condition.value) } };
}

function entryOf(key: Uint8Array, stored: Omit<Entry, "key" | "ttlMs"> & { ttlMs: bigint }): Entry {
  return { key, value: stored.value, version: stored.version, ttlMs: Number(stored.ttlMs), lease: stored.lease };
}

/** Keys and values. Reads are linearizable, and a write takes effect once however often it is retried. */
export class Kv {
  constructor(private readonly caller: Caller) {}

  async get(key: Bytes, options: CallOptions = {}): Promise<Entry | undefined> {
    const request = { key: bytes("key", key) };
    try {
      return entryOf(request.key, await this.caller.call(rpc.get, request, options));
    } catch (error) {
      if (hasCode(error, "NOT_FOUND")) return undefined;
      throw error;
    }
  }

  /** Returns the key's new version. */
  async set(key: Bytes, value: Bytes, options: SetOptions = {}): Promise<bigint> {
    const request = {
      key: bytes("key", key),
      value: bytes("value", value),
      condition: encodeCondition(options.if),
      ttlMs: uint64("ttlMs", options.ttlMs),
      lease: options.lease,
    };
    return (await this.caller.write(rpc.set, (requestId) => ({ ...request, requestId }), options)).version;
  }

  /** Returns whether the key existed. */
  async delete(key: Bytes, options: DeleteOptions = {}): Promise<boolean> {
    const request = { key: bytes("key", key), condition: encodeCondition(options.if) };
    return (await this.caller.write(rpc.delete, (requestId) => ({ ...request, requestId }), options)).deleted;
  }

  /** Returns the sum. `ttlMs` applies only if this call creates the key. */
  async increment(key: Bytes, by = 1n, options: CallOptions & { ttlMs?: number } = {}): Promise<bigint> {
    const request = { key: bytes("key", key), by, ttlMs: uint64("ttlMs", options.ttlMs) };
    return (await this.caller.write(rpc.increment, (requestId) => ({ ...request, requestId }), options)).value;
  }

  /** 0 removes the TTL. Returns the key's new version. */
  async setTtl(key: Bytes, ttlMs: number, options: CallOptions = {}): Promise<bigint> {
    const request = { key: bytes("key", key), ttlMs: uint64("ttlMs", ttlMs) };
    return (await this.caller.write(rpc.setTtl, (requestId) => ({ ...request, requestId }), options)).version;
  }

  /** Yields the keys in byte order. It is not a snapshot, and the timeout applies to each page. */
  async *list(prefix: Bytes = "", options: CallOptions & { keysOnly?: boolean } = {}): AsyncGenerator<Entry, void> {
    const request = { prefix: bytes("prefix", prefix), keysOnly: options.keysOnly, pageSize: PAGE_SIZE };
    for await (const page of pages((pageToken) => this.caller.call(rpc.list, { ...request, pageToken }, options))) {
      yield* page.entries.map((entry) => entryOf(entry.key, entry));
    }
  }

  /** All keys need the same {tag}. */
  async txn(txn: Txn, options: CallOptions = {}): Promise<TxnResult> {
    const request = encodeTxn(txn);
    const { succeeded, results } = await this.caller.write(
      rpc.txn,
      (requestId) => ({ ...request, requestId }),
      options,
    );
    return {
      succeeded,
      results: results.map(({ exists, value, version, deleted }) => ({ exists, value, version, deleted })),
    };
  }

  /** Resolves once the watch is established, so that it sees every later write. */
  watch(key: Bytes, options: WatchOptions = {}): Promise<Watch> {
    return Watch.open(this.caller, bytes("key", key), options);
  }
}
