#include "kvstore/storage/catch_up_plan.h"

#include <algorithm>

namespace troupe {
namespace {

// The shortest logs go first, which makes the most replicas usable.
std::set<ShardId> ReplicasThatLackLittle(const std::map<ShardId, OutdatedReplica>& replicas, uint64_t allowance) {
  std::multimap<uint64_t, ShardId> by_bytes;
  for (const auto& [shard, replica] : replicas) {
    if (replica.log_bytes.has_value()) by_bytes.emplace(*replica.log_bytes, shard);
  }
  std::set<ShardId> chosen;
  for (const auto& [bytes, shard] : by_bytes) {
    if (bytes > allowance) break;
    allowance -= bytes;
    chosen.insert(shard);
  }
  return chosen;
}

}  // namespace

CatchUpPlan PlanCatchUp(const std::map<ShardId, OutdatedReplica>& replicas, int64_t spare_bytes,
                        uint64_t usable_reserve) {
  // The other half of the reserve is left for deletes.
  const uint64_t log_allowance = static_cast<uint64_t>(std::max<int64_t>(spare_bytes, 0)) + usable_reserve / 2;
  CatchUpPlan plan{.by_log = ReplicasThatLackLittle(replicas, log_allowance), .drop = std::nullopt};

  // The replica that grows least goes first, because it leaves the most space for the others. Each further one that
  // shrinks will be dropped in its turn if the space is still short, so what those give back counts too.
  std::optional<ShardId> first;
  int64_t least_growth = INT64_MAX;
  int64_t shrinkage = 0;
  for (const auto& [shard, replica] : replicas) {
    if (plan.by_log.contains(shard) || !replica.snapshot_bytes.has_value() || replica.droppable_bytes == 0) continue;
    const auto snapshot = static_cast<int64_t>(*replica.snapshot_bytes);
    if (snapshot <= spare_bytes) continue;
    const int64_t growth = snapshot - static_cast<int64_t>(replica.droppable_bytes);
    shrinkage += std::min<int64_t>(growth, 0);
    if (growth < least_growth) {
      least_growth = growth;
      first = shard;
    }
  }
  const int64_t total_growth = shrinkage + std::max<int64_t>(least_growth, 0);
  if (total_growth <= spare_bytes) plan.drop = first;
  return plan;
}

}  // namespace troupe
