export interface EndpointOptions {
  /** Tries the endpoints in the given order. By default it is random, so that clients spread over the nodes. */
  inOrder?: boolean;
}

/** Splits at commas, and gives the endpoints in the order in which to try them. */
export function listEndpoints(given: string | readonly string[], { inOrder }: EndpointOptions): string[] {
  const endpoints = [given].flat().flatMap((list) => list.split(",").map((endpoint) => endpoint.trim()));
  // The whole order is random, so that the clients of a failed node do not all move to the same one.
  return (endpoints.some(Boolean) ? endpoints.filter(Boolean) : endpoints)
    .map((endpoint, index) => ({ endpoint, rank: inOrder ? index : Math.random() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ endpoint }) => endpoint);
}
