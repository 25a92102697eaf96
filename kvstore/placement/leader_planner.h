// Chooses each group's preferred leader. Pure functions.
#ifndef TROUPE_KVSTORE_PLACEMENT_LEADER_PLANNER_H_
#define TROUPE_KVSTORE_PLACEMENT_LEADER_PLANNER_H_

#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/node_conditions.h"

namespace troupe {

// Replaces each preferred leader that has left the target, or whose node has failed or is drained. A node that is only
// restarting keeps its shards, and leads them again when it is back.
void ReplaceUnfitLeaders(ClusterMap& map, const NodeConditions& conditions);

// Evens out the number of leaders per node, as far as the targets allow.
void BalanceLeaders(ClusterMap& map, const NodeConditions& conditions);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_LEADER_PLANNER_H_
