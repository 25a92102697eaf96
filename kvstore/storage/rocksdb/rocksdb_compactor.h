// Compacts one RocksDB instance within a budget of temporary space. For one thread at a time, except for Cancel.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_COMPACTOR_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_COMPACTOR_H_

#include <rocksdb/db.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/storage/rocksdb/deleted_ranges.h"

namespace troupe {

// CompactInSteps needs this as the instance's `sst_partitioner_factory`.
std::shared_ptr<rocksdb::SstPartitionerFactory> NewTableSplitter();

class Compactor {
 public:
  // `budget` is asked before each compaction for the bytes that it may write.
  Compactor(rocksdb::DB& db, std::function<uint64_t()> budget) : db_(db), budget_(std::move(budget)) {}

  uint64_t table_bytes() const;
  uint64_t memtable_bytes() const;
  // Whether level 0 has so many tables that RocksDB would compact it.
  bool has_backlog() const;
  // Whether level 0 has so few tables and bytes that its compaction can wait.
  bool has_small_level0() const;

  absl::Status SetAutoCompaction(bool enabled);
  // Applies to new tables. It also lowers the size of memtables, since each becomes one table.
  absl::Status SetTargetTableBytes(uint64_t bytes);
  absl::Status Flush();

  // If level 0 has too many tables to count as small, but few bytes, merges them into one table of that level. Earlier
  // results are left out, so each row is rewritten once.
  absl::Status MergeWithinLevel0();
  // Flushes and rewrites the whole instance, if that at least halves it and the live rows fit the budget. This works
  // however large the tables are.
  absl::Status CompactIfMostlyDeleted();
  // Follows PlanCompaction until it has no further step. Writes nothing if nothing was flushed since the last time.
  // A step writes no more than `preferred_bytes` if there is such a step, and never more than `max_bytes`.
  absl::Status CompactInSteps(uint64_t preferred_bytes = UINT64_MAX, uint64_t max_bytes = UINT64_MAX);
  // Follows PlanSplitsAround, so that the range's rows in the last level have tables of their own.
  absl::Status SplitTablesAround(const DeletedRange& range);

  // Takes the ranges that no open snapshot reads any more. Compacting the others would free nothing.
  std::vector<DeletedRange> TakeUnread(DeletedRanges& ranges) const;
  // Rewrites the tables that still hold rows of these ranges, regardless of the budget.
  absl::Status CompactDeleted(const std::vector<DeletedRange>& ranges);
  // Regardless of the budget.
  absl::Status Compact(const DeletedRange& range);
  // Compacts the range if its tombstones still slow down a scan, regardless of the budget.
  absl::Status CompactIfSlow(const DeletedRange& range);

  // Aborts a running compaction. After this the instance can only be closed.
  void Cancel();

 private:
  absl::StatusOr<bool> LiveRowsFit(uint64_t bytes);

  rocksdb::DB& db_;
  const std::function<uint64_t()> budget_;
  bool auto_compaction_ = !db_.GetOptions().disable_auto_compactions;
  // At least so many bytes were live at that moment. It is kept so that an idle store is not read again and again.
  rocksdb::SequenceNumber measured_at_ = 0;
  uint64_t measured_bytes_ = 0;
  std::set<std::string> damaged_tables_;  // SplitTablesAround would otherwise rewrite them in vain on every call
  std::string merged_in_level0_;          // the table that MergeWithinLevel0 wrote last
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_COMPACTOR_H_
