// The test kit, `@troupe/client/testing`. It needs Node.
import type { ActorType } from "../actor-type.js";
import { settingsOf } from "../client.js";
import { uint64 } from "../values.js";
import { type KitOptions, TestKit } from "./kit.js";
import { MemoryNode } from "./memory-node.js";
import { startNode } from "./node-process.js";
import { RealNode } from "./real-node.js";

export type { SentMessage } from "./backend.js";
export type { DeadLetter, KitOptions, ReminderInfo, TestKit } from "./kit.js";

/** Runs the actors in this process, by a clock that only `advance` moves. It starts at `startMs`, or else now. */
export async function startInProcess(
  types: readonly ActorType[],
  options: KitOptions & { startMs?: number } = {},
): Promise<TestKit> {
  const startMs = Number(uint64("startMs", options.startMs ?? Date.now()));
  return TestKit.start(new MemoryNode(startMs, settingsOf(options).log), types, options);
}

/**
 * Hosts the actors on a new node: `program`, or else TROUPE_NODE, or `troupe-node` on the PATH. The node and its data
 * are removed by `close`, or when this process ends in any way.
 */
export async function startWithNode(
  types: readonly ActorType[],
  options: KitOptions & { program?: string } = {},
): Promise<TestKit> {
  return TestKit.start(new RealNode(await startNode(options.program)), types, options);
}
