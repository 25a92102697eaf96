// The transport for browsers. docs/reference/http.md describes its protocol.
import type { DescMethod } from "@bufbuild/protobuf";

import { type Client, type ClientOptions, newClient, settingsOf } from "./client.js";
import { ClusterBinding } from "./cluster-binding.js";
import { type EndpointOptions, listEndpoints } from "./endpoints.js";
import { TroupeError } from "./errors.js";
import { checkToken, NotSentError, RpcError, type RpcOptions, type Transport, type UnaryOptions } from "./transport.js";
import { WebSocketCall } from "./websocket-call.js";
import { Connection } from "./websocket-connection.js";

export interface ConnectOptions extends ClientOptions, EndpointOptions {
  /** URLs of the `--http` addresses of one or more nodes, such as "wss://n1.example:7301". Commas separate them. */
  endpoints: string | readonly string[];
  /** A bearer token, from `troupe auth token create`. It needs wss://, so that it is never sent in the clear. */
  token?: string;
}

// Without this, each of many waiting calls would open a socket to a node that is down.
const MIN_RECONNECT_MS = 100;
const MIN_STALL_MS = 400;
const CONNECT_PATIENCE_MS = 1000;

/** Makes a client. Connections are opened on first use. */
export function connect(options: ConnectOptions): Client {
  const { endpoints, token } = options;
  // Ignoring Node's option would leave its user believing that it applies.
  if ("tls" in options && options.tls !== undefined) {
    throw new TroupeError("INVALID_ARGUMENT", "a browser uses its own certificates; remove tls, and use wss:// URLs");
  }
  if ("tokenFile" in options && options.tokenFile !== undefined) {
    throw new TroupeError("INVALID_ARGUMENT", "a browser has no files; use token instead of tokenFile");
  }
  const urls = listEndpoints(endpoints, options).map(urlOf);
  if (token !== undefined) {
    checkToken(token);
    const plain = urls.find((url) => !url.startsWith("wss:"));
    if (plain) throw new TroupeError("INVALID_ARGUMENT", `${plain} would send the token in the clear; use wss://`);
  }
  const cluster = new ClusterBinding(urls, settingsOf(options).log);
  return newClient(
    urls.map((url) => new WebSocketTransport(url, token, cluster)),
    options,
  );
}

function urlOf(endpoint: string): string {
  try {
    const url = new URL(endpoint.replace(/^http/i, "ws"));
    if (url.pathname === "/") url.pathname = "/v1/rpc";
    if (/^wss?:$/.test(url.protocol) && !url.href.includes("#")) return url.href;
  } catch {
    // Reported below.
  }
  const expected = "ws://HOST:PORT or wss://HOST:PORT, with a node's --http address";
  throw new TroupeError("INVALID_ARGUMENT", `${JSON.stringify(endpoint)} is not a WebSocket URL; use ${expected}`);
}

/** Sends no call before the node's hello, so a failure to connect never leaves an outcome unknown. */
class WebSocketTransport implements Transport {
  private connection?: Connection;
  private closed = false;
  private spares: WebSocketTransport[] = [];
  private fastestHandshakeMs = Infinity;
  private patienceMs = CONNECT_PATIENCE_MS;

  constructor(
    private readonly url: string,
    private readonly token: string | undefined,
    private readonly cluster: ClusterBinding,
  ) {}

  get heardAt(): number | undefined {
    return this.connection?.heardAt;
  }

  async ready(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const connection = this.connect();
    const patienceLeft = Math.max(0, connection.createdAt + this.patienceMs - performance.now());
    await connection.awaitHello(Math.min(timeoutMs, patienceLeft), signal);
    if (patienceLeft < timeoutMs && !connection.accepted && !connection.failure && !signal.aborted) {
      // A balancer may lead the next connection to a machine that is alive. A browser makes one handshake with an
      // address at a time, so this one must end. The next gets longer, in case the link is only slow.
      connection.close(`no reply within ${Math.round(this.patienceMs)} ms`);
      this.patienceMs *= 2;
    }
    if (connection.failure) throw connection.failure.error;
    if (connection.handshakeMs === undefined) {
      throw new RpcError("UNAVAILABLE", `cannot connect to ${this.url}: no reply within ${Math.round(timeoutMs)} ms`);
    }
    this.fastestHandshakeMs = Math.min(this.fastestHandshakeMs, connection.handshakeMs);
    this.patienceMs = Math.max(CONNECT_PATIENCE_MS, 2 * connection.handshakeMs);
  }

  async unary(method: DescMethod, request: Uint8Array, options: UnaryOptions): Promise<Uint8Array> {
    const call = this.stream(method, request, options);
    const response = await call.receive();
    while (await call.receive());
    return response ?? new Uint8Array();
  }

  stream(method: DescMethod, request: Uint8Array, options: RpcOptions): WebSocketCall {
    return new WebSocketCall(this.connect(), method, request, options);
  }

  /** A browser makes one handshake with an address at a time, so this ends those that take far longer than usual. */
  spare(): Transport {
    const overdue = performance.now() - Math.max(MIN_STALL_MS, 2 * this.fastestHandshakeMs);
    for (const { connection } of [this, ...this.spares]) {
      if (connection && !connection.accepted && connection.createdAt < overdue) connection.close("no reply in time");
    }
    const spare = new WebSocketTransport(this.url, this.token, this.cluster);
    this.spares = [...this.spares.filter(({ closed }) => !closed), spare];
    return spare;
  }

  close(): void {
    this.closed = true;
    this.connection?.close("the client is closed");
  }

  private connect(): Connection {
    if (this.closed) throw new NotSentError("UNAVAILABLE", "the client is closed");
    const last = this.connection;
    // A socket that has begun to close may take a long time to report it.
    if (last?.accepted && !last.open) last.close("it is closing");
    if (last && (!last.failure || (!last.accepted && performance.now() - last.failure.at < MIN_RECONNECT_MS))) {
      return last;
    }
    return (this.connection = new Connection(this.url, this.token, this.cluster));
  }
}
