// Random numbers that differ between copies of a process.
//
// JavaScript has no portable way to ask the operating system. In Node, crypto.getRandomValues reads a generator in the
// process's memory, so the copies of a restored snapshot would all draw the same numbers. Every number is therefore
// combined with a hash of all the times at which numbers were drawn. Once the clocks of two copies have differed at one
// draw, if only by a nanosecond, all their later numbers differ.

// A call of crypto.getRandomValues takes microseconds, however few bytes it gives.
const pool = new Uint32Array(128);
let used = pool.length;
const clocks = new Float64Array(2);
const clockWords = new Uint32Array(clocks.buffer);
let [low, high] = [0, 0];
const result = new DataView(new ArrayBuffer(8));

/** The finalizer of MurmurHash3, which maps different words to different words. */
function scramble(word: number): number {
  word = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  word = Math.imul(word ^ (word >>> 13), 0xc2b2ae35);
  return word ^ (word >>> 16);
}

function nextWord(): number {
  if (used === pool.length) {
    crypto.getRandomValues(pool);
    used = 0;
  }
  return pool[used++] as number;
}

export function randomUint64(): bigint {
  clocks[0] = performance.now();
  clocks[1] = Date.now();
  for (const word of clockWords) {
    low = scramble(low ^ high ^ word);
    high = scramble(high + low);
  }
  result.setInt32(0, nextWord() ^ low);
  result.setInt32(4, nextWord() ^ high);
  return result.getBigUint64(0);
}

/** 16 random bytes. */
export function randomIdBytes(): Uint8Array {
  return new Uint8Array(BigUint64Array.of(randomUint64(), randomUint64()).buffer);
}
