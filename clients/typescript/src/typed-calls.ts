// What the type checker knows of an actor type. Nothing here checks a value at run time.
import type { ActorType } from "./actor-type.js";
import { invalid } from "./errors.js";

declare const API: unique symbol;

/** What was inferred from a definition. */
export interface ActorApi {
  type: string;
  state: unknown;
  methods: unknown;
  /** The methods that clients cannot call, or `string` if none is known. */
  internal: string;
  durable: boolean;
}

export type DurableApi = ActorApi & { durable: true };

/** What `durableActor` and `virtualActor` return. No member uses `Api`, so that all types fit into one variable. */
// eslint-disable-next-line @typescript-eslint/no-empty-object-type, @typescript-eslint/no-unused-vars
export interface TypedActorType<Api extends ActorApi> extends ActorType {}

export type ApiOf<Type> = Type extends TypedActorType<infer Api> ? Api : never;

/** A name such as "stock:tea", whose type the type checker knows. Make it with `actorName`. */
export type ActorName<Api extends ActorApi> = string & { readonly [API]: Api };
/** Any other string. */
export type UntypedName = string & { readonly [API]?: undefined };
export type NameOf<Api extends ActorApi> = `${Api["type"]}:${string}`;

/** A method of the running actor, with the type of its argument. Make it with `ownMethod`. */
export interface OwnMethod<Argument> {
  readonly name: string;
  /** Exists only for the type checker. */
  readonly [API]?: (argument: Argument) => void;
}

/** One of `Names`, or a string that is known only at run time. */
export type KnownName<Given extends string, Names extends string> =
  Names | (Record<symbol, never> extends Record<Given, unknown> ? Given : never);

export type MethodOf<Api extends ActorApi> = keyof Api["methods"] & string;
export type PublicMethodOf<Api extends ActorApi> = string extends Api["internal"]
  ? MethodOf<Api>
  : Exclude<MethodOf<Api>, Api["internal"]>;

type Handler<Api extends ActorApi, Method> = Api["methods"][Method & keyof Api["methods"]];
/** A handler whose argument has no annotation takes anything. */
type Annotated<Argument> = [Argument] extends [never] ? unknown : Argument;

/** Nothing fits a handler that expects what JSON does not keep, such as a `Date`, or a `bigint` that may be small. */
type Sendable<Argument> = [Received<Argument>] extends [Argument]
  ? Argument
  : { "after JSON, the handler would get": Received<Argument> };

export type ArgumentOf<Api extends ActorApi, Method> =
  Handler<Api, Method> extends (context: never, ...rest: infer Rest extends unknown[]) => unknown
    ? Sendable<Annotated<Rest extends [] ? undefined : Rest[0]>>
    : unknown;

/** An argument, which may be left out if the handler needs none, and the optional parameters after it. */
export type WithArgument<Argument, After extends unknown[] = []> = undefined extends Argument
  ? [argument?: Argument, ...Partial<After>]
  : [argument: Argument, ...Partial<After>];

type Plain = string | number | boolean | null | undefined | readonly Plain[] | { readonly [key: string]: Plain };

/** What a value is after it was sent as JSON. */
export type Received<Value> = Value extends Plain
  ? Value
  : Value extends bigint
    ? number | bigint
    : Value extends { toJSON(key: string): infer Converted }
      ? Received<Converted>
      : Value extends object
        ? { [Key in keyof Value]: Received<Value[Key]> }
        : Value;

/** Nothing arrives as null. */
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type
export type ReceivedOrNull<Value> = Value extends void ? null : Received<Value>;

export type ReplyOf<Api extends ActorApi, Method> =
  Handler<Api, Method> extends (context: never, argument: never) => infer Reply
    ? ReceivedOrNull<Awaited<Reply>>
    : unknown;

/** Names an actor so that calls to it are checked: `actorName(stock, "tea")`. */
export function actorName<Api extends ActorApi>(type: TypedActorType<Api>, id: string): ActorName<Api>;
/** The same without the definition's code: `actorName<typeof stock>("stock:tea")`. */
export function actorName<Type extends ActorType>(name: NameOf<ApiOf<Type>>): ActorName<ApiOf<Type>>;
export function actorName(type: ActorType | string, id?: string): string {
  return joinName(type, id);
}

export function joinName(type: ActorType | string, id: string | undefined): string {
  if (typeof type !== "object") return type;
  return typeof id === "string" ? `${type.name}:${id}` : invalid(`an actor of ${type.name} needs a string as its ID`);
}

/** Refuses an empty name, which a node would take for all types. */
export function nameOfType(type: ActorType | string | null): string {
  return (typeof type === "object" ? type?.name : type) || invalid('give an actor type, or its name, such as "job"');
}

/** For a reminder or `replyTo`, so that the argument is checked as well as the name: `ownMethod(order, "expire")`. */
export function ownMethod<Api extends ActorApi, Method extends MethodOf<Api>>(
  _type: TypedActorType<Api>,
  name: Method,
): OwnMethod<ArgumentOf<Api, Method>> {
  return { name };
}
