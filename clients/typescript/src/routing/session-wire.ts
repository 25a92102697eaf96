// The messages of KvService.Session. Requests and responses stay encoded inside them, as a unary call has them.
import { type DescField, type DescMessage, type DescMethod, fromBinary } from "@bufbuild/protobuf";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";

import { KvService, type Routes, RoutesSchema } from "../gen/troupe/kv/v1/kv_pb.js";
import { SessionRequest_CallSchema, SessionRequestSchema } from "../gen/troupe/kv/v1/kv_pb.js";
import { SessionResponse_AnswerSchema, SessionResponseSchema } from "../gen/troupe/kv/v1/kv_pb.js";
import { decodeStatus } from "../grpc-status.js";
import { RpcError } from "../transport.js";

export interface WireCall {
  id: number;
  timeoutMs: number;
  method: DescMethod;
  request: Uint8Array;
}

export interface WireAnswer {
  id: number;
  result: Uint8Array | RpcError;
}

/** The node's answer to one call, as opposed to a failure of the stream or a timeout in the client. */
export class AnswerError extends RpcError {}

const REQUEST = SessionRequestSchema.field;
const CALL = SessionRequest_CallSchema.field;
const RESPONSE = SessionResponseSchema.field;
const ANSWER = SessionResponse_AnswerSchema.field;
const CALL_FIELDS = new Map<DescMessage | undefined, DescField>(
  SessionRequest_CallSchema.fields.map((field) => [field.message, field]),
);
const RESPONSE_FIELDS = new Set(
  SessionResponse_AnswerSchema.fields.filter((field) => field.message).map((field) => field.number),
);

export function fitsSession(method: DescMethod): boolean {
  // A node reserves 512 KiB of a session's 4 MiB for each BatchGet and starts reads in order, so gets would wait.
  return method !== KvService.method.batchGet && CALL_FIELDS.has(method.input);
}

export function encodeCalls(calls: readonly WireCall[]): Uint8Array {
  const writer = new BinaryWriter();
  for (const { id, timeoutMs, method, request } of calls) {
    const field = CALL_FIELDS.get(method.input) as DescField;
    writer.tag(REQUEST.calls.number, WireType.LengthDelimited).fork();
    writer.tag(CALL.id.number, WireType.Varint).uint64(id);
    writer.tag(CALL.timeoutMs.number, WireType.Varint).uint32(timeoutMs);
    writer.tag(field.number, WireType.LengthDelimited).bytes(request);
    writer.join();
  }
  return writer.finish();
}

export function decodeResponse(message: Uint8Array): { answers: WireAnswer[]; routes?: Routes } {
  const answers: WireAnswer[] = [];
  let routes: Routes | undefined;
  for (const reader = new BinaryReader(message); reader.pos < reader.len;) {
    const [field, wireType] = reader.tag();
    if (field === RESPONSE.answers.number) answers.push(readAnswer(reader));
    else if (field === RESPONSE.routes.number) routes = fromBinary(RoutesSchema, reader.bytes());
    else reader.skip(wireType);
  }
  return { answers, routes };
}

function readAnswer(reader: BinaryReader): WireAnswer {
  const length = reader.uint32();
  const end = reader.pos + length;
  let id = 0;
  let result: WireAnswer["result"] | undefined;
  while (reader.pos < end) {
    const [field, wireType] = reader.tag();
    if (field === ANSWER.id.number) id = Number(reader.uint64());
    else if (field === ANSWER.error.number) result = decodeError(reader.bytes());
    // Without the copy, a value that the user keeps would keep the whole message in memory.
    else if (RESPONSE_FIELDS.has(field)) result = reader.bytes().slice();
    else reader.skip(wireType);
  }
  return { id, result: result ?? new AnswerError("UNKNOWN", "the node's answer is empty") };
}

function decodeError(status: Uint8Array): AnswerError {
  const { code, message, details } = decodeStatus(status);
  return new AnswerError(code, message, details);
}
