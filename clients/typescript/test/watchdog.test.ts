import assert from "node:assert/strict";
import { test } from "node:test";

import { runOverdueTimers } from "../src/time.js";
import { Watchdog } from "../src/watchdog.js";
import { FakeNode } from "./fake-node.js";
import { throttleTimers } from "./fake-socket.js";

const PATIENCE_MS = 2000;

for (const [name, ticksMs] of [
  ["a call leaves a silent node after its patience", [750, 250, 250, 250, 250, 250, 250]],
  ["a background tab, whose timers run once a second, leaves a silent node in time", [1000, 1000, 1000, 1000]],
  ["after a stall of the client, its node still has time to answer", [750, 60_000, 250, 250, 250, 250]],
] as const) {
  test(name, (t) => {
    const skip = throttleTimers(t);
    const node = new FakeNode();
    node.reachable = false;
    let left = false;
    void new Watchdog([node]).guard(node, 0, PATIENCE_MS, new AbortController().signal, (signal) => {
      signal.addEventListener("abort", () => (left = true));
      return new Promise(() => undefined);
    });
    for (const ms of ticksMs) {
      assert.equal(left, false);
      skip(ms);
      runOverdueTimers();
    }
    assert.equal(left, true);
  });
}
