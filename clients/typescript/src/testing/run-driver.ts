// Joins a run's state machine to its actor in this process: to its messages, its inbox and its outbox.
import type { MessageInitShape } from "@bufbuild/protobuf";

import { codeOf } from "../errors.js";
import type { InvocationResult_Turn, RunCommand_Make, RunHistorySchema } from "../gen/troupe/actor/v1/host_pb.js";
import { Run_Entry_Kind as Kind } from "../gen/troupe/actor/v1/virtual_pb.js";
import { isRequest } from "../workflow-entry.js";
import { CallFailure, handlerError } from "./call-failure.js";
import type { MemoryActor, Surroundings } from "./memory-actor.js";
import type { Message } from "./memory-inbox.js";
import { bytesOf, digest, LIMITS, typeOf } from "./node-rules.js";
import { type Dispatch, RunMachine } from "./run-machine.js";

export class RunDriver {
  machine: RunMachine;
  /** The request by which another run waits for this one as its child. */
  private parent?: Message;
  /** The sender of that request, which is kept after the answer. */
  parentName?: string;

  constructor(
    private readonly actor: MemoryActor,
    private readonly node: Surroundings,
  ) {
    this.machine = this.newMachine();
  }

  /** The kit replays from the top each time, which also tests that the function is deterministic. */
  get history(): MessageInitShape<typeof RunHistorySchema> & { outcomes: unknown[] } {
    const { begunMs, inputJson, seen, entries, outcomes } = this.machine;
    return {
      beginning: { timeMs: BigInt(begunMs), inputJson, replayedOutcomes: seen },
      entries: entries.map(({ make: { kind, name, argumentHash } }) => ({ kind, name, argumentHash })),
      outcomes: [...outcomes],
    };
  }

  /** Takes a client's message. Returns false if it is dropped, and throws a CallFailure if it is refused. */
  accept({ method, json }: Message): boolean {
    const isAccepted = this.machine.receive(method, json, this.node.nowMs);
    this.commit();
    return isAccepted;
  }

  /** Takes another actor's message. */
  receive(message: Message): void {
    const { machine, actor } = this;
    if (message.callResult) {
      const [startedMs, epoch, index = -1] = JSON.parse(message.contextJson ?? "") as number[];
      // Otherwise the call is from before a restart, or from an earlier run of this name.
      if (startedMs === machine.startedMs && epoch === machine.epoch) {
        machine.finishCall(index, message.callResult, this.node.nowMs);
      }
    } else if (message.withdrawal) {
      const json = JSON.stringify({ withdraw: message.withdrawal === "withdraw" });
      const isParent = this.parent?.sender === message.sender && this.parent?.contextJson === message.contextJson;
      if (isParent) machine.receive("cancel", json, this.node.nowMs);
    } else {
      try {
        this.receiveCall(message);
      } catch (error) {
        if (!(error instanceof CallFailure)) throw error;
        if (message.replyMethod) actor.reply(message, error);
        else actor.inbox.addDeadLetter(actor.inbox.numbered(message), error, this.node.nowMs);
      }
    }
    this.commit();
  }

  /** Finishes the timers that are due, or lets the run expire. */
  tick(): void {
    const { nowMs } = this.node;
    if (this.machine.dueMs > nowMs) return;
    if (this.machine.hasExpired(nowMs)) this.machine = this.newMachine();
    else this.machine.tick(nowMs);
    this.commit();
  }

  /** Takes the turn of a replay that has seen so many outcomes. Throws if a node would refuse that turn. */
  apply(turn: InvocationResult_Turn, seen: number): void {
    const { actor, node, machine } = this;
    for (const { command } of turn.commands) {
      if (command.case !== "make" || !isRequest(command.value)) continue;
      const target = this.targetOf(command.value, machine.epoch);
      node.sendLog.add(actor.name, { sends: [target] });
      if (typeOf(target.actor, node.declarations).workflowKeepMs > 0n !== (command.value.kind === Kind.CHILD)) {
        throw new CallFailure("MALFORMED", `${target.actor}: flow.call needs a step, and flow.start a workflow`);
      }
    }
    machine.apply(turn, seen, node.nowMs);
  }

  /** Lets the world see what the machine has done. */
  commit(): void {
    const { actor, machine, parent } = this;
    for (const dispatch of machine.dispatches.splice(0)) actor.outbox.push(this.messageOf(dispatch));
    if (parent && machine.hasEnded) {
      const { error, resultJson } = machine;
      this.parent = undefined;
      const answer = error ? handlerError(codeOf(error.code), error.message) : resultJson;
      actor.reply({ ...parent, mayHaveRun: true }, answer, error?.type);
    }
    if (machine.needsReplay && actor.inbox.messages.length === 0) {
      actor.inbox.push({ method: "replay", json: "", isReplay: true });
    }
    actor.onCommit();
    this.node.onTurn(actor);
    actor.wake();
  }

  private receiveCall(message: Message): void {
    const { actor, machine, parent } = this;
    if (message.isStep && parent)
      throw handlerError("ALREADY_EXISTS", `${parent.sender ?? ""} waits for ${actor.name}`);
    const isAccepted = machine.receive(message.method, message.json, this.node.nowMs);
    if (message.isStep) [this.parent, this.parentName] = [message, message.sender];
    else actor.reply(message, String(isAccepted));
  }

  private newMachine(): RunMachine {
    return new RunMachine(this.actor.name, () => Number(this.actor.type.workflowKeepMs));
  }

  /** The actor that does the work of a call or a child. */
  targetOf({ kind, name, entry, childId }: RunCommand_Make, epoch: number): { actor: string; method: string } {
    const run = this.actor.name;
    const suffix = `/${this.machine.startedMs ?? 0}.${epoch}.${entry}`;
    const id = (bytesOf(run, suffix) > LIMITS.idBytes ? digest(run) : run) + suffix;
    if (kind === Kind.CHILD) return { actor: `${name}:${childId || id}`, method: "start" };
    const dot = name.lastIndexOf(".");
    return { actor: `${name.slice(0, dot)}:${id}`, method: name.slice(dot + 1) };
  }

  private messageOf({ make, epoch, withdrawal }: Dispatch): Message & { actor: string } {
    const target = this.targetOf(make, epoch);
    const contextJson = JSON.stringify([this.machine.startedMs, epoch, make.entry]);
    if (withdrawal) return { ...target, json: "", contextJson, withdrawal };
    const json = make.kind === Kind.CHILD ? `{"input":${make.argumentJson}}` : make.argumentJson;
    return { ...target, json, contextJson, replyMethod: "step_done", isStep: true };
  }
}
