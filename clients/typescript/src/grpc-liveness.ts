import type { Socket } from "node:net";

import type * as grpc from "@grpc/grpc-js";

// Silence is counted in ticks, so that a blocked event loop does not blame the node.
const TICK_MS = 250;
const MAX_SILENT_TICKS = 16;

/**
 * Breaks a channel's connection when calls wait and no byte arrives for 4 s, because a frozen node keeps it open.
 * The keepalive of grpc-js counts only the reply to its ping, which on a slow link is queued behind large values.
 */
export class Liveness {
  /** When a byte last arrived. */
  heardAt = -Infinity;
  connectedAt = -Infinity;

  constructor(private readonly hasCalls: () => boolean) {}

  /** Watches the sockets that are made with these credentials. grpc-js shows them nowhere else. */
  attach(credentials: grpc.ChannelCredentials): grpc.ChannelCredentials {
    const createConnector = credentials._createSecureConnector.bind(credentials);
    credentials._createSecureConnector = (...parameters) => {
      const connector = createConnector(...parameters);
      const connect = connector.connect.bind(connector);
      connector.connect = (socket) => {
        this.watch(socket);
        return connect(socket);
      };
      return connector;
    };
    return credentials;
  }

  private watch(socket: Socket): void {
    this.connectedAt = performance.now();
    let [bytesRead, silentTicks] = [0, 0];
    const timer = setInterval(() => {
      if (socket.destroyed) {
        clearInterval(timer);
      } else if (socket.bytesRead !== bytesRead) {
        [bytesRead, silentTicks, this.heardAt] = [socket.bytesRead, 0, performance.now()];
      } else if (this.hasCalls() && ++silentTicks >= MAX_SILENT_TICKS) {
        // Without an error, a TLS handshake would never end.
        socket.on("error", () => undefined).destroy(new Error("the node is silent"));
      }
    }, TICK_MS).unref();
  }
}
