// The calls, children, waits, sleeps and change markers that a workflow's function has made, and their promises.
import { invalid, type TroupeError } from "./errors.js";
import type { RunHistory_Outcome } from "./gen/troupe/actor/v1/host_pb.js";
import { Run_Entry_Kind as Kind } from "./gen/troupe/actor/v1/virtual_pb.js";
import { checkName } from "./values.js";
import type { Handle } from "./workflow.js";

export const MAX_NAME_BYTES = 128;
export const MAX_DURATION_MS = 1000 * 365 * 86_400_000;

/** `order` is its position among all outcomes of the history. */
export type Outcome = RunHistory_Outcome & { order: number };

export interface Entry {
  readonly index: number;
  readonly kind: Kind;
  readonly name: string;
  /** How many outcomes the function had got when it made this entry, and when it first awaited it. */
  readonly madeAfter: number;
  awaitedAfter?: number;
  /** Absent until the function may see it. */
  outcome?: Outcome;
  /** These are called when `outcome` is set. */
  waiters?: (() => void)[];
  /** The function has given it to `first` or `all`. */
  isJoined?: boolean;
  isDetached?: boolean;
  /** It has lost its latest `first`, and nothing has awaited it. */
  hasLost?: boolean;
  isReplaced?: boolean;
  /** The number of entries when the function first got its outcome. */
  entriesWhenGot?: number;
  /** The error that the function has got from it. */
  error?: TroupeError;
  /** If `all` has thrown that error: all of its members. */
  siblings?: readonly Entry[];
}

const NOUNS: Partial<Record<Kind, string>> = {
  [Kind.CALL]: "step",
  [Kind.CHILD]: "child",
  [Kind.SIGNAL]: "signal",
  [Kind.CHANGED]: "change marker",
};

export function describeEntry({ kind, name }: Pick<Entry, "kind" | "name">): string {
  return kind === Kind.SLEEP ? "a sleep" : `the ${NOUNS[kind] ?? "entry"} ${JSON.stringify(name)}`;
}

/** Another actor does its work. */
export const isRequest = ({ kind }: Pick<Entry, "kind">) => kind === Kind.CALL || kind === Kind.CHILD;

/** Readers of the history split an entry's name at its last dot. */
export function checkStepName(name: string): void {
  checkName("a step's name", name, MAX_NAME_BYTES);
  if (name.includes(".")) invalid(`a step's name must have no dot, unlike "${name}"`);
}

/** It is no native promise, because `await` would then not show that the function waits for it. */
export class EntryHandle<Value> implements Handle<Value> {
  readonly [Symbol.toStringTag] = "Promise";
  private result?: Promise<Value>;

  constructor(
    readonly entry: Entry,
    private readonly owner: { resultOf(entry: Entry): Promise<unknown> },
  ) {}

  then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    return this.awaited().then(onFulfilled, onRejected);
  }

  catch<Rejected = never>(
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Value | Rejected> {
    return this.awaited().catch(onRejected);
  }

  finally(onSettled?: (() => void) | null): Promise<Value> {
    return this.awaited().finally(onSettled);
  }

  detach(): void {
    this.entry.isDetached = true;
  }

  private awaited(): Promise<Value> {
    return (this.result ??= this.owner.resultOf(this.entry) as Promise<Value>);
  }
}
