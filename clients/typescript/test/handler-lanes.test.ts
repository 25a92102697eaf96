import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { HandlerLanes } from "../src/handler-lanes.js";

test("as many handlers run at once as the concurrency allows, and they start in order", async () => {
  for (const concurrency of [1, 2]) {
    const lanes = new HandlerLanes(concurrency);
    const started: string[] = [];
    let [running, mostRunning] = [0, 0];
    for (const key of ["a", "b", "c"]) {
      const handle = async () => {
        started.push(key);
        mostRunning = Math.max(mostRunning, ++running);
        await setImmediate();
        running--;
      };
      await lanes.add(key, { bytes: 1, handle });
    }
    await lanes.finished();
    assert.deepEqual([started, mostRunning, running], [["a", "b", "c"], concurrency, 0]);
  }
});
