// Keeps an actor host or a pool worker on a stream with current credentials. A node ends a stream when its credentials
// expire, which would abandon the running handlers. So a new stream is opened before that, and the old one drained.
import type { DescMessage } from "@bufbuild/protobuf";

import type { Caller, CallOptions } from "./caller.js";
import { messageOf } from "./errors.js";
import type { Link } from "./link.js";
import { type Received, ResumingStream, type Service, type StreamSpec } from "./resuming-stream.js";
import { after, sleep } from "./time.js";

const CHECK_MS = 1000;
const MAX_BACKOFF_MS = 4000;
const MAX_DRAINING_STREAMS = 4;
// No turn may take longer.
const MAX_DRAIN_MS = 3_600_000;

/** Like `ResumingStream.serve`, but `handle` gets the responses of several streams while the credentials change. */
export async function serveWorker<I extends DescMessage, O extends DescMessage>(
  caller: Caller,
  spec: StreamSpec<I, O> & { logAs: string },
  options: CallOptions,
  handle: (received: Received<I, O>) => void,
  drain: (link: Link<I, O>) => void,
): Promise<Service> {
  const scope = caller.scope(options.signal);
  const { signal } = scope;
  const services = new Set<Service>();
  let closing = false;

  const start = async (options: CallOptions) => {
    const stream = await ResumingStream.open(caller, spec, { ...options, signal });
    const service = stream.serve(handle, drain);
    services.add(service);
    const forget = () => {
      services.delete(service);
      if (services.size === 0) scope.abort();
    };
    service.closed.then(forget, forget);
    if (closing) void service.close({ timeoutMs: Infinity });
    return { stream, service };
  };
  let current = await start(options).catch((error: unknown) => {
    scope.abort();
    throw error;
  });

  const followCredentials = async () => {
    const ended = () => signal.aborted;
    for (let failures = 0; !ended();) {
      await sleep(Math.min(CHECK_MS * 2 ** failures, MAX_BACKOFF_MS), signal);
      if (closing || services.size > MAX_DRAINING_STREAMS || !current.stream.outdated) continue;
      try {
        const { service } = current;
        // The trace of the first opening is long over.
        current = await start({ traceparent: "" });
        failures = 0;
        void service.close({ timeoutMs: MAX_DRAIN_MS });
      } catch (error) {
        if (ended() || failures++ > 0) continue;
        caller.settings.log(`${spec.logAs} keeps its old credentials, and will try again: ${messageOf(error)}`);
      }
    }
  };
  const closed = followCredentials().then(() => current.service.closed);
  // The stream has told `onError`.
  const settled = closed.catch(() => undefined);
  return {
    closed,
    async close(options = {}) {
      const cancelTimer = after(caller.timeoutOf(options), () => scope.abort());
      closing = true;
      for (const service of services) void service.close({ timeoutMs: Infinity });
      await settled;
      cancelTimer();
    },
  };
}
