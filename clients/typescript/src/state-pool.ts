import type { MessageInitShape } from "@bufbuild/protobuf";

import type { Caller, CallOptions } from "./caller.js";
import { invalid, TroupeError } from "./errors.js";
import {
  StatePoolService,
  type StateValue as WireValue,
  type UpdateStateRequest_OperationSchema,
} from "./gen/troupe/messaging/v1/state_pools_pb.js";
import { fromJson, toJson } from "./json.js";
import { ResumingStream } from "./resuming-stream.js";
import { kindOf, uint64 } from "./values.js";
import { pages } from "./wire.js";

/** Object keys, from the outside in. The empty path is the whole document. */
export type Path = readonly string[];

export type StateOperation =
  | { op: "set"; path: Path; value: unknown }
  | { op: "remove"; path: Path }
  | { op: "add"; path: Path; value: number | bigint };

export interface StateValue {
  /** The version of the whole pool. */
  version: bigint;
  /** Undefined if there is nothing at the path. */
  value: unknown;
}

export interface StateWatch extends AsyncIterable<StateValue> {
  /** Ends the iteration. Leaving the loop does that too. */
  close(): void;
}

const rpc = StatePoolService.method;

function copy(path: Path): string[] {
  // A string would be spread into its letters.
  if (typeof path === "string") invalid(`a path must be an array of keys, such as [${JSON.stringify(path)}]`);
  return [...path];
}

function encodeOperation(
  operation: StateOperation,
  index: number,
): MessageInitShape<typeof UpdateStateRequest_OperationSchema> {
  const path = copy(operation.path);
  const json = (value: unknown) =>
    toJson(value, `operations[${index}].value`, "pool") || invalid(`operations[${index}].value is undefined; use null`);
  switch (operation.op) {
    case "remove":
      return { path, kind: { case: "remove", value: true } };
    case "set":
      return { path, kind: { case: "setJson", value: json(operation.value) } };
    case "add":
      // Adding -0.0 would turn an integer into a floating-point number.
      return { path, kind: { case: "addJson", value: json(operation.value === 0 ? 0 : operation.value) } };
    default:
      invalid(`operations[${index}].op must be set, remove or add`);
  }
}

/** A durable JSON object with atomic updates. */
export class StatePool {
  constructor(
    private readonly caller: Caller,
    readonly name: string,
  ) {}

  /** Returns false, and changes nothing, if the pool exists. The quota is 512 KiB by default, and at most 64 MiB. */
  async create(initial: object = {}, options: CallOptions & { quotaBytes?: number } = {}): Promise<boolean> {
    const quotaBytes = uint64("quotaBytes", options.quotaBytes);
    const request = { pool: this.name, initialJson: toJson(initial, "initial", "pool"), quotaBytes };
    return (await this.caller.write(rpc.createStatePool, (requestId) => ({ ...request, requestId }), options)).created;
  }

  /** Returns the new quota, for which 0 means 512 KiB. Throws OUT_OF_RANGE if the document is larger. */
  async setQuota(quotaBytes: number, options: CallOptions = {}): Promise<number> {
    // Undefined would count as 0.
    if (typeof quotaBytes !== "number") invalid(`quotaBytes must be a number, but its type is ${kindOf(quotaBytes)}`);
    const request = { pool: this.name, quotaBytes: uint64("quotaBytes", quotaBytes) };
    const set = await this.caller.write(rpc.setStatePoolQuota, (requestId) => ({ ...request, requestId }), options);
    return Number(set.quotaBytes);
  }

  /** Returns whether the pool existed. */
  async delete(options: CallOptions = {}): Promise<boolean> {
    const pool = this.name;
    return (await this.caller.write(rpc.deleteStatePool, (requestId) => ({ pool, requestId }), options)).deleted;
  }

  /** Throws OUT_OF_RANGE if the value has more than 2 MiB. */
  async get(path: Path = [], options: CallOptions = {}): Promise<StateValue> {
    const { version, json } = await this.caller.call(rpc.getState, { pool: this.name, path: copy(path) }, options);
    return { version, value: fromJson(json) };
  }

  /** Yields the keys of the object at the path, whatever its size. It is no snapshot; each page has the timeout. */
  async *keys(path: Path = [], options: CallOptions = {}): AsyncGenerator<string, void> {
    const request = { pool: this.name, path: copy(path) };
    const read = (pageToken: string) => this.caller.call(rpc.listStateKeys, { ...request, pageToken }, options);
    for await (const { keys } of pages(read)) yield* keys;
  }

  /** Applies all operations or none. `sums` has an item for each operation, which is undefined unless it adds. */
  async update(
    operations: readonly StateOperation[],
    options: CallOptions & { ifVersion?: bigint } = {},
  ): Promise<{ version: bigint; sums: (number | bigint | undefined)[] }> {
    // On the wire, 0 would make the update unconditional.
    if (options.ifVersion === 0n) throw new TroupeError("FAILED_PRECONDITION", "a pool never has version 0");
    const request = { pool: this.name, operations: operations.map(encodeOperation), ifVersion: options.ifVersion };
    const updated = await this.caller.write(rpc.updateState, (requestId) => ({ ...request, requestId }), options);
    const sums = updated.sumsJson.map((json) => fromJson(json) as number | bigint | undefined);
    return { version: updated.version, sums };
  }

  /**
   * Yields the value at the path, and again when it has changed. A slow reader skips to the latest value. The loop
   * throws OUT_OF_RANGE once the value has more than 2 MiB.
   */
  async watch(path: Path = [], options: CallOptions = {}): Promise<StateWatch> {
    const request = { pool: this.name, path: copy(path) };
    const spec = { method: rpc.watchState, request: () => request, isOpen: ({ version }: WireValue) => version !== 0n };
    const stream = await ResumingStream.open(this.caller, spec, options);
    return {
      async *[Symbol.asyncIterator]() {
        let last: string | undefined;
        for await (const { response } of stream.responses()) {
          // A reconnection sends the value again.
          if (!spec.isOpen(response) || response.json === last) continue;
          last = response.json;
          yield { version: response.version, value: fromJson(response.json) };
        }
      },
      close: () => stream.abort(),
    };
  }
}
