import type { Client } from "./client.js";

/** What every handler gets, to continue the trace of its message, task or turn. */
export interface HandlerContext {
  /** The W3C trace context, if there is one: the parent for the handler's own spans. */
  readonly traceparent: string | undefined;
  /** The client, with `traceparent` as the default of its calls. */
  readonly client: Client;
}

/** `received` is empty if there is no trace context. */
export function handlerContext(client: Client, received: string): HandlerContext {
  const traceparent = received || undefined;
  return { traceparent, client: client.withTrace(traceparent) };
}
