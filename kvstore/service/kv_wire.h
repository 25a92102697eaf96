// What the files of the service share: requests from outside as the shards know them, and "no" as a status.
#ifndef TROUPE_KVSTORE_SERVICE_KV_WIRE_H_
#define TROUPE_KVSTORE_SERVICE_KV_WIRE_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/service/consistency.h"
#include "kvstore/service/page_merger.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

absl::Status CheckPrefix(const std::string& prefix);
// Checks the bounds' sizes.
absl::StatusOr<ScanRange> ScanRangeOf(const kv::v1::KeyRange& range);
absl::StatusOr<Condition> ConditionOf(const kv::v1::Condition& condition);

// The result is good for `map` and all later ones.
absl::StatusOr<ReadConsistency> ConsistencyOf(const kv::v1::Consistency& consistency, const ShardMap& map);

void Fill(PageEntry entry, kv::v1::Entry& out);
kv::v1::KeyState KeyStateOf(const std::optional<Record>& record, size_t value_bytes, ShardId shard, uint64_t revision);
absl::Status NotThere(const std::string& key, ShardId shard, uint64_t revision);
// The write's condition does not hold, or its number cannot grow.
absl::Status NotWritten(const WriteKey& write, const WriteOutcome& outcome);

// An unknown outcome cannot harm a read, so it becomes UNAVAILABLE, which is safe to retry.
absl::Status AsReadError(const absl::Status& status);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_KV_WIRE_H_
