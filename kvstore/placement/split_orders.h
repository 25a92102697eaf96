// Orders a wanted split once every replica has the space for it, and withdraws one that no longer fits. Pure functions.
//
//   kNotOrdered -> kOrdered       every live replica's node can reserve the split's peak need
//   kOrdered -> kWithdrawing      a replica has failed to get its space, or an operator no longer wants the split
//   kWithdrawing -> kNotOrdered   the shard reports that its log has the withdrawal
//
// The map cannot withdraw a split by itself, because the shard may be sealed already. Such a shard never reports a
// withdrawal, and its split is published as usual.
#ifndef TROUPE_KVSTORE_PLACEMENT_SPLIT_ORDERS_H_
#define TROUPE_KVSTORE_PLACEMENT_SPLIT_ORDERS_H_

#include <cstdint>
#include <vector>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/node_conditions.h"

namespace troupe {

// The nodes that lack the space to split the lowest shard, which must not have begun. A node that is down is not among
// them: its replica will get snapshots of the children.
std::vector<SpaceShortage> SplitShortages(const ClusterMap& map, const NodeConditions& conditions);

// `reported_attempt` is the latest ShardState::split_attempt of the lowest shard.
void AdvanceSplitOrder(ClusterMap& map, const NodeConditions& conditions, uint32_t reported_attempt);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_SPLIT_ORDERS_H_
