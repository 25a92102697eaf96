import { fromBinary } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { AnySchema } from "@bufbuild/protobuf/wkt";

import { codeOf } from "./errors.js";
import { RpcError } from "./transport.js";
import { typeNameOf } from "./wire.js";

const CODE_FIELD = 1;
const MESSAGE_FIELD = 2;
const DETAILS_FIELD = 3;

/** Decodes a google.rpc.Status. */
export function decodeStatus(status: Uint8Array): RpcError {
  let [code, message] = [0, ""];
  const details = new Map<string, Uint8Array>();
  for (const reader = new BinaryReader(status); reader.pos < reader.len;) {
    const [field, wireType] = reader.tag();
    if (field === CODE_FIELD) {
      code = reader.int32();
    } else if (field === MESSAGE_FIELD) {
      message = reader.string();
    } else if (field === DETAILS_FIELD) {
      const { typeUrl, value } = fromBinary(AnySchema, reader.bytes());
      details.set(typeNameOf(typeUrl), value);
    } else {
      reader.skip(wireType);
    }
  }
  return new RpcError(codeOf(code), message, details);
}
