// Sends the results of one pass of the event loop in one message, because a message costs more than a short turn.
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";

import { eventLoop } from "./event-loop.js";
import { HostRequestSchema, InvocationResultSchema } from "./gen/troupe/actor/v1/host_pb.js";

/** An InvocationResult. Its turns are encoded already, because their sizes had to be checked. */
export interface Result {
  id: bigint;
  turns?: Uint8Array[];
  stateError?: string;
  more?: boolean;
}

// A request may have 2 MiB, which one result alone may nearly fill.
const ENOUGH_BYTES = 256 << 10;

const fields = InvocationResultSchema.field;

/** Gives a HostRequest. */
export function encodeResults(results: readonly Result[]): Uint8Array {
  const writer = new BinaryWriter();
  for (const { id, turns = [], stateError, more } of results) {
    writer.tag(HostRequestSchema.field.results.number, WireType.LengthDelimited).fork();
    writer.tag(fields.id.number, WireType.Varint).uint64(id);
    for (const turn of turns) writer.tag(fields.turns.number, WireType.LengthDelimited).bytes(turn);
    if (stateError) writer.tag(fields.stateError.number, WireType.LengthDelimited).string(stateError);
    if (more) writer.tag(fields.more.number, WireType.Varint).bool(more);
    writer.join();
  }
  return writer.finish();
}

export class ResultBatch {
  private results: Result[] = [];
  private bytes = 0;

  constructor(private readonly send: (request: Uint8Array) => void) {}

  add(result: Result): void {
    const bytes = result.turns?.reduce((sum, turn) => sum + turn.length, 0) ?? result.stateError?.length ?? 0;
    if (this.bytes + bytes > ENOUGH_BYTES) this.flush();
    if (this.results.length === 0) eventLoop.afterPass(() => this.flush());
    this.results.push(result);
    this.bytes += bytes;
  }

  private flush(): void {
    if (this.results.length > 0) this.send(encodeResults(this.results));
    this.results = [];
    this.bytes = 0;
  }
}
