// The workflow that the scenarios host. Its input is a script.
import * as troupe from "@troupe/client";

import type { Command } from "./commands.js";
import { failureOf, type RateLimit, retryOf, type Surroundings, throttleAll, wait } from "./counter.js";

interface Action {
  tag?: string;
  throttle?: RateLimit[];
  hold?: string;
  outage?: string;
  fail?: boolean;
  decline?: boolean;
  spoil?: boolean;
  size?: number;
  padding?: string;
}

interface Call {
  arg?: Action;
  step?: string;
  pad?: number;
}

/** These give a promise, which `as` keeps for later. */
type Making = { as?: string } & (
  | ({ op: "call" } & Call)
  | { op: "child"; input: Script; id?: string }
  | { op: "signal"; name: string; timeout_ms?: number }
  | { op: "sleep"; ms: number }
  | { op: "branch"; do: Instruction[] }
);

type Instruction = { version?: number } & (
  | Making
  | ({ op: "spawn" } & Call)
  | ({ op: "fan"; times: number } & Call)
  | { op: "get" | "detach"; handle: string }
  | { op: "first" | "all" | "race" | "join"; of: string[] }
  | { op: "collect"; name: string; within_ms: number }
  | { op: "try"; do: Instruction[] }
  | { op: "changed"; name: string; then?: Instruction[] }
  | { op: "progress"; value: unknown }
  | { op: "log"; tag: string }
  | { op: "restart"; input: Script }
  | { op: "text"; size: number }
  | { op: "time" | "fail" | "throw" | "await" }
);

/** `missing` is the output in place of undefined. */
interface Kept {
  handle: troupe.Handle;
  missing?: null;
}

class CardDeclined extends Error {}

interface Script {
  do?: Instruction[];
  undo?: Instruction[];
  finally?: Instruction[];
  recover?: boolean;
}

function emitStart({ messageId: id, actor, attempt }: troupe.StepContext, tag: string, around: Surroundings): string {
  around.emit({ step: "started", tag, id, actor, attempt, at_ms: Date.now() });
  return tag;
}

async function act(context: troupe.StepContext, action: Action, version: number | undefined, around: Surroundings) {
  const { tag = "", hold, outage, size } = action;
  await throttleAll(context, action.throttle);
  emitStart(context, tag, around);
  const client = around.clientOf(context);
  while (hold !== undefined && (await client.kv.get(hold))) await wait(50);
  if (outage !== undefined && (await client.kv.get(outage))) throw new troupe.TroupeError("UNAVAILABLE", "outage");
  if (action.fail) throw new troupe.DoNotRetryError("refused");
  if (action.decline) throw new CardDeclined("declined");
  if (action.spoil && version === 1) return new Map();
  return size === undefined ? tag : "x".repeat(size);
}

function groupOf(command: Command, around: Surroundings) {
  const { type, version } = command;
  const step = (context: troupe.StepContext, action: Action) => act(context, action, version, around);
  const typed = (context: troupe.StepContext) => emitStart(context, "typed", around);
  const decodeTyped = (argument: unknown) => {
    if (typeof (argument as { to?: unknown }).to === (version === 1 ? "string" : "number")) return argument;
    throw new TypeError("`to` has another type");
  };
  return troupe.steps({
    name: `${type}-steps`,
    retry: retryOf(command),
    methods: { act: step, undo: step, typed, ...(version !== 1 && { added: step }) },
    decoders: { typed: decodeTyped },
    compensations: ["undo"],
  });
}

async function outputOf({ handle, missing }: Kept): Promise<unknown> {
  const value = await handle;
  return value === undefined ? missing : value;
}

function tolerate(error: unknown): object {
  if (!(error instanceof troupe.TroupeError)) throw error;
  return failureOf(error);
}

class Interpreter {
  private readonly kept = new Map<string, Kept>();

  constructor(
    private readonly flow: troupe.Flow<Script>,
    private readonly group: ReturnType<typeof groupOf>,
    private readonly command: Command,
    private readonly around: Surroundings,
  ) {}

  async run(script: Script): Promise<unknown[]> {
    const outputs: unknown[] = [];
    try {
      await this.runAll(script.do, outputs);
    } catch (error) {
      outputs.push(tolerate(error));
      await this.runAll(script.undo, outputs);
      if (!script.recover) throw error;
    } finally {
      await this.runAll(script.finally, []);
    }
    return outputs;
  }

  private async runAll(instructions: Instruction[] = [], outputs: unknown[]): Promise<unknown[]> {
    const { version } = this.command;
    for (const instruction of instructions) {
      if ((instruction.version ?? version) !== version) continue;
      const output = await this.runOne(instruction, outputs);
      if (output !== undefined) outputs.push(output);
      if (instruction.op === "changed" && output) await this.runAll(instruction.then, outputs);
    }
    return outputs;
  }

  /** Gives undefined for an instruction without an output of its own. */
  private async runOne(instruction: Instruction, outputs: unknown[]): Promise<unknown> {
    const { flow } = this;
    switch (instruction.op) {
      case "call":
      case "child":
      case "signal":
      case "sleep":
      case "branch": {
        const kept = this.make(instruction);
        if (instruction.as === undefined) return outputOf(kept);
        return void this.kept.set(instruction.as, kept);
      }
      case "get":
        return outputOf(this.labelled(instruction.handle));
      case "detach":
        this.labelled(instruction.handle).handle.detach();
        return undefined;
      case "first":
        return instruction.of[await flow.first(this.handles(instruction.of))];
      case "all":
        return flow.all(this.handles(instruction.of));
      case "race":
        return (await Promise.race(this.handles(instruction.of))) ?? null;
      case "join":
        return (await Promise.all(this.handles(instruction.of))).map((value) => value ?? null);
      case "fan": {
        const results = [];
        for (const handle of Array.from({ length: instruction.times }, () => this.call(instruction))) {
          results.push(await handle);
        }
        return results;
      }
      case "spawn":
        return void this.call(instruction);
      case "collect":
        return this.collect(instruction.name, flow.timeMs + instruction.within_ms);
      case "try":
        return this.runAll(instruction.do, outputs).then(() => undefined, tolerate);
      case "time":
        return flow.timeMs;
      case "changed":
        return flow.changed(instruction.name);
      case "progress":
        flow.setProgress(instruction.value);
        return undefined;
      case "log":
        this.around.emit({ step: "logged", tag: instruction.tag, replaying: flow.replaying });
        return undefined;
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

  private make(instruction: Making): Kept {
    const { flow } = this;
    switch (instruction.op) {
      case "call":
        return { handle: this.call(instruction) };
      case "child":
        return { handle: flow.start(this.command.type, instruction.input, { id: instruction.id }) };
      case "signal":
        return { handle: flow.signal(instruction.name, { timeoutMs: instruction.timeout_ms }), missing: null };
      case "sleep":
        return { handle: flow.sleep(instruction.ms) };
      case "branch":
        return { handle: Object.assign(this.runAll(instruction.do, []), { detach: () => undefined }) };
    }
  }

  private call({ arg, step = "act", pad }: Call): troupe.Handle {
    const argument = { ...arg, ...(pad !== undefined && { padding: "x".repeat(pad) }) };
    return this.flow.call(this.group, step as "act", argument);
  }

  private async collect(name: string, deadlineMs: number): Promise<unknown[]> {
    const values = [];
    for (;;) {
      const value = await this.flow.signal(name, { timeoutMs: deadlineMs - this.flow.timeMs });
      if (value === undefined) return values;
      values.push(value);
    }
  }

  private labelled(label: string): Kept {
    const kept = this.kept.get(label);
    if (!kept) throw new Error(`the script has no handle ${label}`);
    return kept;
  }

  private handles(labels: string[]): troupe.Handle[] {
    return labels.map((label) => this.labelled(label).handle);
  }
}

export function flowTypes(command: Command, around: Surroundings): troupe.ActorType[] {
  const { type: name, keep_ms: keepMs } = command;
  const group = groupOf(command, around);
  const run = (flow: troupe.Flow<Script>, script: Script | null) =>
    new Interpreter(flow, group, command, around).run(script ?? {});
  return [group, troupe.workflow({ name, keepMs, run })];
}
