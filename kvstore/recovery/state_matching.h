// Finds the shards to which the states of a node without a log belong. Pure.
//
// Only the log records that. But every row lies in the slots of its shard, and the cluster map gives the number of
// shards. A state that the node may have begun to drop or overwrite is not used: that of a replica that was moving
// away, and both of two states of one shard.
#ifndef TROUPE_KVSTORE_RECOVERY_STATE_MATCHING_H_
#define TROUPE_KVSTORE_RECOVERY_STATE_MATCHING_H_

#include <map>
#include <set>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/recovery/recovery_plan.h"

namespace troupe::recovery {

struct MatchedState {
  const RecoveryReport::State* state = nullptr;  // points into the report
  raft::ReplicaId replica;
};

struct MatchedStates {
  std::map<ShardId, MatchedState> usable;
  // States without rows cannot be told apart. If there is one for each of the node's other shards, these were empty.
  std::set<ShardId> empty;
};

// Nothing matches if the map does not know the node.
MatchedStates MatchStates(const RecoveryReport& report, const ClusterMap& map);

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_STATE_MATCHING_H_
