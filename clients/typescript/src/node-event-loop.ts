import { setImmediate } from "node:timers";
import v8 from "node:v8";

import { isInWorkflow, withChain } from "./call-chain.js";
import type { EventLoop } from "./event-loop.js";

// A test's fake timers must not stop the worker.
const nextTick = process.nextTick.bind(process);
const ignore = () => undefined;

let containedWork = 0;
let removeHook: () => void = ignore;

// A listener for "unhandledRejection" would not do, because the program's own listeners may end the process.
function markAsHandled(promise: Promise<unknown>): void {
  if (isInWorkflow()) void withChain(undefined, () => promise.catch(ignore));
}

export const nodeEventLoop: EventLoop = {
  afterPass: (action) => void setImmediate(action),
  // A tick that a microtask has queued runs only when no microtask is left.
  afterMicrotasks: () => new Promise((resolve) => void Promise.resolve().then(() => nextTick(resolve))),
  // The hook slows down every promise of the process, so it is installed only while it is needed.
  async containRejections(work) {
    if (containedWork++ === 0) removeHook = v8.promiseHooks.onSettled(markAsHandled) as () => void;
    try {
      return await work();
    } finally {
      if (--containedWork === 0) removeHook();
    }
  },
};
