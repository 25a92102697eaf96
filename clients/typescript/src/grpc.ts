// Connects from Node. Only this file, grpc-*.ts, node-*.ts, routing/, credentials.ts and the test kit may use Node's APIs.
import { AsyncLocalStorage } from "node:async_hooks";
import { hostname } from "node:os";
import { basename } from "node:path";

import { keepChainsIn } from "./call-chain.js";
import type { KeyRouter } from "./caller.js";
import { type Client, type ClientOptions, newClient, settingsOf } from "./client.js";
import { ClusterBinding } from "./cluster-binding.js";
import { type CredentialOptions, Credentials, withCaVariable, withEnvironment } from "./credentials.js";
import { type EndpointOptions, listEndpoints } from "./endpoints.js";
import { invalid } from "./errors.js";
import { useEventLoop } from "./event-loop.js";
import { GrpcTransport } from "./grpc-transport.js";
import { nodeEventLoop } from "./node-event-loop.js";
import { RouteTable } from "./routing/route-table.js";
import { Router } from "./routing/router.js";
import type { Transport } from "./transport.js";

export interface ConnectOptions extends ClientOptions, CredentialOptions, EndpointOptions {
  /**
   * The `host:port` of one or more nodes; commas separate them. Without this option, they come from TROUPE_ENDPOINT,
   * and the credentials that other options leave out from the CLI's other variables. With it, only TROUPE_TLS_CA
   * is read.
   */
  endpoints?: string | readonly string[];
  /**
   * Never connects to the other addresses that nodes advertise. By default, a key call goes to the leader of its shard
   * if that can be reached. Without `endpoints`, the default comes from TROUPE_ENDPOINTS_ONLY.
   */
  endpointsOnly?: boolean;
}

const DEFAULT_ENDPOINT = "127.0.0.1:7101";

/** Makes a client. Connections are opened on first use. */
export function connect(options: ConnectOptions = {}): Client {
  const credentials = options.endpoints === undefined ? withEnvironment(options) : withCaVariable(options);
  const transports = transportsOf(options, credentials);
  const routes = new RouteTable(transports, isEndpointsOnly(options), settingsOf(options).log);
  return clientOver(transports, options, new Router(routes));
}

export function clientOver(transports: readonly Transport[], options: ClientOptions, router?: KeyRouter): Client {
  keepChainsIn(new AsyncLocalStorage());
  useEventLoop(nodeEventLoop);
  return newClient(transports, options, processName(), router);
}

export function transportsOf(options: ConnectOptions, given: CredentialOptions = options): GrpcTransport[] {
  const { endpoints = process.env.TROUPE_ENDPOINT || DEFAULT_ENDPOINT } = options;
  const { log } = settingsOf(options);
  const credentials = new Credentials(given, log);
  const addresses = listEndpoints(endpoints, options).map(addressOf);
  const cluster = new ClusterBinding(addresses, log);
  return addresses.map((address) => new GrpcTransport(address, credentials, options.tls?.serverName, cluster));
}

function isEndpointsOnly({ endpoints, endpointsOnly }: ConnectOptions): boolean {
  const variable = endpoints === undefined ? process.env.TROUPE_ENDPOINTS_ONLY : undefined;
  return endpointsOnly ?? (variable === "true" || variable === "1");
}

function addressOf(endpoint: string): string {
  return endpoint.replace(/^http:\/\//, "") || invalid("an endpoint is empty; give the host:port of a node");
}

/** Has at most 128 bytes. */
function processName(): string {
  const ascii = (text: string) => text.replace(/[^ -~]/g, "?").slice(0, 50);
  return `${ascii(basename(process.argv[1] ?? "node"))} on ${ascii(hostname())}, pid ${process.pid}`;
}
