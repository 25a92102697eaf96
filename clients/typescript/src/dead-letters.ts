import type { Caller, CallOptions } from "./caller.js";
import { TroupeError, UnknownOutcomeError } from "./errors.js";
import { type DeadLetterInfo as WireLetter, VirtualActorService } from "./gen/troupe/actor/v1/virtual_pb.js";
import { fromJson } from "./json.js";
import { pages } from "./wire.js";

/** A message that an actor has failed to handle. */
export interface DeadLetterInfo {
  actor: string;
  /** Identifies it among the actor's dead letters. */
  number: bigint;
  method: string;
  argument: unknown;
  /** It has an argument that cannot be read as JSON, such as protobuf without a live host. */
  argumentOmitted: boolean;
  /** The actor or the reminder that sent it. Both are empty for a client's message. */
  sender: string;
  reminder: string;
  /** The message of the last error, and its time in milliseconds since 1970. */
  error: string;
  failedMs: number;
}

export interface Replayed {
  /** After a retry, it leaves out what the lost attempt has replayed. */
  count: number;
  /** Those that are still dead letters, because their actor's inbox is full. */
  skipped: number;
}

type Source = { actor: string } | { type: string };

const rpc = VirtualActorService.method;

/** A message may be a dead letter just because its JSON is invalid. */
function argumentOf(json: string, sizeBytes: number) {
  try {
    return { argument: fromJson(json), argumentOmitted: json === "" && sizeBytes > 0 };
  } catch {
    return { argument: undefined, argumentOmitted: true };
  }
}

export function deadLetterOf(letter: WireLetter): DeadLetterInfo {
  const { actor, number, sender, reminder, error } = letter;
  const { type: method = "", json = "", sizeBytes = 0 } = letter.message ?? {};
  const message = { method, ...argumentOf(json, sizeBytes) };
  return { actor, number, ...message, sender, reminder, error, failedMs: Number(letter.failedMs) };
}

export async function* listDeadLetters(
  caller: Caller,
  source: Source,
  options: CallOptions,
): AsyncGenerator<DeadLetterInfo, void> {
  // An actor's pages continue at a number, and a type's at a token.
  let position = { from: 0n, pageToken: "" };
  do {
    const page = await caller.call(rpc.listDeadLetters, { ...source, ...position }, options);
    yield* page.deadLetters.map(deadLetterOf);
    position = { from: page.next, pageToken: page.nextPageToken };
  } while (position.from !== 0n || position.pageToken !== "");
}

export async function replayDeadLetters(caller: Caller, source: Source, options: CallOptions): Promise<Replayed> {
  const next = caller.withinDeadline(options);
  const replay = (pageToken: string) =>
    caller.call(rpc.replayDeadLetters, { ...source, all: true, pageToken }, next(), { kind: "write" });
  const total = { count: 0, skipped: 0 };
  try {
    for await (const { count, skipped } of pages(replay)) {
      total.count += count;
      total.skipped += skipped;
    }
    return total;
  } catch (error) {
    const halfway = total.count > 0 && error instanceof TroupeError && !(error instanceof UnknownOutcomeError);
    throw halfway ? new UnknownOutcomeError(error) : error;
  }
}
