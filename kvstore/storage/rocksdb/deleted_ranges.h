// Key ranges of one RocksDB instance whose deleted rows should be compacted away: those of erased replicas, or those
// that slow down scans. A store adds them and the SpaceReclaimer takes them. Thread-safe.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_DELETED_RANGES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_DELETED_RANGES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"

namespace troupe {

struct DeletedRange {
  std::string begin;
  std::string end;
  uint64_t sequence = 0;  // a snapshot from before this sequence number still reads the rows
};

class DeletedRanges {
 public:
  // Ranges beyond this limit are left to RocksDB's own compactions.
  static constexpr size_t kMaxRanges = 8192;

  // A range that begins where the last one does takes its place.
  void Add(DeletedRange range) {
    MutexLock lock(mutex_);
    if (!ranges_.empty() && ranges_.back().begin == range.begin) ranges_.pop_back();
    if (ranges_.size() < kMaxRanges) ranges_.push_back(std::move(range));
  }

  size_t size() const {
    MutexLock lock(mutex_);
    return ranges_.size();
  }

  // Removes and returns the ranges that were deleted up to `sequence`.
  std::vector<DeletedRange> Take(uint64_t sequence) {
    MutexLock lock(mutex_);
    std::vector<DeletedRange> taken;
    for (DeletedRange& range : std::exchange(ranges_, {})) {
      (range.sequence <= sequence ? taken : ranges_).push_back(std::move(range));
    }
    return taken;
  }

 private:
  mutable Mutex mutex_;
  std::vector<DeletedRange> ranges_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_DELETED_RANGES_H_
