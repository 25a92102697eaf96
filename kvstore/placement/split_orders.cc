#include "kvstore/placement/split_orders.h"

#include <algorithm>

namespace troupe {

std::vector<SpaceShortage> SplitShortages(const ClusterMap& map, const NodeConditions& conditions) {
  const ShardId shard = map.shard_map().next_to_split();
  std::vector<SpaceShortage> shortages;
  for (const raft::ReplicaId replica : map.groups.at(shard).target) {
    SpaceShortage shortage{.shard = shard, .node = NodeOf(replica)};
    if (!conditions.IsUp(shortage.node)) continue;
    if (const auto space = conditions.space.find(shortage.node); space != conditions.space.end()) {
      shortage.needed_bytes = SplitPeakBytes(space->second->SizeOf(shard));
      // A node whose last attempt has run out of space asks for more.
      if (const SpaceClaim* const claim = space->second->WaitingSplitOf(shard)) {
        shortage.needed_bytes = std::max(shortage.needed_bytes, claim->bytes);
      }
      shortage.missing_bytes = space->second->MissingFor(shortage.needed_bytes);
    }
    const bool refuses =
        conditions.full_disks.contains(shortage.node) || conditions.split_lacks_space.contains(shortage.node);
    if (shortage.missing_bytes > 0 || refuses) shortages.push_back(shortage);
  }
  return shortages;
}

void AdvanceSplitOrder(ClusterMap& map, const NodeConditions& conditions, uint32_t reported_attempt) {
  using Phase = ClusterMap::SplitPhase;
  // This also repairs a map that a recovery has taken from before a withdrawal.
  if (reported_attempt > map.split_attempt) {
    map.split_attempt = reported_attempt;
    map.split_phase = Phase::kNotOrdered;
    // An automatic split goes back to being planned, since other things than space may defer it by then.
    if (map.planned_shards >= map.wanted_shards) map.wanted_shards = std::min(map.wanted_shards, map.shards());
  }
  if (map.wanted_shards <= map.shards()) return;
  if (map.split_phase == Phase::kNotOrdered) {
    if (SplitShortages(map, conditions).empty()) map.split_phase = Phase::kOrdered;
    return;
  }
  // The seal would wait for that replica, while the others keep their copies and write every change twice.
  const auto lacks_space = [&](raft::ReplicaId replica) {
    return conditions.split_lacks_space.contains(NodeOf(replica)) && conditions.IsUp(NodeOf(replica));
  };
  if (std::ranges::any_of(map.groups.at(map.shard_map().next_to_split()).target, lacks_space)) {
    map.split_phase = Phase::kWithdrawing;
  }
}

}  // namespace troupe
