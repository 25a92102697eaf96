import type { MessageInitShape } from "@bufbuild/protobuf";

import { invalid } from "./errors.js";
import {
  TxnRequest_Compare_Relation as Relation,
  type TxnRequest_CompareSchema,
  type TxnRequest_OperationSchema,
} from "./gen/troupe/kv/v1/kv_pb.js";
import { type Bytes, bytes, uint64 } from "./values.js";

const RELATIONS = { "=": Relation.EQUAL, "!=": Relation.NOT_EQUAL, "<": Relation.LESS, ">": Relation.GREATER };

/**
 * The key is on the left of the relation, which is "=" by default. `value` compares bytes, and `number` integers. A
 * missing key has version 0n, the number 0n, and no value. A value that is not an integer fails a test of `number`,
 * and with it the whole transaction.
 */
export type Comparison = { key: Bytes; relation?: keyof typeof RELATIONS } & (
  { version: bigint } | { value: Bytes } | { number: bigint }
);

/** A prefix to delete must contain a whole {tag}, which all keys of the transaction then need. */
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

function encodeComparison(comparison: Comparison, name: string): MessageInitShape<typeof TxnRequest_CompareSchema> {
  const relation = comparison.relation ?? "=";
  if (!Object.hasOwn(RELATIONS, relation)) invalid(`${name}.relation must be =, !=, < or >, not ${relation}`);
  const left = { key: bytes(`${name}.key`, comparison.key), relation: RELATIONS[relation] };
  if ("version" in comparison) return { ...left, target: { case: "version", value: comparison.version } };
  if ("number" in comparison) return { ...left, target: { case: "number", value: comparison.number } };
  return { ...left, target: { case: "value", value: bytes(`${name}.value`, comparison.value) } };
}

function encodeOperation(operation: TxnOperation, name: string): MessageInitShape<typeof TxnRequest_OperationSchema> {
  const key = bytes(`${name}.key`, operation.key);
  switch (operation.op) {
    case "get":
      return { kind: { case: "get", value: { key } } };
    case "put": {
      const { ttlMs, lease } = operation;
      const value = bytes(`${name}.value`, operation.value);
      return { kind: { case: "put", value: { key, value, ttlMs: uint64("ttlMs", ttlMs), lease } } };
    }
    case "delete":
      return { kind: { case: "delete", value: { key, prefix: operation.prefix } } };
    case "increment":
      return { kind: { case: "increment", value: { key, by: operation.by } } };
    default:
      invalid(`${name}.op must be get, put, delete or increment`);
  }
}

export function encodeTxn({ compare = [], success = [], failure = [] }: Txn) {
  return {
    compare: compare.map((each, i) => encodeComparison(each, `compare[${i}]`)),
    success: success.map((each, i) => encodeOperation(each, `success[${i}]`)),
    failure: failure.map((each, i) => encodeOperation(each, `failure[${i}]`)),
  };
}
