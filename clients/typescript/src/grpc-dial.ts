import { connect } from "node:net";

import { waitFor } from "./time.js";

const HOST_AND_PORT = /^(?:\[([\da-f:.]+)\]|([\w.-]+)):(\d{1,5})$/i;
const MAX_PORT = 65_535;

/** Tells whether `host:port` accepts a TCP connection in time. It leaves no socket behind. */
export async function acceptsConnections(address: string, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
  const [, ipv6, name, port] = HOST_AND_PORT.exec(address) ?? [];
  if (port === undefined || Number(port) > MAX_PORT) return false;
  const socket = connect({ host: ipv6 ?? name, port: Number(port) });
  const settled = new Promise<void>((resolve) => socket.on("connect", resolve).on("error", () => resolve()));
  await waitFor(settled, timeoutMs, signal);
  const accepted = !socket.pending && !socket.destroyed;
  socket.destroy();
  return accepted;
}
