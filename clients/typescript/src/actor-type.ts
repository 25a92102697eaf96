import type { HandlerContext } from "./handler-context.js";

export interface ActorContext<State> extends HandlerContext {
  /** Such as "account:42". */
  readonly actor: string;
  /** Change it in place, or replace it. */
  state: State;
  /** The actor that sent the message; empty for a client and a reminder. */
  readonly sender: string;
  /** The turn's ID: unique, and the same each time that its message is handled. Use it as an idempotency key. */
  readonly messageId: string;
  /** The wall clock of the node that owns the actor, in milliseconds since 1970. */
  readonly timeMs: number;
  /** Aborted when this instance ends, also after the turn: by passivation, a time limit or a lost connection. */
  readonly signal: AbortSignal;
}

/** `atMs` counts from 1970. The default zone is UTC. */
export type Schedule = { afterMs: number } | { atMs: number } | { everyMs: number } | { cron: string; zone?: string };

/** The effects of a turn are committed with its state, and only if the handler returns. */
export interface DurableContext<State> extends ActorContext<State> {
  /** Grows with each commit of the actor, so it can serve as a fencing token. */
  readonly version: bigint;
  /** For a reminder's message: how many of its ticks were skipped. */
  readonly missedTicks: bigint;
  /** Sends a message to a durable actor, which handles it once. */
  send(actor: string, method: string, argument?: unknown): void;
  /** Replaces the reminder of the same name. */
  remind(name: string, schedule: Schedule, method: string, argument?: unknown): void;
  cancelReminder(name: string): void;
  /** Deletes the stored state, and resets `state` to its initial value. */
  deleteState(): void;
}

/** Annotate the argument with the type that callers send. It is parsed JSON, and is not checked. */
export type ActorMethod<Context> = (context: Context, argument: never) => unknown;

export interface ActorDefinition<State, Context, Name extends string> {
  /** The part of an actor's name before the colon. */
  name: string;
  /** Makes the initial state. */
  state: () => State;
  methods: Record<Name, ActorMethod<Context>>;
  /** Methods without effects, whose asks are not written to the log. */
  readOnly?: readonly NoInfer<Name>[];
  /** Methods that only reminders and other actors may send. */
  internal?: readonly NoInfer<Name>[];
  /** An actor is passivated after this time without messages. The default is 2 minutes. */
  idleTimeoutMs?: number;
  /** The time limit of one running handler. The default is 30 s; at most an hour. */
  turnTimeoutMs?: number;
}

/** A queued message whose turn fails becomes a dead letter at either limit. With neither, it has 5 attempts. */
export interface RetryPolicy {
  /** Including the first. */
  maxAttempts?: number;
  /** Since the first failure. */
  maxDurationMs?: number;
  /** The pause after the first failure. The default is 100. */
  initialBackoffMs?: number;
  /** Each further pause is this many times as long. The default is 4. */
  backoffMultiplier?: number;
  /** The default is a minute; at most an hour. */
  maxBackoffMs?: number;
}

export interface DurableDefinition<State, Name extends string> extends ActorDefinition<
  State,
  DurableContext<State>,
  Name
> {
  /** Stored with the state. The default is 1. */
  schemaVersion?: number;
  retry?: RetryPolicy;
  /** Converts a state with a lower schema version. If it throws, the actor is suspended. */
  migrate?: (stored: unknown, fromVersion: number) => NoInfer<State>;
}

/** What Client.host takes. */
export type ActorType = DurableDefinition<unknown, string> & { durable: boolean };

/** Defines actors whose state is JSON, and is stored in the cluster. */
export function durableActor<State, Name extends string>(definition: DurableDefinition<State, Name>): ActorType {
  return { ...definition, durable: true } as ActorType;
}

/** Defines actors whose state is any value, and lasts until they are passivated or their host disconnects. */
export function virtualActor<State, Name extends string>(
  definition: ActorDefinition<State, ActorContext<State>, Name>,
): ActorType {
  return { ...definition, durable: false } as ActorType;
}
