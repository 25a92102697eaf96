// The test kit's model of a run must pass the same cases as the node's state machine.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { fromJson, type JsonValue } from "@bufbuild/protobuf";

import { type Code, codeOf } from "../src/errors.js";
import { RunCommandSchema, type RunHistory_Outcome } from "../src/gen/troupe/actor/v1/host_pb.js";
import { Run_Status } from "../src/gen/troupe/actor/v1/virtual_pb.js";
import { CallFailure } from "../src/testing/call-failure.js";
import { runError, RunMachine } from "../src/testing/run-machine.js";

interface Step {
  at: number;
  message?: string;
  argument?: unknown;
  outcome?: { entry: number; reply?: unknown; error?: Code };
  commands?: JsonValue[];
  seen?: number;
  more?: boolean;
  [expectation: string]: unknown;
}

const FILE = new URL("../../../conformance/workflow_cases.json", import.meta.url);
const { cases } = JSON.parse(readFileSync(FILE, "utf8")) as { cases: Record<string, Step[]> };

function describe({ entry, timeMs, json, timedOut, error, cancellation }: RunHistory_Outcome): string {
  const failure = error && (cancellation > 0 ? `cancellation ${cancellation}` : codeOf(error.code));
  return `${entry} at ${timeMs}: ${failure ?? (json || (timedOut ? "timed out" : "slept"))}`;
}

/** Gives the answer to a message that was dropped or refused. */
function perform(machine: RunMachine, { at, message, argument, outcome, commands, seen, more }: Step): string {
  if (message !== undefined) {
    try {
      return machine.receive(message, argument === undefined ? "" : JSON.stringify(argument), at) ? "" : "dropped";
    } catch (error) {
      if (error instanceof CallFailure) return error.code;
      throw error;
    }
  }
  if (outcome) {
    const { entry, reply, error } = outcome;
    machine.finishCall(entry, error ? { error: runError(error, "") } : { json: JSON.stringify(reply) }, at);
  } else if (commands) {
    const turn = { commands: commands.map((each) => fromJson(RunCommandSchema, each)), moreCommands: more ?? false };
    machine.apply(turn, seen ?? machine.outcomes.length, at);
  } else {
    machine.tick(at);
  }
  return "";
}

for (const [name, steps] of Object.entries(cases)) {
  test(name, () => {
    const machine = new RunMachine("order:1", () => 60_000);
    for (const step of steps) {
      const earlier = new Set(machine.outcomes);
      const answer = perform(machine, step);
      const dispatches = machine.dispatches.splice(0);
      const found = {
        answer,
        finished: machine.outcomes.filter((each) => !earlier.has(each)).map(describe),
        requests: dispatches.filter(({ withdrawal }) => !withdrawal).map(({ make }) => make.entry),
        withdrawals: dispatches.filter(({ withdrawal }) => withdrawal).map(({ make }) => make.entry),
        status: machine.hasExpired(step.at) ? "DELETED" : machine.status && Run_Status[machine.status],
        replay: machine.needsReplay,
        due: machine.dueMs === Infinity ? 0 : machine.dueMs,
        unread: machine.signals.filter(({ isRead }) => !isRead).length,
      };
      const expected: Step = { answer: "", finished: [], requests: [], withdrawals: [], ...step };
      for (const [field, value] of Object.entries(found)) {
        if (field in expected) assert.deepEqual(value, expected[field], `${field} at ${step.at}`);
      }
    }
  });
}
