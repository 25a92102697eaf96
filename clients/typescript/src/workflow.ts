// How a program defines workflows and their steps. Read next: workflow-turn.ts, and then workflow-replay.ts.
import type { DurableContext } from "./actor-context.js";
import type { ActorMethod, ActorType, RetryPolicy } from "./actor-type.js";
import { checkingResult, DoNotRetryError, invalid } from "./errors.js";
import { toJson } from "./json.js";
import type { ActorApi, ArgumentOf, MethodOf, ReceivedOrNull, ReplyOf, WithArgument } from "./typed-calls.js";
import { byteLength, inRange } from "./values.js";
import { checkStepName, MAX_DURATION_MS } from "./workflow-state.js";
import { runMethods } from "./workflow-turn.js";

/** What a step gets. Its `messageId` is the same in each attempt, so use it as the idempotency key of an effect. */
export interface StepContext
  extends
    Pick<DurableContext<unknown>, "actor" | "sender" | "messageId" | "attempt" | "timeMs" | "signal" | "ask">,
    Pick<DurableContext<unknown>, "throttle" | "client" | "traceparent" | "tracestate"> {}

export interface StepsDefinition<Methods> {
  /** The group is an actor type of this name. */
  name: string;
  methods: Methods;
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

/**
 * What a workflow's function gets. The function runs again from the top whenever something has arrived, so it must be
 * deterministic, and await only the promises of this object. `Promise.all` and `Promise.allSettled` work.
 * `Promise.race` and `Promise.any` do not: the function continues only when all that it has awaited is finished.
 */
export interface Flow<Input = unknown> {
  /** The run's ID: "17" for the run "order:17". */
  readonly id: string;
  /** When the latest of the awaited steps, signals and sleeps finished, in milliseconds since 1970. */
  readonly timeMs: number;

  /** Starts a step at once. The promise gives its result, or its TroupeError once the retries have ended. */
  call<Methods, Step extends MethodOf<StepApi<Methods>>>(
    group: Steps<Methods>,
    step: Step,
    ...rest: WithArgument<ArgumentOf<StepApi<Methods>, Step>>
  ): Promise<ReplyOf<StepApi<Methods>, Step>>;
  /** Starts a step of a group that is given by its name, so the step and its types are not checked. */
  call<Result = unknown>(group: string, step: string, argument?: unknown): Promise<Result>;

  /** Gives the value of the oldest unread signal of this name, and waits if there is none. Its type is not checked. */
  signal<Value = unknown>(name: string): Promise<Value>;
  /** Gives undefined if no signal has come within the timeout. */
  signal<Value = unknown>(name: string, options: { timeoutMs?: number }): Promise<Value | undefined>;

  /** Waits without holding a worker. A negative duration counts as 0. */
  sleep(ms: number): Promise<void>;
  /** Guards a change of the code: false in a run that had passed this point before the change, and otherwise true. */
  changed(name: string): boolean;
  /** Runs the function anew with this input and an empty log. Unread signals stay. The promise never settles. */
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
const UNLIMITED_ATTEMPTS = 2 ** 32 - 1;

/** Defines a group of steps, which do the work of workflows. Give it to `Client.host`. */
export function steps<Methods extends Record<string, ActorMethod<StepContext>>>(
  definition: StepsDefinition<Methods>,
): Steps<Methods> {
  const names = Object.keys(definition.methods);
  for (const name of names) checkStepName(name);
  const methods = Object.fromEntries(
    Object.entries(definition.methods).map(([name, step]) => [name, stepMethod(`${definition.name}.${name}`, step)]),
  );
  return { ...definition, durable: true, state: () => null, methods, internal: names };
}

function stepMethod(name: string, step: ActorMethod<StepContext>): ActorMethod<DurableContext<unknown>> {
  const subject = `the result of the step "${name}"`;
  return async (context, argument) => {
    // Each call has an actor of its own, which would otherwise stay in memory until it counts as idle.
    context.passivate();
    const result = await step(context, argument);
    // The node would refuse an overlong result too, but without naming the step.
    const bytes = byteLength(checkingResult(() => toJson(result, subject)));
    if (bytes <= MAX_RESULT_BYTES) return result;
    const cause = `${subject} has ${bytes} bytes, and the limit is ${MAX_RESULT_BYTES}`;
    throw new DoNotRetryError(`${cause}; keep large data in keys`, "OUT_OF_RANGE");
  };
}

/** Defines a workflow: a function that continues where it was after any crash. Give it to `Client.host`. */
export function workflow<Input, Result>(
  definition: WorkflowDefinition<Input, Result>,
): Workflow<Input, ReceivedOrNull<Result>> {
  const { name, run } = definition as WorkflowDefinition<unknown, unknown>;
  if (typeof run !== "function") invalid(`the workflow ${name} needs a function run`);
  const keepMs = inRange(`${name}: keepMs`, definition.keepMs, 1, MAX_DURATION_MS) ?? DEFAULT_KEEP_MS;
  return {
    name,
    durable: true,
    state: () => null,
    methods: runMethods(run, keepMs),
    replies: ["step_done"],
    internal: ["wake", "expire"],
    // An outcome that became a dead letter would leave its run waiting.
    retry: { maxAttempts: UNLIMITED_ATTEMPTS },
  };
}
