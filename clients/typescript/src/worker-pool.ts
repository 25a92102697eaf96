import type { Caller, CallOptions } from "./caller.js";
import type { Client } from "./client.js";
import { codeOf, handlerFailure, publicErrorOf, received, TroupeError } from "./errors.js";
import { type PoolTask, WorkerPoolService, type WorkResponse } from "./gen/troupe/messaging/v1/worker_pools_pb.js";
import { type HandlerContext, handlerContext } from "./handler-context.js";
import type { Service } from "./resuming-stream.js";
import { onAbort } from "./time.js";
import { type Bytes, bytes, randomId } from "./values.js";
import { serveWorker } from "./worker-service.js";

export interface Task extends HandlerContext {
  data: Uint8Array;
  /** The same each time that the task runs. */
  id: string;
  /** Counts from 1. */
  attempt: number;
  /** Aborted when the connection is lost. The task then goes to another worker. */
  signal: AbortSignal;
}

/** Runs a task, and returns its result. A task may run more than once. */
export type TaskHandler = (task: Task) => Bytes | undefined | Promise<Bytes | undefined>;

export type TaskResult = { ok: true; data: Uint8Array } | { ok: false; error: TroupeError };

export interface WorkOptions extends CallOptions {
  /** How many tasks the worker runs at once, including abandoned ones that have not returned. The default is 1. */
  size?: number;
  /** The largest number of tasks in one message from the node. The default is `size`. */
  batchSize?: number;
  /** A name for listings and errors. The default identifies the process. */
  client?: string;
}

const rpc = WorkerPoolService.method;
const MAX_RESULT_BYTES = 1 << 20;

async function runTask(
  handler: TaskHandler,
  task: PoolTask,
  client: Client,
  signal: AbortSignal,
  log: (error: unknown) => void,
) {
  const { data, id, attempt, token } = task;
  try {
    const returned = await handler({ data, id, attempt, signal, ...handlerContext(client, task) });
    const result = bytes("the task's result", returned ?? "");
    if (result.length > MAX_RESULT_BYTES) {
      throw new TroupeError("OUT_OF_RANGE", `the result has ${result.length} bytes; at most ${MAX_RESULT_BYTES}`);
    }
    return { token, data: result };
  } catch (error) {
    if (!signal.aborted) log(error);
    const { code, error: message } = handlerFailure(error);
    return { token, code, error: message, publicError: publicErrorOf(error) };
  }
}

/** Workers that share a queue of tasks. A task runs again if its worker or a node fails. */
export class WorkerPool {
  constructor(
    private readonly caller: Caller,
    private readonly client: Client,
    readonly name: string,
  ) {}

  /** Waits for all results, which are in the order of the tasks. */
  async submit(tasks: readonly Bytes[], options: CallOptions = {}): Promise<TaskResult[]> {
    const batch = randomId();
    const encoded = tasks.map((data, i) => ({ data: bytes(`tasks[${i}]`, data), id: `${batch}-${i}` }));
    const request = { pool: this.name, tasks: encoded };
    const { results } = await this.caller.call(rpc.submit, request, options, { kind: "write", holdMs: Infinity });
    return results.map(({ code, error, data, publicError }) =>
      code === 0
        ? { ok: true, data }
        : { ok: false, error: received(new TroupeError(codeOf(code), error), publicError ?? error) },
    );
  }

  /** Joins the pool as a worker. A task whose handler throws has failed, and is not retried. */
  async work(handler: TaskHandler, options: WorkOptions = {}): Promise<Service> {
    const { name, log, onError } = this.caller.settings;
    const { size, batchSize, client = name } = options;
    const spec = {
      method: rpc.work,
      request: () => ({ open: { pool: this.name, size, batchSize, client } }),
      isOpen: (response: WorkResponse) => response.opened,
      logAs: `the worker of the pool ${this.name}`,
    };
    // The node does not count the tasks of an earlier stream that are still running, so new ones may have to wait.
    let free = size || 1;
    let waiting: { signal: AbortSignal; start: () => void }[] = [];
    const startWaiting = () => {
      while (free > 0 && waiting.length > 0) waiting.shift()?.start();
    };
    return serveWorker(
      this.caller,
      spec,
      options,
      ({ response, link }) => {
        if (link.signal.aborted) return;
        if (response.opened) onAbort(link.signal, () => (waiting = waiting.filter(({ signal }) => !signal.aborted)));
        for (const task of response.tasks) {
          const start = () => {
            free--;
            runTask(handler, task, this.client, link.signal, (error) => log(`a task of ${this.name} failed`, error))
              .then((result) => link.send({ results: [result] }))
              .catch(onError)
              .finally(() => {
                free++;
                startWaiting();
              });
          };
          waiting.push({ signal: link.signal, start });
        }
        startWaiting();
      },
      (link) => link.send({ drain: true }),
    );
  }
}
