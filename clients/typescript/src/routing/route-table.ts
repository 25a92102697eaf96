import { messageOf } from "../errors.js";
import type { Routes, Routes_Identity } from "../gen/troupe/kv/v1/kv_pb.js";
import type { GrpcTransport } from "../grpc-transport.js";
import type { Transport } from "../transport.js";
import { RoutedNode } from "./routed-node.js";
import { loadSlotOf, type SlotOf } from "./slot.js";

const MAX_DISCOVERED_NODES = 256;

interface ShardRoute {
  lastSlot: number;
  term: bigint;
  /** Undefined if none is known, or its address may not be used. */
  leader?: RoutedNode;
}

/** Learns from sessions which node leads each shard. Any node serves any key, so a wrong route only costs time. */
export class RouteTable {
  private readonly endpoints: Map<Transport, RoutedNode>;
  /** The advertised nodes that are not endpoints, by their addresses. */
  private discovered = new Map<string, RoutedNode>();
  /** Sorted by slot. */
  private shards: ShardRoute[] = [];
  /** No key has a known leader until this is loaded, so calls use the endpoints. */
  private slotOf?: SlotOf;

  constructor(
    endpoints: readonly GrpcTransport[],
    private readonly endpointsOnly: boolean,
    log: (message: string) => void,
  ) {
    this.endpoints = new Map(endpoints.map((transport) => [transport, this.newNode(transport)]));
    loadSlotOf().then(
      (slotOf) => (this.slotOf = slotOf),
      (error: unknown) => log(`key calls use the endpoints, because routing needs WebAssembly: ${messageOf(error)}`),
    );
  }

  endpoint(transport: Transport): RoutedNode {
    return this.endpoints.get(transport) as RoutedNode;
  }

  leaderOf(key: Uint8Array): RoutedNode | undefined {
    if (!this.slotOf) return undefined;
    const slot = this.slotOf(key);
    let [low, high] = [0, this.shards.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.shards[middle] as ShardRoute).lastSlot < slot) low = middle + 1;
      else high = middle;
    }
    return this.shards[low]?.leader;
  }

  /** Merges one node's view into the table. */
  update(sender: RoutedNode, routes: Routes): void {
    if (routes.nodes.length === 0) return;
    const named = this.resolve(sender, routes);
    // After a split, or in another cluster, the known terms belong to other shards.
    const previous = this.shards.length === routes.shards.length ? this.shards : [];
    this.shards = routes.shards.map(({ lastSlot, leader: place, term }, i) => {
      const reported = { lastSlot, term, leader: named[place - 1] };
      const known = previous[i];
      if (!known?.leader || !named.includes(known.leader)) return reported;
      // A restored cluster has lower terms. So a term counts neither against the leader's word, nor once it has failed.
      const isNewer = term >= known.term || known.leader === sender || !known.leader.reachable;
      return place > 0 && place <= named.length && isNewer ? reported : { ...known, lastSlot };
    });
  }

  close(): void {
    for (const node of [...this.endpoints.values(), ...this.discovered.values()]) node.close("the client is closed");
  }

  /** Gives the node for each address, and disconnects from the discovered nodes that are no longer named. */
  private resolve(sender: RoutedNode, { nodes, identities }: Routes): (RoutedNode | undefined)[] {
    const endpoints = [...this.endpoints.values()];
    const previous = this.discovered;
    this.discovered = new Map();
    const named = nodes.map(
      (address, i) =>
        endpoints.find(({ transport }) => transport.endpoint === address) ??
        this.discovered.get(address) ??
        this.discover(sender, address, identities[i], previous.get(address)),
    );
    for (const [address, node] of previous) {
      if (this.discovered.get(address) !== node) node.close(`${address} has left the cluster`);
    }
    return named;
  }

  private discover(sender: RoutedNode, address: string, identity?: Routes_Identity, known?: RoutedNode) {
    if (!identity || this.endpointsOnly || this.discovered.size >= MAX_DISCOVERED_NODES) return undefined;
    const isSame = known?.expected?.nodeId === identity.nodeId;
    const node = isSame ? known : this.newNode(sender.transport.to(address), identity);
    node.expected = identity;
    this.discovered.set(address, node);
    return node;
  }

  private newNode(transport: GrpcTransport, expected?: Routes_Identity): RoutedNode {
    return new RoutedNode(transport, (sender, routes) => this.update(sender, routes), expected);
  }
}
