#include "kvstore/placement/local_plan.h"

#include <algorithm>

namespace troupe {

LocalPlan PlanLocalReplicas(const ClusterMap& map, uint32_t node, const ReplicasByShard& present,
                            const ReplicasByShard& tombstones) {
  LocalPlan plan;
  for (const auto& [shard, group] : map.groups) {
    const raft::ReplicaId wanted = group.ReplicaOn(node);
    if (const auto here = present.find(shard); here != present.end()) {
      const bool removed = here->second != group.ReplicaOn(NodeOf(here->second)) && map.Knows(here->second);
      if (removed && map.version >= kScaleOutVersion) plan.erase.push_back(shard);
      continue;
    }
    const auto tombstone = tombstones.find(shard);
    const bool erased = tombstone != tombstones.end() && wanted <= tombstone->second;
    if (!erased && std::ranges::count(group.target, wanted) > 0) plan.create[shard] = wanted;
  }
  return plan;
}

}  // namespace troupe
