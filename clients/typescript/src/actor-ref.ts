import type { DescMessage } from "@bufbuild/protobuf";

import type { Caller, CallOptions } from "./caller.js";
import { ActorService, type CallSchema } from "./gen/troupe/actor/v1/actor_pb.js";
import { fromJson, toJson } from "./json.js";
import type { ActorApi, ArgumentOf, PublicMethodOf, ReplyOf, WithArgument } from "./typed-calls.js";
import type { Method } from "./wire.js";

export interface ActorCallOptions extends CallOptions {
  /** For a durable actor: calls with the same key take effect once, from any client, for at least 24 hours. */
  idempotencyKey?: string;
}

/** The option that sets Call.read_only. It is not public, because release 0.3 ignores the field. */
export const READ_ONLY = Symbol("read only");

/** An ActorRef whose methods, arguments and replies are those of an actor type. */
export interface TypedActorRef<Api extends ActorApi> {
  readonly name: string;
  ask<Name extends PublicMethodOf<Api>>(
    method: Name,
    ...rest: WithArgument<ArgumentOf<Api, Name>, [options: ActorCallOptions]>
  ): Promise<ReplyOf<Api, Name>>;
  tell<Name extends PublicMethodOf<Api>>(
    method: Name,
    ...rest: WithArgument<ArgumentOf<Api, Name>, [options: ActorCallOptions]>
  ): Promise<void>;
}

/** Calls one actor with JSON. A call to a durable actor takes effect once, and any other at most once. */
export class ActorRef {
  constructor(
    private readonly caller: Caller,
    readonly name: string,
  ) {}

  /** Waits for the reply, which is undefined if there is none. Its type is not checked. */
  async ask<Reply = unknown>(method: string, argument?: unknown, options: ActorCallOptions = {}): Promise<Reply> {
    const { payload } = await this.call(ActorService.method.ask, method, argument, options, this.caller.callers);
    return (payload.case === "json" ? fromJson(payload.value) : undefined) as Reply;
  }

  /** Waits until the message is in the actor's mailbox. */
  async tell(method: string, argument?: unknown, options: ActorCallOptions = {}): Promise<void> {
    await this.call(ActorService.method.tell, method, argument, options);
  }

  private call<O extends DescMessage>(
    rpc: Method<typeof CallSchema, O>,
    message: string,
    argument: unknown,
    options: ActorCallOptions & { [READ_ONLY]?: boolean },
    callers?: string[],
  ) {
    const payload = argument === undefined ? undefined : { case: "json" as const, value: toJson(argument, "argument") };
    const { idempotencyKey, [READ_ONLY]: readOnly } = options;
    const call = { actor: this.name, message, payload, idempotencyKey, callers, readOnly };
    if (!this.name.includes(":")) return this.caller.call<typeof CallSchema, O>(rpc, call, options, { kind: "once" });
    // A key outlasts a request ID, so the call can be repeated after a node has ended it at a minute.
    if (call.idempotencyKey) {
      return this.caller.call<typeof CallSchema, O>(rpc, call, options, { kind: "write", holdMs: Infinity });
    }
    // A slow attempt is not abandoned, because an actor that is not durable would refuse the next one.
    return this.caller.write<typeof CallSchema, O>(
      rpc,
      (requestId, retry) => ({ ...call, requestId, retry }),
      options,
      { kind: "virtual", holdMs: Infinity },
    );
  }
}
