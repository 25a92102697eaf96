// Users' values as JSON. What would not read back as it was written is refused, with the name of its field.
import { invalid, messageOf, TroupeError } from "./errors.js";
import { isUnicode, kindOf, randomId } from "./values.js";

/**
 * message: an argument or a reply. An object may convert itself with `toJSON`, and an integer's size decides its type.
 * state: a durable actor's. It keeps the type of every number, and has no classes.
 * pool: like a message, but in a state pool, which the node parses and writes anew.
 */
export type Use = "message" | "state" | "pool";

const MAX_STATE_DEPTH = 512;

// The JSON functions of Node 20 cannot handle the text of a number, so it passes through them behind this prefix.
const MARK = randomId();
const MARKED = new RegExp(`"${MARK}(-?[\\d.e+]+)(n?)"`, "g");
// In a state, a bigint that would read as a number is followed by a tab, which is only white space to other languages.
const BIGINT_SUFFIX = "\t";
const MAY_HAVE_BIGINT = /\d{16}|\d\t/;
const INTEGER = /^-?\d+$/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

const has64Bits = (value: bigint) => value >= -(2n ** 63n) && value < 2n ** 64n;

function readsAsBigint(token: string): boolean {
  if (!INTEGER.test(token)) return false;
  // Go, and JSON.stringify, write the floating-point numbers below 1e21 without an exponent.
  return !Number.isSafeInteger(Number(token)) && (has64Bits(BigInt(token)) || String(Number(token)) !== token);
}

/** The methods and accessors that an object has from its classes. */
function behaviourOf(value: object): PropertyDescriptor[] {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === null) return [];
  // This is Object.prototype, of any realm.
  if (Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, "isPrototypeOf")) return [];
  const keys = Reflect.ownKeys(prototype).filter((key) => key !== "constructor");
  return [...keys.map((key) => Object.getOwnPropertyDescriptor(prototype, key) ?? {}), ...behaviourOf(prototype)];
}

/** Checks a value, and copies it into one that JSON.stringify writes without loss. */
class Preparation {
  marked = false;
  private readonly path: (string | number)[] = [];
  private readonly ancestors = new Set<object>();

  constructor(
    private readonly name: string,
    private readonly use: Use,
    private readonly maxDepth: number,
  ) {}

  prepare(value: unknown): unknown {
    switch (typeof value) {
      case "boolean":
        return value;
      case "string":
        if (this.use === "pool" && !isUnicode(value)) this.refuse("has half a surrogate pair; use valid Unicode");
        return value;
      case "number":
        return this.number(value);
      case "bigint":
        return this.bigint(value);
      case "object":
        return value && this.object(value);
      case "undefined":
        return this.refuse("is undefined; use null");
      default:
        return this.refuse(`is a ${typeof value}, which JSON cannot hold`);
    }
  }

  private number(value: number): unknown {
    if (!Number.isFinite(value)) this.refuse(`is ${value}, which JSON cannot hold`);
    // A node drops the sign of an integer zero, and Go refuses a fraction where it expects an integer.
    if (Object.is(value, -0)) return this.mark(this.use === "pool" ? "-0.0" : "-0");
    // Without an exponent it would read as a bigint.
    return this.use === "state" && Math.abs(value) > Number.MAX_SAFE_INTEGER ? this.mark(value.toExponential()) : value;
  }

  private bigint(value: bigint): string {
    if (this.use === "pool" && !has64Bits(value)) this.refuse("has more than 64 bits; store it as a string");
    const digits = value.toString();
    return this.mark(this.use === "state" && !readsAsBigint(digits) ? `${digits}n` : digits);
  }

  private object(value: object): unknown {
    if (this.ancestors.has(value)) this.refuse("refers to an object that contains it");
    if (this.path.length >= this.maxDepth) this.refuse(`is nested deeper than ${this.maxDepth} levels`);
    this.ancestors.add(value);
    const copy = Array.isArray(value) ? this.array(value) : this.record(value);
    this.ancestors.delete(value);
    return copy;
  }

  private array(value: unknown[]): unknown[] {
    const copy = [];
    for (let i = 0; i < value.length; i++) copy.push(this.member(i, value[i]));
    const extra = Object.keys(value)[value.length];
    if (extra !== undefined) this.refuse(`is an array with the property ${extra}, which JSON cannot hold`);
    return copy;
  }

  private record(value: { toJSON?: unknown }): unknown {
    const remedy = "convert it to plain objects, arrays, strings or numbers";
    if (this.use !== "state" && typeof value.toJSON === "function") {
      const converted = (value as { toJSON(key: string): unknown }).toJSON(String(this.path.at(-1) ?? ""));
      if (converted === null && kindOf(value) === "Date") this.refuse("is an invalid date");
      if (converted !== value) return this.prepare(converted);
    }
    if (kindOf(value) !== "Object") this.refuse(`has the type ${kindOf(value)}, which JSON cannot hold; ${remedy}`);
    const behaviour = behaviourOf(value);
    if (behaviour.length > 0) {
      if (this.use === "state") this.refuse(`would lose its class; ${remedy}`);
      if (behaviour.some((each) => "get" in each) || Object.keys(value).length === 0) {
        this.refuse(`has a class that may hide data from JSON; give it toJSON, or ${remedy}`);
      }
    }
    const isEnumerable = (key: symbol) => Object.prototype.propertyIsEnumerable.call(value, key);
    if (Object.getOwnPropertySymbols(value).some(isEnumerable)) this.refuse("has a symbol as a key; use strings");
    // Without a prototype, "__proto__" is a key like any other.
    const copy = Object.create(null) as Record<string, unknown>;
    for (const [key, item] of Object.entries(value)) {
      if (this.use === "pool" && !isUnicode(key)) this.refuse("has a key with half a surrogate pair");
      // A missing property reads as undefined too.
      if (item !== undefined) copy[key] = this.member(key, item);
    }
    return copy;
  }

  private member(key: string | number, item: unknown): unknown {
    this.path.push(key);
    const copy = this.prepare(item);
    this.path.pop();
    return copy;
  }

  private mark(number: string): string {
    this.marked = true;
    return MARK + number;
  }

  private field(): string {
    const steps = this.path
      .slice(0, 32)
      .map((key) => (typeof key === "string" && /^[a-z_$][\w$]*$/i.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`));
    return `${this.name}${steps.join("").slice(0, 500)}${this.path.length > steps.length ? "..." : ""}`;
  }

  private refuse(problem: string): never {
    invalid(`${this.field()} ${problem}`);
  }
}

/** Writes undefined as the empty string. Errors call the value `name`. */
export function toJson(
  value: unknown,
  name = "value",
  use: Use = "message",
  maxDepth = use === "state" ? MAX_STATE_DEPTH : Infinity,
): string {
  if (value === undefined) return "";
  try {
    const preparation = new Preparation(name, use, maxDepth);
    const json = JSON.stringify(preparation.prepare(value));
    if (!preparation.marked) return json;
    return json.replace(MARKED, (_match, number: string, suffix: string) => number + (suffix && BIGINT_SUFFIX));
  } catch (error) {
    if (error instanceof TroupeError) throw error;
    invalid(`${name} cannot be written as JSON: ${messageOf(error)}`);
  }
}

/** Reads an integer that a number cannot hold as a bigint, and the empty string as undefined. */
export function fromJson(json: string, use: Use = "message"): unknown {
  if (json === "") return undefined;
  try {
    const value: unknown = JSON.parse(json);
    if (!MAY_HAVE_BIGINT.test(json)) return value;
    const marked = json.replace(STRING_OR_NUMBER, (token, at: number) => {
      const hasSuffix = use === "state" && json[at + token.length] === BIGINT_SUFFIX && INTEGER.test(token);
      return hasSuffix || readsAsBigint(token) ? `"${MARK}${token}"` : token;
    });
    return JSON.parse(marked, (_key, item: unknown) =>
      typeof item === "string" && item.startsWith(MARK) ? BigInt(item.slice(MARK.length)) : item,
    );
  } catch (error) {
    invalid(`the text is not valid JSON: ${messageOf(error)}`);
  }
}
