import type { MessageInitShape } from "@bufbuild/protobuf";

import {
  TxnRequest_Compare_Relation as Relation,
  type TxnRequest_CompareSchema,
  type TxnRequest_OperationSchema,
} from "./gen/troupe/kv/v1/kv_pb.js";
import { type Bytes, bytes, uint64 } from "./values.js";

const RELATIONS = { "=": Relation.EQUAL, "!=": Relation.NOT_EQUAL, "<": Relation.LESS, ">": Relation.GREATER };

/** The key is on the left of the relation, which is "=" by default. A missing key has version 0n, and no value. */
export type Comparison = { key: Bytes; relation?: keyof typeof RELATIONS } & ({ version: bigint } | { value: Bytes });

export type TxnOperation =
  | { op: "get"; key: Bytes }
  | { op: "put"; key: Bytes; value: Bytes; ttlMs?: number; lease?: bigint }
  | { op: "delete"; key: Bytes; prefix?: boolean }
  | { op: "increment"; key: Bytes; by: bigint };

export interface Txn {
  compare?: readonly Comparison[];
  /** These run if all comparisons hold, and `failure` otherwise. */
  success?: readonly TxnOperation[];
  failure?: readonly TxnOperation[];
}

export interface TxnResult {
  succeeded: boolean;
  /** One for each operation that ran. The value of an increment is the sum as decimal text. */
  results: { exists: boolean; value: Uint8Array; version: bigint; deleted: number }[];
}

function encodeComparison(comparison: Comparison): MessageInitShape<typeof TxnRequest_CompareSchema> {
  return {
    key: bytes(comparison.key),
    relation: RELATIONS[comparison.relation ?? "="],
    target:
      "version" in comparison
        ? { case: "version", value: comparison.version }
        : { case: "value", value: bytes(comparison.value) },
  };
}

function encodeOperation(operation: TxnOperation): MessageInitShape<typeof TxnRequest_OperationSchema> {
  const key = bytes(operation.key);
  switch (operation.op) {
    case "get":
      return { kind: { case: "get", value: { key } } };
    case "put": {
      const { value, ttlMs, lease } = operation;
      return { kind: { case: "put", value: { key, value: bytes(value), ttlMs: uint64("ttlMs", ttlMs), lease } } };
    }
    case "delete":
      return { kind: { case: "delete", value: { key, prefix: operation.prefix } } };
    case "increment":
      return { kind: { case: "increment", value: { key, by: operation.by } } };
  }
}

export function encodeTxn({ compare = [], success = [], failure = [] }: Txn) {
  return {
    compare: compare.map(encodeComparison),
    success: success.map(encodeOperation),
    failure: failure.map(encodeOperation),
  };
}
