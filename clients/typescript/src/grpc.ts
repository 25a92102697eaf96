// The transport for Node. Only it, grpc-*.ts, credentials.ts and the test kit may use Node's APIs.
import { AsyncLocalStorage } from "node:async_hooks";
import { hostname } from "node:os";
import { basename } from "node:path";

import { keepChainsIn } from "./call-chain.js";
import { type Client, type ClientOptions, newClient, settingsOf } from "./client.js";
import { ClusterBinding } from "./cluster-binding.js";
import { type CredentialOptions, Credentials, withEnvironment } from "./credentials.js";
import { type EndpointOptions, listEndpoints } from "./endpoints.js";
import { invalid } from "./errors.js";
import { GrpcTransport } from "./grpc-transport.js";
import type { Transport } from "./transport.js";

export interface ConnectOptions extends ClientOptions, CredentialOptions, EndpointOptions {
  /**
   * The `host:port` of one or more nodes; commas separate them. Without this option, they come from TROUPE_ENDPOINT,
   * and the credentials that other options leave out from the CLI's other variables.
   */
  endpoints?: string | readonly string[];
}

const DEFAULT_ENDPOINT = "127.0.0.1:7101";

/** Makes a client. Connections are opened on first use. */
export function connect(options: ConnectOptions = {}): Client {
  return clientOver(transportsOf(options), options);
}

export function clientOver(transports: readonly Transport[], options: ClientOptions): Client {
  keepChainsIn(new AsyncLocalStorage());
  return newClient(transports, options, processName());
}

export function transportsOf(options: ConnectOptions): Transport[] {
  const { endpoints = process.env.TROUPE_ENDPOINT || DEFAULT_ENDPOINT } = options;
  const given = options.endpoints === undefined ? withEnvironment(options) : options;
  const { log } = settingsOf(options);
  const credentials = new Credentials(given, log);
  const addresses = listEndpoints(endpoints, options).map(addressOf);
  const cluster = new ClusterBinding(addresses, log);
  return addresses.map((address) => new GrpcTransport(address, credentials, options.tls?.serverName, cluster));
}

function addressOf(endpoint: string): string {
  return endpoint.replace(/^http:\/\//, "") || invalid("an endpoint is empty; give the host:port of a node");
}

/** Has at most 128 bytes. */
function processName(): string {
  const ascii = (text: string) => text.replace(/[^ -~]/g, "?").slice(0, 50);
  return `${ascii(basename(process.argv[1] ?? "node"))} on ${ascii(hostname())}, pid ${process.pid}`;
}
