// Decides which replicas a node creates and erases to follow the cluster map. A pure function.
#ifndef TROUPE_KVSTORE_PLACEMENT_LOCAL_PLAN_H_
#define TROUPE_KVSTORE_PLACEMENT_LOCAL_PLAN_H_

#include <cstdint>
#include <map>
#include <vector>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/split/split_types.h"

namespace troupe {

using ReplicasByShard = std::map<ShardId, raft::ReplicaId>;

struct LocalPlan {
  ReplicasByShard create;
  std::vector<ShardId> erase;  // another replica of such a shard is created by a later plan
};

// The map may be older than what is on disk, as after a restart.
LocalPlan PlanLocalReplicas(const ClusterMap& map, uint32_t node, const ReplicasByShard& present,
                            const ReplicasByShard& tombstones);

// Whether a split has made the shard. The map must not be empty.
bool IsChild(const ClusterMap& map, ShardId shard);
split::SplitOrder SplitOrderOf(const ClusterMap& map, ShardId shard);
// The replicas of shards that have split, whose data the node has in all replicas that it should have of their slots.
std::vector<ShardId> SupersededReplicas(const ClusterMap& map, uint32_t node, const std::map<ShardId, Copy>& present);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_LOCAL_PLAN_H_
