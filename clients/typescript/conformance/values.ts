/** The argument and the reply of `exchange`. */
export const VALUES = {
  text: "é<😀>",
  count: 2n ** 53n + 1n,
  ratio: 2,
  note: null,
  tags: [],
  totals: {},
  at: new Date("2030-01-31T12:00:00.123Z"),
  price: "1.50",
  id: "00000000-0000-0000-0000-00000000000a",
  data: btoa("\xff\xfe"),
};

export interface ReceivedValues {
  count: bigint;
  tags: string[] | null;
  totals: Record<string, number> | null;
  at: string;
}

export function summaryOf({ count, tags, totals, at, ...plain }: ReceivedValues): object {
  const items = (tags ?? []).length + Object.keys(totals ?? {}).length;
  return { ...plain, count: String(count), items, at_ms: Date.parse(at) };
}
