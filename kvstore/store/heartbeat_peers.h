// Which nodes exchange node heartbeats (replica/host/beats.h).
#ifndef TROUPE_KVSTORE_STORE_HEARTBEAT_PEERS_H_
#define TROUPE_KVSTORE_STORE_HEARTBEAT_PEERS_H_

#include <cstdint>
#include <vector>

#include "cluster/cluster.h"
#include "kvstore/placement/cluster_map.h"

namespace troupe {

// The numbers of the nodes to which `self` sends heartbeats.
std::vector<uint32_t> HeartbeatReceiversOf(const ClusterMap& map, const ClusterMap::Node& self);
// A map of only the nodes whose heartbeats `self` expects, and of the removed ones.
ClusterMap WatchedNodesOf(const ClusterMap& map, uint32_t self, const Cluster& cluster);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_HEARTBEAT_PEERS_H_
