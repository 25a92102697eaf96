import type { Caller, CallOptions } from "./caller.js";
import { type Code, hasCode, TroupeError } from "./errors.js";
import { KvService } from "./gen/troupe/kv/v1/kv_pb.js";

/** That of release 0.5. */
export const JOBS_VERSION = 12;
/** It brings rate limits and feeds. */
export const FLOW_VERSION = 15;

const REMEDY = "upgrade all nodes, and then run `troupe upgrade finalize`";

/** Older nodes ignore the fields that they do not know, so a client has to notice that. */
export function nodeTooOld(feature: string): never {
  throw new TroupeError("FAILED_PRECONDITION", `the node is too old for ${feature}; ${REMEDY}`);
}

export function needsVersion(version: number, feature: string, code: Code): never {
  throw new TroupeError(code, `${feature} needs cluster version ${version}; ${REMEDY}`);
}

/** For a write whose response would show too late that a field was ignored. Returns the options for that write. */
export async function requireVersion(
  caller: Caller,
  version: number,
  feature: string,
  options: CallOptions,
): Promise<CallOptions> {
  const next = caller.withinDeadline(options);
  const { clusterVersion } = await caller.call(KvService.method.getLimits, {}, options);
  if (clusterVersion < version) needsVersion(version, feature, "FAILED_PRECONDITION");
  return next();
}

/** For a call to an RPC that older nodes lack. Their error gets a cause and a remedy. */
export async function sinceVersion<T>(
  caller: Caller,
  version: number,
  feature: string,
  options: CallOptions,
  call: () => Promise<T>,
): Promise<T> {
  const next = caller.withinDeadline(options);
  try {
    return await call();
  } catch (error) {
    if (hasCode(error, "UNIMPLEMENTED")) await requireVersion(caller, version, feature, next());
    throw error;
  }
}
