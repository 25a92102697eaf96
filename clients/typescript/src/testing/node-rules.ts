// What a node checks of declarations, calls and turns. See durable/actors/actor_limits.h and worker_turns.cc.
import { createHash } from "node:crypto";

import { codeOf, messageOf } from "../errors.js";
import type { HostRequest_Method, HostRequest_Type, RetryPolicy } from "../gen/troupe/actor/v1/host_pb.js";
import type { InvocationResult_Reminder, InvocationResult_Turn } from "../gen/troupe/actor/v1/host_pb.js";
import { RpcError } from "../transport.js";
import { idOf } from "../turn.js";
import { CallFailure, handlerError } from "./call-failure.js";
import { parseCron } from "./cron.js";

/** The types that workers have declared, by name. */
export type Declarations = ReadonlyMap<string, HostRequest_Type>;

export const LIMITS = {
  stateBytes: 896 << 10,
  turnRows: 400,
  turnBytes: 768 << 10,
  tells: 100,
  payloadBytes: 1 << 20,
  queuedPayloadBytes: 512 << 10,
  contextBytes: 4096,
  queueMessages: 1024,
  queueBytes: 8 << 20,
  deadLetters: 1024,
  reminders: 64,
  reminderBytes: 32 << 10,
  keyBytes: 256,
  callDepth: 16,
  methods: 256,
  methodBytes: 128,
  idBytes: 256,
  reminderNameBytes: 100,
  minIntervalMs: 100,
  attempts: 5,
};

const TYPE_NAME = /^[\w.-]{1,100}$/;
// Visible ASCII, without the double quote and the backslash.
const FITS_MESSAGE_ID = /^[!#-[\]-~]{1,62}$/;
const RESERVED_TYPES = ["troupe.topic", "troupe.state"];
const BUILT_IN_TYPES = ["counter", ...RESERVED_TYPES];
const END_OF_9999_MS = 253_402_300_799_999n;

export const bytesOf = (...texts: string[]) => texts.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
export const typeNameOf = (actor: string) => actor.split(":", 1).join();
const isMethodName = (name: string) => name !== "" && bytesOf(name) <= LIMITS.methodBytes;

export const digest = (text: string) => createHash("sha256").update(text).digest("hex").slice(0, 32);

export function messageIdOf(actor: string, suffix: string): string {
  return `${FITS_MESSAGE_ID.test(actor) ? actor : digest(actor)}#${suffix}`;
}

export function checkLimit(subject: string, amount: number, what: string, limit: number): void {
  if (amount > limit) throw new CallFailure("TOO_LARGE", `${subject} has ${amount} ${what}, and the limit is ${limit}`);
}

export function checkDeclarations(types: readonly HostRequest_Type[], known: Declarations): void {
  const refuse = (message: string) => new RpcError("INVALID_ARGUMENT", message);
  if (types.length === 0 || types.length > 64) throw refuse("a worker must declare 1 to 64 actor types");
  for (const [i, { name, methods, durable, workflowKeepMs }] of types.entries()) {
    if (!TYPE_NAME.test(name)) throw refuse(`invalid actor name "${name}": use 1 to 100 of A-Z a-z 0-9 _ . -`);
    if (types.findIndex((type) => type.name === name) < i) throw refuse(`the actor type ${name} is declared twice`);
    const lacksMethods = methods.length === 0 && workflowKeepMs === 0n;
    if (lacksMethods || methods.length > LIMITS.methods || !methods.every(({ name }) => isMethodName(name))) {
      const needed = `1 to ${LIMITS.methods} methods, with names of 1 to ${LIMITS.methodBytes} bytes`;
      throw refuse(`the actor type ${name} needs ${needed}`);
    }
    const taken = (why: string) =>
      new RpcError("FAILED_PRECONDITION", `the actor type ${name} ${why}: choose another name`);
    if (BUILT_IN_TYPES.includes(name)) throw taken("is built into the node");
    if (known.get(name)?.durable === !durable)
      throw taken(`is already in use ${durable ? "without" : "with"} durable state`);
  }
}

function checkName(actor: string): void {
  const id = idOf(actor);
  const validId = id !== "" && bytesOf(id) <= LIMITS.idBytes && !/[\x00-\x1f\x7f]/.test(id);
  if (actor.includes(":") && TYPE_NAME.test(typeNameOf(actor)) && validId) return;
  const remedy = `write TYPE:ID, where the ID has 1 to ${LIMITS.idBytes} bytes of UTF-8 and no control characters`;
  throw new CallFailure("MALFORMED", `invalid virtual actor ${JSON.stringify(actor)}: ${remedy}`);
}

export function typeOf(actor: string, declarations: Declarations): HostRequest_Type {
  checkName(actor);
  const type = declarations.get(typeNameOf(actor));
  if (type) return type;
  throw unknownType(actor);
}

export const unknownType = (actor: string) =>
  new CallFailure("UNKNOWN_ACTOR", `no node hosts the actor type "${typeNameOf(actor)}": give it to the test kit`);

/** Only reminders and actors are `trusted`. */
export function methodOf(actor: string, type: HostRequest_Type, name: string, trusted: boolean): HostRequest_Method {
  const method = type.methods.find((each) => each.name === name);
  if (method && (trusted || !method.internal)) return method;
  const names = type.methods.filter(({ internal }) => !internal).map((each) => `"${each.name}"`);
  throw new CallFailure("UNKNOWN_MESSAGE", `${actor} has no message "${name}": it accepts ${names.join(", ")}`);
}

function checkMessage({ actor, method, json }: { actor: string; method: string; json: string }): void {
  if (RESERVED_TYPES.includes(typeNameOf(actor))) {
    throw handlerError("PERMISSION_DENIED", `"${actor}" is a durable topic or a state pool; use the service for those`);
  }
  if (!isMethodName(method)) throw new CallFailure("MALFORMED", `a method's name has 1 to ${LIMITS.methodBytes} bytes`);
  checkName(actor);
  checkLimit(`the message for ${actor}`, bytesOf(json), "bytes", LIMITS.queuedPayloadBytes);
}

function checkReminder(actor: string, type: HostRequest_Type, reminder: InvocationResult_Reminder): void {
  const { name, method, json, schedule, zone } = reminder;
  const refuse = (fault: string) => new CallFailure("MALFORMED", `invalid reminder "${name}": ${fault}`);
  if (name === "" || bytesOf(name) > LIMITS.reminderNameBytes)
    throw refuse(`a name has 1 to ${LIMITS.reminderNameBytes} bytes of UTF-8`);
  if (method === "") return;
  if (schedule.case === "everyMs" && schedule.value < LIMITS.minIntervalMs)
    throw refuse(`its interval must be at least ${LIMITS.minIntervalMs}ms`);
  if (typeof schedule.value === "bigint" && schedule.value > END_OF_9999_MS)
    throw refuse("it is due after the year 9999");
  try {
    if (schedule.case === "cron") parseCron(schedule.value, zone || "UTC");
  } catch (error) {
    throw refuse(messageOf(error));
  }
  checkMessage({ actor, method, json });
  if (!type.methods.some((each) => each.name === method)) throw refuse(`${type.name} has no method "${method}"`);
}

/** Throws the turn's own error, or that for which a node undoes it. `stored` is false for a read-only ask. */
export function checkTurn(
  actor: string,
  turn: InvocationResult_Turn,
  stored: boolean,
  declarations: Declarations,
): void {
  if (turn.code !== 0) throw handlerError(codeOf(turn.code), turn.error);
  const { replyJson, stateJson, sends, tells, reminders } = turn;
  const type = typeOf(actor, declarations);
  checkLimit("the reply", bytesOf(replyJson), "bytes", LIMITS.payloadBytes);
  for (const send of sends) {
    checkMessage(send);
    if (!typeOf(send.actor, declarations).durable) {
      throw new CallFailure("MALFORMED", `${send.actor} is not durable, so it has no inbox: use ask or tell`);
    }
    if (send.replyMethod && !type.methods.some(({ name }) => name === send.replyMethod)) {
      throw new CallFailure("MALFORMED", `${type.name} has no method "${send.replyMethod}" for the outcome`);
    }
    checkLimit("a request's context", bytesOf(send.contextJson), "bytes", LIMITS.contextBytes);
  }
  for (const reminder of reminders) checkReminder(actor, type, reminder);
  tells.forEach(checkMessage);
  const subject = `the turn of ${actor}`;
  checkLimit(subject, bytesOf(stateJson), "bytes of state", LIMITS.stateBytes);
  // A node stores the outcome of a timeout in advance.
  const timed = sends.filter(({ timeoutMs }) => timeoutMs > 0n);
  checkLimit(subject, sends.length + timed.length, "messages and events", LIMITS.turnRows);
  checkLimit(subject, reminders.length, "changes to reminders", LIMITS.turnRows);
  checkLimit(subject, tells.length, "tells", LIMITS.tells);
  const texts = [
    ...[...sends, ...tells].flatMap((send) => [send.actor, send.method, send.json, send.replyMethod, send.contextJson]),
    ...timed.map(({ contextJson }) => contextJson),
    ...reminders.flatMap(({ name, method, json }) => [name, method, json]),
  ];
  const bytes = bytesOf(...texts, type.durable && stored ? replyJson : "");
  checkLimit(subject, bytes, "bytes of messages, events and reply", LIMITS.turnBytes);
}

/** The pause after a queued message's latest failure, or undefined if it is given up. */
export function retryPauseMs(policy: RetryPolicy | undefined, failures: number, elapsedMs: number): number | undefined {
  const leftMs = policy?.maxDurationMs ? Number(policy.maxDurationMs) - elapsedMs : Infinity;
  const attempts = policy?.maxAttempts || (policy?.maxDurationMs ? Infinity : LIMITS.attempts);
  if (failures >= attempts || leftMs <= 0) return undefined;
  const initial = policy?.initialBackoffMs || 100;
  const longest = policy?.maxBackoffMs || Math.max(initial, 60_000);
  return Math.floor(Math.min(initial * (policy?.backoffMultiplier || 4) ** (failures - 1), longest, leftMs));
}
