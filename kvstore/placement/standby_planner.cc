#include "kvstore/placement/standby_planner.h"

#include <algorithm>

namespace troupe {

bool KeepsStandbys(const ClusterMap& map) { return map.version >= kStandbyVersion && map.replication_factor > 1; }

uint32_t PlanStandby(const ClusterMap& map, const NodeConditions& conditions, ShardId shard) {
  const ClusterMap::Group& group = map.groups.at(shard);
  const uint32_t present = NodeOf(group.standby);
  // The standby of a voter that is down may be all that is left of the shard.
  if (!conditions.HasQuorum(group)) return present;
  // A cluster that is still forming has no data, and is about to get its voters.
  if (shard == kMapShard || !KeepsStandbys(map) || map.awaited_nodes > 0) return 0;
  if (group.target.size() > 1 || group.Moving()) return 0;

  const bool may_stay = present != 0 && map.Find(present)->Stores();
  if (may_stay && conditions.Of(present) != Liveness::kFailed) return present;
  const auto candidate = std::ranges::find_if(map.nodes, [&](const ClusterMap::Node& node) {
    return node.number != NodeOf(group.target.front()) && node.Stores() && conditions.IsUp(node.number) &&
           !conditions.full_disks.contains(node.number);
  });
  if (candidate != map.nodes.end()) return candidate->number;
  // A failed node that nothing can replace keeps its data, in case it returns.
  return may_stay ? present : 0;
}

}  // namespace troupe
