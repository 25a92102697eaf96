import type { MessageInitShape } from "@bufbuild/protobuf";

import { invalid } from "./errors.js";
import type { ConditionSchema } from "./gen/troupe/kv/v1/kv_pb.js";
import { type Bytes, bytes } from "./values.js";

export interface Entry {
  key: Uint8Array;
  value: Uint8Array;
  /** Grows with each write of the key, and is never reused. */
  version: bigint;
  /** The time that the key has left; 0 if it has no TTL. */
  ttlMs: number;
  /** The lease that the key is attached to; 0n for none, and always in the results of `getMany` and `batchGet`. */
  lease: bigint;
}

export type Condition = { exists: boolean } | { version: bigint } | { value: Bytes };

type Stored = Pick<Entry, "value" | "version"> & { ttlMs: bigint; lease?: bigint };

export function encodeCondition(
  condition?: Condition,
  field = "if",
): MessageInitShape<typeof ConditionSchema> | undefined {
  if (condition === undefined) return undefined;
  if ("exists" in condition) return { kind: { case: "exists", value: condition.exists } };
  if ("version" in condition) return { kind: { case: "version", value: condition.version } };
  return { kind: { case: "value", value: bytes(`${field}.value`, condition.value) } };
}

export function entryOf(key: Uint8Array, stored: Stored): Entry {
  return { key, value: stored.value, version: stored.version, ttlMs: Number(stored.ttlMs), lease: stored.lease ?? 0n };
}

const MAX_KEY_BYTES = 4096;

/** A node would refuse the whole batch without saying which key is invalid. */
export function batchKey(field: string, given: Bytes): Uint8Array {
  const key = bytes(field, given);
  if (key.length === 0 || key.length > MAX_KEY_BYTES) {
    invalid(`${field} has ${key.length} bytes; a key has 1 to ${MAX_KEY_BYTES}`);
  }
  return key;
}

export function encodeKeys(keys: readonly Bytes[]): Uint8Array[] {
  const given: unknown = keys;
  if (!Array.isArray(given)) invalid("keys must be an array of keys; use get for one");
  return keys.map((key, i) => batchKey(`keys[${i}]`, key));
}
