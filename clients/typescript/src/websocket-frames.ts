// The JSON frames of docs/reference/http.md.
import { type DescMessage, fromBinary, fromJson, type JsonValue, toBinary, toJson } from "@bufbuild/protobuf";

import { codeOf } from "./errors.js";
import { CallErrorSchema } from "./gen/troupe/actor/v1/actor_pb.js";
import { KeyStateSchema } from "./gen/troupe/kv/v1/kv_pb.js";
import { RpcError } from "./transport.js";
import { typeNameOf } from "./wire.js";

export interface ClientFrame {
  hello?: { token?: string; identify?: boolean };
  id?: number;
  method?: string;
  timeout_ms?: number;
  traceparent?: string;
  message?: JsonValue;
  end?: true;
  cancel?: true;
  taken?: number;
}

export interface Status {
  code?: number;
  message?: string;
  details?: { "@type": string }[];
}

export interface NodeFrame {
  next_bytes?: number;
  cluster?: string;
  replaces?: string;
  hello?: object;
  id?: number;
  message?: JsonValue;
  status?: Status;
}

// Of other details only the type matters.
const KNOWN_DETAILS = [CallErrorSchema, KeyStateSchema];

export function messageToJson(schema: DescMessage, encoded: Uint8Array): JsonValue {
  return toJson(schema, fromBinary(schema, encoded), { useProtoFieldName: true });
}

export function messageFromJson(schema: DescMessage, json: JsonValue): Uint8Array {
  return toBinary(schema, fromJson(schema, json, { ignoreUnknownFields: true }));
}

/** Gives undefined for OK. */
export function errorOf({ code = 0, message = "", details = [] }: Status): RpcError | undefined {
  if (code === 0) return undefined;
  const encoded = new Map<string, Uint8Array>();
  for (const detail of details) {
    const name = typeNameOf(detail["@type"]);
    const schema = KNOWN_DETAILS.find(({ typeName }) => typeName === name);
    encoded.set(name, schema ? messageFromJson(schema, detail) : new Uint8Array());
  }
  return new RpcError(codeOf(code), message, encoded);
}
