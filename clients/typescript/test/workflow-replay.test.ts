// What the test kit does not reach: a function that stays suspended, converted histories, and the hints for a retry.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { create, type MessageInitShape } from "@bufbuild/protobuf";

import { eventLoop, useEventLoop } from "../src/event-loop.js";
import { InvocationResult_TurnSchema, RunHistorySchema } from "../src/gen/troupe/actor/v1/host_pb.js";
import { Run_Entry_Kind as Kind } from "../src/gen/troupe/actor/v1/virtual_pb.js";
import { type Flow, WorkflowCancelledError } from "../src/index.js";
import { nodeEventLoop } from "../src/node-event-loop.js";
import { argumentHash } from "../src/workflow-commands.js";
import { Replay, type WorkflowFunction } from "../src/workflow-replay.js";

type History = Omit<MessageInitShape<typeof RunHistorySchema>, "$typeName">;

const browserEventLoop = eventLoop;
const logged: string[] = [];
const call = (flow: Flow, step: string) => flow.call("s", step);
const loggedCall = (step: string, fields = {}) => ({ kind: Kind.CALL, name: `s.${step}`, ...fields });
const failure = (entry: number, fields = {}) => ({ entry, error: { code: 9, message: "no" }, ...fields });

/** Gives a function that runs one invocation of a new instance, and returns its commands. */
function instanceOf(workflow: WorkflowFunction, entries: History["entries"] = []) {
  const history = create(RunHistorySchema, { beginning: { inputJson: "null" }, entries });
  const replay = new Replay(workflow, "w:1", history.beginning ?? assert.fail(), history.entries, (text) =>
    logged.push(text),
  );
  return async (...outcomes: NonNullable<History["outcomes"]>) => {
    const turn = await replay.advance(create(RunHistorySchema, { outcomes }).outcomes);
    return create(InvocationResult_TurnSchema, turn).commands.map(({ command }) => command);
  };
}

type Commands = Awaited<ReturnType<ReturnType<typeof instanceOf>>>;

const brief = (commands: Commands) => commands.map((each) => (each.case === "make" ? each.value.name : each.value));

for (const [platform, loop] of Object.entries({ browser: browserEventLoop, Node: nodeEventLoop })) {
  test(`in a ${platform}, a function runs once, and alike however its outcomes are divided`, async () => {
    useEventLoop(loop);
    let starts = 0;
    const branching: WorkflowFunction = (flow) => {
      starts++;
      const branch = async (name: string, detours: number) => {
        await call(flow, `${name}1`);
        for (let i = 0; i < detours; i++) await Promise.resolve();
        return call(flow, `${name}2`);
      };
      return Promise.all([branch("a", 0), branch("b", 500)]);
    };
    const outcomes = [1, 0, 3, 2].map((entry) => ({ entry, json: `${entry}` }));
    const live = instanceOf(branching);
    const commands = await live();
    for (const outcome of outcomes) commands.push(...(await live(outcome)));
    assert.deepEqual([brief(commands), starts], [["s.a1", "s.b1", "s.b2", "s.a2", "[3,2]"], 1]);
    assert.deepEqual(await instanceOf(branching)(...outcomes), commands);
  });
}

test("converted outcomes settle as soon as they are awaited, and unsent calls are made again", async () => {
  const converted = true;
  const entries = ["a1", "b1", "a2"].map((step) => loggedCall(step, { converted }));
  const invoke = instanceOf(
    (flow) => Promise.all(["a", "b"].map((name) => call(flow, `${name}1`).then(() => call(flow, `${name}2`)))),
    [...entries, loggedCall("b2", { converted, unsent: true })],
  );
  assert.deepEqual(brief(await invoke({ entry: 1, json: "1", converted }, { entry: 0, json: "0", converted })), [
    "s.b2",
  ]);
});

test("a converted cancellation may be thrown by the call itself", async () => {
  const invoke = instanceOf(
    async (flow) => {
      try {
        return await Promise.all([call(flow, "a"), call(flow, "b")]);
      } catch (error) {
        return error instanceof WorkflowCancelledError;
      }
    },
    [loggedCall("a", { converted: true, raisedAtCall: true })],
  );
  assert.deepEqual(brief(await invoke(failure(0, { converted: true, cancellation: 1 }))), [1, "true"]);
});

test("a failure names the calls that a retry repeats, and whether the function went on", async () => {
  const failing =
    (compensates: boolean): WorkflowFunction =>
    async (flow) => {
      call(flow, "detached").detach();
      await flow.all([call(flow, "tolerated"), call(flow, "tolerated")]).catch(() => undefined);
      await flow.all([call(flow, "a"), call(flow, "b")]).finally(() => compensates && call(flow, "refund"));
    };
  for (const compensates of [false, true]) {
    const refund = compensates ? [{ entry: 5, json: "1" }] : [];
    const last = (
      await instanceOf(failing(compensates))(...[0, 1, 2, 4, 3].map((each) => failure(each)), ...refund)
    ).at(-1);
    assert.equal(last?.case, "fail");
    assert.deepEqual([last.value.unhandled, last.value.madeLaterEntries], [[3, 4], compensates]);
  }
});

test("a branch that I/O continues between two invocations is logged, and fails the next turn", async () => {
  const io = setImmediate();
  const invoke = instanceOf((flow) => Promise.all([call(flow, "a"), io.then(() => call(flow, "b"))]));
  assert.deepEqual(brief(await invoke()), ["s.a"]);
  await io;
  assert.deepEqual(logged, ["w:1 cannot continue"]);
  await assert.rejects(invoke({ entry: 0, json: "1" }), /awaits something that is not a handle/);
});

test("an argument's hash ignores the order of keys, and stays as histories have stored it", () => {
  assert.equal(argumentHash('{"a":[{"x":1,"y":2}],"b":2}'), argumentHash('{"b":2,"a":[{"y":2,"x":1}]}'));
  assert.notEqual(argumentHash('{"a":1,"b":2}'), argumentHash('{"a":2,"b":1}'));
  assert.equal(argumentHash('{"b":"é","a":1}'), 13070406484263701091n);
});
