// The commands that a workflow's function has caused, until a turn takes them to the node.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { RunCommandSchema } from "./gen/troupe/actor/v1/host_pb.js";
import { fromJson } from "./json.js";

export type Command = NonNullable<MessageInitShape<typeof RunCommandSchema>["command"]>;

export interface TurnCommands {
  commands: { command: Command }[];
  moreCommands: boolean;
}

const MAX_COMMANDS = 300;
const MAX_JSON_BYTES = 512 << 10;

/** The limit on a run's entries also limits its length. */
export class CommandQueue {
  private readonly waiting: { command: Command; jsonBytes: number }[] = [];

  push(command: Command, jsonBytes = 0): void {
    this.waiting.push({ command, jsonBytes });
  }

  takeTurn(): TurnCommands {
    let count = 0;
    let bytes = 0;
    for (const { jsonBytes } of this.waiting) {
      bytes += jsonBytes;
      if (count === MAX_COMMANDS || (count > 0 && bytes > MAX_JSON_BYTES)) break;
      count++;
    }
    const commands = this.waiting.splice(0, count).map(({ command }) => ({ command }));
    return { commands, moreCommands: this.waiting.length > 0 };
  }
}

function withSortedKeys(value: unknown): string {
  if (typeof value === "bigint") return value.toString();
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(withSortedKeys).join()}]`;
  const members = Object.entries(value).map(([key, item]) => `${JSON.stringify(key)}:${withSortedKeys(item)}`);
  return `{${members.sort().join()}}`;
}

/** The function is cyrb53, with all of its 64 bits. Histories store its results, so it must never change. */
export function argumentHash(json: string): bigint {
  const text = json.includes("{") ? withSortedKeys(fromJson(json)) : json;
  let low = 0xdeadbeef;
  let high = 0x41c6ce57;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    low = Math.imul(low ^ unit, 2654435761);
    high = Math.imul(high ^ unit, 1597334677);
  }
  const mixed = (own: number, other: number) =>
    Math.imul(own ^ (own >>> 16), 2246822507) ^ Math.imul(other ^ (other >>> 13), 3266489909);
  low = mixed(low, high);
  high = mixed(high, low);
  return (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0) || 1n;
}
