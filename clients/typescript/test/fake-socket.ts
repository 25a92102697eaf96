import type { TestContext } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";

import { connect, type ConnectOptions } from "../src/browser.js";
import type { ClientFrame } from "../src/websocket-frames.js";

/** Plays a node: it gets each frame that a client sends. */
export type Script = (frame: ClientFrame, socket: FakeSocket) => void;

/** Lets everything run that waits for no timer. */
export async function settle(): Promise<void> {
  for (let i = 0; i < 10; i++) await setImmediate();
}

export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  for (const deadline = Date.now() + 20_000; !(await condition());) {
    if (Date.now() > deadline) throw new Error(`this never held: ${condition.toString()}`);
    await setTimeout(10);
  }
}

/** Accepts every caller, and passes on the frames of calls. */
export function accepting(onCall: Script = () => undefined): Script {
  return (frame, socket) => (frame.hello ? socket.reply({ hello: { node: "n1" } }) : onCall(frame, socket));
}

export const answering = (fields: object) => accepting(({ id }, socket) => socket.reply({ id, ...fields }));

export class FakeSocket extends EventTarget {
  static readonly OPEN = 1;
  readonly frames: ClientFrame[] = [];
  readyState = 0;
  bufferedAmount = 0;

  /** Without a script, the connection is refused. */
  constructor(
    readonly url: string,
    readonly protocol: string,
    private readonly script: Script | undefined,
  ) {
    super();
    queueMicrotask(() => {
      if (script) {
        this.readyState = FakeSocket.OPEN;
        this.dispatchEvent(new Event("open"));
      } else {
        this.close();
      }
    });
  }

  send(data: string): void {
    const frame = JSON.parse(data) as ClientFrame;
    this.frames.push(frame);
    void setImmediate().then(() => this.script?.(frame, this));
  }

  reply(frame: object | string): void {
    const data = typeof frame === "string" ? frame : JSON.stringify(frame);
    this.dispatchEvent(Object.assign(new Event("message"), { data }));
  }

  close(): void {
    this.readyState = 3;
    queueMicrotask(() => this.dispatchEvent(Object.assign(new Event("close"), { code: 1006, reason: "" })));
  }
}

/** Makes a browser's client of one node for each script. `sockets` lists those that it opens. */
export function connectTo(t: TestContext, scripts: (Script | undefined)[], options: Partial<ConnectOptions> = {}) {
  const sockets: FakeSocket[] = [];
  class WebSocket extends FakeSocket {
    constructor(url: string, protocol: string) {
      super(url, protocol, scripts[Number(new URL(url).port) - 1]);
      sockets.push(this);
    }
  }
  Object.assign(globalThis, { WebSocket, fetch: () => Promise.reject(new TypeError("Failed to fetch")) });
  const endpoints = scripts.map((_script, i) => `wss://node:${i + 1}`);
  const client = connect({ endpoints, inOrder: true, ...options });
  t.after(() => client.close());
  return { client, sockets, socket: (index = 0) => sockets[index] as FakeSocket };
}

let skippedMs = 0;

/** Stops all timers, as a background tab does, and gives a function that moves the clock forward. */
export function throttleTimers(t: TestContext): (ms: number) => void {
  t.mock.method(globalThis, "setTimeout", () => undefined);
  t.mock.method(globalThis, "setInterval", () => undefined);
  const start = Math.ceil(performance.now());
  t.mock.method(performance, "now", () => start + skippedMs);
  return (ms) => (skippedMs += ms);
}
