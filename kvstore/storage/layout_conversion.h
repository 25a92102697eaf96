// Converts a state to the ordered layout (row_layout.h), in steps that are ordinary changes of the state. Each moves
// some rows and the boundary at once, so a crash can lose steps, but never leaves half of one. The keys, their values
// and the bucket hashes stay the same, which is why each replica converts by itself and the Raft log knows nothing of
// it.
//
// Rewriting a replica instead would need its size in free space, hold back log truncation and start over after a crash.
#ifndef TROUPE_KVSTORE_STORAGE_LAYOUT_CONVERSION_H_
#define TROUPE_KVSTORE_STORAGE_LAYOUT_CONVERSION_H_

#include <cstddef>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// Reads the next step, of about `max_bytes`. Nothing else may be applied to the state before this change.
absl::StatusOr<StateChange> ReadConversionStep(StateStore& states, StateId state, size_t max_bytes);

// The shards whose replicas here are not completely converted, ascending.
std::vector<ShardId> UnconvertedShards(const LogStore& logs, StateStore& states);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_LAYOUT_CONVERSION_H_
