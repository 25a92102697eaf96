// The transport for Node. No other module may use Node's APIs.
import { type DescMethod, fromBinary } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { AnySchema } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";

import { type Client, type ClientOptions, newClient } from "./client.js";
import { codeOf } from "./errors.js";
import { checkToken, RpcError } from "./transport.js";
import type { RpcOptions, Transport, TransportStream, UnaryOptions } from "./transport.js";
import type { Bytes } from "./values.js";
import { pathOf, typeNameOf } from "./wire.js";

/** Certificates and keys are PEM contents, not paths. */
export interface TlsOptions {
  /** The default is Node's root certificates. */
  ca?: Bytes;
  cert?: Bytes;
  key?: Bytes;
  /** The name to expect in the nodes' certificates, instead of the endpoint's host. */
  serverName?: string;
}

export interface ConnectOptions extends ClientOptions {
  /** The `host:port` of one or more nodes, which are tried in order. */
  endpoints: readonly string[];
  tls?: TlsOptions;
  /** A bearer token, from `troupe auth token create`. It implies TLS, so that it is never sent in the clear. */
  token?: string;
}

const STATUS_DETAILS_FIELD = 3;
const CHANNEL_OPTIONS: grpc.ChannelOptions = {
  "grpc.enable_retries": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1000,
  "grpc.max_receive_message_length": 16 << 20,
  // A frozen node keeps its connections open, so only a ping ends the calls that wait for it.
  "grpc.keepalive_time_ms": 2000,
  "grpc.keepalive_timeout_ms": 3000,
};

/** Makes a client. Connections are opened on first use. */
export function connect(options: ConnectOptions): Client {
  const { token, tls = token === undefined ? undefined : {} } = options;
  const metadata = new grpc.Metadata();
  if (token !== undefined) {
    // gRPC's own check would put the token into its error message.
    checkToken(token);
    metadata.set("authorization", `Bearer ${token}`);
  }
  const pem = (value?: Bytes) => (value === undefined ? null : Buffer.from(value));
  const credentials = tls
    ? grpc.credentials.createSsl(pem(tls.ca), pem(tls.key), pem(tls.cert))
    : grpc.credentials.createInsecure();
  const channel = { ...CHANNEL_OPTIONS, ...(tls?.serverName && { "grpc.ssl_target_name_override": tls.serverName }) };
  return newClient(
    options.endpoints.map((endpoint) => new GrpcTransport(endpoint, credentials, channel, metadata)),
    options,
  );
}

const toBuffer = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
const fromBuffer = (buffer: Buffer) => new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length);

/** Gives the details of a google.rpc.Status by their type names. */
function detailsOf(status: Uint8Array): Map<string, Uint8Array> {
  const details = new Map<string, Uint8Array>();
  for (const reader = new BinaryReader(status); reader.pos < reader.len;) {
    const [field, wireType] = reader.tag();
    if (field === STATUS_DETAILS_FIELD) {
      const { typeUrl, value } = fromBinary(AnySchema, reader.bytes());
      details.set(typeNameOf(typeUrl), value);
    } else {
      reader.skip(wireType);
    }
  }
  return details;
}

function rpcError(status: grpc.StatusObject): RpcError {
  const details = status.metadata.get("grpc-status-details-bin")[0];
  // grpc-js reports some broken connections as INTERNAL.
  const broken = status.code === grpc.status.INTERNAL && /^(Received RST_STREAM|Write error)/.test(status.details);
  const code = broken ? "UNAVAILABLE" : codeOf(status.code);
  return new RpcError(code, status.details, details instanceof Buffer ? detailsOf(details) : undefined);
}

function cancelOnAbort(call: grpc.ClientUnaryCall, signal: AbortSignal): void {
  const cancel = () => call.cancel();
  signal.addEventListener("abort", cancel);
  call.on("status", () => signal.removeEventListener("abort", cancel));
  if (signal.aborted) cancel();
}

class GrpcTransport implements Transport {
  private readonly client: grpc.Client;

  constructor(
    private readonly endpoint: string,
    credentials: grpc.ChannelCredentials,
    options: grpc.ChannelOptions,
    private readonly metadata: grpc.Metadata,
  ) {
    this.client = new grpc.Client(endpoint, credentials, options);
  }

  async ready(timeoutMs: number, signal: AbortSignal): Promise<void> {
    if (this.connected()) return;
    try {
      // Unlike the channel's state, a call says why it could not connect.
      await this.call("/grpc.health.v1.Health/Check", new Uint8Array(), { timeoutMs, signal });
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (this.connected() && error.code !== "DEADLINE_EXCEEDED") return;
      throw new RpcError("UNAVAILABLE", `cannot connect to ${this.endpoint}: ${error.message}`);
    }
  }

  unary(method: DescMethod, request: Uint8Array, options: UnaryOptions): Promise<Uint8Array> {
    return this.call(pathOf(method), request, options);
  }

  stream(method: DescMethod, firstRequest: Uint8Array, { signal, traceparent }: RpcOptions): TransportStream {
    const call = this.client.makeBidiStreamRequest(pathOf(method), toBuffer, fromBuffer, this.metadataFor(traceparent));
    // receive() reports errors, but nobody may be reading when one occurs.
    call.on("error", () => undefined);
    call.write(firstRequest);
    cancelOnAbort(call, signal);
    const responses = call[Symbol.asyncIterator]() as AsyncIterator<Uint8Array, undefined>;
    return {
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
          if (error instanceof Error && "metadata" in error) throw rpcError(error as grpc.ServiceError);
          throw new RpcError("UNAVAILABLE", `the stream broke: ${String(error)}`);
        }
      },
    };
  }

  close(): void {
    this.client.close();
  }

  private call(path: string, request: Uint8Array, { timeoutMs, signal, traceparent }: UnaryOptions) {
    return new Promise<Uint8Array>((resolve, reject) => {
      const metadata = this.metadataFor(traceparent);
      const options = { deadline: Date.now() + Math.ceil(timeoutMs) };
      const settle: grpc.requestCallback<Uint8Array> = (error, response) => {
        if (error) reject(rpcError(error));
        else resolve(response ?? new Uint8Array());
      };
      const call = this.client.makeUnaryRequest(path, toBuffer, fromBuffer, request, metadata, options, settle);
      cancelOnAbort(call, signal);
    });
  }

  private metadataFor(traceparent: string | undefined): grpc.Metadata {
    if (traceparent === undefined) return this.metadata;
    const metadata = this.metadata.clone();
    metadata.set("traceparent", traceparent);
    return metadata;
  }

  private connected(): boolean {
    return this.client.getChannel().getConnectivityState(false) === grpc.connectivityState.READY;
  }
}
