// Decides which replicas should move. One pure function serves joins, failures, decommissions, zones, disk
// space and the replication factor.
//
// It computes the whole plan each time, so the controller has no state to lose, and any node can show the plan. The map
// has confirmed members beside the targets, which alone could not tell who holds a shard's last replica.
#ifndef TROUPE_KVSTORE_PLACEMENT_PLANNER_H_
#define TROUPE_KVSTORE_PLACEMENT_PLANNER_H_

#include <cstdint>
#include <vector>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/node_conditions.h"

namespace troupe {

struct ReplicaMove {
  enum class Reason : uint8_t { kRepair, kSurplus, kDecommission, kZoneSpread, kDiskSpace, kBalance };

  ShardId shard = 0;
  uint32_t from = 0;  // a node number; 0 if a replica is only added
  uint32_t to = 0;    // 0 if one is only removed
  Reason reason = Reason::kRepair;

  bool operator==(const ReplicaMove&) const = default;
};

// All moves that remain once the running ones are done, the most urgent first, whether or not rebalancing is paused.
//
//   - A group without a quorum is left alone, so a lost shard is never recreated empty.
//   - A group has an odd number of voters, and loses one only if the operator has asked for that. A second node gets
//     a standby instead (standby_planner.h).
//   - The map group has one replica, three from three storage nodes on, and five from five.
//   - No replica moves to a disk that cannot hold it. A disk that is much fuller than another gives up its largest
//     replicas (disk_model.h).
//   - Every move for zones, space or balance is a strict improvement, so planning ends.
std::vector<ReplicaMove> PlanMoves(const ClusterMap& map, const NodeConditions& conditions);

// The moves that PlanMoves leaves out only for lack of space: at most one for each shard, to the node that lacks least.
std::vector<SpaceShortage> MoveShortages(const ClusterMap& map, const NodeConditions& conditions);

// The moves that take a group from its confirmed members to its target. The map does not record their reasons, which
// are therefore inferred.
std::vector<ReplicaMove> RunningMoves(const ClusterMap& map, const NodeConditions& conditions);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_PLANNER_H_
