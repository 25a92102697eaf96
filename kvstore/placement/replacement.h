// Plans what happens at cluster version 5 when a node comes back under its name with another data directory. Pure
// functions.
//
// The previous directory may be lost, or merely not mounted. So replacement takes two steps, and each depends on the
// groups' actual members, not on what the map wants:
//
//   1. Displace: once every group has a quorum without the previous node, the map gives its places to the new one. A
//      displaced node that returns gets them back in the same way.
//   2. Retire: once every group has committed the change, the previous directory is refused.
#ifndef TROUPE_KVSTORE_PLACEMENT_REPLACEMENT_H_
#define TROUPE_KVSTORE_PLACEMENT_REPLACEMENT_H_

#include <optional>
#include <vector>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/legacy_planner.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

// What the leaders of all groups report; none for a group that did not answer.
using GroupStates = std::vector<std::optional<ShardState>>;

// The node whose places `node` waits for; null if there is none.
const ClusterMap::Node* NodeToReplace(const ClusterMap& map, const ClusterMap::Node& node);

// Whether a step waits for the groups' states.
bool ReplacementPending(const ClusterMap& map, const std::vector<LiveNode>& live);

// Takes the steps that are safe now.
ClusterMap PlanReplacements(ClusterMap map, const std::vector<LiveNode>& live, const GroupStates& groups);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_REPLACEMENT_H_
