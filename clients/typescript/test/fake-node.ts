import { type DescMessage, fromBinary, type MessageInitShape } from "@bufbuild/protobuf";

import type { Code } from "../src/errors.js";
import {
  type CallError_Delivery,
  type CallError_Reason,
  CallErrorSchema,
} from "../src/gen/troupe/actor/v1/actor_pb.js";
import { onAbort } from "../src/time.js";
import { RpcError, type RpcOptions, type Transport, type TransportStream } from "../src/transport.js";
import { encode } from "../src/wire.js";

export const EMPTY = new Uint8Array();
export const broken = () => new RpcError("UNAVAILABLE", "Connection dropped");

export function callError(code: Code, reason: CallError_Reason, delivery: CallError_Delivery): RpcError {
  const detail = encode(CallErrorSchema, { reason, delivery });
  return new RpcError(code, "failed", new Map([[CallErrorSchema.typeName, detail]]));
}

/** A node whose answers a test scripts. It records the requests that are not heartbeats. */
export class FakeNode implements Transport {
  reachable = true;
  private readonly log: Uint8Array[] = [];
  private readonly script: (Uint8Array | RpcError)[] = [];

  constructor(private readonly answer: (request: Uint8Array) => Uint8Array | RpcError = () => EMPTY) {}

  /** Streams give these responses, and then wait until they are cancelled. */
  streams<O extends DescMessage>(schema: O, ...responses: (MessageInitShape<O> | RpcError)[]): this {
    this.script.push(...responses.map((each) => (each instanceof RpcError ? each : encode(schema, each))));
    return this;
  }

  requests<I extends DescMessage>(schema: I) {
    return this.log.map((request) => fromBinary(schema, request));
  }

  ready(): Promise<void> {
    return this.reachable ? Promise.resolve() : Promise.reject(new RpcError("UNAVAILABLE", "cannot connect"));
  }

  unary(_method: unknown, request: Uint8Array): Promise<Uint8Array> {
    this.log.push(request);
    return settle(this.answer(request));
  }

  stream(_method: unknown, first: Uint8Array, { signal }: RpcOptions): TransportStream {
    this.log.push(first);
    const cancelled = () =>
      new Promise<never>((_resolve, reject) => onAbort(signal, () => reject(new RpcError("CANCELLED", "cancelled"))));
    return {
      send: (request) => {
        if (request.length > 0) this.log.push(request);
      },
      end: () => undefined,
      receive: () => {
        const next = this.script.shift();
        return next ? settle(next) : cancelled();
      },
    };
  }

  close(): void {
    this.reachable = false;
  }
}

function settle(answer: Uint8Array | RpcError): Promise<Uint8Array> {
  return answer instanceof RpcError ? Promise.reject(answer) : Promise.resolve(answer);
}
