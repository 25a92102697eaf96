// Turns the shards of release 0.1 into single-voter Raft groups, and verifies the result.
#ifndef TROUPE_KVSTORE_MIGRATION_CONVERSION_H_
#define TROUPE_KVSTORE_MIGRATION_CONVERSION_H_

#include <cstddef>
#include <functional>
#include <string_view>

#include "absl/status/status.h"
#include "kvstore/migration/legacy_store.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// Called with 0 when a step begins, and with rising percentages during a long one.
using MigrationProgress = std::function<void(std::string_view step, int percent)>;

// Fills empty stores, durably, with every record and each shard's revision. A shard's data becomes a snapshot that its
// log starts after, so Raft must send that snapshot to each new replica. Holds about `buffer_bytes` of records at a
// time.
absl::Status ConvertShards(LegacyStore& source, LogStore& logs, StateStore& states, const MigrationProgress& progress,
                           size_t buffer_bytes = 64 << 20);

// Compares each shard's revision, key count and content hash; kDataLoss if they differ. The source is scanned again, in
// the opposite order, so a scan that ended early without an error cannot confirm itself.
absl::Status VerifyConversion(LegacyStore& source, LogStore& logs, StateStore& states,
                              const MigrationProgress& progress);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_MIGRATION_CONVERSION_H_
