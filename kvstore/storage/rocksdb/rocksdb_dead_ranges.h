// Finds the key ranges whose tables mostly hold deleted or overwritten rows. RocksDB compacts only as writes fill its
// levels, so with few writes it would keep them for ever.
//
// The finder sweeps over the store, and compares each range's live rows with its tables. Reading live ranges takes a
// hundredth of the time at most, and stops while nothing is written.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_DEAD_RANGES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_DEAD_RANGES_H_

#include <rocksdb/db.h>

#include <cstdint>
#include <string>
#include <vector>

#include "kvstore/storage/rocksdb/deleted_ranges.h"

namespace troupe {

class DeadRangeFinder {
 public:
  static constexpr int64_t kMinPauseTicks = 20;

  explicit DeadRangeFinder(rocksdb::DB& db) : db_(db) {}

  // To be called about once a second. Blocks while it reads. Returns the ranges to compact now.
  std::vector<DeletedRange> Tick();

 private:
  // Returns false if a sweep would be useless now.
  bool BeginSweep();

  rocksdb::DB& db_;
  int64_t pause_ticks_ = kMinPauseTicks;
  std::string cursor_;  // where the next range begins; empty between sweeps
  rocksdb::SequenceNumber sweep_began_at_ = 0;
  bool sweep_found_any_ = false;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_DEAD_RANGES_H_
