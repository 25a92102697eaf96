// Cron schedules by the rules of the node's actor/timers/cron.h. The libraries on npm differ from those in steps, in
// combining the day fields, and when clocks change.
import { invalid } from "../errors.js";
import { isZoneName } from "./zone-names.js";

const MINUTE = 60_000;
const DAY = 86_400_000;

const FIELDS = [
  { label: "minute", first: 0, last: 59, names: "" },
  { label: "hour", first: 0, last: 23, names: "" },
  { label: "day of month", first: 1, last: 31, names: "" },
  { label: "month", first: 1, last: 12, names: "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC" },
  { label: "day of week", first: 0, last: 7, names: "SUN MON TUE WED THU FRI SAT" },
] as const;
type Field = (typeof FIELDS)[number];

const NICKNAMES = new Map([
  ["@yearly", "0 0 1 1 *"],
  ["@annually", "0 0 1 1 *"],
  ["@monthly", "0 0 1 * *"],
  ["@weekly", "0 0 * * 0"],
  ["@daily", "0 0 * * *"],
  ["@midnight", "0 0 * * *"],
  ["@hourly", "0 * * * *"],
]);

function parseValue({ label, first, last, names }: Field, text: string): number {
  const named = names.split(" ").indexOf(text.toUpperCase());
  const value = named >= 0 ? first + named : /^\d+$/.test(text) ? Number(text) : NaN;
  return value >= first && value <= last ? value : invalid(`${label}: "${text}" is not between ${first} and ${last}`);
}

function parseField(field: Field, text = ""): Set<number> {
  const weekday = field.label === "day of week";
  const values = new Set<number>();
  for (const item of text.split(",")) {
    const [, from, to, step] =
      /^(?:\*|(\w+)(?:-(\w+))?)(?:\/0*([1-9]\d{0,8}))?$/.exec(item) ??
      invalid(`${field.label}: "${item}" is not a value, range or step`);
    let begin = from === undefined ? field.first : parseValue(field, from);
    let end: number = weekday ? 6 : field.last;
    if (to !== undefined) end = parseValue(field, to) || (weekday && begin > 0 ? 7 : 0);
    else if (from !== undefined && step === undefined) end = begin;
    else if (begin > end) begin = 0;
    if (end < begin) invalid(`${field.label}: the range "${item}" ends before it begins`);
    for (let value = begin; value <= end; value += Number(step ?? 1)) values.add(weekday ? value % 7 : value);
  }
  return values;
}

/** A local time is written as if the zone were UTC. */
class Zone {
  private readonly format: Intl.DateTimeFormat;

  constructor(name: string) {
    try {
      this.format = new Intl.DateTimeFormat("en", { timeZone: name, timeZoneName: "longOffset" });
    } catch {
      invalid(`no time zone "${name}"`);
    }
    if (!isZoneName(name, this.format.resolvedOptions().timeZone)) invalid(`no time zone "${name}"`);
  }

  offsetAt(time: number): number {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(this.format.format(time)) ?? [];
    return (sign === "-" ? -1 : 1) * (60 * Number(hours) + Number(minutes)) * MINUTE;
  }

  /** The first time after `from`, and up to `to`, at which the clock jumps. */
  jumpBetween(from: number, to: number): number | undefined {
    const offset = this.offsetAt(from);
    for (let low = from; low < to; low += DAY) {
      let high = Math.min(low + DAY, to);
      if (this.offsetAt(high) === offset) continue;
      while (high - low > 1) {
        const middle = Math.floor((low + high) / 2);
        if (this.offsetAt(middle) === offset) low = middle;
        else high = middle;
      }
      return high;
    }
    return undefined;
  }

  /** When the clock first shows this time, or skips it. */
  firstShown(local: number): number {
    const jump = this.jumpBetween(local - DAY, local + DAY) ?? Infinity;
    const before = local - this.offsetAt(local - DAY);
    return before < jump ? before : Math.max(jump, local - this.offsetAt(jump));
  }
}

/** Gives a function that finds the first tick after a time. Throws INVALID_ARGUMENT for what a node would refuse. */
export function parseCron(schedule: string, zoneName: string): (afterMs: number) => number {
  if (schedule.length > 256) invalid("a schedule has at most 256 bytes");
  const texts = (NICKNAMES.get(schedule.trim().toLowerCase()) ?? schedule).split(/[ \t]+/).filter(Boolean);
  if (texts.length !== FIELDS.length) {
    invalid(`a schedule has five fields, or is one of ${[...NICKNAMES.keys()].join(", ")}`);
  }
  const parse = (i: 0 | 1 | 2 | 3 | 4) => parseField(FIELDS[i], texts[i]);
  const [minutes, hours, days, months, weekdays] = [parse(0), parse(1), parse(2), parse(3), parse(4)];
  const starred = (...indexes: number[]) => indexes.some((i) => texts[i]?.startsWith("*"));
  const eitherDay = !starred(2, 4);
  const longestMonth = Math.max(...[...months].map((month) => new Date(Date.UTC(2000, month, 0)).getUTCDate()));
  if (!eitherDay && Math.min(...days) > longestMonth) invalid("day of month: none of the given months has that day");
  const zone = new Zone(zoneName);

  /** The first matching local time from this one on. */
  const firstFrom = (local: number) => {
    for (let time = Math.ceil(local / MINUTE) * MINUTE; ;) {
      const date = new Date(time);
      const [byMonth, byWeek] = [days.has(date.getUTCDate()), weekdays.has(date.getUTCDay())];
      const dayMatches = months.has(date.getUTCMonth() + 1) && (eitherDay ? byMonth || byWeek : byMonth && byWeek);
      if (!dayMatches) time = (Math.floor(time / DAY) + 1) * DAY;
      else if (hours.has(date.getUTCHours()) && minutes.has(date.getUTCMinutes())) return time;
      else time += MINUTE;
    }
  };
  const byRealTime = (afterMs: number) => {
    for (let from = afterMs + 1; ;) {
      const offset = zone.offsetAt(from);
      const time = firstFrom(from + offset) - offset;
      const jump = zone.jumpBetween(from, time);
      if (jump === undefined) return time;
      from = jump;
    }
  };
  const byTimeOfDay = (afterMs: number) => {
    for (let local = afterMs + zone.offsetAt(afterMs); ;) {
      local = firstFrom(local + 1);
      const time = zone.firstShown(local);
      if (time > afterMs) return time;
    }
  };
  return starred(0, 1) ? byRealTime : byTimeOfDay;
}
