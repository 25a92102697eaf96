import type { InvocationResult_Reminder } from "../gen/troupe/actor/v1/host_pb.js";
import { parseCron } from "./cron.js";
import { bytesOf, checkLimit, LIMITS } from "./node-rules.js";

export interface StoredReminder {
  set: InvocationResult_Reminder;
  dueMs: number;
  /** Absent if it fires once. */
  next?: (afterMs: number) => number;
  /** Those that fell due while an earlier one waited in the inbox. */
  missedTicks: number;
}

export type Reminders = ReadonlyMap<string, StoredReminder>;

function stored(set: InvocationResult_Reminder, nowMs: number): StoredReminder {
  const { schedule, zone } = set;
  if (schedule.case === "atMs") return { set, dueMs: Number(schedule.value), missedTicks: 0 };
  const next =
    schedule.case === "cron" ? parseCron(schedule.value, zone || "UTC") : (ms: number) => ms + Number(schedule.value);
  return { set, dueMs: next(nowMs), next, missedTicks: 0 };
}

function isSameCron(set: InvocationResult_Reminder | undefined, change: InvocationResult_Reminder): boolean {
  if (set?.schedule.case !== "cron" || set.schedule.value !== change.schedule.value) return false;
  return (set.zone || "UTC") === (change.zone || "UTC") && set.method === change.method && set.json === change.json;
}

/** Gives an actor's reminders after a turn's changes, or throws if they would exceed a limit. */
export function changeReminders(
  actor: string,
  reminders: Reminders,
  changes: readonly InvocationResult_Reminder[],
  nowMs: number,
): Map<string, StoredReminder> {
  const changed = new Map(reminders);
  for (const change of changes) {
    if (isSameCron(changed.get(change.name)?.set, change)) continue;
    changed.delete(change.name);
    if (change.method !== "") changed.set(change.name, stored(change, nowMs));
  }
  checkLimit(actor, changed.size, "reminders", LIMITS.reminders);
  const bytes = bytesOf(...[...changed.values()].flatMap(({ set }) => [set.name, set.method, set.json]));
  checkLimit(actor, bytes, "bytes of reminders", LIMITS.reminderBytes);
  return changed;
}
