// Finds the message behind an inbox that waits for a method or an actor type.
import { typeNameOf } from "./node-rules.js";

const NO_TYPE = "no node hosts the actor type ";

/** Who has sent which method to whom, also in turns that were undone. */
export class SendLog {
  private readonly sends = new Map<string, { from: string; to: string; method: string }>();

  add(from: string, { sends }: { sends: readonly { actor: string; method: string }[] }): void {
    for (const { actor: to, method } of sends) this.sends.set(JSON.stringify([from, to, method]), { from, to, method });
  }

  /** `error` is that of an inbox which waits without having failed. Gives nothing if it has another cause. */
  explain(actor: string, error: string): string[] {
    const noMethod = `${actor} has no message `;
    if (!error.startsWith(noMethod) && !error.startsWith(NO_TYPE)) return [];
    const send = [...this.sends.values()].find(
      ({ from, to, method }) =>
        (to === actor && error.startsWith(`${noMethod}"${method}"`)) ||
        (from === actor && error.startsWith(`${NO_TYPE}"${typeNameOf(to)}"`)),
    );
    const lacking = error.startsWith(noMethod) ? "method" : "actor type";
    const cause = send ? `${send.from} sends "${send.method}" to ${send.to}, but no worker has that ${lacking}` : error;
    return [`the inbox of ${actor} waits: ${cause}`];
  }
}
