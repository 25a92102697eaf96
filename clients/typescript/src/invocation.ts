import type { MessageInitShape } from "@bufbuild/protobuf";

import type { ActorType } from "./actor-type.js";
import { checkingResult, handlerFailure, IncompatibleStateError, invalid, onlyRetriesLater } from "./errors.js";
import { errorTypeOf, publicErrorOf, TroupeError } from "./errors.js";
import { type Invocation, type Invocation_Turn, InvocationResult_TurnSchema } from "./gen/troupe/actor/v1/host_pb.js";
import type { Instance } from "./instance.js";
import { fromJson, toJson } from "./json.js";
import type { Result } from "./result-batch.js";
import { encodeSparse } from "./sparse-encoding.js";
import { after } from "./time.js";
import { type Host, Turn } from "./turn.js";
import { Replay, type WorkflowFunction } from "./workflow-replay.js";

type TurnResult = MessageInitShape<typeof InvocationResult_TurnSchema>;

const ENOUGH_RESULT_BYTES = 256 << 10;
const MAX_RESULT_BYTES = 1536 << 10;
// Finished turns wait no longer than this for later ones.
const ENOUGH_MS = 50;

/** Gives the state as this SDK writes it, so that a change can be seen in the text. Empty if there is none. */
function storedState(type: ActorType, { stateJson, schemaVersion }: Invocation): string {
  if (stateJson === "") return "";
  const stored = fromJson(stateJson, "state");
  const current = type.schemaVersion ?? 1;
  if (schemaVersion > current) {
    throw new Error(`the state has schema version ${schemaVersion}, and this host has ${current}; upgrade it`);
  }
  // A state that is nested too deeply can still be replaced.
  const state = schemaVersion < current && type.migrate ? type.migrate(stored, schemaVersion) : stored;
  return toJson(state, "state", "state", Infinity) || invalid("migrate must return the state");
}

/** A stored state that is nested too deeply can still be read. */
function stateAfter({ state }: Turn, before: string): string {
  try {
    return toJson(state, "state", "state");
  } catch (error) {
    if (toJson(state, "state", "state", Infinity) === before) return before;
    throw error;
  }
}

function effectsOf(type: ActorType, method: string, turn: Turn, before: string) {
  if (turn.deletesActor) return { deletesActor: true, deletesState: true, sends: turn.sends };
  const after = stateAfter(turn, before);
  if (after === "") invalid("the state is undefined; call deleteState() instead");
  const { sends, reminders, resetTo } = turn;
  const deleted = resetTo !== undefined;
  const changed = after !== (resetTo ?? before);
  if (changed || deleted || sends.length + reminders.length > 0) checkMayHaveEffects(type, method);
  return { stateJson: changed ? after : "", deletesState: deleted && !changed, sends, reminders };
}

function checkMayHaveEffects(type: ActorType, method: string): void {
  if (!type.readOnly?.includes(method)) return;
  throw new TroupeError("FAILED_PRECONDITION", `${method} has effects; remove it from readOnly`);
}

function encodeTurn(result: TurnResult): Uint8Array {
  const encoded = encodeSparse(InvocationResult_TurnSchema, result);
  if (encoded.length <= MAX_RESULT_BYTES) return encoded;
  const cause = `the turn's reply and effects have ${encoded.length} bytes`;
  throw new TroupeError("OUT_OF_RANGE", `${cause}; at most ${MAX_RESULT_BYTES}`);
}

/** One invocation: turns of one actor, which run in order. */
export class Run {
  private abandoned?: TroupeError;
  private turn?: Turn;
  private stateJson = "";
  // No turn but the first starts after this time.
  private lastStart = 0;

  constructor(
    private readonly type: ActorType,
    private readonly instance: Instance,
    private readonly invocation: Invocation,
    private readonly host: Host,
  ) {}

  /** Starts no further handler. */
  abandon(reason: TroupeError): void {
    this.abandoned ??= reason;
    this.lastStart = 0;
    this.turn?.abandon();
  }

  /** That of the turn which is running, or is about to. */
  get messageId(): string {
    return (this.turn ?? this.invocation.turns[0])?.messageId ?? "";
  }

  get asking(): boolean {
    return this.turn?.asking ?? false;
  }

  /**
   * Runs the first turns. Whatever a handler throws becomes the result of its turn. `sendEarly` gets the results that
   * would otherwise wait for a slow turn.
   */
  async run(sendEarly: (result: Result) => void): Promise<Result> {
    const { type, instance, invocation } = this;
    const { id } = invocation;
    if (this.abandoned) return { id, turns: [encodeTurn(handlerFailure(this.abandoned))] };
    this.lastStart = performance.now() + ENOUGH_MS;
    try {
      if (type.durable) this.stateJson = storedState(type, invocation);
    } catch (error) {
      return this.stateFailure(error);
    }

    const turns: Uint8Array[] = [];
    let size = 0;
    const add = (turn: Uint8Array) => {
      turns.push(turn);
      size += turn.length;
    };
    const timeUp = () => {
      this.lastStart = 0;
      // Even without a finished turn, or after being abandoned, this tells the node which one is running.
      sendEarly({ id, turns: turns.splice(0), more: true });
    };
    const cancelTimer = invocation.turns.length > 1 ? after(ENOUGH_MS, timeUp) : undefined;
    for (const message of invocation.turns) {
      try {
        if (type.onActivate && !instance.active) await this.activate(message);
        instance.active = true;
        const result = await this.runTurn(message);
        add(checkingResult(() => encodeTurn(result)));
        this.keepState(result);
        if (result.passivate || result.deletesActor) break;
      } catch (error) {
        if (IncompatibleStateError.is(error)) {
          // A result has either turns or this error. After the earlier turns, the message comes again.
          if (turns.length > 0) break;
          cancelTimer?.();
          return this.stateFailure(error);
        }
        add(encodeTurn(this.failureOf(message, error)));
        if (message.messageId !== "") break;
      }
      if (size >= ENOUGH_RESULT_BYTES || performance.now() >= this.lastStart) break;
    }
    cancelTimer?.();
    if (type.durable && type.onPassivate) instance.stateJson = this.stateJson;
    return { id, turns };
  }

  private stateFailure(error: unknown): Result {
    const { id, actor } = this.invocation;
    this.host.log(`cannot read the state of ${actor}`, error);
    return { id, stateError: handlerFailure(error).error };
  }

  private keepState({ stateJson = "", deletesState }: TurnResult): void {
    // The passivation hook must not see the state of a turn that the node has given up.
    if (!this.abandoned && (stateJson || deletesState)) this.stateJson = stateJson;
  }

  private failureOf({ method, messageId }: Invocation_Turn, error: unknown): TurnResult {
    if (!onlyRetriesLater(error) && !this.abandoned) {
      this.host.log(`in message ${messageId}, ${method} of ${this.invocation.actor} failed`, error);
    }
    const errorType = this.type.steps && errorTypeOf(error);
    return { ...handlerFailure(error), publicError: publicErrorOf(error), errorType };
  }

  private async activate(message: Invocation_Turn): Promise<void> {
    const { type, instance } = this;
    await this.host.awaitPassivation(this.invocation.actor);
    this.checkNotAbandoned();
    const before = type.durable ? this.durableState() : undefined;
    const turn = this.newTurn(message, before === undefined ? type.state() : fromJson(before, "state"));
    await turn.activate();
    if (before === undefined) instance.state = turn.state;
    else if (stateAfter(turn, before) !== before) {
      throw new TroupeError("FAILED_PRECONDITION", "onActivate has changed the state; do that in a method");
    }
    instance.active = true;
    this.checkNotAbandoned();
  }

  private checkNotAbandoned(): void {
    if (this.abandoned) throw this.abandoned;
  }

  private runTurn(message: Invocation_Turn): Promise<TurnResult> {
    const { workflow, durable } = this.type;
    if (workflow) return this.runReplay(workflow.run);
    return durable ? this.runDurable(message) : this.runVirtual(message);
  }

  private runReplay(workflow: WorkflowFunction): Promise<TurnResult> {
    const { instance } = this;
    const { actor, history } = this.invocation;
    if (history?.beginning)
      instance.replay = new Replay(workflow, actor, history.beginning, history.entries, this.host.log);
    if (!history || !instance.replay)
      throw new TroupeError("INTERNAL", `the node has not sent the history of ${actor}`);
    return instance.replay.advance(history.outcomes);
  }

  /** Runs the handler, and gives the results that any actor may have. */
  private async runHandler({ method }: Invocation_Turn, turn: Turn) {
    const replyJson = await turn.run();
    const { tells, passivates, deletesActor } = turn;
    if (tells.length > 0 || deletesActor) checkingResult(() => checkMayHaveEffects(this.type, method));
    return { replyJson, tells, passivate: passivates };
  }

  private async runVirtual(message: Invocation_Turn): Promise<TurnResult> {
    const { type, instance } = this;
    const turn = this.newTurn(message, "state" in instance ? instance.state : type.state());
    try {
      return await this.runHandler(message, turn);
    } finally {
      instance.state = turn.state;
    }
  }

  // Each turn gets its own copy of the state, so a failed one leaves no trace.
  private async runDurable(message: Invocation_Turn): Promise<TurnResult> {
    const before = this.durableState();
    const turn = this.newTurn(message, fromJson(before, "state"));
    const result = await this.runHandler(message, turn);
    return Object.assign(
      result,
      checkingResult(() => effectsOf(this.type, message.method, turn, before)),
    );
  }

  private durableState(): string {
    return (this.stateJson ||= toJson(this.type.state(), "state", "state"));
  }

  private newTurn(message: Invocation_Turn, state: unknown): Turn {
    return (this.turn = new Turn(this.type, this.invocation, message, state, this.instance, this.host));
  }
}
