import type { MessageInitShape } from "@bufbuild/protobuf";

import type { ActorType } from "./actor-type.js";
import { handlerFailure, TroupeError } from "./errors.js";
import {
  type Invocation,
  type Invocation_Turn,
  InvocationResult_TurnSchema,
  type InvocationResultSchema,
} from "./gen/troupe/actor/v1/host_pb.js";
import { type Host, Turn } from "./turn.js";
import { fromJson, toJson } from "./values.js";
import { encode } from "./wire.js";

type TurnResult = MessageInitShape<typeof InvocationResult_TurnSchema>;

/** Holds the state of an actor that is not durable. */
export interface Instance {
  state?: unknown;
}

const ENOUGH_RESULT_BYTES = 256 << 10;
const MAX_RESULT_BYTES = 1536 << 10;

function storedState(type: ActorType, { stateJson, schemaVersion }: Invocation): string {
  if (stateJson === "") return toJson(type.state());
  const stored = fromJson(stateJson);
  const current = type.schemaVersion ?? 1;
  if (schemaVersion > current) {
    throw new Error(`the state has schema version ${schemaVersion}, and this host has ${current}; upgrade it`);
  }
  return toJson(schemaVersion < current && type.migrate ? type.migrate(stored, schemaVersion) : stored);
}

function effectsOf(type: ActorType, method: string, turn: Turn, before: string) {
  const after = toJson(turn.state);
  if (after === "") throw new TroupeError("INVALID_ARGUMENT", "the state is undefined; call deleteState() instead");
  const changed = after !== (turn.deleted ? toJson(type.state()) : before);
  const { sends, reminders } = turn;
  if (type.readOnly?.includes(method) && (changed || turn.deleted || sends.length + reminders.length > 0)) {
    throw new TroupeError("FAILED_PRECONDITION", `${method} has effects; remove it from readOnly`);
  }
  return {
    after,
    effects: { stateJson: changed ? after : "", deletesState: turn.deleted && !changed, sends, reminders },
  };
}

function sizeOf(result: TurnResult): number {
  const size = encode(InvocationResult_TurnSchema, result).length;
  if (size <= MAX_RESULT_BYTES) return size;
  throw new TroupeError("OUT_OF_RANGE", `the turn's reply and effects have ${size} bytes; at most ${MAX_RESULT_BYTES}`);
}

/** Runs the first turns of an invocation. Whatever a handler throws becomes the result of its turn. */
export async function runInvocation(
  type: ActorType,
  instance: Instance,
  invocation: Invocation,
  host: Host,
): Promise<MessageInitShape<typeof InvocationResultSchema>> {
  const { id } = invocation;
  let stateJson = "";
  try {
    if (type.durable) stateJson = storedState(type, invocation);
  } catch (error) {
    return { id, stateError: handlerFailure(error).error };
  }

  const runVirtual = async (message: Invocation_Turn) => {
    const turn = new Turn(type, invocation, message, "state" in instance ? instance.state : type.state(), host);
    try {
      return { after: "", result: { replyJson: await turn.run() } };
    } finally {
      instance.state = turn.state;
    }
  };
  // Each turn gets its own copy of the state, so a failed one leaves no trace.
  const runDurable = async (message: Invocation_Turn) => {
    const turn = new Turn(type, invocation, message, fromJson(stateJson), host);
    const replyJson = await turn.run();
    const { after, effects } = effectsOf(type, message.method, turn, stateJson);
    return { after, result: { replyJson, ...effects } };
  };

  const turns: TurnResult[] = [];
  let size = 0;
  for (const message of invocation.turns) {
    try {
      const { after, result } = await (type.durable ? runDurable(message) : runVirtual(message));
      size += sizeOf(result);
      stateJson = after;
      turns.push(result);
    } catch (error) {
      const failure = handlerFailure(error);
      size += sizeOf(failure);
      turns.push(failure);
      if (message.messageId !== "") break;
    }
    if (size >= ENOUGH_RESULT_BYTES || host.signal.aborted) break;
  }
  return { id, turns };
}
