// The workflow that the scenarios host. Its input is a script.
import * as troupe from "@troupe/client";

import type { Command } from "./commands.js";
import { type RateLimit, retryOf, type Surroundings, throttleAll, wait } from "./counter.js";

interface Action {
  tag?: string;
  throttle?: RateLimit[];
  hold?: string;
  outage?: string;
  fail?: boolean;
  size?: number;
  padding?: string;
}

type Instruction = { version?: number } & (
  | { op: "call" | "spawn"; arg?: Action; pad?: number }
  | { op: "fan"; arg?: Action; pad?: number; times: number }
  | { op: "signal"; name: string; timeout_ms?: number }
  | { op: "sleep"; ms: number }
  | { op: "changed"; name: string; then?: Instruction[] }
  | { op: "restart"; input: Script }
  | { op: "text"; size: number }
  | { op: "time" | "fail" | "throw" | "await" }
);

interface Script {
  do?: Instruction[];
  undo?: Instruction[];
  finally?: Instruction[];
  recover?: boolean;
}

async function act(context: troupe.StepContext, action: Action, around: Surroundings): Promise<string> {
  const { tag = "", hold, outage, size } = action;
  await throttleAll(context, action.throttle);
  const { messageId: id, actor, attempt } = context;
  around.emit({ step: "started", tag, id, actor, attempt, at_ms: Date.now() });
  const client = around.clientOf(context);
  while (hold !== undefined && (await client.kv.get(hold))) await wait(50);
  if (outage !== undefined && (await client.kv.get(outage))) throw new troupe.TroupeError("UNAVAILABLE", "outage");
  if (action.fail) throw new troupe.DoNotRetryError("refused");
  return size === undefined ? tag : "x".repeat(size);
}

class Interpreter {
  constructor(
    private readonly flow: troupe.Flow<Script>,
    private readonly group: string,
    private readonly version: number | undefined,
  ) {}

  async run(script: Script): Promise<unknown[]> {
    const outputs: unknown[] = [];
    try {
      await this.runAll(script.do, outputs);
    } catch (error) {
      if (!(error instanceof troupe.TroupeError)) throw error;
      outputs.push({ code: error.code, message: error.message });
      await this.runAll(script.undo, outputs);
      if (!script.recover) throw error;
    } finally {
      await this.runAll(script.finally, []);
    }
    return outputs;
  }

  private async runAll(instructions: Instruction[] = [], outputs: unknown[]): Promise<void> {
    for (const instruction of instructions) {
      if ((instruction.version ?? this.version) !== this.version) continue;
      const output = await this.runOne(instruction);
      if (output !== undefined) outputs.push(output);
      if (instruction.op === "changed" && output) await this.runAll(instruction.then, outputs);
    }
  }

  /** Gives undefined for an instruction without an output. */
  private async runOne(instruction: Instruction): Promise<unknown> {
    const { flow } = this;
    switch (instruction.op) {
      case "call":
        return this.call(instruction);
      case "fan": {
        const results = [];
        for (const handle of Array.from({ length: instruction.times }, () => this.call(instruction))) {
          results.push(await handle);
        }
        return results;
      }
      case "spawn":
        return void this.call(instruction);
      case "signal":
        return (await flow.signal(instruction.name, { timeoutMs: instruction.timeout_ms })) ?? null;
      case "sleep":
        return flow.sleep(instruction.ms);
      case "time":
        return flow.timeMs;
      case "changed":
        return flow.changed(instruction.name);
      case "restart":
        return flow.restart(instruction.input);
      case "text":
        return "x".repeat(instruction.size);
      case "fail":
        throw new troupe.TroupeError("FAILED_PRECONDITION", "refused");
      case "throw":
        throw new Error("bug");
      case "await":
        return wait(10);
    }
  }

  private call({ arg, pad }: { arg?: Action; pad?: number }): Promise<string> {
    return this.flow.call(this.group, "act", { ...arg, ...(pad !== undefined && { padding: "x".repeat(pad) }) });
  }
}

export function flowTypes(command: Command, around: Surroundings): troupe.ActorType[] {
  const { type: name, version, keep_ms: keepMs } = command;
  const group = troupe.steps({
    name: `${name}-steps`,
    retry: retryOf(command),
    methods: { act: (context, action: Action) => act(context, action, around) },
  });
  const run = (flow: troupe.Flow<Script>, script: Script | null) =>
    new Interpreter(flow, group.name, version).run(script ?? {});
  return [group, troupe.workflow({ name, keepMs, run })];
}
