// A node looks a time zone up in the tz database. Intl also takes offsets and abbreviations, and ignores case.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

const FORM = /^[A-Z][\w+-]*(\/[A-Z][\w+-]*)*$/;
const ONLY_IN_INTL = /^(SystemV\/.*|(?!CET|EET|EST|GMT|HST|MET|MST|UCT|WET)[A-Z]{2}T)$/;

/** Whether a node accepts a name that Intl has resolved to `canonical`. */
export function isZoneName(name: string, canonical: string): boolean {
  if (name === "UTC") return true;
  const database = process.env.TZDIR || "/usr/share/zoneinfo";
  if (existsSync(database)) {
    // The file system may ignore case too.
    return name.split("/").every((part, i, parts) => readdirSync(join(database, ...parts.slice(0, i))).includes(part));
  }
  const wrongCase = name !== canonical && name.toLowerCase() === canonical.toLowerCase();
  return FORM.test(name) && !ONLY_IN_INTL.test(name.length === 3 ? name.toUpperCase() : name) && !wrongCase;
}
