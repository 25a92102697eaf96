// Finds the shards to which the states of a node without a log belong. Pure.
//
// The state of a shard that came from a split names it. For a founding shard only the log does, but every row lies in
// the shard's slots, and the cluster map gives their ranges. A state that the node may have begun to drop or overwrite
// is not used: that of a replica that was moving away, and below format 14 both of two states of one shard.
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
  std::map<ShardId, MatchedState> usable;  // also those of shards that have split
  // Founding shards without rows cannot be told apart. If the node has such a state for each of its unmatched founding
  // shards, these were empty.
  std::set<ShardId> empty;
};

// Nothing matches if the map does not know the node.
MatchedStates MatchStates(const RecoveryReport& report, const ClusterMap& map);

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_STATE_MATCHING_H_
