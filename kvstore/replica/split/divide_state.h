// Divides a state that no replica uses, as a recovery does where a child has no data.
#ifndef TROUPE_KVSTORE_REPLICA_SPLIT_DIVIDE_STATE_H_
#define TROUPE_KVSTORE_REPLICA_SPLIT_DIVIDE_STATE_H_

#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/split/division.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// Fills the empty states of any descendants of the parent's shard, and flushes them. The parent need not be sealed.
// Returns the applied point of the first, which differs from the others' only in its shard. Blocks.
absl::StatusOr<AppliedPoint> DivideState(StateStore& from, StateId parent, StateStore& to,
                                         const std::vector<split::ChildState>& children);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_SPLIT_DIVIDE_STATE_H_
