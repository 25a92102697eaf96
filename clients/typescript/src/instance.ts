import { TroupeError } from "./errors.js";
import type { Replay } from "./workflow-replay.js";

/** One activation of an actor. */
export class Instance {
  /** Only for an actor that is not durable. */
  declare state?: unknown;
  /** Only for a durable actor that has a passivation hook: its latest state. Empty for the initial one. */
  stateJson?: string;
  /** Only for a workflow's run: its suspended function. */
  replay?: Replay;
  /** Its activation has succeeded, and its passivation hook has not started. */
  active = false;
  private endCause?: string;
  // Most handlers never read the signal, and a controller and its error cost more than a short turn.
  private controller?: AbortController;

  get hasEnded(): boolean {
    return this.endCause !== undefined;
  }

  /** Aborted when the instance ends. */
  get signal(): AbortSignal {
    this.controller ??= new AbortController();
    this.abortIfEnded();
    return this.controller.signal;
  }

  throwIfEnded(): void {
    if (this.hasEnded) this.signal.throwIfAborted();
  }

  end(cause: string): void {
    this.endCause ??= cause;
    this.abortIfEnded();
  }

  private abortIfEnded(): void {
    if (this.endCause !== undefined) this.controller?.abort(new TroupeError("CANCELLED", this.endCause));
  }
}
