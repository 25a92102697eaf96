import { fromBinary } from "@bufbuild/protobuf";

import { Health, HealthCheckResponse_ServingStatus } from "./gen/v1/health_pb.js";
import { after, onAbort } from "./time.js";
import { RpcError, type Transport } from "./transport.js";
import { encode } from "./wire.js";

const FIRST_CHECK_MS = 1000;
const TICK_MS = 100;
// So many late ticks use up the patience. They must be few, because a background tab gets only one a second.
const LATE_TICKS = 4;
const PROBE_INTERVAL_MS = 250;
const PROBE_TIMEOUT_MS = 3000;
// Another node counts as an alternative for this long after it has said that it serves.
const FRESH_MS = 1000;

interface NodeHealth {
  serving: boolean;
  answeredAt: number;
  alternativeUntil: number;
  /** When the last probe ended; Infinity while one is running. */
  probedAt: number;
}

/** Adds up a node's silence in ticks, so that a blocked or starved event loop does not blame the node. */
export class Silence {
  private ms = 0;
  private tickedAt = -Infinity;
  private since = -Infinity;

  /** Gives the length of the silence that began at `since`. However late the tick is, it adds at most `maxMs`. */
  tick(maxMs: number, since: number): number {
    const now = performance.now();
    if (since !== this.since) this.ms = 0;
    this.ms += Math.max(0, Math.min(maxMs, now - Math.max(since, this.tickedAt)));
    this.since = since;
    this.tickedAt = now;
    return this.ms;
  }
}

/** Tells a slow call from one whose node is frozen or cut off. Slow calls share the probes. */
export class Watchdog {
  private readonly health = new Map<Transport, NodeHealth>();

  constructor(private readonly transports: readonly Transport[]) {}

  /** After `holdMs`, cancels the call if its node is silent for `patienceMs`, or does not serve while another one does. */
  async guard<T>(
    transport: Transport,
    holdMs: number,
    patienceMs: number,
    signal: AbortSignal,
    call: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const startedAt = performance.now();
    const attempt = new AbortController();
    const silence = new Silence();
    const firstMs = Math.min(patienceMs / 3, FIRST_CHECK_MS);
    const tickMs = Math.min(patienceMs / 3, TICK_MS);
    const check = (maxMs: number) => {
      const own = this.latest(transport, signal, Math.min(PROBE_INTERVAL_MS, patienceMs / 4));
      // On a slow link, the probe is queued behind large values.
      const heardAt = transport.heardAt ?? -Infinity;
      const silentMs = silence.tick(maxMs, Math.max(startedAt + holdMs, own.answeredAt, heardAt));
      if (silentMs >= patienceMs || this.isCutOff(transport, own, startedAt, signal)) attempt.abort();
      else stop = after(tickMs, () => check(Math.max(tickMs, patienceMs / LATE_TICKS)));
    };
    let stop = after(holdMs + firstMs, () => check(firstMs));
    const detach = onAbort(signal, () => attempt.abort(signal.reason));
    try {
      return await call(attempt.signal);
    } catch (error) {
      if (signal.aborted || !attempt.signal.aborted) throw error;
      throw new RpcError("DEADLINE_EXCEEDED", "the node is silent, or cut off from its cluster");
    } finally {
      stop();
      detach();
    }
  }

  private isCutOff(transport: Transport, own: NodeHealth, startedAt: number, signal: AbortSignal): boolean {
    if (own.answeredAt < startedAt) return false;
    // A cut-off node makes its clients reconnect. Behind a balancer, another node then answers the probes.
    const { connectedAt = -Infinity } = transport;
    if (own.serving) return startedAt < connectedAt && connectedAt < own.answeredAt;
    // If no node serves, this one's refusal is worth waiting for: it says that nothing was done.
    const all = this.transports.map((each) => this.latest(each, signal, PROBE_INTERVAL_MS));
    return all.some(({ alternativeUntil }) => performance.now() < alternativeUntil);
  }

  /** Also starts a probe, unless one is running or has ended within `intervalMs`. */
  private latest(transport: Transport, signal: AbortSignal, intervalMs: number): NodeHealth {
    const health = this.health.get(transport) ?? {
      serving: false,
      answeredAt: -Infinity,
      alternativeUntil: -Infinity,
      probedAt: -Infinity,
    };
    this.health.set(transport, health);
    if (performance.now() - health.probedAt >= intervalMs) void probe(transport, health, signal);
    return health;
  }
}

async function probe(transport: Transport, health: NodeHealth, signal: AbortSignal): Promise<void> {
  const { check } = Health.method;
  health.probedAt = Infinity;
  try {
    await transport.ready(PROBE_TIMEOUT_MS, signal);
    const request = encode(check.input, { service: "troupe.majority" });
    const response = await transport.unary(check, request, { timeoutMs: PROBE_TIMEOUT_MS, signal });
    health.serving = fromBinary(check.output, response).status === HealthCheckResponse_ServingStatus.SERVING;
    health.answeredAt = performance.now();
    health.alternativeUntil = health.serving ? health.answeredAt + FRESH_MS : -Infinity;
  } catch {
    // A failed probe counts as silence.
  }
  // A probe ends with the call that started it. Another call then takes over at once.
  health.probedAt = signal.aborted ? -Infinity : performance.now();
}
