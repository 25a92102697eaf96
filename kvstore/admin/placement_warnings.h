// Finds the risks in a cluster's layout that no replica move can remove, so that an operator has to act. `rebalance`,
// `status` and the metrics all show these. Pure functions.
#ifndef TROUPE_KVSTORE_ADMIN_PLACEMENT_WARNINGS_H_
#define TROUPE_KVSTORE_ADMIN_PLACEMENT_WARNINGS_H_

#include <array>
#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "cluster/health/health.h"
#include "kvstore/admin/placement_health.h"
#include "kvstore/admin/placement_snapshot.h"
#include "kvstore/placement/planner.h"

namespace troupe {

struct PlacementWarning {
  // These are the values of a metric's label.
  static constexpr std::string_view kUnmetFactor = "replication_factor", kZoneQuorum = "zone_quorum",
                                    kStuckDecommission = "decommission", kDrainedNode = "drained";
  static constexpr std::array kKinds = {kUnmetFactor, kZoneQuorum, kStuckDecommission, kDrainedNode};

  std::string_view kind;
  Problem text;
  // True for what is normal on a single development node. `status` and the metrics leave such a warning out.
  bool expected = false;
};

// The nodes that each group is on when all moves are done.
using FinalLayout = std::map<ShardId, std::vector<uint32_t>>;
FinalLayout LayoutAfter(const ClusterMap& map, const std::vector<ReplicaMove>& planned);

// `health` is AssessReplication(snapshot), and `layout` is that after PlanMoves. Without a map, there are no warnings.
std::vector<PlacementWarning> PlacementWarnings(const PlacementSnapshot& snapshot, const ReplicationHealth& health,
                                                const FinalLayout& layout);
// The same for a caller that has not planned the moves.
std::vector<PlacementWarning> PlacementWarnings(const PlacementSnapshot& snapshot, const ReplicationHealth& health);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_PLACEMENT_WARNINGS_H_
