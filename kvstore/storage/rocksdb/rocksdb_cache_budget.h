// The memory of the state store's block cache, which holds indexes and filters too.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_CACHE_BUDGET_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_CACHE_BUDGET_H_

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/listener.h>

// RocksDB 8 moved the definition of Cache there.
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

#include <algorithm>
#include <bit>
#include <cstdint>
#include <memory>

namespace troupe {

// Indexes and filters grow with the tables, and a lookup that misses them reads up to megabytes. So the cache grows
// with the tables as well, up to a limit.
class CacheBudget final : public rocksdb::EventListener {
 public:
  static constexpr uint64_t kMinBytes = 64 << 20;
  static constexpr uint64_t kTableBytesPerCacheByte = 16;

  explicit CacheBudget(uint64_t max_bytes) : max_bytes_(max_bytes) {}

  const std::shared_ptr<rocksdb::Cache>& cache() const { return cache_; }

  void Resize(rocksdb::DB& db) {
    uint64_t table_bytes = 0;
    (void)db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &table_bytes);
    cache_->SetCapacity(std::min(kMinBytes + table_bytes / kTableBytesPerCacheByte, max_bytes_));
  }

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override { Resize(*db); }
  void OnExternalFileIngested(rocksdb::DB* db, const rocksdb::ExternalFileIngestionInfo&) override { Resize(*db); }

 private:
  // A cache shard has at least 8 MiB. By default it would have one, and a block with a large value would never fit.
  static constexpr uint64_t kMinShardBytes = 8 << 20;
  // Data blocks do not evict indexes and filters from this part of the cache.
  static constexpr double kHighPriorityRatio = 0.875;

  static int ShardBitsFor(uint64_t bytes) { return static_cast<int>(std::bit_width(bytes / kMinShardBytes / 2)); }

  const uint64_t max_bytes_;
  const uint64_t initial_bytes_ = std::min(kMinBytes, max_bytes_);
  const std::shared_ptr<rocksdb::Cache> cache_ = rocksdb::NewLRUCache(
      initial_bytes_, ShardBitsFor(initial_bytes_), /*strict_capacity_limit=*/false, kHighPriorityRatio);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_CACHE_BUDGET_H_
