import type { KeyCall } from "../caller.js";
import { type Attempt, type Failover, finalStretchMs, type Outcome } from "../failover.js";
import { classify, type Failure, idInUse, isIdInUse, wasRefused } from "../retry-rules.js";
import { after, msSince, now } from "../time.js";
import { NotSentError, RpcError } from "../transport.js";
import { Silence } from "../watchdog.js";
import type { RouteTable } from "./route-table.js";
import type { RoutedNode } from "./routed-node.js";
import { BlockedError } from "./session.js";

// A leader that sends nothing for this long may be frozen or cut off, so its calls also go through the endpoints.
const LEADER_PATIENCE_MS = 500;
const TICKS_OF_PATIENCE = 4;

function isAnswer<T>(outcome: Outcome<T>): outcome is { value: T } | (Failure & { outcome: "answered" }) {
  return "value" in outcome || outcome.outcome === "answered";
}

/** One key call. It tries the leader of its shard once, and then the endpoints, always with the same request ID. */
export class RoutedCall<T> {
  private readonly startedAt = now();
  private needsOwnStream = false;
  /** The attempts that have had neither a response nor a refusal. */
  private attemptsInDoubt = 0;

  constructor(
    private readonly call: KeyCall<T>,
    private readonly request: Uint8Array,
    private readonly routes: RouteTable,
    private readonly failover: Failover,
  ) {}

  unary(): Promise<Outcome<T>> {
    this.needsOwnStream = true;
    return this.viaEndpoints();
  }

  viaEndpoints(): Promise<Outcome<T>> {
    const { policy, timeoutMs, signal } = this.call;
    return this.failover.tryAll(policy, timeoutMs, signal, (attempt) => this.tryEndpoint(attempt));
  }

  async viaLeader(leader: RoutedNode): Promise<Outcome<T>> {
    const { policy, timeoutMs, signal } = this.call;
    const first = this.tryLeader(leader);
    const early = await this.unlessStalled(leader, first);
    if (early && ("value" in early || !early.transient)) return early;
    if (signal.aborted || this.leftMs <= finalStretchMs(timeoutMs)) return first;

    // A stalled attempt stays open: it may only be waiting for a locked key, and then it keeps its place in the queue.
    const second = this.failover.tryAll(policy, this.leftMs, signal, async (attempt) => {
      // After a long pause of the process, nodes have forgotten the request ID, and would apply a retry again.
      if (this.leftMs <= 0) throw new NotSentError("DEADLINE_EXCEEDED", "the call did not finish in time");
      return this.tryEndpoint(attempt);
    });
    const fastest = await Promise.race([first, second]);
    if (isAnswer(fastest)) return fastest;
    const [atLeader, atEndpoints] = await Promise.all([first, second]);
    if (isAnswer(atLeader)) return atLeader;
    if (isAnswer(atEndpoints)) return atEndpoints;
    const outcome = atLeader.outcome === "unknown" || atEndpoints.outcome === "unknown" ? "unknown" : "refused";
    return isIdInUse(atLeader) ? idInUse(outcome) : { ...atEndpoints, outcome };
  }

  private get leftMs(): number {
    return this.call.timeoutMs - msSince(this.startedAt);
  }

  private async tryLeader(leader: RoutedNode): Promise<Outcome<T>> {
    const { policy, timeoutMs, signal } = this.call;
    try {
      return { value: await this.send(leader, timeoutMs, signal) };
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      const failure = classify(error);
      const unknown = failure.outcome === "unknown";
      return unknown && policy.kind === "read" ? { ...failure, outcome: "refused" } : failure;
    }
  }

  private tryEndpoint({ transport, timeoutMs, signal }: Attempt): Promise<T> {
    return this.send(this.routes.endpoint(transport), timeoutMs, signal);
  }

  private async send(node: RoutedNode, timeoutMs: number, signal: AbortSignal): Promise<T> {
    const { method, decode } = this.call;
    const options = { timeoutMs, signal };
    let response: Uint8Array;
    this.attemptsInDoubt++;
    try {
      if (this.needsOwnStream) response = await node.transport.unary(method, this.request, options);
      else response = await node.call(method, this.request, options);
    } catch (error) {
      if (wasRefused(error)) this.attemptsInDoubt--;
      this.needsOwnStream ||= error instanceof BlockedError;
      throw error;
    }
    return decode(response, --this.attemptsInDoubt > 0);
  }

  /** Gives the attempt's outcome, or undefined once the endpoints should be tried too. */
  private async unlessStalled(leader: RoutedNode, attempt: Promise<Outcome<T>>): Promise<Outcome<T> | undefined> {
    const patienceMs = Math.min(LEADER_PATIENCE_MS, this.call.timeoutMs / 2);
    const tickMs = patienceMs / TICKS_OF_PATIENCE;
    const silence = new Silence();
    let stop: (() => void) | undefined;
    try {
      return await new Promise((resolve, reject) => {
        const check = () => {
          const silent = silence.tick(tickMs, Math.max(this.startedAt.monotonic, leader.heardAt)) >= patienceMs;
          if (silent) leader.avoid();
          // A call that a busy leader has not answered is still left some time elsewhere.
          const late = this.leftMs < 2 * patienceMs && msSince(this.startedAt) >= patienceMs;
          if (silent || late) resolve(undefined);
          else stop = after(tickMs, check);
        };
        stop = after(tickMs, check);
        attempt.then(resolve, reject);
      });
    } finally {
      stop?.();
    }
  }
}
