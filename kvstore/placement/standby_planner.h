// Decides where a shard with one voter keeps its standby replica. Pure functions.
//
// Two voters would stop when either node fails, so a cluster of two nodes has one voter for each shard. The other node
// follows that voter as a Raft learner. No write waits for the standby, and it never leads. It is there so that
// `troupe-node recover` finds the data when the voter's disk is lost.
//
// A standby is no part of the target that the shard logs, since it cannot affect a quorum. It ends like any replica, by
// way of Group::leaving, and a move to its node takes it over (reconcile.h).
#ifndef TROUPE_KVSTORE_PLACEMENT_STANDBY_PLANNER_H_
#define TROUPE_KVSTORE_PLACEMENT_STANDBY_PLANNER_H_

#include <cstdint>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/node_conditions.h"

namespace troupe {

// Whether the cluster's shards have standbys while they have one voter.
bool KeepsStandbys(const ClusterMap& map);

// The number of the node that should have the shard's standby now; 0 if none should. The map group never has one,
// because every node saves the map.
uint32_t PlanStandby(const ClusterMap& map, const NodeConditions& conditions, ShardId shard);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_STANDBY_PLANNER_H_
