// Plans the map at cluster version 5, as release 0.2 does, so that either release can lead the map group during a
// rolling upgrade. Replicas never move: shards grow from one replica to three, and replacement.h does the rest.
#ifndef TROUPE_KVSTORE_PLACEMENT_LEGACY_PLANNER_H_
#define TROUPE_KVSTORE_PLACEMENT_LEGACY_PLANNER_H_

#include <string>
#include <vector>

#include "kvstore/placement/cluster_map.h"

namespace troupe {

struct LiveNode {
  std::string id;
  std::string name;
};

ClusterMap LegacyFoundingMap(ShardId shards, const LiveNode& founder);

// Numbers the live nodes that are new, and gives each group three replicas once three nodes are live.
ClusterMap PlanLegacyGrowth(ClusterMap map, const std::vector<LiveNode>& live);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_LEGACY_PLANNER_H_
