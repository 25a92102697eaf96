import { create } from "@bufbuild/protobuf";

import { batchGet, type BatchGetResult, batchWrite, type BatchWrite, type BatchWriteResult } from "./batches.js";
import { deletePrefix, type DeletePrefixOptions } from "./batches.js";
import type { Caller, CallOptions } from "./caller.js";
import { type Condition, encodeCondition, encodeKeys, type Entry, entryOf } from "./entry.js";
import { hasCode, TroupeError } from "./errors.js";
import { type KeyRange, KeyRangeSchema, KvService } from "./gen/troupe/kv/v1/kv_pb.js";
import { scanBatches } from "./scan.js";
import { encodeTxn, type Txn, type TxnResult } from "./txn.js";
import { type Bytes, bytes, uint64 } from "./values.js";
import { Watch, type WatchOptions } from "./watch.js";
import { pages } from "./wire.js";

export interface DeleteOptions extends CallOptions {
  /** If it does not hold, the call fails with ConditionFailedError. */
  if?: Condition;
}

export interface SetOptions extends DeleteOptions {
  ttlMs?: number;
  /** The ID of a lease, instead of a TTL. */
  lease?: bigint;
}

export interface ListOptions extends CallOptions {
  keysOnly?: boolean;
  /** The lowest key. */
  from?: Bytes;
  /** All keys are below this one, unless it is empty. */
  to?: Bytes;
  /** Yields the same keys in descending order. */
  reverse?: boolean;
}

export interface ScanOptions extends ListOptions {
  /** Reads all keys at one point in time. */
  snapshot?: boolean;
}

const rpc = KvService.method;
const PAGE_SIZE = 1000;

/** Gives undefined if it would change nothing. */
function encodeRange({ from = "", to = "", reverse = false }: ListOptions): KeyRange | undefined {
  const range = create(KeyRangeSchema, { fromKey: bytes("from", from), toKey: bytes("to", to), reverse });
  return range.fromKey.length > 0 || range.toKey.length > 0 || reverse ? range : undefined;
}

/** Keys and values. Reads are linearizable, and a write takes effect once however often it is retried. */
export class Kv {
  constructor(private readonly caller: Caller) {}

  /** Reads a key, or returns undefined if it does not exist. */
  async get(key: Bytes, options: CallOptions = {}): Promise<Entry | undefined> {
    const request = { key: bytes("key", key) };
    try {
      return entryOf(request.key, await this.caller.call(rpc.get, request, options));
    } catch (error) {
      if (hasCode(error, "NOT_FOUND")) return undefined;
      throw error;
    }
  }

  /** Reads up to 1,000 keys at one point in time. Returns an entry or undefined for each, in their order. */
  async getMany(keys: readonly Bytes[], options: CallOptions = {}): Promise<(Entry | undefined)[]> {
    const request = { keys: encodeKeys(keys), atomic: true };
    if (request.keys.length === 0) return [];
    const { results } = await this.caller.call(rpc.batchGet, request, options);
    return request.keys.map((key, i) => (results[i]?.exists ? entryOf(key, results[i]) : undefined));
  }

  /** Reads up to 1,000 keys, each by itself and whatever their size. Returns a result for each, in their order. */
  batchGet(keys: readonly Bytes[], options: CallOptions = {}): Promise<BatchGetResult[]> {
    return batchGet(this.caller, keys, options);
  }

  /** Makes up to 1,000 writes with up to 2 MiB, each by itself. Returns a result for each, in their order. */
  batchWrite(writes: readonly BatchWrite[], options: CallOptions = {}): Promise<BatchWriteResult[]> {
    return batchWrite(this.caller, writes, options);
  }

  /** Deletes the keys that begin with the prefix, but not those written meanwhile, and returns their number. */
  deletePrefix(prefix: Bytes, options: DeletePrefixOptions = {}): Promise<number> {
    return deletePrefix(this.caller, prefix, options);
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
  async *list(prefix: Bytes = "", options: ListOptions = {}): AsyncGenerator<Entry, void> {
    const range = encodeRange(options);
    const request = { prefix: bytes("prefix", prefix), range, keysOnly: options.keysOnly, pageSize: PAGE_SIZE };
    for await (const page of pages((pageToken) => this.caller.call(rpc.list, { ...request, pageToken }, options))) {
      for (const entry of page.entries) yield entryOf(entry.key, entry);
    }
  }

  /**
   * Like `list`, but streams the keys. After a failure it resumes behind the last key, except that a snapshot scan which
   * has yielded entries throws ABORTED. The timeout applies to each wait for further entries.
   */
  async *scan(prefix: Bytes = "", options: ScanOptions = {}): AsyncGenerator<Entry, void> {
    const { keysOnly, snapshot } = options;
    const request = { prefix: bytes("prefix", prefix), range: encodeRange(options), keysOnly, snapshot };
    for await (const batch of scanBatches(this.caller, request, options)) {
      for (const entry of batch) {
        if (options.signal?.aborted) throw new TroupeError("CANCELLED", "the scan was cancelled");
        yield entryOf(entry.key, entry);
      }
    }
  }

  /** Runs atomically, and takes any keys. */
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
