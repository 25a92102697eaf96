#include "kvstore/placement/legacy_planner.h"

#include <algorithm>
#include <utility>

namespace troupe {

ClusterMap LegacyFoundingMap(ShardId shards, const LiveNode& founder) {
  ClusterMap map{.nodes = {{kFounder, founder.id, founder.name}}};
  const ClusterMap::Group alone = LegacyGroup(0, {MakeReplicaId(kFounder, 1)});
  for (ShardId shard = 0; shard < shards; ++shard) map.groups[shard] = alone;
  map.groups[kMapShard] = alone;
  return map;
}

ClusterMap PlanLegacyGrowth(ClusterMap map, const std::vector<LiveNode>& live) {
  std::vector<uint32_t> numbers;
  for (const LiveNode& node : live) {
    if (const ClusterMap::Node* known = map.Find(node.id); known != nullptr) {
      if (!map.IsRemoved(*known)) numbers.push_back(known->number);
      continue;
    }
    numbers.push_back(map.nodes.back().number + 1);
    map.nodes.push_back({numbers.back(), node.id, node.name});
  }
  std::sort(numbers.begin(), numbers.end());
  for (auto& [shard, group] : map.groups) {
    std::vector<raft::ReplicaId> target = group.target;
    for (const uint32_t number : numbers) {
      if (target.size() < kDefaultReplicationFactor && group.ReplicaOn(number) == raft::kNobody) {
        target.push_back(map.NewReplicaId(number));
      }
    }
    if (target.size() == kDefaultReplicationFactor) group = LegacyGroup(shard, std::move(target));
  }
  return map;
}

}  // namespace troupe
