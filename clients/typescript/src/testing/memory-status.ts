// GetActorStatus for an actor in this process.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { ActorStatusSchema, DeadLetterInfoSchema } from "../gen/troupe/actor/v1/virtual_pb.js";
import type { GetActorStatusRequest } from "../gen/troupe/actor/v1/virtual_pb.js";
import { waitFor } from "../time.js";
import { RpcError } from "../transport.js";
import type { MemoryActor } from "./memory-actor.js";

type Status = MessageInitShape<typeof ActorStatusSchema>;

const MAX_DEAD_LETTERS = 10;

export const isIdle = ({ inbox, asks }: MemoryActor) => inbox.messages.length + asks.size === 0;

export function deadLettersOf({ name: actor, inbox }: MemoryActor): MessageInitShape<typeof DeadLetterInfoSchema>[] {
  return inbox.deadLetters.map(({ method, json, sender, reminder, error, sequence, failedMs }) => {
    const numbers = { number: BigInt(sequence), failedMs: BigInt(failedMs) };
    return { actor, message: { type: method, json }, sender, reminder, error, ...numbers };
  });
}

function statusOf(actor: MemoryActor): Status {
  const { name, stateJson, schemaVersion, version, inbox, reminders } = actor;
  const { messages, deadLetters, status } = inbox;
  const idle = isIdle(actor);
  return {
    actor: name,
    exists: stateJson !== "" || !idle || reminders.size + deadLetters.length > 0,
    version,
    state: stateJson === "" ? undefined : { json: stateJson, schemaVersion },
    idle,
    running: actor.busy && !idle,
    queued: messages.length,
    attempt: messages.length > 0 ? status.failures + 1 : 0,
    lastError: actor.suspension || status.error || deadLetters.at(-1)?.error,
    deadLetterCount: deadLetters.length,
    deadLetters: deadLettersOf(actor).slice(0, MAX_DEAD_LETTERS),
  };
}

/** The wait counts real time, like the timeout of any call. */
export async function awaitCondition(
  actor: MemoryActor,
  isReady: () => boolean,
  waitMs: number,
  signal: AbortSignal,
): Promise<void> {
  if (!actor.type.durable) throw new RpcError("FAILED_PRECONDITION", `${actor.name} is not durable`);
  if (waitMs > 0 && !isReady()) {
    let observer = (): void => undefined;
    const ready = new Promise<void>((resolve) => {
      observer = () => {
        if (isReady()) resolve();
      };
    });
    actor.observers.add(observer);
    await waitFor(ready, waitMs, signal);
    actor.observers.delete(observer);
  }
  if (signal.aborted) throw new RpcError("CANCELLED", "the call was cancelled");
}

export async function awaitStatus(
  actor: MemoryActor,
  { waitMs }: GetActorStatusRequest,
  signal: AbortSignal,
): Promise<Status> {
  await awaitCondition(actor, () => isIdle(actor), waitMs, signal);
  return statusOf(actor);
}
