import type { Client } from "./client.js";

/** What every handler gets, to continue the trace of its message, task or turn. */
export interface HandlerContext {
  /** The W3C trace context, if there is one: the parent for the handler's own spans. */
  readonly traceparent: string | undefined;
  /** Its W3C tracestate, if it has one. Calls do not inherit it. */
  readonly tracestate?: string | undefined;
  /** The client, with `traceparent` as the default of its calls. */
  readonly client: Client;
}

/** The fields of `received` are empty if there is no trace context. */
export function handlerContext(client: Client, received: { traceparent: string; tracestate: string }): HandlerContext {
  const traceparent = received.traceparent || undefined;
  return { traceparent, tracestate: received.tracestate || undefined, client: client.withTrace(traceparent) };
}
