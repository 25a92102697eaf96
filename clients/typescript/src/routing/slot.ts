import { createXXHash3, type IHasher } from "hash-wasm";

/** Hashes a key, or the {tag} in it, as the nodes do. */
export type SlotOf = (key: Uint8Array) => number;

const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;

// Hashing is synchronous, so all clients can share one instance.
let loading: Promise<IHasher> | undefined;

/** Compiles the hash function on first use. Rejects where WebAssembly is unavailable, as under `node --jitless`. */
export async function loadSlotOf(): Promise<SlotOf> {
  const hasher = await (loading ??= createXXHash3());
  return (key) => {
    const start = key.indexOf(OPENING_BRACE) + 1;
    const end = key.indexOf(CLOSING_BRACE, start);
    const hasTag = start > 0 && end > start;
    hasher.init().update(hasTag ? key.subarray(start, end) : key);
    // The slot is the hash's top 16 bits, and the digest is big-endian.
    const [high = 0, low = 0] = hasher.digest("binary");
    return (high << 8) | low;
  };
}
