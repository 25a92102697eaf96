#include "kvstore/storage/rocksdb/rocksdb_dropped_tables.h"

#include <rocksdb/convenience.h>

#include <algorithm>
#include <string>
#include <vector>

#include "kvstore/storage/rocksdb/rocksdb_batch_writer.h"
#include "kvstore/storage/rocksdb/state_rows.h"

namespace troupe {
namespace {

using namespace state_rows;

// The row types that can fill whole tables.
constexpr char kRecordKinds[] = {kOrdered, kData, kSystem};

// Whether DeleteFilesInRange would find a table with nothing but records of the state. It leaves level 0 alone, and
// also the tables that are being compacted.
bool HasOwnTables(StateId state, rocksdb::DB& db) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db.GetLiveFilesMetaData(&tables);
  return std::ranges::any_of(kRecordKinds, [&](char kind) {
    const std::string first = StateKey(kind, state), last = StateKey(kind, state + 1);
    return std::ranges::any_of(tables, [&](const rocksdb::LiveFileMetaData& table) {
      return table.level > 0 && !table.being_compacted && table.smallestkey >= first && table.largestkey < last;
    });
  });
}

// The ranges in which the tables hold so many records of the state that a compaction could give them their own table.
std::vector<DeletedRange> LargeRangesOf(StateId state, rocksdb::DB& db) {
  constexpr uint64_t kMinBytes = 1 << 20;
  std::vector<DeletedRange> ranges;
  for (const char kind : kRecordKinds) {
    const std::string first = StateKey(kind, state), last = StateKey(kind, state + 1);
    const rocksdb::Range records(first, last);
    uint64_t bytes = 0;
    if (db.GetApproximateSizes(&records, 1, &bytes).ok() && bytes >= kMinBytes) ranges.push_back({first, last});
  }
  return ranges;
}

// After an error, the tables are left to compactions.
void DeleteTablesOf(StateId dropped, rocksdb::DB& db) {
  // Without the flush, a crash would bring back the applied point, and a recovery would take the state for complete.
  rocksdb::FlushOptions flush;
  flush.allow_write_stall = true;  // otherwise it may wait for a compaction
  if (!HasOwnTables(dropped, db)) return;
  // The first deletion may have been compacted into one of these tables, and must not vanish with it.
  BatchWriter deletion;
  DeleteState(dropped, deletion);
  if (!db.Write(WithoutLog(), deletion.batch()).ok() || !db.Flush(flush).ok()) return;
  for (const char kind : kRecordKinds) {
    const std::string first = StateKey(kind, dropped), last = StateKey(kind, dropped + 1);
    const rocksdb::Slice begin(first), end(last);
    (void)rocksdb::DeleteFilesInRange(&db, db.DefaultColumnFamily(), &begin, &end, /*include_end=*/false);
  }
}

}  // namespace

void DroppedTables::Add(StateId state) {
  MutexLock lock(mutex_);
  dropped_at_[state] = db_.GetLatestSequenceNumber();
}

std::vector<DeletedRange> DroppedTables::DeleteUnread() {
  std::vector<StateId> unread;
  {
    // Under the lock, so that no state is dropped after the snapshots were checked.
    MutexLock lock(mutex_);
    uint64_t oldest_snapshot = 0;
    if (!db_.GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest_snapshot)) return {};
    for (const auto& [state, dropped_at] : dropped_at_) {
      // An older snapshot still reads the state.
      if (oldest_snapshot == 0 || oldest_snapshot >= dropped_at) unread.push_back(state);
    }
  }
  std::vector<DeletedRange> remaining;
  for (const StateId state : unread) {
    DeleteTablesOf(state, db_);
    const std::vector<DeletedRange> ranges = LargeRangesOf(state, db_);
    remaining.insert(remaining.end(), ranges.begin(), ranges.end());
    // A compaction that began before the drop writes the records again, so a later call has to delete its output.
    if (!ranges.empty()) continue;
    MutexLock lock(mutex_);
    dropped_at_.erase(state);
  }
  return remaining;
}

}  // namespace troupe
