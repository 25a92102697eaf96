import { NotSentError } from "./transport.js";

const REMEDY = "make that node rejoin, or restart the client with the endpoints of one cluster";

export class OtherClusterError extends NotSentError {}

/**
 * Keeps a client with the first cluster that answers, until every endpoint has answered as one other cluster.
 * docs/guides/sdks.md has this rule, which all SDKs share.
 */
export class ClusterBinding {
  id?: string;
  private readonly answers: Map<string, string | undefined>;

  constructor(
    endpoints: readonly string[],
    private readonly log: (message: string) => void,
  ) {
    this.answers = new Map(endpoints.map((endpoint) => [endpoint, undefined]));
  }

  /** Takes the cluster that an endpoint has named. Returns an error unless the client uses that one now. */
  observe(endpoint: string, cluster: string): OtherClusterError | undefined {
    // An advertised address may lead anywhere, so it has no say.
    if (!this.answers.has(endpoint)) return undefined;
    const changed = this.answers.get(endpoint) !== cluster;
    this.answers.set(endpoint, cluster);
    this.id ??= cluster;
    if (cluster === this.id) return undefined;
    if ([...this.answers.values()].every((answer) => answer === cluster)) {
      this.log(`every endpoint now belongs to cluster ${cluster}, so this client has left cluster ${this.id}`);
      this.id = cluster;
      return undefined;
    }
    const mismatch = `${endpoint} belongs to cluster ${cluster}, but this client uses cluster ${this.id}`;
    if (changed) this.log(mismatch);
    return new OtherClusterError("UNAVAILABLE", `${mismatch}; ${REMEDY}`);
  }
}
