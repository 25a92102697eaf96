#include "kvstore/storage/rocksdb/rocksdb_compactor.h"

#include <rocksdb/convenience.h>
#include <rocksdb/sst_partitioner.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/storage/compaction_plan.h"
#include "kvstore/storage/rocksdb/rocksdb_checked_scan.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rocksdb/state_rows.h"

namespace troupe {
namespace {

using Properties = rocksdb::DB::Properties;

// Rewriting a smaller instance is not worth a new write-ahead log file.
constexpr uint64_t kMinRewriteBytes = 4 << 20;
constexpr uint64_t kMaxMeasuredBytes = 256 << 20;
// What a table needs for a row beside its key and value: sequence number, lengths, filter and index.
constexpr uint64_t kRowOverheadBytes = 16;
// Less is not worth rewriting a table.
constexpr uint64_t kMinDeletedRangeBytes = 8 << 10;
// The limits of a small level 0. Writes stall at 36 tables.
constexpr size_t kSmallLevel0Tables = 16;
constexpr uint64_t kSmallLevel0Bytes = 16 << 20;
// Every key of both stores begins with a letter.
constexpr char kAfterAllKeys[] = "\xff";
// Confirming deletions is slow in the log store, whose memtable is sorted for each lookup.
constexpr CheckedScanOptions kEstimate = {.fill_cache = false, .max_confirmed_deletions = 0};

// Ends a table at each of the given keys, and when its index and filter have grown large. Those are loaded whole, and
// RocksDB's limit counts only the compressed rows, which long keys can leave far smaller than their index.
class TableBounds final : public rocksdb::SstPartitioner {
 public:
  explicit TableBounds(std::vector<std::string> keys) : keys_(std::move(keys)) {}

  const char* Name() const override { return "TableBounds"; }
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    // The file grows by whole blocks, and the index has two keys for each.
    const uint64_t previous_size = std::exchange(file_size_, request.current_output_file_size);
    if (file_size_ < previous_size) metadata_bytes_ = 0;
    if (file_size_ > previous_size) metadata_bytes_ += 2 * request.current_user_key->size() + kRowOverheadBytes;
    metadata_bytes_ += kFilterBytesPerRow;
    if (metadata_bytes_ < kMaxMetadataBytes && !EndsLargeState(request) &&
        CanDoTrivialMove(*request.prev_user_key, *request.current_user_key)) {
      return rocksdb::kNotRequired;
    }
    metadata_bytes_ = 0;
    return rocksdb::kRequired;
  }
  bool CanDoTrivialMove(const rocksdb::Slice& smallest, const rocksdb::Slice& largest) override {
    const auto next = std::upper_bound(keys_.begin(), keys_.end(), View(smallest));
    return next == keys_.end() || *next > View(largest);
  }

 private:
  // A table that spans two states would keep the tables that are ingested between them out of its level, and they would
  // be written again on their way down. It would also have to be rewritten when one of the two states is dropped.
  static bool EndsLargeState(const rocksdb::PartitionerRequest& request) {
    constexpr size_t kPrefixBytes = 1 + state_rows::kStateBytes;
    return request.current_output_file_size >= kMinOwnTableBytes &&
           !View(*request.current_user_key).starts_with(View(*request.prev_user_key).substr(0, kPrefixBytes));
  }

  static constexpr uint64_t kMinOwnTableBytes = 1 << 20;
  static constexpr uint64_t kFilterBytesPerRow = 2;
  // Half of the block cache's smallest shard.
  static constexpr uint64_t kMaxMetadataBytes = 4 << 20;

  const std::vector<std::string> keys_;
  uint64_t file_size_ = 0;
  uint64_t metadata_bytes_ = 0;  // an estimate, for the current table
};

// Passes the split keys to the next manual compaction: CompactFiles has no argument for them.
class TableSplitter final : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "TableSplitter"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& context) const override {
    MutexLock lock(mutex_);
    return std::make_unique<TableBounds>(context.is_manual_compaction ? keys_ : std::vector<std::string>());
  }
  void SetKeys(std::vector<std::string> keys) {
    MutexLock lock(mutex_);
    keys_ = std::move(keys);
  }

 private:
  mutable Mutex mutex_;
  std::vector<std::string> keys_ TROUPE_GUARDED_BY(mutex_);
};

uint64_t Property(rocksdb::DB& db, const std::string& name) {
  uint64_t value = 0;
  (void)db.GetIntProperty(name, &value);
  return value;
}

// Reads the deleted rows, because an estimate is off by a block, which is as large as the largest value.
bool HoldsDeletedRows(rocksdb::DB& db, const rocksdb::Range& range) {
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  options.ignore_range_deletions = true;
  options.iterate_upper_bound = &range.limit;
  const std::unique_ptr<rocksdb::Iterator> row(db.NewIterator(options));
  uint64_t bytes = 0;
  for (row->Seek(range.start); row->Valid() && bytes < kMinDeletedRangeBytes; row->Next()) {
    bytes += row->key().size() + row->value().size();
  }
  return bytes >= kMinDeletedRangeBytes;
}

absl::Status CompactRange(rocksdb::DB& db, const DeletedRange& range) {
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.allow_write_stall = true;
  // The deletion may have reached the last level while a snapshot kept the rows.
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  const rocksdb::Slice begin(range.begin), end(range.end);
  return ToStatus(db.CompactRange(options, &begin, &end), "compact", db.GetName());
}

// The names of the tables that earlier steps wrote.
struct StepOutputs {
  std::set<std::string> split;
  std::set<std::string> merged;
  std::set<std::string> failed;  // inputs that could not be read
};

// Tables with writes after `newest` count as busy.
TableLevels ListTables(rocksdb::DB& db, rocksdb::SequenceNumber newest, const StepOutputs& outputs) {
  const uint64_t oldest_snapshot = Property(db, Properties::kOldestSnapshotSequence);
  if (oldest_snapshot != 0) newest = std::min(newest, oldest_snapshot);
  rocksdb::ColumnFamilyMetaData metadata;
  db.GetColumnFamilyMetaData(&metadata);
  TableLevels levels;
  for (const rocksdb::LevelMetaData& level : metadata.levels) {
    std::vector<TableFile>& tables = levels.emplace_back();
    for (const rocksdb::SstFileMetaData& file : level.files) {
      tables.push_back({.name = file.relative_filename,
                        .smallest = file.smallestkey,
                        .largest = file.largestkey,
                        .bytes = file.size,
                        .has_deletions = file.num_deletions > 0,
                        .busy = file.being_compacted || file.largest_seqno > newest ||
                                outputs.failed.contains(file.relative_filename),
                        .was_split = outputs.split.contains(file.relative_filename),
                        .was_merged = outputs.merged.contains(file.relative_filename)});
    }
  }
  std::reverse(levels[0].begin(), levels[0].end());
  return levels;
}

// Returns the paths of the new tables.
absl::StatusOr<std::vector<std::string>> Run(rocksdb::DB& db, const CompactionStep& step) {
  const rocksdb::Options options = db.GetOptions();
  if (options.sst_partitioner_factory != nullptr) {
    static_cast<TableSplitter&>(*options.sst_partitioner_factory).SetKeys(step.split_at);
  }
  rocksdb::CompactionOptions compaction;
  compaction.compression = options.compression;
  compaction.output_file_size_limit = options.target_file_size_base;
  std::vector<std::string> paths;
  const rocksdb::Status status =
      db.CompactFiles(compaction, step.inputs, step.output_level, /*output_path_id=*/-1, &paths);
  if (!status.ok()) return ToStatus(status, "compact", db.GetName());
  return paths;
}

}  // namespace

std::shared_ptr<rocksdb::SstPartitionerFactory> NewTableSplitter() { return std::make_shared<TableSplitter>(); }

uint64_t Compactor::table_bytes() const { return LiveTableBytes(db_); }

uint64_t Compactor::memtable_bytes() const { return UnflushedBytes(db_); }

bool Compactor::has_backlog() const {
  std::string tables;
  return db_.GetProperty(Properties::kNumFilesAtLevelPrefix + "0", &tables) &&
         std::stoi(tables) >= db_.GetOptions().level0_file_num_compaction_trigger;
}

bool Compactor::has_small_level0() const {
  rocksdb::ColumnFamilyMetaData metadata;
  db_.GetColumnFamilyMetaData(&metadata);
  return metadata.levels[0].files.size() < kSmallLevel0Tables && metadata.levels[0].size < kSmallLevel0Bytes;
}

absl::Status Compactor::MergeWithinLevel0() {
  rocksdb::ColumnFamilyMetaData metadata;
  db_.GetColumnFamilyMetaData(&metadata);
  const rocksdb::LevelMetaData& level0 = metadata.levels[0];
  if (level0.files.size() < kSmallLevel0Tables || level0.size >= kSmallLevel0Bytes) return absl::OkStatus();
  CompactionStep step{.output_level = 0};
  for (const rocksdb::SstFileMetaData& table : level0.files) {  // the newest first
    if (table.being_compacted || table.relative_filename == merged_in_level0_) break;
    // RocksDB 7.8 orders level 0 by each table's last sequence number. That of an ingested table can be above those in
    // the memtable, so the merged rows would hide newer ones. The newest input must therefore come from a flush.
    const bool may_be_ingested = table.smallest_seqno == table.largest_seqno;
    if (!step.inputs.empty() || !may_be_ingested) step.inputs.push_back(table.relative_filename);
  }
  if (step.inputs.size() < 2) return absl::OkStatus();
  const absl::StatusOr<std::vector<std::string>> paths = Run(db_, step);
  if (paths.ok() && !paths->empty()) merged_in_level0_ = std::filesystem::path(paths->front()).filename();
  return paths.status();
}

absl::Status Compactor::SetAutoCompaction(bool enabled) {
  if (std::exchange(auto_compaction_, enabled) == enabled) return absl::OkStatus();
  return ToStatus(db_.SetOptions({{"disable_auto_compactions", enabled ? "false" : "true"}}), "configure",
                  db_.GetName());
}

absl::Status Compactor::SetTargetTableBytes(uint64_t bytes) {
  const rocksdb::Options options = db_.GetOptions();
  // The size of some file systems changes all the time, and each new setting writes a file.
  if (bytes > options.target_file_size_base / 4 * 3 && bytes < options.target_file_size_base * 2) {
    return absl::OkStatus();
  }
  const uint64_t memtable = std::min<uint64_t>(bytes, options.write_buffer_size);
  return ToStatus(
      db_.SetOptions({{"target_file_size_base", std::to_string(bytes)},
                      {"write_buffer_size", std::to_string(memtable)},
                      {"arena_block_size", std::to_string(std::min(options.arena_block_size, memtable / 8))}}),
      "configure", db_.GetName());
}

absl::Status Compactor::Flush() {
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;  // otherwise it may wait for a compaction that only this thread would run
  return ToStatus(db_.Flush(options), "flush", db_.GetName());
}

absl::StatusOr<bool> Compactor::LiveRowsFit(uint64_t bytes) {
  const rocksdb::SequenceNumber now = db_.GetLatestSequenceNumber();
  if (now == measured_at_ && bytes < measured_bytes_) return false;
  uint64_t live = 0;
  CheckedScan scan(db_, "", kAfterAllKeys, kEstimate);
  for (; scan.Valid() && live <= bytes; scan.Next())
    live += scan.key().size() + scan.value().size() + kRowOverheadBytes;
  if (!scan.status().ok()) return scan.status();
  measured_at_ = now;
  measured_bytes_ = live;
  return live <= bytes;
}

absl::Status Compactor::CompactIfMostlyDeleted() {
  const uint64_t stored = table_bytes() + memtable_bytes();
  if (stored < kMinRewriteBytes) return absl::OkStatus();
  // The live rows may be written twice: by the flush, and by the compaction.
  const absl::StatusOr<bool> fits = LiveRowsFit(std::min({stored / 2, budget_() / 2, kMaxMeasuredBytes}));
  if (!fits.ok() || !*fits) return fits.status();
  // An older snapshot may keep more rows alive than were measured.
  const uint64_t oldest_snapshot = Property(db_, Properties::kOldestSnapshotSequence);
  if (oldest_snapshot != 0 && oldest_snapshot < measured_at_) return absl::OkStatus();
  if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;

  CompactionStep step{.output_level = db_.NumberLevels() - 1};
  for (const std::vector<TableFile>& level : ListTables(db_, db_.GetLatestSequenceNumber(), {})) {
    for (const TableFile& table : level) {
      if (table.busy) return absl::OkStatus();
      step.inputs.push_back(table.name);
    }
  }
  return step.inputs.empty() ? absl::OkStatus() : Run(db_, step).status();
}

absl::Status Compactor::CompactInSteps(uint64_t preferred_bytes, uint64_t max_bytes) {
  // Later writes wait for the next call, so this one ends under any load.
  const rocksdb::SequenceNumber newest = db_.GetLatestSequenceNumber();
  StepOutputs outputs;
  absl::Status damage;
  while (true) {
    const TableLevels levels = ListTables(db_, newest, outputs);
    // Smaller steps come first: one that takes the whole budget may leave too little space to accept deletes.
    const auto plan = [&](uint64_t bytes) { return PlanCompaction(levels, std::min(bytes, max_bytes)); };
    std::optional<CompactionStep> step = plan(std::min(preferred_bytes, budget_() / 2));
    if (!step.has_value()) step = plan(budget_() / 2);
    if (!step.has_value()) step = plan(budget_());
    if (!step.has_value()) return damage;
    const absl::StatusOr<std::vector<std::string>> paths = Run(db_, *step);
    if (absl::IsDataLoss(paths.status())) {
      damage.Update(paths.status());
      outputs.failed.insert(step->inputs.begin(), step->inputs.end());
      continue;
    }
    if (!paths.ok()) return paths.status();
    std::set<std::string>& names = step->split_at.empty() ? outputs.merged : outputs.split;
    for (const std::string& path : *paths) names.insert(std::filesystem::path(path).filename());
  }
}

absl::Status Compactor::SplitTablesAround(const DeletedRange& range) {
  const TableLevels levels =
      ListTables(db_, db_.GetLatestSequenceNumber(), {.split = {}, .merged = {}, .failed = damaged_tables_});
  absl::Status status;
  for (const CompactionStep& step : PlanSplitsAround(levels, range.begin, range.end, budget_() / 2)) {
    const absl::Status split = Run(db_, step).status();
    if (absl::IsDataLoss(split)) damaged_tables_.insert(step.inputs.begin(), step.inputs.end());
    status.Update(split);
  }
  return status;
}

std::vector<DeletedRange> Compactor::TakeUnread(DeletedRanges& ranges) const {
  const uint64_t oldest_snapshot = Property(db_, Properties::kOldestSnapshotSequence);
  return ranges.Take(oldest_snapshot == 0 ? UINT64_MAX : oldest_snapshot);
}

absl::Status Compactor::CompactDeleted(const std::vector<DeletedRange>& ranges) {
  absl::Status status;
  for (const DeletedRange& deleted : ranges) {
    // Ranges share tables, so one compaction usually frees many of them.
    if (HoldsDeletedRows(db_, {deleted.begin, deleted.end})) status.Update(CompactRange(db_, deleted));
  }
  return status;
}

absl::Status Compactor::Compact(const DeletedRange& range) { return CompactRange(db_, range); }

absl::Status Compactor::CompactIfSlow(const DeletedRange& range) {
  DeletedRanges still_slow;
  CheckedScanOptions options = kEstimate;
  options.slow_ranges = &still_slow;
  for (CheckedScan scan(db_, range.begin, range.end, options); scan.Valid();) scan.Next();
  return still_slow.size() == 0 ? absl::OkStatus() : CompactRange(db_, range);
}

void Compactor::Cancel() { rocksdb::CancelAllBackgroundWork(&db_, /*wait=*/false); }

}  // namespace troupe
