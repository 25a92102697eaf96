// Decides what the cluster's map should be. A pure function.
#ifndef TROUPE_KVSTORE_PLACEMENT_PLANNER_H_
#define TROUPE_KVSTORE_PLACEMENT_PLANNER_H_

#include <string>
#include <vector>

#include "kvstore/placement/cluster_map.h"

namespace troupe {

// The copies of each shard once there are so many nodes. Fewer nodes have one copy, since a second one would protect
// nobody: both would be needed for a majority.
inline constexpr size_t kCopies = 3;

struct LiveNode {
  std::string id;
  std::string name;
};

// The map of a cluster that was founded just now.
ClusterMap FoundingMap(ShardId shards, const LiveNode& founder);

// Gives numbers to the live nodes that have none, and to each group the copies that it lacks. Returns the same map if
// there is nothing to do. Nothing is taken away: the copies of a node that is gone wait for it, or for replacement.h.
ClusterMap Plan(ClusterMap map, const std::vector<LiveNode>& live);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_PLANNER_H_
