import { messageOf, TroupeError } from "./errors.js";

/** A string stands for its UTF-8 encoding. */
export type Bytes = Uint8Array | string;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Copies, so that a retry sends the same bytes even if the caller reuses its buffer. */
export function bytes(value: Bytes): Uint8Array {
  return typeof value === "string" ? encoder.encode(value) : new Uint8Array(value);
}

/** Decodes UTF-8. */
export function text(value: Uint8Array): string {
  return decoder.decode(value);
}

/** Converts a duration or a size, rounding up. */
export function uint64(name: string, value = 0): bigint {
  if (!(value >= 0 && value <= Number.MAX_SAFE_INTEGER)) {
    throw new TroupeError("INVALID_ARGUMENT", `${name} must be a finite number that is not negative, not ${value}`);
  }
  return BigInt(Math.ceil(value));
}

export function randomId(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

// The JSON functions of Node 20 cannot handle a bigint, so it passes through them as a string with this prefix.
const BIGINT_MARK = randomId();
const MARKED_BIGINT = new RegExp(`"${BIGINT_MARK}(-?\\d+)"`, "g");
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** Writes a bigint as an integer, and undefined as the empty string. */
export function toJson(value: unknown): string {
  try {
    const json = JSON.stringify(value, (_key, item: unknown) => {
      if (typeof item === "number" && !Number.isFinite(item)) throw new RangeError(`${item} is not a JSON number`);
      return typeof item === "bigint" ? `${BIGINT_MARK}${item.toString()}` : item;
    }) as string | undefined;
    return json?.replace(MARKED_BIGINT, "$1") ?? "";
  } catch (error) {
    throw new TroupeError("INVALID_ARGUMENT", `the value cannot be written as JSON: ${messageOf(error)}`);
  }
}

function needsBigint(token: string): boolean {
  if (!/^-?\d{16,20}$/.test(token) || Number.isSafeInteger(Number(token))) return false;
  return BigInt(token) >= -(2n ** 63n) && BigInt(token) < 2n ** 64n;
}

/** Reads a 64-bit integer that a number cannot hold as a bigint, and the empty string as undefined. */
export function fromJson(json: string): unknown {
  if (json === "") return undefined;
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (error) {
    throw new TroupeError("INVALID_ARGUMENT", `the text is not valid JSON: ${messageOf(error)}`);
  }
  if (!/\d{16}/.test(json)) return value;
  const marked = json.replace(STRING_OR_NUMBER, (token) => (needsBigint(token) ? `"${BIGINT_MARK}${token}"` : token));
  return JSON.parse(marked, (_key, item: unknown) =>
    typeof item === "string" && item.startsWith(BIGINT_MARK) ? BigInt(item.slice(BIGINT_MARK.length)) : item,
  );
}
