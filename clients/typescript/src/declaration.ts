import type { MessageInitShape } from "@bufbuild/protobuf";

import type { ActorType, RetryPolicy } from "./actor-type.js";
import { invalid } from "./errors.js";
import type { HostRequest_TypeSchema, RetryPolicySchema } from "./gen/troupe/actor/v1/host_pb.js";
import { inRange } from "./values.js";

const HOUR_MS = 3_600_000;
const MAX_INBOX_CAPACITY = 1024;

function declareRetry(name: string, policy: RetryPolicy): MessageInitShape<typeof RetryPolicySchema> {
  const { backoffMultiplier } = policy;
  if (backoffMultiplier !== undefined && !(Number.isFinite(backoffMultiplier) && backoffMultiplier >= 1)) {
    invalid(`${name}.backoffMultiplier must be a finite number of at least 1, not ${backoffMultiplier}`);
  }
  const initialBackoffMs = inRange(`${name}.initialBackoffMs`, policy.initialBackoffMs, 1, HOUR_MS);
  return {
    maxAttempts: inRange(`${name}.maxAttempts`, policy.maxAttempts, 1, 2 ** 32 - 1),
    maxDurationMs: BigInt(inRange(`${name}.maxDurationMs`, policy.maxDurationMs, 1, Number.MAX_SAFE_INTEGER) ?? 0),
    initialBackoffMs,
    backoffMultiplier,
    maxBackoffMs: inRange(`${name}.maxBackoffMs`, policy.maxBackoffMs, initialBackoffMs ?? 1, HOUR_MS),
    noJitter: policy.jitter === false,
  };
}

/** Checks a type's options, and gives them as a node takes them. */
export function declare(type: ActorType): MessageInitShape<typeof HostRequest_TypeSchema> {
  const { name, durable, schemaVersion, idleTimeoutMs, methods, retry, inboxCapacity } = type;
  const { readOnly = [], internal = [], replies = [], decoders = {} } = type;
  const stray = Object.keys(decoders).find((method) => !Object.hasOwn(methods, method));
  if (stray !== undefined) invalid(`${name} has a decoder for ${stray}, but no such method`);
  if (!durable && inboxCapacity !== undefined) invalid(`${name} is not durable, so it takes no inboxCapacity`);
  return {
    name,
    durable,
    schemaVersion,
    idleTimeoutMs,
    turnTimeoutMs: inRange(`${name}: turnTimeoutMs`, type.turnTimeoutMs, 1, HOUR_MS),
    retry: retry && declareRetry(`${name}: retry`, retry),
    inboxCapacity: inRange(`${name}: inboxCapacity`, inboxCapacity, 1, MAX_INBOX_CAPACITY),
    workflowKeepMs: type.workflow && BigInt(type.workflow.keepMs),
    methods: Object.keys(methods).map((method) => ({
      name: method,
      readOnly: readOnly.includes(method),
      internal: internal.includes(method) || replies.includes(method),
    })),
  };
}
