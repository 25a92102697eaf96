// Read access to the data of release 0.1. Keys had the same slots and shards as today, and no TTLs.
#ifndef TROUPE_KVSTORE_MIGRATION_LEGACY_STORE_H_
#define TROUPE_KVSTORE_MIGRATION_LEGACY_STORE_H_

#include <cstdint>
#include <functional>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/keyspace/ids.h"

namespace troupe {

struct LegacyRecord {
  std::string_view key;
  std::string_view value;
  uint64_t version = 0;
};

class LegacyStore {
 public:
  static constexpr ShardId kShards = 64;

  enum class KeyOrder { kAscending, kDescending };
  // The record is valid during the call. An error ends the scan.
  using RecordVisitor = std::function<absl::Status(const LegacyRecord&)>;

  virtual ~LegacyStore() = default;

  // The last version that the shard has assigned, to a write or a delete; 0 if it was never written.
  virtual absl::StatusOr<uint64_t> Revision(ShardId shard) = 0;
  virtual absl::Status Scan(ShardId shard, KeyOrder order, const RecordVisitor& visit) = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_MIGRATION_LEGACY_STORE_H_
