import type { DescMethod } from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";

import type { ClusterBinding } from "./cluster-binding.js";
import type { Credentials } from "./credentials.js";
import { codeOf } from "./errors.js";
import { Channel } from "./grpc-channel.js";
import { acceptsConnections } from "./grpc-dial.js";
import type { ByteCounts } from "./grpc-liveness.js";
import { decodeStatus } from "./grpc-status.js";
import { NotSentError, RpcError, StaleCredentialsError } from "./transport.js";
import type { RpcOptions, Transport, TransportStream, UnaryOptions } from "./transport.js";
import { pathOf } from "./wire.js";

/** A stream that stays open between the calls that it carries. */
export interface SharedStream extends TransportStream {
  /** The totals of its whole connection, because grpc-js does not show the bytes of one stream. */
  byteCounts(): ByteCounts;
  /** An idle stream does not keep the process alive, and its node may be silent. */
  setIdle(idle: boolean): void;
  /** Whether a new stream would have other credentials, another connection or another cluster. */
  superseded(): boolean;
}

const CLUSTER_HEADER = "troupe-cluster";
const REPLACES_HEADER = "troupe-replaces";
// How old the contents of credential files may be: normally, and after a connection has failed.
const REFRESH_MS = 1000;
const REFRESH_AFTER_FAILURE_MS = 50;
const CONNECT_PATIENCE_MS = 1000;
// A channel that gives way to a new one may still connect for this long.
const LATE_CONNECT_MS = 6000;

const toBuffer = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
const fromBuffer = (buffer: Buffer) => new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length);

function rpcError(status: grpc.StatusObject): RpcError {
  const details = status.metadata.get("grpc-status-details-bin")[0];
  // grpc-js reports some broken connections as INTERNAL.
  const broken =
    status.code === grpc.status.INTERNAL && !details && /^(Received RST_STREAM|Write error)/.test(status.details);
  const code = broken ? "UNAVAILABLE" : codeOf(status.code);
  return new RpcError(code, status.details, details instanceof Buffer ? decodeStatus(details).details : undefined);
}

export class GrpcTransport implements Transport {
  private channel: Channel;
  /** Those that have given way to a newer channel, and are still connecting. */
  private readonly silent = new Set<Channel>();
  private closed = false;

  constructor(
    readonly endpoint: string,
    private readonly credentials: Credentials,
    private readonly serverName: string | undefined,
    private readonly cluster: ClusterBinding,
  ) {
    this.channel = new Channel(endpoint, credentials.certificates, serverName);
  }

  get heardAt(): number {
    return this.channel.liveness.heardAt;
  }

  get connectedAt(): number {
    return this.channel.liveness.connectedAt;
  }

  /** When part of a large message last arrived, by performance.now(). */
  get progressAt(): number {
    return this.channel.liveness.transfer.at;
  }

  /** Whether there is a connection with the current certificates, so that `ready` would have nothing to do. */
  get connected(): boolean {
    this.credentials.refresh(REFRESH_MS);
    return !this.closed && this.channel.certificates === this.credentials.certificates && this.channel.connected;
  }

  async ready(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const { credentials } = this;
    if (this.closed) throw new NotSentError("UNAVAILABLE", "the client is closed");
    if (this.connected) return;
    // Calls in progress stay on the old connection, for as long as the node accepts its certificate.
    if (this.channel.certificates !== credentials.certificates) this.disconnect();
    try {
      await this.connect(timeoutMs, signal);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (this.channel.connected && error.code !== "DEADLINE_EXCEEDED") return;
      credentials.refresh(REFRESH_AFTER_FAILURE_MS);
      throw new RpcError("UNAVAILABLE", `cannot connect to ${this.endpoint}: ${error.message}${credentials.hint}`);
    }
  }

  /** Like `ready`, for an address that may well lead nowhere. */
  async tryConnect(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    // grpc-js cannot abandon a dial that gets no reply, which would keep the process alive for minutes.
    if (!this.connected && !(await acceptsConnections(this.endpoint, timeoutMs, signal))) return false;
    await this.ready(timeoutMs, signal).catch(() => undefined);
    return this.connected;
  }

  /** Closes the connection once its calls have ended. A later call makes a new one. */
  disconnect(): void {
    if (this.closed) return;
    this.channel.retire();
    this.channel = new Channel(this.endpoint, this.credentials.certificates, this.serverName);
  }

  unary(method: DescMethod, request: Uint8Array, options: UnaryOptions): Promise<Uint8Array> {
    return this.call(pathOf(method), request, options);
  }

  stream(method: DescMethod, firstRequest: Uint8Array, { signal, traceparent }: RpcOptions): TransportStream {
    const stream = this.sharedStream(method, signal, traceparent);
    stream.send(firstRequest);
    return stream;
  }

  sharedStream(method: DescMethod, signal: AbortSignal, traceparent?: string): SharedStream {
    const { channel, metadata, errorOf, outdated } = this.prepare(traceparent);
    const { transfer } = channel.liveness;
    const deserialize = (message: Buffer) => {
      transfer.countMessage(message.length);
      return fromBuffer(message);
    };
    const call = channel.client.makeBidiStreamRequest(pathOf(method), toBuffer, deserialize, metadata);
    // receive() reports errors, but nobody may be reading when one occurs.
    call.on("error", () => undefined);
    // A stream that was opened before the client knew its cluster has not been checked by the node.
    let cluster = this.cluster.id;
    this.observeCluster(call, (named) => (cluster ??= named));
    channel.track(call, signal);
    const { connectedAt } = this;
    const responses = call[Symbol.asyncIterator]() as AsyncIterator<Uint8Array, undefined>;
    return {
      outdated,
      progressAt: () => transfer.at,
      byteCounts: () => transfer.byteCounts(),
      setIdle: (idle) => channel.setIdle(call, idle),
      superseded: () =>
        outdated() || !this.connected || this.connectedAt !== connectedAt || this.cluster.id !== cluster,
      send(request) {
        if (call.writable) call.write(request);
      },
      end() {
        call.end();
      },
      async receive() {
        try {
          return (await responses.next()).value;
        } catch (error) {
          if (error instanceof Error && "metadata" in error) throw errorOf(error as grpc.ServiceError);
          throw new RpcError("UNAVAILABLE", `the stream broke: ${String(error)}`);
        }
      },
    };
  }

  spare(): Transport {
    return this.to(this.endpoint);
  }

  /** Makes a transport with the same credentials and cluster. */
  to(address: string): GrpcTransport {
    return new GrpcTransport(address, this.credentials, this.serverName, this.cluster);
  }

  close(): void {
    this.closed = true;
    for (const channel of [this.channel, ...this.silent]) channel.retire();
  }

  /** Opens another channel each second while none answers. A balancer may lead that to a machine that is alive. */
  private async connect(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    for (let left = timeoutMs; ; ) {
      const { channel } = this;
      const limit = channel.connected ? left : Math.min(left, CONNECT_PATIENCE_MS);
      try {
        // Unlike the channel's state, a call says why it could not connect.
        await this.call("/grpc.health.v1.Health/Check", new Uint8Array(), { timeoutMs: limit, signal });
        return;
      } catch (error) {
        if (!(error instanceof RpcError) || error.code !== "DEADLINE_EXCEEDED" || this.closed) throw error;
        const overdue = limit === CONNECT_PATIENCE_MS || performance.now() - channel.createdAt >= CONNECT_PATIENCE_MS;
        if (overdue && channel === this.channel && !channel.connected) this.race(channel);
        const wasLast = limit === left;
        left = deadline - performance.now();
        if (wasLast || left <= 0) throw error;
      }
    }
  }

  /** Replaces a channel that has not connected. It may only be slow, so it returns if it connects first. */
  private race(silent: Channel): void {
    this.silent.add(silent);
    this.channel = new Channel(this.endpoint, silent.certificates, this.serverName);
    silent.client.waitForReady(Date.now() + LATE_CONNECT_MS, (error) => {
      this.silent.delete(silent);
      let loser = silent;
      if (!error && !this.closed && !this.channel.connected) [loser, this.channel] = [this.channel, silent];
      loser.retire();
    });
  }

  private call(path: string, request: Uint8Array, { timeoutMs, signal, traceparent }: UnaryOptions) {
    return new Promise<Uint8Array>((resolve, reject) => {
      const { channel, metadata, errorOf } = this.prepare(traceparent);
      const options = { deadline: Date.now() + Math.ceil(timeoutMs) };
      const settle: grpc.requestCallback<Uint8Array> = (error, response) => {
        channel.liveness.transfer.countMessage(response?.length ?? 0);
        if (error) reject(errorOf(error));
        else resolve(response ?? new Uint8Array());
      };
      const call = channel.client.makeUnaryRequest(path, toBuffer, fromBuffer, request, metadata, options, settle);
      this.observeCluster(call);
      channel.track(call, signal);
    });
  }

  private observeCluster(call: grpc.ClientUnaryCall, onCluster?: (cluster: string) => void): void {
    const observe = (metadata: grpc.Metadata) => {
      for (const cluster of metadata.get(CLUSTER_HEADER).map(String)) {
        onCluster?.(cluster);
        this.cluster.observe(this.endpoint, { cluster, replaces: metadata.get(REPLACES_HEADER)[0]?.toString() });
      }
    };
    call.on("metadata", observe);
    // A response without messages has only trailers.
    call.on("status", ({ metadata }: grpc.StatusObject) => observe(metadata));
  }

  /** Chooses the credentials of a call. `errorOf` and `outdated` know which they were. */
  private prepare(traceparent: string | undefined) {
    const { channel, credentials } = this;
    const { token } = credentials;
    const metadata = new grpc.Metadata();
    if (token !== undefined) metadata.set("authorization", `Bearer ${token}`);
    if (traceparent !== undefined) metadata.set("traceparent", traceparent);
    // A node of another cluster refuses the call.
    if (this.cluster.id !== undefined) metadata.set(CLUSTER_HEADER, this.cluster.id);
    const outdated = (maxAgeMs = REFRESH_MS) => {
      credentials.refresh(maxAgeMs);
      if (credentials.token !== token) return true;
      // A new CA does not change who the caller is.
      const [used, latest] = [channel.certificates?.cert, credentials.certificates?.cert];
      return latest !== used && latest?.toString() !== used?.toString();
    };
    const errorOf = (status: grpc.StatusObject) => {
      const error = rpcError(status);
      const stale = error.code === "UNAUTHENTICATED" && outdated(0);
      return stale ? new StaleCredentialsError(error.code, error.message, error.details) : error;
    };
    return { channel, metadata, errorOf, outdated };
  }
}
