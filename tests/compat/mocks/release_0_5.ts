// Complete mocks of the types that release 0.5 added or extended, without type assertions. Never edit a mock to make it
// compile (docs/internals/releasing.md).
import * as troupe from "@troupe/client";
import type { State } from "./release_0_3.js";
import { counter, counterRef, durableContext } from "./release_0_4.js";

declare const error: troupe.TroupeError;

export const jobContext: troupe.JobContext<State> = { ...durableContext, attempt: 1, deleteActor() {} };

// Handlers rely on the added members being required.
function finish(context: troupe.JobContext<State>, limit: number): void {
  if (context.attempt > limit) throw new troupe.DoNotRetryError("too many attempts");
  context.deleteActor();
}

export const job = troupe.durableActor({
  name: "job",
  state: (): State => ({ count: 0 }),
  methods: { finish, relay: (context, limit: number) => finish(context, limit) },
  decoders: { finish: (argument: unknown) => Number(argument) },
  inboxCapacity: 100,
});

// A test passes its mock to the handlers of a definition.
export function callHandler(
  definition: troupe.DurableDefinition<State, "get", troupe.JobContext<State>>,
  argument: never,
): void {
  definition.methods.get(jobContext, argument);
}

export const deadLetter: troupe.DeadLetterInfo = {
  actor: "counter:1",
  number: 1n,
  method: "get",
  argument: null,
  argumentOmitted: false,
  sender: "",
  reminder: "",
  error: "",
  failedMs: 0,
};
export const status: troupe.ActorStatus<State> = {
  exists: true,
  version: 1n,
  state: { count: 0 },
  schemaVersion: 1,
  stateOmitted: false,
  idle: true,
  running: false,
  queued: 0,
  attempt: 0,
  lastError: "",
  deadLetterCount: 1,
  deadLetters: [deadLetter],
};
export const managedRef: troupe.ManagedActorRef<troupe.ApiOf<typeof counter>> = {
  ...counterRef,
  status: async (_options?: troupe.CallOptions) => status,
  waitIdle: async (_options?: troupe.CallOptions) => status,
  delete: async (_options?: troupe.CallOptions) => true,
  async *deadLetters(_options?: troupe.CallOptions) {
    yield deadLetter;
  },
  replayDeadLetters: async (_options?: troupe.CallOptions) => 1,
};

export const replayed: troupe.Replayed = { count: 1, skipped: 0 };
export const timedOut: troupe.Outcome<number, null> = { context: null, error, timedOut: true };
export const requestOptions: troupe.RequestOptions<"got"> = { replyTo: "got", timeoutMs: 1000 };
export const appendOptions: troupe.AppendOptions = { idempotencyKey: "order 17" };
export const subscribeOptions: troupe.SubscribeOptions = { concurrency: 4, ordered: true };
