import { create, type DescMessage, type DescMethod, type MessageInitShape, toBinary } from "@bufbuild/protobuf";

import { messageOf, TroupeError } from "./errors.js";

export type Method<I extends DescMessage, O extends DescMessage> = DescMethod & { input: I; output: O };

export function pathOf(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}

export function typeNameOf(typeUrl: string): string {
  return typeUrl.slice(typeUrl.lastIndexOf("/") + 1);
}

export function encode<I extends DescMessage>(schema: I, message: MessageInitShape<I>): Uint8Array {
  try {
    return toBinary(schema, create(schema, message));
  } catch (error) {
    throw new TroupeError("INVALID_ARGUMENT", messageOf(error));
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
