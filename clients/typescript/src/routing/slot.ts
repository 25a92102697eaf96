import { xxh3 } from "./xxh3.js";

const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;

/** Hashes a key, or the {tag} in it, as the nodes do. */
export function slotOf(key: Uint8Array): number {
  const start = key.indexOf(OPENING_BRACE) + 1;
  const end = key.indexOf(CLOSING_BRACE, start);
  const hasTag = start > 0 && end > start;
  return Number(xxh3(hasTag ? key.subarray(start, end) : key) >> 48n);
}
