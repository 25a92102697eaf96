import type { DescMessage, DescMethod, MessageInitShape } from "@bufbuild/protobuf";
import { create, ScalarType, toBinary } from "@bufbuild/protobuf";

import { invalid, messageOf } from "./errors.js";
import { checkText } from "./values.js";

export type Method<I extends DescMessage, O extends DescMessage> = DescMethod & { input: I; output: O };

export function pathOf(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}

export function typeNameOf(typeUrl: string): string {
  return typeUrl.slice(typeUrl.lastIndexOf("/") + 1);
}

/** Protobuf would turn any value into a string, and replace what is not Unicode. */
function checkStrings(schema: DescMessage, message: unknown, prefix: string): void {
  if (typeof message !== "object" || message === null) invalid(`${prefix.slice(0, -1)} is missing`);
  const fields = message as Record<string, unknown>;
  for (const field of schema.fields) {
    if (field.scalar !== ScalarType.STRING && !field.message) continue;
    const chosen = field.oneof && (fields[field.oneof.localName] as { case?: string; value?: unknown } | undefined);
    const value = chosen?.case === field.localName ? chosen.value : fields[field.localName];
    if (value === undefined || value === null) continue;
    const check = (name: string, item: unknown) =>
      field.message ? checkStrings(field.message, item, `${name}.`) : checkText(name, item);
    const name = prefix + field.localName;
    if (field.fieldKind !== "list") check(name, value);
    else for (const [i, item] of (value as unknown[]).entries()) check(`${name}[${i}]`, item);
  }
}

export function encode<I extends DescMessage>(schema: I, message: MessageInitShape<I>): Uint8Array {
  try {
    checkStrings(schema, message, "");
    return toBinary(schema, create(schema, message));
  } catch (error) {
    invalid(messageOf(error));
  }
}

/** Calls `read` with each page token, until there is none. */
export async function* pages<P extends { nextPageToken: string }>(
  read: (pageToken: string) => Promise<P>,
): AsyncGenerator<P, void> {
  let token = "";
  do {
    const page = await read(token);
    yield page;
    token = page.nextPageToken;
  } while (token !== "");
}
