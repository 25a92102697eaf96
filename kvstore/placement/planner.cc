#include "kvstore/placement/planner.h"

#include <algorithm>

namespace troupe {

ClusterMap FoundingMap(ShardId shards, const LiveNode& founder) {
  ClusterMap map{.nodes = {{kFounder, founder.id, founder.name}}};
  for (ShardId shard = 0; shard < shards; ++shard) map.copies[shard] = {MakeReplicaId(kFounder, 1)};
  map.copies[kMapShard] = {MakeReplicaId(kFounder, 1)};
  return map;
}

ClusterMap Plan(ClusterMap map, const std::vector<LiveNode>& live) {
  std::vector<uint32_t> numbers;
  for (const LiveNode& node : live) {
    if (const ClusterMap::Node* known = map.Find(node.id); known != nullptr) {
      if (!map.IsReplaced(*known)) numbers.push_back(known->number);
      continue;
    }
    numbers.push_back(map.nodes.back().number + 1);
    map.nodes.push_back({numbers.back(), node.id, node.name});
  }
  std::sort(numbers.begin(), numbers.end());
  for (auto& [shard, copies] : map.copies) {
    if (copies.size() >= kCopies) continue;
    std::vector<raft::ReplicaId> wanted = copies;
    for (uint32_t number : numbers) {
      const bool has = std::any_of(copies.begin(), copies.end(), [&](auto copy) { return NodeOf(copy) == number; });
      if (!has && wanted.size() < kCopies) wanted.push_back(MakeReplicaId(number, map.epoch + 2));
    }
    if (wanted.size() == kCopies) copies = std::move(wanted);
  }
  return map;
}

}  // namespace troupe
