import { invalid } from "./errors.js";
import { randomIdBytes } from "./random.js";

/** A string stands for its UTF-8 encoding. */
export type Bytes = Uint8Array | string;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** False if the string has half a surrogate pair. */
export const isUnicode = (value: string) => !/\p{Surrogate}/u.test(value);

/** Such as "Set", "Number" or "Undefined". Unlike `instanceof`, it also knows the objects of other realms. */
export function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** Refuses what UTF-8 cannot hold. */
export function checkText(name: string, value: unknown): void {
  if (typeof value !== "string") invalid(`${name} must be a string, but its type is ${kindOf(value)}`);
  if (!isUnicode(value)) invalid(`${name} has half a surrogate pair; use valid Unicode`);
}

// The encoder allocates, which takes far longer than looking at a short text.
export const byteLength = (value: string) => (/[^ -~]/.test(value) ? encoder.encode(value).length : value.length);

export function checkName(name: string, value: string, maxBytes: number): void {
  checkText(name, value);
  if (value === "" || byteLength(value) > maxBytes) invalid(`${name} must have 1 to ${maxBytes} bytes of UTF-8`);
}

const isByte = (item: unknown) => typeof item === "number" && (item & 255) === item;

/** Copies, so that a retry sends the same bytes even if the caller reuses its buffer. */
export function bytes(name: string, value: Bytes): Uint8Array {
  if (typeof value === "string") {
    checkText(name, value);
    return encoder.encode(value);
  }
  // The usual case skips the slower checks below.
  if (value instanceof Uint8Array) return new Uint8Array(value);
  // JavaScript callers can pass anything, and Uint8Array's constructor makes something of anything.
  const given: unknown = value;
  const kind = kindOf(given);
  if (/^(Uint8|Uint8Clamped|Int8)Array$/.test(kind)) return new Uint8Array(value);
  if (/^(Shared)?ArrayBuffer$/.test(kind)) return new Uint8Array(value).slice();
  if (Array.isArray(given) && Array.from(given).every(isByte)) return new Uint8Array(value);
  invalid(`${name} must be a string or a Uint8Array, but its type is ${kind}; encode it, such as with JSON.stringify`);
}

/** Decodes UTF-8 for display: invalid bytes become U+FFFD. */
export function text(value: Uint8Array): string {
  return decoder.decode(value);
}

/** Converts a duration or a size, rounding up. */
export function uint64(name: string, value = 0): bigint {
  if (!(value >= 0 && value <= Number.MAX_SAFE_INTEGER)) {
    invalid(`${name} must be a finite number that is not negative, not ${value}`);
  }
  return BigInt(Math.ceil(value));
}

/** Checks an option that may be absent. */
export function inRange(name: string, value: number | undefined, min: number, max: number): number | undefined {
  if (value === undefined || (Number.isInteger(value) && value >= min && value <= max)) return value;
  invalid(`${name} must be an integer from ${min} to ${max}, not ${value}`);
}

export const hex = (value: Uint8Array) => Array.from(value, (byte) => byte.toString(16).padStart(2, "0")).join("");

export function randomId(): string {
  return hex(randomIdBytes());
}
