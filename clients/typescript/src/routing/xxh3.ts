// XXH3-64 with the default secret and no seed. Its specification is doc/xxhash_spec.md in the xxHash project.

const SECRET = viewOf(
  Buffer.from(
    "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221" +
      "b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8" +
      "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb" +
      "170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e",
    "hex",
  ),
);
const PRIME32_1 = 0x9e3779b1n;
const PRIME32_2 = 0x85ebca77n;
const PRIME32_3 = 0xc2b2ae3dn;
const PRIME64_1 = 0x9e3779b185ebca87n;
const PRIME64_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME64_3 = 0x165667b19e3779f9n;
const PRIME64_4 = 0x85ebca77c2b2ae63n;
const PRIME64_5 = 0x27d4eb2f165667c5n;
const PRIME_MX1 = 0x165667919e3779f9n;
const PRIME_MX2 = 0x9fb21c651e98df25n;
const STRIPE_BYTES = 64;
const STRIPES_PER_BLOCK = 16;

const u64 = (value: bigint) => BigInt.asUintN(64, value);
const read32 = (view: DataView, offset: number) => BigInt(view.getUint32(offset, true));
const read64 = (view: DataView, offset: number) => view.getBigUint64(offset, true);
const xorShift = (value: bigint, bits: bigint) => value ^ (value >> bits);
const rotateLeft = (value: bigint, bits: bigint) => u64(value << bits) | (value >> (64n - bits));

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

export function xxh3(bytes: Uint8Array): bigint {
  const { length } = bytes;
  const input = viewOf(bytes);
  if (length === 0) return avalancheXxh64(read64(SECRET, 56) ^ read64(SECRET, 64));
  if (length <= 3) return hashUpTo3(input, length);
  if (length <= 8) return hashUpTo8(input, length);
  if (length <= 16) return hashUpTo16(input, length);
  if (length <= 128) return hashUpTo128(input, length);
  if (length <= 240) return hashUpTo240(input, length);
  return hashLong(input, length);
}

function hashUpTo3(input: DataView, length: number): bigint {
  const [first, middle, last] = [input.getUint8(0), input.getUint8(length >> 1), input.getUint8(length - 1)];
  const combined = (last | (length << 8) | (first << 16) | (middle << 24)) >>> 0;
  return avalancheXxh64(read32(SECRET, 0) ^ read32(SECRET, 4) ^ BigInt(combined));
}

function hashUpTo8(input: DataView, length: number): bigint {
  const combined = read32(input, length - 4) | (read32(input, 0) << 32n);
  let value = read64(SECRET, 8) ^ read64(SECRET, 16) ^ combined;
  value = u64((value ^ rotateLeft(value, 49n) ^ rotateLeft(value, 24n)) * PRIME_MX2);
  value = u64((value ^ ((value >> 35n) + BigInt(length))) * PRIME_MX2);
  return xorShift(value, 28n);
}

function hashUpTo16(input: DataView, length: number): bigint {
  const low = read64(SECRET, 24) ^ read64(SECRET, 32) ^ read64(input, 0);
  const high = read64(SECRET, 40) ^ read64(SECRET, 48) ^ read64(input, length - 8);
  // Reading the same words as big-endian gives `low` with its bytes swapped.
  const swappedLow = SECRET.getBigUint64(24) ^ SECRET.getBigUint64(32) ^ input.getBigUint64(0);
  return avalanche(BigInt(length) + swappedLow + high + multiplyAndFold(low, high));
}

function hashUpTo128(input: DataView, length: number): bigint {
  let sum = BigInt(length) * PRIME64_1;
  for (let i = 0; 32 * i < length; i++) {
    sum += mix16(input, 16 * i, 32 * i) + mix16(input, length - 16 * (i + 1), 32 * i + 16);
  }
  return avalanche(sum);
}

function hashUpTo240(input: DataView, length: number): bigint {
  let sum = BigInt(length) * PRIME64_1;
  for (let i = 0; i < 8; i++) sum += mix16(input, 16 * i, 16 * i);
  sum = avalanche(sum);
  for (let i = 8; 16 * (i + 1) <= length; i++) sum += mix16(input, 16 * i, 16 * (i - 8) + 3);
  return avalanche(sum + mix16(input, length - 16, 119));
}

function hashLong(input: DataView, length: number): bigint {
  let lanes = [PRIME32_3, PRIME64_1, PRIME64_2, PRIME64_3, PRIME64_4, PRIME32_2, PRIME64_5, PRIME32_1];
  for (let stripe = 0; STRIPE_BYTES * (stripe + 1) < length; stripe++) {
    const inBlock = stripe % STRIPES_PER_BLOCK;
    lanes = accumulate(lanes, input, STRIPE_BYTES * stripe, 8 * inBlock);
    if (inBlock === STRIPES_PER_BLOCK - 1) lanes = scramble(lanes);
  }
  lanes = accumulate(lanes, input, length - STRIPE_BYTES, 121);
  const keyed = (lane: number) => (lanes[lane] as bigint) ^ read64(SECRET, 11 + 8 * lane);
  let sum = BigInt(length) * PRIME64_1;
  for (let lane = 0; lane < lanes.length; lane += 2) sum += multiplyAndFold(keyed(lane), keyed(lane + 1));
  return avalanche(sum);
}

function accumulate(lanes: bigint[], input: DataView, offset: number, secretOffset: number): bigint[] {
  return lanes.map((sum, lane) => {
    const keyed = read64(input, offset + 8 * lane) ^ read64(SECRET, secretOffset + 8 * lane);
    const neighbour = read64(input, offset + 8 * (lane ^ 1));
    return u64(sum + neighbour + (keyed & 0xffffffffn) * (keyed >> 32n));
  });
}

function scramble(lanes: bigint[]): bigint[] {
  return lanes.map((sum, lane) => u64((xorShift(sum, 47n) ^ read64(SECRET, 128 + 8 * lane)) * PRIME32_1));
}

function mix16(input: DataView, offset: number, secretOffset: number): bigint {
  const low = read64(input, offset) ^ read64(SECRET, secretOffset);
  const high = read64(input, offset + 8) ^ read64(SECRET, secretOffset + 8);
  return multiplyAndFold(low, high);
}

function multiplyAndFold(left: bigint, right: bigint): bigint {
  return u64(xorShift(left * right, 64n));
}

function avalanche(sum: bigint): bigint {
  return xorShift(u64(xorShift(u64(sum), 37n) * PRIME_MX1), 32n);
}

function avalancheXxh64(value: bigint): bigint {
  const mixed = u64(xorShift(value, 33n) * PRIME64_2);
  return xorShift(u64(xorShift(mixed, 29n) * PRIME64_3), 32n);
}
