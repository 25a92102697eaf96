// Matches what a workflow's function does with its run's history, and hands out the outcomes in their order.
import { IncompatibleStateError } from "./errors.js";
import type { RunHistory_Entry, RunHistory_Outcome } from "./gen/troupe/actor/v1/host_pb.js";
import { describeEntry, type Entry, type Outcome } from "./workflow-entry.js";

/** The entry comes first, because a node shortens the text. */
function mismatch(difference: string): IncompatibleStateError {
  const remedy = "keep a worker with the earlier code, or guard the change with flow.changed";
  return new IncompatibleStateError(`${difference}: it has changed or is nondeterministic; ${remedy}`);
}

const argumentKey = ({ kind, name }: Entry, hash: bigint) => `${kind} ${hash} ${name}`;

export class History {
  /** Those that the function has made. */
  readonly entries: Entry[] = [];
  /** An SDK of release 0.7 has begun it. */
  readonly isConverted: boolean;
  private readonly outcomes: Outcome[] = [];
  private released = 0;
  /** The outcomes that were released before the function made their entries. */
  private readonly early = new Map<number, Outcome>();
  /** The calls whose arguments have changed, by their logged arguments. */
  private readonly changedCalls = new Map<string, Entry>();
  private uncheckedCalls: { entry: Entry; hash: bigint }[] = [];

  constructor(private readonly logged: readonly RunHistory_Entry[]) {
    this.isConverted = logged.some(({ converted }) => converted);
  }

  /** The logged entry that the function has to make next. */
  get expected(): RunHistory_Entry | undefined {
    return this.logged[this.entries.length];
  }

  get releasedOutcomes(): number {
    return this.released;
  }

  receive(outcomes: readonly RunHistory_Outcome[]): void {
    for (const each of outcomes) {
      const outcome = Object.assign(each, { order: this.outcomes.length });
      this.outcomes.push(outcome);
      // Release 0.7 let the function see all outcomes at once, and its branches have made their entries in that order.
      if (outcome.converted) this.early.set(outcome.entry, outcome);
    }
  }

  /** Lets the function see further outcomes, up to one that it waits for. False if there is no such outcome. */
  releaseNext(): boolean {
    for (let outcome; (outcome = this.outcomes[this.released]);) {
      this.released++;
      if (outcome.converted) continue;
      const entry = this.entries[outcome.entry];
      if (entry) entry.outcome = outcome;
      else this.early.set(outcome.entry, outcome);
      if (!entry?.waiters) continue;
      for (const wake of entry.waiters.splice(0)) wake();
      return true;
    }
    return false;
  }

  /** Adds the function's next entry. `hash` is that of a call's argument. */
  add(made: Pick<Entry, "kind" | "name" | "madeAfter">, hash?: bigint): Entry {
    const { kind, name, madeAfter } = made;
    const { expected } = this;
    const index = this.entries.length;
    if (expected && (expected.kind !== kind || expected.name !== name)) {
      throw mismatch(`entry ${index} is ${describeEntry(expected)}, but the code has ${describeEntry(made)}`);
    }
    const entry = { index, kind, name, madeAfter, outcome: this.early.get(index), isDetached: expected?.converted };
    this.entries.push(entry);
    if (hash !== undefined && hash !== expected?.argumentHash) {
      if (expected?.argumentHash) this.changedCalls.set(argumentKey(entry, expected.argumentHash), entry);
      this.uncheckedCalls.push({ entry, hash });
    }
    return entry;
  }

  /** Call this before any command leaves, when the function has seen all outcomes. `stop` says what it does then. */
  check(stop: "waits" | "ends"): void {
    const { expected, entries } = this;
    if (expected)
      throw mismatch(`entry ${entries.length} is ${describeEntry(expected)}, but the code ${stop} before it`);
    const calls = this.uncheckedCalls;
    this.uncheckedCalls = [];
    if (this.changedCalls.size === 0) return;
    for (const { entry, hash } of calls) {
      const other = this.changedCalls.get(argumentKey(entry, hash));
      if (!other) continue;
      throw mismatch(
        `entry ${other.index} is ${describeEntry(other)}, but the code gives its argument to entry ${entry.index}, ` +
          "so the calls have another order",
      );
    }
  }
}
