// Key calls in Node share a KvService.Session stream to each node, and go to the leader of their shard.
//
// Read next: routed-call.ts for the attempts of one call, route-table.ts for the leaders, routed-node.ts for the probes
// of their addresses, and session-queue.ts and session.ts for the streams.
import type { DescMethod } from "@bufbuild/protobuf";

import type { KeyCall, KeyRouter } from "../caller.js";
import type { Failover, Outcome } from "../failover.js";
import { KvService } from "../gen/troupe/kv/v1/kv_pb.js";
import type { BatchWriteRequest, GetRequest, TxnRequest } from "../gen/troupe/kv/v1/kv_pb.js";
import { encode } from "../wire.js";
import type { RouteTable } from "./route-table.js";
import { RoutedCall } from "./routed-call.js";
import { fitsSession } from "./session-wire.js";

// A larger request would hold up the calls behind it on a session, whereas HTTP/2 interleaves separate calls.
const MAX_SESSION_REQUEST_BYTES = 32 << 10;

export class Router implements KeyRouter {
  constructor(private readonly routes: RouteTable) {}

  carries(method: DescMethod, traceparent: string | undefined): boolean {
    // A session has one trace context for all its calls.
    return fitsSession(method) && !isSampled(traceparent);
  }

  run<T>(call: KeyCall<T>, failover: Failover): Promise<Outcome<T>> {
    const request = encode(call.method.input, call.request);
    const routed = new RoutedCall(call, request, this.routes, failover);
    if (request.length > MAX_SESSION_REQUEST_BYTES) return routed.unary();
    const key = firstKeyOf(call);
    const leader = key && this.routes.leaderOf(key);
    // The failover begins at its current endpoint anyway.
    if (!leader || leader.transport === failover.currentTransport) return routed.viaEndpoints();
    return leader.checkReachable() ? routed.viaLeader(leader) : routed.viaEndpoints();
  }

  close(): void {
    this.routes.close();
  }
}

function isSampled(traceparent: string | undefined): boolean {
  const flags = traceparent?.split("-")[3];
  return flags !== undefined && (parseInt(flags, 16) & 1) === 1;
}

function firstKeyOf({ method, request }: KeyCall<unknown>): Uint8Array | undefined {
  switch (method) {
    case KvService.method.batchWrite:
      return (request as BatchWriteRequest).writes[0]?.key;
    case KvService.method.txn: {
      const { compare, success, failure } = request as TxnRequest;
      return compare[0]?.key ?? (success[0] ?? failure[0])?.kind.value?.key;
    }
    default:
      return (request as GetRequest).key;
  }
}
