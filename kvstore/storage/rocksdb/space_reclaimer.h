// Returns the space of deleted data to a full disk, and keeps compactions from filling a nearly full one.
// reclaim_policy.h decides when, compaction_plan.h decides what, and rocksdb_compactor.h does the work.
//
// Space comes back in three stages. A pass flushes and compacts the state store. The replicas then truncate their Raft
// logs up to what was flushed (Store::OnDiskMeasured). The next pass compacts the log store, which also replaces its
// write-ahead log.
//
// On a disk with enough space, only the key ranges of erased replicas are compacted, those in which scans have
// stepped over many deleted rows, and those that are mostly dead (rocksdb_dead_ranges.h).
//
// An erased replica's space returns about 3 s after the last erasure, or every 20 s during a rebalance. An earlier
// snapshot transfer or listing delays that until it ends. On an idle node with ample space, splits and transfers also
// delay it, except for the tables that hold nothing else (rocksdb_dropped_tables.h).
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_SPACE_RECLAIMER_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_SPACE_RECLAIMER_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "kvstore/storage/disk_space.h"
#include "kvstore/storage/reclaim_policy.h"
#include "kvstore/storage/rocksdb/rocksdb_compactor.h"
#include "kvstore/storage/rocksdb/rocksdb_dead_ranges.h"
#include "kvstore/storage/rocksdb/rocksdb_stores.h"

namespace troupe {

class SpaceReclaimer {
 public:
  // `measure` returns the free and total bytes of a directory's volume. The stores must outlive this object.
  SpaceReclaimer(const Stores& stores, const std::function<DiskUse(const std::string& directory)>& measure);
  SpaceReclaimer(const SpaceReclaimer&) = delete;
  SpaceReclaimer& operator=(const SpaceReclaimer&) = delete;

  // To be called about once a second, by one thread at a time. Blocks while it compacts. A later tick retries what
  // has failed.
  absl::Status Tick(DiskRoom room, const DiskReserve& reserve, const SpaceDemand& demand = {});
  // Stops RocksDB's own compactions until the next Tick. For the thread that calls that.
  void Pause();

  // Ends a running Tick early, from any thread. After this the stores can only be closed.
  void Cancel();

 private:
  void SetCompactionThreads(int threads);
  absl::Status CompactErasedReplicas();
  absl::Status DeleteFromSharedTables(const std::vector<DeletedRange>& ranges);
  absl::Status CompactSlowRanges(bool has_space);

  const std::function<DiskUse()> measure_logs_;
  const std::function<DiskUse()> measure_states_;
  rocksdb::Env& env_;
  const int max_compactions_;
  std::optional<ReclaimPolicy> policy_;  // set by the first tick
  ErasurePolicy erasures_;
  DeletedRanges& erased_logs_;
  DeletedRanges& dropped_states_;
  DeletedRanges& slow_ranges_;
  DroppedTables& dropped_tables_;
  DeadRangeFinder dead_ranges_;
  int64_t ticks_before_slow_ranges_ = 0;
  Compactor logs_;
  Compactor states_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_SPACE_RECLAIMER_H_
