// Sequence numbers jump after a restore or a recovery. Positions leave those gaps out, so they can be subtracted.
// `info` describes a topic or a journal, and all numbers are BigInts.

export const larger = (a, b) => (a > b ? a : b);

export function positionOf(info, sequence) {
  const unusedBelow = (gap) => larger(0n, sequence - BigInt(gap.first)) - larger(0n, sequence - BigInt(gap.last) - 1n);
  return info.gaps.reduce((position, gap) => position - unusedBelow(gap), sequence);
}

export function sequenceAt(info, position) {
  const size = (gap) => BigInt(gap.last) + 1n - BigInt(gap.first);
  return info.gaps.reduce((sequence, gap) => (sequence < BigInt(gap.first) ? sequence : sequence + size(gap)), position);
}
