// Computes the next cluster map from the present one and from what has happened since. Pure functions.
#ifndef TROUPE_KVSTORE_PLACEMENT_RECONCILE_H_
#define TROUPE_KVSTORE_PLACEMENT_RECONCILE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/node_conditions.h"

namespace troupe {

// What a node says about itself.
struct NodeProfile {
  std::string id;
  std::string name;
  std::string zone;
  bool storage = true;
  uint32_t supported_version = kNewestClusterVersion;
  uint32_t directory_format = kNewestClusterVersion;
  // A new node sends no heartbeats before it is in the map, and replicas move to it at that moment. May be null.
  std::shared_ptr<const NodeSpace> space = nullptr;
  EtcdAddresses etcd = {};
};

// The settings of a new cluster.
struct ClusterSettings {
  ShardId shards = 0;
  uint32_t replication_factor = kDefaultReplicationFactor;
  uint32_t awaited_nodes = 0;  // see ClusterMap
  bool auto_split = false;
};

// The cluster's version is the format of the founder's directory, but at least kOldestServingVersion.
ClusterMap FoundingMap(const ClusterSettings& settings, const NodeProfile& founder);

// Numbers the nodes that are new, and updates the settings and addresses of the others. A node whose binary is too
// old for the cluster is left out.
void AdmitNodes(ClusterMap& map, const std::vector<NodeProfile>& live);

// Replaces the group of the lowest shard by two copies of it, for its children. A running move continues in both.
void PublishSplit(ClusterMap& map);

// Confirms the moves that are done, starts as many others as the limits allow, places standbys, chooses leaders, and
// removes nodes that have given up their last replica. `settled` has the ShardState::settled_epoch that leaders have
// reported.
void Reconcile(ClusterMap& map, const NodeConditions& conditions, const std::map<ShardId, uint64_t>& settled);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_RECONCILE_H_
