// Hosts and pool workers that move to another stream.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { type DescMethod, fromBinary, fromJson, type JsonObject, toBinary, toJson } from "@bufbuild/protobuf";

import { virtualActor } from "../src/api.js";
import { newClient } from "../src/client.js";
import { onAbort, runOverdueTimers } from "../src/time.js";
import { RpcError, type RpcOptions, type TransportStream } from "../src/transport.js";
import { FakeNode } from "./fake-node.js";
import { settle, throttleTimers } from "./fake-socket.js";

type Answer = JsonObject | RpcError | undefined;

/** Its streams start with `greeting`, and are outdated once `credentials` has changed. */
class WorkerNode extends FakeNode {
  credentials = 0;
  greeting?: Answer = { opened: true };
  readonly calls: { sent: JsonObject[]; signal: AbortSignal; reply: (answer: Answer) => Promise<void> }[] = [];

  override stream(method: DescMethod, first: Uint8Array, { signal }: RpcOptions): TransportStream {
    const { credentials, greeting } = this;
    const answers: Answer[] = greeting ? [greeting] : [];
    const sent: JsonObject[] = [];
    let wake: () => void = () => undefined;
    const reply = (answer: Answer) => {
      answers.push(answer);
      wake();
      return settle();
    };
    const send = (request: Uint8Array) => {
      if (request.length > 0) sent.push(toJson(method.input, fromBinary(method.input, request)) as JsonObject);
    };
    send(first);
    onAbort(signal, () => void reply(new RpcError("CANCELLED", "cancelled")));
    this.calls.push({ sent, signal, reply });
    return {
      send,
      end: () => undefined,
      outdated: () => credentials !== this.credentials,
      async receive() {
        if (answers.length === 0) await new Promise<void>((resolve) => (wake = resolve));
        const answer = answers.shift();
        if (answer instanceof RpcError) throw answer;
        return answer && toBinary(method.output, fromJson(method.output, answer));
      },
    };
  }
}

/** Starts a worker with a concurrency of 1, whose handlers run until the test lets them return. */
async function start(t: TestContext, kind: "host" | "pool worker") {
  const skip = throttleTimers(t);
  const [node, other] = [new WorkerNode(), new WorkerNode()];
  const errors: unknown[] = [];
  const logged: string[] = [];
  const log = (message: string) => logged.push(message);
  const client = newClient([node, other], { onError: (error) => errors.push(error), log });
  t.after(() => client.close());
  const held: { signal: AbortSignal; finish: (result: string) => void }[] = [];
  const hold = ({ signal }: { signal: AbortSignal }) => new Promise<string>((finish) => held.push({ signal, finish }));
  const type = virtualActor({ name: "a", state: () => 0, methods: { hold } });
  const service = await (kind === "host" ? client.host([type], { concurrency: 1 }) : client.workerPool("p").work(hold));
  const call = (index: number) => node.calls.at(index) ?? assert.fail(`there is no stream ${index}`);
  const work: JsonObject =
    kind === "host"
      ? { invocations: [{ id: "1", instance: "1", actor: "a:1", turns: [{ method: "hold" }] }] }
      : { tasks: [{ token: "1" }] };
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      for (const { reply } of node.calls) void reply({});
      skip(1001);
      runOverdueTimers();
      await settle();
    }
  };
  const renew = () => {
    node.credentials++;
    return pass(1);
  };
  const finish = async (index: number) => {
    held[index]?.finish("");
    await settle();
  };
  const sent = (index: number, field: string) => call(index).sent.flatMap((request) => request[field] ?? []);
  return { node, other, errors, logged, service, held, call, work, pass, renew, finish, sent };
}

test("a host's new stream learns of a message that the old one starts later", async (t) => {
  const { call, renew, finish, sent } = await start(t, "host");
  await renew();
  const turns = [{ method: "hold", message_id: "late" }];
  await call(0).reply({ invocations: [{ id: "1", instance: "1", actor: "a:1", turns }] });
  assert.deepEqual(sent(1, "leftoverMessages"), ["late"]);
  await finish(0);
  assert.deepEqual(sent(1, "endedMessages"), ["late"]);
});

for (const kind of ["host", "pool worker"] as const) {
  test(`a ${kind} moves to new credentials, within its concurrency, and its running handler finishes`, async (t) => {
    const { node, other, errors, held, call, work, pass, renew, finish, sent } = await start(t, kind);
    await call(0).reply(work);
    node.greeting = undefined;
    await renew();
    assert.deepEqual([node.calls.length, sent(0, "drain")], [2, []]);
    await call(1).reply({ opened: true });
    await call(1).reply(work);
    assert.deepEqual([sent(0, "drain"), held.map(({ signal }) => signal.aborted)], [[true], [false]]);
    await finish(0);
    await call(0).reply(undefined);
    await finish(1);
    await pass(2);
    assert.deepEqual([sent(0, "results").length, sent(1, "results").length], [1, 1]);
    assert.deepEqual([node.calls.length, other.calls.length, errors], [2, 0, []]);
    if (kind === "host") assert.deepEqual([sent(0, "leftover"), sent(1, "leftover")], [[0], [1, 0]]);
  });

  test(`a ${kind} keeps what waits on its new stream when the old one breaks`, async (t) => {
    const { held, call, work, renew, finish } = await start(t, kind);
    await call(0).reply(work);
    await renew();
    await call(1).reply(work);
    await call(0).reply(new RpcError("UNAVAILABLE", "gone"));
    const aborted = () => held.map(({ signal }) => signal.aborted);
    assert.deepEqual(aborted(), [true]);
    await finish(0);
    assert.deepEqual(aborted(), [true, false]);
  });

  test(`a ${kind} that a node has drained goes on at the next node`, async (t) => {
    const { node, other, errors, call, pass } = await start(t, kind);
    await call(0).reply(undefined);
    await pass(1);
    assert.deepEqual([node.calls.length, other.calls.length, errors], [1, 1, []]);
  });
}

test("a worker whose new credentials are refused carries on, and tries again with backoff", async (t) => {
  const { node, errors, pass, renew, sent } = await start(t, "host");
  node.greeting = new RpcError("UNAUTHENTICATED", "unknown token");
  await renew();
  await pass(5);
  assert.deepEqual([node.calls.length, sent(0, "drain"), errors], [3, [], []]);
  node.greeting = { opened: true };
  await pass(1);
  assert.deepEqual(sent(0, "drain"), [true]);
});

test("a draining stream warns if it fails, and only then", async (t) => {
  const { logged, call, renew } = await start(t, "host");
  await renew();
  await renew();
  await call(0).reply(undefined);
  assert.equal(logged.join(), "");
  await call(1).reply(new RpcError("UNAVAILABLE", "gone"));
  assert.match(logged.join(), /before it was drained: gone/);
});

test("only so many streams drain at once", async (t) => {
  const { node, call, pass, renew } = await start(t, "pool worker");
  for (let i = 0; i < 7; i++) await renew();
  assert.equal(node.calls.length, 5);
  await call(0).reply(undefined);
  await pass(1);
  assert.equal(node.calls.length, 6);
});

test("closing drains all streams, also one that opens meanwhile, and cancels them at its timeout", async (t) => {
  const { node, service, call, pass, renew, sent } = await start(t, "host");
  await renew();
  node.greeting = undefined;
  await renew();
  let closed = false;
  void service.close({ timeoutMs: 1000 }).then(() => (closed = true));
  await call(2).reply({ opened: true });
  assert.deepEqual([sent(0, "drain"), sent(1, "drain"), sent(2, "drain")], [[true], [true], [true]]);
  await call(2).reply(undefined);
  assert.equal(closed, false);
  await pass(1);
  assert.deepEqual([closed, node.calls.every(({ signal }) => signal.aborted)], [true, true]);
});

test("closing does not wait for a stream that has not opened", async (t) => {
  const { node, service, call, renew } = await start(t, "host");
  node.greeting = undefined;
  await renew();
  const closing = service.close();
  await call(0).reply(undefined);
  assert.equal(call(1).signal.aborted, true);
  await closing;
});
