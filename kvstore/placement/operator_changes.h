// The changes that an operator makes to the cluster map. Pure functions: the caller writes the result by
// compare-and-swap. Each may be repeated, and changes nothing when it fails. Errors name the remedy.
#ifndef TROUPE_KVSTORE_PLACEMENT_OPERATOR_CHANGES_H_
#define TROUPE_KVSTORE_PLACEMENT_OPERATOR_CHANGES_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/node_conditions.h"

namespace troupe {

absl::Status SetDraining(ClusterMap& map, const std::string& name, bool draining);

// Applies to every data directory that the name has had. Returns the ID of the one that will be removed last.
absl::StatusOr<std::string> Decommission(ClusterMap& map, const NodeConditions& conditions, const std::string& name);
absl::Status CancelDecommission(ClusterMap& map, const std::string& name);

absl::Status SetReplicationFactor(ClusterMap& map, uint32_t replicas);
// May lower an earlier order. The present number asks the shard to withdraw the current split (split_orders.h).
absl::Status SetWantedShards(ClusterMap& map, uint32_t shards);
// An empty `origin` keeps the present one.
absl::Status SetRestoring(ClusterMap& map, bool restoring, const std::string& origin);
// Never lowers ClusterMap::number_floor.
absl::Status RaiseNumberFloor(ClusterMap& map, uint64_t floor);
// Turning it off drops the splits that are only planned.
void SetAutoSplit(ClusterMap& map, bool on);
// Plans the splits that the policy wants for so much data, if it is on and not paused. Unless `max_shards` is
// 0, the plan stops at the last complete doubling within it.
void PlanForBytes(ClusterMap& map, uint64_t bytes, uint32_t max_shards = 0);
// Orders the next planned split, unless one is running.
absl::Status OrderPlannedSplit(ClusterMap& map);

// Every node that may run a replica must have raised its directory format, or do so before it runs one.
void RaiseVersion(ClusterMap& map, uint32_t version);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_OPERATOR_CHANGES_H_
