import type { ActorCallOptions } from "./actor-ref.js";
import type { TroupeError } from "./errors.js";
import type { HandlerContext } from "./handler-context.js";
import type { ActorApi, ActorName, ArgumentOf, DurableApi, KnownName, MethodOf, OwnMethod } from "./typed-calls.js";
import type { PublicMethodOf, ReceivedOrNull, ReplyOf, UntypedName, WithArgument } from "./typed-calls.js";
import type { Workflow } from "./workflow.js";

/** What `onActivate` and `onPassivate` get. */
export interface HookContext<State> extends HandlerContext {
  /** Such as "account:42". */
  readonly actor: string;
  /** The part of `actor` after the first colon. */
  readonly id: string;
  /** Change it in place, or replace it. The hooks of a durable actor only read it. */
  state: State;
  /**
   * Aborted when this instance ends, also after the turn: by passivation, a time limit or a lost connection. In
   * `onPassivate`, when the hook's time is up.
   */
  readonly signal: AbortSignal;
}

export type AskOptions = Pick<ActorCallOptions, "idempotencyKey" | "timeoutMs">;

export interface ActorContext<State> extends HookContext<State> {
  /** The actor that sent the message; empty for a client and a reminder. */
  readonly sender: string;
  /** The turn's ID: unique, and the same each time that its message is handled. Use it as an idempotency key. */
  readonly messageId: string;
  /** The wall clock of the node that owns the actor, in milliseconds since 1970. */
  readonly timeMs: number;

  /**
   * Waits for another actor's reply, and ends if the turn is cancelled. The ask is outside the turn's transaction. So
   * in a turn that may run again, a durable actor's method must be read-only, unless the ask has an idempotency key.
   */
  ask<Api extends ActorApi, Method extends PublicMethodOf<Api>>(
    actor: ActorName<Api>,
    method: Method,
    ...rest: WithArgument<ArgumentOf<Api, Method>, [options: AskOptions]>
  ): Promise<ReplyOf<Api, Method>>;
  /** Asks an actor whose name is a plain string, so the method and its types are not checked. */
  ask<Reply = unknown>(actor: UntypedName, method: string, argument?: unknown, options?: AskOptions): Promise<Reply>;

  /** Sends a message to any virtual actor once the turn has succeeded: at most once, and in no particular order. */
  tell<Api extends ActorApi, Method extends MethodOf<Api>>(
    actor: ActorName<Api>,
    method: Method,
    ...rest: WithArgument<ArgumentOf<Api, Method>>
  ): void;
  /** Tells an actor whose name is a plain string, so the method and its types are not checked. */
  tell(actor: UntypedName, method: string, argument?: unknown): void;

  /**
   * Keeps all handlers that use this name, on all workers, within a rate from 0.0001 to 100,000 a second. Await it
   * first, once in a turn, and let its error pass: for a wait above 100 ms it ends the turn, and the handler runs again
   * later without using up an attempt. An ask cannot wait, and fails with RESOURCE_EXHAUSTED.
   */
  throttle(name: string, rate: { perSecond: number }): Promise<void>;

  /** Ends this instance once the turn has succeeded. The next message activates a new one. */
  passivate(): void;
}

/** `atMs` counts from 1970. Only `cron` takes a zone, which is UTC by default. */
export type Schedule = { afterMs: number } | { atMs: number } | { everyMs: number } | { cron: string; zone?: string };

/**
 * What became of a request. `context` is the one that was given to it, or null. `timedOut` tells the request's own
 * timeout from a target that has failed with DEADLINE_EXCEEDED.
 */
export type Outcome<Reply = unknown, Context = unknown> =
  | { context: Context; reply: Reply; error?: undefined; timedOut?: undefined }
  | { context: Context; reply?: undefined; error: TroupeError; timedOut?: true };

export interface RequestOptions<ReplyTo, Context = unknown> {
  /** The method that gets the outcome. It must be among the type's `replies`. */
  replyTo: ReplyTo;
  /** Comes back in the outcome. At most 4 KiB as JSON. */
  context?: Context;
  /** After this time, at most 365 days, the outcome is `timedOut`. The target may still commit. */
  timeoutMs?: number;
}

type ReplyTo<Given extends string, Names extends string, Reply, Context> =
  KnownName<Given, Names> | OwnMethod<NoInfer<Outcome<Reply, ReceivedOrNull<Context>>>>;

/**
 * The effects of a turn are committed with its state, and only if the handler returns. `Names` are the actor's own
 * methods.
 */
export interface DurableContext<State, Names extends string = string> extends ActorContext<State> {
  /** Grows with each commit of the actor, so it can serve as a fencing token. */
  readonly version: bigint;
  /** For a reminder's message: how many of its ticks were skipped. */
  readonly missedTicks: bigint;
  /** 1 plus the message's failures that count towards the retry policy. */
  readonly attempt: number;

  /** Sends a message to a durable actor, which handles it once. */
  send<Api extends DurableApi, Method extends MethodOf<Api>>(
    actor: ActorName<Api>,
    method: Method,
    ...rest: WithArgument<ArgumentOf<Api, Method>>
  ): void;
  /** Sends to an actor whose name is a plain string, so the method and its types are not checked. */
  send(actor: UntypedName, method: string, argument?: unknown): void;

  /** Like `send`, but the reply or error comes back once, in a later turn. It never becomes a dead letter. */
  request<Api extends DurableApi, Method extends MethodOf<Api>, Given extends string, Context = undefined>(
    actor: ActorName<Api>,
    method: Method,
    argument: ArgumentOf<Api, Method>,
    options: RequestOptions<ReplyTo<Given, Names, ReplyOf<Api, Method>, Context>, Context>,
  ): void;
  /** Sends a request to an actor whose name is a plain string, so the method and its types are not checked. */
  request<Given extends string, Context = undefined>(
    actor: UntypedName,
    method: string,
    argument: unknown,
    options: RequestOptions<ReplyTo<Given, Names, never, Context>, Context>,
  ): void;

  /** Starts a run when the turn commits. If the ID has a run with another input, the start becomes its dead letter. */
  startWorkflow<Input, Result>(
    workflow: Workflow<Input, Result>,
    id: string,
    ...input: WithArgument<NoInfer<Input>>
  ): void;
  /** The workflow is given by its name, so the input is not checked. */
  startWorkflow(workflow: string, id: string, input?: unknown): void;

  /** Replaces the reminder of the same name. Setting a cron reminder exactly as it is changes nothing. */
  remind<Argument>(
    name: string,
    schedule: Schedule,
    method: OwnMethod<Argument>,
    ...rest: WithArgument<NoInfer<Argument>>
  ): void;
  /** Replaces the reminder of the same name. The method is given by its name. */
  remind<Given extends string>(
    name: string,
    schedule: Schedule,
    method: KnownName<Given, Names>,
    argument?: unknown,
  ): void;

  /** Cancels the reminder of this name when the turn commits. */
  cancelReminder(name: string): void;
  /** Deletes the stored state, and resets `state` to its initial value. */
  deleteState(): void;
  /**
   * Makes the turn's commit remove the actor's state, reminders and dead letters, also those that the turn sets. Its
   * reply and messages are delivered. Messages that still wait meet a fresh actor, but the outcomes of its requests so
   * far are dropped.
   */
  deleteActor(): void;
}

/** Another name for DurableContext. */
export type JobContext<State, Names extends string = string> = DurableContext<State, Names>;

/** The `throttle` method, which the contexts of all actors and steps have. */
export type Throttling = Pick<ActorContext<unknown>, "throttle">;
