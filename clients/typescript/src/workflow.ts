// How a program defines workflows and their steps. Read next: workflow-replay.ts.
import type { DurableContext } from "./actor-context.js";
import type { ActorMethod, ActorType, RetryPolicy } from "./actor-type.js";
import { DoNotRetryError, invalid, messageOf, TroupeError } from "./errors.js";
import { toJson } from "./json.js";
import type { ActorApi, ArgumentOf, MethodOf, ReceivedOrNull, ReplyOf, WithArgument } from "./typed-calls.js";
import { byteLength, inRange } from "./values.js";
import { checkStepName, MAX_DURATION_MS } from "./workflow-entry.js";

/** What a step gets. Its `messageId` is the same in each attempt, so use it as the idempotency key of an effect. */
export interface StepContext
  extends
    Pick<DurableContext<unknown>, "actor" | "sender" | "messageId" | "attempt" | "timeMs" | "signal" | "ask">,
    Pick<DurableContext<unknown>, "throttle" | "client" | "traceparent" | "tracestate"> {}

export interface StepsDefinition<Methods> {
  /** The group is an actor type of this name. */
  name: string;
  methods: Methods;
  /** The steps that undo others, such as a refund. No cancellation stops them. */
  compensations?: readonly NoInfer<keyof Methods & string>[];
  /** As for an actor: functions that check the arguments of some steps. */
  decoders?: NoInfer<Partial<Record<keyof Methods, (argument: unknown) => unknown>>>;
  /** When a failing step is given up, so that the workflow gets its error. The default is 5 attempts. */
  retry?: RetryPolicy;
  /** The time limit of one attempt. The default is 30 s; at most an hour. */
  turnTimeoutMs?: number;
}

/** What `steps` returns. Only the type checker uses `Methods`. */
// eslint-disable-next-line @typescript-eslint/no-empty-object-type, @typescript-eslint/no-unused-vars
export interface Steps<Methods> extends ActorType {}

type StepApi<Methods> = Omit<ActorApi, "methods"> & { methods: Methods };

/** The promise of a step, a child run, a wait or a sleep. */
export interface Handle<Value = unknown> extends Promise<Value> {
  /** Lets the run end without this step or child, whatever becomes of it. Otherwise a run waits for those it forgot. */
  detach(): void;
}

/**
 * What a workflow's function gets. Any worker may run the function again from the top, so it must be deterministic, and
 * await only the promises of this object, and those that it derives from them.
 */
export interface Flow<Input = unknown> {
  /** The run's ID: "17" for the run "order:17". */
  readonly id: string;
  /** When the latest of the awaited steps, signals and sleeps finished, in milliseconds since 1970. */
  readonly timeMs: number;
  /** The function is repeating what it has done before. Use this to log each line once, and never to choose a call. */
  readonly replaying: boolean;

  /** Starts a step at once. The promise gives its result, or its TroupeError once the retries have ended. */
  call<Methods, Step extends MethodOf<StepApi<Methods>>>(
    group: Steps<Methods>,
    step: Step,
    ...rest: WithArgument<ArgumentOf<StepApi<Methods>, Step>>
  ): Handle<ReplyOf<StepApi<Methods>, Step>>;
  /** The group is given by its name, so the types are not checked, and the call has to say if it is a compensation. */
  call<Result = unknown>(
    group: string,
    step: string,
    argument?: unknown,
    options?: { compensation?: boolean },
  ): Handle<Result>;

  /** Starts a child run at once. The promise gives its result or error. The default ID is unique to this call. */
  start<ChildInput, Result>(
    workflow: Workflow<ChildInput, Result>,
    ...rest: WithArgument<NoInfer<ChildInput>, [options: { id?: string }]>
  ): Handle<Result>;
  /** The workflow is given by its name, so the types are not checked. */
  start<Result = unknown>(workflow: string, input?: unknown, options?: { id?: string }): Handle<Result>;

  /** Gives the value of the oldest unread signal of this name, and waits if there is none. Its type is not checked. */
  signal<Value = unknown>(name: string): Handle<Value>;
  /** Gives undefined if no signal has come within the timeout. */
  signal<Value = unknown>(name: string, options: { timeoutMs?: number }): Handle<Value | undefined>;

  /** Waits without holding a worker. A negative duration counts as 0. */
  sleep(ms: number): Handle<void>;

  /**
   * Gives the index of the handle that finishes first, which you then await for its value. The others go on. A wait
   * that has lost leaves its signal to the next wait for that name.
   */
  first(handles: readonly Handle[]): Promise<number>;
  /** Gives the key of the handle that finishes first: `await flow.first({ paid, expired })`. */
  first<Key extends string>(handles: Readonly<Record<Key, Handle>>): Promise<Key>;

  /** Like `Promise.all`, but waits for all before it throws the first error, so a compensation overtakes no step. */
  all<Promises extends readonly PromiseLike<unknown>[] | []>(
    promises: Promises,
  ): Promise<{ -readonly [Index in keyof Promises]: Awaited<Promises[Index]> }>;

  /** Shows this value, of at most 4 KiB as JSON, in the run's status. */
  setProgress(value: unknown): void;
  /** Guards a change of the code: false in a run that had passed this point before the change, and otherwise true. */
  changed(name: string): boolean;
  /** Runs the function anew with this input and an empty history. Unread signals stay. The promise never settles. */
  restart(input: Input): Promise<never>;
}

export interface WorkflowDefinition<Input, Result> {
  /** The workflow is an actor type of this name. */
  name: string;
  /** A TroupeError ends the run as failed. Any other exception counts as a bug: the run waits until that is fixed. */
  run: (flow: Flow<NoInfer<Input>>, input: Input) => Promise<Result>;
  /** A finished run is deleted after this time. The default is 30 days. */
  keepMs?: number;
}

/** What `workflow` returns. Only the type checker uses `Input` and `Result`. */
// eslint-disable-next-line @typescript-eslint/no-empty-object-type, @typescript-eslint/no-unused-vars
export interface Workflow<Input, Result> extends ActorType {}

const DEFAULT_KEEP_MS = 30 * 86_400_000;
// A turn's 768 KiB also hold the names in its reply.
const MAX_RESULT_BYTES = 764 << 10;

/** Defines a group of steps, which do the work of workflows. Give it to `Client.host`. */
export function steps<Methods extends Record<string, ActorMethod<StepContext>>>(
  definition: StepsDefinition<Methods>,
): Steps<Methods> {
  const { name, compensations = [] } = definition;
  const methods: ActorType["methods"] = definition.methods;
  const names = Object.keys(methods);
  for (const step of names) checkStepName(step);
  const stray = compensations.find((step) => !names.includes(step));
  if (stray !== undefined) invalid(`${name} lists ${stray} among its compensations, but has no such step`);
  return { ...definition, durable: true, state: () => null, methods, internal: names, steps: { compensations } };
}

export function stepResultJson(step: string, result: unknown): string {
  const subject = `the result of the step "${step}"`;
  let json;
  try {
    json = toJson(result, subject);
  } catch (error) {
    // The step has done its work, so the workflow must not compensate before a corrected worker has had its chance.
    throw new TroupeError("INTERNAL", messageOf(error));
  }
  // The node would refuse an overlong result too, but without naming the step.
  const bytes = byteLength(json);
  if (bytes <= MAX_RESULT_BYTES) return json;
  const cause = `${subject} has ${bytes} bytes, and the limit is ${MAX_RESULT_BYTES}`;
  throw new DoNotRetryError(`${cause}; keep large data in keys`, "OUT_OF_RANGE");
}

/** Defines a workflow: a function that continues where it was after any crash. Give it to `Client.host`. */
export function workflow<Input, Result>(
  definition: WorkflowDefinition<Input, Result>,
): Workflow<Input, ReceivedOrNull<Result>> {
  const { name, run } = definition as WorkflowDefinition<unknown, unknown>;
  if (typeof run !== "function") invalid(`the workflow ${name} needs a function run`);
  const keepMs = inRange(`${name}: keepMs`, definition.keepMs, 1, MAX_DURATION_MS) ?? DEFAULT_KEEP_MS;
  return { name, durable: true, state: () => null, methods: {}, workflow: { run, keepMs } };
}
