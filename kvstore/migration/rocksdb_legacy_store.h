// The store of release 0.1: one RocksDB with a write-ahead log. Numbers are big-endian.
//
//   'd' shard(2) key  ->  version(8) value
//   'r' shard(2)      ->  revision(8); missing before the shard's first write
#ifndef TROUPE_KVSTORE_MIGRATION_ROCKSDB_LEGACY_STORE_H_
#define TROUPE_KVSTORE_MIGRATION_ROCKSDB_LEGACY_STORE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/migration/legacy_store.h"

namespace troupe {

// Opens the store without changing any file, and verifies the checksums of all its files. Damage is kDataLoss.
absl::StatusOr<std::unique_ptr<LegacyStore>> OpenLegacyStore(const std::string& directory);

// The size of the store's tables and write-ahead logs; 0 if there are none.
uint64_t LegacyStoreBytes(const std::string& directory);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_MIGRATION_ROCKSDB_LEGACY_STORE_H_
