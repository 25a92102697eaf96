// Plans how a node that is short of space brings its outdated replicas up to date. Pure.
//
// The log is the cheaper way for a replica that lacks little, so such a replica may use the disk reserve, as a follower
// that keeps up does. The others need snapshots. States are dropped one at a time, and only if the snapshots of all
// that are dropped fit in the end. So a drop never leaves the node with fewer usable replicas than it would have had.
#ifndef TROUPE_KVSTORE_STORAGE_CATCH_UP_PLAN_H_
#define TROUPE_KVSTORE_STORAGE_CATCH_UP_PLAN_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "kvstore/keyspace/ids.h"

namespace troupe {

struct OutdatedReplica {
  // The disk space that each way takes at its peak. It is absent while the replica does not ask for that way.
  std::optional<uint64_t> log_bytes = std::nullopt;
  std::optional<uint64_t> snapshot_bytes = std::nullopt;
  uint64_t droppable_bytes = 0;  // the size of its state, if a quorum of other replicas has a newer one
};

struct CatchUpPlan {
  std::set<ShardId> by_log;     // these append what they lack, if need be within the reserve
  std::optional<ShardId> drop;  // the replica that should drop its state now, to make space for its snapshot
};

// `spare_bytes` is what is neither reserved nor kept for an earlier drop, and is negative on a full disk.
CatchUpPlan PlanCatchUp(const std::map<ShardId, OutdatedReplica>& replicas, int64_t spare_bytes,
                        uint64_t usable_reserve);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_CATCH_UP_PLAN_H_
