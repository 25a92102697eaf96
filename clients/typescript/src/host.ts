import type { ActorType } from "./actor-type.js";
import type { Caller, CallOptions } from "./caller.js";
import type { Client } from "./client.js";
import { TroupeError } from "./errors.js";
import { type HostResponse, HostService } from "./gen/troupe/actor/v1/host_pb.js";
import { type Instance, runInvocation } from "./invocation.js";
import { ResumingStream, type Service } from "./resuming-stream.js";

export interface HostOptions extends CallOptions {
  /** A name for the nodes' logs. */
  client?: string;
}

function declare({ name, durable, schemaVersion, idleTimeoutMs, methods, readOnly = [], internal = [] }: ActorType) {
  return {
    name,
    durable,
    schemaVersion,
    idleTimeoutMs,
    methods: Object.keys(methods).map((method) => ({
      name: method,
      readOnly: readOnly.includes(method),
      internal: internal.includes(method),
    })),
  };
}

export async function host(
  caller: Caller,
  client: Client,
  types: readonly ActorType[],
  options: HostOptions,
): Promise<Service> {
  const spec = {
    method: HostService.method.host,
    request: () => ({ open: { types: types.map(declare), client: options.client } }),
    isOpen: (response: HostResponse) => response.opened,
  };
  const stream = await ResumingStream.open(caller, spec, options);
  const instances = new Map<bigint, Instance>();
  return stream.serve(
    ({ response, link }) => {
      if (response.opened) instances.clear();
      for (const number of response.passivated) instances.delete(number);
      for (const invocation of response.invocations) {
        const type = types.find(({ name }) => invocation.actor.startsWith(`${name}:`));
        if (!type)
          throw new TroupeError("INTERNAL", `the node sent a turn of ${invocation.actor}, which is not hosted`);
        const instance = instances.get(invocation.instance) ?? {};
        instances.set(invocation.instance, instance);
        runInvocation(type, instance, invocation, { client, signal: link.signal })
          .then((result) => link.send({ results: [result] }))
          .catch(caller.onError);
      }
    },
    (link) => link.send({ drain: true }),
  );
}
