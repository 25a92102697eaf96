import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";

import * as grpc from "@grpc/grpc-js";

import type { Certificates } from "./credentials.js";
import { Liveness } from "./grpc-liveness.js";

const OPTIONS: grpc.ChannelOptions = {
  "grpc.enable_retries": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1000,
  // A restarted pod often has a new address.
  "grpc.dns_min_time_between_resolutions_ms": 1000,
  "grpc.max_receive_message_length": 16 << 20,
};

function secureClient(endpoint: string, { ca, cert, key }: Certificates, liveness: Liveness, serverName?: string) {
  const expected = serverName || endpoint.replace(/^\w+:\/\/\/|^ipv[46]:|:\d+$/g, "").replace(/^\[|\]$/g, "");
  // grpc-js always sends a server name, and Node refuses an address there, as RFC 6066 does.
  const sent = isIP(expected) ? "troupe.invalid" : serverName;
  const verify: grpc.VerifyOptions = isIP(expected)
    ? { checkServerIdentity: (_name, certificate) => checkServerIdentity(expected, certificate) }
    : {};
  const credentials = liveness.attach(grpc.credentials.createSsl(ca, key, cert, verify));
  return new grpc.Client(endpoint, credentials, { ...OPTIONS, ...(sent && { "grpc.ssl_target_name_override": sent }) });
}

/** The connection to one node with one set of certificates. */
export class Channel {
  readonly client: grpc.Client;
  readonly createdAt = performance.now();
  readonly liveness = new Liveness(
    () => this.busy.size > 0,
    () => this.retired,
  );
  private readonly calls = new Set<grpc.ClientUnaryCall>();
  /** The calls that are not idle streams. */
  private readonly busy = new Set<grpc.ClientUnaryCall>();
  private retired = false;

  constructor(
    endpoint: string,
    readonly certificates: Certificates | undefined,
    serverName: string | undefined,
  ) {
    this.client = certificates
      ? secureClient(endpoint, certificates, this.liveness, serverName)
      : new grpc.Client(endpoint, this.liveness.attach(grpc.credentials.createInsecure()), OPTIONS);
  }

  get connected(): boolean {
    return this.client.getChannel().getConnectivityState(false) === grpc.connectivityState.READY;
  }

  /** Keeps the channel open for the call, and cancels that with the signal. */
  track(call: grpc.ClientUnaryCall, signal: AbortSignal): void {
    const cancel = () => call.cancel();
    this.calls.add(call);
    this.setIdle(call, false);
    signal.addEventListener("abort", cancel);
    call.on("status", () => {
      signal.removeEventListener("abort", cancel);
      this.setIdle(call, true);
      this.calls.delete(call);
      if (this.calls.size === 0 && this.retired) this.client.close();
    });
    if (signal.aborted) cancel();
  }

  /** grpc-js keeps the process alive for as long as any stream is open, but an idle one must let it exit. */
  setIdle(call: grpc.ClientUnaryCall, idle: boolean): void {
    if (idle) this.busy.delete(call);
    else if (this.calls.has(call)) this.busy.add(call);
    this.liveness.holdProcess();
  }

  /** Closes the channel once its calls have ended. */
  retire(): void {
    this.retired = true;
    if (this.calls.size === 0) this.client.close();
  }
}
