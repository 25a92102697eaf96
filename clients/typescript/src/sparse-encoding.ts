// Encodes a message that sets few of its fields, such as a turn's result. `encode` visits every field of the schema
// three times, which costs a worker more than a short handler does.
import { type DescField, type DescMessage, type MessageInitShape, ScalarType } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";

import { checkText } from "./values.js";
import { encode } from "./wire.js";

const MAX_KEPT_BYTES = 64 << 10;

// A new one would allocate its buffer for each message.
let writer = new BinaryWriter();

function writeScalar({ number, name, scalar }: DescField, value: unknown): void {
  switch (scalar) {
    case ScalarType.STRING:
      checkText(name, value);
      writer.tag(number, WireType.LengthDelimited).string(value as string);
      return;
    case ScalarType.BYTES:
      writer.tag(number, WireType.LengthDelimited).bytes(value as Uint8Array);
      return;
    case ScalarType.BOOL:
      writer.tag(number, WireType.Varint).bool(value as boolean);
      return;
    // An enum has no scalar type.
    case undefined:
    case ScalarType.INT32:
      writer.tag(number, WireType.Varint).int32(value as number);
      return;
    case ScalarType.UINT32:
      writer.tag(number, WireType.Varint).uint32(value as number);
      return;
    case ScalarType.INT64:
      writer.tag(number, WireType.Varint).int64(value as bigint);
      return;
    case ScalarType.UINT64:
      writer.tag(number, WireType.Varint).uint64(value as bigint);
      return;
    case ScalarType.FIXED64:
      writer.tag(number, WireType.Bit64).fixed64(value as bigint);
      return;
    default:
      throw new TypeError(`${name} has another type`);
  }
}

function writeValue(field: DescField, value: unknown): void {
  if (field.message) {
    writer.tag(field.number, WireType.LengthDelimited).fork();
    writeFields(field.message, value as Record<string, unknown>);
    writer.join();
  } else {
    writeScalar(field, value);
  }
}

function writeFields(schema: DescMessage, message: Record<string, unknown>): void {
  for (const key in message) {
    const value = message[key];
    if (value === undefined) continue;
    const field = schema.field[key];
    if (!field) {
      const chosen = value as { case: string; value: unknown };
      writeValue(schema.field[chosen.case] as DescField, chosen.value);
    } else if (field.fieldKind === "list") {
      for (const item of value as unknown[]) writeValue(field, item);
    } else {
      writeValue(field, value);
    }
  }
}

/** Gives bytes that decode to the same message as those of `encode`, or throws the same error. */
export function encodeSparse<I extends DescMessage>(schema: I, message: MessageInitShape<I>): Uint8Array {
  try {
    writeFields(schema, message);
    const encoded = writer.finish();
    if (encoded.length > MAX_KEPT_BYTES) writer = new BinaryWriter();
    return encoded;
  } catch {
    // `encode` knows all types, and names the field of an invalid value.
    writer = new BinaryWriter();
    return encode(schema, message);
  }
}
