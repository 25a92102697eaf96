// A StateStore on a RocksDB of its own, which writes no log.
//
//   'L' state(5)                  ->  the boundary of its layout (row_layout.h); no row for the old layout
//   'a' state(5)                  ->  1 AppliedRow: how far the state has got, written atomically with the data
//   'b' state(5) index(8)         ->  ShardAnswers: a part of the deduplication table
//   'c' state(5) key              ->  1 revision(8) value, or 2 revision(8) expires(8) value
//   'd' state(5) bucket(2) key    ->  the same, in the old layout. A bucket is the top ten bits of a key's slot.
//   's' state(5) kind(1) key      ->  1 revision(8) value: a system row
//   'x' state(5) expires(8) key   ->  nothing: the ends of keys, by time. Some belong to keys that were written again.
//                                     `expires` may stand for a lease (keyspace/record.h).
//   'o'                           ->  the id of the node that the store belongs to
//
// state_row_types.h has the table of these row types.
//
// It is compressed with LZ4. Small writes are merged for up to 200 ms, or each would write its own applied index and
// deduplication row. Tables are small on a small disk, so that a compaction fits into the reserve. Statistics dumps are
// off, because they would wake an idle disk, and a write stall is reported instead of blocking a thread.
//
// It caches the records that replicas read (record_cache.h), and the keys of tagged prefixes that are mostly
// tombstones, such as a busy lock's queue. Scans report tombstones for compaction, because RocksDB's own trigger does
// not see the memtable.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STATE_STORE_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STATE_STORE_H_

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/storage/busy_time.h"
#include "kvstore/storage/rocksdb/deleted_ranges.h"
#include "kvstore/storage/rocksdb/record_cache.h"
#include "kvstore/storage/rocksdb/rocksdb_dropped_tables.h"
#include "kvstore/storage/rocksdb/rocksdb_key_counter.h"
#include "kvstore/storage/rocksdb/rocksdb_layout_cache.h"
#include "kvstore/storage/rocksdb/rocksdb_state_sizes.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rocksdb/sparse_prefixes.h"
#include "kvstore/storage/state_store.h"

namespace rocksdb {
class DB;
class Env;
struct ReadOptions;
}  // namespace rocksdb

namespace troupe {

class CompactionDamage;
class ViewSnapshot;

class RocksDbStateStore final : public StateStore {
 public:
  // As RocksDbLogStore::Open.
  static absl::StatusOr<std::unique_ptr<RocksDbStateStore>> Open(const std::string& directory,
                                                                 rocksdb::Env* env = nullptr,
                                                                 const std::string& owner = "",
                                                                 OpenMode mode = OpenMode::kNormal,
                                                                 const StorageBudget& budget = {});
  // Flushes, so that the next start has little to bring up from the log.
  ~RocksDbStateStore() override;

  absl::Status Apply(StateId state, const StateChange& change) override;
  absl::Status Import(StateId state, const StateChange& change) override;
  absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) override;
  absl::StatusOr<std::unique_ptr<StateView>> OpenView(StateId state) override;
  absl::StatusOr<std::vector<std::unique_ptr<StateView>>> OpenViews(const std::vector<StateId>& states) override;
  bool IsOrdered(StateId state) const override { return layouts_.IsOrdered(state); }
  absl::StatusOr<std::vector<AnswersRow>> Answers(StateId state) override;
  absl::StatusOr<std::vector<Expiry>> ExpiriesBetween(StateId state, uint64_t from, uint64_t last,
                                                      size_t most) override;
  absl::StatusOr<std::optional<AppliedPoint>> Applied(StateId state) override;
  absl::StatusOr<std::optional<AppliedPoint>> Flushed(StateId state) override;
  absl::Status Flush() override;
  absl::StatusOr<std::vector<StateId>> States() override;
  absl::Status Drop(StateId state) override;
  absl::Status CheckFiles() override;
  absl::Status GiveUp() override;
  uint64_t pending_bytes() const override { return UnflushedBytes(*db_); }
  EngineCounts counts() const override;
  std::map<StateId, StateSize> Sizes(const std::vector<StateId>& states) override;
  absl::StatusOr<StateStats> Stats(const std::vector<StateId>& states) override;

  // For maintenance that does not change any row.
  rocksdb::DB& db() { return *db_; }
  DroppedTables& dropped_tables() { return dropped_tables_; }
  DeletedRanges& dropped() { return dropped_; }
  DeletedRanges& slow_ranges() { return slow_ranges_; }

 private:
  RocksDbStateStore(std::string directory, std::unique_ptr<rocksdb::DB> db, std::shared_ptr<CompactionDamage> damage,
                    const StorageBudget& budget);
  absl::Status CheckWritable();
  rocksdb::Status WriteRows(rocksdb::WriteBatch& batch);
  bool MayHaveSoleReplica();
  // Writes a table of rows that are in order.
  absl::Status WriteTable(const std::string& path, const std::vector<std::pair<std::string, std::string>>& rows) const;
  absl::StatusOr<std::optional<AppliedPoint>> ReadApplied(StateId state, const rocksdb::ReadOptions& options);
  // `ordered` is what IsOrdered said before the snapshot was taken.
  absl::StatusOr<std::unique_ptr<StateView>> MakeView(std::shared_ptr<ViewSnapshot> snapshot, StateId state,
                                                      bool ordered);
  absl::StatusOr<RowLayout> LayoutFor(StateId state, const StateChange& change);
  void OnWritten(StateId state, const StateChange& change);

  const std::string directory_;
  const std::unique_ptr<rocksdb::DB> db_;
  const std::shared_ptr<CompactionDamage> damage_;
  std::atomic<bool> tolerates_damage_ = false;
  LayoutCache layouts_;
  DroppedTables dropped_tables_{*db_};
  StateSizes sizes_{*db_};
  KeyCounter key_counter_;
  KeyCounter actor_row_counter_;
  KeyCounter etcd_row_counter_;
  DeletedRanges dropped_;
  DeletedRanges slow_ranges_;
  SparsePrefixes sparse_prefixes_;
  RecordCache record_cache_;
  std::optional<BusyTime> serial_writer_;  // none if writes are concurrent
  std::atomic<int> ingestions_ = 0;        // those in progress
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STATE_STORE_H_
