// What to do about nodes that are down. Each remedy names only the steps that can work in the snapshot's situation, the
// safest first. Pure functions.
#ifndef TROUPE_KVSTORE_ADMIN_PLACEMENT_REMEDIES_H_
#define TROUPE_KVSTORE_ADMIN_PLACEMENT_REMEDIES_H_

#include <set>
#include <string>

#include "kvstore/admin/placement_snapshot.h"

namespace troupe {

// For a node that is dead or missing.
std::string LostNodeRemedy(const PlacementSnapshot& snapshot, const std::string& name);
std::string UnderReplicationRemedy(const PlacementSnapshot& snapshot);
std::string MassFailureRemedy(const PlacementSnapshot& snapshot);
// For a shard, or the map group, that has no leader.
std::string NoLeaderRemedy(const PlacementSnapshot& snapshot, ShardId shard);

// The nodes that run on new data directories, if the group has no quorum of its members without their previous ones.
std::set<std::string> ReplacedMembersOf(const PlacementSnapshot& snapshot, ShardId shard);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_PLACEMENT_REMEDIES_H_
