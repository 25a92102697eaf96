import { NotSentError } from "./transport.js";

export class OtherClusterError extends NotSentError {}

/** What a node says about its cluster. */
export interface ClusterIdentity {
  cluster: string;
  /** The cluster from which a finished restore or a recovery has made this one. */
  replaces?: string;
}

/**
 * Keeps a client with the first cluster that answers, until every endpoint has answered as one other cluster that
 * replaces it. docs/guides/sdks.md has this rule, which all SDKs share.
 */
export class ClusterBinding {
  id?: string;
  private readonly answers: Map<string, ClusterIdentity | undefined>;

  constructor(
    endpoints: readonly string[],
    private readonly log: (message: string) => void,
  ) {
    this.answers = new Map(endpoints.map((endpoint) => [endpoint, undefined]));
  }

  /** Takes the cluster that an endpoint has named. Returns an error unless the client uses that one now. */
  observe(endpoint: string, identity: ClusterIdentity): OtherClusterError | undefined {
    // An advertised address may lead anywhere, so it has no say.
    if (!this.answers.has(endpoint)) return undefined;
    const { cluster } = identity;
    const changed = this.answers.get(endpoint)?.cluster !== cluster;
    this.answers.set(endpoint, identity);
    this.id ??= cluster;
    if (cluster === this.id) return undefined;
    const answers = [...this.answers.values()];
    const unanimous = answers.every((answer) => answer?.cluster === cluster);
    // The nodes of a cluster do not all learn at the same moment that its restore has finished.
    if (unanimous && answers.some((answer) => answer?.replaces === this.id)) {
      this.log(`every endpoint now belongs to cluster ${cluster}, so this client has left cluster ${this.id}`);
      this.id = cluster;
      return undefined;
    }
    const mismatch = `${endpoint} belongs to cluster ${cluster}, but this client uses cluster ${this.id}`;
    if (changed) this.log(mismatch);
    const remedy =
      "if a restore is replacing this client's cluster, finish it; " +
      `otherwise make that node rejoin, or restart the client if it is meant to use cluster ${cluster}`;
    return new OtherClusterError("UNAVAILABLE", `${mismatch}; ${remedy}`);
  }
}
