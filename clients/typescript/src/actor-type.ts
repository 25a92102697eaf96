import type { ActorContext, DurableContext, HookContext } from "./actor-context.js";
import type { TypedActorType } from "./typed-calls.js";
import type { Flow } from "./workflow.js";

/** Annotate the argument with the type that callers send. It is parsed JSON, which only `decoders` check. */
export type ActorMethod<Context> = (context: Context, argument: never) => unknown;

export interface ActorDefinition<State, Context, Name extends string> {
  /** The part of an actor's name before the colon. */
  name: string;
  /** Makes the initial state. */
  state: () => State;
  methods: Record<Name, ActorMethod<Context>>;
  /**
   * For some methods, a function that gets the parsed argument and returns it for the handler, such as a schema's
   * `parse`. If it throws, the message goes to another worker, or soon becomes a dead letter.
   */
  decoders?: NoInfer<Partial<Record<Name, (argument: unknown) => unknown>>>;
  /** Methods without effects, whose asks are not written to the log. */
  readOnly?: readonly NoInfer<Name>[];
  /** Methods that only reminders and other actors may send. */
  internal?: readonly NoInfer<Name>[];
  /** An actor is passivated after this time without messages. The default is 2 minutes. */
  idleTimeoutMs?: number;
  /** The time limit of one running handler. The default is 30 s; at most an hour. */
  turnTimeoutMs?: number;
  /** Runs as a part of an instance's first turn. If it throws, that turn fails, and the next one tries again. */
  onActivate?: (context: HookContext<NoInfer<State>>) => unknown;
  /** Runs when an instance has ended and its handler has returned, but not after a crash. It has 5 s. */
  onPassivate?: (context: HookContext<NoInfer<State>>) => unknown;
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
  /**
   * Unless this is false, a node varies each pause by up to 20%, within `maxBackoffMs`, so that messages that fail
   * together return apart.
   */
  jitter?: boolean;
}

export interface DurableDefinition<
  State,
  Name extends string,
  Context = DurableContext<State, NoInfer<Name>>,
> extends ActorDefinition<State, Context, Name> {
  /** Methods that get the `Outcome` of a request. They are internal. */
  replies?: readonly NoInfer<Name>[];
  /** Stored with the state. The default is 1. */
  schemaVersion?: number;
  retry?: RetryPolicy;
  /** While so many messages wait for an actor, a client's tell fails. The default and the maximum are 1,024. */
  inboxCapacity?: number;
  /** Converts a state with a lower schema version. If it throws, the actor is suspended. */
  migrate?: (stored: unknown, fromVersion: number) => NoInfer<State>;
}

/** What Client.host takes. */
export type ActorType = DurableDefinition<unknown, string> & {
  durable: boolean;
  /** Only for a workflow, which has no methods. */
  workflow?: { run: (flow: Flow, input: unknown) => Promise<unknown>; keepMs: number };
  /** Only for a group of steps. */
  steps?: { compensations: readonly string[] };
};

type MethodsOf<Name extends string, Context> = Record<Name, ActorMethod<Context>>;

/** The parts of a definition from which the types of calls are inferred. Where the result goes must not count. */
interface Inferred<Type, Methods, Internal> {
  name: Type;
  methods: Methods;
  internal?: readonly Internal[];
}

/** Defines actors whose state is JSON, and is stored in the cluster. */
export function durableActor<
  State,
  Name extends string,
  Methods extends MethodsOf<Name, DurableContext<State, Name>> = MethodsOf<Name, DurableContext<State, Name>>,
  Internal extends string = string,
  Type extends string = string,
>(
  definition: DurableDefinition<State, Name> & Inferred<Type, Methods, Internal> & { replies?: readonly Internal[] },
): TypedActorType<{
  type: NoInfer<Type>;
  state: NoInfer<State>;
  methods: NoInfer<Methods>;
  internal: NoInfer<Internal>;
  durable: true;
}> {
  return { ...definition, durable: true } as ActorType;
}

/** Defines actors whose state is any value, and lasts until they are passivated or their host disconnects. */
export function virtualActor<
  State,
  Name extends string,
  Methods extends MethodsOf<Name, ActorContext<State>> = MethodsOf<Name, ActorContext<State>>,
  Internal extends string = string,
  Type extends string = string,
>(
  definition: ActorDefinition<State, ActorContext<State>, Name> & Inferred<Type, Methods, Internal>,
): TypedActorType<{
  type: NoInfer<Type>;
  state: NoInfer<State>;
  methods: NoInfer<Methods>;
  internal: NoInfer<Internal>;
  durable: false;
}> {
  return { ...definition, durable: false } as ActorType;
}
