import type { Http2Session } from "node:http2";
import type { Socket } from "node:net";

import type * as grpc from "@grpc/grpc-js";

// Silence is counted in ticks, so that a blocked event loop does not blame the node.
const TICK_MS = 250;
const TICKS_UNTIL_PING = 4;
const MAX_SILENT_TICKS = 16;
// Heartbeats, and the replies to pings, which a proxy may send for a frozen node, have far fewer in a tick.
export const MIN_TRANSFER_BYTES = 512;
// An allowance for the headers and frames around a message.
const MESSAGE_OVERHEAD_BYTES = 256;

export interface ByteCounts {
  received: number;
  /** What the complete messages of all calls account for. */
  delivered: number;
}

/** What has arrived on one connection. */
export class Transfer {
  /** When part of a large message last arrived. */
  at = -Infinity;
  private delivered = 0;

  constructor(private readonly socket?: Socket) {}

  countMessage(length: number): void {
    this.delivered += length + MESSAGE_OVERHEAD_BYTES;
  }

  byteCounts(): ByteCounts {
    return { received: this.socket?.bytesRead ?? 0, delivered: this.delivered };
  }
}

/** Node keeps a socket's session in a private property, whose key depends on the release. */
function sessionOf(socket: Socket): Http2Session | undefined {
  const values = Reflect.ownKeys(socket).map((key): unknown => Reflect.get(socket, key));
  return values.find((value): value is Http2Session => value instanceof Object && "goaway" in value);
}

/**
 * Breaks a channel's connection when calls wait and no byte arrives for 4 s, because a frozen node keeps it open.
 * The keepalive of grpc-js counts only the reply to its ping, which on a slow link is queued behind large values.
 * It also ends all calls after a GOAWAY.
 */
export class Liveness {
  /** When a byte last arrived. */
  heardAt = -Infinity;
  connectedAt = -Infinity;
  /** That of the newest connection. */
  transfer = new Transfer();
  private readonly sockets = new Set<Socket>();

  constructor(
    private readonly hasCalls: () => boolean,
    private readonly isRetired: () => boolean,
  ) {}

  /** Watches the sockets that are made with these credentials. grpc-js shows them nowhere else. */
  attach(credentials: grpc.ChannelCredentials): grpc.ChannelCredentials {
    const createConnector = credentials._createSecureConnector.bind(credentials);
    credentials._createSecureConnector = (...parameters) => {
      const connector = createConnector(...parameters);
      const connect = connector.connect.bind(connector);
      connector.connect = async (socket) => {
        const secured: { socket?: Socket } = {};
        this.watch(socket, secured);
        return Object.assign(secured, await connect(socket));
      };
      return connector;
    };
    return credentials;
  }

  /** Lets the sockets keep the process alive only while calls wait. */
  holdProcess(): void {
    for (const socket of this.sockets) {
      // A closed socket would wait for a new connection, with one more listener each time.
      if (socket.pending) continue;
      if (this.hasCalls()) socket.ref();
      else socket.unref();
    }
  }

  private watch(socket: Socket, secured: { socket?: Socket }): void {
    this.connectedAt = performance.now();
    this.sockets.add(socket);
    const transfer = (this.transfer = new Transfer(socket));
    let [bytesRead, silentTicks] = [0, 0];
    const timer = setInterval(() => {
      if (socket.destroyed) {
        clearInterval(timer);
        this.sockets.delete(socket);
      } else if (socket.bytesRead !== bytesRead) {
        if (socket.bytesRead - bytesRead >= MIN_TRANSFER_BYTES) transfer.at = performance.now();
        [bytesRead, silentTicks, this.heardAt] = [socket.bytesRead, 0, performance.now()];
      } else if (this.isRetired() && !this.hasCalls()) {
        // grpc-js would wait for a frozen node to close its side.
        if (++silentTicks >= TICKS_UNTIL_PING) socket.destroy();
      } else if (this.hasCalls() && ++silentTicks >= TICKS_UNTIL_PING) {
        const session = secured.socket && sessionOf(secured.socket);
        // After a GOAWAY, no ping can be sent, so silence proves nothing.
        if (secured.socket && (!session || session.closed || session.destroyed)) return;
        if (silentTicks === TICKS_UNTIL_PING) session?.ping(() => undefined);
        if (silentTicks < MAX_SILENT_TICKS) return;
        // Without an error, a TLS handshake would never end.
        socket.on("error", () => undefined).destroy(new Error("the node is silent"));
      }
    }, TICK_MS).unref();
  }
}
