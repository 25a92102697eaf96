import type { Caller, CallOptions } from "./caller.js";
import {
  WatchEvent_Type,
  type WatchRequestSchema,
  type WatchResponseSchema,
  WatchService,
} from "./gen/troupe/kv/v1/coordination_pb.js";
import { ResumingStream } from "./resuming-stream.js";

export interface WatchOptions extends CallOptions {
  /** Watches all keys that begin with the key. */
  prefix?: boolean;
  /** Yields the existing keys first. */
  initial?: boolean;
  keysOnly?: boolean;
  /** Resumes an earlier watch of the same key or prefix. */
  cursor?: string;
}

export interface WatchEvent {
  type: "PUT" | "DELETE" | "EXPIRE";
  key: Uint8Array;
  value: Uint8Array;
  version: bigint;
  lease: bigint;
  /** The key is part of the initial state. */
  initial: boolean;
}

// Three times the longest pause between a node's messages.
const SILENCE_MS = 15_000;

/** The changes of a key or prefix. A failover neither misses nor repeats one. Iterate it once. */
export class Watch implements AsyncIterable<WatchEvent> {
  private constructor(
    private readonly stream: ResumingStream<typeof WatchRequestSchema, typeof WatchResponseSchema>,
    private readonly position: { cursor: string },
  ) {}

  static async open(caller: Caller, key: Uint8Array, options: WatchOptions): Promise<Watch> {
    const { prefix, initial, keysOnly, cursor = "" } = options;
    const position = { cursor };
    const request = () => ({ key, prefix, keysOnly, initialState: initial, cursor: position.cursor });
    const spec = { method: WatchService.method.watch, request, isOpen: () => true, silenceMs: SILENCE_MS };
    const stream = await ResumingStream.open(caller, spec, options);
    if (stream.opening.events.length === 0) position.cursor = stream.opening.cursor;
    return new Watch(stream, position);
  }

  /**
   * A watch that resumes from here misses nothing, but may repeat the latest events. While the loop waits for an event,
   * it moves on every few seconds.
   */
  get cursor(): string {
    return this.position.cursor;
  }

  /** Yields the events one at a time. */
  async *[Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void> {
    for await (const { response } of this.stream.responses()) {
      for (const { type, key, value, version, lease, initial } of response.events) {
        yield { type: WatchEvent_Type[type] as WatchEvent["type"], key, value, version, lease, initial };
      }
      this.position.cursor = response.cursor;
    }
  }

  /** Ends the iteration. Leaving the loop does that too. */
  close(): void {
    this.stream.abort();
  }
}
