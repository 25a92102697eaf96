// Tells an ask which actors wait for it, so that a node can detect a cycle.

/** The actors that wait for a running handler, outermost first and ending with its own. Empty after its turn. */
export interface CallChain {
  actors: string[];
  /** The handler's asks in progress. */
  asks: number;
}

/** The part of Node's AsyncLocalStorage that is needed. */
interface Storage {
  getStore(): CallChain | undefined;
  run<T>(chain: CallChain | undefined, action: () => T): T;
}

let storage: Storage | undefined;

// No actor waits for a workflow's function. A second storage for this mark would slow down every promise.
const WORKFLOW_CHAIN: CallChain = { actors: [], asks: 0 };

/** Browsers have no such storage. There, only a handler's `context.client` knows the chain. */
export function keepChainsIn(asyncLocal: Storage): void {
  storage ??= asyncLocal;
}

/** Runs `action`, and all that it starts, as a part of this chain or of none. */
export function withChain<T>(chain: CallChain | undefined, action: () => T): T {
  return storage && storage.getStore() !== chain ? storage.run(chain, action) : action();
}

/** Marks `action`, and all that it starts, as the code of a workflow's function. */
export const inWorkflow = <T>(action: () => T): T => withChain(WORKFLOW_CHAIN, action);

export const isInWorkflow = () => storage?.getStore() === WORKFLOW_CHAIN;

export function currentChain(bound: CallChain | undefined): CallChain {
  const current = storage?.getStore();
  return current?.actors.length ? current : (bound ?? { actors: [], asks: 0 });
}
