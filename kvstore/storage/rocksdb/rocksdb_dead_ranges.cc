#include "kvstore/storage/rocksdb/rocksdb_dead_ranges.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <utility>

namespace troupe {
namespace {

constexpr uint64_t kMinSweptRangeBytes = 4 << 20;
constexpr int kPausePerReadingTime = 100;
constexpr std::chrono::milliseconds kReadingTimePerTick(200);
constexpr size_t kMaxDeadRangesPerTick = 16;
// A table stores a sequence number and a type with each key.
constexpr uint64_t kKeyTrailerBytes = 8;

// The key after each table's last one.
std::set<std::string> TableEnds(rocksdb::DB& db) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db.GetLiveFilesMetaData(&tables);
  std::set<std::string> ends;
  for (const rocksdb::LiveFileMetaData& table : tables) ends.insert(table.largestkey + '\0');
  return ends;
}

uint64_t TableBytesIn(rocksdb::DB& db, const rocksdb::Range& range) {
  uint64_t bytes = 0;
  return db.GetApproximateSizes(&range, 1, &bytes).ok() ? bytes : 0;
}

// The bytes of rows for each byte of the tables that overlap the range.
double CompressionRatioIn(rocksdb::DB& db, const rocksdb::Range& range) {
  rocksdb::TablePropertiesCollection tables;
  if (!db.GetPropertiesOfTablesInRange(db.DefaultColumnFamily(), &range, 1, &tables).ok()) return 0;
  uint64_t rows = 0, stored = 1;
  for (const auto& [name, table] : tables) {
    rows += table->raw_key_size + table->raw_value_size;
    stored += table->data_size + table->index_size + table->filter_size;
  }
  return static_cast<double>(rows) / static_cast<double>(stored);
}

// A damaged range counts as live, since it cannot be compacted.
bool IsMostlyDead(rocksdb::DB& db, const rocksdb::Range& range) {
  const auto half =
      static_cast<uint64_t>(static_cast<double>(TableBytesIn(db, range)) * CompressionRatioIn(db, range) / 2);
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  options.iterate_upper_bound = &range.limit;
  const std::unique_ptr<rocksdb::Iterator> row(db.NewIterator(options));
  uint64_t live = 0;
  for (row->Seek(range.start); row->Valid() && live < half; row->Next()) {
    live += row->key().size() + kKeyTrailerBytes + row->value().size();
  }
  return row->status().ok() && live < half;
}

}  // namespace

bool DeadRangeFinder::BeginSweep() {
  const rocksdb::SequenceNumber now = db_.GetLatestSequenceNumber();
  if (now == sweep_began_at_ && !sweep_found_any_) return false;
  // A snapshot that has outlasted a sweep, such as a backup's, would keep the rows again.
  uint64_t oldest_snapshot = 0;
  (void)db_.GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest_snapshot);
  if (oldest_snapshot != 0 && oldest_snapshot < sweep_began_at_) return false;
  sweep_began_at_ = now;
  sweep_found_any_ = false;
  return true;
}

std::vector<DeletedRange> DeadRangeFinder::Tick() {
  if (--pause_ticks_ > 0 || (cursor_.empty() && !BeginSweep())) return {};
  std::vector<DeletedRange> dead;
  std::chrono::steady_clock::duration reading_live{};
  const std::set<std::string> ends = TableEnds(db_);
  auto end = ends.upper_bound(cursor_);
  for (; end != ends.end() && reading_live < kReadingTimePerTick && dead.size() < kMaxDeadRangesPerTick; ++end) {
    if (TableBytesIn(db_, {cursor_, *end}) < kMinSweptRangeBytes) continue;
    const auto began = std::chrono::steady_clock::now();
    if (IsMostlyDead(db_, {cursor_, *end})) {
      dead.push_back({cursor_, *end});
    } else {
      reading_live += std::chrono::steady_clock::now() - began;
    }
    cursor_ = *end;
  }
  sweep_found_any_ |= !dead.empty();
  pause_ticks_ = reading_live * kPausePerReadingTime / std::chrono::seconds(1);
  if (end == ends.end()) {
    cursor_.clear();
    pause_ticks_ = std::max(pause_ticks_, kMinPauseTicks);
  }
  return dead;
}

}  // namespace troupe
