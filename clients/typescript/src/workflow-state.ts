// The state of a run, which the node reads too, and its limits. See docs/internals/workflows.md.
import { type Code, codeNamed, invalid, TroupeError } from "./errors.js";
import { toJson } from "./json.js";
import { byteLength, checkName } from "./values.js";

export interface StoredError {
  code: string;
  message: string;
}

export interface LogEntry {
  kind: "call" | "signal" | "sleep" | "changed";
  name?: string;
  until_ms?: number;
  unsent?: true;
  done_ms?: number;
  result?: unknown;
  error?: StoredError;
  timed_out?: true;
}

export interface Cancellation {
  /** Until it is raised: the index of the call that the function was awaiting when `cancel` arrived. */
  behind?: number;
  /** These two name the entry at which it was thrown. */
  epoch?: number;
  index?: number;
  /** It was thrown by the call that made the entry, or when the entry was awaited, or a step's error took its place. */
  raised?: "call" | "await" | "replaced";
}

export interface RunState {
  workflow: number;
  status: "pending" | "running" | "completed" | "failed" | "cancelled";
  input?: unknown;
  first_input?: unknown;
  started_ms?: number;
  ended_ms?: number;
  epoch: number;
  epoch_ms?: number;
  log: LogEntry[];
  signals: { name: string; value: unknown }[];
  cancel?: Cancellation;
  result?: unknown;
  error?: StoredError;
  turn_error?: string;
}

export const FORMAT_VERSION = 1;
export const MAX_NAME_BYTES = 128;
export const MAX_DURATION_MS = 1000 * 365 * 86_400_000;
/** A node stores 896 KiB, and the end of a run needs a few bytes. */
export const MAX_STORED_BYTES = 895 << 10;

/** The rest is left for errors, and for the steps that compensate. */
const MAX_STATE_BYTES = 768 << 10;
/** A value up to this size is always recorded, because an error in its place would be no smaller. */
const SMALL_VALUE_BYTES = 100;
/** What an unfinished entry may still need for its time and a small value or error. */
const RESERVED_ENTRY_BYTES = 200;
const MAX_RESERVED_BYTES = 864 << 10;
/** The state nests a value by a few levels, and has at most 512. */
const MAX_VALUE_DEPTH = 500;

export const isFinished = ({ status }: RunState) => status !== "pending" && status !== "running";
export const isOpen = (entry: LogEntry) => entry.done_ms === undefined;
export const isOpenWait = (entry: LogEntry) => isOpen(entry) && entry.kind !== "call";
export const errorOf = ({ code, message }: StoredError) => new TroupeError(codeNamed(code), message);
export const storedError = (code: Code, message: string): StoredError => ({ code, message });

export function isRunState(state: unknown): state is RunState {
  return (state as Partial<RunState> | null | undefined)?.workflow === FORMAT_VERSION;
}

/** Readers of the log split an entry's name at its last dot. */
export function checkStepName(name: string): void {
  checkName("a step's name", name, MAX_NAME_BYTES);
  if (name.includes(".")) invalid(`a step's name must have no dot, unlike "${name}"`);
}

export function describeEntry({ kind, name }: Pick<LogEntry, "kind" | "name">): string {
  if (kind === "sleep") return "a sleep";
  return `the ${{ call: "step", signal: "signal", changed: "change marker" }[kind]} ${JSON.stringify(name)}`;
}

export const sizeOf = (state: RunState) => byteLength(toJson(state, "state", "state"));

/** Infinity for a value that is nested too deeply to be stored. */
function sizeOfValue(value: unknown): number {
  try {
    return byteLength(toJson(value, "value", "state", MAX_VALUE_DEPTH));
  } catch {
    return Infinity;
  }
}

/** Whether the state can take this value, and still has space to finish all of its entries. */
export function hasSpaceFor(state: RunState, value: unknown): boolean {
  const size = sizeOf(state) + sizeOfValue(value);
  const reserved = state.log.filter(isOpen).length * RESERVED_ENTRY_BYTES;
  return size <= MAX_STATE_BYTES && size + reserved <= MAX_RESERVED_BYTES;
}

/** Like `hasSpaceFor`, for the outcome of an entry or of the run. */
export function canRecord(state: RunState, value: unknown): boolean {
  return sizeOfValue(value) <= SMALL_VALUE_BYTES || hasSpaceFor(state, value);
}

export function noSpaceFor(what: string): StoredError {
  return storedError("OUT_OF_RANGE", `${what} does not fit into the run's 768 KiB; keep large data in keys`);
}
