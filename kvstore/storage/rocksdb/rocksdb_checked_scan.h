// A scan that returns every row of a key range, or fails. Both stores use it for all their scans.
//
// The status of one iterator is not enough. Before RocksDB 8.7 (facebook/rocksdb#11782), the code that applies range
// deletions can drop a read error: the iterator leaves out the rest of that level, returns older versions from deeper
// levels, and reports OK. So a second iterator, the witness, reads the same snapshot with range deletions ignored,
// which bypasses that code. The two must agree on each row and on the end of the range. A row that only the witness has
// must have been removed by a range deletion, which a point lookup confirms.
//
//   CheckedScan scan(db, begin, end);
//   for (; scan.Valid(); scan.Next()) Use(scan.key(), scan.value());
//   return scan.status();
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_CHECKED_SCAN_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_CHECKED_SCAN_H_

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kvstore/storage/rocksdb/deleted_ranges.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"

namespace troupe {

struct CheckedScanOptions {
  const rocksdb::Snapshot* snapshot = nullptr;  // null takes a new one
  bool fill_cache = true;
  // After this many consecutive range-deleted rows, the rest of the gap is skipped unchecked. Only housekeeping that
  // crosses whole dropped states sets this; scans that return data do not.
  uint64_t max_confirmed_deletions = UINT64_MAX;
  // If set, gets the range of a scan that was slowed down by the tombstones of single rows, which a compaction removes.
  DeletedRanges* slow_ranges = nullptr;
  bool reverse = false;  // starts at the last row, and descends
  // Starts the witness only with the first step that reads a file: until then there is no error to drop. The database
  // must have a CacheMissCounter.
  bool lazy_witness = false;
};

inline constexpr CheckedScanOptions kHousekeepingScan = {.fill_cache = false, .max_confirmed_deletions = 16};

// By all iterators of this thread. A CheckedScan has one or two.
uint64_t SkippedTombstones();

class CheckedScan {
 public:
  // Starts at the first row of [begin, end).
  CheckedScan(rocksdb::DB& db, std::string_view begin, std::string end, const CheckedScanOptions& options = {});
  ~CheckedScan() { ReportIfSlow(); }
  CheckedScan(const CheckedScan&) = delete;
  CheckedScan& operator=(const CheckedScan&) = delete;

  // Starts again at the first row of another range of the same snapshot, which is cheaper than a new scan.
  void Seek(std::string_view begin, std::string end, bool reverse = false);

  // If true, this row and all before it have been checked, so a caller may stop at any row.
  bool Valid() const { return status_.ok() && rows_->Valid(); }
  // These three require Valid(). The views last until Next().
  std::string_view key() const { return View(rows_->key()); }
  std::string_view value() const { return View(rows_->value()); }
  void Next();

  //   kDataLoss:    a file is damaged or missing.
  //   kUnavailable: a read failed for one iterator only. The files may be intact, and the scan can be retried.
  const absl::Status& status() const { return status_; }

 private:
  void OpenWitness();
  // Moves a new witness to the row after `previous_key_`.
  void CatchUpWitness();
  // Sets the status after a step.
  void CheckStep();
  // Advances the witness to the current row, or to the end of the range.
  rocksdb::Status Confirm();
  // Whether the witness has yet to reach the current row, or the end of the range.
  bool WitnessIsBehind() const;
  void Start(rocksdb::Iterator& iterator) const { reverse_ ? iterator.SeekToLast() : iterator.Seek(begin_); }
  void Step(rocksdb::Iterator& iterator) const { reverse_ ? iterator.Prev() : iterator.Next(); }
  void ReportIfSlow();

  rocksdb::DB& db_;
  DeletedRanges* const slow_ranges_;
  uint64_t steps_ = 0;  // these two count from the last Seek
  uint64_t tombstones_ = 0;
  std::string begin_;
  std::string end_;
  bool reverse_ = false;
  rocksdb::Slice lower_bound_;
  rocksdb::Slice upper_bound_;
  const uint64_t max_confirmed_deletions_;
  std::optional<rocksdb::ManagedSnapshot> own_snapshot_;
  rocksdb::ReadOptions read_options_;
  std::unique_ptr<rocksdb::Iterator> rows_;
  std::unique_ptr<rocksdb::Iterator> witness_;  // null until it is needed
  std::string previous_key_;                    // kept while there is no witness
  absl::Status status_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_CHECKED_SCAN_H_
