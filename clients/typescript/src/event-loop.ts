// What a worker needs of the event loop. This version works anywhere, and node-event-loop.ts replaces it in Node.

export interface EventLoop {
  /** Calls `action` once the input that has already arrived has been handled. */
  afterPass(action: () => void): void;
  /**
   * Resolves when the pending microtasks, and all that they cause, have run. No timer or I/O completes meanwhile.
   * `activity` changes while the microtasks that matter make progress.
   */
  afterMicrotasks(activity: () => number): Promise<void>;
  /** No unhandled rejection of a workflow's function ends the process while `work` runs. */
  containRejections<T>(work: () => Promise<T>): Promise<T>;
}

interface Rejection {
  reason: object;
  preventDefault(): void;
}

const MAX_IDLE_MICROTASKS = 10_000;

/** The errors that workflows' functions have got from their handles. */
export const workflowErrors = new WeakSet<object>();

function ignoreWorkflowError(rejection: Rejection): void {
  if (workflowErrors.has(rejection.reason)) rejection.preventDefault();
}

export let eventLoop: EventLoop = {
  // A background tab may delay a timer by a minute.
  afterPass: (action) => queueMicrotask(action),
  // A browser cannot tell when its queue of microtasks is empty.
  async afterMicrotasks(activity) {
    for (let idle = 0, last = activity(); idle < MAX_IDLE_MICROTASKS; last = activity()) {
      await Promise.resolve();
      idle = activity() === last ? idle + 1 : 0;
    }
  },
  // A browser only reports them, and cannot tell whose they are. A step's error is no fault of the page.
  containRejections(work) {
    const scope = globalThis as { addEventListener?(type: string, listener: (event: Rejection) => void): void };
    scope.addEventListener?.("unhandledrejection", ignoreWorkflowError);
    return work();
  },
};

export function useEventLoop(replacement: EventLoop): void {
  eventLoop = replacement;
}
