import type { DescMessage } from "@bufbuild/protobuf";

import { type ActorStatus, getStatus, waitIdle } from "./actor-status.js";
import type { Caller, CallOptions } from "./caller.js";
import { type DeadLetterInfo, listDeadLetters, replayDeadLetters } from "./dead-letters.js";
import { ActorService, type CallSchema } from "./gen/troupe/actor/v1/actor_pb.js";
import { VirtualActorService } from "./gen/troupe/actor/v1/virtual_pb.js";
import { fromJson, toJson } from "./json.js";
import type { ActorApi, ArgumentOf, PublicMethodOf, ReplyOf, WithArgument } from "./typed-calls.js";
import type { Method } from "./wire.js";

export interface ActorCallOptions extends CallOptions {
  /** For a durable actor: calls with the same key take effect once, from any client, for at least 24 hours. */
  idempotencyKey?: string;
}

/** The option that sets Call.read_only. It is not public, because only the context of a turn knows when it applies. */
export const READ_ONLY = Symbol("read only");

/** An ActorRef whose methods, arguments and replies are those of an actor type. */
export interface TypedActorRef<Api extends ActorApi> extends Pick<
  ActorRef,
  "delete" | "deadLetters" | "replayDeadLetters"
> {
  readonly name: string;
  /** Calls a method, and waits for its reply. */
  ask<Name extends PublicMethodOf<Api>>(
    method: Name,
    ...rest: WithArgument<ArgumentOf<Api, Name>, [options: ActorCallOptions]>
  ): Promise<ReplyOf<Api, Name>>;
  /** Waits until the message is in the actor's mailbox. */
  tell<Name extends PublicMethodOf<Api>>(
    method: Name,
    ...rest: WithArgument<ArgumentOf<Api, Name>, [options: ActorCallOptions]>
  ): Promise<void>;
  /** A durable actor's committed state and unfinished work. It needs no turn and no worker. */
  status(options?: CallOptions): Promise<ActorStatus<Api["state"]>>;
  /** Waits until the actor has no work left, or throws DEADLINE_EXCEEDED at the timeout, which may be Infinity. */
  waitIdle(options?: CallOptions): Promise<ActorStatus<Api["state"]>>;
}

/** Another name for TypedActorRef. */
export type ManagedActorRef<Api extends ActorApi> = TypedActorRef<Api>;

/** Calls one actor with JSON. A call to a durable actor takes effect once, and any other at most once. */
export class ActorRef {
  constructor(
    private readonly caller: Caller,
    readonly name: string,
  ) {}

  /** Waits for the reply, which is undefined if there is none. Its type is not checked. */
  async ask<Reply = unknown>(method: string, argument?: unknown, options: ActorCallOptions = {}): Promise<Reply> {
    const chain = this.caller.currentChain;
    chain.asks++;
    try {
      const message = { actor: this.name, method, argument, callers: chain.actors };
      const { payload } = await callActor(this.caller, ActorService.method.ask, message, options);
      return (payload.case === "json" ? fromJson(payload.value) : undefined) as Reply;
    } finally {
      chain.asks--;
    }
  }

  /** Waits until the message is in the actor's mailbox. */
  async tell(method: string, argument?: unknown, options: ActorCallOptions = {}): Promise<void> {
    await callActor(this.caller, ActorService.method.tell, { actor: this.name, method, argument }, options);
  }

  /** Needs no turn and no worker, so it also answers during a long turn. The state's type is not checked. */
  async status<State = unknown>(options: CallOptions = {}): Promise<ActorStatus<State>> {
    return (await getStatus(this.caller, this.name, options)) as ActorStatus<State>;
  }

  /** Waits until the actor has no work left, or throws DEADLINE_EXCEEDED at the timeout, which may be Infinity. */
  async waitIdle<State = unknown>(options: CallOptions = {}): Promise<ActorStatus<State>> {
    return (await waitIdle(this.caller, this.name, options)) as ActorStatus<State>;
  }

  /** Removes its state, inbox, reminders and dead letters, and cancels a running handler. False if it had none. */
  async delete(options: CallOptions = {}): Promise<boolean> {
    const { caller, name: actor } = this;
    const { deleteActor } = VirtualActorService.method;
    return (await caller.write(deleteActor, (requestId) => ({ actor, requestId }), options)).deleted;
  }

  /** Yields the oldest first. The timeout applies to each page. */
  deadLetters(options: CallOptions = {}): AsyncGenerator<DeadLetterInfo, void> {
    return listDeadLetters(this.caller, { actor: this.name }, options);
  }

  /** Moves the dead letters to the end of the inbox, and returns their number. After an error, some may have moved. */
  async replayDeadLetters(options: CallOptions = {}): Promise<number> {
    return (await replayDeadLetters(this.caller, { actor: this.name }, options)).count;
  }
}

/** Makes an ask or a tell. */
export function callActor<O extends DescMessage>(
  caller: Caller,
  rpc: Method<typeof CallSchema, O>,
  { actor, method, argument, callers }: { actor: string; method: string; argument: unknown; callers?: string[] },
  options: ActorCallOptions & { [READ_ONLY]?: boolean },
) {
  const payload = argument === undefined ? undefined : { case: "json" as const, value: toJson(argument, "argument") };
  const { idempotencyKey, [READ_ONLY]: readOnly } = options;
  const call = { actor, message: method, payload, idempotencyKey, callers, readOnly };
  if (!actor.includes(":")) return caller.call<typeof CallSchema, O>(rpc, call, options, { kind: "once" });
  // A key outlasts a request ID, so the call can be repeated after a node has ended it at a minute.
  if (idempotencyKey) return caller.call<typeof CallSchema, O>(rpc, call, options, { kind: "write", holdMs: Infinity });
  // A slow attempt is not abandoned, because an actor that is not durable would refuse the next one.
  return caller.write<typeof CallSchema, O>(rpc, (requestId, retry) => ({ ...call, requestId, retry }), options, {
    kind: "virtual",
    holdMs: Infinity,
  });
}
