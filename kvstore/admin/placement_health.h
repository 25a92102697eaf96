// Tells whether the shards and the map group have the replicas that they should have. Pure functions.
#ifndef TROUPE_KVSTORE_ADMIN_PLACEMENT_HEALTH_H_
#define TROUPE_KVSTORE_ADMIN_PLACEMENT_HEALTH_H_

#include <cstddef>
#include <optional>
#include <vector>

#include "cluster/health/health.h"
#include "kvstore/admin/placement_snapshot.h"

namespace troupe {

struct ReplicationHealth {
  // Those that are up or hold replicas, and those that are joining.
  size_t storage_nodes = 0;
  // The replication factor, as far as these nodes allow it.
  size_t wanted_replicas = 1;
  size_t serving_shards = 0;
  size_t fewest_voters = 0;
  size_t nodes_may_fail = 0;
  // The shards with fewer in-sync voters than they should have. A move or split alone does not put a shard here.
  // A shard that should have a standby is here until that is in sync.
  std::vector<ShardId> under_replicated;
  bool map_group_under_replicated = false;
};

ReplicationHealth AssessReplication(const PlacementSnapshot& snapshot);

// Replicas that are lost with their data directories, a mass failure, and a map group without a leader.
std::vector<Problem> PlacementOutages(const PlacementSnapshot& snapshot);

// Nothing if no group is under-replicated.
std::optional<Problem> UnderReplicationProblem(const PlacementSnapshot& snapshot, const ReplicationHealth& health);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_PLACEMENT_HEALTH_H_
