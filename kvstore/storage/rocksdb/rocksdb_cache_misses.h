// Tells a thread whether a call into RocksDB was served from memory alone, and so cannot have had a read error.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_CACHE_MISSES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_CACHE_MISSES_H_

#include <rocksdb/statistics.h>

#include <cstdint>
#include <memory>
#include <utility>

namespace troupe {

// Wraps the statistics of a database that has a block cache. RocksDB's own per-thread counters omit some failed reads.
class CacheMissCounter final : public rocksdb::Statistics {
 public:
  explicit CacheMissCounter(std::shared_ptr<rocksdb::Statistics> totals) : totals_(std::move(totals)) {
    set_stats_level(totals_->get_stats_level());
  }

  // Rises whenever an iterator on this thread misses a block, or opens a table or fails to.
  static uint64_t OfThisThread() { return misses_; }

  void recordTick(uint32_t ticker, uint64_t count) override {
    if (ticker == rocksdb::BLOCK_CACHE_MISS || ticker == rocksdb::NO_FILE_OPENS || ticker == rocksdb::NO_FILE_ERRORS) {
      ++misses_;
    }
    totals_->recordTick(ticker, count);
  }
  uint64_t getTickerCount(uint32_t ticker) const override { return totals_->getTickerCount(ticker); }
  void setTickerCount(uint32_t ticker, uint64_t count) override { totals_->setTickerCount(ticker, count); }
  uint64_t getAndResetTickerCount(uint32_t ticker) override { return totals_->getAndResetTickerCount(ticker); }
  void recordInHistogram(uint32_t type, uint64_t value) override { totals_->recordInHistogram(type, value); }
  void histogramData(uint32_t type, rocksdb::HistogramData* data) const override { totals_->histogramData(type, data); }

 private:
  static inline thread_local uint64_t misses_ = 0;

  const std::shared_ptr<rocksdb::Statistics> totals_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_CACHE_MISSES_H_
