import { invalid } from "./errors.js";
import type { InvocationResult_Reminder } from "./gen/troupe/actor/v1/host_pb.js";
import { uint64 } from "./values.js";

/** The compiler lets a `Schedule` mix the members of its union. */
type Options = Partial<{ afterMs: number; atMs: number; everyMs: number; cron: string; zone: string }>;

/** Refuses any option that would have no effect. */
export function encodeSchedule(options: Options, nowMs: number): Pick<InvocationResult_Reminder, "schedule" | "zone"> {
  const { afterMs, atMs, everyMs, cron, zone = "", ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) invalid(`a schedule has no option ${unknown}; use afterMs, atMs, everyMs, cron or zone`);
  if ([afterMs, atMs, everyMs, cron].filter((option) => option !== undefined).length > 1) {
    invalid("a schedule takes only one of afterMs, atMs, everyMs and cron");
  }
  if (cron !== undefined) return { schedule: { case: "cron", value: cron }, zone };
  if (zone !== "") invalid("zone applies only to cron; afterMs, atMs and everyMs are the same in all time zones");
  const ms = afterMs ?? atMs ?? everyMs ?? NaN;
  if (!Number.isFinite(ms)) invalid("the schedule needs afterMs, atMs or everyMs as a finite number, or cron");
  if (everyMs !== undefined) return { schedule: { case: "everyMs", value: uint64("everyMs", ms) }, zone };
  const value = atMs === undefined ? BigInt(nowMs) + uint64("afterMs", ms) : uint64("atMs", ms);
  return { schedule: { case: "atMs", value }, zone };
}
