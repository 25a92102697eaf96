// Reads what a program has thrown: an error, a group of errors, or any other value.

// Getters can make causes and groups endless.
const MAX_DESCRIBED_ERRORS = 100;
const MAX_MEMBERS = 100_000;

/** Anything can be thrown, also a value whose conversion to text throws. */
export function messageOf(error: unknown): string {
  try {
    const message: unknown = error instanceof Error ? error.message : error;
    return String(message);
  } catch {
    return "a value that has no text was thrown";
  }
}

/** The errors in a group and its nested groups, or else the error itself. It throws if a getter or a proxy does. */
export function membersOf(thrown: unknown, seen = new Set<unknown>()): unknown[] {
  if (seen.has(thrown) || seen.size === MAX_MEMBERS) return [];
  seen.add(thrown);
  return groupOf(thrown)?.flatMap((each) => membersOf(each, seen)) ?? [thrown];
}

/** The error's message, followed by its members and causes. */
export function textOf(thrown: unknown, seen = new Set<unknown>()): string {
  if (seen.has(thrown) || seen.size === MAX_DESCRIBED_ERRORS) return "";
  seen.add(thrown);
  if (typeof thrown !== "object" || thrown === null) return messageOf(thrown);
  try {
    const members = new Set(groupOf(thrown)?.map((each) => textOf(each, seen)));
    const list = join([...members], "; ");
    const text = join([ownTextOf(thrown), list && `[${list}]`], ": ");
    const cause = textOf(("cause" in thrown ? thrown.cause : undefined) ?? "", seen);
    // Many programs end their message with that of the cause.
    return text === cause || text.endsWith(`: ${cause}`) ? text : join([text, cause], ", caused by ");
  } catch {
    return messageOf(thrown);
  }
}

function groupOf(thrown: unknown): unknown[] | undefined {
  if (thrown instanceof AggregateError) return thrown.errors as unknown[];
  // A `using` block throws this if its body and a disposal both fail. Node.js 20 lacks the class.
  if (thrown instanceof Error && thrown.name === "SuppressedError" && "suppressed" in thrown && "error" in thrown) {
    return [thrown.suppressed, thrown.error];
  }
  return undefined;
}

function ownTextOf(thrown: object): string {
  if (Reflect.has(thrown, "toString") && messageOf(thrown) !== "[object Object]") return messageOf(thrown);
  if ("message" in thrown && typeof thrown.message === "string") return thrown.message;
  // The text reaches callers, and a nested object may be a whole request with its credentials.
  const show = (value: unknown) => (Object(value) === value ? "..." : messageOf(value));
  const fields = Object.entries(thrown).map(([name, value]) => `${name}: ${show(value)}`);
  return `{${fields.join(", ")}}`;
}

function join(texts: string[], separator: string): string {
  return texts.filter(Boolean).join(separator);
}
