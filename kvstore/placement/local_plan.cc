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
      if (removed) plan.erase.push_back(shard);
      continue;
    }
    const auto tombstone = tombstones.find(shard);
    const bool erased = tombstone != tombstones.end() && wanted <= tombstone->second;
    const bool stays = wanted == group.standby || std::ranges::count(group.target, wanted) > 0;
    // A leaving voter that has missed a split may be needed for its children's quorum.
    const bool needed = wanted != raft::kNobody && (stays || IsChild(map, shard));
    if (!erased && needed) plan.create[shard] = wanted;
  }
  return plan;
}

bool IsChild(const ClusterMap& map, ShardId shard) {
  return shard != kMapShard && map.shard_map().ParentOf(shard).has_value();
}

split::SplitOrder SplitOrderOf(const ClusterMap& map, ShardId shard) {
  if (map.groups.empty()) return split::SplitOrder::kNone;
  if (map.shard_map().IsRetired(shard)) return split::SplitOrder::kPublished;
  if (map.SplittingShard() != shard) return split::SplitOrder::kNone;
  if (map.split_phase == ClusterMap::SplitPhase::kWithdrawing) return split::SplitOrder::kWithdrawing;
  return map.paused ? split::SplitOrder::kPaused : split::SplitOrder::kWanted;
}

std::vector<ShardId> SupersededReplicas(const ClusterMap& map, uint32_t node, const std::map<ShardId, Copy>& present) {
  const auto lacks_data = [&](ShardId heir) {
    if (map.groups.at(heir).ReplicaOn(node) == raft::kNobody) return false;
    const auto here = present.find(heir);
    return here == present.end() || here->second.start.index == raft::LogIndex();
  };
  std::vector<ShardId> superseded;
  for (const auto& [shard, replica] : present) {
    if (SplitOrderOf(map, shard) != split::SplitOrder::kPublished) continue;
    if (std::ranges::none_of(map.shard_map().LiveShardsOf(shard), lacks_data)) superseded.push_back(shard);
  }
  return superseded;
}

}  // namespace troupe
