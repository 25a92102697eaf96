// A LogStore on a RocksDB of its own, with its write-ahead log on: a round is one batch and one fsync.
//
//   'c' shard(2)            ->  1 CopyRow: replica, state, and the point after which its log begins
//   'e' shard(2) index(8)   ->  1 RaftEntry
//   'f' shard(2)            ->  state(8), which was taken last for the shard, while it is not that of a replica
//   'h' shard(2)            ->  1 RaftHardState: term, vote and commit index
//   'm'                     ->  ClusterMapUpdate
//   'n'                     ->  state(8), the highest number taken
//   'o'                     ->  the id of the node that the store belongs to, as 32 hex digits
//   'r'                     ->  round(8), the last one
//   't' shard(2)            ->  replica(8), the last that was erased. No replica with this or a lower ID is created
//                               again, since it would have forgotten its votes.
//
// Log and state do not share an instance, since a write to the state would wait there behind the log's fsync.
//
// Entries live for seconds, so they are not compressed. Files are not recycled, so that an old entry never looks like a
// new one. Given 1.5 GiB of memory, the log is truncated more often here than in memory, so most entries never reach a
// table, and followers can still catch up.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_LOG_STORE_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_LOG_STORE_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/rocksdb/deleted_ranges.h"
#include "kvstore/storage/rocksdb/rocksdb_log_mark.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"

namespace rocksdb {
class DB;
class Env;
class WriteBatch;
}  // namespace rocksdb

namespace troupe {

class RocksDbLogStore final : public LogStore {
 public:
  // Opens the store in `directory`, which is made if it is missing, and stays locked until destruction. Its mark
  // (log_mark.h) is beside it, in `directory`.mark. `env` is where both lie, and must outlive the store; null stands
  // for the machine's file system. `owner` is the id of the node; empty for none.
  //   kDataLoss: the store is damaged, has lost something, or belongs to another node.
  // The other errors are those of OpenRocksDb (rocksdb_support.h).
  static absl::StatusOr<std::unique_ptr<RocksDbLogStore>> Open(const std::string& directory,
                                                               rocksdb::Env* env = nullptr,
                                                               const std::string& owner = "",
                                                               OpenMode mode = OpenMode::kNormal,
                                                               const StorageBudget& budget = {});
  ~RocksDbLogStore() override;

  // Checks the log of a node before Open, without changing a file. A manifest that was truncated before its first table
  // looks intact to RocksDB, which would delete the tables; the node would then drop all states as orphans.
  static absl::Status CheckManifest(const std::string& directory, rocksdb::Env* env);

  absl::Status Write(const std::vector<const LogWrite*>& writes, bool sync) override;
  std::map<ShardId, Copy> Copies() const override;
  StateId highest_state() const override;
  std::map<ShardId, StateId> Unfinished() const override;
  std::map<ShardId, raft::ReplicaId> Tombstones() const override;
  std::string SavedMap() const override;
  absl::StatusOr<StoredLog> Load(ShardId shard) override;
  absl::Status CheckFiles() override;
  absl::Status GiveUp() override;
  uint64_t pending_bytes() const override { return UnflushedBytes(*db_); }
  EngineCounts counts() const override { return CountsOf(*db_); }
  uint64_t clock() const override { return mark_->clock(); }
  absl::Status KeepClock(uint64_t clock) override;
  std::optional<std::string> SavedShardClocks() const override { return mark_->ReadTrailer(); }
  absl::Status SaveShardClocks(const std::string& checkpoint) override { return mark_->WriteTrailer(checkpoint); }

  // For maintenance that does not change any row.
  rocksdb::DB& db() { return *db_; }
  DeletedRanges& erased() { return erased_; }

 private:
  struct Log {
    Copy copy;
    raft::LogIndex last;        // the end of the log, as on disk; that of copy.start when the log is empty
    size_t appended_bytes = 0;  // since the last truncation
  };

  RocksDbLogStore(std::string directory, std::unique_ptr<LogMark> mark, std::unique_ptr<rocksdb::DB> db);
  absl::Status CheckMark();
  absl::Status ReadCopies();
  absl::Status ReadPlacement();
  void FlushIfMostlyTruncated();
  void Erase(ShardId shard, rocksdb::WriteBatch& batch) TROUPE_REQUIRES(mutex_);
  absl::StatusOr<raft::LogIndex> FindLast(ShardId shard, raft::LogIndex start);
  void Add(const LogWrite& write, rocksdb::WriteBatch& batch) TROUPE_REQUIRES(mutex_);
  void Append(ShardId shard, const std::vector<raft::EntryPtr>& entries, rocksdb::WriteBatch& batch)
      TROUPE_REQUIRES(mutex_);

  const std::string directory_;
  const std::unique_ptr<LogMark> mark_;
  const std::unique_ptr<rocksdb::DB> db_;
  uint64_t round_ = 0;          // only Write uses it
  size_t truncated_bytes_ = 0;  // likewise; an estimate, since the last early flush
  const size_t early_flush_bytes_;
  DeletedRanges erased_;

  mutable Mutex mutex_;
  std::map<ShardId, Log> logs_ TROUPE_GUARDED_BY(mutex_);
  StateId highest_state_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, StateId> unfinished_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, raft::ReplicaId> tombstones_ TROUPE_GUARDED_BY(mutex_);
  std::string cluster_map_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_LOG_STORE_H_
